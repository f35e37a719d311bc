/**
 * The recent changes of one shard, by revision: what watches read from and what lists at an earlier
 * revision are worked out with. Every replica fills its own from the entries that it applies, so a
 * watch can resume on any server.
 *
 * Bounded in changes; the oldest revisions go first, whole. Everything above `floor` is kept.
 */

import { assert } from "../../common/base/assert.ts";
import type { Revision } from "../../common/base/brands.ts";
import type { Span } from "../../common/base/span.ts";
import type { ShardEvent } from "../machine/shard/events.ts";
import type { RangeRecord } from "../machine/shard/types.ts";

export interface HistoryBounds {
  readonly changesMax: number;
  readonly revisionsMax: number;
}

/**
 * What watches can resume from: a minute or more of grants one by one, twenty seconds of ranges
 * that change by the hundred. A change takes 25 bytes in a large event, and some hundred alone.
 */
export const HISTORY: HistoryBounds = { changesMax: 200_000, revisionsMax: 100_000 };

/** Keys of this size count as one more change, so a server keeps at most 100 MB of them. */
const KEY_BYTES_PER_CHANGE = 512;

/** The events of one entry; entries without any are not listed. */
export interface RevisionEvents<R = RangeRecord> {
  readonly revision: Revision;
  readonly events: readonly ShardEvent<R>[];
  /** Changes with long keys count several times. */
  readonly changeCount: number;
  /** What it takes to walk through all entries before it, kept or not. */
  readonly looksBefore: number;
}

const DROPPED: RevisionEvents<never> = {
  revision: 0 as Revision,
  events: [],
  changeCount: 0,
  looksBefore: 0,
};

export class EventHistory<R extends Span = RangeRecord> {
  readonly #changesMax: number;
  readonly #revisionsMax: number;
  #entries: RevisionEvents<R>[] = [];
  /** Entries before this position in the array are dropped; compacted now and then. */
  #start = 0;
  #changeCount = 0;
  #looks = 0;
  #floor: Revision;
  #revision: Revision;

  /** `start` is the machine's revision when nothing has been applied yet. */
  constructor(options: HistoryBounds & { readonly start: Revision }) {
    this.#changesMax = options.changesMax;
    this.#revisionsMax = options.revisionsMax;
    this.#floor = options.start;
    this.#revision = options.start;
  }

  /** Changes at or below it are no longer kept: resuming needs a revision at or above it. */
  get floor(): Revision {
    return this.#floor;
  }

  /** Of the last entry that was added, with or without events. */
  get revision(): Revision {
    return this.#revision;
  }

  add(revision: Revision, events: readonly ShardEvent<R>[]): void {
    assert(revision > this.#revision, "revisions are added in order");
    this.#revision = revision;
    if (events.length === 0) return;
    let changeCount = 0;
    for (const event of events) changeCount += countOf(event);
    // A copy: without the room that the entry's own array has for more.
    const looksBefore = this.#looks;
    this.#entries.push({ revision, events: events.slice(), changeCount, looksBefore });
    this.#looks += 1 + changeCount;
    this.#changeCount += changeCount;
    this.#trim();
  }

  /**
   * The machine's state was replaced by a later one, and the changes between are not known: they
   * count as not kept, so that a watch from before gets a marked fresh snapshot (law 21).
   */
  reset(revision: Revision): void {
    assert(revision > this.#revision, "a state is replaced by a later one");
    this.#entries = [];
    this.#start = 0;
    this.#changeCount = 0;
    this.#floor = revision;
    this.#revision = revision;
  }

  /**
   * Of the last entry with events at or below a revision; the floor if that is the last known.
   * After both the same is told.
   */
  lastEventAt(revision: Revision): Revision {
    assert(revision >= this.#floor, "only kept revisions are read");
    const at = this.#firstAfter(revision) - 1;
    return at < this.#start ? this.#floor : (this.#entries[at] as RevisionEvents<R>).revision;
  }

  /** How long {@link after} is: its entries and their changes. */
  looksAfter(revision: Revision): number {
    const next = this.#entries[this.#firstAfter(revision)];
    return next === undefined ? 0 : this.#looks - next.looksBefore;
  }

  /** Whether so much has happened since a revision that it will not be kept for much longer. */
  isFading(revision: Revision): boolean {
    return 2 * this.looksAfter(revision) > Math.min(this.#changesMax, 2 * this.#revisionsMax);
  }

  /** Entries with events above a revision, oldest first. The revision must not be below floor. */
  *after(revision: Revision): Generator<RevisionEvents<R>> {
    assert(revision >= this.#floor, "only kept revisions are read");
    for (let at = this.#firstAfter(revision); at < this.#entries.length; at++) {
      yield this.#entries[at] as RevisionEvents<R>;
    }
  }

  #firstAfter(revision: Revision): number {
    let low = this.#start;
    let high = this.#entries.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#entries[middle] as RevisionEvents<R>).revision <= revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #trim(): void {
    while (
      this.#entries.length - this.#start > 1 &&
      (this.#changeCount > this.#changesMax ||
        this.#entries.length - this.#start > this.#revisionsMax)
    ) {
      const oldest = this.#entries[this.#start] as RevisionEvents<R>;
      // The place stays for a while, what was in it must not: it may be thousands of records.
      this.#entries[this.#start] = DROPPED;
      this.#start++;
      this.#changeCount -= oldest.changeCount;
      this.#floor = oldest.revision;
    }
    if (this.#start > 1_000 && this.#start * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#start);
      this.#start = 0;
    }
  }
}

/** Only a split or merge has keys of its own. Other changes share those of the shard's ranges. */
function countOf<R extends Span>({ cause, changes }: ShardEvent<R>): number {
  let count = changes.length;
  if (cause !== "split" && cause !== "merged") return count;
  for (const { before, after } of changes) {
    count += Math.floor((keyBytesOf(before) + keyBytesOf(after)) / KEY_BYTES_PER_CHANGE);
  }
  return count;
}

function keyBytesOf(span: Span | undefined): number {
  return span === undefined ? 0 : span.startKey.length + (span.endKey?.length ?? 0);
}
