/**
 * The application's running handlers. Each may use all keys of the ranges that its request was
 * admitted to, and no others: an entry outside them would not move or replicate with its range, and
 * would be lost without notice.
 */

import { type Bytes, bytesToHex } from "../../common/base/bytes.ts";
import { spanContains } from "../../common/base/span.ts";
import type { CopyPace } from "./copy-pace.ts";
import { overlap } from "./holdings/holding.ts";
import {
  type Change,
  type DataRange,
  isVoid,
  type KeyRange,
  type LoggedChange,
  type Receipt,
  voidReceipt,
} from "./range-mover.ts";
import { findReceipt, type StoredKey } from "./store/reading.ts";
import type { Tail } from "./store/tail.ts";

const SHOWN_KEY_BYTES = 32;

export class StrayWrite extends Error {
  override readonly name = "StrayWrite";
  /** False only if the store is known to have nothing of the operation. */
  readonly mayHaveLanded: boolean;

  constructor(message: string, mayHaveLanded = true) {
    super(message);
    this.mayHaveLanded = mayHaveLanded;
  }

  static of(key: Bytes, mayHaveLanded: boolean): StrayWrite {
    return new StrayWrite(
      `the handler wrote key 0x${bytesToHex(key.subarray(0, SHOWN_KEY_BYTES))}, but every ` +
        "entry of a change must lie in a range that its request was admitted to; in a hash " +
        "keyspace, begin each key with context.position, or use put of cadastre/level",
      mayHaveLanded,
    );
  }
}

export interface Handler {
  readonly ranges: readonly KeyRange[];
  readonly isWrite: boolean;
  readonly receiptId: string | undefined;
  /** Set for one write of the store. It resolves when the tail has seen the write. */
  readonly seen?: Promise<void>;
}

interface TrackedBatch {
  readonly synced: Promise<unknown>;
  readonly writes: Handler[];
  readonly seen: Promise<void>;
}

export class Handlers {
  readonly #tail: Tail | undefined;
  readonly #pace: CopyPace;
  readonly #running = new Set<Handler>();
  readonly #byReceipt = new Map<string, Handler>();
  /** By receipt id, until the receipt has been taken back in the store. */
  readonly #strays = new Map<string, { readonly key: Bytes; readonly undo: Change }>();
  /** The writes of the store's latest batch. */
  #batch: TrackedBatch | undefined;
  /** The tail has seen a write that no running handler accounts for. */
  #hasOtherWriters = false;

  constructor(tail: Tail | undefined, pace: CopyPace) {
    this.#pace = pace;
    this.#tail = tail;
    if (tail === undefined) return;
    tail.screen = (change) => this.#screen(change);
    tail.onWrite = () => (this.#hasOtherWriters ||= this.isIdle);
    tail.mayBeWritten = (range) => this.#hasOtherWriters || this.isIdle || this.areWriting(range);
  }

  /** False for a store that replicates by itself. */
  get hasReceipts(): boolean {
    return this.#tail !== undefined;
  }

  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  areUsing(range: KeyRange): boolean {
    return [...this.#running].some((one) => uses(one, range));
  }

  areWriting(range: KeyRange): boolean {
    return [...this.#running].some((one) => one.isWrite && uses(one, range));
  }

  /** Whether one handler may write to more than one of the ranges. */
  areWritingAcross(ranges: readonly KeyRange[]): boolean {
    return [...this.#running].some(
      (one) => one.isWrite && ranges.filter((range) => uses(one, range)).length > 1,
    );
  }

  async receipt(id: string, keys: readonly StoredKey[]): Promise<Receipt | undefined> {
    const receipt = this.#tail && (await findReceipt(this.#tail.store, id, keys));
    return isVoid(receipt) ? undefined : receipt;
  }

  /** For how long the store has had every receipt of the range. */
  async reachMs(range: DataRange): Promise<number> {
    return (await this.#tail?.horizon.reachMs(range)) ?? Infinity;
  }

  /**
   * Until `work` has ended and the tail has seen its writes, the ranges are not handed over,
   * overwritten or dropped. Throws a StrayWrite if the change with its receipt leaves them.
   */
  async run<T>(handler: Handler, work: () => T | Promise<T>): Promise<T> {
    const { isWrite, receiptId } = handler;
    this.#running.add(handler);
    this.#pace.beginLive();
    if (receiptId !== undefined) this.#byReceipt.set(receiptId, handler);
    try {
      try {
        return await work();
      } finally {
        if (isWrite) await this.#tail?.pull().catch(this.#onUnseenWrites);
        if (receiptId !== undefined && this.#strays.has(receiptId)) await this.#reject(receiptId);
      }
    } finally {
      this.#running.delete(handler);
      this.#pace.endLive();
      if (receiptId !== undefined) this.#byReceipt.delete(receiptId);
    }
  }

  /**
   * As `run`, for one write of the store, which may outlast its handler. The writes of one batch
   * have the same `synced`, which must not reject, and share one wait for the tail.
   */
  track(ranges: readonly KeyRange[], synced: Promise<unknown>): void {
    if (this.#batch?.synced !== synced) {
      const writes: Handler[] = [];
      this.#batch = { synced, writes, seen: this.#releaseAfter(synced, writes) };
    }
    const write = { ranges, isWrite: true, receiptId: undefined, seen: this.#batch.seen };
    this.#batch.writes.push(write);
    this.#running.add(write);
  }

  async #releaseAfter(synced: Promise<unknown>, writes: readonly Handler[]): Promise<void> {
    await synced;
    if (this.#batch?.writes === writes) this.#batch = undefined;
    await this.#tail?.pull().catch(this.#onUnseenWrites);
    for (const write of writes) this.#running.delete(write);
  }

  /** Set while writes to the range are being synced. It never rejects. */
  syncing(range: KeyRange): Promise<unknown> | undefined {
    const writes = [...this.#running].flatMap((one) => (uses(one, range) && one.seen) || []);
    return writes.length === 0 ? undefined : Promise.all(writes);
  }

  /** Tries once more, and never throws: the operation would be forgotten, and could run twice. */
  readonly #onUnseenWrites = async (): Promise<void> => {
    await this.#tail?.pull().catch(() => (this.#hasOtherWriters = true));
  };

  async #reject(receiptId: string): Promise<void> {
    const stray = this.#strays.get(receiptId);
    if (stray === undefined) return;
    // Otherwise a repeat of the operation would be acknowledged from its receipt.
    await this.#tail?.store.apply([stray.undo]);
    this.#strays.delete(receiptId);
    throw StrayWrite.of(stray.key, true);
  }

  #screen(change: LoggedChange): LoggedChange {
    const { entries, namespace, receipt } = change;
    const ranges = receipt && this.#byReceipt.get(receipt.id)?.ranges;
    if (receipt === undefined || ranges === undefined) return change;
    const stray = strayKeyOf(
      entries.map(({ key }) => key),
      ranges,
    );
    if (stray === undefined) return change;
    const undo = { namespace, entries: [], receipt: voidReceipt(receipt) };
    this.#strays.set(receipt.id, { key: stray, undo });
    return { ...change, receipt: undo.receipt };
  }
}

export function strayKeyOf(keys: readonly Bytes[], ranges: readonly KeyRange[]): Bytes | undefined {
  return keys.find((key) => !ranges.some(({ span }) => spanContains(span, key)));
}

function uses({ ranges }: Handler, range: KeyRange): boolean {
  return ranges.some((one) => overlap(one, range));
}
