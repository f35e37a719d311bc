/**
 * The contract's signals for storage nodes that speak HTTP: a refusal as status, headers and a
 * JSON body, and the way back for their clients. Reading is total: of a foreign or broken body
 * nothing is believed.
 */

import type { Refusal } from "../../common/wire/api.ts";
import { isReason, reasonRow } from "../../common/wire/errors.ts";
import { refusalNamed } from "../../common/wire/refusal.ts";
import { descriptorToJson, fieldsOf, itemsOf, jsonToDescriptor } from "./descriptor-json.ts";
import { localRefusal } from "./errors.ts";
import { NO_PROOF } from "./routing/attempts/attempt.ts";
import type { Signal } from "./signals.ts";

/** Repeats the cause of a stranger's denial, for a response whose body cannot be read. */
export const CAUSE_HEADER = "cadastre-cause";

/** The HTTP error response of a storage node. */
export interface HttpRefusal {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** `{"error": {"reason", "message", "metadata", "field", "retryAfterMs", "descriptors"}}`. */
  readonly body: string;
}

/** Converts a rejection by the guard, or by the node itself, to an HTTP response. */
export function refusalToHttp(refusal: Refusal): HttpRefusal {
  const { descriptors, field, message, metadata, reason, retryAfterMs } = refusal;
  const headers: Record<string, string> = { "content-type": "application/json" };
  if (retryAfterMs !== undefined) headers["retry-after"] = String(Math.ceil(retryAfterMs / 1_000));
  if (metadata["cause"] === NO_PROOF) headers[CAUSE_HEADER] = NO_PROOF;
  const error = {
    reason,
    message,
    metadata,
    field: field ?? null,
    retryAfterMs: retryAfterMs ?? null,
    descriptors: descriptors.map(descriptorToJson),
  };
  return { status: reasonRow(reason).http, headers, body: JSON.stringify({ error }) };
}

/** A failed HTTP request to a storage node. */
export interface HttpFailure {
  readonly address: string;
  /** Whether the request changes anything. */
  readonly mutates: boolean;
  /** The response body; undefined: no response came. */
  readonly body: string | undefined;
}

/** Converts a failed HTTP request to a signal. {@link nextStep} says what the client does next. */
export function httpToSignal({ address, body, mutates }: HttpFailure): Signal {
  const refusal = body === undefined ? undefined : textToRefusal(body, mutates);
  if (refusal !== undefined) return { refusal, isAnswered: true };
  const metadata = { address };
  if (!mutates) {
    const message = `${address}: no answer; ask again`;
    return { refusal: localRefusal("TRANSIENT", message, { metadata }), isAnswered: false };
  }
  const message = `${address}: no answer; it may be done, repeat it with the same operation id`;
  return { refusal: localRefusal("UNCERTAIN", message, { metadata }), isAnswered: false };
}

function textToRefusal(text: string, mutates: boolean): Refusal | undefined {
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch {
    return undefined;
  }
  const error = fieldsOf(fieldsOf(body)["error"]);
  const { descriptors, field, message, metadata, reason, retryAfterMs } = error;
  if (typeof reason !== "string") return undefined;
  // Other programs send an `error.reason` too, but no descriptors.
  if (!isReason(reason) && !Array.isArray(descriptors)) return undefined;
  const isDelay = typeof retryAfterMs === "number" && retryAfterMs >= 0;
  const said = {
    message: typeof message === "string" ? message : reason,
    metadata: textsOf(metadata),
    field: typeof field === "string" ? field : undefined,
    retryAfterMs: isDelay ? Math.min(retryAfterMs, RETRY_MS_MAX) : undefined,
    descriptors: itemsOf(descriptors).flatMap((one) => jsonToDescriptor(one) ?? []),
  };
  return refusalNamed(reason, said, mutates ? "UNCERTAIN" : "TRANSIENT");
}

const RETRY_MS_MAX = 3_600_000;

function textsOf(json: unknown): Record<string, string> {
  const entries = Object.entries(fieldsOf(json));
  return Object.fromEntries(
    entries.flatMap(([name, value]) => (typeof value === "string" ? [[name, value]] : [])),
  );
}
