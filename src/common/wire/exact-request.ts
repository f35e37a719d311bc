/**
 * Encoding a request with values from a user. The wire has no form for a fraction, a negative
 * number, NaN or a value of another type, so only the sender can say which value was wrong.
 */

import { failed, ok, type Result } from "../base/result.ts";
import type { Refusal } from "./api.ts";
import { Flaw, toSnakeCase } from "./protobuf/codec.ts";
import { Mistyped, valueText } from "./protobuf/mistyped.ts";
import { WRITER } from "./protobuf/writer.ts";
import { invalidField } from "./refusal.ts";
import type { MethodRow } from "./rpc.ts";

/** Fails with INVALID if a field cannot hold its value. */
export function encodeExactly<Request>(
  row: Pick<MethodRow<Request, unknown>, "encodeRequest" | "decodeRequest">,
  request: Request,
): Result<Buffer, Refusal> {
  // Other messages share the writer, and may have left a note.
  WRITER.takeUnfit();
  const encoded = encodeTyped(row, request);
  const unfit = WRITER.takeUnfit();
  if (!encoded.ok || unfit === undefined) return encoded;
  const { max, min, value } = unfit;
  const name = toSnakeCase(unfit.name);
  // Encoding keeps no path, for speed. The decoder stops at the same field, and knows its path.
  const decoded = row.decodeRequest(encoded.value);
  // A load report is judged by the server, which counts the rejected ones in a metric.
  if (decoded.ok) return encoded;
  const path = decoded.error.field ?? name;
  const field = path.replace(/^.*\.|\[\d+\]$/g, "") === name ? path : name;
  const bounds = `from ${min} to ${max === Number.MAX_SAFE_INTEGER ? "2^53 - 1" : max}`;
  const problem = `is ${valueText(value)}, must be a whole number ${bounds}`;
  return failed(invalidField(new Flaw(problem, field)));
}

/** Fails with INVALID if a field that is not a number has the wrong type. */
export function encodeTyped<Request>(
  row: Pick<MethodRow<Request, unknown>, "encodeRequest">,
  request: Request,
): Result<Buffer, Refusal> {
  WRITER.checksTypes = true;
  try {
    return ok(row.encodeRequest(request));
  } catch (error) {
    if (error instanceof Mistyped) return failed(invalidField(error.flaw));
    throw error;
  } finally {
    WRITER.checksTypes = false;
  }
}
