/**
 * Tuples as keys whose byte order is the tuples' order, in the encoding of FoundationDB's tuple
 * layer (design/tuple.md of that project): its standard types, long integers and versionstamps.
 */

import { type Bytes, concatBytes, utf8ToBytes } from "../../base/bytes.ts";
import type { Span } from "../../base/span.ts";

/** Ordered element by element, a prefix first. */
export type Tuple = readonly TupleElement[];

/**
 * Elements of different types sort in the order listed here. Strings sort by code point. A number
 * must be a safe integer, and encodes like the equal bigint, which may have up to 255 bytes.
 * Fractions must be tagged as float or double; a float is rounded to 32 bits. A uuid has 16 bytes,
 * a versionstamp 12.
 */
export type TupleElement =
  | null
  | Bytes
  | string
  | Tuple
  | number
  | bigint
  | { readonly kind: "float" | "double"; readonly value: number }
  | boolean
  | { readonly kind: "uuid" | "versionstamp"; readonly bytes: Bytes };

/** An element's first byte. Integers of 1 to 8 bytes have `zero`, less or plus their length. */
export const CODE = {
  null: 0x00,
  bytes: 0x01,
  string: 0x02,
  nested: 0x05,
  longNegative: 0x0b,
  zero: 0x14,
  longPositive: 0x1d,
  float: 0x20,
  double: 0x21,
  false: 0x26,
  true: 0x27,
  uuid: 0x30,
  versionstamp: 0x33,
} as const;

export const FIXED_BYTES = { float: 4, double: 8, uuid: 16, versionstamp: 12 } as const;
/** Ends a string or a nested tuple, unless ESCAPE follows, with which no element begins. */
export const END = 0x00;
export const ESCAPE = 0xff;
/** So that no key overflows its reader's stack. */
export const DEPTH_MAX = 100;

/**
 * Throws a RangeError for an element outside the bounds of {@link TupleElement}, for NaN, for half
 * of a surrogate pair, and for tuples nested more than 100 deep.
 */
export function tupleToKey(tuple: Tuple): Bytes {
  return Uint8Array.from(tuple.flatMap((element) => encode(element, 0)));
}

/** The keys of this tuple and of all that begin with its elements. Throws as `tupleToKey`. */
export function tupleSpan(prefix: Tuple): Span {
  const startKey = tupleToKey(prefix);
  return { startKey, endKey: concatBytes(startKey, Uint8Array.of(ESCAPE)) };
}

function encode(element: TupleElement, depth: number): number[] {
  if (element === null) return depth === 0 ? [CODE.null] : [CODE.null, ESCAPE];
  if (typeof element === "boolean") return [element ? CODE.true : CODE.false];
  if (typeof element === "number" || typeof element === "bigint") return encodeInteger(element);
  if (element instanceof Uint8Array) return encodeEscaped(CODE.bytes, element);
  if (typeof element === "string") {
    if (/\p{Cs}/u.test(element)) throw unfit("half of a surrogate pair; give it as bytes");
    return encodeEscaped(CODE.string, utf8ToBytes(element));
  }
  if ("value" in element) return encodeFraction(element.kind, element.value);
  if ("bytes" in element) {
    const { kind, bytes } = element;
    if (bytes.length === FIXED_BYTES[kind]) return [CODE[kind], ...bytes];
    throw unfit(`a ${kind} of ${bytes.length} bytes; give ${FIXED_BYTES[kind]}`);
  }
  if (depth === DEPTH_MAX) throw unfit(`tuples more than ${DEPTH_MAX} deep; flatten it`);
  return [CODE.nested, ...element.flatMap((inner) => encode(inner, depth + 1)), END];
}

function encodeInteger(value: number | bigint): number[] {
  if (typeof value === "number" && !Number.isSafeInteger(value)) {
    throw unfit(`${value} as an integer; give a bigint, or {kind: "double", value}`);
  }
  const isNegative = value < 0;
  const flip = isNegative ? 0xff : 0;
  const digits: number[] = [];
  for (let rest = isNegative ? -BigInt(value) : BigInt(value); rest > 0n; rest >>= 8n) {
    if (digits.length === 255) throw unfit("an integer of more than 255 bytes; give it as bytes");
    digits.unshift(Number(rest & 0xffn) ^ flip);
  }
  const { length } = digits;
  if (length <= 8) return [CODE.zero + (isNegative ? -length : length), ...digits];
  return [isNegative ? CODE.longNegative : CODE.longPositive, length ^ flip, ...digits];
}

function encodeEscaped(code: number, bytes: Bytes): number[] {
  const encoded = [code];
  for (const byte of bytes) {
    encoded.push(byte);
    if (byte === END) encoded.push(ESCAPE);
  }
  encoded.push(END);
  return encoded;
}

function encodeFraction(kind: "float" | "double", value: number): number[] {
  if (Number.isNaN(value)) throw unfit("NaN, whose bits differ between machines; give null");
  const bytes = new Uint8Array(FIXED_BYTES[kind]);
  const view = new DataView(bytes.buffer);
  if (kind === "float") view.setFloat32(0, value);
  else view.setFloat64(0, value);
  return [CODE[kind], ...flipFraction(bytes, view.getInt8(0) < 0)];
}

/** From IEEE 754 to bytes in numeric order, and back: all bits if negative, else the sign. */
export function flipFraction(bytes: Bytes, isNegative: boolean): Bytes {
  return Uint8Array.from(bytes, (byte, at) => byte ^ (isNegative ? 0xff : at === 0 ? 0x80 : 0));
}

function unfit(what: string): RangeError {
  return new RangeError(`a tuple cannot hold ${what}`);
}
