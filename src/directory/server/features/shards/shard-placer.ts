/**
 * The root leader's duty of recording the moves that shard-servers.ts plans.
 */

import { planShardMove } from "./shard-servers.ts";
import type { GroupId, ServerId } from "../../../../common/base/brands.ts";
import { serversOf } from "../../../replica/host.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import { type Duty, rootLeader, STEP_TIMEOUT_MS } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";
import { isServed } from "../../groups/cluster-groups.ts";

const PLAN_EVERY_MS = 250;
/** A shard that has had no leader for this long is not merely electing one. */
const LEADERLESS_MS = 5_000;
/** A cluster that starts with more servers than this places its shards without being told to. */
const FULL_COPIES_MAX = 5;
const DEFAULT_REPLICAS = 3;

/** The root's voters. Removing a server from the root is what makes its shards leave. */
export function eligibleServers({ root, rootState }: ClusterGroups): readonly ServerId[] {
  const voters = serversOf(root.replica.core.configuration.configuration.voters);
  return voters.filter((id) => rootState.servers.get(id)?.isLeaving === false);
}

/** With `replicas` of 0, their number follows from the size of the cluster at its first start. */
export function shardPlacer(groups: Serving, replicas: number): Duty {
  const ledAtMs = new Map<GroupId, number>();
  const isDead = (group: GroupId): boolean => {
    const isLed = groups.shards.get(group)?.access.leaderServerId !== undefined;
    if (isLed || !ledAtMs.has(group)) ledAtMs.set(group, groups.clock.nowMs());
    return groups.clock.nowMs() - (ledAtMs.get(group) ?? 0) >= LEADERLESS_MS;
  };
  const next: Duty["next"] = (_, schedule) => {
    const { facts, logger, root, rootState } = groups;
    const { cluster, revision, shardPlacements, split } = rootState;
    const isBehind = root.replica.appliedIndex < root.replica.core.commitIndex;
    // A cluster that has placed a shard has the version for that, even if it does not serve.
    const mayPlace = isServed(groups) || shardPlacements.size > 0;
    if (cluster === undefined || !mayPlace || isBehind) return undefined;
    const move = planShardMove({
      shards: new Map(cluster.shardGroups.map((group) => [group, shardPlacements.get(group)])),
      splitting: split === undefined ? [] : [split.parent, split.child],
      dead: cluster.shardGroups.filter(isDead),
      eligible: eligibleServers(groups),
      reachable: facts
        .servers()
        .filter((one) => one.reachable)
        .map((one) => one.serverId),
      replicas: replicas || (cluster.servers.length > FULL_COPIES_MAX ? DEFAULT_REPLICAS : 0),
    });
    if (move === undefined || move.serverIds.length === 0) return schedule.dueIn(PLAN_EVERY_MS);
    logger.info("shardMovePlanned", { group: move.group, servers: move.serverIds.join() });
    const command = { kind: "placeShard", ...move, asOf: revision } as const;
    return root.submitOnce({ requestId: undefined, command }, STEP_TIMEOUT_MS);
  };
  return { where: rootLeader(groups), next };
}
