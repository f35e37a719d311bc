// Replica sets (law 26): who may take a range over, the zone rule, and random runs of all of it.
import { expect, test } from "vitest";
import type { Incarnation } from "../../../../../src/common/base/brands.ts";
import { Prng } from "../../../../../src/common/base/prng.ts";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import { DEFAULT_MOVE_OPTIONS } from "../../../../../src/directory/machine/shard/moves/records.ts";
import { there } from "../../../../kit/there.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { changesOf, GROUP, reasonOf } from "../harness.ts";
import { ownedRange } from "./harness.ts";
import { randomStep } from "./random-steps.ts";

test("only an in-sync copy is granted the range, unless an operator accepts the loss", () => {
  const { rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b", "c");
  shard.report(rangeId, "c", "failed");
  shard.start(rangeId, "d", { addsCopy: true });
  for (const nodeId of ["c", "d"]) {
    expect(reasonOf(shard.grant(rangeId, nodeId))).toBe("notInSync");
    expect(reasonOf(shard.grantNow(rangeId, nodeId))).toBe("notInSync");
  }
  shard.kill("a");
  expect(shard.copies(rangeId)).toBe("a b");
  expect(reasonOf(shard.grant(rangeId, "c"))).toBe("notInSync");
  expect(shard.reOnboard("c", rangeId).events.at(-1)?.cause).toBe("reOnboarded");
  expect(shard.copies(rangeId)).toBe("c");
});

test("a recorded successor that falls behind is not granted the range", () => {
  const { rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b");
  shard.grant(rangeId, "b");
  shard.report(rangeId, "b", "failed");
  shard.kill("a");
  expect(shard.range(rangeId).owner).toBeUndefined();
});

test("the owner learns of a change of its copies with its next renewal", () => {
  const { rangeId, shard } = ownedRange();
  const asOf = shard.revision;
  shard.replicate(rangeId, "b");
  expect(changesOf(shard.renewed("a", asOf))).toEqual(["reshaped ", "reshaped "]);
});

test("after two failures a replica must hold the epoch that it followed, not a later one", () => {
  const { epoch, rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b", "c");
  shard.kill("a");
  shard.own(rangeId, "b");
  const second = shard.range(rangeId).epoch;
  shard.kill("b");
  shard.grant(rangeId, "c");
  expect(shard.range(rangeId).acceptedEpoch).toBe(epoch);
  shard.kill("c");
  shard.boot("b");
  shard.grant(rangeId, "b");
  expect(shard.range(rangeId).acceptedEpoch).toBe(second);
});

test("a copy that turns out to lack the data leaves the set", () => {
  const { rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b", "c");
  shard.kill("a");
  shard.grant(rangeId, "b");
  shard.distrust(rangeId, "b");
  expect(shard.copies(rangeId)).toBe("a c");
});

test("a node can be removed without a loss while another copy is in sync", () => {
  const { rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b");
  shard.kill("b");
  shard.kill("a");
  expect([shard.remove("a"), shard.remove("b")]).toEqual(["done", "dataWaits"]);
  expect(shard.copies(rangeId)).toBe("b");
  expect([shard.remove("b", true), shard.copies(rangeId)]).toEqual(["done", ""]);
});

test("a removed node's id that comes back with an empty disk is not granted its old range", () => {
  const { rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b");
  const next = (shard.incarnationOf("a") + 1) as Incarnation;
  shard.apply({
    kind: "openSession",
    nodeId: "a",
    incarnation: next,
    provenSince: next,
    addresses: [],
  });
  shard.kill("a");
  expect(shard.range(rangeId).intendedNodeId).toBe("a");
  expect(shard.remove("a")).toBe("done");
  shard.boot("a");
  expect([shard.range(rangeId).owner, shard.copies(rangeId)]).toEqual([undefined, "b"]);
});

test("a node that is removed while its replica is replaced has nothing left to delete", () => {
  const { rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b");
  shard.kill("b");
  shard.start(rangeId, "c", { fromNodeId: "b", cause: "repair" });
  shard.remove("b");
  shard.report(rangeId, "c", "caughtUp");
  expect([shard.copies(rangeId), shard.moves.retired.size]).toEqual(["a c", 0]);
});

test("a removed copy is kept until the range has all its copies again", () => {
  const { rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b");
  shard.report(rangeId, "b", "failed");
  shard.cleanUp(rangeId, 1_000, 2);
  expect(shard.moves.deletions.size).toBe(0);
  shard.replicate(rangeId, "c");
  shard.cleanUp(rangeId, 0, 2);
  expect([...shard.moves.deletions.keys()]).toEqual(["b"]);
});

test("ranges on different nodes are not merged", () => {
  const { rangeId, shard } = ownedRange();
  shard.splitAt(rangeId, "m");
  const rightId = there(shard.ranges(1)[1]).rangeId;
  shard.replicate(rangeId, "b");
  expect(reasonOf(shard.merge(rangeId, rightId))).toBe("copiesDiffer");
  shard.replicate(rightId, "b");
  expect(reasonOf(shard.merge(rangeId, rightId))).toBe("boundsAnswered");
});

test("two copies share a zone only by a recorded override", () => {
  const { rangeId, shard } = ownedRange();
  for (const [id, zone] of Object.entries({ b: "z2", c: "z3", d: "z3", e: "z2" })) {
    shard.boot(id, zone);
  }
  shard.replicate(rangeId, "b", "c");
  expect(reasonOf(shard.start(rangeId, "d"))).toBe("sameZone");
  expect(reasonOf(shard.start(rangeId, "d", { fromNodeId: "b" }))).toBe("sameZone");
  shard.start(rangeId, "e", { fromNodeId: "b" });
  shard.boot("e", "z3");
  expect(shard.report(rangeId, "e", "caughtUp")).toBe("notFound");
  const options = { ...DEFAULT_MOVE_OPTIONS, allowSameZone: true };
  shard.start(rangeId, "d", { fromNodeId: "b", options });
  shard.report(rangeId, "d", "caughtUp");
  expect(shard.copies(rangeId)).toBe("a c d");
  expect(shard.moves.of(rangeId)?.options.allowSameZone).toBe(true);
});

test("random runs keep the invariants and the zone rule, and every state loads again", () => {
  const zones = { a: "z1", b: "z2", c: "z3", d: "z3", e: "" };
  const seen = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const prng = Prng.fromSeed(seed);
    const { shard } = ownedRange();
    for (const [id, zone] of Object.entries(zones)) shard.boot(id, zone);
    if (seed % 4 > 0) shard.require(seed % 4);
    const late: (() => unknown)[] = [];
    for (let turn = 0; turn < 300; turn++) {
      randomStep(shard, prng, late);
      for (const move of shard.moves.unfinished()) seen.add(move.step);
      for (const { rangeId } of shard.ranges(1)) {
        expect(shard.copies(rangeId).match(/[cd](?!\?)/g)?.length ?? 0).toBeLessThan(2);
      }
    }
    const restored = new ShardMachine(GROUP);
    restore(restored, snapshotOf(shard.machine));
    expect(restored.digest()).toBe(shard.machine.digest());
  }
  expect(seen.size).toBe(7);
});
