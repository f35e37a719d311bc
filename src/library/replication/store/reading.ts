/**
 * Ways to read a RangeMover that owners and replicas share.
 */

import { createHash } from "node:crypto";
import { type Bytes, compareBytes, concatBytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { compareEndKeys, type Span } from "../../../common/base/span.ts";
import type { DataRange, Entry, RangeMover, Receipt } from "../range-mover.ts";

export const PAGE_BYTES: number = 1024 * 1024;
const DIGEST_BYTES = 16;
const SHORT_RESULT_BYTES = 256;

export async function* pagesOf(
  store: RangeMover,
  { namespace, span }: DataRange,
): AsyncGenerator<readonly Entry[]> {
  for (let startKey: Bytes | undefined = span.startKey; startKey !== undefined;) {
    const rest: Span = { startKey, endKey: span.endKey };
    const page = await store.snapshot({ namespace, span: rest }, PAGE_BYTES);
    yield page.entries;
    startKey = remainingKey(page.nextKey, span);
  }
}

export async function isEmpty(store: RangeMover, { namespace, span }: DataRange): Promise<boolean> {
  return (await store.snapshot({ namespace, span }, 1)).entries.length === 0;
}

/** A key that the store does not have is returned as a deletion. */
export async function entryOf(store: RangeMover, namespace: string, key: Bytes): Promise<Entry> {
  const span = { startKey: key, endKey: concatBytes(key, Uint8Array.of(0)) };
  return (await store.snapshot({ namespace, span }, 1)).entries[0] ?? { key, value: undefined };
}

export interface StoredKey {
  readonly namespace: string;
  readonly key: Bytes;
}

/** The latest receipt with this id and one of these keys, in the log or else in the table. */
export async function findReceipt(
  store: RangeMover,
  id: string,
  keys: readonly StoredKey[],
): Promise<Receipt | undefined> {
  const [logged, table] = [await store.receipt(id), store.receiptTable];
  if (logged !== undefined || table === undefined) return logged;
  const reads = keys.map(({ key, namespace }) => table.get(namespace, { id, key }));
  return reads.length === 1 ? await reads[0] : (await Promise.all(reads)).find(Boolean);
}

/** Stands for a receipt's result in a comparison. */
export function shortResult({ result }: Receipt): Bytes {
  return result.length <= SHORT_RESULT_BYTES
    ? result
    : digestOf([{ key: result, value: undefined }]);
}

export interface ReceiptPage {
  readonly receipts: readonly Receipt[];
  /** The position to go on from. undefined: this is the last page. */
  readonly next: number | undefined;
}

export async function receiptsAfter(
  store: RangeMover,
  { namespace, span }: DataRange,
  after: number,
): Promise<ReceiptPage> {
  const page = await store.changes({ namespace, span }, after, PAGE_BYTES);
  const receipts = page.changes.flatMap(({ receipt }) => receipt ?? []);
  return { receipts, next: page.backlogBytes > 0 ? page.position : undefined };
}

/** Where reading goes on within the span. undefined: the key lies beyond it. */
export function remainingKey(key: Bytes | undefined, span: Span): Bytes | undefined {
  if (key === undefined || compareEndKeys(key, span.endKey) >= 0) return undefined;
  return compareBytes(key, span.startKey) < 0 ? span.startKey : key;
}

export function digestOf(entries: readonly Entry[]): Bytes {
  const hash = createHash("sha256");
  for (const { key, value = EMPTY_BYTES } of entries) {
    hash.update(`${key.length},${value.length},`).update(key).update(value);
  }
  return hash.digest().subarray(0, DIGEST_BYTES);
}
