/**
 * Codecs of messages, lists and maps, and the encoder and decoder of an outermost message.
 */

import { assert, defined } from "../../base/assert.ts";
import { compile } from "../../base/compile.ts";
import { type Codec, type Field, Flaw, mapped, tagOf, toSnakeCase } from "./codec.ts";
import { rejectType, thrownWithin } from "./mistyped.ts";
import { LENGTH_DELIMITED, MALFORMED, Reader, VARINT } from "./reader.ts";
import { string, uint32, UINT32_MAX } from "./scalars.ts";
import type { Bounds, ProtoField, ProtoType } from "./schema.ts";
import { WRITER, type Writer } from "./writer.ts";

/** One codec per field, under the field's name in camelCase. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Codec<T[Name]> };

const MISSING = new Flaw("is missing");
const NOT_A_MESSAGE = new Flaw("is not a message of this method");

/** Marks a message field that occurred more than once. Its parts are merged in a second pass. */
const IN_PARTS = Symbol("in parts");

/** The field number given to an outermost message, which has no tag and no length. */
const OUTERMOST = 0;

/** A message with all its fields. `check` looks at fields together. */
export function message<T extends object>(
  fields: NoInfer<Fields<T>>,
  check?: NoInfer<(value: T) => Flaw | undefined>,
): Codec<T> {
  return (field) => {
    const left = field.target().fields.find(({ name }) => !Object.hasOwn(fields, name));
    assert(left === undefined, `${left?.fullName} has a codec`);
    return partOf<T>(fields, check)(field);
  };
}

/** A message whose type is inferred from its fields, for use where no interface names it. */
export const inferred: <T extends object>(fields: Fields<T>) => Codec<T> = message;

/** Some fields of a message. The others are skipped. */
export function partOf<T>(
  fields: NoInfer<Fields<T>>,
  check?: NoInfer<(value: T) => Flaw | undefined>,
): Codec<T> {
  return (field): Field<T, T | Flaw> => {
    const ownTag = tagOf(field, LENGTH_DELIMITED, "TYPE_MESSAGE");
    const body = bodyOf<T>(field.target(), fields);
    const isNested = field.number !== OUTERMOST;
    return {
      scalarTag: undefined,
      write: (writer, value) => {
        if (isNested && !isObject(value)) rejectType(writer, value, "an object");
        if (!isNested) return body.write(writer, value);
        writer.varint(ownTag);
        const start = writer.open();
        body.write(writer, value);
        writer.close(start);
      },
      read: (reader, tag) => {
        if (tag !== ownTag) throw MALFORMED;
        const outerEnd = isNested ? reader.enter() : 0;
        const value = body.read(reader);
        reader.leave(outerEnd);
        return value instanceof Flaw ? value : (check?.(value) ?? value);
      },
      finish: (value = MISSING) => value,
    };
  };
}

/** The fields of a message, without its tag and length. */
interface Body<T> {
  readonly write: (writer: Writer, value: T) => void;
  readonly read: (reader: Reader) => T | Flaw;
}

/**
 * Fields are written by ascending number, and checked in the order of their declaration. Of the
 * members of a oneof, the last one on the wire holds.
 */
function bodyOf<T>(type: ProtoType, codecs: Fields<T>): Body<T> {
  const { fields, oneofs } = type;
  const slots = Object.entries<(field: ProtoField) => object>(codecs).map(([name, codec], at) => {
    const found = fields.find((one) => one.name === name);
    const field = defined(found, `${type.fullName} has a field ${name}`);
    const { number } = field;
    const rivals =
      oneofs.find(([, all]) => all.includes(number))?.[1].filter((one) => one !== number) ?? [];
    const merges = field.type === "TYPE_MESSAGE" && !field.isRepeated;
    return { name, number, rivals, merges, f: `f${at}`, v: `v${at}`, bound: codec(field) };
  });
  const each = (code: (slot: (typeof slots)[number]) => string, all = slots): string =>
    all.map(code).join("\n");
  const reads = fields.map(({ number }) => {
    const replaced = slots.filter(({ rivals }) => rivals.includes(number));
    const start = `case ${number}: ${each(({ v }) => `${v} = undefined;`, replaced)}`;
    const slot = slots.find((one) => one.number === number);
    if (slot === undefined) return `${start} reader.skip(tag); break;`;
    const { f, merges, v } = slot;
    const again = merges ? `${v} !== undefined ? (parts = skipPart(reader, tag)) :` : "";
    return `${start} ${v} = ${again} ${f}.read(reader, tag, ${v}); break;`;
  });
  const nested = slots.filter(({ merges }) => merges);
  const merging = each(({ f, number, rivals, v }) => {
    const tag = number * 8 + LENGTH_DELIMITED;
    const whole = `reader.merged(start, ${tag}, [${rivals.join()}])`;
    return `if (${v} === IN_PARTS) ${v} = ${f}.read(${whole}, ${tag}, undefined);`;
  }, nested);
  const checks = each(
    ({ f, name, v }) =>
      `${v} = ${f}.finish(${v});
      if (${v} instanceof Flaw) return ${v}.within("${toSnakeCase(name)}");`,
  );
  const writes = each(
    ({ f, name }) => `at = "${toSnakeCase(name)}"; ${f}.write(writer, value.${name});`,
    slots.toSorted((a, b) => a.number - b.number),
  );
  const bound = Object.fromEntries(slots.map((slot) => [slot.f, slot.bound]));
  return compile(
    { Flaw, IN_PARTS, skipPart, thrownWithin, ...bound },
    `{
      write(writer, value) {
        let at;
        try { ${writes} } catch (error) { throw thrownWithin(error, at); }
      },
      read(reader) {
        ${each(({ v }) => `let ${v};`)}
        const start = reader.position;
        let parts;
        while (reader.hasMore) {
          const tag = reader.tag();
          switch (tag >>> 3) {
            ${reads.join("\n")}
            default: reader.skip(tag);
          }
        }
        if (parts !== undefined) { ${merging} }
        ${checks}
        return { ${each(({ name, v }) => `${name}: ${v},`)} };
      },
    }`,
  );
}

function skipPart(reader: Reader, tag: number): symbol {
  if ((tag & 7) !== LENGTH_DELIMITED) throw MALFORMED;
  reader.skip(tag);
  return IN_PARTS;
}

export function list<T>(codec: Codec<T>, bounds: Bounds = {}): Codec<readonly T[]> {
  const { min = 0, max = Infinity } = bounds;
  return (field): Field<readonly T[], unknown[] | undefined> => {
    assert(field.isRepeated, `${field.fullName} is repeated, as its codec says`);
    const item = codec({ ...field, isRepeated: false });
    const varintTag = field.number * 8 + VARINT;
    const packedTag = item.scalarTag === varintTag ? varintTag + LENGTH_DELIMITED : undefined;
    return {
      scalarTag: undefined,
      write: (writer, values) => {
        checkList(writer, values);
        let at = 0;
        try {
          for (const value of values) {
            item.write(writer, value);
            at++;
          }
        } catch (error) {
          throw thrownWithin(error, `[${at}]`);
        }
      },
      read: (reader, tag, before) => {
        // Most lists have one item, and a push to an empty array makes room for seventeen.
        if (before === undefined && tag !== packedTag) return [item.read(reader, tag, undefined)];
        const raws = before ?? [];
        if (tag === packedTag) {
          const outerEnd = reader.enter();
          while (reader.hasMore) raws.push(item.read(reader, varintTag, undefined));
          reader.leave(outerEnd);
          if (raws.length === 0) return undefined;
        } else if (raws.length < max) raws.push(item.read(reader, tag, undefined));
        else {
          // Only counted: a megabyte holds 500,000 empty items, and the list is rejected anyway.
          reader.skip(tag);
          raws.push(undefined);
        }
        return raws;
      },
      finish: (raws = []) => {
        if (raws.length < min) return new Flaw(`has ${raws.length} items, at least ${min} needed`);
        if (raws.length > max) return new Flaw(`has ${raws.length} items, at most ${max} allowed`);
        for (let at = 0; at < raws.length; at++) {
          const value = item.finish(raws[at]);
          if (value instanceof Flaw) return value.within(`[${at}]`);
          raws[at] = value;
        }
        return raws as T[];
      },
    };
  };
}

/** A Set will do. A string is iterable too, and would become a list of its characters. */
function checkList(writer: Writer, values: unknown): void {
  if (Array.isArray(values) || (isObject(values) && Symbol.iterator in values)) return;
  if (values !== "") rejectType(writer, values, "a list");
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** A list of 32-bit numbers, which proto3 writes packed. */
export function numbers<T extends number>(bounds: Bounds, count?: Bounds): Codec<readonly T[]> {
  return (field) => ({
    ...list(uint32<T>(bounds), count)(field),
    write: (writer, values) => {
      checkList(writer, values);
      if (values.length === 0) return;
      writer.varint(field.number * 8 + LENGTH_DELIMITED);
      const start = writer.open();
      for (const value of values) {
        const fits = typeof value === "number" && value === value >>> 0;
        if (!fits)
          writer.noteUnfit({ name: field.name, value, min: 0, max: UINT32_MAX - 1, ...bounds });
        writer.varint(fits ? value : UINT32_MAX);
      }
      writer.close(start);
    },
  });
}

/** A map with string keys. Of two entries with one key, the later holds. */
export function mapOf<T>(value: Codec<T>): Codec<Readonly<Record<string, T>>> {
  const entries = list(message<{ key: string; value: T }>({ key: string, value }));
  return mapped(
    entries,
    (all) => Object.fromEntries(all.map((entry) => [entry.key, entry.value])),
    (map, writer) => {
      const given: unknown = map;
      const isMap = Array.isArray(given) ? given.length === 0 : isObject(given) || given === false;
      if (!isMap) rejectType(writer, map, "an object of names and values");
      const pairs = given instanceof Map ? [...(given as Map<string, T>)] : Object.entries(map);
      return pairs.map(([key, one]) => ({ key, value: one }));
    },
  );
}

/** The two directions between a message and its bytes. Decoding never throws. */
export interface Serializer<T> {
  readonly encode: (value: T) => Buffer;
  readonly decode: (bytes: Uint8Array) => T | Flaw;
}

/**
 * Binds and compiles the codec when it is first used, because a process uses few of them. With
 * `keepsUnknown`, an enum value of a later release is read as "unknown", and otherwise rejected.
 */
export function serializer<T>(
  type: ProtoType,
  codec: Codec<T>,
  { keepsUnknown = false }: { readonly keepsUnknown?: boolean } = {},
): Serializer<T> {
  const { fullName, name } = type;
  const shape = { number: OUTERMOST, type: "TYPE_MESSAGE", isRepeated: false, rules: {} };
  const outermost: ProtoField = { name, fullName, ...shape, target: () => type };
  let bound: Field<T> | undefined;
  return {
    encode: (value) => WRITER.collect((bound ??= codec(outermost)).write, value),
    decode: (bytes) => {
      const field = (bound ??= codec(outermost));
      try {
        const reader = new Reader(bytes, keepsUnknown);
        return field.finish(field.read(reader, LENGTH_DELIMITED, undefined));
      } catch (error) {
        if (error === MALFORMED) return NOT_A_MESSAGE;
        throw error;
      }
    },
  };
}
