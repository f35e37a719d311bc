/**
 * What a store implements so that its ranges can be moved and replicated. The store sees ordered
 * keys, values and a log of its own writes. It knows nothing of nodes, epochs or the network.
 */

import { type Bytes, EMPTY_BYTES } from "../../common/base/bytes.ts";
import type { Span } from "../../common/base/span.ts";

/** Some keys of one namespace. Namespaces share nothing. */
export interface DataRange {
  /**
   * The keyspace's name, with a suffix if a deleted keyspace had the same name. The library keeps
   * its own records in namespaces that begin with "#". Never contains "/".
   */
  readonly namespace: string;
  readonly span: Span;
}

/** A stored key and its value. */
export interface Entry {
  /** Compared bytewise with spans. In a hash keyspace it must begin with the key's position. */
  readonly key: Bytes;
  /** undefined: the key is deleted. */
  readonly value: Bytes | undefined;
}

/** Proof that an operation was applied, with its result. `receiptOf` makes one. */
export interface Receipt {
  readonly id: string;
  /** The receipt belongs to the range that contains this key. */
  readonly key: Bytes;
  readonly result: Bytes;
  /** Set if it comes from a `ReceiptTable`: how long it has been in one, in whole ms. */
  readonly ageMs?: number | undefined;
}

/**
 * The receipts that have left a store's log. One enters in the same atomic step in which it leaves,
 * and one with an empty result deletes its namesake. `apply` should put a receipt with an `ageMs`
 * here directly, unless the log has its id, and `drop` must clear the range here too.
 */
export interface ReceiptTable {
  /** The library asks only if the log has no receipt with this id. */
  get(namespace: string, name: Pick<Receipt, "id" | "key">): Promise<Receipt | undefined>;
  /**
   * The range's receipts after a given one, by key and then by id. Where the log has a later
   * receipt with the same id, that one takes its place. An empty page is the last.
   */
  page(
    range: DataRange,
    after: Pick<Receipt, "id" | "key"> | undefined,
    maxBytes: number,
  ): Promise<Receipt[]>;
  /** Every receipt that has expired is at least this old, in ms. It may be Infinity. */
  reachMs(): number;
}

/** One atomic write. Entries hold whole values, so applying one twice does no harm. */
export interface Change {
  readonly namespace: string;
  readonly entries: readonly Entry[];
  readonly receipt?: Receipt | undefined;
}

/** A change with its position in the store's log. */
export interface LoggedChange extends Change {
  /** From one counter for the whole store, which starts above 0 and never goes back. */
  readonly position: number;
}

/** One page of `RangeMover.snapshot`. */
export interface SnapshotPage {
  /** In key order. */
  readonly entries: readonly Entry[];
  /** Where the next page starts, above every key of this one. undefined: this is the last page. */
  readonly nextKey: Bytes | undefined;
}

/** One page of `RangeMover.changes`. */
export interface ChangePage {
  /** In log order, without the entries and receipts that lie outside the range. */
  readonly changes: readonly LoggedChange[];
  /** How far the log was read. On the last page, this is the store's latest position. */
  readonly position: number;
  /** Roughly how much is left for this range. It is 0 on the last page and on no other. */
  readonly backlogBytes: number;
  /** The log no longer reaches back to the given position, so the page starts later. */
  readonly isTruncated: boolean;
}

/**
 * What a store that checks its data has found damaged. It remembers that across restarts, until the
 * range is dropped or forgotten. Reads of data that may be lost must reject.
 */
export interface StoreDamage {
  /**
   * undefined: the range is sound. Without `isLost` its entries can be read, but its part of the
   * log or the library's namespaces has suffered. The library asks before every write.
   */
  in(range: DataRange): { readonly isLost: boolean; readonly what: string } | undefined;
  /**
   * Lets the range be read as it is, because the library is about to correct it from another copy.
   * With `isEmptyOnly`, it does so only if the store has no entry there.
   */
  forget(range: DataRange, isEmptyOnly: boolean): Promise<void>;
}

/**
 * A store whose data the library copies. `changes` must have every write that a handler has made or
 * could have read, and none that is not durable. `checkRangeMover` of `cadastre/testing` tests an
 * implementation. A page has about `maxBytes`, and at least one item if any is left.
 */
export interface RangeMover {
  /** The first entries of the range. Pages need not be consistent with each other. */
  snapshot(range: DataRange, maxBytes: number): Promise<SnapshotPage>;
  /**
   * The logged changes after a position, which may lie beyond the end of the log. This is called
   * after requests, for all keys of a namespace, so keep the recent log in memory.
   */
  changes(range: DataRange, after: number, maxBytes: number): Promise<ChangePage>;
  /**
   * Writes the changes in order, all or none, and resolves when they are durable. Their receipts
   * must enter the log. Their entries should not, or a large copy would push everything else out.
   */
  apply(changes: readonly Change[]): Promise<void>;
  /** Durably deletes the range's entries and receipts. It is repeated after a crash. */
  drop(range: DataRange): Promise<void>;
  /** The latest receipt with this id, for as long as it is in the log. */
  receipt(id: string): Promise<Receipt | undefined>;
  /** Without it, a receipt lasts only until other writes have pushed it out of the log. */
  readonly receiptTable?: ReceiptTable | undefined;
  /** Without it, the library trusts whatever the store returns. */
  readonly damage?: StoreDamage | undefined;
  /** An estimate of the range's size, for the progress of a move and for splits by size. */
  sizeBytes?(range: DataRange): Promise<number>;
  /**
   * How many more bytes the store's disk can take. The node then accepts a new copy only if a
   * reserve stays free, and reports a low disk. It asks every two seconds and before each page of a
   * copy. While this rejects or takes over a second, the node accepts every copy.
   *
   * @example
   * async freeBytes() {
   *   const { bavail, frsize } = await statfs(this.dir);
   *   return bavail * frsize;
   * }
   */
  freeBytes?(): Promise<number>;
}

/** A span of one keyspace. */
export interface KeyRange {
  readonly keyspace: string;
  readonly span: Span;
}

/** A store that copies its data by itself. The library only asks it to confirm a position. */
export interface SelfReplicatingStore {
  /** At the owner: a position that covers every write to the range so far. */
  position(range: KeyRange): Promise<number>;
  /**
   * At the node that receives the range: starts copying from `fromNodeId` if necessary, and returns
   * whether everything up to the position is durable here. It is asked again until it says yes.
   */
  hasReached(range: KeyRange, position: number, fromNodeId: string): Promise<boolean>;
  /** Durably deletes this node's copy. It is repeated after a crash. */
  drop(range: KeyRange): Promise<void>;
}

/** The namespace of a range, or of a request's context. */
export function namespaceOf(range: {
  readonly keyspace: string;
  readonly epochFloor?: number | undefined;
}): string {
  const { epochFloor = 0, keyspace } = range;
  return epochFloor === 0 ? keyspace : `${keyspace}@${epochFloor}`;
}

export function isRangeMover(store: RangeMover | SelfReplicatingStore): store is RangeMover {
  return "snapshot" in store;
}

export type ReceiptName = Pick<Receipt, "id" | "key">;

/** A store cannot delete one receipt, so a later one without a result takes it back. */
export function voidReceipt({ id, key }: ReceiptName): Receipt {
  return { id, key, result: EMPTY_BYTES };
}

export function isVoid(receipt: Receipt | undefined): boolean {
  return receipt === undefined || receipt.result.length === 0;
}

/** What an entry or a receipt costs beside its keys and values, roughly. */
const ITEM_BYTES = 8;

export function entryBytes({ key, value }: Entry): number {
  return ITEM_BYTES + key.length + (value?.length ?? 0);
}

export function changeBytes({ entries, receipt }: Change): number {
  const ofEntries = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
  if (receipt === undefined) return ofEntries;
  return ofEntries + receipt.id.length + entryBytes({ key: receipt.key, value: receipt.result });
}

export function bytesOf(changes: readonly Change[]): number {
  return changes.reduce((sum, change) => sum + changeBytes(change), 0);
}
