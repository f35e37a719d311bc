/**
 * The placement controllers of one server, one per shard, and what they offer to handlers and
 * metrics.
 */

import type { PlacementMetrics } from "../../../admin/port.ts";
import { clusterView } from "../../../balancer/view/read-cluster.ts";
import { pausedUntilMs } from "../../../machine/root/balancing.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import { type Duty, rootLeader, STEP_TIMEOUT_MS } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";
import { loadMetrics } from "../load/shard-loads.ts";
import { PlacementController } from "./controller.ts";
import { copyMetrics } from "./move-upkeep.ts";
import { defined } from "../../../../common/base/assert.ts";

export interface Placements {
  readonly views: Serving["views"];
  readonly duties: readonly Duty[];
  metrics(): readonly PlacementMetrics[];
}

/** Waits and residence times run out, so rounds go on while no range or registration changes. */
const IDLE_MS = 250;
/** A shard without sessions has no node to give a range to. */
const NO_SESSIONS_MS = 1_000;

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
  const controllers = groups.perShard((shard) => new PlacementController(groups, shard, logger));
  const where = (): PlacementController[] => [...controllers.values()];
  const ticks: Duty<PlacementController> = { where, next: (one) => one.tick() };
  const rounds: Duty<PlacementController> = {
    where,
    everyMs: IDLE_MS,
    wakesOn: ({ shard: { history, state } }) => {
      // Without a session, no renewals are logged, so each entry may be news.
      const hasSessions = state.sessions.size > 0;
      const newsAt = hasSessions ? history.lastEventAt(history.revision) : state.revision;
      return `${hasSessions} ${newsAt} ${groups.rootState.revision}`;
    },
    next: (one, schedule) => {
      if (one.shard.state.sessions.size === 0) schedule.dueIn(NO_SESSIONS_MS);
      return one.runRound(schedule);
    },
  };
  return {
    views: groups.perShard(({ access }) => {
      const controller = defined(controllers.get(access.group), "the controller was made first");
      return () => controller.source();
    }),
    duties: [pauseEnder(groups), ticks, rounds],
    metrics: () =>
      where()
        .filter(({ shard }) => !shard.isPlaceholder)
        .map((controller) => {
          const { executor, shard } = controller;
          const source = controller.source();
          const cluster = clusterView(source);
          const automatic = new Set(cluster.keyspaces.map(({ name }) => name));
          const nodes = { up: 0, silent: 0, down: 0 };
          for (const { health } of cluster.nodes.values()) nodes[health]++;
          return {
            group: shard.access.group,
            keyspaces: source.shard.keyspaces.toValues().map(({ ranges, terms, unownedCount }) => ({
              name: terms.name,
              placement: automatic.has(terms.name) ? "auto" : "manual",
              rangeCount: ranges.size,
              unownedCount,
            })),
            nodes,
            leaseExpiries: shard.counts.leaseExpiries,
            ownerChanges: { ...shard.counts.ownerChanges },
            moves: { ...executor.moveCounts },
            copies: copyMetrics(source),
            load: loadMetrics(groups, shard, source),
          };
        }),
  };
}
