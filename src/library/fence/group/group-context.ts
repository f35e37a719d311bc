/**
 * What a seat gives to the parts that work for it in one group: the session, the take-over, the
 * hand-overs and the releases.
 */

import type { GroupId, MonotonicMs } from "../../../common/base/brands.ts";
import type { Prng } from "../../../common/base/prng.ts";
import type { Client } from "../../client/client.ts";
import type { CoordinationError } from "../../client/errors.ts";
import { localError } from "../../client/errors.ts";
import type { Clock, Timers } from "../../client/ports.ts";
import type { Owner } from "../../../common/wire/api.ts";
import type { Reason } from "../../../common/wire/errors.ts";
import type { EpochMemory } from "../epochs/epochs.ts";
import type { LeaseEvent, TimelessLeaseInput } from "../leases/lease-steps.ts";
import type { NodeLineage } from "../lineage/node-lineage.ts";
import type { Lateness } from "../renewal/lateness.ts";
import type { TimelessSeatEvent } from "../seat-events.ts";

export interface GroupContext {
  readonly client: Client;
  readonly owner: Owner;
  readonly group: GroupId;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly prng: Prng;
  /**
   * Nothing is asked of the directory any more, in no group: the seat stops, or another process is
   * this incarnation and may hold what this one would renew, accept or give up (law 13).
   */
  readonly stopped: AbortSignal;
  /** Nothing is served any more. */
  readonly ended: AbortSignal;
  readonly epochs: EpochMemory;
  /** undefined: the node's memory cannot record one. */
  readonly lineage?: NodeLineage | undefined;
  /** How long what was admitted may take to end when a range is handed over. */
  readonly drainMs: number;
  readonly lateness: Lateness;
  /** Begins the watch anew, at another server. */
  readonly restartWatch: () => void;
  readonly emit: (event: TimelessSeatEvent) => void;
  /** The seat can't go on; aborts `stopped`. */
  readonly fail: (reason: Reason, message: string) => void;
}

/** How those parts act on the group's leases and its session. */
export interface GroupSteps {
  /** `heardMs`: when what is told was heard in this process; undefined: now. */
  step(input: TimelessLeaseInput, heardMs?: MonotonicMs): readonly LeaseEvent[];
  /** Renews now, instead of when the interval is over. */
  renewSoon(): void;
  /** The same, unless `isNeedless` is true once the renewal under way has ended. */
  renewUnless(isNeedless: () => boolean): void;
  /** Whether anything may be given up yet; asked again at every step. */
  mayGiveUp(): boolean;
}

/** Lets requests and renewals run between two slices of long work. */
export function nextTurn(timers: Timers): Promise<void> {
  return new Promise((resolve) => timers.afterReading(resolve));
}

/** Of what the seat refuses by itself. */
export function refusedHere(
  reason: Reason,
  why: string,
  then = "the leases will expire",
): CoordinationError {
  return localError(reason, `${why}; ${then}`);
}
