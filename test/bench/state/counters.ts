/** The counters that a scenario increments, and what each must be by the acknowledged requests. */

import { there } from "../../kit/there.ts";
import type { Sizes } from "../bench.ts";
import type { LoopOptions } from "../load/load.ts";

const KEY_COUNT = 1_000;
/** V8 compiles a function after so many calls, which a timed warm-up may not reach. */
export const WARM_UP_REQUESTS = 12_000;

export class Counters {
  readonly #acknowledged = new Map(Array.from({ length: KEY_COUNT }, (_, at) => [`key-${at}`, 0]));
  /** A key has one request at a time, because the bare proxy would lose one of two updates. */
  readonly #idle = [...this.#acknowledged.keys()];

  /** One timed round, or `count` requests. Each key must come back to `acknowledge`. */
  loop(sizes: Sizes, count?: number): Omit<LoopOptions<string, unknown>, "inFlight" | "watched"> {
    let left = count ?? Infinity;
    const next = (): string | undefined => (left-- > 0 ? there(this.#idle.shift()) : undefined);
    if (count !== undefined) return { warmUpMs: 0, measureMs: Infinity, next };
    return { warmUpMs: sizes.warmUpMs, measureMs: sizes.measureMs, next };
  }

  acknowledge(key: string): void {
    this.#acknowledged.set(key, there(this.#acknowledged.get(key)) + 1);
    this.#idle.push(key);
  }

  /** Reads every counter back, and throws if one is wrong. */
  async verify(what: string, read: (key: string) => Promise<string>): Promise<void> {
    for (const [key, count] of this.#acknowledged) {
      const text = await read(key);
      if (text === String(count)) continue;
      throw new Error(`${what}: ${key} is ${text} after ${count} acknowledged requests`);
    }
  }
}
