/**
 * Nodes are deployed service by service, so what happens to one service says nothing about another.
 * The nodes that name a keyspace count as its service, and those that name none as one more.
 */

import { type Run, servedMs } from "../processes.ts";
import { STEP_WAITS } from "../../../../common/base/time/step-waits.ts";

/** No parked range waits so long that an older stop could matter to it. */
const STOP_MEMORY_MS = 3 * STEP_WAITS.crashTrial.maxMs;

/** The signs of a deploy among the nodes of some services. */
export interface Deploy {
  readonly cleanStopAtMs: number;
  /** Since when the longest-running process has been there. */
  readonly upSinceMs: number;
}

/** The best that any running process of a service has done. */
interface Uptime {
  readonly servedMs: number;
  readonly sinceMs: number;
}

export class Services {
  readonly #runs: ReadonlyMap<string, Run>;
  readonly #cleanStopsAtMs = new Map<string, number>();
  /** The runs are read once for all the crashes of a moment, which may be a whole fleet's. */
  #uptimes: Map<string, Uptime> | undefined;

  constructor(runs: ReadonlyMap<string, Run>) {
    this.#runs = runs;
  }

  noteCleanStop(runs: readonly Run[], nowMs: number): void {
    for (const service of servicesOf(runs)) this.#cleanStopsAtMs.set(service, nowMs);
  }

  /** Call it first whenever the runs have changed. */
  refresh(nowMs: number): void {
    this.#uptimes = undefined;
    for (const [service, atMs] of this.#cleanStopsAtMs) {
      if (nowMs - atMs > STOP_MEMORY_MS) this.#cleanStopsAtMs.delete(service);
    }
  }

  longestServedMs(services: ReadonlySet<string>): number {
    return Math.max(0, ...this.#uptimesOf(services).map((one) => one.servedMs));
  }

  deployOf(services: ReadonlySet<string>, nowMs: number): Deploy {
    let [cleanStopAtMs, upSinceMs] = [-Infinity, nowMs];
    for (const one of services)
      cleanStopAtMs = Math.max(cleanStopAtMs, this.#cleanStopsAtMs.get(one) ?? -Infinity);
    for (const { sinceMs } of this.#uptimesOf(services)) upSinceMs = Math.min(upSinceMs, sinceMs);
    return { cleanStopAtMs, upSinceMs };
  }

  #uptimesOf(services: ReadonlySet<string>): Uptime[] {
    const uptimes = (this.#uptimes ??= uptimesOf(this.#runs.values()));
    return [...services].flatMap((one) => uptimes.get(one) ?? []);
  }
}

function uptimesOf(runs: Iterable<Run>): Map<string, Uptime> {
  const uptimes = new Map<string, Uptime>();
  for (const run of runs) {
    for (const service of run.isOver ? [] : ownOf(run)) {
      const best = uptimes.get(service) ?? { servedMs: 0, sinceMs: Infinity };
      const sinceMs = Math.min(best.sinceMs, run.startMs);
      uptimes.set(service, { servedMs: Math.max(best.servedMs, servedMs(run)), sinceMs });
    }
  }
  return uptimes;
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
