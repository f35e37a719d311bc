/**
 * The ranges that a service has loaded and not flushed, so that a stop can name those whose flush
 * it has lost.
 */

import type { Clock } from "../../library/client/ports.ts";
import type { OwnedRange } from "../../library/fence/participant.ts";

export class Unflushed {
  readonly #loaded = new Map<string, OwnedRange>();
  readonly #lost = new Map<string, OwnedRange>();
  readonly #clock: Clock;
  #goneAtMs = -Infinity;
  #isStopping = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The ranges that have left, or whose process has ended, without a flush during the stop. */
  get lost(): OwnedRange[] {
    return [...this.#lost.values()];
  }

  /** A signal to all processes can end the service first, so the last `beforeMs` count too. */
  beginStop(beforeMs: number): void {
    if (!this.#isStopping && this.#clock.nowMs() - this.#goneAtMs > beforeMs) this.#lost.clear();
    this.#isStopping = true;
  }

  /** A stop does not wait for a range to load. Such a range is never served, and needs no flush. */
  onLoaded(range: OwnedRange, isPastFlush = false): void {
    if (!isPastFlush || !this.#isStopping) this.#loaded.set(range.rangeId, range);
  }

  /** The range has been flushed, or its keys belong to other ranges of this node now. */
  onSettled({ rangeId }: OwnedRange): void {
    this.#loaded.delete(rangeId);
  }

  onLost(range: OwnedRange): void {
    if (this.#loaded.delete(range.rangeId) && this.#isStopping)
      this.#lost.set(range.rangeId, range);
  }

  onProcessGone(): void {
    if (this.#loaded.size > 0) this.#goneAtMs = this.#clock.nowMs();
    for (const [rangeId, range] of this.#loaded) this.#lost.set(rangeId, range);
    this.#loaded.clear();
  }

  /** A crash from which the service has recovered is no part of a later stop. */
  onNewProcess(): void {
    if (!this.#isStopping) this.#lost.clear();
  }
}
