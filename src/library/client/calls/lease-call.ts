/**
 * How the node library marks the calls that leases depend on. They are hedged at each server in
 * turn, also at one that answers other calls. An attempt stays open until the deadline, and no
 * second one joins it at its server (law 51).
 */

/** A symbol, because it is no option for users. */
export const LEASE_CALL: unique symbol = Symbol("lease call");

export interface LeaseCall {
  /** Hedges this soon while answers are fast, if that is sooner than usual. */
  readonly hedgeMs?: number;
  /** While an attempt is open, the call outlasts its deadline until this long after its start. */
  readonly usefulMs?: number;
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
