/**
 * The stored form of a LevelStore. A "name" is a LevelDB key:
 *
 *   value/<namespace>/<key in hex>   a zero byte, then the value
 *   log/<position in 16 digits>      a zero byte, then the change log's record
 *   epoch/<keyspace and span>        a fencing high-water mark, as text
 *
 * The demo nodes of 0.1.0 and 0.2.0 used the same names with base64, which never begins with a zero
 * byte. Both forms are read, so there is no migration that a crash could interrupt.
 */

import type { Bytes } from "../base/bytes.ts";
import type { DataRange } from "../mover/range-mover.ts";

export interface Bounds {
  readonly gte: string;
  readonly lt: string;
}

export const LOG_BOUNDS: Bounds = { gte: "log/", lt: "log0" };
export const EPOCH_BOUNDS: Bounds = { gte: "epoch/", lt: "epoch0" };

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
