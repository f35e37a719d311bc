/**
 * PostgreSQL's errors as rejections that tell a client whether to retry, and where. Errors of the
 * application's own statements pass through unchanged.
 */

import { toError } from "../api/errors.ts";
import { Rejection } from "../api/node/request.ts";
import type { Reason } from "../wire/errors.ts";

const STALE_EPOCH = "YC001";
const LOCK_NOT_AVAILABLE = "55P03";
const IN_FAILED_TRANSACTION = "25P02";
/** A serialization failure and a deadlock. */
const CONFLICTS = ["40001", "40P01"];
/** What deferred constraints and triggers raise: bad data, a violation, or their own exception. */
const REFUSED_COMMIT = /^(22|23|P0)/;

/** The SQLSTATE or system error code, or the empty string. */
export function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

export function isConflict(error: unknown): boolean {
  return CONFLICTS.includes(codeOf(error));
}

/** What to throw for a failed transaction. `broken` is the connection's error, if it had one. */
export function explain(error: unknown, broken: unknown): unknown {
  if (error instanceof Rejection) return error;
  const code = codeOf(error);
  if (code === STALE_EPOCH) return rejection("STALE_EPOCH", toError(error).message, error);
  if (broken !== undefined) return transient(code === "" ? broken : error);
  if (code === LOCK_NOT_AVAILABLE) return transient(error);
  if (code !== IN_FAILED_TRANSACTION) return error;
  return new Error(
    "the work went on after an SQL error, so nothing was committed; rethrow it or use a SAVEPOINT",
    { cause: error },
  );
}

export function explainCommit(error: unknown): unknown {
  if (isConflict(error) || REFUSED_COMMIT.test(codeOf(error))) return error;
  const message = `COMMIT may have succeeded (${textOf(error)}); repeat it with its operation id`;
  return rejection("UNCERTAIN", message, error);
}

export function transient(cause: unknown): Rejection {
  const message = `PostgreSQL committed nothing (${textOf(cause)}); try it again`;
  return rejection("TRANSIENT", message, cause);
}

/** Express and Fastify answer with the `statusCode` of an error that the application lets pass. */
function rejection(reason: Reason, message: string, cause: unknown): Rejection {
  const statusCode = reason === "UNCERTAIN" ? 502 : 503;
  return Object.assign(new Rejection(reason, message), { cause, statusCode });
}

/** Node's error for a host with several addresses has a code, and no message. */
function textOf(error: unknown): string {
  return toError(error).message || codeOf(error);
}
