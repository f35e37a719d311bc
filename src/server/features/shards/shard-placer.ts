/**
 * The root leader's duty of recording the moves that balancer/shard-servers.ts plans.
 */

import { planShardMove } from "../../../balancer/shard-servers.ts";
import type { ServerId } from "../../../base/brands.ts";
import { MOVES_VERSION } from "../../../base/cluster-version.ts";
import { serversOf } from "../../../replica/host.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import type { Serving } from "../serving.ts";

const PLAN_EVERY_MS = 250;
const STEP_TIMEOUT_MS = 2_000;
/** A cluster that starts with more servers than this places its shards without being told to. */
const FULL_COPIES_MAX = 5;
const DEFAULT_REPLICAS = 3;

/** The root's voters. Removing a server from the root is what makes its shards leave. */
export function eligibleServers({ root, rootState }: ClusterGroups): readonly ServerId[] {
  const voters = serversOf(root.replica.core.configuration.configuration.voters);
  return voters.filter((id) => rootState.servers.get(id)?.isLeaving === false);
}

export class ShardPlacer {
  readonly #groups: Serving;
  readonly #replicas: number;
  #planAtMs = 0;

  /** `replicas` 0: by the size of the cluster at its first start. */
  constructor(groups: Serving, replicas: number) {
    this.#groups = groups;
    this.#replicas = replicas;
  }

  tick(): void {
    const { clock, facts, logger, root, rootState } = this.#groups;
    const { cluster, revision, shardPlacements, split, version } = rootState;
    const { commitIndex, isLeaderReady } = root.replica.core;
    if (!isLeaderReady || cluster === undefined || version < MOVES_VERSION) return;
    if (clock.nowMs() < this.#planAtMs || root.replica.appliedIndex < commitIndex) return;
    this.#planAtMs = clock.nowMs() + PLAN_EVERY_MS;
    const move = planShardMove({
      shards: new Map(cluster.shardGroups.map((group) => [group, shardPlacements.get(group)])),
      splitting: split === undefined ? [] : [split.parent, split.child],
      eligible: eligibleServers(this.#groups),
      reachable: facts
        .servers()
        .filter((one) => one.reachable)
        .map((one) => one.serverId),
      replicas: this.#replicas || (cluster.servers.length > FULL_COPIES_MAX ? DEFAULT_REPLICAS : 0),
    });
    if (move === undefined || move.serverIds.length === 0) return;
    logger.info("shardMovePlanned", { group: move.group, servers: move.serverIds.join() });
    this.#planAtMs = Infinity;
    const command = { kind: "placeShard", ...move, asOf: revision } as const;
    void root.submitOnce({ requestId: undefined, command }, STEP_TIMEOUT_MS).finally(() => {
      this.#planAtMs = 0;
    });
  }
}
