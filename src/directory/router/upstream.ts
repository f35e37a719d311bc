/**
 * The directory's answers as a router hands them on: refusals are values again, and headers name no
 * server, because clients learn from them at which address which server is.
 */

import type { ServerId } from "../../common/base/brands.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import type { CallOptions } from "../../library/client/calls/call.ts";
import type { Client } from "../../library/client/client.ts";
import { CoordinationError } from "../../library/client/errors.ts";
import type { Clock, Timers } from "../../library/client/ports.ts";
import type { Header, LookupBatchAnswer, Refusal, Staleness } from "../../common/wire/api.ts";
import { refusal } from "../../common/wire/refusal.ts";

export const RETRY_MS = 200;
/** Of what a router asks for itself: a silent server leaves time for the others. */
export const OWN_CALL: CallOptions = { deadlineMs: 2_500, attemptMs: 1_000 };
/** The wire's word for "never": 49 days. */
const NEVER_MS = 2 ** 32 - 1;

export interface Upstream {
  /** Of the directory, or of other routers. */
  readonly client: Client;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Ends the router; its watchers are told to resume elsewhere. */
  readonly signal: AbortSignal;
}

export function relayedHeader(header: Header): Header {
  return {
    ...header,
    serverId: 0 as ServerId,
    leaderServerId: undefined,
    patienceMs: undefined,
    serversDigest: undefined,
  };
}

export async function relayedAnswer<
  Answer extends Pick<LookupBatchAnswer, "header" | "otherHeaders">,
>(call: Promise<Answer>): Promise<Result<Answer, Refusal>> {
  try {
    const answer = await call;
    const others = answer.otherHeaders && { otherHeaders: answer.otherHeaders.map(relayedHeader) };
    return ok({ ...answer, header: relayedHeader(answer.header), ...others });
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error;
    return failed(error.refusal);
  }
}

/** `ageMs` is Infinity where nothing is known. */
export function stalenessOf(revisions: number, ageMs: number): Staleness {
  return { revisions, confirmedMsAgo: ageMs < NEVER_MS ? Math.ceil(ageMs) : undefined };
}

export function notHeard(): Refusal {
  const message = "this router cannot reach the cluster in time; try another";
  return refusal("TRANSIENT", message, { retryAfterMs: RETRY_MS });
}
