/**
 * Reads the keys of tuple.ts. Total: any bytes give a tuple, or what is wrong with them. Integers
 * in a longer form than they need are read, too, as some of FoundationDB's bindings write such.
 */

import { type Bytes, bytesToUtf8 } from "../../base/bytes.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import {
  CODE,
  DEPTH_MAX,
  END,
  ESCAPE,
  FIXED_BYTES,
  flipFraction,
  type Tuple,
  type TupleElement,
} from "./tuple.ts";

/**
 * Decodes a key. Safe integers become numbers, and others bigints. Bytes are copied from the key.
 */
export function keyToTuple(key: Bytes): Result<Tuple, string> {
  try {
    return ok(new TupleReader(key).all());
  } catch (error) {
    if (error instanceof Malformed) return failed(`the key is no tuple: ${error.message}`);
    throw error;
  }
}

/** The bytes of a key's first elements. undefined: it does not begin with so many. */
export function tuplePrefix(key: Bytes, count: number): Bytes | undefined {
  try {
    return new TupleReader(key).prefix(count);
  } catch (error) {
    if (error instanceof Malformed) return undefined;
    throw error;
  }
}

class Malformed extends Error {}

class TupleReader {
  readonly #key: Bytes;
  #at = 0;

  constructor(key: Bytes) {
    this.#key = key;
  }

  all(): Tuple {
    const tuple: TupleElement[] = [];
    while (this.#at < this.#key.length) tuple.push(this.#element(this.#byte(), 0));
    return tuple;
  }

  prefix(count: number): Bytes {
    for (let read = 0; read < count; read++) this.#element(this.#byte(), 0);
    return this.#key.subarray(0, this.#at);
  }

  #element(code: number, depth: number): TupleElement {
    if (code >= CODE.longNegative && code <= CODE.longPositive) return this.#integer(code);
    switch (code) {
      case CODE.null:
        return null;
      case CODE.bytes:
        return Uint8Array.from(this.#untilEnd());
      case CODE.string:
        return this.#string();
      case CODE.nested:
        if (depth === DEPTH_MAX) throw new Malformed(`it is nested more than ${DEPTH_MAX} deep`);
        return Array.from(this.#untilEnd(), (inner) => this.#element(inner, depth + 1));
      case CODE.float:
        return { kind: "float", value: this.#fraction(FIXED_BYTES.float).getFloat32(0) };
      case CODE.double:
        return { kind: "double", value: this.#fraction(FIXED_BYTES.double).getFloat64(0) };
      case CODE.false:
        return false;
      case CODE.true:
        return true;
      case CODE.uuid:
        return { kind: "uuid", bytes: this.#take(FIXED_BYTES.uuid) };
      case CODE.versionstamp:
        return { kind: "versionstamp", bytes: this.#take(FIXED_BYTES.versionstamp) };
    }
    throw new Malformed(`0x${code.toString(16)} at offset ${this.#at - 1} is no known type`);
  }

  #integer(code: number): number | bigint {
    const isNegative = code < CODE.zero;
    const flip = isNegative ? 0xff : 0;
    const isLong = code === CODE.longNegative || code === CODE.longPositive;
    const digits = this.#take(isLong ? this.#byte() ^ flip : Math.abs(code - CODE.zero));
    const size = digits.reduce((sum, digit) => (sum << 8n) | BigInt(digit ^ flip), 0n);
    const value = isNegative ? -size : size;
    return size <= Number.MAX_SAFE_INTEGER ? Number(value) : value;
  }

  #string(): string {
    const text = bytesToUtf8(Uint8Array.from(this.#untilEnd()));
    if (text === undefined) throw new Malformed(`the string before offset ${this.#at} is no UTF-8`);
    return text;
  }

  #fraction(length: number): DataView {
    const bytes = this.#take(length);
    return new DataView(flipFraction(bytes, (bytes[0] as number) < 0x80).buffer);
  }

  /** Each next byte, up to an END that is not escaped. The caller may read on in between. */
  *#untilEnd(): Generator<number> {
    for (;;) {
      const byte = this.#byte();
      if (byte === END) {
        if (this.#key[this.#at] !== ESCAPE) return;
        this.#at++;
      }
      yield byte;
    }
  }

  #take(length: number): Bytes {
    return Uint8Array.from({ length }, () => this.#byte());
  }

  #byte(): number {
    const byte = this.#key[this.#at++];
    if (byte === undefined) throw new Malformed("it ends within an element");
    return byte;
  }
}
