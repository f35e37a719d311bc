/**
 * Any message as a plain object, without checks: 64-bit numbers are decimal strings, enums are
 * names, and bytes are views. An absent scalar is zero and an absent message null, except in a
 * oneof, which has a property that names its member.
 */

import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import { type Codec, type Field, Flaw, mapped, present, tagOf } from "./codec.ts";
import { list, mapOf, partOf, serializer } from "./messages.ts";
import { FIXED_32, LENGTH_DELIMITED, MALFORMED, VARINT } from "./reader.ts";
import { string, view } from "./scalars.ts";
import { type ProtoField, protoMethodsOf, ProtoType } from "./schema.ts";
import { WRITER, type Writer } from "./writer.ts";

type Plain = Record<string, unknown>;

/** The two ways between a message's plain form and bytes. Deserializing throws on bad bytes. */
export interface PlainSerializer<In, Out> {
  readonly serialize: (value: In) => Buffer;
  readonly deserialize: (bytes: Buffer) => Out;
}

/** Longer bytes bypass the writer, which would copy them twice and keep the room for ever. */
const BUFFERED_BYTES_MAX = 16 * 1024;

const serializers = new Map<string, PlainSerializer<Plain, Plain>>();

/** The caller names the message's plain forms. */
export function plainMessage<In extends object, Out extends object>(
  fullName: string,
): PlainSerializer<In, Out> {
  const known = serializers.get(fullName) ?? serializerOf(new ProtoType(fullName));
  serializers.set(fullName, known);
  return known as unknown as PlainSerializer<In, Out>;
}

/** A service as grpc-js takes it. */
export function plainService(fullName: string): ServiceDefinition {
  const methods = protoMethodsOf(fullName).map((method) => {
    const request = plainMessage(method.requestType.fullName);
    const answer = plainMessage(method.answerType.fullName);
    const definition: MethodDefinition<object, object> = {
      path: method.path,
      requestStream: method.streamsRequests,
      responseStream: method.streamsAnswers,
      requestSerialize: request.serialize,
      requestDeserialize: request.deserialize,
      responseSerialize: answer.serialize,
      responseDeserialize: answer.deserialize,
      originalName: method.name.charAt(0).toLowerCase() + method.name.slice(1),
    };
    return [method.name, definition] as const;
  });
  return Object.fromEntries(methods);
}

function serializerOf(type: ProtoType): PlainSerializer<Plain, Plain> {
  const { decode, encode } = serializer(type, plain);
  const { fields } = type;
  const payload = fields.find((one) => one.type === "TYPE_BYTES" && !one.isRepeated);
  const part = (value: Plain, has: (field: ProtoField) => boolean): Buffer =>
    encode(Object.fromEntries(fields.filter(has).map(({ name }) => [name, value[name]])));
  return {
    serialize: (value) => {
      const bytes = payload && (value[payload.name] as Uint8Array | undefined);
      if (!payload || !bytes || bytes.length <= BUFFERED_BYTES_MAX) return encode(value);
      const head = WRITER.collect((writer) => {
        writer.varint(payload.number * 8 + LENGTH_DELIMITED);
        writer.varint(bytes.length);
      }, undefined);
      const before = part(value, ({ number }) => number < payload.number);
      const after = part(value, ({ number }) => number > payload.number);
      return Buffer.concat([before, head, bytes, after]);
    },
    deserialize: (bytes) => {
      const value = decode(bytes);
      if (value instanceof Flaw) throw new Error(`the bytes are not a ${type.fullName}`);
      return value;
    },
  };
}

const plain: Codec<Plain> = (field) => {
  const { fields, oneofs } = field.target();
  const whole = partOf<Plain>(Object.fromEntries(fields.map(({ name }) => [name, fieldOf])));
  function fieldOf(one: ProtoField): Field<unknown> {
    const isMember = oneofs.some(([, numbers]) => numbers.includes(one.number));
    const bound = (isMember ? present(codecOf(one)) : codecOf(one))(one);
    const isNullable = one.type === "TYPE_MESSAGE" && !one.isRepeated && !isMember;
    return {
      ...bound,
      write: (writer, value) =>
        value === undefined || value === null ? undefined : bound.write(writer, value),
      finish: (raw) => (raw === undefined && isNullable ? null : bound.finish(raw)),
    };
  }
  const named = oneofs.map(([name, numbers]) => {
    return { name, members: fields.filter(({ number }) => numbers.includes(number)) };
  });
  const withMembers = (value: Plain): Plain => {
    for (const { name, members } of named) {
      value[name] = members.find((member) => value[member.name] !== undefined)?.name;
    }
    return value;
  };
  return mapped<Plain, Plain>(whole, withMembers, (value) => value)(field);
};

function codecOf(field: ProtoField): Codec<unknown> {
  const { isRepeated, mapValue } = field;
  const item = itemOf(mapValue ?? field) as Codec<unknown>;
  if (!isRepeated) return item;
  return (mapValue === undefined ? list(item) : mapOf(item)) as Codec<unknown>;
}

function itemOf({ type }: ProtoField): (field: ProtoField) => object {
  if (type === "TYPE_MESSAGE") return plain;
  if (type === "TYPE_STRING") return string;
  if (type === "TYPE_BYTES") return view;
  return type === "TYPE_FIXED32" ? fixed32 : anyVarint;
}

const fixed32: Codec<number> = (field): Field<number, number> => {
  const scalarTag = tagOf(field, FIXED_32, "TYPE_FIXED32");
  return {
    scalarTag,
    write: (writer, value) => {
      writer.varint(scalarTag);
      writer.raw(Uint8Array.of(value, value >>> 8, value >>> 16, value >>> 24));
    },
    read: (reader, tag) => {
      if (tag !== scalarTag) throw MALFORMED;
      return reader.encodedValue(tag).reduceRight((high, byte) => high * 256 + byte, 0);
    },
    finish: (value = 0) => value,
  };
};

type Varint = number | bigint;

const VARINTS: Readonly<Record<string, (wire: Varint) => unknown>> = {
  TYPE_BOOL: (wire) => wire !== 0,
  TYPE_INT32: (wire) => Number(BigInt.asIntN(32, BigInt(wire))),
  TYPE_INT64: (wire) => String(BigInt.asIntN(64, BigInt(wire))),
  TYPE_UINT32: (wire) => (typeof wire === "number" ? wire >>> 0 : Number(BigInt.asUintN(32, wire))),
  TYPE_UINT64: String,
};

const anyVarint: Codec<unknown> = (field): Field<unknown, Varint> => {
  const scalarTag = tagOf(field, VARINT, "TYPE_ENUM", ...Object.keys(VARINTS));
  const values = field.type === "TYPE_ENUM" ? field.target().values : undefined;
  const names = new Map<Varint, string>([...(values ?? [])].map(([name, wire]) => [wire, name]));
  const decode = VARINTS[field.type] ?? ((wire) => names.get(wire) ?? Number(wire));
  return {
    scalarTag,
    write: (writer, value) => {
      writer.varint(scalarTag);
      writeVarint(writer, values?.get(value as string) ?? value);
    },
    read: (reader, tag) => {
      if (tag !== scalarTag) throw MALFORMED;
      return reader.varint();
    },
    finish: (wire = 0) => decode(wire),
  };
};

/** Takes a boolean, a number or a decimal string. */
function writeVarint(writer: Writer, value: unknown): void {
  const number = Number.isFinite(Number(value)) ? Math.trunc(Number(value)) : 0;
  if (number >= 0 && Number.isSafeInteger(number)) return writer.varint(number);
  let rest = BigInt.asUintN(64, BigInt(typeof value === "string" ? value : number));
  for (; rest > 0x7fn; rest >>= 7n) writer.raw(Uint8Array.of(Number(rest & 0x7fn) | 0x80));
  writer.varint(Number(rest));
}
