/**
 * The return of a fleet that has lost its leases without dying (law 51). The first node to come
 * back would get every range, and give them back one by one. So while the same processes keep
 * returning, ranges wait for their owners. Nodes that have died never begin such a wait.
 */

import type { Ending, Moment, Run } from "../processes.ts";

/** Both are in log time, which stands still while the leader is behind. */
const MEMORY_MS = 60_000;
/** Longer than the default interval, because nodes that started together renew in bursts. */
const AWAITED_MS = 5_000;

interface Loss {
  readonly run: Run;
  readonly atMs: number;
  /** A node with a new session can take ranges only once it has renewed. */
  state: "lost" | "begun" | "renewed";
}

export class Returns {
  /** By node id: the runs that have lately ended without a farewell. */
  readonly #losses = new Map<string, Loss>();
  #awaitedUntilMs = -Infinity;

  /** How much longer unowned ranges wait for their last owners. */
  awaitedMs({ logTimeMs }: Moment): number {
    return Math.max(0, this.#awaitedUntilMs - logTimeMs);
  }

  /** Returns the nodes that have now come back from a loss which most of the fleet has shared. */
  observe(
    { logTimeMs }: Moment,
    endings: readonly Ending[],
    runs: ReadonlyMap<string, Run>,
  ): string[] {
    for (const run of endings.flatMap((one) => (one.isClean ? [] : one.runs)))
      if (run.downUntilMs === undefined)
        this.#losses.set(run.nodeId, { run, atMs: logTimeMs, state: "lost" });
    const returnedIds: string[] = [];
    let hasNews = false;
    let keptCount = runs.size;
    for (const [nodeId, loss] of this.#losses) {
      const run = runs.get(nodeId);
      // A process that has been replaced was dead.
      const isReplaced = run !== undefined && run.incarnation !== loss.run.incarnation;
      if (isReplaced || logTimeMs - loss.atMs > MEMORY_MS) this.#losses.delete(nodeId);
      else if (run !== undefined) keptCount--;
      if (!this.#losses.has(nodeId) || run === undefined || run.isOver) continue;
      const state = run.aliveAtMs > run.startMs ? "renewed" : "begun";
      if (loss.state === "lost") returnedIds.push(nodeId);
      hasNews ||= state !== loss.state;
      loss.state = state;
    }
    // Most of the others must have been lost too.
    if (!hasNews || this.#losses.size - 1 <= keptCount) return [];
    this.#awaitedUntilMs = logTimeMs + AWAITED_MS;
    return returnedIds;
  }
}
