/**
 * The one error that the client library throws: why a call did not succeed, whether it may have
 * been applied, and what was tried. Decisions go by `reason`, `outcome` and `retry`, never by text.
 */

import { foldFields } from "../../common/base/text/folded.ts";
import type { Refusal, RequestId } from "../../common/wire/api.ts";
import { type Reason, type ReasonRow, reasonRow } from "../../common/wire/errors.ts";
import { refusal as makeRefusal } from "../../common/wire/refusal.ts";

/** One attempt at one server. */
export interface Attempt {
  readonly address: string;
  /** UNCERTAIN if no response came, or if the server returned that reason. */
  readonly reason: Reason;
  /** One line, as the server or the channel gave it. */
  readonly message: string;
  readonly elapsedMs: number;
}

/** What a {@link CoordinationError} is made of. */
export interface CoordinationFailure {
  readonly refusal: Refusal;
  readonly outcome: "notApplied" | "unknown";
  readonly attempts: readonly Attempt[];
  readonly requestId: RequestId | undefined;
}

/**
 * A call to the cluster failed. The message is one line with the cause and the remedy.
 *
 * - `reason` is one of the reasons in proto/cadastre/v1/errors.proto.
 * - `outcome`: `notApplied` is certain; `unknown` means that some attempt may have been applied.
 * - `retry` is the action prescribed for the reason. The library has already followed it as
 *   far as the deadline allowed; `refresh` is always left to the caller.
 * - `requestId`: pass it in a later call of the same method, with the same request, to resolve an
 *   unknown outcome; within ten minutes, or it is EXPIRED_ID and you must read the current state.
 *   Undefined for calls that are safe to repeat as they are.
 */
export class CoordinationError extends Error {
  override readonly name = "CoordinationError";
  readonly reason: Reason;
  readonly refusal: Refusal;
  readonly outcome: "notApplied" | "unknown";
  readonly retry: ReasonRow["retry"];
  readonly attempts: readonly Attempt[];
  readonly requestId: RequestId | undefined;

  constructor(failure: CoordinationFailure) {
    super(failure.refusal.message);
    this.reason = failure.refusal.reason;
    this.refusal = failure.refusal;
    this.outcome = failure.outcome;
    this.retry = reasonRow(failure.refusal.reason).retry;
    this.attempts = failure.attempts;
    this.requestId = failure.requestId;
    foldFields<CoordinationError>(this, "refusal", "attempts", "requestId");
  }
}

/** Creates an error value that originates in this process, not in a server. */
export function localRefusal(
  reason: Reason,
  message: string,
  details: Partial<Omit<Refusal, "reason" | "message">> = {},
): Refusal {
  return makeRefusal(reason, message, details);
}

/** The error of a call that has certainly changed nothing. */
export function notApplied(refusal: Refusal, attempts: readonly Attempt[] = []): CoordinationError {
  return new CoordinationError({ refusal, outcome: "notApplied", attempts, requestId: undefined });
}

/** An error that this process raises itself, before anything was changed. */
export function localError(...parts: Parameters<typeof localRefusal>): CoordinationError {
  return notApplied(localRefusal(...parts));
}

export function noSuchKeyspace(keyspace: string): CoordinationError {
  return localError(
    "NOT_FOUND",
    `there is no keyspace ${keyspace}; create it first, or check the name`,
    { metadata: { keyspace } },
  );
}

/** For catch clauses around calls: anything but a CoordinationError is a bug and goes on. */
export function asCoordinationError(error: unknown): CoordinationError {
  if (error instanceof CoordinationError) return error;
  throw error;
}
