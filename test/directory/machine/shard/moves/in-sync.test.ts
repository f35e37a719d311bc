// The minimum of in-sync copies, owners that step down, and accepted losses (law 38).
import { expect, test } from "vitest";
import type { GroupId, Revision } from "../../../../../src/common/base/brands.ts";
import { bytesToHex, utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import { missingCopies } from "../../../../../src/directory/machine/shard/moves/copies.ts";
import {
  isLost,
  isStalled,
  minInSyncOf,
  steppedDownAtMs,
} from "../../../../../src/directory/machine/shard/moves/in-sync.ts";
import { openSpan, stageSpan } from "../../../../../src/directory/machine/shard/split/child.ts";
import { changedRanges } from "../../../../../src/directory/machine/shard/split/frozen-span.ts";
import { fenceSpan } from "../../../../../src/directory/machine/shard/split/parent.ts";
import { EntryScope, type ShardState } from "../../../../../src/directory/machine/shard/state.ts";
import { there } from "../../../../kit/there.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { reasonOf } from "../harness.ts";
import { type MoveHarness, ownedRange } from "./harness.ts";

/** A range that a owns, with copies on b and c. */
function replicated(minInSync: number): { shard: MoveHarness; rangeId: string; state: ShardState } {
  const { rangeId, shard } = ownedRange();
  shard.require(minInSync);
  shard.replicate(rangeId, "b", "c");
  return { shard, rangeId, state: shard.machine.state };
}

function reloaded(machine: ShardMachine): ShardState {
  const loaded = new ShardMachine(machine.group, machine.state.generation);
  expect(restore(loaded, snapshotOf(machine))).toMatchObject({ ok: true });
  expect(loaded.digest()).toBe(machine.digest());
  return loaded.state;
}

test("a failed copy stays at the minimum, is stalled for a while, and can be swapped", () => {
  const { rangeId, shard, state } = replicated(2);
  expect(shard.report(rangeId, "c", "failed")).toBeUndefined();
  const move = shard.moveTo(rangeId, "b", "handOver");
  expect(shard.report(rangeId, "b", "failed")).toBe("noSuccessor");
  expect([shard.copies(rangeId), shard.latest(move).step]).toEqual(["a b", "aborted"]);
  expect(shard.range(rangeId).successor).toBeUndefined();
  expect([4_999, 5_000].map((ms) => isStalled(state, { rangeId }, "b", ms))).toEqual([true, false]);
  expect(missingCopies(state, 1, 3)).toBe(2);
  shard.start(rangeId, "d", { fromNodeId: "b", cause: "repair" });
  shard.report(rangeId, "b", "failed");
  shard.report(rangeId, "d", "caughtUp");
  expect([shard.copies(rangeId), shard.moves.stalls.size]).toEqual(["a d", 0]);
});

test("untrusted members stay listed, and count as lost until an owner can rebuild them", () => {
  const { rangeId, shard, state } = replicated(3);
  const lost = (): string[] => ["a", "b", "c"].filter((id) => isLost(state, { rangeId }, id));
  shard.lose(rangeId);
  shard.grant(rangeId, "b");
  shard.lose(rangeId);
  shard.grant(rangeId, "c");
  expect([shard.copies(rangeId), lost()]).toEqual(["a b c", ["a", "b"]]);
  expect(shard.report(rangeId, "a", "stepDown")).toBe("noSuccessor");
  shard.boot("b");
  expect(lost()).toEqual(["a"]);
  shard.takeOver(rangeId);
  expect(lost()).toEqual([]);
  shard.kill("c");
  shard.own(rangeId, "a");
  expect(shard.range(rangeId).acceptedEpoch).toBe(shard.range(rangeId).epoch);
});

test("a node whose fellows have lost their data is removed only with the loss accepted", () => {
  const { rangeId, shard } = replicated(2);
  shard.report(rangeId, "c", "failed");
  shard.kill("b");
  shard.lose(rangeId);
  expect([shard.remove("b"), shard.remove("b", true)]).toEqual(["dataWaits", "done"]);
  expect([shard.copies(rangeId), shard.range(rangeId).acceptedEpoch]).toEqual(["c a", 0]);
});

test("an accepted loss lists the retired copies of running nodes, with nothing to prove", () => {
  const { rangeId, shard } = replicated(1);
  shard.replicate(rangeId, "d");
  for (const id of ["b", "c", "d"]) shard.report(rangeId, id, "failed");
  for (const id of ["a", "d"]) shard.kill(id);
  expect(shard.remove("a", true)).toBe("done");
  const copy = { inSync: true, copyId: shard.revision, syncedEpoch: 0 };
  expect(shard.range(rangeId).replicas).toEqual(["c", "b"].map((nodeId) => ({ nodeId, ...copy })));
  expect(shard.moves.retired.get(rangeId)).toMatchObject([{ nodeId: "d" }]);
  shard.grant(rangeId, "b");
  expect(shard.range(rangeId)).toMatchObject({ owner: { nodeId: "b" }, acceptedEpoch: 0 });
});

test.each(["old", "moverless"])("an heir that is %s loses the range at its accept", (kind) => {
  const { rangeId, shard } = replicated(2);
  shard.status = { protocol: 1 };
  if (kind === "old") shard.boot("a");
  else shard.open("a", 2, 1);
  const { result } = shard.accept(rangeId, "a", shard.range(rangeId).epoch, 2);
  expect(result).toMatchObject({ outcomes: [{ refused: "notOwner" }] });
  expect([shard.range(rangeId).owner, shard.copies(rangeId)]).toEqual([undefined, "a b c"]);
});

test("an old node gets neither a grant nor a copy", () => {
  const { rangeId, shard } = replicated(2);
  const move = shard.moveTo(rangeId, "d", "copy");
  shard.status = { protocol: 1 };
  for (const id of ["b", "d"]) shard.boot(id);
  expect(shard.latest(move).reason).toBe("d runs a release before 0.3.0");
  expect(reasonOf(shard.start(rangeId, "d"))).toBe("oldNode");
  expect(reasonOf(shard.grant(rangeId, "b"))).toBe("oldNode");
  expect(shard.report(rangeId, "b", "stepDown")).toBe("noSuccessor");
});

test("an owner steps down to a healthy member, in place of a move", () => {
  const { rangeId, shard, state } = replicated(2);
  const move = shard.moveTo(rangeId, "d", "handOver");
  shard.checkIn("c", { protocol: 2, storeError: "ENOSPC" });
  for (const id of ["c", "d"]) expect(shard.report(rangeId, id, "stepDown")).toBe("noSuccessor");
  shard.pass(500);
  expect(shard.report(rangeId, "b", "stepDown")).toBeUndefined();
  const confirm = shard.prepare(rangeId, "b", "confirmed");
  expect([shard.report(rangeId, "b", "stepDown"), confirm()]).toEqual([undefined, undefined]);
  expect([shard.range(rangeId).owner?.nodeId, shard.copies(rangeId)]).toEqual(["b", "a b c"]);
  expect(shard.latest(move).reason).toBe("a stepped down: the disk is full");
  expect(steppedDownAtMs(state, "a")).toBe(500);
});

test("an isolated owner steps down only to a member that reaches a third copy", () => {
  const { rangeId, shard } = replicated(2);
  shard.report(rangeId, "c", "failed");
  shard.checkIn("b", { protocol: 2, reached: ["a", "d"] });
  expect(shard.report(rangeId, "b", "isolated")).toBe("noSuccessor");
  shard.checkIn("b", { protocol: 2, reached: ["c"] });
  expect(shard.report(rangeId, "b", "isolated")).toBeUndefined();
  expect(shard.range(rangeId).successor?.nodeId).toBe("b");
});

test("a withdrawal keeps the copy, and its repeat leaves the next hand-over alone", () => {
  const { rangeId, shard } = replicated(1);
  const first = shard.moveTo(rangeId, "b", "handOver");
  const withdraw = shard.prepare(rangeId, "b", "withdrawn");
  withdraw();
  expect([shard.latest(first).step, shard.copies(rangeId)]).toEqual(["aborted", "a b c"]);
  const second = shard.moveTo(rangeId, "b", "handOver");
  withdraw();
  expect(shard.latest(second).step).toBe("handOver");
});

test("marks and settings survive range splits, merges, snapshots and a shard split", () => {
  const { rangeId, shard, state } = replicated(3);
  shard.checkIn("c", { protocol: 2, unreachable: ["b"] });
  shard.report(rangeId, "b", "stepDown");
  shard.report(rangeId, "b", "failed");
  shard.lose(rangeId);
  shard.splitAt(rangeId, "g");
  expect(reasonOf(shard.merge(rangeId, there(shard.ranges(1)[1]).rangeId))).toBe("boundsAnswered");
  shard.splitAt(rangeId, "m");
  const right = there(shard.ranges(1)[1]);
  const [group, revision] = [2 as GroupId, 1_000 as Revision];
  shard.apply({
    kind: "sealSpan",
    keyspaceId: 1,
    startKey: utf8ToBytes("m"),
    endKey: undefined,
    group,
  });
  fenceSpan(state, new EntryScope(state.revision, state.timeMs), { kind: "fenceSpan", group });
  const { items, ranges } = there(reloaded(shard.machine).outbound);
  const child = ShardMachine.newborn(group, revision);
  const scope = new EntryScope(revision, child.state.timeMs);
  const part = { attempt: revision, part: 0, ranges: [...changedRanges(ranges)], items };
  stageSpan(child.state, scope, { kind: "stageSpan", ...part });
  openSpan(child.state, scope, { kind: "openSpan", rootRevision: revision, rangeCount: 1 });
  const opened = reloaded(child);
  expect([minInSyncOf(opened, 1), steppedDownAtMs(opened, "a")]).toEqual([3, 0]);
  expect([isLost(opened, right, "a"), isStalled(opened, right, "b", 0)]).toEqual([true, true]);
  expect(opened.moves.movers.get("c")).toMatchObject({ protocol: 2, unreachable: ["b"] });
});

test("a restore takes the root's minimum, and keeps purges for the nodes that remain", () => {
  const { shard } = replicated(2);
  const [gone, going] = [shard.keyspace("gone"), shard.keyspace("going")];
  shard.apply({ kind: "deleteKeyspace", keyspaceId: gone, purgesData: true });
  shard.kill("d");
  shard.remove("d");
  const terms = { leaseDurationMs: 3_000, renewIntervalMs: 1_000, updatedRevision: shard.revision };
  shard.machine.beginGeneration(1, {
    fromRevision: shard.revision,
    lastKeyspaceId: going,
    grantsAtMs: 0,
    awaitedNodeIds: [],
    acceptsLoss: false,
    lostKeyspaceIds: [],
    recordedTerms: (id) => ({ ...terms, minInSync: 3, purgesData: id === going }),
    nodeOf: () => undefined,
  });
  const state = reloaded(shard.machine);
  expect(minInSyncOf(state, 1)).toBe(3);
  expect([...state.moves.purges.keys()]).toEqual(["a", "b", "c"]);
  expect(state.moves.purges.get("a")?.map(({ keyspace }) => keyspace)).toEqual(["gone", "going"]);
});

test("a stamp keeps its bytes, with and without the version", () => {
  const { machine } = ownedRange().shard;
  const request = { requestId: undefined, command: { kind: "startCheck" }, wallMs: 1 } as const;
  expect(bytesToHex(machine.encodeRequest(request))).toBe("0241010000");
  expect(bytesToHex(machine.encodeRequest({ ...request, version: 4 }))).toBe("044101000004");
});
