/**
 * The placement controllers of one server, one per shard, and what they offer to handlers and
 * metrics.
 */

import type { PlacementMetrics } from "../../../admin/port.ts";
import { clusterView } from "../../../balancer/view.ts";
import { pausedUntilMs } from "../../../machine/root/balancing.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import { type Duty, everyServer, rootLeader } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";
import { loadMetrics } from "../load/shard-loads.ts";
import { PlacementController } from "./controller.ts";
import { copyMetrics } from "./copy-duties.ts";
import { defined } from "../../../base/assert.ts";

export interface Placements {
  readonly views: Serving["views"];
  readonly duties: readonly Duty[];
  metrics(): readonly PlacementMetrics[];
}

const STEP_TIMEOUT_MS = 2_000;

/** The root's leader ends a pause by an entry, so that all servers agree on whether it is over. */
function pauseEnder(groups: ClusterGroups): Duty {
  return {
    where: rootLeader(groups),
    next: () => {
      const nowMs = groups.root.replica.core.leaderTimeMs ?? -Infinity;
      if (nowMs < (pausedUntilMs(groups.rootState) ?? Infinity)) return undefined;
      const request = { requestId: undefined, command: { kind: "endBalancerPause" } } as const;
      return groups.root.submitOnce(request, STEP_TIMEOUT_MS);
    },
  };
}

export function placements(groups: ClusterGroups, logger: Logger): Placements {
  const shards = groups.perShard((shard) => {
    const { group } = shard.access;
    return { group, shard, controller: new PlacementController(groups, shard, logger) };
  });
  return {
    views: groups.perShard(({ access }) => {
      const { controller } = defined(shards.get(access.group), "the controller was made first");
      return () => controller.source();
    }),
    duties: [
      pauseEnder(groups),
      { where: everyServer, next: () => shards.forEach((one) => one.controller.tick()) },
    ],
    metrics: () =>
      [...shards.values()]
        .filter(({ shard }) => !shard.isPlaceholder)
        .map(({ controller, group, shard }) => {
          const source = controller.source();
          const cluster = clusterView(source);
          const automatic = new Set(cluster.keyspaces.map(({ name }) => name));
          const nodes = { up: 0, silent: 0, down: 0 };
          for (const { health } of cluster.nodes.values()) nodes[health]++;
          return {
            group,
            keyspaces: source.shard.keyspaces.toValues().map(({ ranges, terms, unownedCount }) => ({
              name: terms.name,
              placement: automatic.has(terms.name) ? "auto" : "manual",
              rangeCount: ranges.size,
              unownedCount,
            })),
            nodes,
            leaseExpiries: shard.counts.leaseExpiries,
            ownerChanges: { ...shard.counts.ownerChanges },
            moves: { ...controller.moveCounts },
            copies: copyMetrics(source),
            load: loadMetrics(groups, shard),
          };
        }),
  };
}
