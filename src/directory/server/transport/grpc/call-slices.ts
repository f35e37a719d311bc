/**
 * Keeps turns of the event loop short while calls and beats arrive faster than they are served
 * (laws 36 and 51). Once a turn has worked on them for a slice of time, further ones wait for later
 * turns. Between two slices the server reads its peers' messages and runs Raft's timers, and it
 * learns which of the waiting callers have left.
 *
 * Slices are measured in wall time. A throttled process thus does less in each, which is what its
 * peers need, and every slice starts at least one waiting call of each kind.
 */

import { LinkedList } from "../../../../common/base/collections/linked-list.ts";

/** Long enough that the calls of one turn still share a write to the log. */
export const SLICE_MS = 20;
/**
 * A slice may last as long as the rest of the turn before it did, up to this. Otherwise a flood
 * would leave the server all of its time for reading calls, and almost none for serving them.
 */
export const SLICE_MS_MAX = 100;

export interface SliceHost {
  readonly nowMs: () => number;
  /** Runs once the sockets have been read. From such a callback, that is in the next turn. */
  readonly atEndOfTurn: (run: () => void) => void;
}

interface Waiting {
  readonly sinceMs: number;
  readonly go: () => void;
}

export class CallSlices {
  readonly #host: SliceHost;
  readonly #leaseCalls = new LinkedList<Waiting>();
  readonly #otherCalls = new LinkedList<Waiting>();
  /** Until then calls start at once. Undefined: this turn has had none, and none waits. */
  #openUntilMs: number | undefined;

  constructor(host: SliceHost) {
    this.#host = host;
  }

  /** How long the oldest call has waited, apart from lease traffic. */
  get delayMs(): number {
    const oldest = this.#otherCalls.first;
    return oldest === undefined ? 0 : this.#host.nowMs() - oldest.sinceMs;
  }

  /** The same for lease traffic. */
  get leaseDelayMs(): number {
    const oldest = this.#leaseCalls.first;
    return oldest === undefined ? 0 : this.#host.nowMs() - oldest.sinceMs;
  }

  /**
   * Undefined: the call may start at once. Otherwise this resolves in a later turn, and the call
   * must then check that its caller still waits. Lease traffic overtakes the other calls.
   */
  turn(isLeaseTraffic: boolean): Promise<void> | undefined {
    const sinceMs = this.#host.nowMs();
    if (this.#openUntilMs === undefined) {
      this.#openUntilMs = sinceMs + SLICE_MS;
      this.#host.atEndOfTurn(() => this.#planSlice());
    }
    if (sinceMs < this.#openUntilMs) return undefined;
    const queue = isLeaseTraffic ? this.#leaseCalls : this.#otherCalls;
    return new Promise((go) => void queue.push({ sinceMs, go }));
  }

  get #isEmpty(): boolean {
    return this.#leaseCalls.isEmpty && this.#otherCalls.isEmpty;
  }

  #planSlice(): void {
    if (this.#isEmpty) {
      this.#openUntilMs = undefined;
      return;
    }
    const plannedMs = this.#host.nowMs();
    this.#host.atEndOfTurn(() => {
      const nowMs = this.#host.nowMs();
      const sliceMs = Math.min(Math.max(SLICE_MS, nowMs - plannedMs), SLICE_MS_MAX);
      void this.#runSlice(nowMs + sliceMs);
    });
  }

  async #runSlice(endMs: number): Promise<void> {
    // Searches for servers are among the other calls, so lease traffic must not starve them.
    this.#otherCalls.shift()?.go();
    do {
      (this.#leaseCalls.shift() ?? this.#otherCalls.shift())?.go();
      // The call runs before this goes on, so its time counts.
      await Promise.resolve();
    } while (!this.#isEmpty && this.#host.nowMs() < endMs);
    this.#planSlice();
  }
}
