/**
 * How the node library marks the calls that leases depend on. Their attempts stay open until the
 * deadline, and they are hedged again and again, also at a server that answers other calls.
 */

import type { Result } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";

/** A symbol, because it is no option for users. */
export const LEASE_CALL: unique symbol = Symbol("lease call");

export interface LeaseCall {
  /** Hedges this soon while answers are fast, if that is sooner than usual. */
  readonly hedgeMs?: number;
  /** Leaves the attempts open when the call fails. */
  readonly late?: {
    /** For how long after the call's start an answer is of use. */
    readonly withinMs: number;
    /** Hears each answer or final refusal that comes after the call, unless its signal aborts. */
    readonly onAnswer: (answer: Result<unknown, Refusal>) => void;
  };
}

export interface LeaseCallOptions {
  readonly deadlineMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly [LEASE_CALL]?: LeaseCall;
}

/** The options of a call that leases depend on. */
export function leaseCall(options: LeaseCallOptions, how: LeaseCall = {}): LeaseCallOptions {
  return { ...options, [LEASE_CALL]: how };
}
