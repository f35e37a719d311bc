/**
 * Holds by range id, by key, by the lease that they share, and by the work that waits for them.
 * Ranges of one keyspace never overlap, so the hold of a key is the one with the largest start key
 * at or below it, if it reaches that far.
 */

import { defined } from "../../base/assert.ts";
import type { MonotonicMs } from "../../base/brands.ts";
import { type Bytes, bytesEqual, compareBytes } from "../../base/bytes.ts";
import { bytesMap, type OrderedMap } from "../../base/ordered-map.ts";
import { type Span, spanCovers, spansOverlap } from "../../base/span.ts";
import type { RangeEpoch } from "../../wire/api.ts";
import { type AskedHold, type AskedRange, type Hold, isAsked } from "./hold.ts";
import {
  applyWaiting,
  changesAtMs,
  phaseAt,
  type LeaseTerms,
  newLease,
  runAlike,
  type SharedLease,
  SHARERS_MAX,
} from "./shared-lease.ts";

/** The background loops find their holds here, and never scan the table. */
const QUEUES = {
  unaccepted: (hold: Hold): boolean => !hold.accepted && !hold.isUntrusted,
  untrusted: (hold: Hold): boolean => !hold.accepted && hold.isUntrusted,
  draining: (hold: Hold): boolean => hold.handOver?.isDrained === false,
  drained: (hold: Hold): boolean => hold.handOver?.isDrained === true,
  wished: (hold: Hold): boolean => hold.record.wish !== undefined,
};
export type HoldQueue = keyof typeof QUEUES;

/** Lets a hold be replaced without a search of the indexes. */
interface Slot {
  hold: Hold;
}

export class HoldTable {
  /** Those that have a hold. */
  readonly leases: Set<SharedLease> = new Set();
  /** The ids that were put since time last passed. */
  readonly #changed = new Set<string>();
  readonly #byId = new Map<string, Slot>();
  readonly #byKey = new Map<string, OrderedMap<Bytes, Slot>>();
  readonly #queues = Object.entries(QUEUES).map(([name, isDue]) => {
    return { name, isDue, slots: new Set<Slot>() };
  });
  #newest: SharedLease | undefined;
  /** `passTime` has left some leases for its next call. */
  #isBehind = false;

  /** Holds may be put and deleted while this is iterated. */
  *all(): Generator<Hold> {
    for (const { hold } of this.#byId.values()) yield hold;
  }

  /** The first holds of a queue, oldest first, but for those that `skip` names. */
  queued(name: HoldQueue, limit: number, skip?: (hold: Hold) => boolean): Hold[] {
    const holds: Hold[] = [];
    for (const { hold } of this.#queues.find((queue) => queue.name === name)?.slots ?? []) {
      if (skip?.(hold) !== true && holds.push(hold) >= limit) break;
    }
    return holds;
  }

  get(rangeId: string): Hold | undefined {
    return this.#byId.get(rangeId)?.hold;
  }

  /** The holds of those ranges that are still held under the named epoch. */
  named(ranges: readonly RangeEpoch[]): Hold[] {
    return ranges.flatMap(({ epoch, rangeId }) => {
      const hold = this.get(rangeId);
      return hold?.epoch === epoch ? hold : [];
    });
  }

  /** The same, if the hand-over is still the named one. */
  asked(ranges: readonly AskedRange[]): AskedHold[] {
    return ranges
      .flatMap((one) =>
        this.named([one]).filter(({ handOver }) => handOver?.revision === one.revision),
      )
      .filter(isAsked);
  }

  find(keyspace: string, key: Bytes): Hold | undefined {
    const hold = this.#byKey.get(keyspace)?.floorValue(key)?.hold;
    const endKey = hold?.record.descriptor.span.endKey;
    return endKey === undefined || compareBytes(key, endKey) < 0 ? hold : undefined;
  }

  /** Those that overlap a span, in key order. */
  within(keyspace: string, span: Span, limit: number = Infinity): readonly Hold[] {
    const ofKeyspace = this.#byKey.get(keyspace);
    if (ofKeyspace === undefined) return [];
    const before = ofKeyspace.floorValue(span.startKey)?.hold;
    const found = before !== undefined && spansOverlap(spanOf(before), span) ? [before] : [];
    if (before !== undefined && spanCovers(spanOf(before), span)) return found;
    for (const [startKey, { hold }] of ofKeyspace.entriesFrom(span.startKey)) {
      if (span.endKey !== undefined && compareBytes(startKey, span.endKey) >= 0) break;
      if (hold !== before && found.push(hold) >= limit) break;
    }
    return found;
  }

  /** Adds it, or replaces the hold of the same range. */
  put(hold: Hold): void {
    const { keyspace, rangeId, span } = hold.record.descriptor;
    const known = this.#byId.get(rangeId);
    if (known !== undefined && bytesEqual(spanOf(known.hold).startKey, span.startKey)) {
      this.#index(known, known.hold, hold);
      known.hold = hold;
      return;
    }
    this.delete(rangeId);
    const slot = { hold };
    const ofKeyspace = this.#byKey.get(keyspace) ?? bytesMap();
    this.#byKey.set(keyspace, ofKeyspace);
    ofKeyspace.set(span.startKey, slot);
    this.#byId.set(rangeId, slot);
    this.#index(slot, undefined, hold);
  }

  delete(rangeId: string): void {
    const slot = this.#byId.get(rangeId);
    if (slot === undefined) return;
    this.#byId.delete(rangeId);
    this.#index(slot, slot.hold, undefined);
    const { keyspace, span } = slot.hold.record.descriptor;
    const ofKeyspace = this.#byKey.get(keyspace);
    if (ofKeyspace?.get(span.startKey) === slot) ofKeyspace.delete(span.startKey);
  }

  /**
   * Calls `settle` with each hold whose kind may have changed: those that were put, and about
   * `limit` of those whose lease is in another phase. A waiting extension takes effect only after
   * the holds of its lease have been settled without it.
   */
  passTime(nowMs: MonotonicMs, limit: number, settle: (hold: Hold) => void): void {
    const settleAll = (rangeIds: Iterable<string>): void => {
      for (const rangeId of rangeIds)
        settle(defined(this.get(rangeId), "an indexed range is held"));
    };
    settleAll(this.#changed);
    let count = 0;
    this.#isBehind = false;
    for (const lease of this.leases) {
      const isSettled = lease.phase === phaseAt(lease, nowMs);
      if (isSettled && lease.waiting === undefined) continue;
      this.#isBehind = count >= limit;
      if (this.#isBehind) break;
      count += lease.rangeIds.size;
      if (!isSettled) settleAll(lease.rangeIds);
      if (lease.waiting !== undefined) {
        applyWaiting(lease);
        settleAll(lease.rangeIds);
      }
      lease.phase = phaseAt(lease, nowMs);
    }
    this.#changed.clear();
  }

  /** When `passTime` will next have work; undefined: never. */
  nextChangeMs(): MonotonicMs | undefined {
    let next = this.#isBehind ? -Infinity : Infinity;
    for (const lease of this.leases) next = Math.min(next, changesAtMs(lease) ?? Infinity);
    return next === Infinity ? undefined : (next as MonotonicMs);
  }

  /** A lease with these terms. Ranges that change together get the same one. */
  leaseWith(terms: LeaseTerms): SharedLease {
    const newest = this.#newest;
    const fits =
      newest !== undefined &&
      newest.rangeIds.size < SHARERS_MAX &&
      newest.renewableFrom === terms.renewableFrom &&
      newest.inheritedFrom === terms.inheritedFrom &&
      runAlike(newest, terms);
    this.#newest = fits ? newest : newLease(terms);
    return this.#newest;
  }

  /** Gives some holds of a lease a copy of it that no other hold shares. */
  separate(lease: SharedLease, rangeIds: readonly string[]): SharedLease {
    if (rangeIds.length === lease.rangeIds.size) return lease;
    const copy = newLease(lease);
    this.#move(rangeIds, copy);
    return copy;
  }

  /** Joins small leases that run alike, and that every view from `asOf` on renews. */
  pack(asOf: number): void {
    const open = new Map<string, SharedLease>();
    for (const lease of this.leases) {
      if (lease.renewableFrom > asOf || lease.rangeIds.size > SHARERS_MAX / 2) continue;
      const key = `${lease.deadlineMs} ${lease.renewableUntil} ${lease.keyspace}`;
      const other = open.get(key);
      if (other === undefined || other.phase !== lease.phase || !runAlike(other, lease)) {
        open.set(key, lease);
        continue;
      }
      const [from, to] =
        other.rangeIds.size < lease.rangeIds.size ? [other, lease] : [lease, other];
      to.renewableFrom = Math.max(to.renewableFrom, from.renewableFrom);
      to.inheritedFrom = Math.max(to.inheritedFrom, from.inheritedFrom);
      this.#move(from.rangeIds, to);
      if (to.rangeIds.size > SHARERS_MAX / 2) open.delete(key);
      else open.set(key, to);
    }
  }

  #move(rangeIds: Iterable<string>, lease: SharedLease): void {
    for (const rangeId of rangeIds) {
      const hold = this.get(rangeId);
      if (hold !== undefined) this.put({ ...hold, lease });
    }
  }

  #index(slot: Slot, before: Hold | undefined, after: Hold | undefined): void {
    const { rangeId } = slot.hold.record.descriptor;
    if (after === undefined) this.#changed.delete(rangeId);
    else this.#changed.add(rangeId);
    for (const { isDue, slots } of this.#queues) {
      if (after !== undefined && isDue(after)) slots.add(slot);
      else if (before !== undefined && isDue(before)) slots.delete(slot);
    }
    if (before?.lease === after?.lease) return;
    before?.lease.rangeIds.delete(rangeId);
    if (before?.lease.rangeIds.size === 0) this.leases.delete(before.lease);
    if (after === undefined) return;
    after.lease.rangeIds.add(rangeId);
    this.leases.add(after.lease);
  }
}

function spanOf({ record }: Hold): Span {
  return record.descriptor.span;
}
