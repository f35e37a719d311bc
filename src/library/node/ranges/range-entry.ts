/**
 * A node's one record of a range, from its grant until it leaves or is split or merged. The seat's
 * table holds it, as `Hold.entry`.
 */

import type { ParticipantEntry } from "../../fence/participant.ts";
import { RunningRequests } from "../life/running-requests.ts";
import type { HandOver } from "./hand-over.ts";
import { LeasedRange } from "./leased-range.ts";
import { GRANTED, type RangeState } from "./lifecycle.ts";

/** Why the application cannot use a range yet. `why` undefined: it has not failed for good. */
export interface PreparationFailure {
  readonly why: string | undefined;
}

/** How the listeners of a new range have ended. "skipped": they were never called. */
export type Preparation = "skipped" | "failed" | "prepared";

/** The fields that are all empty in an idle range. Idle ranges share one object to stay small. */
export interface RangeStatus {
  /** The running listeners of a new range. Later events for its keys wait for them. */
  readonly preparation: Promise<Preparation> | undefined;
  /** The latest `acquired` has failed, or the range's worker has. */
  readonly failure: PreparationFailure | undefined;
  /** Why `isHealthy` has failed at the last probe. */
  readonly sickness: string | undefined;
  /** A request was turned away because the listeners had not finished. */
  readonly isWanted: boolean;
  /** The number of drains that are turning new operations away. */
  readonly closedCount: number;
  readonly handOver: HandOver | undefined;
  readonly application: unknown;
}

const IDLE: RangeStatus = {
  preparation: undefined,
  failure: undefined,
  sickness: undefined,
  isWanted: false,
  closedCount: 0,
  handOver: undefined,
  application: undefined,
};

export class RangeEntry implements ParticipantEntry {
  state: RangeState = GRANTED;
  status: RangeStatus = IDLE;
  range: LeasedRange;
  replication: unknown;
  #requests: RunningRequests | undefined;

  constructor(range: LeasedRange) {
    this.range = range;
  }

  update(change: Partial<RangeStatus>): void {
    const status = { ...this.status, ...change };
    this.status = Object.values(status).some(Boolean) ? status : IDLE;
  }

  get application(): unknown {
    return this.status.application;
  }

  set application(application: unknown) {
    this.update({ application });
  }

  get requests(): RunningRequests {
    return (this.#requests ??= new RunningRequests());
  }

  /** A request or a stream is running. */
  get isBusy(): boolean {
    return this.#requests !== undefined && (!this.#requests.isIdle || this.#requests.hasStreams);
  }

  /** For handlers. Their clients repeat aborted work, so this does not count as watched. */
  get signal(): AbortSignal {
    return LeasedRange.leaseOf(this.range).signal;
  }

  cutStreams(): void {
    this.#requests?.cutStreams(this.status.sickness !== undefined);
  }

  loseLease(): void {
    this.cutStreams();
    LeasedRange.leaseOf(this.range).lose();
  }

  /** Takes over the signals and the running requests of the ranges that this one continues. */
  adopt(parts: readonly RangeEntry[]): void {
    for (const { isBusy, range, state } of parts) {
      LeasedRange.leaseOf(range).passOn(range, this.range, isBusy || !state.isPrepared);
    }
    const lists = parts.flatMap((part) => part.#requests ?? []);
    if (lists.length > 0) this.requests.adopt(lists, this.range.span);
  }
}
