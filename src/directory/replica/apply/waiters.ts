/**
 * Readers that wait for an index to be applied.
 *
 * Every waiter has a deadline and gets exactly one answer. Deadlines are checked on ticks, so an
 * answer may be up to a tick late.
 */

import type { LogIndex, MonotonicMs } from "../../../common/base/brands.ts";

interface IndexWaiter {
  readonly index: LogIndex;
  readonly deadlineMs: MonotonicMs;
  readonly settle: (isApplied: boolean) => void;
}

/** Waits for an index to be applied here. */
export class AppliedWaiters {
  #waiters: IndexWaiter[] = [];
  /** At most the lowest index that is waited for: most entries are nobody's, and cost nothing. */
  #lowestIndex = Number.POSITIVE_INFINITY;

  get isEmpty(): boolean {
    return this.#waiters.length === 0;
  }

  add(waiter: IndexWaiter): void {
    this.#waiters.push(waiter);
    this.#lowestIndex = Math.min(this.#lowestIndex, waiter.index);
  }

  applied(appliedIndex: LogIndex): void {
    if (appliedIndex < this.#lowestIndex) return;
    const ready = this.#waiters.filter(({ index }) => index <= appliedIndex);
    this.#waiters = this.#waiters.filter(({ index }) => index > appliedIndex);
    this.#lowestIndex = Number.POSITIVE_INFINITY;
    for (const { index } of this.#waiters) {
      this.#lowestIndex = Math.min(this.#lowestIndex, index);
    }
    for (const { settle } of ready) settle(true);
  }

  expire(nowMs: MonotonicMs): void {
    this.#fail(({ deadlineMs }) => deadlineMs <= nowMs);
  }

  failAll(): void {
    this.#fail(() => true);
  }

  #fail(isOver: (waiter: IndexWaiter) => boolean): void {
    const over = this.#waiters.filter(isOver);
    if (over.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => !isOver(waiter));
    for (const { settle } of over) settle(false);
  }
}
