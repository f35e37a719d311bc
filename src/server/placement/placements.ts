/**
 * The placement controllers of one server, one per shard, and what they offer to handlers and
 * metrics.
 */

import type { PlacementMetrics } from "../../admin/port.ts";
import { clusterView } from "../../balancer/view.ts";
import type { Logger } from "../../replica/ports.ts";
import type { ClusterGroups } from "../services/common/cluster-groups.ts";
import type { Serving } from "../services/common/serving.ts";
import { loadMetrics } from "../services/load/shard-loads.ts";
import { PlacementController } from "./controller.ts";
import { copyMetrics } from "./copy-duties.ts";

export interface Placements {
  readonly views: Serving["views"];
  tick(): void;
  metrics(): readonly PlacementMetrics[];
}

export function placements(groups: ClusterGroups, logger: Logger): Placements {
  const shards = [...groups.shards].map(([group, shard]) => {
    return { group, shard, controller: new PlacementController(groups, shard, logger) };
  });
  return {
    views: new Map(shards.map(({ controller, group }) => [group, () => controller.source()])),
    tick: () => {
      for (const { controller } of shards) controller.tick();
    },
    metrics: () =>
      shards.map(({ controller, group, shard }) => {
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
