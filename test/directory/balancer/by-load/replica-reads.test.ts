// Reads that any copy may answer, in the load windows that the planner reads.
import { expect, test } from "vitest";
import { NO_USAGE } from "../../../../src/common/base/usage.ts";
import { SETTINGS } from "../../machine/root/harness.ts";
import { there } from "../../../kit/there.ts";
import { nodesOf } from "./load-model.ts";
import { PlannedShard } from "./planned-shard.ts";

test("they count for their node, stay there after a hand-over, and raise no estimate", () => {
  const shard = new PlannedShard({ rangeCount: 22, nodeCount: 2, demand: () => 0 });
  const [a = "", b = ""] = nodesOf(2);
  const rangeId = there(shard.rangeIds[0]);
  const usageOf = (requests: number) => ({ ...NO_USAGE, requests });
  const report = { elapsedMs: 5_000, nodeRequests: 5_100, maxRequestsPerSecond: 0, ranges: [] };
  const ranges = [{ rangeId, usage: usageOf(50), keys: [] }];
  const rests = [{ keyspace: SETTINGS.name, usage: usageOf(5_050), replicaReads: usageOf(5_000) }];
  for (shard.second = 0; shard.second <= 60; shard.second += 5) {
    shard.loads.add(a, { ...report, ranges, rests });
    shard.loads.add(b, { ...report, nodeRequests: 0, rests: [] });
  }
  const rates = () => [a, b].map((nodeId) => shard.loads.sumsOf(1, nodeId)?.mean[0]);
  expect(rates()).toEqual([1_020, 0]);
  expect(shard.loads.accountOf(1, a)?.unlisted[0]).toBeLessThanOrEqual(10);
  shard.loads.noteOwner(1, rangeId, b);
  expect(rates()).toEqual([1_010, 10]);
});
