/**
 * Pacing the grants of unowned ranges by nodes (decision 0113). A node that is granted anything
 * costs a watch frame, a sync and several calls, however many ranges it gets. Giving a few to every
 * node of a large fleet in each plan would overload the cluster, and let the leases lapse again.
 */

import type { ClusterView, KeyspaceView } from "../view/cluster.ts";
import type { ViewSource } from "../view/read-cluster.ts";

/** So many nodes may be taking over ranges at once. */
export const TAKERS_MAX = 16;
/** Plans get rarer as a fleet grows, so each must reach more nodes of a very large one. */
const SESSIONS_PER_TAKER = 100;
/** A node that takes longer to confirm a grant may be dead, and holds up no other. */
const TAKING_MS_MAX = 5_000;
/** A cluster can serve this many nodes that are all granted something at once. */
const UNPACED_NODES_MAX = 100;
/** The ranges of so many nodes are an ordinary failover, which waits for nobody. */
const FAILED_NODES_MAX = 2;

/** Whether a large fleet lacks more of the keyspace's ranges than a failover explains. */
export function hasLargeOutage({ nodes }: ClusterView, keyspace: KeyspaceView): boolean {
  if (nodes.size <= UNPACED_NODES_MAX) return false;
  const { counts, unownedCount, withheldCount = 0 } = keyspace;
  const all = [...counts.values()].reduce((a, b) => a + b, unownedCount);
  return unownedCount - withheldCount > FAILED_NODES_MAX * Math.ceil(all / nodes.size);
}

/** The nodes with paced grants that no renewal has confirmed. Other grants hold up nothing. */
export class Takers {
  readonly #earlierIds = new Set<string>();
  readonly #plannedIds = new Set<string>();
  #countMax = TAKERS_MAX;

  /** How many more nodes this plan may reach. */
  get room(): number {
    return this.#countMax - this.#earlierIds.size - this.#plannedIds.size;
  }

  get hasPlanned(): boolean {
    return this.#plannedIds.size > 0;
  }

  /** The steps of the last plan have been applied or have failed. */
  beginPlan({ nowMs, observations, shard }: ViewSource, isPaused: boolean): void {
    const scaled = Math.floor(shard.sessions.size / SESSIONS_PER_TAKER);
    this.#countMax = isPaused ? 0 : Math.max(TAKERS_MAX, scaled);
    for (const nodeId of this.#plannedIds) this.#earlierIds.add(nodeId);
    this.#plannedIds.clear();
    for (const nodeId of this.#earlierIds) {
      const first = shard.sessions.get(nodeId)?.changes.find(({ kind }) => kind === "granted");
      const isTaking = first && observations.ageMs(first.revision, nowMs) < TAKING_MS_MAX;
      if (isTaking !== true) this.#earlierIds.delete(nodeId);
    }
  }

  isPlanned(nodeId: string): boolean {
    return this.#plannedIds.has(nodeId);
  }

  mayReach(nodeId: string): boolean {
    return this.room > 0 || this.isPlanned(nodeId);
  }

  add(nodeId: string): void {
    this.#earlierIds.delete(nodeId);
    this.#plannedIds.add(nodeId);
  }
}
