/**
 * The owner's rule for a repeat that finds neither a running attempt nor a result (law 56, decision
 * 0128). An earlier attempt may have run at another owner, so only some handlers may run again.
 */

import { failed, type Result } from "../../common/base/result.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { reasonRow } from "../../common/wire/errors.ts";
import { localRefusal } from "../client/errors.ts";
import { NO_RECEIPT, UNSTARTED } from "../client/routing/attempts/attempt.ts";
import { isWithdrawable } from "../request/running-handler.ts";
import { Rejection } from "../request/context.ts";

/** RFC 9110 §9.2.2. */
const IDEMPOTENT_METHODS: ReadonlySet<unknown> = new Set([
  "GET",
  "HEAD",
  "OPTIONS",
  "TRACE",
  "PUT",
  "DELETE",
]);

export function isIdempotentMethod(method: string | undefined): boolean {
  return IDEMPOTENT_METHODS.has(method);
}

export function noReceipt(): Refusal {
  const message =
    "an earlier attempt may have run, and this node has no receipt for it (if the handler " +
    "is idempotent or records operation ids, as with cadastre/postgres, give it " +
    "`repeatable: true`, or its sidecar --repeatable)";
  return localRefusal("EXPIRED_ID", message, { metadata: { cause: NO_RECEIPT } });
}

/**
 * For the first attempt at a handler that no repeat can start. If that attempt was not applied,
 * neither were the repeats that its client sent while it waited, although they got no answer.
 */
export function vouchForRepeats<T>(result: Result<T, Refusal>): Result<T, Refusal> {
  if (result.ok || reasonRow(result.error.reason).outcome === "unknown") return result;
  return failed({ ...result.error, metadata: { ...result.error.metadata, [UNSTARTED]: "true" } });
}

/**
 * A refusal that asks for a retry says that nothing was applied, and the retry would count as a
 * first attempt. That is untrue once the handler has written to another key.
 */
export function afterNestedWrite(thrown: unknown): unknown {
  const asksForRetry = thrown instanceof Rejection && isWithdrawable(thrown.refusal.reason);
  return asksForRetry ? new Rejection("UNCERTAIN", thrown.message) : thrown;
}
