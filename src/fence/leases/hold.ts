/**
 * One range held under one epoch by this incarnation: states and deadlines (laws 10 and 12).
 *   granted   seen as ours; not accepted, or without a deadline yet: not served
 *   held      accepted, deadline ahead: served
 *   suspect   as held, but two renewals are overdue: served, time to shed long requests
 *   draining  to be handed over or given up: nothing new is admitted, what was admitted may end
 *   closed    drained, or out of time: nothing is made of it any more, while it is given up
 *   affine    past its deadline, the directory being away, in an affinity keyspace: still served
 *   expired   the deadline has passed here; the service may still hold the lease for us: not served
 *   untrusted this node does not remember its data (law 17): never served, and given up
 *   ended     over at the service, or given up: never served again under this epoch
 */

import { assert } from "../../base/assert.ts";
import type { Epoch, MonotonicMs, Revision } from "../../base/brands.ts";
import { CLOCK_RATE_ERROR, GUARD_MS } from "../../base/lease-timing.ts";
import type { Clock } from "../../client/ports.ts";
import type { LeaseDuration, RangeRecord } from "../../wire/api.ts";
import { LEASE_MS_MIN } from "../../wire/limits.ts";
import type { HoldWork } from "./work.ts";

assert(
  deadlineOf(0 as MonotonicMs, LEASE_MS_MIN) > (2 / 3) * LEASE_MS_MIN,
  "the shortest lease outlasts two renewal intervals of a third each",
);

export type HoldKind =
  | ("granted" | "held" | "suspect" | "draining")
  | ("closed" | "affine" | "expired" | "untrusted" | "ended");

/** The owner was asked to give the range up to a successor (law 12). */
export interface AskedHandOver {
  /** Names the request. */
  readonly revision: Revision;
  readonly successorId: string;
  /** The guard is closed, and the directory may be told. */
  readonly isDrained: boolean;
}

/** A range that is to be handed over, as the request for it names it. */
export interface AskedRange {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly revision: Revision;
}

/** What a hold consists of; `kind` and `number` are kept by the lease keeper. */
export interface Hold {
  /** The newest record seen under this epoch. */
  readonly record: RangeRecord;
  readonly epoch: Epoch;
  /** Counts this process's holds: a new one after each lapse, and with other bounds. */
  readonly number: number;
  /** What was admitted under this number. */
  readonly work: HoldWork;
  /** The keys were all held without a break since the hold with this number was new. */
  readonly unbrokenSince: number;
  /** As of the last input; {@link holdKindAt} says what it is now. */
  readonly kind: HoldKind;
  /** Accept of this epoch has committed, its high-water being durable here. */
  readonly accepted: boolean;
  /** By this process's clock; undefined: no request of ours has set one yet. */
  readonly deadlineMs: MonotonicMs | undefined;
  /** When two renewals will be overdue; before the deadline. */
  readonly suspectAtMs: MonotonicMs | undefined;
  /** Served on until then, if the deadline passes; undefined: not beyond it. */
  readonly affineUntilMs: MonotonicMs | undefined;
  readonly handOver: AskedHandOver | undefined;
  /** Requests for a hand-over up to this one are over: taken back, or refused. */
  readonly handOversOver: Revision;
  /** By this process itself; never taken back. */
  readonly isGivenUp: boolean;
  /** Its data are not here, or of an earlier day; never taken back. */
  readonly isUntrusted: boolean;
  /** All of its keys were served here until a merge gave them a larger epoch: the data are here. */
  readonly isKept: boolean;
}

/** A hold without a break has one number, and what was admitted to it is counted together. */
export type HoldRun = Pick<Hold, "number" | "unbrokenSince" | "work">;

/** Of a range that has just been seen as ours. */
export function grantedHold(record: RangeRecord, run: HoldRun): Hold {
  return {
    record,
    epoch: record.descriptor.epoch,
    ...run,
    kind: "granted",
    accepted: false,
    deadlineMs: undefined,
    suspectAtMs: undefined,
    affineUntilMs: undefined,
    handOver: undefined,
    handOversOver: 0 as Revision,
    isGivenUp: false,
    isUntrusted: false,
    isKept: false,
  };
}

/**
 * The time at which the owner stops serving (law 10). Read `firstSentMs` before the first
 * transmission of the request that was answered.
 */
export function deadlineOf(firstSentMs: MonotonicMs, durationMs: number): MonotonicMs {
  const ownMs = (durationMs * (1 - CLOCK_RATE_ERROR)) / (1 + CLOCK_RATE_ERROR);
  return (firstSentMs + ownMs - GUARD_MS) as MonotonicMs;
}

/** Between two renewals that failed, beside the interval; the longest pause between attempts. */
const AWAY_SLACK_MS = 1_500;

/**
 * The hold after a renewal that the directory has left unanswered, or answered (`isAway` false). It
 * is served on for as long as that goes on failing: a process that has slept finds out first.
 */
export function withDirectory(
  hold: Hold,
  nowMs: MonotonicMs,
  terms: Pick<LeaseDuration, "servesOn" | "renewIntervalMs"> | undefined,
  isAway: boolean,
): Hold {
  const isFree = hold.record.successor === undefined && hold.handOver === undefined;
  const mayServeOn = isAway && terms?.servesOn === true && isFree && isServable(hold, nowMs);
  if (!mayServeOn) {
    return hold.affineUntilMs === undefined ? hold : { ...hold, affineUntilMs: undefined };
  }
  const untilMs = nowMs + 2 * terms.renewIntervalMs + AWAY_SLACK_MS;
  return { ...hold, affineUntilMs: untilMs as MonotonicMs };
}

/** What a hold is at a moment. Time alone leads from held or draining over suspect to expired. */
export function holdKindAt(
  hold: Omit<Hold, "record" | "epoch" | "number" | "unbrokenSince" | "work" | "handOversOver">,
  nowMs: MonotonicMs,
): HoldKind {
  if (hold.kind === "ended") return "ended";
  if (hold.isUntrusted) return "untrusted";
  if (hold.handOver?.isDrained === true) return "closed";
  if (!hold.accepted || hold.deadlineMs === undefined) return "granted";
  const isLeaving = hold.handOver !== undefined || hold.isGivenUp;
  if (nowMs >= hold.deadlineMs) {
    const isAffine = !isLeaving && nowMs < (hold.affineUntilMs ?? hold.deadlineMs);
    return isAffine ? "affine" : "expired";
  }
  if (isLeaving) return "draining";
  return hold.suspectAtMs !== undefined && nowMs >= hold.suspectAtMs ? "suspect" : "held";
}

/**
 * Whether a hold is still what it was at the last input, as most are that a guard asks about: time
 * alone changes one that is served or drains only by its end. The clock is read here, because a
 * number that is handed on may be allocated.
 */
export function isBeforeEnd(
  { deadlineMs }: Hold,
  clock: Clock & { isBefore?(deadlineMs: MonotonicMs): boolean },
): boolean {
  if (deadlineMs === undefined) return false;
  return clock.isBefore?.(deadlineMs) ?? clock.nowMs() < deadlineMs;
}

/** When time alone will next change it; undefined: never. */
export function changesAtMs(hold: Hold): MonotonicMs | undefined {
  switch (hold.kind) {
    case "held":
      return hold.suspectAtMs;
    case "suspect":
    case "draining":
      return hold.deadlineMs;
    case "affine":
      return hold.affineUntilMs;
    case "granted":
    case "closed":
    case "expired":
    case "untrusted":
    case "ended":
      return undefined;
  }
}

/** Whether a request may be admitted at this moment (law 6). */
export function isServable(hold: Hold, nowMs: MonotonicMs): boolean {
  const kind = holdKindAt(hold, nowMs);
  return kind === "held" || kind === "suspect" || kind === "affine";
}

/** Whether what was admitted may end at this moment, and its result leave. */
export function isHolding(hold: Hold, nowMs: MonotonicMs): boolean {
  return isServable(hold, nowMs) || holdKindAt(hold, nowMs) === "draining";
}

/**
 * The hold after a record of it, as of a revision: asked to hand over by a newer request, or, if
 * the guard has not closed for it yet, no longer asked.
 */
export function withAsked(hold: Hold, record: RangeRecord, asOf: Revision): Hold {
  const { handOver, handOversOver } = hold;
  const { handOverRevision: revision, successor } = record;
  if (revision > (handOver?.revision ?? handOversOver) && successor !== undefined) {
    const isDrained = handOver?.isDrained === true;
    return { ...hold, handOver: { revision, successorId: successor.nodeId, isDrained } };
  }
  const isTakenBack =
    handOver !== undefined &&
    !handOver.isDrained &&
    asOf >= handOver.revision &&
    revision !== handOver.revision;
  return isTakenBack ? { ...hold, handOver: undefined, handOversOver: handOver.revision } : hold;
}
