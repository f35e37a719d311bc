/**
 * A bounded change log in memory, for stores that have none of their own. It answers `changes` and
 * `receipt` of a RangeMover. The store makes each edit durable together with its data, then commits
 * it here, and loads the stored records when it opens.
 */

import { decode, encode, struct, uint } from "../base/codec.ts";
import type { Bytes } from "../base/bytes.ts";
import { spanContains } from "../base/span.ts";
import { changeFields } from "./messages.ts";
import {
  type Change,
  changeBytes,
  type ChangePage,
  type DataRange,
  type LoggedChange,
  type Receipt,
} from "./range-mover.ts";

const RECORD = struct<LoggedChange>({ position: uint, ...changeFields });
/** The heap that a record takes beside its keys and values, roughly. */
const RECORD_BYTES = 512;

/** Records to store and to delete, by position. Store before you delete. */
export interface LogEdit {
  readonly put: readonly (readonly [position: number, record: Bytes])[];
  readonly remove: readonly number[];
  /** Call it when the edit is durable, and before you prepare another. */
  commit(): void;
}

export class ChangeLog {
  readonly #maxBytes: number;
  /** Positions have no gaps, and the newest record always stays, so it marks the end on disk. */
  readonly #records = new Map<number, LoggedChange>();
  readonly #receipts = new Map<string, Receipt>();
  #last = 0;
  #bytes = 0;

  /** The oldest changes are forgotten beyond `maxBytes`. Default: 32 MiB. */
  constructor({ maxBytes = 32 * 1024 * 1024 }: { readonly maxBytes?: number | undefined } = {}) {
    this.#maxBytes = maxBytes;
  }

  /** Takes the stored records in the order of their positions. Throws if one is damaged. */
  load(record: Bytes): void {
    const read = decode(RECORD, new Uint8Array(record));
    if (!read.ok) throw new Error(`a record of the change log is damaged: ${read.error}`);
    this.#set(read.value);
  }

  /** The edit that logs the store's own writes. */
  append(changes: readonly Change[]): LogEdit {
    const put = changes.map((change, at) => ({ ...change, position: this.#last + 1 + at }));
    let bytes = put.reduce((sum, change) => sum + heapBytes(change), this.#bytes);
    const remove: number[] = [];
    for (let at = this.#first; bytes > this.#maxBytes && at < this.#last; at++) {
      bytes -= heapBytes(this.#records.get(at));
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
    const touched = [...this.#records.values()].filter((change) => partIn(range, change));
    const isOutside = (key: Bytes): boolean => !spanContains(range.span, key);
    return this.#edit(
      touched.map((change) => keepOnly(change, isOutside)),
      [],
    );
  }

  changes(range: DataRange, after: number, maxBytes: number): ChangePage {
    const changes: LoggedChange[] = [];
    let position = this.#last;
    let bytes = 0;
    let backlogBytes = 0;
    for (let at = Math.max(after + 1, this.#first); at <= this.#last; at++) {
      const change = partIn(range, this.#records.get(at));
      if (change === undefined) continue;
      if (bytes < maxBytes) {
        changes.push(change);
        bytes += changeBytes(change);
        continue;
      }
      if (backlogBytes === 0) position = at - 1;
      backlogBytes += changeBytes(change);
    }
    return { changes, position, backlogBytes, isTruncated: after + 1 < this.#first };
  }

  receipt(id: string): Receipt | undefined {
    return this.#receipts.get(id);
  }

  get #first(): number {
    return this.#last - this.#records.size + 1;
  }

  #edit(changes: readonly LoggedChange[], remove: readonly number[]): LogEdit {
    const put = changes.map((change) => [change.position, encode(RECORD, change)] as const);
    return {
      put,
      remove,
      commit: () => {
        // Decoding makes a copy, so the log does not keep the buffers of requests alive.
        for (const [, record] of put) this.load(record);
        for (const position of remove) this.#delete(position);
      },
    };
  }

  #set(change: LoggedChange): void {
    this.#delete(change.position);
    this.#records.set(change.position, change);
    if (change.receipt !== undefined) this.#receipts.set(change.receipt.id, change.receipt);
    this.#bytes += heapBytes(change);
    this.#last = Math.max(this.#last, change.position);
  }

  #delete(position: number): void {
    const change = this.#records.get(position);
    const receipt = change?.receipt;
    if (receipt && this.#receipts.get(receipt.id) === receipt) this.#receipts.delete(receipt.id);
    this.#bytes -= heapBytes(change);
    this.#records.delete(position);
  }
}

function heapBytes(change: Change | undefined): number {
  return change === undefined ? 0 : RECORD_BYTES + changeBytes(change);
}

/** undefined: the change does not touch the range. */
function partIn(range: DataRange, change: LoggedChange | undefined): LoggedChange | undefined {
  if (change?.namespace !== range.namespace) return undefined;
  const isInside = (key: Bytes): boolean => spanContains(range.span, key);
  const { entries, receipt } = change;
  const isTouched = entries.some(({ key }) => isInside(key)) || (receipt && isInside(receipt.key));
  return isTouched === true ? keepOnly(change, isInside) : undefined;
}

function keepOnly(change: LoggedChange, isKept: (key: Bytes) => boolean): LoggedChange {
  const { entries, receipt } = change;
  return {
    ...change,
    entries: entries.filter(({ key }) => isKept(key)),
    receipt: receipt && isKept(receipt.key) ? receipt : undefined,
  };
}
