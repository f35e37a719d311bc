/**
 * Codecs of numbers, booleans, enums, strings and bytes, each with its bounds.
 */

import { isUint8Array } from "node:util/types";
import { defined } from "../../base/assert.ts";
import { type Bytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { type Codec, type Field, Flaw, mapped, optional, refined, tagOf } from "./codec.ts";
import { booleanOf, isBlank, rejectType } from "./mistyped.ts";
import { LENGTH_DELIMITED, MALFORMED, VARINT } from "./reader.ts";
import type { Bounds, ProtoField } from "./schema.ts";
import type { Writer } from "./writer.ts";
import { maskCutPasswords, maskPasswords } from "../../base/text/passwords.ts";

/** Never a value of ours: "none" in some fields, and rejected in all others. */
export const UINT32_MAX: number = 2 ** 32 - 1;
/** A node cuts the errors of its store and of its copies here, below the limit of their fields. */
const REPLICATION_CUT_CHARS = 200;
const UINT64_MAX_BYTES = Uint8Array.of(255, 255, 255, 255, 255, 255, 255, 255, 255, 1);

/** Stands in an answer for an enum value, or a word of a list, that a later release has added. */
export const UNKNOWN = "unknown";
export type Unknown = typeof UNKNOWN;
/** No enum has this value, so "unknown" stays that in an answer that a router passes on. */
const UNKNOWN_NUMBER = 2 ** 31 - 1;
/** What was read in place of such a value. */
const LATER = Symbol("of a later release");

/** A number that the field cannot hold is sent as its largest value, which receivers reject. */
export function varint<T>(
  types: readonly string[],
  decode: (wire: number | bigint) => T | Flaw,
  encode: (value: T, writer: Writer) => number,
  { min = 0, max = Number.MAX_SAFE_INTEGER }: Bounds = {},
): Codec<T> {
  return (field): Field<T, number | bigint> => {
    const scalarTag = tagOf(field, VARINT, ...types);
    const is64 = field.type.endsWith("64");
    return {
      scalarTag,
      write: (writer, value) => {
        const wire = encode(value, writer);
        writer.varint(scalarTag);
        if (Number.isSafeInteger(wire) && wire >= 0 && (is64 || wire < UINT32_MAX)) {
          return writer.varint(wire);
        }
        writer.noteUnfit({ name: field.name, value, min, max });
        if (is64) writer.raw(UINT64_MAX_BYTES);
        else writer.varint(UINT32_MAX);
      },
      read: (reader, tag) => {
        if (tag !== scalarTag) throw MALFORMED;
        return reader.varint();
      },
      finish: (wire = 0) => decode(wire),
    };
  };
}

/** 64 bits on the wire and a safe integer inside. */
export function uint64<T extends number = number>(bounds: Bounds = {}): Codec<T> {
  return integer(["TYPE_UINT64", "TYPE_INT64"], { max: Number.MAX_SAFE_INTEGER, ...bounds });
}

export function uint32<T extends number = number>(
  bounds: Bounds = {},
  encode?: (value: number) => number,
): Codec<T> {
  return integer(["TYPE_UINT32", "TYPE_INT32"], { max: UINT32_MAX - 1, ...bounds }, encode);
}

function integer<T extends number>(
  types: readonly string[],
  bounds: Bounds,
  encode = (value: number): number => value,
): Codec<T> {
  const { min = 0, max = 0 } = bounds;
  return varint<T>(
    types,
    (wire) => {
      if (typeof wire === "bigint") return new Flaw(`is ${wire}, must be below 2^53`);
      // This is where a checked number gets its brand.
      return outOfBounds(wire, min, max) ?? (wire as T);
    },
    encode,
    bounds,
  );
}

export function outOfBounds(value: number, min: number, max: number): Flaw | undefined {
  if (value < min) return new Flaw(`is ${value}, must be at least ${min}`);
  if (value > max) return new Flaw(`is ${value}, must be at most ${max}`);
  return undefined;
}

function booleanOr(omitted: boolean): Codec<boolean> {
  return varint<boolean>(
    ["TYPE_BOOL"],
    (wire) => wire !== 0,
    (value: unknown, writer) => {
      const meant = value === undefined ? omitted : booleanOf(value);
      if (meant === undefined) rejectType(writer, value, "true or false");
      return meant === true ? 1 : 0;
    },
  );
}

/** It is false if a caller in plain JavaScript leaves it out. */
export const bool: Codec<boolean> = booleanOr(false);

/** For a field where true is the cautious value, or one that released programs rely on. */
export const boolOrTrue: Codec<boolean> = booleanOr(true);

/** A boolean that callers may leave out, which is the same as false. */
export const flag: Codec<boolean | undefined> = optional(bool);

/** An enum: internal words and the names of their values. `zeroMeans` is the default. */
export function enumOf<Word extends string>(
  names: Readonly<Record<Word, string>>,
  zeroMeans?: NoInfer<Word>,
): Codec<Word> {
  return (field) => {
    const { values } = field.target();
    const numbers = new Map<string, number>();
    const words = new Map<number | bigint, Word | undefined>([[0, zeroMeans]]);
    for (const word in names) {
      const number = defined(values.get(names[word]), `${field.fullName} can be ${names[word]}`);
      numbers.set(word, number);
      words.set(number, word);
    }
    const nameOf = (wire: number | bigint): string =>
      [...values].find(([, number]) => number === wire)?.[0] ?? String(wire);
    const inner = varint<Word>(
      ["TYPE_ENUM"],
      (wire) => words.get(wire) ?? new Flaw(`is ${nameOf(wire)}, which is not valid here`),
      (word, writer) => {
        const number = numbers.get(word);
        if (number !== undefined) return number;
        if (word === UNKNOWN && !writer.checksTypes) return UNKNOWN_NUMBER;
        const isDefault = isBlank(word) || (zeroMeans !== undefined && word === names[zeroMeans]);
        if (!isDefault) rejectType(writer, word, `one of ${[...numbers.keys()].join(", ")}`);
        return 0;
      },
    )(field);
    const declared = new Set<unknown>(values.values());
    return keepingUnknown(inner, (raw) => declared.has(raw));
  };
}

/** The same codec, typed for a field of an answer that is written by hand. */
export function orUnknown<T>(codec: Codec<T>): Codec<T | Unknown> {
  return codec as Codec<T | Unknown>;
}

/** Only the types of answers have the word "unknown", and only their readers give it. */
function keepingUnknown<Word>(inner: Field<Word>, isKnown: (raw: unknown) => boolean): Field<Word> {
  return {
    ...inner,
    read: (reader, tag, before) => {
      const raw = inner.read(reader, tag, before);
      return reader.keepsUnknown && !isKnown(raw) ? LATER : raw;
    },
    finish: (raw) => (raw === LATER ? (UNKNOWN as Word) : inner.finish(raw)),
  };
}

/** Any string; the size of the whole message is its only bound. */
export const string: Codec<string> = (field): Field<string, string> => {
  const scalarTag = tagOf(field, LENGTH_DELIMITED, "TYPE_STRING");
  return {
    scalarTag,
    write: (writer, value: unknown) => {
      if (typeof value !== "string" && !isBlank(value)) rejectType(writer, value, "a string");
      writer.varint(scalarTag);
      // Callers in plain JavaScript leave fields out, and get the receiver's error for that.
      writer.string(typeof value === "string" ? value : "");
    },
    read: (reader, tag) => {
      if (tag !== scalarTag) throw MALFORMED;
      return reader.string();
    },
    finish: (value = "") => value,
  };
};

export interface TextRules extends Bounds {
  readonly max: number;
  /** Of the whole text. */
  readonly pattern?: RegExp;
  /** The pattern in words, after "must be". */
  readonly form?: string;
}

export function text(rules: TextRules): Codec<string> {
  return refined(string, (value) => textFlaw(value, rules) ?? value);
}

/**
 * Words for people, such as the text of an application's error. Passwords are masked in both
 * directions, because the other side may be a release or a client that does not mask them.
 */
export function prose(rules: TextRules): Codec<string> {
  const mask = (value: string): string => {
    // A text that does not fit is left for the checks of the inner codec.
    if (typeof value !== "string" || value.length > rules.max) return value;
    const mayBeCut = value.length === rules.max || value.length === REPLICATION_CUT_CHARS;
    return (mayBeCut ? maskCutPasswords(value) : maskPasswords(value)).slice(0, rules.max);
  };
  return mapped<string, string>(text(rules), mask, mask);
}

/** Lengths count UTF-16 units, which is what JavaScript's clients can count, too. */
export function textFlaw(value: string, rules: TextRules): Flaw | undefined {
  const { min = 0, max, pattern, form } = rules;
  if (value.length < min) return new Flaw(value === "" ? "is empty" : `is below ${min} long`);
  if (value.length > max) return new Flaw(`has ${value.length} characters, at most ${max}`);
  return pattern?.test(value) === false ? new Flaw(`must be ${form}`) : undefined;
}

/** A string that is one of these words. */
export function word<const Word extends string>(...words: readonly Word[]): Codec<Word> {
  const exact = mapped<Word, string>(
    string,
    (wire) => words.find((one) => one === wire) ?? new Flaw(`is ${wire}, which is not valid here`),
    (value) => value,
  );
  const known = new Set<unknown>(["", ...words]);
  return (field) => keepingUnknown(exact(field), (raw) => known.has(raw));
}

/** Bytes without a copy. They keep the whole received message in memory. */
export const view: Codec<Bytes> = (field) => bytesField(field, false);

function bytesField(field: ProtoField, isCopied: boolean): Field<Bytes, Bytes> {
  const scalarTag = tagOf(field, LENGTH_DELIMITED, "TYPE_BYTES");
  return {
    scalarTag,
    write: (writer, value) => {
      if (writer.checksTypes && !isBytes(value))
        rejectType(writer, value, "a Uint8Array, such as Buffer.from(text)");
      writer.varint(scalarTag);
      writer.bytes(value);
    },
    read: (reader, tag) => {
      if (tag !== scalarTag) throw MALFORMED;
      return isCopied ? reader.copiedBytes() : reader.bytes();
    },
    finish: (value = EMPTY_BYTES) => value,
  };
}

/** A list of byte values and the empty string are copied exactly too. Other strings are not. */
function isBytes(value: unknown): boolean {
  // Under Jest, a Buffer comes from another realm, and only the slower check recognizes it.
  if (value instanceof Uint8Array || isUint8Array(value) || value === "") return true;
  return (
    Array.isArray(value) && value.every((one) => typeof one === "number" && one === (one & 0xff))
  );
}

/** A copy of the received bytes. */
export function bytes(bytesMax: number): Codec<Bytes> {
  const copied: Codec<Bytes> = (field) => bytesField(field, true);
  return refined(copied, (value) =>
    value.length > bytesMax
      ? new Flaw(`has ${value.length} bytes, at most ${bytesMax} allowed`)
      : value,
  );
}
