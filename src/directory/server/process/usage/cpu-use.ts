/**
 * The CPU that this process uses when it is at its quietest, against what it may use. A burst of
 * client work says nothing about the room for a failover, so the lowest recent figure counts.
 */

/** A figure needs measurements over so long a time. */
const WINDOW_MS = 60_000;
const MILLICORES = 1_000;

/** Each counts from the start of the process. */
export interface CpuTimes {
  readonly atMs: number;
  /** Of all its threads. */
  readonly usedMs: number;
  /** The time for which its event loop has not been idle. */
  readonly activeMs: number;
}

export class CpuUse {
  /** Oldest first. Only the first is older than the window. */
  #samples: readonly CpuTimes[];

  constructor(first: CpuTimes) {
    this.#samples = [first];
  }

  /** In thousandths of a core. `quota` is in cores, and Infinity if there is none. */
  note(now: CpuTimes, quota: number): { used: number; limit: number } | undefined {
    const firstAt = this.#samples.findLastIndex(({ atMs }) => now.atMs - atMs >= WINDOW_MS);
    const samples = (this.#samples = [...this.#samples.slice(Math.max(0, firstAt)), now]);
    if (firstAt < 0) return undefined;
    const shares = samples.slice(0, -1).map((from, at) => {
      const to = samples[at + 1] ?? now;
      const usedMs = to.usedMs - from.usedMs;
      // A quota counts all threads. Otherwise the main thread is the limit, which uses no more
      // than the process does, and only while its event loop is active.
      const countedMs = quota <= 1 ? usedMs : Math.min(usedMs, to.activeMs - from.activeMs);
      return countedMs / (to.atMs - from.atMs);
    });
    return {
      used: Math.round(MILLICORES * Math.min(...shares)),
      limit: Math.ceil(MILLICORES * Math.min(1, quota)),
    };
  }
}
