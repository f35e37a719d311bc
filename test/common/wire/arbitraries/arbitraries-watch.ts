/** Arbitrary watches and their frames, made of the words that all services share. */

import * as fc from "fast-check";
import type { Revision } from "../../../../src/common/base/brands.ts";
import { type Span, WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import type * as api from "../../../../src/common/wire/api.ts";

interface Words {
  readonly nameOrNone: fc.Arbitrary<string | undefined>;
  readonly span: fc.Arbitrary<Span>;
  readonly header: fc.Arbitrary<api.Header>;
  readonly range: fc.Arbitrary<api.RangeRecord>;
  readonly owner: fc.Arbitrary<api.Owner>;
  readonly addresses: fc.Arbitrary<readonly string[]>;
  readonly revision: fc.Arbitrary<Revision>;
}

const orNone = <T>(one: fc.Arbitrary<T>) => fc.option(one, { nil: undefined });
const list = <T>(one: fc.Arbitrary<T>, minLength = 0) => fc.array(one, { minLength, maxLength: 4 });

const cause = fc.constantFrom<api.Cause>(
  "keyspaceCreated",
  "rangesDefined",
  "imported",
  "granted",
  "released",
  "expired",
  "successorSet",
  "successorLifted",
  "accepted",
  "restarted",
);

export function watchPair({ nameOrNone, span, header, range, owner, addresses, revision }: Words): {
  readonly request: fc.Arbitrary<api.WatchRequest>;
  readonly answer: fc.Arbitrary<api.WatchFrame>;
} {
  const watchRequest: fc.Arbitrary<api.WatchRequest> = fc
    .record({
      keyspace: nameOrNone,
      span,
      nodeId: nameOrNone,
      resumeToken: orNone(fc.uint8Array({ minLength: 1, maxLength: 40 })),
      failIfCompacted: fc.boolean(),
      everyRevision: fc.boolean(),
      withAddresses: fc.boolean(),
      promptProgress: fc.boolean(),
      ownerIncarnation: orNone(fc.integer({ min: 1 })),
    })
    .map((one) => (one.keyspace === undefined ? { ...one, span: WHOLE_SPAN } : one));

  const rangeOrNone = orNone(range);
  const frameHead = {
    header,
    resumeToken: orNone(fc.uint8Array({ minLength: 1, maxLength: 40 })),
  };
  const watchFrame: fc.Arbitrary<api.WatchFrame> = fc.oneof(
    fc.record({
      ...frameHead,
      kind: fc.constant("snapshot" as const),
      ranges: list(range),
      first: fc.boolean(),
      last: fc.boolean(),
      afterCompaction: fc.boolean(),
    }),
    fc.record({
      ...frameHead,
      kind: fc.constant("changes" as const),
      revisions: list(
        fc.record({
          revision,
          coalescedAfter: orNone(revision),
          changes: list(fc.record({ before: rangeOrNone, after: rangeOrNone, cause })),
        }),
      ),
      continues: fc.boolean(),
    }),
    fc.record({ ...frameHead, kind: fc.constant("progress" as const) }),
    fc.record({ ...frameHead, kind: fc.constant("progress" as const), summonedRevision: revision }),
    fc.record({
      ...frameHead,
      kind: fc.constant("progress" as const),
      nextFrameMs: fc.constant(9),
    }),
    fc.record({
      ...frameHead,
      kind: fc.constant("progress" as const),
      addresses: list(fc.record({ owner, addresses, revision }), 1),
      moreAddresses: fc.constant(true as const),
    }),
  );

  return { request: watchRequest, answer: watchFrame };
}
