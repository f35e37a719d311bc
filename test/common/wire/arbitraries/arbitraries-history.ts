/** Arbitrary calls about the ownership history. */

import * as fc from "fast-check";
import type { Epoch, Revision } from "../../../../src/common/base/brands.ts";
import type { Span } from "../../../../src/common/base/span.ts";
import type { Header, Owner } from "../../../../src/common/wire/api.ts";

export function historySamples(
  header: fc.Arbitrary<Header>,
  name: fc.Arbitrary<string>,
  span: fc.Arbitrary<Span>,
  owner: fc.Arbitrary<Owner>,
) {
  const revision = fc.integer({ min: 1 }).map((one) => one as Revision);
  const timeMs = fc.integer({ min: 1, max: 2 ** 45 });
  const range = { rangeId: name, span, epoch: fc.nat().map((one) => one as Epoch), owner };
  const ids = fc.array(name, { maxLength: 2 });
  const event = fc.record({
    ...range,
    revision,
    timeMs,
    cause: name,
    actor: name,
    reason: name,
    previousOwner: owner,
    fromRangeIds: ids,
    toRangeIds: ids,
  });
  const key = {
    keyspace: name,
    key: span.map(({ startKey }) => startKey),
    hashKey: fc.constant(true),
    isPosition: fc.boolean(),
  };
  return {
    getHistory: {
      request: fc.record({ ...key, pageSize: fc.integer({ min: 1, max: 100 }), pageToken: name }),
      answer: fc.record({
        header,
        keyspace: name,
        events: fc.array(event, { maxLength: 3 }),
        nextPageToken: name,
        compactedRevision: revision,
      }),
    },
    lookupAt: {
      request: fc.oneof(fc.record({ ...key, revision }), fc.record({ ...key, timeMs })),
      answer: fc.record({ header, range: fc.record(range), since: event, until: event }),
    },
  };
}
