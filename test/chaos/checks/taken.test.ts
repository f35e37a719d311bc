import { expect, test } from "vitest";
import type { Epoch, Incarnation, Revision } from "../../../src/common/base/brands.ts";
import type { Cause, Owner, RangeRecord, RevisionChanges } from "../../../src/common/wire/api.ts";
import { servedThoughTaken } from "./taken.ts";

const A: Owner = { nodeId: "a", incarnation: 5 as Incarnation };
const B: Owner = { nodeId: "b", incarnation: 6 as Incarnation };

function range(owner: Owner | undefined, epoch: number): RangeRecord {
  return { descriptor: { rangeId: "1.3.0", owner, epoch: epoch as Epoch } } as RangeRecord;
}

function changed(cause: Cause, before: RangeRecord, after: RangeRecord): RevisionChanges {
  return {
    revision: 12 as Revision,
    coalescedAfter: undefined,
    changes: [{ cause, before, after }],
  };
}

const A_SERVES_10 = {
  name: "a-1",
  serves: (owner: Owner, rangeId: string, epoch: Epoch) =>
    owner === A && rangeId === "1.3.0" && epoch === 10,
};

test.each<[Cause, RangeRecord]>([
  ["expired", range(undefined, 10)],
  ["released", range(undefined, 10)],
  ["restarted", range(undefined, 10)],
  ["granted", range(B, 12)],
])("who serves what the log has taken is accused: %s", (cause, after) => {
  const found = servedThoughTaken(changed(cause, range(A, 10), after), [A_SERVES_10]);
  expect(found).toEqual([{ check: "one-owner", what: `a-1 serves 1.3.0@10, "${cause}" at 12` }]);
});

test("who keeps a range may serve it, and so may who never had it", () => {
  const successor = changed("successorSet", range(A, 10), range(A, 10));
  const others = changed("expired", range(B, 10), range(undefined, 10));
  const earlier = changed("expired", range(A, 9), range(undefined, 9));
  const first = changed("granted", range(undefined, 0), range(A, 10));
  for (const one of [successor, others, earlier, first]) {
    expect(servedThoughTaken(one, [A_SERVES_10])).toEqual([]);
  }
});
