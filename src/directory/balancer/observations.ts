/**
 * What placement needs to know of the recent past: how long ago a revision was applied, which nodes
 * keep restarting or are away, and how many were just lost. Each server observes this for itself,
 * and none of it is replicated. A server that has just started takes everything for new, so its
 * waits begin again, and it knows of no flapping or lost nodes.
 */

import type { Revision } from "../../common/base/brands.ts";
import { Attempts } from "./copies/attempts.ts";
import { Crashes } from "./crashes.ts";
import { TUNING } from "./types.ts";

/** When there are more, every other one of the older half goes. */
const SAMPLES_MAX = 4_096;

interface Sample {
  readonly revision: Revision;
  readonly atMs: number;
}

export class Observations {
  readonly attempts: Attempts = new Attempts();
  readonly crashes: Crashes = new Crashes();
  #samples: Sample[] = [];
  #awaySinceMs = new Map<string, number>();
  /** By node: the revision that opened its present session. */
  #sessions = new Map<string, Revision>();
  #openings: { readonly nodeId: string; readonly atMs: number }[] = [];
  readonly #lostAtMs = new Map<string, number>();

  noteRevision(revision: Revision, nowMs: number): void {
    if (revision <= (this.#samples.at(-1)?.revision ?? -1)) return;
    this.#samples.push({ revision, atMs: nowMs });
    if (this.#samples.length <= SAMPLES_MAX) return;
    this.#samples = this.#samples.filter((_, at) => at > SAMPLES_MAX / 2 || at % 2 === 1);
  }

  /** At least so long ago the revision was applied here. */
  ageMs(revision: Revision, nowMs: number): number {
    let [low, high] = [0, this.#samples.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#samples[middle] as Sample).revision < revision) low = middle + 1;
      else high = middle;
    }
    return nowMs - (this.#samples[low]?.atMs ?? nowMs);
  }

  /** `sessions` are all that are open now, each with the revision that opened it. */
  noteSessions(sessions: Map<string, Revision>, nowMs: number): void {
    for (const [nodeId, openedRevision] of sessions) {
      this.#lostAtMs.delete(nodeId);
      const isNew = this.#sessions.get(nodeId) !== openedRevision;
      if (isNew) this.#openings.push({ nodeId, atMs: nowMs });
    }
    for (const nodeId of this.#sessions.keys()) {
      if (!sessions.has(nodeId)) this.#lostAtMs.set(nodeId, nowMs);
    }
    this.#sessions = sessions;
    this.#openings = this.#openings.filter(({ atMs }) => nowMs - atMs < TUNING.flapWindowMs);
    for (const [nodeId, atMs] of this.#lostAtMs) {
      if (nowMs - atMs >= TUNING.lossWindowMs) this.#lostAtMs.delete(nodeId);
    }
  }

  /** `nodeIds` are all the movers that cannot keep copies now. */
  noteAway(nodeIds: readonly string[], nowMs: number): void {
    this.#awaySinceMs = new Map(nodeIds.map((id) => [id, this.#awaySinceMs.get(id) ?? nowMs]));
  }

  awayMs(nodeId: string, nowMs: number): number | undefined {
    const sinceMs = this.#awaySinceMs.get(nodeId);
    return sinceMs === undefined ? undefined : nowMs - sinceMs;
  }

  flappingNodeIds(): ReadonlySet<string> {
    const counts = new Map<string, number>();
    for (const { nodeId } of this.#openings) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
    const quick = [...counts].flatMap(([id, count]) => (count >= TUNING.flapCount ? [id] : []));
    return new Set([...quick, ...this.crashes.loopingIds]);
  }

  wasJustLost(nodeId: string): boolean {
    return this.#lostAtMs.has(nodeId);
  }
}
