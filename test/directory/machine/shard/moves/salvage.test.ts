// Law 57 in the shard: old copies that an accepted loss falls back on, and ranges that go back.
import { expect, test } from "vitest";
import { DURABILITY_VERSION } from "../../../../../src/directory/machine/common/versions.ts";
import { Prng } from "../../../../../src/common/base/prng.ts";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import { there } from "../../../../kit/there.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { GROUP } from "../harness.ts";
import { ownedRange } from "./harness.ts";
import { randomStep } from "./random-steps.ts";

function atVersion(version = DURABILITY_VERSION, minInSync = 1) {
  const owned = ownedRange();
  owned.shard.stamp = { wallMs: 1_000_000, version };
  owned.shard.require(minInSync);
  return owned;
}

test.each([
  [DURABILITY_VERSION, "a"],
  [DURABILITY_VERSION - 1, ""],
])("at version %i, a removal lists %j of a source that was ordered to delete", (version, ids) => {
  const { rangeId, shard } = atVersion(version);
  shard.moveTo(rangeId, "b", "cleanup");
  shard.kill("b");
  shard.remove("b", true);
  expect(shard.copies(rangeId)).toBe(ids);
});

test("an order that a split has divided is taken back whole, and is given again where it is due", () => {
  const { rangeId, shard } = atVersion();
  shard.moveTo(rangeId, "b", "cleanup");
  shard.splitAt(rangeId, "m");
  const rightId = there(shard.ranges(1)[1]).rangeId;
  shard.moveTo(rightId, "c");
  shard.kill("b");
  shard.remove("b", true);
  expect([shard.copies(rangeId), shard.copies(rightId)]).toEqual(["a", "c"]);
  expect(shard.moves.deletions.size).toBe(0);
  shard.cleanUp(rightId);
  expect(shard.moves.deletions.get("a")).toMatchObject([{ rangeId: rightId }]);
});

test("the copy that was in sync last wins, and an unfinished one on a dead node is not awaited", () => {
  const { rangeId, shard } = atVersion();
  shard.replicate(rangeId, "b", "c");
  for (const nodeId of ["c", "b"]) shard.report(rangeId, nodeId, "failed");
  shard.moveTo(rangeId, "d", "copy");
  for (const nodeId of ["d", "b", "a"]) shard.kill(nodeId);
  shard.remove("a", true);
  expect(shard.copies(rangeId)).toBe("b");
  expect(shard.remove("b")).toBe("dataWaits");
  shard.remove("b", true);
  expect(shard.copies(rangeId)).toBe("c");
  shard.kill("c");
  shard.remove("c", true);
  expect(shard.copies(rangeId)).toBe("");
});

test.each(["is aborted", "is under way"])(
  "a move back that %s does not hide the old copy",
  (how) => {
    const { rangeId, shard } = atVersion();
    shard.moveTo(rangeId, "b", "settle");
    shard.start(rangeId, "a", { cause: "reverse" });
    if (how === "is aborted") shard.report(rangeId, "a", "failed");
    for (const nodeId of ["a", "b"]) shard.running.delete(nodeId);
    shard.kill("b");
    shard.remove("b", true);
    expect(shard.copies(rangeId)).toBe("a");
  },
);

test("a range goes back to the source when the receiver refuses it, but not once it was served", () => {
  const { epoch, rangeId, shard } = atVersion();
  const move = shard.moveTo(rangeId, "b", "cutover");
  shard.lose(rangeId);
  expect([shard.copies(rangeId), shard.latest(move).step]).toEqual(["a", "aborted"]);
  expect(shard.range(rangeId)).toMatchObject({ owner: { nodeId: "a" }, acceptedEpoch: epoch });
  shard.takeOver(rangeId);
  shard.moveTo(rangeId, "c", "settle");
  shard.kill("c");
  expect(shard.copies(rangeId)).toBe("c");
});

test("random runs keep the invariants, and every state loads again", () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const prng = Prng.fromSeed(seed);
    const { shard } = atVersion(DURABILITY_VERSION, 1 + (seed % 2));
    shard.boot("e");
    const late: (() => unknown)[] = [];
    for (let turn = 0; turn < 300; turn++) {
      randomStep(shard, prng, late);
      for (const { reason } of shard.moves.finished.values())
        if (reason.endsWith("went back")) seen.add("went back");
      if (turn % 30 > 0) continue;
      if (shard.moves.deletions.toValues().some(([one]) => one?.departure)) seen.add("dated order");
      const restored = new ShardMachine(GROUP);
      restore(restored, snapshotOf(shard.machine));
      expect(restored.digest()).toBe(shard.machine.digest());
      expect(restored.state.moves.retired.toValues()).toEqual(shard.moves.retired.toValues());
    }
  }
  expect(seen).toEqual(new Set(["went back", "dated order"]));
});
