/**
 * The duty of a shard's leader in splits: drive the one that the root has recorded, lift the seal
 * of an abandoned one, and start one when the shard has too many ranges.
 */

import { SHARDS_MAX } from "../../../machine/root/splits.ts";
import type { ShardSplit } from "../../../machine/root/types.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { ShardGroup } from "../../groups/cluster-groups.ts";
import {
  type Duty,
  everyServer,
  shardLeader,
  STEP_TIMEOUT_MS,
  submitStep,
  type Work,
} from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";
import { automaticCut, planOf } from "./plan.ts";
import { SplitInterrupted, SplitRun } from "./run.ts";

const SIZE_CHECK_MS = 1_000;
/** Automatic splits wait this long after a split was abandoned. */
const ABANDONED_PAUSE_MS = 60_000;

export function splitter(groups: Serving): Duty<ShardGroup> {
  const next = (parent: ShardGroup): Work => {
    const { lastGroup, split } = groups.rootState;
    const group = parent.state.seal?.group;
    // Above the last group, this replica of the root has yet to hear of the split.
    if (group !== undefined && group <= lastGroup && group !== split?.child)
      return submitStep(parent.access, { kind: "endSplit", group });
    if (split?.parent !== parent.access.group) return undefined;
    const child = groups.shards.get(split.child);
    return child && report(groups.logger, split, new SplitRun(groups, split, { parent, child }));
  };
  return { where: shardLeader(groups), next };
}

async function report(logger: Logger, { child, parent }: ShardSplit, run: SplitRun): Promise<void> {
  try {
    const why = await run.run();
    if (why === undefined) logger.info("shardSplit", { parent, child });
    else logger.warn("shardSplitAbandoned", { parent, child, why });
  } catch (error) {
    if (!(error instanceof SplitInterrupted)) throw error;
    logger.info("shardSplitWaits", { parent, child, why: error.message });
  }
}

/** With a `rangesMax` of 0, shards do not split by themselves. */
export function splitStarter(groups: Serving, rangesMax: number): Duty {
  const led = shardLeader(groups);
  let lastAbandoned: number | undefined;
  const next: Duty["next"] = (_, schedule) => {
    const { abandonedSplit, cluster, split, usesAllShards } = groups.rootState;
    if (abandonedSplit?.child !== lastAbandoned) {
      lastAbandoned = abandonedSplit?.child;
      return schedule.dueIn(ABANDONED_PAUSE_MS);
    }
    const hasRoom = split === undefined && (cluster?.shardGroups.length ?? 0) < SHARDS_MAX;
    if (rangesMax === 0 || !usesAllShards || !hasRoom) return undefined;
    for (const shard of led()) {
      const cut = shard.state.rangesById.size > rangesMax ? automaticCut(shard.state) : undefined;
      if (cut === undefined) continue;
      const command = planOf(shard, cut);
      return groups.root.submitOnce({ requestId: undefined, command }, STEP_TIMEOUT_MS);
    }
    return undefined;
  };
  const wakesOn = (): unknown => groups.rootState.abandonedSplit?.child;
  return { where: everyServer, everyMs: SIZE_CHECK_MS, wakesOn, next };
}
