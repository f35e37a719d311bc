/**
 * PostgreSQL's errors as rejections that tell a client whether to retry, and where. Errors of the
 * application's own statements pass through unchanged.
 */

import { isError } from "../../common/base/result.ts";
import { toError } from "../request/errors.ts";
import { Rejection } from "../request/context.ts";
import type { Reason } from "../../common/wire/errors.ts";
import { SAVEPOINT } from "./nested-transactions.ts";

const STALE_EPOCH = "YC001";
const OTHER_CLUSTER = "YC002";
const OTHER_CREDENTIALS = "YC003";
const TOO_OLD = "YC004";
const NO_SUCH_SAVEPOINT = "3B001";
const LOCK_NOT_AVAILABLE = "55P03";
export const QUERY_CANCELED = "57014";
const IN_FAILED_TRANSACTION = "25P02";
/** A serialization failure and a deadlock. */
const CONFLICTS = ["40001", "40P01"];
/** What deferred constraints and triggers raise: bad data, a violation, or their own exception. */
const REFUSED_COMMIT = /^(22|23|P0)/;
/** The schema, a table, a routine or a type does not exist. */
const MISSING = ["3F000", "42P01", "42883", "42704"];
/** What a standby answers to a write, and to a serializable transaction. */
const STANDBY = ["25006", "0A000"];
const CAUSES_MAX = 8;

/** A failure before the work has begun, which the fence can repair for the next attempt. */
export class SetupError extends Error {
  readonly lacks: "primary" | "schema" | "epoch";

  constructor(lacks: SetupError["lacks"], cause: unknown) {
    super(textOf(cause), { cause });
    this.lacks = lacks;
  }
}

/** Only for the fence's own statements: from the work, the same codes mean a mistake in it. */
export function throwSetupError(error: unknown): never {
  // Schema version 1 has no codes of its own for a standby or a missing epoch.
  const [code, text] = [codeOf(error), textOf(error)];
  if (STANDBY.includes(code) || text.startsWith("a standby"))
    throw new SetupError("primary", error);
  if (text.includes("has not been raised")) throw new SetupError("epoch", error);
  if (MISSING.includes(code)) throw new SetupError("schema", error);
  return throwOwnError(error);
}

/** The cancellation of one of the fence's own statements says nothing about the work. */
export function throwOwnError(error: unknown): never {
  throw codeOf(error) === QUERY_CANCELED ? transient(error) : error;
}

/** The SQLSTATE or system error code, or the empty string. */
export function codeOf(error: unknown): string {
  return isError(error) && "code" in error ? String(error.code) : "";
}

export function isConflict(error: unknown): boolean {
  return CONFLICTS.some((code) => findCause(error, code) !== undefined);
}

/** Query builders wrap the driver's error. A Rejection is final, whatever has caused it. */
function findCause(error: unknown, code: string, depth = 0): Error | undefined {
  if (!isError(error) || error instanceof Rejection) return undefined;
  if (codeOf(error) === code) return error;
  return depth < CAUSES_MAX ? findCause(error.cause, code, depth + 1) : undefined;
}

/** What to throw for a failed transaction. `broken` is the connection's error, if it had one. */
export function explain(error: unknown, broken: unknown): unknown {
  if (error instanceof Rejection || error instanceof SetupError) return error;
  const code = codeOf(error);
  if (code === STALE_EPOCH) return rejection("STALE_EPOCH", toError(error).message, error);
  if (code === OTHER_CLUSTER) return rejection("CLUSTER_MISMATCH", textOf(error), error);
  if (code === OTHER_CREDENTIALS) return expiredId("credentials", error);
  if (code === TOO_OLD) return expiredId("age", error);
  if (broken !== undefined) return transient(code === "" ? broken : error);
  const lockError = findCause(error, LOCK_NOT_AVAILABLE);
  if (lockError !== undefined) return transient(lockError);
  if (findCause(error, NO_SUCH_SAVEPOINT)?.message.includes(SAVEPOINT) === true) {
    return new Error(
      "the fenced transaction has ended early; do not COMMIT or ROLLBACK without your own BEGIN",
      { cause: error },
    );
  }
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

/** An earlier attempt has been applied, so this failure must not say that nothing was. */
export function unreadResult(cause: unknown): Rejection {
  const message = `the stored result could not be read (${textOf(cause)}); repeat the operation`;
  return rejection("UNCERTAIN", message, cause);
}

export function expiredId(why: "credentials" | "age" | "body", cause: unknown): Rejection {
  const error = new Rejection("EXPIRED_ID", textOf(cause), { metadata: { cause: why } });
  const headers = { "cadastre-outcome": "unknown", "cadastre-reason": "EXPIRED_ID" };
  return Object.assign(error, { cause, statusCode: 409, headers });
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
