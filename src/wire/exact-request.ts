/**
 * Encoding a request with numbers from a user. The wire has no form for a fraction, a negative
 * number or NaN, so only the sender can say which value was wrong.
 */

import { failed, ok, type Result } from "../base/result.ts";
import type { Refusal } from "./api.ts";
import { Flaw, toSnakeCase } from "./protobuf/codec.ts";
import { WRITER } from "./protobuf/writer.ts";
import { invalidField } from "./refusal.ts";
import type { MethodRow } from "./rpc.ts";

const SHOWN_CHARS_MAX = 40;

/** Fails with INVALID if an integer field cannot hold its value. */
export function encodeExactly<Request>(
  row: Pick<MethodRow<Request, unknown>, "encodeRequest" | "decodeRequest">,
  request: Request,
): Result<Buffer, Refusal> {
  // Other messages share the writer, and may have left a note.
  WRITER.takeUnfit();
  const bytes = row.encodeRequest(request);
  const unfit = WRITER.takeUnfit();
  if (unfit === undefined) return ok(bytes);
  const { max, min, value } = unfit;
  const name = toSnakeCase(unfit.name);
  // Encoding keeps no path, for speed. The decoder stops at the same field, and knows its path.
  const decoded = row.decodeRequest(bytes);
  // A load report is judged by the server, which counts the rejected ones in a metric.
  if (decoded.ok) return ok(bytes);
  const path = decoded.error.field ?? name;
  const field = path.replace(/^.*\.|\[\d+\]$/g, "") === name ? path : name;
  const bounds = `from ${min} to ${max === Number.MAX_SAFE_INTEGER ? "2^53 - 1" : max}`;
  const problem = `is ${valueText(value)}, must be a whole number ${bounds}`;
  return failed(invalidField(new Flaw(problem, field)));
}

function valueText(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, SHOWN_CHARS_MAX));
  if (typeof value === "number" || value === undefined || value === null) return String(value);
  return `of type ${typeof value}`;
}
