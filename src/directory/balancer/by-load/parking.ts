/**
 * Finds ranges that kill their owners. Failover scatters a dead node's ranges, so one that has been
 * on three nodes in turn as each of them died is the likely cause. It then stays without an owner
 * for a while, instead of taking the remaining nodes down. This is a leader's soft state.
 */

export const PARKING = {
  deaths: 3,
  /** Each owner after the first must have died so soon after the one before it. */
  withinMs: 120_000,
  parkMs: 600_000,
  /** Further ranges of dead nodes are not watched. */
  suspectsMax: 20_000,
} as const;

export class Parking {
  readonly #suspects = new Map<string, { readonly nodeIds: Set<string>; readonly atMs: number }>();

  /** The node stopped renewing while it owned the range. A repeat changes nothing. */
  noteDeath(rangeId: string, nodeId: string, nowMs: number): void {
    const nodeIds = this.#suspects.get(rangeId)?.nodeIds ?? new Set();
    const isFull = nodeIds.size === 0 && this.#suspects.size >= PARKING.suspectsMax;
    if (isFull || nodeIds.has(nodeId)) return;
    this.#suspects.set(rangeId, { nodeIds: nodeIds.add(nodeId), atMs: nowMs });
  }

  expire(nowMs: number): void {
    for (const [rangeId, { atMs, nodeIds }] of this.#suspects) {
      const keepMs = nodeIds.size >= PARKING.deaths ? PARKING.parkMs : PARKING.withinMs;
      if (nowMs - atMs >= keepMs) this.#suspects.delete(rangeId);
    }
  }

  isParked(rangeId: string): boolean {
    return (this.#suspects.get(rangeId)?.nodeIds.size ?? 0) >= PARKING.deaths;
  }

  parked(): readonly string[] {
    return [...this.#suspects.keys()].filter((rangeId) => this.isParked(rangeId));
  }
}
