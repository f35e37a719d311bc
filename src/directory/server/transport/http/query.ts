/**
 * A request message from a URL's query. Each scalar field is a parameter, named by its path, such
 * as `span.startKey`. Bytes are given as text, or in hex under `NAME.hex`. A list repeats its
 * parameter. Bounds are checked afterwards, by the RPC's own codec.
 */

import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { Flaw } from "../../../../common/wire/protobuf/codec.ts";
import type { ProtoField, ProtoType } from "../../../../common/wire/protobuf/schema.ts";
import { invalidField } from "../../../../common/wire/refusal.ts";

export interface Parameter {
  /** The messages around the field, outermost first. */
  readonly within: readonly string[];
  readonly field: ProtoField;
  readonly isHex: boolean;
}

type Draft = Record<string, unknown>;

/** By name. Lists of messages have no form in a query. */
export function parametersOf(
  type: ProtoType,
  within: readonly string[] = [],
): ReadonlyMap<string, Parameter> {
  return new Map(
    type.fields.flatMap((field): (readonly [string, Parameter])[] => {
      const path = [...within, field.name];
      if (field.type === "TYPE_MESSAGE") {
        return field.isRepeated ? [] : [...parametersOf(field.target(), path)];
      }
      const name = path.join(".");
      const plain = [name, { within, field, isHex: false }] as const;
      if (field.type !== "TYPE_BYTES") return [plain];
      return [plain, [`${name}.hex`, { within, field, isHex: true }]];
    }),
  );
}

/** Returns the message in its plain form. */
export function queryToMessage(
  parameters: ReadonlyMap<string, Parameter>,
  query: string,
): Result<Draft, Refusal> {
  // URLSearchParams would replace bad bytes silently, and the answer would be for another key.
  if (!isUtf8(query)) {
    return failed(invalidField(new Flaw("is not percent-encoded UTF-8; give bytes as NAME.hex")));
  }
  const message: Draft = {};
  for (const [name, text] of new URLSearchParams(query)) {
    const parameter = parameters.get(name);
    if (parameter === undefined) {
      const known = [...parameters.keys()].join(", ") || "none";
      const problem = `has no parameter ${JSON.stringify(name)}; its parameters are: ${known}`;
      return failed(invalidField(new Flaw(problem)));
    }
    const flaw = put(message, parameter, text);
    if (flaw !== undefined) return failed(invalidField(flaw.within(name)));
  }
  return ok(message);
}

function isUtf8(query: string): boolean {
  try {
    decodeURIComponent(query);
    return true;
  } catch {
    return false;
  }
}

function put(message: Draft, parameter: Parameter, text: string): Flaw | undefined {
  const value = parse(parameter, text);
  if (value instanceof Flaw) return value;
  const { name, isRepeated } = parameter.field;
  let inner = message;
  for (const step of parameter.within) inner = (inner[step] ??= {}) as Draft;
  if (isRepeated) ((inner[name] ??= []) as unknown[]).push(value);
  else if (name in inner) return new Flaw("is given twice");
  else inner[name] = value;
  return undefined;
}

function parse({ field, isHex }: Parameter, text: string): unknown {
  switch (field.type) {
    case "TYPE_STRING":
      return text;
    case "TYPE_BYTES":
      if (!isHex) return Buffer.from(text);
      return /^([0-9a-f]{2})*$/i.test(text)
        ? Buffer.from(text, "hex")
        : new Flaw("must be pairs of hex digits");
    case "TYPE_BOOL":
      return text === "true" || (text === "false" ? false : new Flaw("must be true or false"));
    case "TYPE_ENUM": {
      const { values } = field.target();
      return values.get(text) ?? new Flaw(`must be one of ${[...values.keys()].join(", ")}`);
    }
    case "TYPE_DOUBLE":
    case "TYPE_FLOAT":
      return /^-?\d+(\.\d+)?$/.test(text) ? Number(text) : new Flaw("must be a decimal number");
    default: {
      const most = field.type.endsWith("64") ? Number.MAX_SAFE_INTEGER : 2 ** 32 - 1;
      const fits = /^\d+$/.test(text) && Number(text) <= most;
      return fits ? Number(text) : new Flaw(`must be a whole number from 0 to ${most}`);
    }
  }
}
