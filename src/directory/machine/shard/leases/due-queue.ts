/**
 * When something may be due: a binary heap of reminders, earliest first.
 *
 * Reminders are hints. The truth is in the sessions and ranges; a reminder whose subject is gone is
 * stale and dropped, and one that comes too early, because a lease was renewed or a new leader has
 * given grace, is put back when its turn comes (not when the grace is given: law 11). So the heap
 * is no part of the replicated state: it can be rebuilt from it, and its inner order decides
 * nothing (what is due together is sorted by whoever ends it).
 */

import { assert } from "../../../../common/base/assert.ts";
import type { Epoch, Incarnation } from "../../../../common/base/brands.ts";
import type { Deadline } from "./grace.ts";
import type { RangeSlot } from "../types.ts";

/**
 * A standing or one of its extensions may be due. Each standing has one reminder at a time, which
 * moves on when its turn comes: renewals leave nothing behind, however long leases last.
 */
export interface StandingReminder {
  readonly kind: "standing";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly keyspaceId: number;
  /** When it is looked at; undefined: it is not in the queue. Only the queue changes it. */
  queuedMs: number | undefined;
}

/**
 * The first deadline of all that one entry has granted under one standing: the renewal that covers
 * them makes one reminder stale, and not as many as they are.
 */
export interface GrantReminder extends Deadline {
  readonly kind: "grant";
  readonly nodeId: string;
  readonly keyspaceId: number;
  readonly epoch: Epoch;
  /** Of the last of them. A range with a larger one has another reminder. */
  order: number;
  readonly slots: RangeSlot[];
}

/** `deadlineMs` is that of its subject without any grace, and names the subject with the rest. */
export type Reminder =
  | StandingReminder
  | GrantReminder
  /** A range's own deadline, one that no renewal has moved. */
  | {
      readonly kind: "range";
      readonly deadlineMs: number;
      readonly rangeId: string;
      readonly epoch: Epoch;
    }
  | { readonly kind: "import"; readonly deadlineMs: number; readonly importId: string }
  | { readonly kind: "overlap"; readonly deadlineMs: number; readonly rangeId: string };

/** When the subject of a reminder is due as things stand; undefined: there is none any more. */
export type DueMsOf = (reminder: Reminder) => number | undefined;

/**
 * Every grant makes the range's reminder before it stale, whose turn comes only when that lease
 * would have ended. So that there are not as many as grants in a lease's duration, those are swept
 * out that are met on a round through the heap, two steps for each reminder that is added: they are
 * then about as many as the others at the most.
 */
const SWEPT_PER_ADDED = 2;
/** With one entry: about a millisecond. What is owed beyond it follows with later entries. */
const SWEPT_MAX = 4_096;
assert(SWEPT_PER_ADDED > 1, "the sweep is faster than what it sweeps");

export class DueQueue {
  readonly #heap: Reminder[] = [];
  /** When each reminder is to be looked at: never after its subject is due. */
  readonly #times: number[] = [];
  /** Place that is swept next. */
  #sweepAt = 0;
  /** Steps of the sweep that are due: never more than one round. */
  #sweepOwed = 0;

  get size(): number {
    return this.#heap.length;
  }

  /** `timeMs`: not after its subject is due. */
  add(reminder: Reminder, timeMs: number): void {
    this.#sweepOwed += SWEPT_PER_ADDED;
    this.#insert(reminder, timeMs);
  }

  /** When the first thing is due. Drops stale reminders before it, and puts early ones back. */
  nextMs(dueMsOf: DueMsOf): number | undefined {
    for (;;) {
      const top = this.#heap[0];
      if (top === undefined) return undefined;
      const dueMs = dueMsOf(top);
      const timeMs = this.#timeAt(0);
      if (dueMs !== undefined && dueMs <= timeMs) return timeMs;
      this.#removeAt(0);
      if (dueMs !== undefined) this.#insert(top, dueMs);
    }
  }

  /** Removes and returns the earliest reminder of something that is due at a time. */
  takeUpTo(timeMs: number, dueMsOf: DueMsOf): Reminder | undefined {
    const nextMs = this.nextMs(dueMsOf);
    if (nextMs === undefined || nextMs > timeMs) return undefined;
    const top = this.#heap[0];
    this.#removeAt(0);
    if (top?.kind === "standing") top.queuedMs = undefined;
    return top;
  }

  /** Drops some of the stale reminders, wherever they stand. To be called with every entry. */
  sweep(dueMsOf: DueMsOf): void {
    this.#sweepOwed = Math.min(this.#sweepOwed, this.#heap.length);
    for (let steps = Math.min(this.#sweepOwed, SWEPT_MAX); steps > 0; steps--) {
      this.#sweepOwed--;
      if (this.#sweepAt >= this.#heap.length) this.#sweepAt = 0;
      const reminder = this.#heap[this.#sweepAt];
      if (reminder === undefined) return;
      if (dueMsOf(reminder) === undefined) this.#removeAt(this.#sweepAt);
      else this.#sweepAt++;
    }
  }

  #insert(reminder: Reminder, timeMs: number): void {
    if (reminder.kind === "standing") reminder.queuedMs = timeMs;
    this.#rise(this.#heap.length, reminder, timeMs);
  }

  /** The last one takes the place, and moves from there to where it belongs. */
  #removeAt(at: number): void {
    const moved = this.#heap.pop() as Reminder;
    const timeMs = this.#times.pop() as number;
    if (at === this.#heap.length) return;
    this.#rise(this.#sink(at, timeMs), moved, timeMs);
  }

  /** Puts a reminder at a free place, or above it. */
  #rise(from: number, reminder: Reminder, timeMs: number): void {
    let at = from;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (this.#timeAt(parent) <= timeMs) break;
      this.#put(at, this.#heap[parent] as Reminder, this.#timeAt(parent));
      at = parent;
    }
    this.#put(at, reminder, timeMs);
  }

  /** Lets earlier ones rise into a free place; the place that is free then. */
  #sink(from: number, timeMs: number): number {
    const heap = this.#heap;
    let at = from;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= heap.length) return at;
      if (child + 1 < heap.length && this.#timeAt(child + 1) < this.#timeAt(child)) child++;
      if (this.#timeAt(child) >= timeMs) return at;
      this.#put(at, heap[child] as Reminder, this.#timeAt(child));
      at = child;
    }
  }

  #put(at: number, reminder: Reminder, timeMs: number): void {
    this.#heap[at] = reminder;
    this.#times[at] = timeMs;
  }

  #timeAt(at: number): number {
    return this.#times[at] as number;
  }
}
