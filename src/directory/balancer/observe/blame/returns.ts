/**
 * The return of a fleet that has lost its leases without dying (law 51). The first node to come
 * back would get every range, and give them back one by one. So while the same processes keep
 * returning, ranges wait for their owners. Nodes that have died never begin such a wait.
 * A fleet for which log time was held counts too, since it may take longer to return than that.
 */

import type { Ending, Moment, Run } from "../processes.ts";

/** Both are in log time, which stands still while the leader is behind. */
const MEMORY_MS = 60_000;
/** Longer than the default interval, because nodes that started together renew in bursts. */
const AWAITED_MS = 5_000;

interface Loss {
  readonly run: Run;
  readonly atMs: number;
  /** The run's last sign of life before it. */
  readonly aliveAtMs: number;
  /** A node with a new session can take ranges only once it has renewed. */
  state: "lost" | "begun" | "renewed";
}

export class Returns {
  /** By node id: the runs that have lately ended without a farewell, or been silent together. */
  readonly #losses = new Map<string, Loss>();
  #awaitedUntilMs = -Infinity;

  /** How much longer unowned ranges wait for their last owners. */
  awaitedMs({ logTimeMs }: Moment): number {
    return Math.max(0, this.#awaitedUntilMs - logTimeMs);
  }

  /** Returns the nodes that have now come back from a loss which most of the fleet has shared. */
  observe(
    { logTimeMs, missingIds }: Moment,
    endings: readonly Ending[],
    runs: ReadonlyMap<string, Run>,
  ): string[] {
    const lose = (run: Run): void => {
      if (run.downUntilMs !== undefined) return;
      const { aliveAtMs, nodeId } = run;
      this.#losses.set(nodeId, { run, atMs: logTimeMs, aliveAtMs, state: "lost" });
    };
    for (const run of endings.flatMap((one) => (one.isClean ? [] : one.runs))) lose(run);
    for (const nodeId of missingIds ?? []) {
      const run = runs.get(nodeId);
      if (run !== undefined && this.#losses.get(nodeId)?.state !== "lost") lose(run);
    }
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
      if (run === loss.run && run.aliveAtMs === loss.aliveAtMs) continue;
      const state = run.aliveAtMs > run.startMs ? "renewed" : "begun";
      if (loss.state === "lost" && loss.run.isOver) returnedIds.push(nodeId);
      hasNews ||= state !== loss.state;
      loss.state = state;
    }
    // When all are back, nobody is awaited, and a node that dies next fails over as ever.
    const areAllBack =
      hasNews && [...this.#losses.values()].every((one) => one.state === "renewed");
    if (areAllBack) this.#awaitedUntilMs = -Infinity;
    // Most of the others must have been lost too.
    if (!hasNews || this.#losses.size - 1 <= keptCount) return [];
    if (!areAllBack) this.#awaitedUntilMs = logTimeMs + AWAITED_MS;
    return returnedIds;
  }
}
