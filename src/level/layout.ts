/**
 * The stored form of a LevelStore. A "name" is a LevelDB key:
 *
 *   value/<namespace>/<key in hex>   a zero byte, then the value
 *   log/<position in 16 digits>      a zero byte, then the change log's record
 *   epoch/<keyspace and span>        a fencing high-water mark, as text
 *   receipt/<namespace>/<key in hex>/<id>   the table's time in ms as a double, then the result
 *   receipt-clock                    the table's time and its horizon, as two doubles
 *
 * The demo nodes of 0.1.0 and 0.2.0 used the same names with base64, which never begins with a zero
 * byte. Both forms are read, so there is no migration that a crash could interrupt.
 */

import type { Bytes } from "../base/bytes.ts";
import type { DataRange, ReceiptName } from "../mover/range-mover.ts";

export interface Bounds {
  readonly gte: string;
  readonly lt: string;
}

export const LOG_BOUNDS: Bounds = { gte: "log/", lt: "log0" };
export const EPOCH_BOUNDS: Bounds = { gte: "epoch/", lt: "epoch0" };
export const RECEIPT_BOUNDS: Bounds = { gte: "receipt/", lt: "receipt0" };
export const RECEIPT_CLOCK = "receipt-clock";

export function valueName(namespace: string, key: Bytes): string {
  return `value/${namespace}/${Buffer.from(key).toString("hex")}`;
}

export function nameToKey(name: string): Buffer {
  return Buffer.from(name.slice(name.lastIndexOf("/") + 1), "hex");
}

export function boundsOf({ namespace, span }: DataRange): Bounds {
  const lt = span.endKey === undefined ? `value/${namespace}0` : valueName(namespace, span.endKey);
  return { gte: valueName(namespace, span.startKey), lt };
}

/** "/" sorts before every hex digit, so the names are in the order of their keys. */
export function receiptName(namespace: string, { id, key }: ReceiptName): string {
  return `receipt/${namespace}/${Buffer.from(key).toString("hex")}/${id}`;
}

export function nameToReceipt(name: string): ReceiptName {
  const keyAt = name.indexOf("/", RECEIPT_BOUNDS.gte.length) + 1;
  const idAt = name.indexOf("/", keyAt) + 1;
  return { id: name.slice(idAt), key: Buffer.from(name.slice(keyAt, idAt - 1), "hex") };
}

export function receiptBoundsOf({ namespace, span: { endKey, startKey } }: DataRange): Bounds {
  const firstOf = (key: Bytes): string => receiptName(namespace, { id: "", key });
  return { gte: firstOf(startKey), lt: endKey ? firstOf(endKey) : `receipt/${namespace}0` };
}

export function logName(position: number): string {
  return `log/${String(position).padStart(16, "0")}`;
}

export function toStored(bytes: Bytes): Buffer {
  const stored = Buffer.allocUnsafe(1 + bytes.length);
  stored[0] = 0;
  stored.set(bytes, 1);
  return stored;
}

export function fromStored(stored: Buffer): Buffer {
  return stored[0] === 0 ? stored.subarray(1) : Buffer.from(stored.toString("latin1"), "base64");
}
