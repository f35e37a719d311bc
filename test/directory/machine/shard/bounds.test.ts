/**
 * Splits and merges as single entries (laws 3, 4, 8, 24), and the wish that an owner answers. The
 * harness checks every invariant after each entry, the tiling of the keyspace among them.
 */

import { expect, test } from "vitest";
import type { Epoch, Incarnation, Revision } from "../../../../src/common/base/brands.ts";
import { bytesToUtf8, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { ok } from "../../../../src/common/base/result.ts";
import { ShardMachine } from "../../../../src/directory/machine/shard/machine.ts";
import type { RangeRecord } from "../../../../src/directory/machine/shard/types.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import {
  changesOf,
  excepted,
  expectedOf,
  GROUP,
  onlyRange,
  reasonOf,
  ShardHarness,
  type Step,
} from "./harness.ts";

const KEYSPACE = 1;

/** [-inf, m) and [m, +inf), owned by "a" and accepted under two epochs. */
function twoOwned(): { shard: ShardHarness; left: RangeRecord; right: RangeRecord } {
  const shard = new ShardHarness();
  shard.keyspace("orders");
  shard.split(KEYSPACE, "m");
  shard.open("a");
  for (const { rangeId } of shard.ranges(KEYSPACE)) {
    shard.grant(rangeId, "a");
    shard.accept(rangeId, "a", shard.range(rangeId).epoch);
  }
  const [left, right] = shard.ranges(KEYSPACE);
  if (left === undefined || right === undefined) throw new Error("there are two");
  return { shard, left, right };
}

function spansOf(shard: ShardHarness): string[] {
  return shard.ranges(KEYSPACE).map(({ startKey, endKey }) => {
    return `${bytesToUtf8(startKey)}-${endKey === undefined ? "" : bytesToUtf8(endKey)}`;
  });
}

function rangesOf({ result }: Step): readonly RangeRecord[] {
  if (result.kind !== "boundsAnswered") throw new Error(`not answered: ${result.kind}`);
  return result.ranges;
}

test("a split keeps the left id, the owner, the epoch and the lease, and is one event", () => {
  const { shard, left } = twoOwned();
  shard.timeMs = 1_000;
  const endMs = shard.deadline(left.rangeId);
  const step = shard.splitAt(left.rangeId, "f");
  const [l, r] = rangesOf(step);
  expect(spansOf(shard)).toEqual(["-f", "f-m", "m-"]);
  expect(l).toMatchObject({ rangeId: left.rangeId, epoch: left.epoch, owner: left.owner });
  expect(r).toMatchObject({ epoch: left.epoch, owner: left.owner, acceptedEpoch: left.epoch });
  expect(r?.rangeId).toBe(`1.${step.revision}.0`);
  expect([l, r].map((one) => one?.descriptorRevision)).toEqual([step.revision, step.revision]);
  expect(shard.deadline(r?.rangeId ?? "")).toBe(endMs);
  expect(step.events).toEqual([
    {
      cause: "split",
      keyspaceId: KEYSPACE,
      changes: [
        { before: left, after: l },
        { before: undefined, after: r },
      ],
    },
  ]);
});

test("a merge keeps the left id, the larger epoch and the later lease", () => {
  const { shard, left, right } = twoOwned();
  shard.timeMs = 1_000;
  shard.renew("a", shard.revision, 1, [excepted(KEYSPACE, "m")]);
  const [merged] = rangesOf(shard.merge(left.rangeId, right.rangeId));
  expect(spansOf(shard)).toEqual(["-"]);
  expect(merged).toMatchObject({ rangeId: left.rangeId, epoch: right.epoch, owner: left.owner });
  expect(shard.deadline(left.rangeId)).toBe(4_000);
  expect(() => shard.range(right.rangeId)).toThrow(right.rangeId);
});

test("an owner that restarts before it has stored a merge's epoch still has the data (law 17)", () => {
  const { shard, left, right } = twoOwned();
  const [merged] = rangesOf(shard.merge(left.rangeId, right.rangeId));
  expect(merged?.acceptedEpoch).toBe(left.epoch);
  expect(reasonOf(shard.splitAt(left.rangeId, "f"))).toBe("notAccepted");
  // What it remembers of one part is the epoch of that part.
  shard.open("a", 2, 1);
  expect(shard.range(left.rangeId)).toMatchObject({
    owner: { incarnation: 2 },
    acceptedEpoch: left.epoch,
  });
});

test("ranges that wait for their node's next process still have its data when merged (law 17)", () => {
  const { shard, left, right } = twoOwned();
  shard.open("a", 2);
  shard.advance(3_000);
  const [merged] = rangesOf(shard.merge(left.rangeId, right.rangeId));
  expect(merged).toMatchObject({ intendedNodeId: "a", acceptedEpoch: left.epoch });
});

test("a retired id names nothing ever again, also when its bounds come back", () => {
  const { shard, left, right } = twoOwned();
  shard.merge(left.rangeId, right.rangeId);
  const report = { rangeId: right.rangeId, epoch: right.epoch };
  const holder = { nodeId: "a", incarnation: 1 as Incarnation };
  const late = (): string | undefined => {
    const ranges = [{ ...report, handOverRevision: 0 as Revision }];
    const { result } = shard.apply({ kind: "release", ...holder, ranges });
    return result.kind === "rangesJudged" ? result.outcomes[0]?.refused : result.kind;
  };
  expect(late()).toBe("notFound");
  shard.accept(left.rangeId, "a", right.epoch);
  const [, again] = rangesOf(shard.splitAt(left.rangeId, "m"));
  expect(again?.rangeId).not.toBe(right.rangeId);
  expect(late()).toBe("notFound");
  expect(shard.range(again?.rangeId ?? "")).toBe(again);
});

test("what was merged with a range meanwhile is not given up with it (law 24)", () => {
  // The owner has stopped serving the left range, and serves the right one on.
  const { shard, left, right } = twoOwned();
  const { rangeId, descriptorRevision } = left;
  shard.merge(rangeId, right.rangeId);
  const merged = shard.range(rangeId);
  const giveUp = (known: Revision): string | undefined => {
    const named = { rangeId, epoch: merged.epoch, handOverRevision: 0 as Revision };
    const ranges = [{ ...named, descriptorRevision: known }];
    const holder = { nodeId: "a", incarnation: 1 as Incarnation };
    const { result } = shard.apply({ kind: "giveUp", ...holder, ranges });
    return result.kind === "rangesJudged" ? result.outcomes[0]?.refused : result.kind;
  };
  expect(giveUp(descriptorRevision)).toBe("staleEpoch");
  expect(shard.range(rangeId)).toBe(merged);
  expect(giveUp(merged.descriptorRevision)).toBeUndefined();
});

test("a late Accept does not count for what was merged with its range (laws 17, 24)", () => {
  const shard = new ShardHarness();
  shard.keyspace("orders");
  shard.split(KEYSPACE, "m");
  shard.open("a");
  const takeOver = ({ rangeId, epoch, descriptorRevision }: RangeRecord): string | undefined => {
    const ranges = [{ rangeId, epoch, descriptorRevision }];
    const holder = { nodeId: "a", incarnation: 1 as Incarnation };
    const { result } = shard.apply({ kind: "takeOver", ...holder, ranges });
    return result.kind === "rangesJudged" ? result.outcomes[0]?.refused : result.kind;
  };
  // The left one is granted last, so that the merge changes neither its id nor its epoch.
  for (const { rangeId } of shard.ranges(KEYSPACE).toReversed()) {
    shard.grant(rangeId, "a");
    takeOver(shard.range(rangeId));
  }
  const [left, right] = shard.ranges(KEYSPACE) as [RangeRecord, RangeRecord];
  shard.merge(left.rangeId, right.rangeId);
  expect(takeOver(left)).toBe("staleEpoch");
  const merged = shard.range(left.rangeId);
  expect(merged.acceptedEpoch).toBe(right.epoch);
  expect(takeOver(merged)).toBeUndefined();
  expect(shard.range(left.rangeId).acceptedEpoch).toBe(left.epoch);
  shard.splitAt(left.rangeId, "g");
  expect(takeOver(merged), "a repeat after a split claims nothing new").toBeUndefined();
});

test("no range is split at its start or outside of it; the holder of the key is named", () => {
  const { shard, left, right } = twoOwned();
  expect(reasonOf(shard.splitAt(right.rangeId, "m"))).toBe("splitKeyAtBound");
  expect(reasonOf(shard.splitAt(left.rangeId, ""))).toBe("splitKeyAtBound");
  for (const key of ["m", "z"]) {
    const outside = shard.splitAt(left.rangeId, key);
    expect(outside.result).toMatchObject({ reason: "splitKeyOutside", range: right });
  }
  expect(spansOf(shard)).toEqual(["-m", "m-"]);
});

test("of two splits that expect the same range one succeeds, wherever they would split it", () => {
  const { shard, left } = twoOwned();
  const split = (key: string): string => {
    const command = { kind: "splitRange", ...expectedOf(left), atOnce: true } as const;
    return reasonOf(shard.apply({ ...command, splitKey: utf8ToBytes(key) }));
  };
  expect([split("c"), split("c"), split("d")]).toEqual([
    "boundsAnswered",
    "staleDescriptor",
    "staleDescriptor",
  ]);
  const old = { ...expectedOf(shard.range(left.rangeId)), expectedEpoch: 1 as Epoch };
  const splitKey = utf8ToBytes("b");
  const stale = shard.apply({ kind: "splitRange", ...old, splitKey, atOnce: true });
  expect(reasonOf(stale)).toBe("staleEpoch");
});

test("only neighbours of one owner become one, and neither with a recorded successor", () => {
  const { shard, left, right } = twoOwned();
  expect(reasonOf(shard.merge(right.rangeId, left.rangeId))).toBe("notNeighbours");
  expect(reasonOf(shard.merge(left.rangeId, left.rangeId))).toBe("notNeighbours");
  shard.open("b");
  shard.grant(right.rangeId, "b");
  expect(reasonOf(shard.merge(left.rangeId, right.rangeId))).toBe("successorRecorded");
  expect(reasonOf(shard.splitAt(right.rangeId, "p"))).toBe("successorRecorded");
  shard.release(right.rangeId, "a");
  expect(reasonOf(shard.merge(left.rangeId, right.rangeId))).toBe("notAccepted");
  shard.accept(right.rangeId, "b", shard.range(right.rangeId).epoch);
  expect(reasonOf(shard.merge(left.rangeId, right.rangeId))).toBe("ownersDiffer");
  shard.release(right.rangeId, "b");
  expect(reasonOf(shard.merge(left.rangeId, right.rangeId))).toBe("ownersDiffer");
  shard.release(left.rangeId, "a");
  expect(reasonOf(shard.merge(left.rangeId, right.rangeId))).toBe("boundsAnswered");
});

test("a range that is being taken over is not split: half of it could be served unaccepted", () => {
  const shard = new ShardHarness();
  const rangeId = onlyRange(shard, shard.keyspace("orders"));
  shard.open("a");
  shard.grant(rangeId, "a");
  expect(reasonOf(shard.splitAt(rangeId, "m"))).toBe("notAccepted");
});

test("a renewal with a view from before tells the new bounds, and extends both sides (law 8)", () => {
  const { shard, left, right } = twoOwned();
  const asOf = shard.revision;
  const [, split] = rangesOf(shard.splitAt(left.rangeId, "f"));
  shard.merge(split?.rangeId ?? "", right.rangeId);
  shard.timeMs = 2_000;
  expect(changesOf(shard.renewed("a", asOf))).toEqual([
    "reshaped ",
    "reshaped f",
    "retired m",
    "reshaped f",
  ]);
  for (const { rangeId } of shard.ranges(KEYSPACE)) expect(shard.deadline(rangeId)).toBe(5_000);
});

test("what a renewal leaves out stays out when it was split meanwhile, on both sides", () => {
  const { shard, left } = twoOwned();
  const asOf = shard.revision;
  const [, split] = rangesOf(shard.splitAt(left.rangeId, "f"));
  shard.timeMs = 2_000;
  shard.renew("a", asOf, 1, [excepted(KEYSPACE, "", "m")]);
  expect(shard.deadline(left.rangeId)).toBe(3_000);
  expect(shard.deadline(split?.rangeId ?? "")).toBe(3_000);
  shard.advance(1_000);
  expect(shard.ranges(KEYSPACE).map(({ owner }) => owner?.nodeId)).toEqual([
    undefined,
    undefined,
    "a",
  ]);
});

test("an owner is asked: a wish in its record, which changes nothing that clients cache", () => {
  const { shard, left } = twoOwned();
  const step = shard.splitAt(left.rangeId, "f", false);
  const wish = { revision: step.revision, splitKey: utf8ToBytes("f"), refusal: undefined };
  const asked = shard.range(left.rangeId);
  expect(asked).toEqual({ ...left, owner: { ...left.owner, wish } });
  expect(step.result).toEqual({ kind: "boundsAnswered", isWished: true, ranges: [asked] });
  // The same wish again asks nobody a second time; another one takes its place.
  expect(shard.splitAt(left.rangeId, "f", false).events).toEqual([]);
  expect(shard.splitAt(left.rangeId, "g", false).events).toHaveLength(1);
  // The owner may shift the key, and then nothing is wished any more.
  const ranges = rangesOf(shard.splitAt(left.rangeId, "h"));
  expect(ranges.map(({ owner }) => owner)).toEqual([left.owner, left.owner]);
});

test("a refusal stands beside the wish until somebody wishes again, or the owner has gone", () => {
  const { shard, left, right } = twoOwned();
  const wishRevision = shard.merge(left.rangeId, right.rangeId, false).revision;
  const holder = { nodeId: "a", incarnation: 1 as Incarnation };
  const { epoch, rangeId } = left;
  const refuse = (revision: Revision): void => {
    const wish = { ...holder, rangeId, epoch, wishRevision: revision };
    shard.apply({ kind: "refuseWish", ...wish, why: "a backup runs" });
  };
  refuse((wishRevision + 1) as Revision);
  expect(shard.range(rangeId).owner?.wish?.refusal).toBeUndefined();
  refuse(wishRevision);
  expect(shard.range(rangeId).owner?.wish).toEqual({
    revision: wishRevision,
    splitKey: undefined,
    refusal: "a backup runs",
  });
  const again = shard.merge(left.rangeId, right.rangeId, false);
  expect(shard.range(rangeId).owner?.wish).toMatchObject({ revision: again.revision });
  expect(shard.range(rangeId).owner?.wish?.refusal).toBeUndefined();
  shard.release(rangeId, "a");
  expect(shard.range(rangeId).owner).toBeUndefined();
});

test("nobody is asked where nobody owns", () => {
  const shard = new ShardHarness();
  const rangeId = onlyRange(shard, shard.keyspace("orders"));
  const [, right] = rangesOf(shard.splitAt(rangeId, "m", false));
  expect(spansOf(shard)).toEqual(["-m", "m-"]);
  shard.merge(rangeId, right?.rangeId ?? "", false);
  expect(spansOf(shard)).toEqual(["-"]);
});

test("both parts stay intended for a node; a merge keeps that only if it is the same", () => {
  const shard = new ShardHarness();
  shard.keyspace("orders");
  shard.stage("i", KEYSPACE, 0, [
    ["", "x"],
    ["m", "y"],
  ]);
  shard.commit("i", KEYSPACE, 2);
  const [x, y] = shard.ranges(KEYSPACE);
  const [, right] = rangesOf(shard.splitAt(x?.rangeId ?? "", "f"));
  expect(right?.intendedNodeId).toBe("x");
  expect(rangesOf(shard.merge(right?.rangeId ?? "", y?.rangeId ?? ""))).toMatchObject([
    { intendedNodeId: undefined },
  ]);
  shard.open("x");
  expect(shard.ranges(KEYSPACE).map(({ owner }) => owner?.nodeId)).toEqual(["x", undefined]);
});

test("a snapshot keeps what is wished, and what was refused", () => {
  const { shard, left, right } = twoOwned();
  shard.splitAt(left.rangeId, "f", false);
  shard.merge(left.rangeId, right.rangeId, false);
  const restored = new ShardMachine(GROUP);
  expect(restore(restored, snapshotOf(shard.machine))).toEqual(ok(undefined));
  expect(restored.digest()).toBe(shard.machine.digest());
});
