/**
 * The errors with which a call can end. Each is made from the history of the call's attempts, and
 * says whether a mutation may have been applied.
 */

import type { Refusal, RequestId } from "../../../common/wire/api.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import { type Attempt, CoordinationError, localRefusal } from "../errors.ts";

export interface History {
  readonly name: string;
  readonly requestId: RequestId | undefined;
  readonly deadlineMs: number;
  readonly attempts: Attempt[];
  mayBeApplied: boolean;
  lastRefusal: Refusal | undefined;
  /** The last shard that a refusal was about. The last attempt may just meet a dead server. */
  failedShard: string | undefined;
  /** The last answer of any server, if it said what the operator has to mend. */
  denial: Refusal | undefined;
  /** The attempt that was answered. It is noted only for a batch, whose items can still fail. */
  answered?: Pick<Attempt, "address" | "elapsedMs">;
}

export function newHistory(
  { name, requestId }: Pick<History, "name" | "requestId">,
  deadlineMs: number,
): History {
  return {
    name,
    requestId,
    deadlineMs,
    attempts: [],
    mayBeApplied: false,
    lastRefusal: undefined,
    failedShard: undefined,
    denial: undefined,
  };
}

/** The history of a batch, as that of one of its items. */
export function copyOfHistory(batch: History, requestId: RequestId, deadlineMs: number): History {
  return { ...batch, requestId, deadlineMs, attempts: [...batch.attempts] };
}

/** The error of an item that the answer to its batch has rejected. */
export function refusedInBatch(refusal: Refusal, history: History): CoordinationError {
  const { message, reason } = refusal;
  if (history.answered) history.attempts.push({ ...history.answered, reason, message });
  history.mayBeApplied ||= reasonRow(reason).outcome === "unknown";
  return refused(refusal)(history);
}

export function noteRefusal(history: History, refusal: Refusal): void {
  const { address, cause, group } = refusal.metadata;
  history.lastRefusal = refusal;
  if (Number(group) > 0) history.failedShard = group;
  if (cause === "expired" || cause === "plaintext" || cause === "clusterVersion")
    history.denial = refusal;
  // Only an attempt that got no answer names an address.
  else if (address === undefined) history.denial = undefined;
}

/** Called when no attempt is open any more, because only then is the outcome known. */
export type Ending = (history: History) => CoordinationError;

export function refused(refusal: Refusal): Ending {
  return ({ attempts, mayBeApplied, requestId }) => {
    const outcome = mayBeApplied ? "unknown" : "notApplied";
    return new CoordinationError({ refusal, outcome, attempts, requestId });
  };
}

const START_SERVERS =
  "nothing was changed: check the address, or start the servers (to try it out: npx cadastre dev)";

/** grpc-js passes the socket's error on only as text. It decides nothing but our wording. */
function wasNotConnected({ message }: Attempt): boolean {
  return /\(14 UNAVAILABLE: connect ECONNREFUSED /.test(message);
}

/** The deadline is over, or the stated delay would outlast it. */
export function deadlineEnded(history: History): CoordinationError {
  const { attempts, deadlineMs, lastRefusal: last, mayBeApplied, name, requestId } = history;
  if (history.denial !== undefined && !mayBeApplied) return refused(history.denial)(history);
  const addresses = [...new Set(attempts.map((attempt) => attempt.address))];
  const tried = `${attempts.length} attempt(s) at ${addresses.length} server(s)`;
  const lastAttempt = attempts.at(-1);
  const lastWords =
    lastAttempt === undefined ? "" : `; last ${lastAttempt.reason}: ${lastAttempt.message}`;
  const remedy = mayBeApplied
    ? `it may have been applied: ${repeatAdvice(requestId)}`
    : "nothing was changed: try again later, or check that the servers are running and reachable";
  const shard = last?.metadata["group"] === undefined ? history.failedShard : undefined;
  const earlier = shard === undefined ? "" : `; shard ${shard} was unavailable`;
  const lastReason = lastAttempt?.reason ?? "TRANSIENT";
  const settled = lastReason === "UNCERTAIN" ? "TRANSIENT" : lastReason;
  const late = `${name} did not succeed within ${Math.round(deadlineMs)} ms`;
  const isNobodyThere = !mayBeApplied && attempts.length > 0 && attempts.every(wasNotConnected);
  return new CoordinationError({
    refusal: localRefusal(
      mayBeApplied ? "UNCERTAIN" : settled,
      isNobodyThere
        ? `nothing listens at ${addresses.join(", ")} (ECONNREFUSED), so ${late}; ${START_SERVERS}`
        : `${late}, after ${tried}; ${remedy}${earlier}${lastWords}`,
      {
        metadata: last?.metadata ?? {},
        retryAfterMs: last?.retryAfterMs,
        descriptors: last?.descriptors ?? [],
      },
    ),
    outcome: mayBeApplied ? "unknown" : "notApplied",
    attempts,
    requestId,
  });
}

export function cancelled(history: History): CoordinationError {
  const { attempts, mayBeApplied, name, requestId } = history;
  const remedy = mayBeApplied
    ? `it may have been applied: ${repeatAdvice(requestId)}`
    : "nothing was changed";
  return new CoordinationError({
    refusal: localRefusal(
      mayBeApplied ? "UNCERTAIN" : "TRANSIENT",
      `${name} was cancelled; ${remedy}`,
    ),
    outcome: mayBeApplied ? "unknown" : "notApplied",
    attempts,
    requestId,
  });
}

function repeatAdvice(requestId: RequestId | undefined): string {
  return requestId === undefined
    ? "repeat the same call"
    : `repeat it with request id ${requestId.clientId}/${requestId.sequence}`;
}
