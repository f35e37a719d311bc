/**
 * The warning for a `shards` setting that has no effect, because the cluster exists already.
 * It is no error, because a file with such a value has always started.
 */

import { type Duty, everyServer, type Work } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";

export function shardsSettingCheck(groups: Serving, shards: number): Duty {
  // The default says nothing about what the operator wants.
  let isDone = shards === 1;
  const next = (): Work => {
    const { cluster, lastGroup } = groups.rootState;
    if (isDone || !cluster || groups.root.replica.currentAtMs === undefined) return undefined;
    isDone = true;
    const count = cluster.shardGroups.length;
    // After a split, a cluster has more shards than it started with.
    if (shards === count || (shards < count && lastGroup > 0)) return undefined;
    groups.logger.warn("settingIgnored", {
      problem: `shards is ${shards}, but counts only at the first start; the cluster has ${count}`,
      remedy:
        shards > count
          ? "add shards with `cadastre shard split`"
          : "remove the setting, because shards cannot be merged",
    });
    return undefined;
  };
  return { where: everyServer, everyMs: 1_000, next };
}
