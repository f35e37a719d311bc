/**
 * The round trips of one link's heartbeats. A link that is down has none: silence is not slowness,
 * and has rules of its own.
 */

import { type Delays, FRESH_MS } from "./delays.ts";
import { Samples } from "./samples.ts";
import { Suspicion } from "./suspicion.ts";

const SAMPLE_COUNT = 64;
/** An outage counts as so many lost heartbeats, which is too few to make a link slow. */
const LOSSES_MAX = 2;

export class RoundTrips {
  readonly samples: Samples = new Samples(SAMPLE_COUNT);
  readonly suspicion: Suspicion = new Suspicion();
  readonly #delays: Delays;
  #lossCount = 0;
  #answeredAtMs = -Infinity;

  constructor(delays: Delays) {
    this.#delays = delays;
  }

  get isFresh(): boolean {
    return this.#delays.runningMs - this.#answeredAtMs < FRESH_MS;
  }

  /** The link deserves a closer look. */
  get isDoubtful(): boolean {
    return this.samples.hasAbove(this.#delays.distantMs);
  }

  onLost(): void {
    this.#lossCount = Math.min(this.#lossCount + 1, LOSSES_MAX);
  }

  /** `lossMs` is what a lost frame costs a write: its timeout, and a new session. */
  onAnswered(tookMs: number, lossMs: number): void {
    for (; this.#lossCount > 0; this.#lossCount--) this.samples.add(lossMs);
    this.samples.add(tookMs);
    this.#answeredAtMs = this.#delays.runningMs;
  }
}
