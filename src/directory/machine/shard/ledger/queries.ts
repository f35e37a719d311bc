/**
 * The two questions that a ledger answers: a page of a span's changes, and a key's owner at one
 * moment. Each is given records, newest first, until it is done or the records end.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import type { LedgerRecord, PastRange, Position } from "./records.ts";
import type { Change, Rewind } from "./rewind.ts";

export interface Query {
  /** Returns whether it needs older records. */
  take(record: LedgerRecord): boolean;
}

/** A page starts at this revision, after so many of its changes. */
export interface PageStart {
  readonly revision: number;
  readonly skipCount: number;
}

export class PageQuery implements Query {
  /** Newest first. */
  readonly changes: Change[] = [];
  next: PageStart | undefined;
  readonly #rewind: Rewind;
  readonly #start: PageStart;
  readonly #size: number;
  #last: PageStart = { revision: Infinity, skipCount: 0 };

  constructor(
    rewind: Rewind,
    size: number,
    start: PageStart = { revision: Infinity, skipCount: 0 },
  ) {
    this.#rewind = rewind;
    this.#size = size;
    this.#start = start;
  }

  take(record: LedgerRecord): boolean {
    if (record.kind === "gap" || record.kind === "clock") return true;
    for (const change of this.#rewind.undo(record)) {
      const { revision } = change.at;
      const skipCount = revision === this.#last.revision ? this.#last.skipCount + 1 : 0;
      this.#last = { revision, skipCount };
      if ((this.#start.revision - revision || skipCount - this.#start.skipCount) < 0) continue;
      if (this.changes.length < this.#size) this.changes.push(change);
      else this.next ??= this.#last;
    }
    if (this.#rewind.isAtStart) return false;
    return this.next === undefined || this.changes.some(({ at }) => at.wasRequested);
  }
}

export type Moment = { readonly revision: Revision } | { readonly wallMs: number };

export type MomentAnswer =
  | {
      readonly kind: "found";
      readonly range: PastRange;
      readonly since: Change | undefined;
      readonly until: Change | undefined;
    }
  /** `limit` is where the map was made, the retention begins, or the restored backup ends. */
  | { readonly kind: "beforeMap" | "beforeRetention" | "lostInRestore"; readonly limit: Position };

/** Its span must be a single key. */
export class MomentQuery implements Query {
  readonly #rewind: Rewind;
  readonly #moment: Moment;
  #since: Change | undefined;
  #until: Change | undefined;
  /** The records have reached back to the moment. */
  #isReached = false;
  #lostAfter: Position | undefined;

  constructor(rewind: Rewind, moment: Moment) {
    this.#rewind = rewind;
    this.#moment = moment;
  }

  take(record: LedgerRecord): boolean {
    if (record.kind === "clock" || record.kind === "gap") {
      this.#isReached ||= this.#lead(record.at) >= 0;
      if (record.kind === "clock" || this.#isReached) return true;
      if (this.#lead(record.lastKnown) > 0) this.#lostAfter = record.lastKnown;
      return this.#lostAfter === undefined;
    }
    for (const change of this.#rewind.undo(record)) {
      this.#isReached ||= this.#lead(change.at) >= 0;
      if (this.#isReached) this.#since ??= change;
      else this.#until = change;
    }
    if (this.#rewind.isAtStart) return false;
    return (
      this.#since === undefined ||
      this.#since.at.wasRequested ||
      this.#until?.at.wasRequested === true
    );
  }

  /** `floor` is where the records ended, if they did. */
  answer(floor: Position): MomentAnswer {
    const [since, until] = [this.#since, this.#until];
    if (this.#lostAfter !== undefined) return { kind: "lostInRestore", limit: this.#lostAfter };
    const range = since?.range ?? this.#rewind.ranges[0];
    if (range === undefined) return { kind: "beforeMap", limit: until?.at ?? floor };
    if (this.#isReached || this.#lead(floor) >= 0) return { kind: "found", range, since, until };
    return { kind: "beforeRetention", limit: floor };
  }

  /** How far the moment is after a position. An unknown time counts as later than any moment. */
  #lead({ revision, wallMs }: Position): number {
    const moment = this.#moment;
    return "revision" in moment ? moment.revision - revision : moment.wallMs - (wallMs || Infinity);
  }
}
