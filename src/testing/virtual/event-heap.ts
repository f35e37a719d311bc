/**
 * What is to happen at given times: earliest first, ties in the order of adding. A heap, so that
 * the order in which a run of millions of events takes them costs little, and is always the same.
 */

import { assert } from "../../common/base/assert.ts";

export class EventHeap<Event> {
  /** Three lists of one order: comparing then follows no pointer. */
  readonly #times: number[] = [];
  readonly #orders: number[] = [];
  readonly #events: Event[] = [];
  #added = 0;

  /** When the next event is due; undefined when there is none. */
  get nextMs(): number | undefined {
    return this.#times.length === 0 ? undefined : this.#times[0];
  }

  add(atMs: number, event: Event): void {
    let at = this.#times.length;
    this.#put(at, atMs, this.#added, event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (this.#isBefore(parent, atMs, this.#added)) break;
      this.#move(parent, at);
      at = parent;
    }
    this.#put(at, atMs, this.#added++, event);
  }

  /** Removes the next event, of which there must be one. */
  take(): Event {
    assert(this.#times.length > 0, "something is scheduled");
    const next = this.#events[0] as Event;
    const atMs = this.#times.pop() as number;
    const order = this.#orders.pop() as number;
    const last = this.#events.pop() as Event;
    const size = this.#times.length;
    if (size === 0) return next;
    let at = 0;
    for (let child = 1; child < size; child = 2 * at + 1) {
      const leftMs = this.#times[child] as number;
      const leftOrder = this.#orders[child] as number;
      if (child + 1 < size && this.#isBefore(child + 1, leftMs, leftOrder)) child++;
      if (!this.#isBefore(child, atMs, order)) break;
      this.#move(child, at);
      at = child;
    }
    this.#put(at, atMs, order, last);
    return next;
  }

  #isBefore(at: number, atMs: number, order: number): boolean {
    const ownMs = this.#times[at] as number;
    return ownMs < atMs || (ownMs === atMs && (this.#orders[at] as number) < order);
  }

  #move(from: number, to: number): void {
    const event = this.#events[from] as Event;
    this.#put(to, this.#times[from] as number, this.#orders[from] as number, event);
  }

  #put(at: number, atMs: number, order: number, event: Event): void {
    this.#times[at] = atMs;
    this.#orders[at] = order;
    this.#events[at] = event;
  }
}
