/**
 * Codecs of messages, lists and maps, and the encoder and decoder of an outermost message.
 */

import { assert, defined } from "../../base/assert.ts";
import { type Codec, type Field, Flaw, mapped, tagOf, toSnakeCase } from "./codec.ts";
import { LENGTH_DELIMITED, MALFORMED, Reader, VARINT } from "./reader.ts";
import { type Bounds, string, uint32, UINT32_MAX } from "./scalars.ts";
import type { ProtoField, ProtoType } from "./schema.ts";
import { WRITER, type Writer } from "./writer.ts";

/** One codec per field, under the field's name in camelCase. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Codec<T[Name]> };

type Plain = Record<string, unknown>;

const MISSING = new Flaw("is missing");
const NOT_A_MESSAGE = new Flaw("is not a message of this method");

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
export function partOf<T extends object>(
  fields: NoInfer<Fields<T>>,
  check?: NoInfer<(value: T) => Flaw | undefined>,
): Codec<T> {
  return (field): Field<T, T | Flaw> => {
    const ownTag = tagOf(field, LENGTH_DELIMITED, "TYPE_MESSAGE");
    // `Fields<T>` ties each codec to its property, so the body may treat all alike.
    const body = new Body(field.target(), fields as Readonly<Record<string, Codec<unknown>>>);
    const isNested = field.number !== OUTERMOST;
    return {
      scalarTag: undefined,
      write: (writer, value) => {
        if (!isNested) return body.write(writer, value as Plain);
        writer.varint(ownTag);
        const start = writer.open();
        body.write(writer, value as Plain);
        writer.close(start);
      },
      read: (reader, tag) => {
        if (tag !== ownTag) throw MALFORMED;
        const outerEnd = isNested ? reader.enter() : 0;
        const value = body.read(reader) as T | Flaw;
        reader.leave(outerEnd);
        return value instanceof Flaw ? value : (check?.(value) ?? value);
      },
      finish: (value = MISSING) => value,
    };
  };
}

interface Slot {
  readonly name: string;
  readonly number: number;
  /** Position in the declaration. */
  readonly at: number;
  readonly field: Field<unknown>;
}

class Body {
  /** In the order of the declaration, which decides the flaw that is reported. */
  readonly #slots: readonly Slot[];
  readonly #ascending: readonly Slot[];
  readonly #byNumber: (Slot | undefined)[] = [];
  /** Cloning it gives every decoded value the same hidden class, without transitions. */
  readonly #template: Plain;

  constructor(type: ProtoType, codecs: Readonly<Record<string, Codec<unknown>>>) {
    const { fields, fullName } = type;
    this.#slots = Object.entries(codecs).map(([name, codec], at) => {
      const found = fields.find((one) => one.name === name);
      const field = defined(found, `${fullName} has a field ${name}`);
      return { name, number: field.number, at, field: codec(field) };
    });
    this.#ascending = this.#slots.toSorted((a, b) => a.number - b.number);
    for (const slot of this.#ascending) this.#byNumber[slot.number] = slot;
    this.#template = Object.fromEntries(this.#slots.map(({ name }) => [name, undefined]));
  }

  write(writer: Writer, value: Plain): void {
    for (const { field, name } of this.#ascending) field.write(writer, value[name]);
  }

  read(reader: Reader): Plain | Flaw {
    const raws: unknown[] = this.#slots.map(() => undefined);
    while (reader.hasMore) {
      const tag = reader.tag();
      const slot = this.#byNumber[tag >>> 3];
      if (slot === undefined) reader.skip(tag);
      else raws[slot.at] = slot.field.read(reader, tag, raws[slot.at]);
    }
    const value = { ...this.#template };
    for (const { at, field, name } of this.#slots) {
      const part = field.finish(raws[at]);
      if (part instanceof Flaw) return part.within(toSnakeCase(name));
      value[name] = part;
    }
    return value;
  }
}

export function list<T>(codec: Codec<T>, bounds: Bounds = {}): Codec<readonly T[]> {
  const { min = 0, max = Infinity } = bounds;
  return (field): Field<readonly T[], unknown[]> => {
    assert(field.isRepeated, `${field.fullName} is repeated, as its codec says`);
    const item = codec({ ...field, isRepeated: false });
    const varintTag = field.number * 8 + VARINT;
    const packedTag = item.scalarTag === varintTag ? varintTag + LENGTH_DELIMITED : undefined;
    return {
      scalarTag: undefined,
      write: (writer, values) => {
        for (const value of values) item.write(writer, value);
      },
      read: (reader, tag, raws = []) => {
        if (tag === packedTag) {
          const outerEnd = reader.enter();
          while (reader.hasMore) raws.push(item.read(reader, varintTag, undefined));
          reader.leave(outerEnd);
        } else raws.push(item.read(reader, tag, undefined));
        return raws;
      },
      finish: (raws = []) => {
        if (raws.length < min) return new Flaw(`has ${raws.length} items, at least ${min} needed`);
        if (raws.length > max) return new Flaw(`has ${raws.length} items, at most ${max} allowed`);
        const values: T[] = [];
        for (const raw of raws) {
          const value = item.finish(raw);
          if (value instanceof Flaw) return value.within(`[${values.length}]`);
          values.push(value);
        }
        return values;
      },
    };
  };
}

/** A list of 32-bit numbers, which proto3 writes packed. */
export function numbers<T extends number>(bounds: Bounds, count?: Bounds): Codec<readonly T[]> {
  return (field) => ({
    ...list(uint32<T>(bounds), count)(field),
    write: (writer, values) => {
      if (values.length === 0) return;
      writer.varint(field.number * 8 + LENGTH_DELIMITED);
      const start = writer.open();
      for (const value of values) writer.varint(value === value >>> 0 ? value : UINT32_MAX);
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
    (map) => Object.entries(map).map(([key, one]) => ({ key, value: one })),
  );
}

/** The two directions between a message and its bytes. Decoding never throws. */
export interface Serializer<T> {
  readonly encode: (value: T) => Buffer;
  readonly decode: (bytes: Uint8Array) => T | Flaw;
}

export function serializer<T>(type: ProtoType, codec: Codec<T>): Serializer<T> {
  const { fullName, name } = type;
  const shape = { number: OUTERMOST, type: "TYPE_MESSAGE", isRepeated: false };
  const outermost: ProtoField = { name, fullName, ...shape, target: () => type };
  const field = codec(outermost);
  return {
    encode: (value) => WRITER.collect(field.write, value),
    decode: (bytes) => {
      try {
        return field.finish(field.read(new Reader(bytes), LENGTH_DELIMITED, undefined));
      } catch (error) {
        if (error === MALFORMED) return NOT_A_MESSAGE;
        throw error;
      }
    },
  };
}
