/**
 * A node gets a large number of ranges in slices, each when it has seen the ones before.
 */

import { expect, test } from "vitest";
import { bytesToHex } from "../../../../../src/common/base/bytes.ts";
import { encode } from "../../../../../src/common/base/codec.ts";
import { SHARD } from "../../../../../src/directory/machine/shard/features.ts";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { changesOf, GROUP, listed, ShardHarness } from "../harness.ts";
import { RandomRun } from "../random/random-run.ts";

const PACE = { kind: "paceGrants", sliceSize: 4 } as const;

/** Ten ranges for each node, in turn. */
function imported(nodeIds: readonly string[], openedFirst = false): ShardHarness {
  const shard = new ShardHarness();
  const keyspaceId = shard.keyspace("k");
  shard.apply(PACE);
  if (openedFirst) for (const nodeId of nodeIds) shard.open(nodeId);
  const rows = Array.from({ length: 10 * nodeIds.length }, (_, at) => {
    return [at === 0 ? "" : `k${1_000 + at}`, nodeIds[at % nodeIds.length] as string] as const;
  });
  shard.stage("i", keyspaceId, 0, rows);
  shard.commit("i", keyspaceId, rows.length);
  return shard;
}

function ownedCount(shard: ShardHarness): number {
  return shard.ranges(1).filter(({ owner }) => owner !== undefined).length;
}

test("a node gets one slice at once, and is never more than two ahead of its view", () => {
  const shard = imported(["a"]);
  const behind = shard.revision;
  expect(shard.open("a").result).toMatchObject({ grantedCount: 4 });
  expect(changesOf(shard.renewed("a", behind))).toHaveLength(8);
  expect(shard.renewed("a", behind).kind).toBe("extended");
  expect(ownedCount(shard)).toBe(8);
  expect(changesOf(shard.renewed("a"))).toHaveLength(2);
  expect(ownedCount(shard)).toBe(10);
});

test("one entry grants a few slices, however many sessions wait", () => {
  const shard = imported(["a", "b", "c", "d", "e", "f", "g", "h"], true);
  expect(ownedCount(shard)).toBe(16);
});

test("a restart ends all old leases at once, and the new process gets them in slices", () => {
  const shard = imported(["a"], true);
  for (let round = 0; round < 2; round++) shard.renew("a");
  expect(shard.open("a", 2, 1).result).toMatchObject({ grantedCount: 4 });
  const parties = shard.ranges(1).map((one) => one.owner?.incarnation ?? one.intendedNodeId);
  expect(parties).toEqual([2, 2, 2, 2, "a", "a", "a", "a", "a", "a"]);
  for (let round = 0; round < 2; round++) shard.renew("a", shard.revision, 2);
  expect(ownedCount(shard)).toBe(10);
});

test("a node that dies keeps its claim to the ranges that it was not granted", () => {
  const shard = imported(["a"], true);
  shard.advance(60_000);
  expect(shard.ranges(1).filter(({ intendedNodeId }) => intendedNodeId === "a")).toHaveLength(6);
  expect(ownedCount(shard)).toBe(0);
});

test("a keyspace that is being deleted gets no more slices", () => {
  const shard = imported(["a"], true);
  shard.apply({ kind: "deleteKeyspace", keyspaceId: 1 });
  shard.renew("a");
  expect(ownedCount(shard)).toBe(4);
});

test("pacing keeps its bytes, and needs cluster version 3", () => {
  expect([bytesToHex(encode(SHARD.commandCodec, PACE)), SHARD.versionOf(PACE)]).toEqual([
    "2e04",
    3,
  ]);
  expect(bytesToHex(snapshotOf(imported(["a"]).machine))).toContain("022c03" + "022e04");
});

test("random entries with tiny slices keep the invariants, also on a restored shard", () => {
  let slicesByRenewal = 0;
  for (let seed = 1; seed <= 25; seed++) {
    const run = new RandomRun(seed);
    run.shard.apply({ kind: "paceGrants", sliceSize: 1 });
    for (let round = 0; round < 8; round++) {
      const copy = new ShardMachine(GROUP);
      expect(restore(copy, snapshotOf(run.shard.machine)).ok).toBe(true);
      for (let at = 0; at < 25; at++) {
        const { events, meta, request } = run.step();
        expect(copy.apply(meta, request).events.map(listed)).toEqual(events);
        const changes = events.flatMap(({ cause, changes: all }) =>
          cause === "granted" ? [...all] : [],
        );
        const isSlice = changes.some(({ before }) => before?.intendedNodeId && !before.successor);
        if (isSlice && request?.command.kind === "renew") slicesByRenewal++;
      }
      expect(copy.digest()).toBe(run.shard.machine.digest());
    }
  }
  expect(slicesByRenewal).toBeGreaterThan(0);
}, 60_000);
