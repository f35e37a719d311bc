// Random requests and answers of the calls that grant ranges.
import * as fc from "fast-check";
import type { Words } from "./words.ts";

export function grantSamples({ requestId, group, header, range, name }: Words) {
  const positive = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
  const item = fc.record({
    rangeId: name,
    expectedEpoch: fc.maxSafeNat(),
    expectedDescriptorRevision: positive,
    nodeId: name,
    incarnation: fc.option(positive, { nil: undefined }),
  });
  const items = fc.uniqueArray(item, {
    minLength: 1,
    maxLength: 4,
    selector: (one) => one.rangeId,
  });
  const outcome = fc.record({
    rangeId: name,
    kind: fc.constantFrom("granted", "successorRecorded", "alreadyOwner"),
    range,
    leaseDurationMs: fc.nat(2 ** 32 - 2),
    waitMs: fc.maxSafeNat(),
  });
  const terms = fc.constantFrom(
    { onlyUnowned: true, handOver: false, nowWhy: undefined, reOnboard: true },
    { onlyUnowned: false, handOver: true, nowWhy: undefined, reOnboard: false },
    { onlyUnowned: false, handOver: false, nowWhy: "it hangs", reOnboard: false },
  );
  const result = fc.record({
    outcome: fc.option(outcome, { nil: undefined }),
    replayedRevision: fc.option(positive, { nil: undefined }),
  });
  return {
    grant: {
      request: fc
        .tuple(fc.record({ requestId, group, items }), terms)
        .map(([request, chosen]) => ({ ...request, ...chosen })),
      answer: fc.record({
        header,
        outcomes: fc.array(outcome, { maxLength: 3 }),
        replayed: fc.boolean(),
      }),
    },
    grantEach: {
      request: fc.record({
        clientId: name,
        seenRevision: fc.maxSafeNat(),
        acknowledgedBelow: fc.nat(7),
        group: fc.integer({ min: 1, max: 2 ** 32 - 2 }),
        grants: items.map((all) => all.map((one, at) => ({ sequence: 7 + at, item: one }))),
        onlyUnowned: fc.boolean(),
        handOver: fc.boolean(),
      }),
      answer: fc.record({ header, results: fc.array(result, { maxLength: 3 }) }),
    },
  };
}
