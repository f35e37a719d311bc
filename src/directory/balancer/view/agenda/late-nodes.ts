/**
 * Tells when a large fleet is behind with its renewals (decision 0113). A silent node may be dead,
 * and then its ranges must not wait. So a process counts only when it renews after a silence, or
 * opens a new session.
 */

import { BASE_DURATION_MS } from "../../../machine/shard/state.ts";
import type { NodeSource } from "../../observe/health.ts";

/** A new session is silent until its first renewal, which is late only after two intervals. */
const FIRST_RENEWAL_MS = (2 * BASE_DURATION_MS) / 3;
/** A node that has lost its session is awaited for so long. */
const MEMORY_MS = 60_000;
/** A fleet is behind if more nodes than both of these have been late within the window. */
const LATE_COUNT_MAX = 2;
const LATE_SHARE_MAX = 0.03;
/** Longer than the default interval, because nodes that started together renew in bursts. */
const WINDOW_MS = 5_000;
/** Nodes may be late for ever. So grants may pause for this time, and then not for as long. */
export const PAUSE_MS_MAX = 60_000;

/** A session that was silent when it was last seen. */
interface Silence {
  readonly incarnation: number;
  readonly openedRevision: number;
  readonly atMs: number;
}

export class LateNodes {
  /** By node id. */
  readonly #silent = new Map<string, Silence>();
  #returns: { readonly count: number; readonly atMs: number }[] = [];
  #firstPauseAtMs = -Infinity;

  note({ nowMs, observations, shard }: NodeSource, upIds: readonly string[]): void {
    this.#returns = this.#returns.filter(({ atMs }) => nowMs - atMs < WINDOW_MS);
    for (const [nodeId, { atMs }] of this.#silent)
      if (nowMs - atMs > MEMORY_MS) this.#silent.delete(nodeId);
    if (this.#silent.size === 0 && upIds.length === shard.sessions.size) return;
    const up = new Set(upIds);
    let count = 0;
    for (const { incarnation, nodeId, openedRevision } of shard.sessions.values()) {
      const [silence, isUp] = [this.#silent.get(nodeId), up.has(nodeId)];
      if (silence !== undefined && (isUp || silence.openedRevision !== openedRevision)) {
        if (silence.incarnation === incarnation) count++;
        this.#silent.delete(nodeId);
      }
      if (!isUp && observations.ageMs(openedRevision, nowMs) >= FIRST_RENEWAL_MS)
        this.#silent.set(nodeId, { incarnation, openedRevision, atMs: nowMs });
    }
    if (count > 0) this.#returns.push({ count, atMs: nowMs });
  }

  /** Whether waiting grants pause now. Their leases would lapse, and delay the other renewals. */
  pausesGrants({ nowMs, shard: { sessions } }: NodeSource): boolean {
    const recent = this.#returns.filter(({ atMs }) => nowMs - atMs < WINDOW_MS);
    const count = recent.reduce((sum, one) => sum + one.count, 0);
    if (count <= Math.max(LATE_COUNT_MAX, LATE_SHARE_MAX * sessions.size)) return false;
    if (nowMs - this.#firstPauseAtMs >= 2 * PAUSE_MS_MAX) this.#firstPauseAtMs = nowMs;
    return nowMs - this.#firstPauseAtMs < PAUSE_MS_MAX;
  }
}
