// The limits that all policies share.
import { expect, test } from "vitest";
import type { CopiedKeyspace } from "../../../src/directory/balancer/view/copies.ts";
import { Draft } from "../../../src/directory/balancer/choose/draft.ts";
import { plan } from "../../../src/directory/balancer/planner.ts";
import type { Fitness } from "../../../src/directory/balancer/observe/readiness/fitness.ts";
import type { Grant, Move, Step } from "../../../src/directory/balancer/step.ts";
import type { KeyspaceView } from "../../../src/directory/balancer/view/cluster.ts";
import { TUNING } from "../../../src/directory/balancer/tuning.ts";
import type { ViewSource } from "../../../src/directory/balancer/view/read-cluster.ts";
import { MOVE_LIMITS } from "../../../src/directory/machine/shard/moves/records.ts";
import { gateOf } from "../../../src/directory/machine/shard/restore/gate.ts";
import { ShardHarness } from "../machine/shard/harness.ts";
import { there } from "../../kit/there.ts";
import { Model } from "./model.ts";

const A_TO_B = { fromNodeId: "a", toNodeId: "b" };
const grant = (rangeId: string): Step => ({
  kind: "grant",
  reason: "failover",
  rangeId,
  ...A_TO_B,
});
const handOver = (rangeId: string, reason: Grant["reason"]): Step => ({
  kind: "handOver",
  reason,
  rangeId,
  ...A_TO_B,
});
const move = (rangeId: string, reason: Move["reason"]): Step => ({
  kind: "move",
  reason,
  rangeId,
  ownerId: "a",
  ...A_TO_B,
});
const merge = (rangeId: string, rightId: string): Step => ({
  kind: "merge",
  reason: "load",
  rangeId,
  rightId,
});

/** Returns the ranges whose steps are to be carried out. */
function admitted(steps: Step[], source?: object, more?: Partial<KeyspaceView>): string[] {
  const model = new Model("a", "b");
  model.keyspace("k", 0);
  const cluster = model.view();
  const draft = new Draft(cluster, source ? { source: source as ViewSource } : {});
  for (const step of steps) draft.propose({ ...there(cluster.keyspaces[0]), ...more }, step);
  return draft.steps.map(({ rangeId }) => rangeId);
}

test("a range gets one step in a round, and a merge counts for both of its ranges", () => {
  const first = [move("1", "repair"), handOver("1", "load"), merge("0", "1")];
  expect(admitted([...first, merge("2", "3"), handOver("3", "drain")])).toEqual(["1", "2"]);
});

test("drains and moves for load share a node's slots, and leave the reserve to repairs", () => {
  const length = MOVE_LIMITS.node - MOVE_LIMITS.nodeReserved;
  const drains = Array.from({ length }, (_, at) => move(`${at}`, "drain"));
  const steps = [...drains, move("busy", "load"), move("lost", "repair")];
  expect(admitted(steps).slice(length)).toEqual(["lost"]);
});

test("room that a drain has used is not given to balancing again", () => {
  const steps = [handOver("1", "drain"), handOver("2", "load"), handOver("3", "load")];
  const fitnessOf = () => ({ room: 2 }) as Fitness;
  expect(admitted(steps, undefined, { fitnessOf })).toEqual(["1", "2"]);
});

test("grants and hand-overs to one node are paced together", () => {
  const harness = new ShardHarness();
  harness.open("b");
  harness.apply({ kind: "paceGrants", sliceSize: 1 });
  const steps = [grant("1"), handOver("2", "drain"), handOver("3", "load")];
  expect(admitted(steps, { shard: harness.machine.state })).toEqual(["1", "2"]);
});

test("a restore holds back grants and hand-overs until the old leases have ended", () => {
  const harness = new ShardHarness();
  harness.keyspace("k");
  const shard = Object.assign(harness.machine.state, { generation: 1 });
  gateOf(shard).point = { fromRevision: shard.revision, lastKeyspaceId: 1, grantsAtMs: 500 };
  const steps = [grant("1"), handOver("2", "drain")];
  expect(admitted(steps, { shard, logTimeMs: 499 })).toEqual([]);
  expect(admitted(steps, { shard, logTimeMs: 500 })).toEqual(["1", "2"]);
});

test("keyspaces with and without local data drain within one limit", () => {
  const model = new Model("a");
  model.keyspace("plain", 200);
  const { ranges } = model.keyspace("local", 200, { hasLocalData: true });
  model.settle();
  model.node("a", { hasMover: true, isDraining: true });
  model.node("b", { hasMover: true });
  const cluster = model.view();
  const view = there(cluster.keyspaces[1]);
  const local = {
    view,
    copyCount: 2,
    copyCounts: view.counts,
    unready: [],
    empty: [],
    damaged: () => [],
    ownedBy: () => ranges.map((range) => ({ ...range, copyIds: ["a", "b"], stalledIds: [] })),
    replicatedOn: () => [],
  } as unknown as CopiedKeyspace;
  const copies = { ...new Draft(cluster, {}).copies, keyspaces: [local] };
  expect(plan(cluster, { copies }).steps).toHaveLength(TUNING.drainMovesMax);
});

test("a manual keyspace fails over while a large automatic one is being assigned", () => {
  const model = new Model("b");
  model.node("b", { hasMover: true });
  model.keyspace("large", 2 * TUNING.grantsMax);
  const { ranges } = model.keyspace("manual", 1, { hasLocalData: true, placement: "manual" });
  const all = model.view();
  const view = there(all.keyspaces[1]);
  const lost = { ...ranges[0], isPinned: true, holder: { nodeId: "a" }, inSyncIds: ["a", "b"] };
  const manual = {
    view,
    copyCount: 2,
    copyCounts: view.counts,
    unowned: [lost],
    unready: [],
    empty: [],
    withStandIns: [],
    damaged: () => [],
  } as unknown as CopiedKeyspace;
  const copies = { ...new Draft(all, {}).copies, keyspaces: [manual] };
  const { steps } = plan({ ...all, keyspaces: all.keyspaces.slice(0, 1) }, { copies });
  expect(steps.slice(TUNING.grantsMax)).toMatchObject([{ rangeId: "manual.0", toNodeId: "b" }]);
});
