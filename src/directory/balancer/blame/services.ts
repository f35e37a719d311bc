/**
 * Nodes are deployed service by service, so what happens to one service says nothing about another.
 * The nodes that name a keyspace count as its service, and those that name none as one more.
 */

import type { Run } from "../processes.ts";
import { BLAME_TUNING as TUNING } from "./types.ts";

/** No parked range waits so long that an older stop could matter to it. */
const STOP_MEMORY_MS = 3 * TUNING.trialMsMax;

/** The signs of a deploy among the nodes of some services. */
export interface Deploy {
  readonly cleanStopAtMs: number;
  /** Since when the longest-running process has been there. */
  readonly upSinceMs: number;
}

export class Services {
  readonly #runs: ReadonlyMap<string, Run>;
  readonly #cleanStopsAtMs = new Map<string, number>();

  constructor(runs: ReadonlyMap<string, Run>) {
    this.#runs = runs;
  }

  noteCleanStop(runs: readonly Run[], nowMs: number): void {
    for (const service of servicesOf(runs)) this.#cleanStopsAtMs.set(service, nowMs);
  }

  prune(nowMs: number): void {
    for (const [service, atMs] of this.#cleanStopsAtMs) {
      if (nowMs - atMs > STOP_MEMORY_MS) this.#cleanStopsAtMs.delete(service);
    }
  }

  runsOf(services: ReadonlySet<string>): Run[] {
    return [...this.#runs.values()].filter((run) => ownOf(run).some((one) => services.has(one)));
  }

  deployOf(services: ReadonlySet<string>, nowMs: number): Deploy {
    let [cleanStopAtMs, upSinceMs] = [-Infinity, nowMs];
    for (const one of services)
      cleanStopAtMs = Math.max(cleanStopAtMs, this.#cleanStopsAtMs.get(one) ?? -Infinity);
    for (const run of this.runsOf(services))
      if (!run.isOver) upSinceMs = Math.min(upSinceMs, run.startMs);
    return { cleanStopAtMs, upSinceMs };
  }
}

export function servicesOf(runs: readonly Run[]): ReadonlySet<string> {
  return new Set(runs.flatMap(ownOf));
}

/** Lists each item under every one of its services. */
export function byService<T>(
  items: readonly T[],
  servicesOfItem: (item: T) => Iterable<string>,
): ReadonlyMap<string, readonly T[]> {
  const lists = new Map<string, T[]>();
  for (const item of items) {
    for (const service of servicesOfItem(item)) {
      const list = lists.get(service) ?? [];
      list.push(item);
      lists.set(service, list);
    }
  }
  return lists;
}

function ownOf({ keyspaces }: Run): readonly string[] {
  return keyspaces.length === 0 ? [""] : keyspaces;
}
