/**
 * The keys of each owned range's latest writes, in memory. The store's log is shared by all ranges
 * and holds values, so one busy range pushes the others' writes out of it. These lists last longer,
 * and name the keys that a copy has missed.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import type { LoggedChange, ReceiptName } from "../range-mover.ts";

/** The heap that a key or a receipt's name takes beside its bytes, roughly. */
const ITEM_BYTES = 100;
const SHORT_KEY_BYTES = 64;

export interface Touched {
  readonly keys: readonly Bytes[];
  readonly receipts: readonly ReceiptName[];
}

interface Item {
  readonly position: number;
  /** As text, which is small, and keeps no buffer of the store alive. */
  readonly key: string;
  /** Set for a receipt. */
  readonly id: string | undefined;
}

/** The list of one range. */
export class Written {
  bytes = 0;
  /** The list has every write after this position. */
  #from: number;
  readonly #items: Item[] = [];

  constructor(from: number) {
    this.#from = from;
  }

  /** undefined: the list does not reach back to the position. */
  after(position: number): Touched | undefined {
    if (position < this.#from) return undefined;
    const items = this.#items.filter((item) => item.position > position);
    const keys = new Set(items.flatMap(({ id, key }) => (id === undefined ? [key] : [])));
    const receipts = items.flatMap(({ id, key }) =>
      id === undefined ? [] : { id, key: toKey(key) },
    );
    return { keys: [...keys].map(toKey), receipts };
  }

  /**
   * The position of the last write to one of the keys, or `after` if none is later than that.
   * undefined: the list does not reach back to `after`.
   */
  lastWriteTo(keys: readonly Bytes[], after: number): number | undefined {
    if (after < this.#from) return undefined;
    const wanted = new Set(keys.map(toText));
    const last = this.#items.findLast(
      ({ id, key, position }) => position <= after || (id === undefined && wanted.has(key)),
    );
    return Math.max(after, last?.position ?? after);
  }

  add({ entries, position, receipt }: LoggedChange): void {
    for (const { key } of entries) this.#push(position, key, undefined);
    if (receipt !== undefined) this.#push(position, receipt.key, receipt.id);
  }

  /** Forgets the oldest writes. */
  trim(maxBytes: number): void {
    let count = 0;
    for (const item of this.#items) {
      if (this.bytes <= maxBytes) break;
      this.bytes -= heapBytes(item);
      this.#from = Math.max(this.#from, item.position);
      count++;
    }
    this.#items.splice(0, count);
  }

  /** Writes up to this position may be missing. */
  loseUpTo(position: number): void {
    this.#from = Math.max(this.#from, position);
  }

  #push(position: number, key: Bytes, id: string | undefined): void {
    const item = { position, key: toText(key), id };
    this.#items.push(item);
    this.bytes += heapBytes(item);
  }
}

/** Bounds the lists of a node. The longest are cut first, so a busy range evicts no quiet one. */
export class WrittenKeys {
  readonly #maxBytes: number;
  readonly #lists = new Set<Written>();
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Returns the range's list. `from` is the position of its previous write. Without `change`, the
   * log has lost writes up to `position`.
   */
  add(
    known: Written | undefined,
    { from, position }: { readonly from: number; readonly position: number },
    change: LoggedChange | undefined,
  ): Written {
    const list = known ?? new Written(from);
    const before = list.bytes;
    if (change === undefined) list.loseUpTo(position);
    else list.add(change);
    this.#bytes += list.bytes - before;
    if (before === 0 && list.bytes > 0) this.#lists.add(list);
    if (this.#bytes > this.#maxBytes) this.#evict();
    return list;
  }

  #evict(): void {
    let share = [...this.#lists].reduce((most, { bytes }) => Math.max(most, bytes), 0);
    while (this.#bytes > 0.75 * this.#maxBytes) {
      share = Math.floor(0.75 * share);
      for (const list of this.#lists) {
        if (this.#bytes <= 0.75 * this.#maxBytes) break;
        this.#bytes -= list.bytes;
        list.trim(share);
        this.#bytes += list.bytes;
        if (list.bytes === 0) this.#lists.delete(list);
      }
    }
  }
}

/** For a short key, the copy and the native call cost more than the conversion. */
function toText(key: Bytes): string {
  if (key.length > SHORT_KEY_BYTES) return Buffer.from(key).toString("latin1");
  return String.fromCharCode.apply(undefined, key as unknown as number[]);
}

function toKey(key: string): Bytes {
  return new Uint8Array(Buffer.from(key, "latin1"));
}

function heapBytes({ id, key }: Item): number {
  return ITEM_BYTES + key.length + (id?.length ?? 0);
}
