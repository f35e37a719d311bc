/**
 * The deadline that many holds share. A renewal extends all of a session's ranges alike, so it
 * updates one object for each thousand ranges and touches no hold. A hold moves to another lease
 * only when something sets it apart: a successor, an exception, a split or a merge.
 */

import { assert } from "../../../common/base/assert.ts";
import type { MonotonicMs } from "../../../common/base/brands.ts";
import { CLOCK_RATE_ERROR, GUARD_MS } from "../../../common/base/time/lease-timing.ts";
import { spansEqual } from "../../../common/base/span.ts";
import type { LeaseDuration, RangeRecord } from "../../../common/wire/api.ts";
import { LEASE_MS_MIN } from "../../../common/wire/limits.ts";

assert(
  deadlineOf(0 as MonotonicMs, LEASE_MS_MIN) > (2 / 3) * LEASE_MS_MIN,
  "the shortest lease outlasts two renewal intervals of a third each",
);

/** The holds of one lease expire in one step, so this bounds the length of that step. */
export const SHARERS_MAX = 1_000;
/** Between two renewals that failed, beside the interval; the longest pause between attempts. */
const AWAY_SLACK_MS = 1_500;

export type LeasePhase = "granted" | "held" | "suspect" | "affine" | "expired" | "ended";

/** What holds must have in common to share a lease. Times are by this process's clock. */
export interface LeaseTerms {
  readonly keyspace: string;
  /** undefined: no request of ours has set one yet. */
  deadlineMs: MonotonicMs | undefined;
  /** When two renewals will be overdue; before the deadline. */
  suspectAtMs: MonotonicMs | undefined;
  /** Served on until then, if the deadline passes; undefined: not beyond it. */
  affineUntilMs: MonotonicMs | undefined;
  /**
   * Every view from this revision on shows the ranges with their present bounds and no successor,
   * so a renewal that sends such a view extends them (law 8).
   */
  renewableFrom: number;
  /** The same, but counting the views that show the ranges from which these were split. */
  inheritedFrom: number;
  /** Views from this revision on show a successor; Infinity: none has. */
  readonly renewableUntil: number;
  /** The session has ended. */
  isOver: boolean;
  /** An extension that takes effect once the holds have noticed that the lease was not running. */
  waiting: Extension | undefined;
}

export interface SharedLease extends LeaseTerms {
  readonly rangeIds: Set<string>;
  /** The phase that the holds' kinds reflect; undefined: none yet. */
  phase: LeasePhase | undefined;
}

interface Extension {
  readonly deadlineMs: MonotonicMs;
  readonly suspectAtMs: MonotonicMs;
}

/** The terms of a range that has no deadline yet, and that views show from this revision on. */
export function freshTerms({ descriptor, successor }: RangeRecord, shownAt: number): LeaseTerms {
  const from = Math.max(shownAt, descriptor.epoch);
  return {
    keyspace: descriptor.keyspace,
    deadlineMs: undefined,
    suspectAtMs: undefined,
    affineUntilMs: undefined,
    renewableFrom: from,
    inheritedFrom: from,
    renewableUntil: successor === undefined ? Infinity : from,
    isOver: false,
    waiting: undefined,
  };
}

/** The terms of a held range once the view shows this record; undefined: they stay as they are. */
export function changedTerms(
  terms: LeaseTerms,
  before: RangeRecord,
  after: RangeRecord,
  shownAt: number,
): LeaseTerms | undefined {
  const wasFree = terms.renewableUntil === Infinity;
  if (spansEqual(before.descriptor.span, after.descriptor.span)) {
    if (wasFree === (after.successor === undefined)) return undefined;
    if (wasFree) return { ...terms, renewableUntil: shownAt };
  }
  const { inheritedFrom, renewableFrom, renewableUntil } = freshTerms(after, shownAt);
  return { ...terms, inheritedFrom, renewableFrom, renewableUntil };
}

/** Every lease is made here, so that all have one shape and the guard's reads stay fast. */
export function newLease(terms: LeaseTerms): SharedLease {
  return {
    keyspace: terms.keyspace,
    deadlineMs: terms.deadlineMs,
    suspectAtMs: terms.suspectAtMs,
    affineUntilMs: terms.affineUntilMs,
    renewableFrom: terms.renewableFrom,
    inheritedFrom: terms.inheritedFrom,
    renewableUntil: terms.renewableUntil,
    isOver: terms.isOver,
    waiting: terms.waiting,
    rangeIds: new Set(),
    phase: undefined,
  };
}

export function runAlike(a: LeaseTerms, b: LeaseTerms): boolean {
  return (
    a.keyspace === b.keyspace &&
    a.deadlineMs === b.deadlineMs &&
    a.suspectAtMs === b.suspectAtMs &&
    a.affineUntilMs === b.affineUntilMs &&
    a.renewableUntil === b.renewableUntil &&
    a.isOver === b.isOver &&
    a.waiting === b.waiting
  );
}

/**
 * The time at which the owner stops serving (law 10). Read `firstSentMs` before the first
 * transmission of the request that was answered.
 */
export function deadlineOf(firstSentMs: MonotonicMs, durationMs: number): MonotonicMs {
  const ownMs = (durationMs * (1 - CLOCK_RATE_ERROR)) / (1 + CLOCK_RATE_ERROR);
  return (firstSentMs + ownMs - GUARD_MS) as MonotonicMs;
}

export function phaseAt(lease: LeaseTerms, nowMs: MonotonicMs): LeasePhase {
  const { affineUntilMs, deadlineMs, suspectAtMs } = lease;
  if (lease.isOver) return "ended";
  if (deadlineMs === undefined) return "granted";
  if (nowMs >= deadlineMs) return nowMs < (affineUntilMs ?? deadlineMs) ? "affine" : "expired";
  return nowMs >= (suspectAtMs ?? deadlineMs) ? "suspect" : "held";
}

export function isRunning(phase: string): boolean {
  return phase === "held" || phase === "suspect" || phase === "affine";
}

/** When time alone will next change its phase; undefined: never. */
export function changesAtMs(lease: SharedLease): MonotonicMs | undefined {
  if (lease.phase === "held") return lease.suspectAtMs;
  if (lease.phase === "suspect") return lease.deadlineMs;
  return lease.phase === "affine" ? lease.affineUntilMs : undefined;
}

/**
 * Deadlines only rise: a late answer to an older request changes nothing. A lease that has lapsed
 * is not revived here, because requests admitted before the lapse would then pass as still held.
 */
export function extend(
  lease: SharedLease,
  firstSentMs: MonotonicMs,
  { durationMs, renewIntervalMs }: Pick<LeaseDuration, "durationMs" | "renewIntervalMs">,
  nowMs: MonotonicMs,
): void {
  const deadlineMs = deadlineOf(firstSentMs, durationMs);
  if (deadlineMs <= (lease.waiting?.deadlineMs ?? lease.deadlineMs ?? -Infinity)) return;
  const suspectAtMs = Math.min(firstSentMs + 2 * renewIntervalMs, deadlineMs) as MonotonicMs;
  lease.waiting = { deadlineMs, suspectAtMs };
  if (isRunning(phaseAt(lease, nowMs))) applyWaiting(lease);
}

export function applyWaiting(lease: SharedLease): void {
  Object.assign(lease, lease.waiting);
  lease.waiting = undefined;
}

/**
 * Notes a renewal that the directory has left unanswered, or answered (`isAway` false). In an
 * affinity keyspace the ranges are served for as long as renewals go on failing (law 14), so a
 * process that has slept finds out first.
 */
export function noteDirectory(
  lease: SharedLease,
  terms: LeaseDuration | undefined,
  nowMs: MonotonicMs,
  isAway: boolean,
): void {
  const isFree = lease.renewableUntil === Infinity;
  const servesOn = isAway && terms?.servesOn === true && isFree && isRunning(phaseAt(lease, nowMs));
  lease.affineUntilMs = servesOn
    ? ((nowMs + 2 * terms.renewIntervalMs + AWAY_SLACK_MS) as MonotonicMs)
    : undefined;
}
