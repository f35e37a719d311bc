/**
 * The JSON form of a proto message, and its JSON Schema. As in the CLI's JSON, 64-bit numbers are
 * strings, bytes are `{"utf8", "hex"}`, and what is absent is null.
 */

import { keyToJson } from "../../../../common/keys/text.ts";
import type { ProtoField, ProtoType } from "../../../../common/wire/protobuf/schema.ts";

export type Plain = Readonly<Record<string, unknown>>;
type Convert = (value: unknown) => unknown;

const converters = new Map<string, (message: Plain) => Plain>();

/** Takes a message in its plain form. */
export function messageToJson(type: ProtoType, message: object): Plain {
  let convert = converters.get(type.fullName);
  if (convert === undefined) {
    const fields = type.fields.map((field) => [field.name, fieldConverter(field)] as const);
    convert = (plain) => {
      const json: Record<string, unknown> = {};
      for (const [name, toJson] of fields) {
        const value = plain[name] ?? null;
        json[name] = value === null ? null : toJson(value);
      }
      return json;
    };
    converters.set(type.fullName, convert);
  }
  return convert(message as Plain);
}

function fieldConverter(field: ProtoField): Convert {
  const mapped = field.mapValue;
  const one = valueConverter(mapped ?? field);
  if (mapped !== undefined) {
    return (map) =>
      Object.fromEntries(Object.entries(map as Plain).map(([key, value]) => [key, one(value)]));
  }
  return field.isRepeated ? (list) => (list as readonly unknown[]).map(one) : one;
}

function valueConverter(field: ProtoField): Convert {
  if (field.type === "TYPE_BYTES") return (bytes) => keyToJson(bytes as Uint8Array);
  if (field.type !== "TYPE_MESSAGE") return (value) => value;
  const type = field.target();
  return (message) => messageToJson(type, message as object);
}

const BYTES_SCHEMA: Plain = {
  type: "object",
  properties: { utf8: { type: "string" }, hex: { type: "string" } },
};

/** Returns a reference, and adds the message and those that it contains to `schemas`. */
export function messageSchema(type: ProtoType, schemas: Map<string, Plain>): Plain {
  if (!schemas.has(type.fullName)) {
    const properties: Record<string, Plain> = {};
    schemas.set(type.fullName, { type: "object", properties });
    for (const field of type.fields) properties[field.name] = fieldSchema(field, schemas);
  }
  return { $ref: `#/components/schemas/${type.fullName}` };
}

function fieldSchema(field: ProtoField, schemas: Map<string, Plain>): Plain {
  const mapped = field.mapValue;
  const value = mapped ?? field;
  const one =
    value.type === "TYPE_MESSAGE" ? messageSchema(value.target(), schemas) : scalarSchema(value);
  if (mapped !== undefined) return { type: "object", additionalProperties: one };
  return field.isRepeated ? { type: "array", items: one } : { anyOf: [one, { type: "null" }] };
}

export function scalarSchema(field: ProtoField): Plain {
  if (field.type === "TYPE_BYTES") return BYTES_SCHEMA;
  if (field.type === "TYPE_STRING") return { type: "string" };
  if (field.type === "TYPE_BOOL") return { type: "boolean" };
  if (field.type === "TYPE_ENUM")
    return { type: "string", enum: [...field.target().values.keys()] };
  if (field.type.endsWith("64")) return { type: "string", pattern: "^-?[0-9]+$" };
  return { type: field.type.endsWith("32") ? "integer" : "number" };
}
