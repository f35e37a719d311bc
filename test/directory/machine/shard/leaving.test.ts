// Closing a session early, and fencing the nodes that a shard does not need.
import { expect, test } from "vitest";
import type { Incarnation } from "../../../../src/common/base/brands.ts";
import { EMPTY_BYTES } from "../../../../src/common/base/bytes.ts";
import { ShardMachine } from "../../../../src/directory/machine/shard/machine.ts";
import { gateOf } from "../../../../src/directory/machine/shard/restore/gate.ts";
import { wasLeftCleanly } from "../../../../src/directory/machine/shard/sessions/closing.ts";
import type { Owner } from "../../../../src/directory/machine/shard/types.ts";
import { there } from "../../../kit/there.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { GROUP, NOT_ASKED, reasonOf, ShardHarness } from "./harness.ts";

function owner(nodeId: string, incarnation = 1): Owner {
  return { nodeId, incarnation: incarnation as Incarnation };
}

function close(shard: ShardHarness, nodeId: string, incarnation = 1): unknown {
  return reasonOf(shard.apply({ kind: "closeSession", ...owner(nodeId, incarnation) }));
}

function fence(shard: ShardHarness, ...nodeIds: string[]): unknown {
  return reasonOf(shard.apply({ kind: "fenceUnusedNodes", nodes: nodeIds.map((id) => owner(id)) }));
}

test("a session closes only without a lease, and only for its own incarnation", () => {
  const shard = new ShardHarness();
  const keyspaceId = shard.keyspace("k");
  const { rangeId } = there(shard.ranges(keyspaceId)[0]);
  shard.open("a", 2);
  shard.grant(rangeId, "a");
  expect(close(shard, "a", 2)).toBe("sessionHoldsLease");
  const ranges = [{ rangeId, epoch: shard.range(rangeId).epoch, handOverRevision: NOT_ASKED }];
  shard.apply({ kind: "release", ...owner("a", 2), ranges });
  close(shard, "a", 1);
  expect(reasonOf(shard.open("a", 3))).toBe("sessionLive");
  expect([close(shard, "a", 2), close(shard, "a", 2)]).toEqual(["done", "done"]);
  expect(reasonOf(shard.open("a", 3))).toBe("sessionOpened");

  const copy = new ShardMachine(GROUP);
  restore(copy, snapshotOf(shard.machine));
  expect(wasLeftCleanly(copy.state, there(copy.state.keyspaces.get(keyspaceId)))).toBe(true);
});

test("a batch is fenced only if the shard needs none of its nodes", () => {
  const shard = new ShardHarness();
  const keyspaceId = shard.keyspace("k", { dataKind: "local" });
  const importId = "map";
  const rows = [{ startKey: EMPTY_BYTES, intendedNodeId: "imported" }];
  shard.apply({ kind: "stageImport", importId, keyspaceId, part: 0, rows });
  expect(fence(shard, "imported")).toBe("nodeAlive");
  shard.apply({ kind: "commitImport", importId, keyspaceId, rowCount: 1 });
  shard.open("live");
  shard.open("restarted", 5);
  close(shard, "restarted", 5);
  gateOf(shard.machine.state).awaited.set("awaited", "awaited");
  for (const needed of ["imported", "live", "restarted", "awaited"])
    expect(fence(shard, "gone", needed), needed).toBe("nodeAlive");
  expect(shard.machine.state.incarnations.has("gone")).toBe(false);
  expect([fence(shard, "gone"), fence(shard, "gone")]).toEqual(["done", "done"]);
  expect(reasonOf(shard.open("gone"))).toBe("staleIncarnation");
  expect(reasonOf(shard.open("gone", 2))).toBe("sessionOpened");
});
