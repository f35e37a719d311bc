/**
 * Binary codecs, composed: each type's form is declared once and both written and read by it.
 *
 * Unsigned integers are varints of at most 53 bits; strings and byte strings are prefixed by their
 * length. Reading is total: `decode` answers an error for any bytes that are not exactly one value.
 * The forms are stored and sent, so a changed declaration needs a new version (golden tests).
 */

import { assert, InvariantError } from "./assert.ts";
import { type Bytes, bytesToUtf8, copyOfBytes, shortAscii, utf8ToBytes } from "./bytes.ts";
import { compile } from "./compile.ts";
import { failed, ok, type Result } from "./result.ts";

export interface Codec<T> {
  write(writer: ByteWriter, value: T): void;
  /** Throws {@link DecodeError}; only `decode` calls it from outside. */
  read(reader: ByteReader): T;
}

/** Bytes that are not a value of the expected type. Never leaves this module. */
class DecodeError extends Error {
  override readonly name = "DecodeError";
}

/** In place of an assertion, whose words would be put together for every value that is written. */
function broken(whatMustHold: string, value: number | string): never {
  throw new InvariantError(`${whatMustHold}: ${value}`);
}

/** Kept between calls, because growing a new buffer takes longer than encoding most values. */
let spareWriter: ByteWriter | undefined;
const SPARE_BYTES_MAX: number = 64 * 1024;

export function encode<T>(codec: Codec<T>, value: T): Bytes {
  const writer = spareWriter ?? new ByteWriter();
  spareWriter = undefined;
  codec.write(writer, value);
  const bytes = writer.finish();
  writer.clear();
  if (bytes.length <= SPARE_BYTES_MAX) spareWriter = writer;
  return bytes;
}

/** The value, or why the bytes are not exactly one. */
export function decode<T>(codec: Codec<T>, bytes: Bytes | ByteReader): Result<T, string> {
  const reader = bytes instanceof ByteReader ? bytes : new ByteReader(bytes);
  try {
    const value = codec.read(reader);
    if (reader.remaining > 0) return failed(`${reader.remaining} bytes are left over`);
    return ok(value);
  } catch (error) {
    if (error instanceof DecodeError) return failed(error.message);
    throw error;
  }
}

/** A text below it has a length of one byte, whatever it holds in ASCII. */
const SHORT_TEXT = 0x80;

/** V8 keeps so much in its own heap; to allocate more takes longer than to write most values. */
const FIRST_BUFFER_BYTES = 64;
const GROWN_BUFFER_BYTES_MIN = 256;

export class ByteWriter {
  #buffer = new Uint8Array(FIRST_BUFFER_BYTES);
  #length = 0;

  byte(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#length++] = value;
  }

  uint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) broken("an encoded number is in bounds", value);
    this.#reserve(8);
    let rest = value;
    while (rest >= 0x80) {
      this.#buffer[this.#length++] = (rest & 0x7f) | 0x80;
      rest = rest < 2 ** 31 ? rest >> 7 : Math.floor(rest / 0x80);
    }
    this.#buffer[this.#length++] = rest;
  }

  bytes(value: Bytes): void {
    this.uint(value.length);
    this.#reserve(value.length);
    this.#buffer.set(value, this.#length);
    this.#length += value.length;
  }

  /** Writes what another writer has, as {@link bytes} does, and clears that one. */
  bytesFrom(other: ByteWriter): void {
    const length = other.#length;
    this.uint(length);
    this.#reserve(length);
    const [from, to, start] = [other.#buffer, this.#buffer, this.#length];
    if (length > GROWN_BUFFER_BYTES_MIN) to.set(from.subarray(0, length), start);
    else for (let at = 0; at < length; at++) to[start + at] = from[at] as number;
    this.#length += length;
    other.clear();
  }

  /** UTF-8, prefixed by its length in bytes. */
  text(value: string): void {
    // Short names of ASCII are most of what is written: they need no encoder and no copy.
    if (value.length >= SHORT_TEXT) return this.bytes(utf8ToBytes(value));
    this.#reserve(value.length + 1);
    const start = this.#length + 1;
    for (let i = 0; i < value.length; i++) {
      const unit = value.charCodeAt(i);
      if (unit >= 0x80) return this.bytes(utf8ToBytes(value));
      this.#buffer[start + i] = unit;
    }
    this.#buffer[this.#length] = value.length;
    this.#length = start + value.length;
  }

  /** Bytes written and not taken. */
  get length(): number {
    return this.#length;
  }

  finish(): Bytes {
    return this.#buffer.slice(0, this.#length);
  }

  /** What was written and not taken, without a copy: valid until the next call. */
  view(): Bytes {
    return this.#buffer.subarray(0, this.#length);
  }

  clear(): void {
    this.#length = 0;
  }

  /** Takes the first bytes, at most `count`, and keeps the others. */
  takeFront(count: number): Bytes {
    const taken = this.#buffer.slice(0, Math.min(count, this.#length));
    this.#buffer.copyWithin(0, taken.length, this.#length);
    this.#length -= taken.length;
    return taken;
  }

  #reserve(count: number): void {
    if (this.#length + count <= this.#buffer.length) return;
    const doubled = Math.max(this.#buffer.length * 2, GROWN_BUFFER_BYTES_MIN);
    const larger = new Uint8Array(Math.max(doubled, this.#length + count));
    larger.set(this.#buffer);
    this.#buffer = larger;
  }
}

export class ByteReader {
  readonly #bytes: Bytes;
  readonly #end: number;
  #at: number;

  /** Reading a part this way is faster than making a view of it. */
  constructor(bytes: Bytes, start = 0, end: number = bytes.length) {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  get remaining(): number {
    return this.#end - this.#at;
  }

  byte(): number {
    if (this.#at >= this.#end) throw new DecodeError("the bytes end too early");
    return this.#bytes[this.#at++] as number;
  }

  uint(): number {
    const first = this.byte();
    if (first < 0x80) return first;
    let value = first & 0x7f;
    let factor = 0x80;
    for (let count = 1; count < 8; count++) {
      const byte = this.byte();
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) throw new DecodeError("a number is above 2^53 - 1");
        if (byte === 0) throw new DecodeError("a number has a needless zero byte");
        return value;
      }
      factor *= 0x80;
    }
    throw new DecodeError("a number is longer than 53 bits");
  }

  /** A copy: what is decoded outlives the buffer that it came in. */
  bytes(): Bytes {
    const start = this.#skipBytes();
    return copyOfBytes(this.#bytes, start, this.#at);
  }

  text(): string {
    const start = this.#skipBytes();
    const end = this.#at;
    const ascii = end - start < SHORT_TEXT ? shortAscii(this.#bytes, start, end) : undefined;
    const value = ascii ?? bytesToUtf8(this.#bytes.subarray(start, end));
    if (value === undefined) throw new DecodeError("a text is not UTF-8");
    return value;
  }

  /** Reads a length, passes over so many bytes, and returns where they start. */
  #skipBytes(): number {
    const length = this.uint();
    if (length > this.remaining) throw new DecodeError("a byte string ends too early");
    this.#at += length;
    return this.#at - length;
  }
}

export const uint: Codec<number> = {
  write: (writer, value) => writer.uint(value),
  read: (reader) => reader.uint(),
};

/** An unsigned integer under a brand. */
export function brandedUint<T extends number>(): Codec<T> {
  return uint as unknown as Codec<T>;
}

export const bool: Codec<boolean> = {
  write: (writer, value) => writer.byte(value ? 1 : 0),
  read: (reader) => {
    const byte = reader.byte();
    if (byte > 1) throw new DecodeError("a boolean is neither 0 nor 1");
    return byte === 1;
  },
};

export const byteString: Codec<Bytes> = {
  write: (writer, value) => writer.bytes(value),
  read: (reader) => reader.bytes(),
};

export const text: Codec<string> = {
  write: (writer, value) => writer.text(value),
  read: (reader) => reader.text(),
};

export function optional<T>(inner: Codec<T>): Codec<T | undefined> {
  return {
    write: (writer, value) => {
      writer.byte(value === undefined ? 0 : 1);
      if (value !== undefined) inner.write(writer, value);
    },
    read: (reader) => (bool.read(reader) ? inner.read(reader) : undefined),
  };
}

export function list<T>(inner: Codec<T>): Codec<readonly T[]> {
  return {
    write: (writer, values) => {
      writer.uint(values.length);
      for (const value of values) inner.write(writer, value);
    },
    read: (reader) => {
      const length = reader.uint();
      // Every element takes at least a byte, so a forged length can't reserve memory.
      if (length > reader.remaining) throw new DecodeError("a list ends too early");
      if (length === 1) return [inner.read(reader)];
      const values: T[] = [];
      for (let i = 0; i < length; i++) values.push(inner.read(reader));
      return values;
    },
  };
}

/** One of a fixed list of words, stored as its position: append new ones at the end only. */
export function oneOf<const Words extends readonly string[]>(words: Words): Codec<Words[number]> {
  return {
    write: (writer, value) => {
      const position = words.indexOf(value);
      if (position < 0) broken("a word is in the list", value);
      writer.byte(position);
    },
    read: (reader) => {
      const word = words[reader.byte()];
      if (word === undefined) throw new DecodeError("a word is unknown");
      return word;
    },
  };
}

export type FieldsOf<T> = { readonly [K in keyof T]-?: Codec<T[K]> };

/** An object with these fields, in the order of the declaration. */
export function struct<T extends object>(fields: FieldsOf<T>): Codec<T> {
  const names = Object.keys(fields).map((name) => JSON.stringify(name));
  const writes = names.map((name, at) => `codec${at}.write(writer, value[${name}]);`);
  const reads = names.map((name, at) => `${name}: codec${at}.read(reader)`);
  return compile(
    Object.fromEntries(Object.values(fields).map((codec, at) => [`codec${at}`, codec])),
    `{ write(writer, value) { ${writes.join(" ")} }, read: (reader) => ({ ${reads.join()} }) }`,
  );
}

/** For a form without any content. */
export const nothing: Codec<undefined> = { write: () => {}, read: () => undefined };

/** A value in one of several forms, each with a number that is never given a second meaning. */
export function oneForm<T>(formOf: (value: T) => number, forms: readonly Codec<T>[]): Codec<T> {
  return {
    write: (writer, value) => {
      const form = formOf(value);
      writer.byte(form);
      (forms[form] as Codec<T>).write(writer, value);
    },
    read: (reader) => {
      const form = reader.byte();
      const codec = forms[form];
      if (codec === undefined) throw new DecodeError(`form ${form} is unknown`);
      return codec.read(reader);
    },
  };
}

export interface Kinded {
  readonly kind: string;
}

/** The binary form of one variant of a union. */
export interface Form<T> {
  /** One byte, never given a second meaning. */
  readonly tag: number;
  /** The cluster version that introduced it. Default: the first. */
  readonly version?: number;
  readonly fields: Codec<Omit<T, "kind">>;
}

/** Another form of a variant, for values in which an optional field that was added later is set. */
export interface LaterForm<T> extends Form<T> {
  readonly when: keyof T;
}

export interface Variant<T> extends Form<T> {
  /** Oldest first. The last one that fits a value is written. */
  readonly later?: readonly LaterForm<T>[];
}

export function formOf<T>(variant: Variant<T>, value: T): Form<T> {
  if (variant.later === undefined) return variant;
  return variant.later.findLast(({ when }) => value[when] !== undefined) ?? variant;
}

type Variants<U extends Kinded> = {
  readonly [V in U as V["kind"]]: readonly [tag: number, fields: Codec<Omit<V, "kind">>];
};

/** A union on `kind`: a byte that is never given a second meaning, then that variant's fields. */
export function union<U extends Kinded>(variants: Variants<U>): Codec<U> {
  const entries = Object.entries(variants) as [string, [number, Form<U>["fields"]]][];
  return unionOf(new Map(entries.map(([kind, [tag, fields]]) => [kind, { tag, fields }])));
}

/** The same, from declarations by kind. */
export function unionOf<U extends Kinded>(variants: ReadonlyMap<string, Variant<U>>): Codec<U> {
  const byTag = new Map<number, readonly [string, Codec<unknown>]>();
  for (const [kind, variant] of variants) {
    for (const { tag, fields } of [variant, ...(variant.later ?? [])]) {
      assert(!byTag.has(tag), `a tag has one meaning: ${tag}`);
      byTag.set(tag, [kind, fields]);
    }
  }
  return {
    write: (writer, value) => {
      const variant = variants.get(value.kind) ?? broken("a variant is declared", value.kind);
      const { tag, fields } = formOf(variant, value);
      writer.byte(tag);
      fields.write(writer, value);
    },
    read: (reader) => {
      const tag = reader.byte();
      const variant = byTag.get(tag);
      if (variant === undefined) throw new DecodeError(`tag ${tag} is unknown`);
      const value = variant[1].read(reader) as { kind: string };
      value.kind = variant[0];
      return value as U;
    },
  };
}
