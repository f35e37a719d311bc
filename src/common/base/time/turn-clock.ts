/**
 * Measures how long the event loop has been busy without getting back to its timers and sockets.
 * In one thread that is the queue delay: whatever has arrived meanwhile has waited this long.
 */

export interface TurnHost {
  readonly clock: { nowMs(): number };
  readonly timers: { afterReading(run: () => void): void };
}

export class TurnClock {
  readonly #host: TurnHost;
  #startMs: number | undefined;

  constructor(host: TurnHost) {
    this.#host = host;
  }

  /** The time since the first call in this turn, so a process that never asks pays nothing. */
  elapsedMs(): number {
    const nowMs = this.#host.clock.nowMs();
    if (this.#startMs !== undefined) return nowMs - this.#startMs;
    this.#startMs = nowMs;
    this.#host.timers.afterReading(() => {
      this.#startMs = undefined;
    });
    return 0;
  }
}
