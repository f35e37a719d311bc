/**
 * Codecs between protobuf bytes and internal types, with no plain object in between. A codec states
 * a value's type and bounds. It is bound to a field of the proto files when it is first used, and
 * any disagreement with them fails an assertion then.
 *
 * Decoding checks bounds and returns a {@link Flaw} that names the field. Encoding checks only the
 * types in a request, and never rounds: the receiver rejects what is out of bounds.
 */

import { assert } from "../../base/assert.ts";
import type { Reader } from "./reader.ts";
import type { ProtoField } from "./schema.ts";
import type { Writer } from "./writer.ts";

/** Why a received value is rejected, and where it is. */
export class Flaw {
  readonly problem: string;
  /** Path in the proto's names, such as `items[3].range_id`. Empty: the whole message. */
  readonly field: string;

  constructor(problem: string, field = "") {
    this.problem = problem;
    this.field = field;
  }

  /** The same flaw, seen from the message or list around it. */
  within(step: string): Flaw {
    const isFirst = this.field === "" || this.field.startsWith("[");
    return new Flaw(this.problem, isFirst ? step + this.field : `${step}.${this.field}`);
  }
}

/** A codec that is bound to one field. `Raw` is what has been read, before any check. */
export interface Field<T, Raw = unknown> {
  /** The tag of a field that has a zero value: a number, enum, boolean, string or bytes. */
  readonly scalarTag: number | undefined;
  /** Writes the tag and the value. */
  readonly write: (writer: Writer, value: T) => void;
  /** Reads one occurrence. Lists and maps add it to `before`. */
  read(reader: Reader, tag: number, before: Raw | undefined): Raw;
  /** undefined: the field did not occur. */
  finish(raw: Raw | undefined): T | Flaw;
}

export type Codec<T> = (field: ProtoField) => Field<T>;

/** Gives a value another shape inside. `decode` may reject it. */
export function mapped<T, Wire>(
  codec: Codec<Wire>,
  decode: (wire: Wire) => NoInfer<T> | Flaw,
  encode: (value: T, writer: Writer) => NoInfer<Wire>,
): Codec<T> {
  return (field) => {
    const inner = codec(field);
    return {
      ...inner,
      write: (writer, value) => inner.write(writer, encode(value, writer)),
      finish: (raw) => {
        const wire = inner.finish(raw);
        return wire instanceof Flaw ? wire : decode(wire);
      },
    };
  };
}

/** Checks a decoded value, or fills in its defaults. */
export function refined<T>(codec: Codec<T>, refine: (value: T) => T | Flaw): Codec<T> {
  return (field) => {
    const inner = codec(field);
    return {
      ...inner,
      finish: (raw) => {
        const value = inner.finish(raw);
        return value instanceof Flaw ? value : refine(value);
      },
    };
  };
}

/** undefined stands for an absent message, an empty list or map, or a scalar's zero value. */
export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return (field) => {
    const inner = codec(field);
    const { scalarTag } = inner;
    return {
      ...inner,
      write: (writer, value) => {
        if (value !== undefined) return inner.write(writer, value);
        if (scalarTag === undefined) return;
        writer.varint(scalarTag);
        writer.varint(0);
      },
      finish: (raw) => (raw === undefined || isZero(raw) ? undefined : inner.finish(raw)),
    };
  };
}

function isZero(raw: unknown): boolean {
  return raw === 0 || raw === "" || (raw instanceof Uint8Array && raw.length === 0);
}

/** For `optional` scalars and members of a oneof, whose zero value differs from their absence. */
export function present<T>(codec: Codec<T>): Codec<T | undefined> {
  return (field) => {
    const inner = codec(field);
    return {
      ...inner,
      write: (writer, value) => (value === undefined ? undefined : inner.write(writer, value)),
      finish: (raw) => (raw === undefined ? undefined : inner.finish(raw)),
    };
  };
}

/** Keeps a flaw as the value, so that it fails one item of a stream and not the whole stream. */
export function tolerant<T>(codec: Codec<T>): Codec<{ readonly value: T | Flaw }> {
  return (field) => {
    const inner = codec(field);
    return {
      ...inner,
      write: (writer, { value }) =>
        value instanceof Flaw ? undefined : inner.write(writer, value),
      finish: (raw) => ({ value: inner.finish(raw) }),
    };
  };
}

/** Remembers the bytes of each value, for immutable values that are sent again and again. */
export function cached<T extends object>(codec: Codec<T>): Codec<T> {
  return (field) => {
    const inner = codec(field);
    const encoded = new WeakMap<T, Uint8Array>();
    return {
      ...inner,
      write: (writer, value) => {
        const known = encoded.get(value);
        if (known !== undefined) return writer.raw(known);
        const start = writer.position;
        inner.write(writer, value);
        encoded.set(value, writer.copyFrom(start));
      },
    };
  };
}

/** The tag of a single field, which must have one of these types. */
export function tagOf(field: ProtoField, wireType: number, ...types: readonly string[]): number {
  const fits = !field.isRepeated && types.includes(field.type);
  assert(fits, `${field.fullName} is a single ${types.join(" or ")}, as its codec says`);
  return field.number * 8 + wireType;
}

/** `confirmedMsAgo` is `confirmed_ms_ago` in the proto. */
export function toSnakeCase(camelCase: string): string {
  return camelCase.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
