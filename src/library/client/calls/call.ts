/**
 * One call, over as many attempts as its deadline allows. The contract's table (wire/errors.ts)
 * says what follows a refusal. No answer counts as UNCERTAIN, which for a read is like TRANSIENT.
 *
 *   never, refresh   thrown
 *   otherServer      the next server: at once while one is untried, then after a backoff
 *   sameRequest      the same for the identical request; the outcome is unknown from then on
 *   afterBackoff     the same server after its stated delay; another if it is overloaded even then
 *
 * This file says what a call is, and calls/running-call.ts makes it.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { Prng } from "../../../common/base/prng.ts";
import type { Result } from "../../../common/base/result.ts";
import type { ApiServices, CallContext } from "../../../common/wire/api-services.ts";
import type { Refusal, RequestId } from "../../../common/wire/api.ts";
import type { Clock, Timers } from "../ports.ts";
import type { History } from "./call-errors.ts";
import type { SeenRevisions } from "./seen-revisions.ts";
import type { Servers } from "../servers.ts";

/** Optional limits of one call. */
export interface CallOptions {
  /** Deadline for all attempts together, in ms. Infinity: no deadline. */
  readonly deadlineMs?: number | undefined;
  /**
   * Timeout of each attempt at one server, in ms. Default: 2,000, or three times what the last
   * answer took if that is more.
   */
  readonly attemptMs?: number | undefined;
  /**
   * Also asks another server when one has been silent this long, in ms; Infinity: never. Default:
   * 500, or twice what the last answer took if that is more. With `attemptMs`: never.
   */
  readonly hedgeMs?: number | undefined;
  /** Throw WRONG_GROUP, rather than follow a range that a split has moved to another shard. */
  readonly stayInGroup?: boolean | undefined;
  /** Cancels the wait. A mutation in flight may still be applied. */
  readonly signal?: AbortSignal | undefined;
}

/** What a call is, beside its limits. */
export interface CallSpec<Answer> {
  readonly name: string;
  readonly effect: "read" | "mutation";
  /** Whose leader, or with `mayLag` any of whose replicas, saves a hop; a hint. */
  readonly group: GroupId | undefined;
  /** Whether the answer claims to be the present state (law 19). */
  readonly presentState: boolean;
  /** It never goes back, and may be old all the same: no request id is made from its revision. */
  readonly mayLag?: boolean;
  /** A second copy does no harm, even if it arrives after the caller's next call. */
  readonly mayHedge: boolean;
  readonly requestId: RequestId | undefined;
  /** Where to record the attempts, if they are shared with a batch. It may hold earlier ones. */
  readonly history?: History | undefined;
  readonly send: (services: ApiServices, context: CallContext) => Promise<Result<Answer, Refusal>>;
}

export interface CallDependencies {
  readonly servers: Servers;
  readonly seen: SeenRevisions;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly prng: Prng;
  readonly defaultDeadlineMs: number;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
}
