// The move machine (law 25): its steps, a death at each of them, deadlines, limits and bad input.
import { describe, expect, test } from "vitest";
import type { Revision } from "../../../../../src/common/base/brands.ts";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import {
  DEFAULT_MOVE_OPTIONS,
  MOVE_LIMITS,
  type MoveRecord,
  ratesOf,
  waitingFor,
} from "../../../../../src/directory/machine/shard/moves/records.ts";
import { there } from "../../../../kit/there.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { expectedOf, GROUP, reasonOf, type Step } from "../harness.ts";
import { type MoveHarness, ownedRange } from "./harness.ts";

const BEFORE = ["prepare", "copy", "catchUp", "handOver"] as const;
const AFTER = ["cutover", "settle", "cleanup"] as const;

function moveOf({ result }: Step): MoveRecord {
  if (result.kind !== "moveAnswered") throw new Error(`no move: ${JSON.stringify(result)}`);
  return result.move;
}

function progress(copiedBytes: number, changedBytes = 0, appliedBytes = 0): object {
  return { progress: { totalBytes: 1e6, copiedBytes, changedBytes, appliedBytes } };
}

/** Runs something that must be rejected, and checks that it changed no range and no move. */
function rejected(shard: MoveHarness, act: () => unknown): unknown {
  const picture = (): unknown => [shard.ranges(1), shard.moves.unfinished()];
  const before = picture();
  const outcome = act();
  expect(picture()).toEqual(before);
  return outcome;
}

test("the source owns the range until it confirms H, and deletes it only after settling", () => {
  const { epoch, rangeId, shard } = ownedRange();
  const move = shard.moveTo(rangeId, "b", "handOver");
  expect(shard.range(rangeId)).toMatchObject({ epoch, successor: { nodeId: "b" } });
  expect(shard.copies(rangeId)).toBe("a b?");
  expect(shard.report(rangeId, "b", "confirmed")).toBeUndefined();
  expect(shard.range(rangeId)).toMatchObject({ epoch: shard.revision, acceptedEpoch: epoch });
  expect(shard.copies(rangeId)).toBe("b");
  expect(shard.latest(move)).toMatchObject({ step: "cutover", fencePosition: { offset: 7 } });
  shard.takeOver(rangeId);
  shard.cleanUp(rangeId, DEFAULT_MOVE_OPTIONS.settleMs - 1);
  expect([shard.latest(move).step, shard.moves.deletions.size]).toEqual(["settle", 0]);
  shard.cleanUp(rangeId, 1);
  expect(shard.moves.deletions.get("a")).toMatchObject([{ rangeId, retiredEpoch: epoch }]);
  shard.checkIn("a");
  expect(shard.latest(move)).toMatchObject({ step: "done", reason: "" });
  expect(shard.moves.deletions.size + shard.moves.retired.size).toBe(0);
});

describe.each([...BEFORE, ...AFTER])("at step %s", (step) => {
  const isBefore = BEFORE.some((one) => one === step);

  test("the move says what it waits for, and survives a snapshot and a new leader", () => {
    const { rangeId, shard } = ownedRange();
    const move = shard.moveTo(rangeId, "b", step);
    shard.noop();
    expect(waitingFor(move)).not.toBe("");
    const restored = new ShardMachine(GROUP);
    restore(restored, snapshotOf(shard.machine));
    expect(restored.state.moves.of(rangeId)).toEqual(move);
    expect(restored.state.moves.copies).toEqual(shard.moves.copies);
    expect(restored.digest()).toBe(shard.machine.digest());
  });

  test.each(["a", "b"])("the death of %s leaves the range with the node that has it all", (id) => {
    const { rangeId, shard } = ownedRange();
    const move = shard.moveTo(rangeId, "b", step);
    const [keeper, other] = isBefore ? ["a", "b"] : ["b", "a"];
    shard.running.delete(id);
    shard.cleanUp(rangeId, 20_000);
    expect(shard.latest(move).step === "aborted").toBe(isBefore);
    expect(shard.copies(rangeId)).toBe(keeper);
    expect(shard.range(rangeId).owner?.nodeId ?? keeper).toBe(keeper);
    expect(shard.moves.deletions.has(keeper)).toBe(false);
    if (id === "b" && step !== "cleanup") expect(shard.moves.deletions.has("a")).toBe(false);
    shard.boot(id);
    expect(reasonOf(shard.grant(rangeId, other))).toBe("notInSync");
    shard.own(rangeId, keeper);
    shard.cleanUp(rangeId, DEFAULT_MOVE_OPTIONS.settleMs);
    shard.checkIn(other);
    expect(shard.moveTo(rangeId, other).step).toBe("settle");
  });

  test.each(["a", "b"])("a quick restart of %s never gives b an unconfirmed range", (id) => {
    const { rangeId, shard } = ownedRange();
    shard.moveTo(rangeId, "b", step);
    shard.boot(id);
    expect(shard.range(rangeId).owner?.nodeId).toBe(isBefore ? "a" : "b");
  });

  test("an abort works only before the cutover, and late reports change nothing", () => {
    const { epoch, rangeId, shard } = ownedRange();
    const { moveId } = shard.moveTo(rangeId, "b", step);
    const abort = (): Step => shard.apply({ kind: "abortMove", moveId });
    if (!isBefore) {
      expect(rejected(shard, () => reasonOf(abort()))).toBe("moveCutOver");
      return;
    }
    const events = ["copying", "catchingUp", "caughtUp", "confirmed", "failed"] as const;
    const late = events.map((event) => shard.prepare(rangeId, "b", event));
    expect(moveOf(abort())).toMatchObject({ step: "aborted", reason: "an operator aborted it" });
    expect(moveOf(abort()).step).toBe("aborted");
    expect(shard.range(rangeId)).toMatchObject({ epoch, successor: undefined });
    for (const send of late) expect(rejected(shard, send)).toBe("notFound");
    shard.moveTo(rangeId, "b", "handOver");
    for (const send of late) expect(rejected(shard, send)).toBe("notFound");
  });

  test("a second move, a split and a merge wait until the move has settled", () => {
    const { rangeId, shard } = ownedRange();
    shard.splitAt(rangeId, "t");
    const rightId = there(shard.ranges(1)[1]).rangeId;
    shard.moveTo(rangeId, "b", step);
    if (step === "cleanup") {
      expect(reasonOf(shard.splitAt(rangeId, "m"))).toBe("boundsAnswered");
      return;
    }
    const acts = [
      () => shard.start(rangeId, "c"),
      () => shard.splitAt(rangeId, "m"),
      () => shard.merge(rangeId, rightId),
    ];
    for (const act of acts) expect(rejected(shard, () => reasonOf(act()))).toBe("moveUnderWay");
  });
});

test("there is no cutover without a confirmation by the successor's own process", () => {
  const { epoch, rangeId, shard } = ownedRange();
  shard.moveTo(rangeId, "b", "catchUp");
  expect(rejected(shard, shard.prepare(rangeId, "b", "confirmed"))).toBe("noSuccessor");
  shard.report(rangeId, "b", "caughtUp");
  const stale = shard.prepare(rangeId, "b", "confirmed", { handOverRevision: 3 });
  expect(rejected(shard, stale)).toBe("noSuccessor");
  expect(shard.report(rangeId, "b", "confirmed", { incarnation: 9 })).toBe("noSuccessor");
  const move = shard.moveTo(rangeId, "b", "handOver");
  shard.release(rangeId, "a", 1, shard.range(rangeId).handOverRevision);
  expect(shard.latest(move).step).toBe("aborted");
  expect(shard.range(rangeId)).toMatchObject({ epoch, owner: { nodeId: "a" } });
});

test("a destination that is slow for ever is given up, and one that progresses is not", () => {
  const { rangeId, shard } = ownedRange();
  const move = shard.moveTo(rangeId, "b", "copy");
  for (const copied of [20_000, 40_000, 60_000]) {
    shard.pass(20_000);
    shard.report(rangeId, "b", "copying", progress(copied, copied / 10));
  }
  expect(ratesOf(shard.latest(move))).toEqual({ copyRate: 1_000, changeRate: 100, applyRate: 0 });
  shard.pass(MOVE_LIMITS.stallMs - 1);
  shard.report(rangeId, "b", "copying", progress(60_000));
  expect(shard.machine.nextDueMs()).toBe(shard.timeMs + 1);
  shard.pass(1);
  expect(shard.latest(move).reason).toBe("step copy made no progress for 30s");
});

test("a move whose backlog only grows says that it cannot converge, and stops", () => {
  const { rangeId, shard } = ownedRange();
  const move = shard.moveTo(rangeId, "b", "copy");
  for (let second = 1; shard.moves.active.size > 0; second++) {
    expect(second).toBeLessThan(40);
    shard.report(rangeId, "b", "catchingUp", progress(1e6, second * 200, second * 100));
    shard.pass(1_000);
  }
  expect(shard.latest(move).reason).toMatch(/^it cannot converge/);
  expect(shard.copies(rangeId)).toBe("a");
});

test("progress does not extend the move's own timeout", () => {
  const { rangeId, shard } = ownedRange();
  const options = { ...DEFAULT_MOVE_OPTIONS, timeoutMs: 5_000 };
  const move = moveOf(shard.start(rangeId, "b", { options }));
  shard.pass(4_000);
  shard.report(rangeId, "b", "copying", progress(1));
  shard.pass(1_000);
  expect(shard.latest(move).reason).toBe("it reached its timeout in step copy");
});

test("a reversal is a new move, and the old source's data is not deleted meanwhile", () => {
  const { rangeId, shard } = ownedRange();
  const move = shard.moveTo(rangeId, "b");
  shard.start(rangeId, "a", { cause: "reverse" });
  expect(shard.latest(move).step).toBe("reversed");
  shard.cleanUp(rangeId, 15_000);
  expect([shard.copies(rangeId), shard.moves.deletions.size]).toEqual(["b a?", 0]);
});

test("bad moves are rejected by name", () => {
  const { rangeId, shard } = ownedRange();
  const start = (...args: [string, object?]): unknown =>
    rejected(shard, () => reasonOf(shard.start(rangeId, ...args)));
  shard.open("old");
  expect(start("a")).toBe("alreadyThere");
  expect(start("nobody")).toBe("noSession");
  expect(start("old")).toBe("noMover");
  expect(start("b", { fromNodeId: "c" })).toBe("noCopy");
  expect(start("b", { expectedEpoch: 1 })).toBe("staleEpoch");
  expect(start("b", { rangeId: "1.2.3" })).toBe("rangeNotFound");
  expect(reasonOf(shard.apply({ kind: "abortMove", moveId: 2 as Revision }))).toBe("moveNotFound");
  shard.moveTo(rangeId, "b", "cleanup");
  expect(start("a")).toBe("copyDeleting");
  shard.release(rangeId, "b");
  expect(start("c")).toBe("rangeUnowned");
  shard.grant(rangeId, "b");
  expect(start("c")).toBe("notAccepted");
});

test("moves are limited per node, and repairs have a share of their own", () => {
  const { rangeId, shard } = ownedRange();
  for (const key of "zyxwvutsr") shard.splitAt(rangeId, key);
  const outcomes = shard.ranges(1).map((range, at) => {
    const more = at < 7 ? {} : ({ cause: "repair", addsCopy: true } as const);
    return reasonOf(shard.start(range.rangeId, "b", more)) === "tooManyMoves" ? "-" : "+";
  });
  expect(outcomes.join("")).toBe("++++++-++-");
});

test("a range without local data moves by a plain hand-over", () => {
  const { shard } = ownedRange();
  const { rangeId } = there(shard.ranges(shard.keyspace("cache", { dataKind: "none" }))[0]);
  shard.own(rangeId, "a");
  const move = moveOf(shard.start(rangeId, "b"));
  shard.release(rangeId, "a", 1, shard.range(rangeId).handOverRevision);
  shard.takeOver(rangeId);
  expect([move.step, shard.latest(move).step]).toEqual(["handOver", "done"]);
  expect(shard.range(rangeId)).toMatchObject({ owner: { nodeId: "b" }, replicas: [] });
});

test("a late report about a merged range never applies to a new one with its bounds", () => {
  const { rangeId, shard } = ownedRange();
  shard.replicate(rangeId, "b");
  shard.splitAt(rangeId, "m");
  const retired = there(shard.ranges(1)[1]);
  const late = shard.prepare(retired.rangeId, "b", "failed");
  shard.merge(rangeId, retired.rangeId);
  expect(rejected(shard, late)).toBe("notOwner");
  shard.noop();
  shard.splitAt(rangeId, "m");
  expect(rejected(shard, late)).toBe("notOwner");
  const start = (): unknown => reasonOf(shard.start(rangeId, "c", expectedOf(retired)));
  expect(rejected(shard, start)).toBe("rangeNotFound");
  expect(shard.ranges(1).map((range) => shard.copies(range.rangeId))).toEqual(["a b", "a b"]);
});

test("a split that was given up leaves a whole range, and its late command is stale", () => {
  const { epoch, rangeId, shard } = ownedRange();
  const original = { ...expectedOf(shard.range(rangeId)), splitKey: Uint8Array.of(109) };
  const { revision: wishRevision } = shard.splitAt(rangeId, "m", false);
  const owner = { nodeId: "a", incarnation: shard.incarnationOf("a") };
  shard.apply({ kind: "refuseWish", ...owner, rangeId, epoch, wishRevision, why: "busy" });
  expect(shard.ranges(1)).toMatchObject([{ rangeId, epoch, endKey: undefined }]);
  shard.splitAt(rangeId, "t");
  const again = (): unknown =>
    reasonOf(shard.apply({ kind: "splitRange", ...original, atOnce: true }));
  expect(rejected(shard, again)).toBe("staleDescriptor");
  expect(shard.moveTo(rangeId, "b").step).toBe("settle");
});

test("a late confirmation of a range that was merged away tells its sender to stop", () => {
  const { rangeId, shard } = ownedRange();
  shard.splitAt(rangeId, "t");
  const rightId = there(shard.ranges(1)[1]).rangeId;
  const { moveId } = shard.moveTo(rightId, "b", "handOver");
  const late = shard.prepare(rightId, "b", "confirmed");
  shard.apply({ kind: "abortMove", moveId });
  expect(shard.merge(rangeId, rightId).result.kind).toBe("boundsAnswered");
  expect(rejected(shard, late)).toBe("notOwner");
});
