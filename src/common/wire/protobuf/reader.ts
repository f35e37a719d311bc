/**
 * Reads protobuf's wire format from a buffer. Bytes that are not protobuf throw {@link MALFORMED},
 * which the decoder of the outermost message turns into a value.
 */

import { copyOfBytes, shortAscii } from "../../base/bytes.ts";

export const VARINT = 0;
export const LENGTH_DELIMITED = 2;
const FIXED_64 = 1;
export const FIXED_32 = 5;

/** Up to here a loop is faster than a call into the runtime. */
const SHORT_TEXT_BYTES = 64;

/** Seven bytes hold 49 bits, which a number adds up exactly. */
const SAFE_VARINT_SCALE = 2 ** 49;
const VARINT_BITS_MAX = 70n;
/** A varint that is padded to this size holds any length. */
const LENGTH_BYTES = 5;

/** One instance, because building a stack trace would make garbage expensive to reject. */
export const MALFORMED: Error = new Error("the bytes are not a protobuf message");

export class Reader {
  /** It reads an answer, whose enums may have values of a later release. */
  readonly keepsUnknown: boolean;
  readonly #buffer: Buffer;
  #at = 0;
  /** End of the innermost message that is being read. */
  #end: number;

  constructor(bytes: Uint8Array, keepsUnknown = false) {
    this.keepsUnknown = keepsUnknown;
    this.#buffer = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#end = bytes.length;
  }

  get hasMore(): boolean {
    return this.#at < this.#end;
  }

  get position(): number {
    return this.#at;
  }

  /** A bigint only if the value is not a safe integer. */
  varint(): number | bigint {
    let value = 0;
    for (let scale = 1; scale < SAFE_VARINT_SCALE; scale *= 128) {
      const byte = this.#byte();
      if (byte < 0x80) return value + byte * scale;
      value += (byte - 0x80) * scale;
    }
    let whole = BigInt(value);
    for (let shift = 49n; shift < VARINT_BITS_MAX; shift += 7n) {
      const byte = this.#byte();
      whole = BigInt.asUintN(64, whole | (BigInt(byte & 0x7f) << shift));
      if (byte < 0x80) return whole <= Number.MAX_SAFE_INTEGER ? Number(whole) : whole;
    }
    throw MALFORMED;
  }

  /** The field number times eight, plus the wire type. */
  tag(): number {
    const tag = this.varint();
    if (typeof tag !== "number" || tag < 8 || tag > 0xffff_ffff) throw MALFORMED;
    return tag;
  }

  string(): string {
    const start = this.#take(this.#length());
    const end = this.#at;
    const ascii =
      end - start <= SHORT_TEXT_BYTES ? shortAscii(this.#buffer, start, end) : undefined;
    return ascii ?? this.#buffer.toString("utf8", start, end);
  }

  /** Without a copy. */
  bytes(): Uint8Array {
    const start = this.#take(this.#length());
    return this.#buffer.subarray(start, this.#at);
  }

  copiedBytes(): Uint8Array {
    const start = this.#take(this.#length());
    return copyOfBytes(this.#buffer, start, this.#at);
  }

  /** Enters a nested message or packed list. Read it to its end, then `leave` with the result. */
  enter(): number {
    const outerEnd = this.#end;
    const length = this.#length();
    this.#end = this.#at + length;
    return outerEnd;
  }

  leave(outerEnd: number): void {
    this.#end = outerEnd;
  }

  /** Skips the value of a field that this release does not know. */
  skip(tag: number): void {
    const wireType = tag & 7;
    if (wireType === VARINT) this.varint();
    else if (wireType === LENGTH_DELIMITED) this.#take(this.#length());
    else if (wireType === FIXED_64) this.#take(8);
    else if (wireType === FIXED_32) this.#take(4);
    else throw MALFORMED;
  }

  /** The value of a field as it is on the wire, without a copy. */
  encodedValue(tag: number): Uint8Array {
    const start = this.#at;
    this.skip(tag);
    return this.#buffer.subarray(start, this.#at);
  }

  /**
   * Returns a reader of one nested message that holds the fields of all occurrences of `tag`, which
   * is how protobuf merges them. Call it at the end of the message that began at `start`. A field
   * in `rivals`, the rest of the oneof, discards the occurrences before it.
   */
  merged(start: number, tag: number, rivals: readonly number[]): Reader {
    const whole = Buffer.allocUnsafe(LENGTH_BYTES + this.#end - start);
    let length = 0;
    for (this.#at = start; this.hasMore;) {
      const next = this.tag();
      if (next !== tag) {
        if (rivals.includes(next >>> 3)) length = 0;
        this.skip(next);
        continue;
      }
      const outerEnd = this.enter();
      length += this.#buffer.copy(whole, LENGTH_BYTES + length, this.#at, this.#end);
      // Each occurrence must end where one of its fields ends.
      while (this.hasMore) this.skip(this.tag());
      this.leave(outerEnd);
    }
    for (let at = 0; at < LENGTH_BYTES; at++) {
      whole[at] = ((length >>> (7 * at)) & 0x7f) | (at < LENGTH_BYTES - 1 ? 0x80 : 0);
    }
    return new Reader(whole.subarray(0, LENGTH_BYTES + length), this.keepsUnknown);
  }

  #byte(): number {
    if (this.#at >= this.#end) throw MALFORMED;
    return this.#buffer[this.#at++] ?? 0;
  }

  #length(): number {
    const length = this.varint();
    if (typeof length !== "number" || length > this.#end - this.#at) throw MALFORMED;
    return length;
  }

  /** Returns where the bytes start. */
  #take(length: number): number {
    if (length > this.#end - this.#at) throw MALFORMED;
    this.#at += length;
    return this.#at - length;
  }
}
