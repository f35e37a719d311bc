/**
 * One watch: a position in the history, and what to send next. Holds no queue of its own, so a slow
 * watcher costs a cursor; when the history has gone past it, it gets a marked fresh snapshot or its
 * end, as it asked (law 21).
 */

import { assert, defined } from "../../common/base/assert.ts";
import type { Revision } from "../../common/base/brands.ts";
import type { EventCause, RecordChange } from "../machine/shard/events.ts";
import type { RangeRecord } from "../machine/shard/types.ts";
import { copyBytes } from "./copy-bytes.ts";
import {
  candidates,
  matchesChange,
  matchesRecord,
  ownerIdOf,
  type Watched,
  type WatchFilter,
} from "./filter.ts";
import type { EventHistory, RevisionEvents } from "./history.ts";
import { OwnerIndex } from "./owner-index.ts";

export interface CausedChange<R = RangeRecord> extends RecordChange<R> {
  readonly cause: EventCause | "unknown";
  /** Set if an owner with this epoch has released the range to the watching node (law 54). */
  readonly releasedEpoch?: number | undefined;
}

export interface ChangedRevision<R = RangeRecord> {
  readonly revision: Revision;
  /** undefined: one revision. Otherwise all above this one, with one change of each range. */
  readonly coalescedAfter?: Revision;
  readonly changes: readonly CausedChange<R>[];
}

export type CursorFrame<R = RangeRecord> =
  | {
      readonly kind: "snapshot";
      readonly revision: Revision;
      readonly records: readonly R[];
      /** How many of the snapshot's records come before these. */
      readonly at: number;
      readonly first: boolean;
      readonly last: boolean;
      readonly afterCompaction: boolean;
    }
  | {
      readonly kind: "changes";
      /** The last revision in it. */
      readonly revision: Revision;
      readonly revisions: readonly ChangedRevision<R>[];
      /** The last revision goes on in the next frame. */
      readonly continues: boolean;
      /** How many changes of the revision were told before; undefined: whole revisions are told. */
      readonly at: number | undefined;
    }
  | { readonly kind: "progress"; readonly revision: Revision }
  | { readonly kind: "compacted"; readonly oldest: Revision };

/** All matching records at one revision, in key order. */
export interface Snapshot<R = RangeRecord> {
  readonly revision: Revision;
  readonly records: RecordList<R>;
}

/** An array, or a list that makes each record when it is read. */
export interface RecordList<R> {
  readonly length: number;
  at(position: number): R | undefined;
}

export interface WatchCursorOptions<R extends Watched = RangeRecord> {
  readonly filter: WatchFilter;
  readonly history: EventHistory<R>;
  /** At a revision that the history reaches back to. */
  readonly snapshot: () => Snapshot<R>;
  /** A frame is closed before its records weigh more; a single record always fits. */
  readonly frameBytesMax: number;
  /** Delivered up to here already; undefined starts with a snapshot. */
  readonly resumeAfter: Revision | undefined;
  readonly failIfCompacted: boolean;
  /** Never coalesce. */
  readonly everyRevision: boolean;
}

/** Changes that may be looked at for one frame: some ms of work. */
const LOOKS_MAX = 5_000;

export class WatchCursor<R extends Watched = RangeRecord> {
  readonly #options: WatchCursorOptions<R>;
  #position: Revision | undefined;
  #snapshot: PendingSnapshot<R> | undefined;
  #cut: CutRevision<R> | undefined;

  constructor(options: WatchCursorOptions<R>) {
    this.#options = options;
    this.#position = options.resumeAfter;
    if (this.#position === undefined) this.#startSnapshot(false);
  }

  /** Everything up to here is delivered, and nothing beyond; undefined: something is half told. */
  get position(): Revision | undefined {
    return this.#snapshot === undefined && this.#cut === undefined ? this.#position : undefined;
  }

  /** Whether what comes next is the whole map, because what was to come is no longer kept. */
  get startsOver(): boolean {
    const { position } = this;
    return position !== undefined && position < this.#options.history.floor;
  }

  /**
   * Whether next() takes long, so that it should have a turn for itself: many watches may stand
   * before the same million of imported ranges.
   */
  get takesLong(): boolean {
    const { position } = this;
    if (position === undefined) return false;
    return this.startsOver || this.#options.history.looksAfter(position) > LOOKS_MAX;
  }

  /** Of the snapshot that is half told; undefined: none is. */
  get snapshotRecords(): RecordList<R> | undefined {
    return this.#snapshot?.records;
  }

  /** The last revision that is wholly delivered; undefined: there is none. */
  get toldTo(): Revision | undefined {
    return this.#position;
  }

  /** What next() would have told from its position was told by a frame that ends here. */
  skipTo(revision: Revision): void {
    assert(
      revision > (this.position ?? revision),
      "a frame leads forward from where nothing is cut",
    );
    this.#position = revision;
  }

  /** Whether next() has something other than progress to say. */
  get isBehind(): boolean {
    if (this.#snapshot !== undefined || this.#cut !== undefined) return true;
    const position = this.#position;
    return position !== undefined && position < this.#options.history.revision;
  }

  /**
   * The next frame with content, or undefined when nothing matching has happened. Scans history up
   * to its end, so undefined means that the cursor is level with it. A frame that has changes up to
   * `horizon` takes none beyond it, unless it is coalesced.
   */
  next(horizon: number = Infinity): CursorFrame<R> | undefined {
    if (this.#snapshot !== undefined) return this.#nextOfSnapshot(this.#snapshot);
    if (this.#cut !== undefined) return this.#nextOfCut(this.#cut);
    const position = this.#position;
    assert(position !== undefined, "a cursor without a snapshot has a position");
    const { history, failIfCompacted } = this.#options;
    if (position < history.floor) {
      if (failIfCompacted) return { kind: "compacted", oldest: history.floor };
      return this.#nextOfSnapshot(this.#startSnapshot(true));
    }
    return this.#nextChanges(position, horizon);
  }

  /** Moves an owner's watch to the end of the history and returns true, if that skips nothing. */
  passOthers(): boolean {
    const [{ filter, history }, { position }] = [this.#options, this];
    const ownerId = ownerIdOf(filter);
    if (ownerId === undefined || position === undefined || position < history.floor) return false;
    if ((OwnerIndex.of(history).lastOf(ownerId) ?? 0) > position) return false;
    this.#position = Math.max(position, history.revision) as Revision;
    return true;
  }

  #entriesAfter(position: Revision): Iterable<RevisionEvents<R>> {
    const { filter, history } = this.#options;
    const ownerId = ownerIdOf(filter);
    if (ownerId === undefined) return history.after(position);
    return OwnerIndex.of(history).after(ownerId, position);
  }

  /** Says how far the watch is; only when next() has just answered undefined. */
  progress(): Extract<CursorFrame<R>, { readonly kind: "progress" }> {
    assert(!this.isBehind, "progress is told when everything before it was sent");
    return { kind: "progress", revision: this.#position ?? this.#options.history.revision };
  }

  #startSnapshot(afterCompaction: boolean): PendingSnapshot<R> {
    const pending = { ...this.#options.snapshot(), at: 0, afterCompaction };
    this.#snapshot = pending;
    return pending;
  }

  #nextOfSnapshot(pending: PendingSnapshot<R>): CursorFrame<R> {
    const { revision, records, at, afterCompaction } = pending;
    const part = this.#thatFit(records, at);
    const last = at + part.length >= records.length;
    pending.at += part.length;
    if (last) {
      this.#snapshot = undefined;
      this.#position = revision;
    }
    const first = at === 0;
    return { kind: "snapshot", revision, records: part, at, first, last, afterCompaction };
  }

  #nextChanges(position: Revision, horizon = Infinity): CursorFrame<R> | undefined {
    const { everyRevision, history, filter, frameBytesMax } = this.#options;
    const revisions: ChangedRevision<R>[] = [];
    let room = frameBytesMax;
    for (const entry of this.#entriesAfter(position)) {
      const { revision } = entry;
      if (revision > horizon && (revisions[0]?.revision ?? Infinity) <= horizon) break;
      const changes: CausedChange<R>[] = [];
      for (const change of matchingChanges(filter, entry)) {
        room -= changeBytes(change);
        if (room < 0) break;
        changes.push(change);
      }
      if (room < 0) {
        // A revision that does not fit goes in a frame of its own, cut if it must be.
        if (revisions.length === 0) return this.#nextOfCut(cutOf(filter, entry));
        if (!everyRevision) return this.#coalesce(position, revisions);
        break;
      }
      if (changes.length > 0) revisions.push({ revision, changes });
    }
    if (revisions.length === 0) {
      // A token of the future stays where it is until the history has come there.
      this.#position = Math.max(position, history.revision) as Revision;
      return undefined;
    }
    return this.#tell(revisions);
  }

  /**
   * More has happened than a frame can hold: the watcher is behind. What was changed again and
   * again is told of once, in a frame that reaches further than these revisions, if there is such
   * (law 22).
   */
  #coalesce(position: Revision, revisions: readonly ChangedRevision<R>[]): CursorFrame<R> {
    const { history, filter, frameBytesMax } = this.#options;
    const byRange = new Map<string | undefined, CausedChange<R>>();
    let room = frameBytesMax;
    let looks = 0;
    let count = 0;
    let end = position;
    for (const entry of history.after(position)) {
      // A few that change all the time would never fill a frame.
      looks += 1 + entry.changeCount;
      if (count > revisions.length && looks > LOOKS_MAX) break;
      const changes: CausedChange<R>[] = [];
      for (const change of matchingChanges(filter, entry)) {
        const before = byRange.get(rangeIdOf(change));
        room -= changeBytes(change) - (before === undefined ? 0 : changeBytes(before));
        if (room < 0) break;
        changes.push(change);
      }
      if (room < 0) break;
      if (changes.length === 0) continue;
      for (const change of changes) {
        const first = byRange.get(rangeIdOf(change));
        byRange.set(rangeIdOf(change), first ? { ...change, before: first.before } : change);
      }
      end = entry.revision;
      count++;
    }
    const changes = [...byRange.values()].filter((one) => one.before ?? one.after);
    if (count <= revisions.length || changes.length === 0) return this.#tell(revisions);
    return this.#tell([{ revision: end, coalescedAfter: position, changes }]);
  }

  #tell(revisions: readonly ChangedRevision<R>[]): CursorFrame<R> {
    const { revision } = defined(revisions.at(-1), "something has changed");
    this.#position = revision;
    return { kind: "changes", revision, revisions, continues: false, at: undefined };
  }

  #nextOfCut(cut: CutRevision<R>): CursorFrame<R> {
    const { at, revision } = cut;
    const changes: CausedChange<R>[] = [];
    let room = this.#options.frameBytesMax;
    while (cut.next !== undefined) {
      room -= changeBytes(cut.next);
      if (room < 0 && changes.length > 0) break;
      changes.push(cut.next);
      cut.next = cut.rest.next().value;
    }
    cut.at += changes.length;
    const continues = cut.next !== undefined;
    this.#cut = continues ? cut : undefined;
    if (!continues) this.#position = revision;
    return { kind: "changes", revision, revisions: [{ revision, changes }], continues, at };
  }

  #thatFit(records: RecordList<R>, from: number): R[] {
    const part: R[] = [];
    let room = this.#options.frameBytesMax;
    for (let at = from; at < records.length; at++) {
      const record = records.at(at) as R;
      room -= recordBytes(record);
      if (room < 0 && part.length > 0) break;
      part.push(record);
    }
    return part;
  }
}

/**
 * What an entry did to the ranges that the filter matches. To a watcher an entry is one step: when
 * a lease ended and the successor was granted the range, the old owner is told of both, because it
 * sends its clients on.
 *
 * One after the other: an import is one entry, and has more changes than a watch may hold.
 */
function* matchingChanges<R extends Watched>(
  filter: WatchFilter,
  { events, revision }: RevisionEvents<R>,
): Generator<CausedChange<R>, undefined> {
  const followed = new Set<string | undefined>();
  // Successors are granted their ranges right after the event that has vacated them.
  let isAfterRelease = false;
  for (const [at, event] of events.entries()) {
    const { cause, changes } = event;
    if (cause !== "granted" && cause !== "successorLifted") isAfterRelease = cause === "released";
    if (filter.nodeId !== undefined && changes.nodeIds?.has(filter.nodeId) === false) continue;
    // Only owners change more than once in an entry.
    const mayGoOn = filter.nodeId !== undefined && at < events.length - 1;
    const mayFollow = followed.size > 0 && changes.nodeIds === undefined;
    for (const change of mayFollow ? changes : candidates(filter, event)) {
      const isFollowed = followed.size > 0 && followed.has(rangeIdOf(change));
      if (!isFollowed && !matchesChange(filter, change)) continue;
      if (mayGoOn) followed.add(rangeIdOf(change));
      const { after, before } = change;
      // An owner is spared three of the four records that taking a range over would send it.
      const isOwner = filter.ownerIncarnation !== undefined;
      if (isOwner && cause === "accepted" && keepsDescriptor(after, revision)) continue;
      const isGained = isOwner && before && after && !matchesRecord(filter, before);
      if (isGained && isAfterRelease && before.successor !== undefined)
        yield { before: undefined, after, cause, releasedEpoch: before.epoch };
      else yield { before: isGained ? undefined : before, after, cause };
    }
  }
}

/**
 * Whether the entry has left the descriptor alone so far. Equal revisions before and after a change
 * would not show that: an entry can change a descriptor twice, and stamps it alike both times.
 */
function keepsDescriptor(after: Watched | undefined, revision: Revision): boolean {
  return after?.descriptorRevision !== undefined && after.descriptorRevision < revision;
}

function rangeIdOf({ after, before }: RecordChange<Watched>): string | undefined {
  return (after ?? before)?.rangeId;
}

/** What a record takes on the wire beside its keys, about. */
const RECORD_OVERHEAD_BYTES = 160;

function recordBytes(record: Watched): number {
  const { startKey, endKey } = record;
  return RECORD_OVERHEAD_BYTES + startKey.length + (endKey?.length ?? 0) + copyBytes(record);
}

function changeBytes({ before, after }: RecordChange<Watched>): number {
  return (before ? recordBytes(before) : 0) + (after ? recordBytes(after) : 0);
}

/** A revision that does not fit into one frame. */
interface CutRevision<R> {
  readonly revision: Revision;
  /** The first that was not told; undefined: all were. */
  next: CausedChange<R> | undefined;
  /** Those after it. */
  readonly rest: Generator<CausedChange<R>, undefined>;
  /** So many were told. */
  at: number;
}

function cutOf<R extends Watched>(filter: WatchFilter, entry: RevisionEvents<R>): CutRevision<R> {
  const rest = matchingChanges(filter, entry);
  return { revision: entry.revision, next: rest.next().value, rest, at: 0 };
}

interface PendingSnapshot<R> extends Snapshot<R> {
  at: number;
  readonly afterCompaction: boolean;
}
