/**
 * The stored form of a key's state (decision 0148). Every entry's key begins with the position, the
 * key's length in two bytes, and the key. A tag follows:
 *
 *   0x01, a name     a row: its value
 *   0xff, "alarm"    the alarm: its time in six bytes, `starts` in one, the version that set it
 *   0xff, 0xff       the head: the size of all rows in six bytes, a zero byte, the version
 *
 * UTF-8 never has the byte 0xff, so a store knows an alarm by the end of its key alone. An import
 * writes in key order, so a key that has its head is whole.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import type { Span } from "../../../common/base/span.ts";
import type { RequestContext } from "../../request/context.ts";

const POSITION_BYTES = 8;
const KEY_AT = POSITION_BYTES + 2;
const NUMBER_BYTES = 6;
const VERSION_AT = NUMBER_BYTES + 1;
const HEAD_TAG = Buffer.of(0xff, 0xff);
const ROW_TAG = Buffer.of(1);
const ALARM_TAG = Buffer.from("\xffalarm", "latin1");

/** How the key of an alarm's entry ends, in hex. */
export const ALARM_ENDING: string = ALARM_TAG.toString("hex");

/** The value of a head or of an alarm. */
export interface Stamp {
  /** Bytes in a head, and a time in an alarm. */
  readonly amount: number;
  readonly version: string;
  /** How many owners have started the alarm after another may have died of it (alarms.ts). */
  readonly starts?: number;
}

/** An alarm as a store's index has it. */
export interface IndexedAlarm extends Stamp {
  /** Its place in the index: its time and then its entry's key, both in hex. */
  readonly mark: string;
}

/** The keys of one key's entries. */
export class StateKeys {
  readonly head: Buffer;
  readonly #prefix: Buffer;

  constructor({ keyBytes, position }: Pick<RequestContext, "keyBytes" | "position">) {
    const length = Uint8Array.of(keyBytes.length >> 8, keyBytes.length);
    this.head = Buffer.concat([position, length, keyBytes, HEAD_TAG]);
    this.#prefix = this.head.subarray(0, -HEAD_TAG.length);
  }

  get alarm(): Buffer {
    return Buffer.concat([this.#prefix, ALARM_TAG]);
  }

  /** Has all of the key's entries, and no others. */
  get span(): Span {
    return { startKey: this.#prefix, endKey: Buffer.concat([this.head, Buffer.of(0)]) };
  }

  row(name: string): Buffer {
    return Buffer.concat([this.#prefix, ROW_TAG, Buffer.from(name)]);
  }

  nameOf(rowKey: Bytes): string {
    return Buffer.from(rowKey.subarray(this.#prefix.length + ROW_TAG.length)).toString();
  }
}

export function stampToValue({ amount, starts = 0, version }: Stamp): Buffer {
  const value = Buffer.allocUnsafe(VERSION_AT + version.length);
  value.writeUIntBE(amount, 0, NUMBER_BYTES);
  value.writeUInt8(starts, NUMBER_BYTES);
  value.write(version, VERSION_AT, "latin1");
  return value;
}

export function valueToStamp(value: Buffer | undefined): Stamp | undefined {
  if (value === undefined || value.length <= VERSION_AT) return undefined;
  const version = value.toString("latin1", VERSION_AT);
  return {
    amount: value.readUIntBE(0, NUMBER_BYTES),
    starts: value.readUInt8(NUMBER_BYTES),
    version,
  };
}

/** What the index has for an entry whose key, in hex, has the `ALARM_ENDING`. */
export function indexed(hexKey: string, value: Buffer | undefined): IndexedAlarm | undefined {
  const stamp = valueToStamp(value);
  const time = stamp?.amount.toString(16).padStart(2 * NUMBER_BYTES, "0");
  return stamp && { ...stamp, mark: time + hexKey };
}

/** The key whose alarm has this place in the index. */
export function keyOfMark(mark: string): { readonly key: Bytes; readonly position: Bytes } {
  const stored = Buffer.from(mark.slice(2 * NUMBER_BYTES, -ALARM_ENDING.length), "hex");
  return { key: stored.subarray(KEY_AT), position: stored.subarray(0, POSITION_BYTES) };
}
