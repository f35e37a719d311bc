/**
 * The stored form of a LevelStore. A "name" is a LevelDB key:
 *   value/<namespace>/<key in hex>   a zero byte, then the value
 *   log/<position in 16 digits>      a zero byte, then the change log's record
 *   epoch/<keyspace and span>        a fencing high-water mark, as text
 *   receipt/<namespace>/<key in hex>/<id>   the table's time in ms as a double, then the result
 *   receipt-clock                    the table's time, its horizon and a serial, as three doubles
 *   alarm/<namespace>/<time and key in hex>   that alarm's stored value; see also ALARM_SERIAL
 *   batches                          how many batches were written, as a double
 *   witness/<namespace>/<key in hex> the checksum of that value, for the keyspaces' namespaces
 *   known/<name>                     the damage since which that row was written, as a double
 */

import { type Bytes, bytesToHex } from "../../common/base/bytes.ts";
import { crc32c } from "../../common/base/crc32c.ts";
import type { DataRange, ReceiptName } from "../replication/range-mover.ts";

export interface Bounds {
  readonly gte: string;
  readonly lt: string;
}

/** No flipped bit turns it into the first byte of a bare row. */
const SEALED = 0x81;
const SEAL_BYTES = 5;
const COUNT_BYTES = 8;
const SHORT_KEY_BYTES = 64;

export const ALL_BOUNDS: Bounds = { gte: "", lt: "~" };
/** The values of all keyspaces. The library's own namespaces begin with "#", and come before. */
export const USER_BOUNDS: Bounds = { gte: "value/$", lt: "value0" };
export const WITNESS_BOUNDS: Bounds = { gte: "witness/", lt: "witness0" };
export const ALARM_BOUNDS: Bounds = { gte: "alarm/", lt: "alarm0" };
/** The damage since which the index of alarms was made, as a double. */
export const ALARM_SERIAL = "alarm-serial";
export const BATCH_COUNT = "batches";
export const LOG_BOUNDS: Bounds = { gte: "log/", lt: "log0" };
export const EPOCH_BOUNDS: Bounds = { gte: "epoch/", lt: "epoch0" };
export const RECEIPT_BOUNDS: Bounds = { gte: "receipt/", lt: "receipt0" };
export const RECEIPT_CLOCK = "receipt-clock";

export function boundsOverlap(a: Bounds, b: Bounds): boolean {
  return a.gte < b.lt && b.gte < a.lt;
}

export function valueName(namespace: string, key: Bytes): string {
  return `value/${namespace}/${hexOf(key)}`;
}

/** For a short key, the copy and the native call cost more than the conversion. */
function hexOf(key: Bytes): string {
  return key.length <= SHORT_KEY_BYTES ? bytesToHex(key) : Buffer.from(key).toString("hex");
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
  return `receipt/${namespace}/${hexOf(key)}/${id}`;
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

export function alarmName(namespace: string, mark: string): string {
  return `alarm/${namespace}/${mark}`;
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

export function isUserName(name: string): boolean {
  return name >= USER_BOUNDS.gte && name < USER_BOUNDS.lt;
}

/** It also maps the bounds of values to those of their witnesses. */
export function witnessName(name: string): string {
  return `witness${name.slice("value".length)}`;
}

export function nameOfWitness(witness: string): string {
  return `value${witness.slice("witness".length)}`;
}

/** undefined: the row is bare. */
export function checksumIn(stored: Buffer): Buffer | undefined {
  return stored[0] === SEALED ? stored.subarray(1, SEAL_BYTES) : undefined;
}

export function knownName(name: string): string {
  return `known/${name}`;
}

export function countToRow(count: number): Buffer {
  const row = Buffer.allocUnsafe(COUNT_BYTES);
  row.writeDoubleBE(count);
  return row;
}

export function rowToCount(row: Buffer | undefined): number {
  return row?.length === COUNT_BYTES ? row.readDoubleBE() : 0;
}

/**
 * Every row is stored behind one fixed byte and a CRC-32C of its name and contents. Release 0.3.0
 * stored rows bare, and the demo nodes before it used base64, which never begins with a zero byte.
 * All forms are read, so there is no migration that a crash could interrupt.
 */
export function seal(name: string, row: Bytes): Buffer {
  const stored = Buffer.allocUnsafe(SEAL_BYTES + row.length);
  stored[0] = SEALED;
  stored.writeUInt32BE(checksumOf(name, row), 1);
  stored.set(row, SEAL_BYTES);
  return stored;
}

/** undefined: the row is rotten. */
export function unseal(name: string, stored: Buffer): Buffer | undefined {
  const [first = 0] = stored;
  if (first === 0 || (first >= 0x20 && first < 0x7f)) return stored;
  if (first !== SEALED || stored.length < SEAL_BYTES) return undefined;
  const row = stored.subarray(SEAL_BYTES);
  return stored.readUInt32BE(1) === checksumOf(name, row) ? row : undefined;
}

/** The name's hash starts the CRC, which spares a copy of the name for each row. */
function checksumOf(name: string, row: Bytes): number {
  return crc32c(row, hashOf(name));
}

/** FNV-1a, over UTF-16 code units. */
export function hashOf(name: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x1000193);
  return hash;
}
