/**
 * Read masks of lists (AIP-157): which fields of each record are sent. They filter the encoded
 * answer, so handlers and the client library know whole records only.
 */

import { defined } from "../base/assert.ts";
import { failed, ok, type Result } from "../base/result.ts";
import { MASK_PATHS_MAX } from "./limits.ts";
import { Flaw, optional, toSnakeCase } from "./protobuf/codec.ts";
import { list, message, partOf, serializer } from "./protobuf/messages.ts";
import { Reader } from "./protobuf/reader.ts";
import { text } from "./protobuf/scalars.ts";
import type { ProtoType } from "./protobuf/schema.ts";
import { WRITER, type Writer } from "./protobuf/writer.ts";
import { invalidField } from "./refusal.ts";
import type { Refusal } from "./rpcs/records.ts";

/** From a request's bytes to the filter of its answer's bytes. */
export type Masker = (request: Uint8Array) => Result<(answer: Buffer) => Buffer, Refusal>;

/** By field number. */
type Mask = "all" | ReadonlyMap<number, Mask>;

const pathText = text({ min: 1, max: 128, pattern: /^[\w.*]+$/, form: "names with dots" });

const maskOfRequest = partOf<{ readMask: { paths: readonly string[] } | undefined }>({
  readMask: optional(message({ paths: list(pathText, { max: MASK_PATHS_MAX }) })),
});

/** `records` is the answer's field whose items the paths refer to. */
export function masker(request: ProtoType, answer: ProtoType, records: string): Masker {
  const { decode } = serializer(request, maskOfRequest);
  const { fields } = answer;
  const listed = fields.find(({ name }) => name === records);
  const record = defined(listed, `${answer.fullName} has a field ${records}`).target();
  return (bytes) => {
    const given = decode(bytes);
    const mask = given instanceof Flaw ? given : maskOf(record, given.readMask?.paths ?? []);
    if (mask instanceof Flaw) return failed(invalidField(mask));
    if (mask === "all") return ok((whole) => whole);
    const outer = new Map(
      fields.map((one) => [one.number, one === listed ? mask : "all"] as const),
    );
    return ok((whole) => WRITER.collect((writer) => copy(new Reader(whole), writer, outer), whole));
  };
}

function maskOf(record: ProtoType, paths: readonly string[]): Mask | Flaw {
  let mask: Mask | undefined;
  for (const [at, path] of paths.entries()) {
    const numbers = resolve(record, path === "*" ? [] : path.split("."));
    if (numbers instanceof Flaw) return numbers.within(`read_mask.paths[${at}]`);
    mask = withPath(mask, numbers);
  }
  return mask ?? "all";
}

function resolve(type: ProtoType | undefined, path: readonly string[]): readonly number[] | Flaw {
  const [first, ...rest] = path;
  if (first === undefined) return [];
  if (type === undefined) return new Flaw(`goes on with "${first}" where it must end`);
  const field = type.fields.find(({ name }) => toSnakeCase(name) === first);
  if (field === undefined) {
    const known = type.fields.map(({ name }) => toSnakeCase(name)).join(", ");
    return new Flaw(`names "${first}", but ${type.name} has only ${known}`);
  }
  const isMessage = field.type === "TYPE_MESSAGE" && !field.isRepeated;
  const inner = resolve(isMessage ? field.target() : undefined, rest);
  return inner instanceof Flaw ? inner : [field.number, ...inner];
}

function withPath(mask: Mask | undefined, [first, ...rest]: readonly number[]): Mask {
  if (first === undefined || mask === "all") return "all";
  return new Map(mask).set(first, withPath(mask?.get(first), rest));
}

/** Copies the fields that the mask names. */
function copy(reader: Reader, writer: Writer, mask: ReadonlyMap<number, Mask>): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    const inner = mask.get(tag >>> 3);
    if (inner !== undefined) writer.varint(tag);
    if (inner === undefined) reader.skip(tag);
    else if (inner === "all") writer.raw(reader.encodedValue(tag));
    else {
      const outerEnd = reader.enter();
      const start = writer.open();
      copy(reader, writer, inner);
      writer.close(start);
      reader.leave(outerEnd);
    }
  }
}
