/** Arbitrary changes of ranges' bounds, made of the words that all services share. */

import * as fc from "fast-check";
import type { Epoch, Revision } from "../../../../src/common/base/brands.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import type { Pair, Words } from "./words.ts";

export const anyWish: fc.Arbitrary<api.BoundsWish | undefined> = fc.option(
  fc.record({
    revision: fc.integer({ min: 1 }) as unknown as fc.Arbitrary<Revision>,
    splitKey: fc.option(fc.uint8Array({ minLength: 1, maxLength: 9 }), { nil: undefined }),
    refusal: fc.option(fc.string({ minLength: 1, maxLength: 9 }), { nil: undefined }),
  }),
  { nil: undefined },
);

interface BoundsWords extends Words {
  readonly epoch: fc.Arbitrary<Epoch>;
  /** Never 0. */
  readonly revision: fc.Arbitrary<Revision>;
}

export function boundsPairs({ requestId, group, owner, header, range, ...words }: BoundsWords): {
  readonly splitRange: Pair<api.SplitRangeRequest, api.BoundsAnswer>;
  readonly mergeRanges: Pair<api.MergeRangesRequest, api.BoundsAnswer>;
  readonly refuseBounds: Pair<api.RefuseBoundsRequest, { readonly header: api.Header }>;
} {
  const { name, epoch, revision } = words;
  const atOnce = fc.boolean();
  const expected = fc.record({
    rangeId: name,
    expectedEpoch: epoch,
    expectedDescriptorRevision: revision,
  });
  const answer = fc.record({
    header,
    isWished: fc.boolean(),
    ranges: fc.array(range, { minLength: 1, maxLength: 2 }),
    replayed: fc.boolean(),
  });
  const splitKey = fc.uint8Array({ minLength: 1, maxLength: 9 });
  return {
    splitRange: {
      request: fc.record({ requestId, group, range: expected, splitKey, atOnce }),
      answer,
    },
    mergeRanges: {
      request: fc.record({ requestId, group, left: expected, right: expected, atOnce }),
      answer,
    },
    refuseBounds: {
      request: fc.record({
        owner,
        group,
        rangeId: name,
        epoch: revision as unknown as fc.Arbitrary<Epoch>,
        wishRevision: revision,
        why: fc.string({ minLength: 1, maxLength: 9 }),
      }),
      answer: fc.record({ header }),
    },
  };
}
