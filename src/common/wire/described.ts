/**
 * The codec of a message as its proto file describes it: by the types of its fields, and by the
 * rules in brackets beside them (docs/internals/architecture.md, "Rules in the protos").
 */

import { assert, defined } from "../base/assert.ts";
import * as formats from "./formats.ts";
import type { RequestId } from "./generated/messages.ts";
import { type Codec, Flaw, optional, present } from "./protobuf/codec.ts";
import { type Fields, list, mapOf, numbers, partOf } from "./protobuf/messages.ts";
import {
  bool,
  boolOrTrue,
  bytes,
  enumOf,
  prose,
  string,
  text,
  uint32,
  uint64,
  word,
} from "./protobuf/scalars.ts";
import type { FieldRules, ProtoField } from "./protobuf/schema.ts";

/** The codec of a value of any type. */
type AnyCodec = (field: ProtoField) => object;

/**
 * `own` has the codecs of the fields that are marked `[own]`. `check` looks at fields together,
 * and a message that is marked `[checked]` must have one.
 */
export function described<T>(
  own: NoInfer<Partial<Fields<T>>> = {},
  check?: NoInfer<(value: T) => Flaw | undefined>,
): Codec<T> {
  return (field) => {
    const { fields, fullName, isChecked } = field.target();
    assert(check !== undefined || !isChecked, `${fullName} has its check`);
    const given: Readonly<Record<string, AnyCodec | undefined>> = own;
    const codecs = fields
      .filter(({ rules }) => rules.format !== "skipped")
      .map((one) => [one.name, given[one.name] ?? codecOf(one)] as const);
    return partOf<T>(Object.fromEntries(codecs) as Fields<T>, check)(field);
  };
}

export const requestId: Codec<RequestId> = described({}, ({ sequence, acknowledgedBelow }) =>
  acknowledgedBelow > sequence
    ? new Flaw(`is ${acknowledgedBelow}, above the sequence ${sequence}`, "acknowledged_below")
    : undefined,
);

const FORMATS: Readonly<Record<string, AnyCodec>> = {
  address: formats.address,
  amount: formats.amount,
  cause: formats.cause,
  key: formats.key,
  labels: formats.labels,
  msOrNever: formats.msOrNever,
  name: formats.name,
  nonce: formats.nonce,
  orTrue: boolOrTrue,
  pageSize: formats.pageSize,
  spanOrWhole: formats.spanOrWhole,
  uuid: formats.uuid,
  why: formats.why,
  zone: formats.zone,
};

const PRINTABLE = { pattern: /^[ -~]*$/, form: "printable ASCII" };

/** Messages that have one codec, wherever they occur. */
const MESSAGES: Readonly<Record<string, AnyCodec>> = {
  "cadastre.v1.ReadOptions": formats.readOptions,
  "cadastre.v1.RequestId": requestId,
  "cadastre.v1.Span": formats.span,
};

function codecOf(field: ProtoField): Codec<unknown> {
  const whole = wholeOf(field) as Codec<unknown>;
  const { absence } = field.rules;
  if (absence === undefined) return whole;
  return absence === "present" ? present(whole) : optional(whole);
}

function wholeOf(field: ProtoField): AnyCodec {
  const { isRepeated, mapValue, rules, type } = field;
  if (!isRepeated || rules.format === "labels") return itemOf(field, rules);
  if (type.endsWith("INT32")) return numbers(rules.bounds ?? {}, rules.count);
  const item = itemOf(mapValue ?? field, rules) as Codec<unknown>;
  return mapValue === undefined ? list(item, rules.count) : mapOf(item);
}

function itemOf(field: ProtoField, { bounds, choices, format }: FieldRules): AnyCodec {
  const { fullName, type } = field;
  const longest = (): number => defined(bounds?.max, `${fullName} has a limit`);
  if (choices !== undefined) return word(...choices);
  if (format === "prose") return prose({ max: Infinity, ...bounds });
  if (format === "printable") return text({ ...bounds, max: longest(), ...PRINTABLE });
  if (format !== undefined) return defined(FORMATS[format], `${fullName} has a codec`);
  if (type === "TYPE_BOOL") return bool;
  if (type === "TYPE_BYTES") return bytes(longest());
  if (type === "TYPE_STRING") return bounds ? text({ ...bounds, max: longest() }) : string;
  if (type === "TYPE_MESSAGE") return MESSAGES[field.target().fullName] ?? described();
  if (type === "TYPE_ENUM") return enumOf(field.target().words, field.target().zeroMeans);
  return type.endsWith("64") ? uint64(bounds) : uint32(bounds);
}
