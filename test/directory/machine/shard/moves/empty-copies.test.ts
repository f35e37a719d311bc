// Copies of empty ranges: they start together, take no slots, and need the owner's word twice.
import { expect, test } from "vitest";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import { MOVE_LIMITS } from "../../../../../src/directory/machine/shard/moves/records.ts";
import { there } from "../../../../kit/there.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { expectedOf, GROUP, reasonOf } from "../harness.ts";
import { MoveHarness } from "./harness.ts";

const COUNT = 2 * MOVE_LIMITS.node;

/** Node a owns all ranges, and has reported all but the last as empty. */
function reported() {
  const shard = new MoveHarness();
  const keyspaceId = shard.keyspace("kv");
  shard.split(keyspaceId, ...Array.from({ length: COUNT }, (_, at) => `k${10 + at}`));
  const rangeIds = shard.ranges(keyspaceId).map(({ rangeId }) => rangeId);
  for (const nodeId of ["a", "b"]) shard.boot(nodeId);
  for (const rangeId of rangeIds) shard.own(rangeId, "a");
  const note = (nodeId: string, ids: readonly string[]) =>
    shard.apply({
      kind: "noteEmpty",
      nodeId,
      incarnation: shard.incarnationOf(nodeId),
      rangeIds: ids,
    });
  const copy = () => {
    const ranges = shard.ranges(keyspaceId).map(expectedOf);
    return shard.apply({ kind: "copyEmpty", toNodeId: "b", ranges });
  };
  note("a", rangeIds.slice(0, -1));
  const copies = () => rangeIds.map((rangeId) => shard.copies(rangeId));
  return { shard, note, copy, copies, first: there(rangeIds[0]), last: there(rangeIds.at(-1)) };
}

test("one entry starts them all, and each is in sync only when its owner says so", () => {
  const { copies, copy, first, shard } = reported();
  copy();
  shard.report(first, "b", "caughtUp");
  expect(copies()).toEqual(["a b", ...Array<string>(COUNT - 1).fill("a b?"), ""]);
});

test("only the owner's word counts", () => {
  const { copies, copy, last, note } = reported();
  note("a", []);
  note("b", [last]);
  expect(copy().result.kind).toBe("refused");
  expect(copies().join("")).toBe("");
});

test("they leave the slots to ranges with data, also after a snapshot", () => {
  const { copy, last, shard } = reported();
  copy();
  const loaded = new ShardMachine(GROUP);
  restore(loaded, snapshotOf(shard.machine));
  expect(loaded.state.moves.limited()).toEqual([]);
  expect(loaded.state.moves.emptyRanges.get("a")).toHaveLength(COUNT);
  expect(reasonOf(shard.start(last, "b", { cause: "balance" }))).toBe("moveAnswered");
});

test("an abort ends all that are left, and the next attempt has to take its turn", () => {
  const { copies, copy, first, shard } = reported();
  copy();
  const moveId = shard.revision;
  shard.report(first, "b", "caughtUp");
  shard.apply({ kind: "abortMove", moveId });
  expect(copy().result.kind).toBe("refused");
  expect(copies()).toEqual(["a b", ...Array<string>(COUNT - 1).fill("a"), ""]);
  expect(shard.moves.find(moveId)?.step).toBe("aborted");
});
