// Which holders grow with the churn (law 45). A leak grows between nearly any two samples, in
// proportion to the rounds. What is kept for a time, or only fluctuates, soon stops doing so.
//
// A leak is missed if it adds less than an entry in every other round, or less than a quarter of
// its holder.
import { there } from "../../kit/there.ts";
import type { Size, Sizes } from "./heap.ts";

/**
 * What grows for longer than a short run lasts, up to a limit that docs/reference/limits.md states
 * and that no option lowers. Everything below these holders is exempt, and limits.test.ts checks
 * the limits instead.
 */
export const LIMITED = {
  "ShardState.ledger": "8 MiB of history",
  "ShardState.deletedKeyspaces": "1,000 deletions",
  "RootMachine.#state.homeShards": "10,000 names",
  "MoveTables.finished": "256 moves",
  "FailedMoves.#counted": "the same",
  "StatusPool.#recent": "a cache of 16,384 statuses",
  "RangeCaches.recent": "a cache of 64 records",
  "RangeCaches.#hot": "a cache of 16,384 records",
  "RouteMemo.#kept": "a cache of routes",
  "Observations.#samples": "4,096 samples",
  "Trend.#samples": "an hour",
  "Horizon.#samples": "fewer with age, so about a logarithm of the uptime",
  "WatchView.#departed": "1,024 ranges",
  "UnknownEpochs.#answers": "the latest answers",
  "SeatEventQueue.#events": "10,000 unread events",
  "Holdings.#erased": "1,000 purges",
  "ShardMapCache.#keyspaces": "1,000 keyspaces",
  "KeyspaceKinds.#kinds": "1,000 keyspaces",
  "CallerSecret.#byKeyspace": "a cache of 10,000 keyspaces",
  "NodeLineage.#record.layouts": "128 keyspaces",
  "NodeLineage.#record.purges": "1,000 names",
  "NodeLineage.#record.seen.epochs": "128 epochs",
  "process.recentTexts": "a cache of 4,096 texts",
  "process.ENDPOINTS": "a cache of 16,384 addresses",
  "MemoryLog.entries": "a server's disk, which main.ts checks",
  "MemorySnapshotStore.#files": "the same",
  "RaftLog.#entries": "as the log on the disk",
};

/** The array has up to 1,000 empty places. What lies below it is judged. */
const SPARSE = "EventHistory.#entries";

const UNITS = ["references", "bytes"] as const;
/** In each round, at least: one entry of a collection in every other round, or one short string. */
const LEAK: Size = { references: 0.5, bytes: 24 };
/** At that rate from the first round on, a leak would be at least this share of its holder. */
const SHARE_MIN = 0.25;
/** A restart or a periodic clean-up makes even a leaking holder shrink now and then. */
const PAIRS_MIN = 0.8;

export class Growth {
  readonly #samplesMin: number;
  readonly #rounds: number[] = [];
  /** The holders that are not cleared yet, with their size at each sample. */
  readonly #series = new Map<string, Size[]>();

  /** From so many samples on, a holder that does not look like a leak is cleared for good. */
  constructor(samplesMin: number) {
    this.#samplesMin = samplesMin;
  }

  add(sizes: Sizes, round: number): void {
    const none = { references: 0, bytes: 0 };
    for (const name of this.#rounds.length < this.#samplesMin ? sizes.keys() : []) {
      if (this.#series.has(name) || name in LIMITED || name === SPARSE) continue;
      this.#series.set(
        name,
        this.#rounds.map(() => none),
      );
    }
    const isJudged = this.#rounds.push(round) >= this.#samplesMin;
    for (const [name, series] of this.#series) {
      series.push(sizes.get(name) ?? none);
      if (isJudged && !UNITS.some((unit) => this.#leaks(series, unit))) this.#series.delete(name);
    }
  }

  suspects(): string[] {
    return [...this.#series.keys()];
  }

  describe(name: string): string {
    const of = (unit: keyof Size) =>
      this.#series
        .get(name)
        ?.map((size) => size[unit])
        .join(", ");
    return `${name} grows: ${of("bytes")} bytes; ${of("references")} references`;
  }

  #leaks(series: readonly Size[], unit: keyof Size): boolean {
    const points = series.map((size, at) => ({
      value: size[unit],
      round: there(this.#rounds[at]),
    }));
    const last = there(points.at(-1));
    const rateMin = Math.max(LEAK[unit], (SHARE_MIN * last.value) / last.round);
    const rates = points.flatMap((to, at) =>
      points.slice(0, at).map((from) => (to.value - from.value) / (to.round - from.round)),
    );
    return rates.filter((rate) => rate >= rateMin).length >= PAIRS_MIN * rates.length;
  }
}
