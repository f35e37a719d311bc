/**
 * A bounded change log in memory, for stores that have none of their own. It answers `changes` and
 * `receipt` of a RangeMover. The store makes each edit durable together with its data, then commits
 * it here, and loads the stored records when it opens.
 */

import { decode, encode, struct, uint } from "../../common/base/codec.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { spanContains } from "../../common/base/span.ts";
import { type OptionCheck, optionCheck } from "../../common/base/text/unknown-options.ts";
import { changeFields } from "./messages.ts";
import {
  type Change,
  changeBytes,
  type ChangePage,
  type DataRange,
  type LoggedChange,
  type Receipt,
} from "./range-mover.ts";

const warnOfUnknown: OptionCheck = optionCheck<
  NonNullable<ConstructorParameters<typeof ChangeLog>[0]>
>("ChangeLog", { maxBytes: true });

const RECORD = struct<LoggedChange>({ position: uint, ...changeFields });
/** The heap that a record of one entry takes beside its keys and values, roughly. */
const RECORD_BYTES = 512;
/** The same for each further entry, which is an object with two byte arrays. */
const ENTRY_BYTES = 384;

/** Records to store and to delete, by position. Store before you delete. */
export interface LogEdit {
  readonly put: readonly (readonly [position: number, record: Bytes])[];
  readonly remove: readonly number[];
  /** Call it when the edit is durable, and before you prepare another. */
  commit(): void;
}

/** A change log in memory for a `RangeMover` without one. The store persists its edits. */
export class ChangeLog {
  readonly #maxBytes: number;
  /** Positions have no gaps, and the newest record always stays, so it marks the end on disk. */
  readonly #records: (LoggedChange | undefined)[] = [];
  /** The lowest and highest rank of each record's keys, to skip other ranges' records quickly. */
  readonly #lows: number[] = [];
  readonly #highs: number[] = [];
  /** The latest record with each receipt id. */
  readonly #receipts = new Map<string, LoggedChange>();
  /** The position at index 0 of the arrays. Those from there up to `#first` are forgotten. */
  #base = 1;
  #first = 1;
  #last = 0;
  #bytes = 0;

  /** The oldest changes are forgotten beyond `maxBytes`. Default: 32 MiB. */
  constructor(options: { readonly maxBytes?: number | undefined } = {}) {
    warnOfUnknown(options);
    this.#maxBytes = options.maxBytes ?? 32 * 1024 * 1024;
  }

  /** The position of the newest record. 0: there is none. */
  get lastPosition(): number {
    return this.#last;
  }

  /** Takes the stored records in the order of their positions. Throws if one is damaged. */
  load(record: Bytes): void {
    const read = decode(RECORD, record);
    if (!read.ok) throw new Error(`a record of the change log is damaged: ${read.error}`);
    this.#set(read.value);
  }

  /** The edit that logs the store's own writes. */
  append(changes: readonly Change[]): LogEdit {
    const put = changes.map(({ entries, namespace, receipt }, at) => {
      return { position: this.#last + 1 + at, namespace, entries, receipt };
    });
    let bytes = put.reduce((sum, change) => sum + heapBytes(change), this.#bytes);
    const remove: number[] = [];
    for (let at = this.#first; bytes > this.#maxBytes && at < this.#last; at++) {
      bytes -= heapBytes(this.#records[at - this.#base]);
      remove.push(at);
    }
    return this.#edit(put, remove);
  }

  /** The edit that logs what `apply` was given: only the receipts. */
  appendReceipts(changes: readonly Change[]): LogEdit {
    const receipted = changes.filter(({ receipt }) => receipt !== undefined);
    return this.append(receipted.map((change) => ({ ...change, entries: [] })));
  }

  /** The edit that forgets a dropped range. */
  drop(range: DataRange): LogEdit {
    return this.dropAll([range]);
  }

  /** One edit that forgets several dropped ranges. */
  dropAll(ranges: readonly DataRange[]): LogEdit {
    const kept = new Map<number, LoggedChange>();
    for (const range of ranges) {
      const isOutside = (key: Bytes): boolean => !spanContains(range.span, key);
      this.#each(range, 0, (change) => {
        kept.set(change.position, keepOnly(kept.get(change.position) ?? change, isOutside));
      });
    }
    return this.#edit([...kept.values()], []);
  }

  /** Answers `RangeMover.changes`. */
  changes(range: DataRange, after: number, maxBytes: number): ChangePage {
    const changes: LoggedChange[] = [];
    const isInside = (key: Bytes): boolean => spanContains(range.span, key);
    let position = this.#last;
    let bytes = 0;
    let backlogBytes = 0;
    this.#each(range, after, (whole) => {
      const change = keepOnly(whole, isInside);
      if (bytes < maxBytes) {
        changes.push(change);
        bytes += changeBytes(change);
        return;
      }
      if (backlogBytes === 0) position = change.position - 1;
      backlogBytes += changeBytes(change);
    });
    return { changes, position, backlogBytes, isTruncated: after + 1 < this.#first };
  }

  /** Answers `RangeMover.receipt`. */
  receipt(id: string): Receipt | undefined {
    return this.#receipts.get(id)?.receipt;
  }

  /** The change at a position, for a store that keeps the receipts of what an edit removes. */
  at(position: number): LoggedChange | undefined {
    return this.#records[position - this.#base];
  }

  /** Visits the records after a position that touch the range. */
  #each(range: DataRange, after: number, visit: (change: LoggedChange) => void): void {
    const { namespace, span } = range;
    const low = rankOf(span.startKey);
    const high = span.endKey === undefined ? Infinity : rankOf(span.endKey);
    const isInside = ({ key }: { readonly key: Bytes }): boolean => spanContains(span, key);
    const [lows, highs] = [this.#lows, this.#highs];
    for (let at = Math.max(after + 1, this.#first) - this.#base; at < lows.length; at++) {
      if ((lows[at] as number) > high || (highs[at] as number) < low) continue;
      const change = this.#records[at];
      if (change?.namespace !== namespace) continue;
      const { entries, receipt } = change;
      if (entries.some(isInside) || (receipt !== undefined && isInside(receipt))) visit(change);
    }
  }

  #edit(changes: readonly LoggedChange[], remove: readonly number[]): LogEdit {
    const put = changes.map((change) => [change.position, encode(RECORD, change)] as const);
    return {
      put,
      remove,
      commit: () => {
        // Decoding makes a copy, so the log does not keep the buffers of requests alive.
        for (const [, record] of put) this.load(record);
        for (const position of remove) this.#forget(position);
      },
    };
  }

  #set(change: LoggedChange): void {
    const { entries, position, receipt } = change;
    if (this.#last === 0) this.#base = this.#first = position;
    if (position <= this.#last) this.#clear(position);
    let [low, high] = [Infinity, -Infinity];
    for (const { key } of receipt === undefined ? entries : [...entries, receipt]) {
      const rank = rankOf(key);
      low = Math.min(low, rank);
      high = Math.max(high, rank);
    }
    const at = position - this.#base;
    this.#records[at] = change;
    this.#lows[at] = low;
    this.#highs[at] = high;
    // A drop rewrites old records, which must not revive a receipt that a later one has replaced.
    if (receipt !== undefined && position > (this.#receipts.get(receipt.id)?.position ?? 0)) {
      this.#receipts.set(receipt.id, change);
    }
    this.#bytes += heapBytes(change);
    this.#last = Math.max(this.#last, position);
  }

  #clear(position: number): void {
    const change = this.#records[position - this.#base];
    const id = change?.receipt?.id;
    if (id !== undefined && this.#receipts.get(id) === change) this.#receipts.delete(id);
    this.#bytes -= heapBytes(change);
    this.#records[position - this.#base] = undefined;
  }

  /** Removes the oldest record, and shortens the arrays once half of them is unused. */
  #forget(position: number): void {
    this.#clear(position);
    this.#first = position + 1;
    const unused = this.#first - this.#base;
    if (2 * unused < this.#records.length) return;
    for (const array of [this.#records, this.#lows, this.#highs]) array.splice(0, unused);
    this.#base = this.#first;
  }
}

/** A stored record that changes nothing, with which a log can begin at any position. */
export function emptyRecord(position: number): Bytes {
  return encode(RECORD, { position, namespace: "", entries: [] });
}

/** What a record takes of the log's `maxBytes`. */
export function heapBytes(change: Change | undefined): number {
  if (change === undefined) return 0;
  const furtherEntries = Math.max(0, change.entries.length - 1);
  return RECORD_BYTES + furtherEntries * ENTRY_BYTES + changeBytes(change);
}

/** A key's first six bytes as a number. A greater key never has a lower rank. */
function rankOf(key: Bytes): number {
  let rank = 0;
  for (let at = 0; at < 6; at++) rank = 256 * rank + (at < key.length ? (key[at] as number) : 0);
  return rank;
}

function keepOnly(change: LoggedChange, isKept: (key: Bytes) => boolean): LoggedChange {
  const { entries, receipt } = change;
  if (entries.every(({ key }) => isKept(key)) && (!receipt || isKept(receipt.key))) return change;
  return {
    ...change,
    entries: entries.filter(({ key }) => isKept(key)),
    receipt: receipt && isKept(receipt.key) ? receipt : undefined,
  };
}
