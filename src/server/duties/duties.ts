/**
 * All background work of placement on one server, and what it offers to services and metrics.
 * Each part does nothing unless this server leads the group that it belongs to.
 */

import type { PlacementMetrics } from "../../admin/port.ts";
import { clusterView } from "../../balancer/view.ts";
import type { Logger } from "../../replica/ports.ts";
import type { ClusterGroups } from "../services/common/cluster-groups.ts";
import type { ViewSources } from "../services/ranges/placement.ts";
import { VersionRaiser } from "../services/common/versions.ts";
import { PlacementController } from "../placement/controller.ts";
import { NodeExpiry } from "../placement/node-expiry.ts";

export interface PlacementDuties {
  readonly sources: ViewSources;
  tick(): void;
  metrics(): readonly PlacementMetrics[];
}

/** `nodeExpiryMs` 0: registrations never expire. */
export function placementDuties(
  groups: ClusterGroups,
  nodeExpiryMs: number,
  logger: Logger,
): PlacementDuties {
  const shards = [...groups.shards].map(([group, shard]) => {
    return { group, shard, controller: new PlacementController(groups, shard, logger) };
  });
  const duties = [
    new VersionRaiser(groups, logger),
    new NodeExpiry(groups, nodeExpiryMs, logger),
    ...shards.map(({ controller }) => controller),
  ];
  return {
    sources: new Map(shards.map(({ controller, group }) => [group, () => controller.source()])),
    tick: () => {
      for (const duty of duties) duty.tick();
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
        };
      }),
  };
}
