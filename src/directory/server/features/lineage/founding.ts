/**
 * How a cluster gets its lineage (law 49). One that was never restored draws it at cluster version
 * 7. One that was restored or rebuilt without a lineage takes that of its nodes (check.ts), and
 * draws its own only when they have had their turn.
 */

import { randomUUID } from "node:crypto";
import { bool, struct } from "../../../../common/base/codec.ts";
import { expectedLineage, type SetLineage } from "../../../machine/root/lineage.ts";
import type { RootState } from "../../../machine/root/state.ts";
import { gateOf, restoreBlock } from "../../../machine/shard/restore/gate.ts";
import { nodeIdsWithData } from "../../../machine/shard/sessions/unused-nodes.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import { type Duty, rootLeader, STEP_TIMEOUT_MS, submitStep } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";
import { lacksGenerationId, newGenerationId } from "./generation-id.ts";

/** A running node asks a cluster without a lineage at least three times in this time. */
const NODES_TURN_MS = 60_000;

/** Whether every node that may have local data of the shard has been heard since the restore. */
const HAS_HEARD_NODES = shardQuery("HasHeardNodes", struct({}), bool, ({ logTimeMs, shard }) => {
  if (gateOf(shard).awaited.size > 0 || restoreBlock(shard, undefined, logTimeMs)) return false;
  return [...(nodeIdsWithData(shard) ?? [])].every((nodeId) => shard.incarnations.has(nodeId));
});

/** The command by which a cluster gives itself a lineage. */
export function ownLineage(root: RootState): SetLineage {
  return { kind: "setLineage", lineage: expectedLineage(root) ?? randomUUID().replaceAll("-", "") };
}

/** It also gives each new generation its id. */
export function lineageFounder(groups: Serving): Duty {
  const lacksLineage = (): boolean => groups.rootState.lineage === undefined;
  let dueAtMs: number | undefined;
  const next: Duty["next"] = async (subject, schedule) => {
    if (subject === "generation") return void (await submitStep(groups.root, newGenerationId()));
    if (groups.rootState.generation > 0) {
      dueAtMs ??= groups.clock.nowMs() + NODES_TURN_MS;
      schedule.dueIn(NODES_TURN_MS / 6);
      if (groups.clock.nowMs() < dueAtMs) return;
      const heard = await queryShards(groups, HAS_HEARD_NODES, {}, { timeoutMs: STEP_TIMEOUT_MS });
      if (!heard.ok || heard.value.includes(false) || !lacksLineage()) return;
    }
    await submitStep(groups.root, ownLineage(groups.rootState));
  };
  const where = rootLeader(groups, () => [
    ...(lacksLineage() ? ["lineage"] : []),
    ...(lacksGenerationId(groups.rootState) ? ["generation"] : []),
  ]);
  return { where, followsRoot: true, next };
}
