/**
 * Holds by range id, by key, by the lease that they share, and by the work that waits for them.
 * Ranges of one keyspace never overlap, so the hold of a key is the one with the largest start key
 * at or below it, if it reaches that far.
 *
 * The table also keeps the view of the watch. It nearly always shows just what is held, so only the
 * differences are stored.
 */

import { defined } from "../../../common/base/assert.ts";
import type { MonotonicMs } from "../../../common/base/brands.ts";
import { type Bytes, bytesEqual, compareBytes } from "../../../common/base/bytes.ts";
import { bytesMap, type OrderedMap } from "../../../common/base/collections/ordered-map.ts";
import { type Span, spanCovers, spansOverlap } from "../../../common/base/span.ts";
import type { Descriptor, RangeEpoch, RangeRecord } from "../../../common/wire/api.ts";
import { type CompactRecord, RecordCompactor } from "./compact-record.ts";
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
  wished: (hold: Hold): boolean => hold.template.wish !== undefined,
};
export type HoldQueue = keyof typeof QUEUES;

/** What the view of the watch remembers of a range. */
export type ShownRange = Pick<Descriptor, "keyspace" | "span" | "epoch" | "descriptorRevision">;

interface KeyspaceHolds {
  readonly byKey: OrderedMap<Bytes, Hold>;
  readonly compactor: RecordCompactor;
}

export class HoldTable {
  /** Those that have a hold. */
  readonly leases: Set<SharedLease> = new Set();
  /** The ids that were put since time last passed. */
  readonly #changed = new Set<string>();
  readonly #byId = new Map<string, Hold>();
  readonly #keyspaces = new Map<string, KeyspaceHolds>();
  /** The view's ranges that differ from their holds. undefined marks a hold that the view lacks. */
  readonly #shownOtherwise = new Map<string, ShownRange | undefined>();
  #shownCount = 0;
  readonly #queues = Object.entries(QUEUES).map(([name, isDue]) => {
    return { name, isDue, rangeIds: new Set<string>() };
  });
  #newest: SharedLease | undefined;
  /** `passTime` has left some leases for its next call. */
  #isBehind = false;

  /** Holds may be put and deleted while this is iterated. */
  all(): Iterable<Hold> {
    return this.#byId.values();
  }

  /** The first holds of a queue, oldest first, but for those that `skip` names. */
  queued(name: HoldQueue, limit: number, skip?: (hold: Hold) => boolean): Hold[] {
    const holds: Hold[] = [];
    for (const rangeId of this.#queues.find((queue) => queue.name === name)?.rangeIds ?? []) {
      const hold = defined(this.get(rangeId), "a queued range is held");
      if (skip?.(hold) !== true && holds.push(hold) >= limit) break;
    }
    return holds;
  }

  get(rangeId: string): Hold | undefined {
    return this.#byId.get(rangeId);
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
    const hold = this.#keyspaces.get(keyspace)?.byKey.floorValue(key);
    const endKey = hold?.span.endKey;
    return endKey === undefined || compareBytes(key, endKey) < 0 ? hold : undefined;
  }

  keyspaces(): Iterable<string> {
    return this.#keyspaces.keys();
  }

  /** False: the keyspace has a hold. */
  forget(keyspace: string): boolean {
    if ((this.#keyspaces.get(keyspace)?.byKey.size ?? 0) > 0) return false;
    this.#keyspaces.delete(keyspace);
    return true;
  }

  /** Those that overlap a span, in key order. */
  within(keyspace: string, span: Span, limit: number = Infinity): readonly Hold[] {
    const byKey = this.#keyspaces.get(keyspace)?.byKey;
    if (byKey === undefined) return [];
    const before = byKey.floorValue(span.startKey);
    const found = before !== undefined && spansOverlap(before.span, span) ? [before] : [];
    if (before !== undefined && spanCovers(before.span, span)) return found;
    for (const [startKey, hold] of byKey.entriesFrom(span.startKey)) {
      if (span.endKey !== undefined && compareBytes(startKey, span.endKey) >= 0) break;
      if (hold !== before && found.push(hold) >= limit) break;
    }
    return found;
  }

  /** The record in the form that a hold keeps, sharing memory with the other holds. */
  compact(record: RangeRecord, earlier: Hold | undefined): CompactRecord {
    return this.#ofKeyspace(record.descriptor.keyspace).compactor.compact(record, earlier);
  }

  /** Adds it, or replaces the hold of the same range. */
  put(hold: Hold): void {
    const { keyspace, rangeId, span } = hold;
    const { byKey } = this.#ofKeyspace(keyspace);
    const known = this.get(rangeId);
    const isUpdate =
      known !== undefined &&
      (known.span === span || bytesEqual(known.span.startKey, span.startKey));
    // A newer range may have taken this start key from a hold that is about to end.
    if (isUpdate) byKey.replace(span.startKey, known, hold);
    else {
      this.delete(rangeId);
      byKey.set(span.startKey, hold);
    }
    this.#index(rangeId, isUpdate ? known : undefined, hold);
  }

  delete(rangeId: string): void {
    const hold = this.get(rangeId);
    if (hold === undefined) return;
    this.#index(rangeId, hold, undefined);
    const { byKey } = this.#ofKeyspace(hold.keyspace);
    if (byKey.get(hold.span.startKey) === hold) byKey.delete(hold.span.startKey);
  }

  /** The number of ranges in the view. */
  get shownCount(): number {
    return this.#shownCount;
  }

  /** What the view shows of a range. Putting or deleting a hold never changes that. */
  shown(rangeId: string): ShownRange | undefined {
    return (this.#shownOtherwise.has(rangeId) ? this.#shownOtherwise : this.#byId).get(rangeId);
  }

  /** Changes the view; undefined: it no longer shows the range. */
  show(rangeId: string, shown: ShownRange | undefined): void {
    this.#shownCount += Number(shown !== undefined) - Number(this.shown(rangeId) !== undefined);
    this.#storeShown(rangeId, shown, this.get(rangeId));
  }

  /** The ids that are held or shown, some of them twice. The table may change meanwhile. */
  *heldOrShown(): Generator<string> {
    yield* this.#byId.keys();
    // The ids are copied, because a range that gets a hold meanwhile would leave this map unseen.
    const others = [...this.#shownOtherwise.keys()];
    yield* others;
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
      if (hold !== undefined) this.put(hold.with(lease));
    }
  }

  #ofKeyspace(keyspace: string): KeyspaceHolds {
    const known = this.#keyspaces.get(keyspace);
    if (known !== undefined) return known;
    const byKey = bytesMap<Hold>();
    const fresh = { byKey, compactor: new RecordCompactor((key) => byKey.floorValue(key)) };
    this.#keyspaces.set(keyspace, fresh);
    return fresh;
  }

  #index(rangeId: string, before: Hold | undefined, after: Hold | undefined): void {
    const shown = this.shown(rangeId);
    if (after === undefined) {
      this.#byId.delete(rangeId);
      this.#changed.delete(rangeId);
    } else {
      this.#byId.set(rangeId, after);
      this.#changed.add(rangeId);
    }
    this.#storeShown(rangeId, shown, after);
    for (const { isDue, rangeIds } of this.#queues) {
      if (after !== undefined && isDue(after)) rangeIds.add(rangeId);
      else if (before !== undefined && isDue(before)) rangeIds.delete(rangeId);
    }
    if (before?.lease === after?.lease) return;
    before?.lease.rangeIds.delete(rangeId);
    if (before?.lease.rangeIds.size === 0) this.leases.delete(before.lease);
    if (after === undefined) return;
    after.lease.rangeIds.add(rangeId);
    this.leases.add(after.lease);
  }

  #storeShown(rangeId: string, shown: ShownRange | undefined, hold: Hold | undefined): void {
    const isAsHeld =
      shown?.epoch === hold?.epoch && shown?.descriptorRevision === hold?.descriptorRevision;
    if (isAsHeld) this.#shownOtherwise.delete(rangeId);
    else this.#shownOtherwise.set(rangeId, shown);
  }
}
