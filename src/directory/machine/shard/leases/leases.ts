/**
 * Leases: what a range's deadline is, and how grants and renewals move it (laws 8, 10, 11).
 *
 * A renewal covers any number of ranges in constant time: it is one Extension of the standing, and
 * a range's deadline is the latest of its own and of the extensions that count for it:
 *
 *   an extension counts when asOf >= the range's epoch (it was in the owner's view), and its order
 *   is above the range's detachedOrder (it came after the range was granted or cut loose), and the
 *   range has no recorded successor.
 *
 * Cutting a range loose (an exception, a successor) first captures its latest deadline and cap.
 */

import { defined } from "../../../../common/base/assert.ts";
import { changeSlot } from "../ranges/slots.ts";
import { opened } from "../ranges/store/range-rows.ts";
import { RangeSet } from "../ranges/store/range-set.ts";
import type { RecordFields } from "../ranges/store/statuses.ts";
import {
  BASE_DURATION_MS,
  BASE_KEYSPACE_ID,
  type EntryScope,
  type Extension,
  type Session,
  type ShardState,
  type Standing,
} from "../state.ts";
import type { RangeSlot, RangeStatus } from "../types.ts";
import type { GrantReminder } from "./due-queue.ts";
import {
  type Deadline,
  deadlineAfter,
  effectiveMs,
  type Grace,
  latest,
  outlasts,
} from "./grace.ts";

/** The session that owns a range. An owned range always has one. */
export function sessionOf(state: ShardState, slot: RangeSlot): Session {
  const owner = defined(slot.status.owner, "an owned range has an owner");
  return defined(state.sessions.get(owner.nodeId), "an owner has an open session");
}

/** The range's lease ends when log time reaches this (law 11). The range must be owned. */
export function deadlineMs(state: ShardState, slot: RangeSlot): number {
  return leaseEndMs(sessionOf(state, slot), slot, state.grace);
}

/** The same, for a range of that session. */
export function leaseEndMs(session: Session, slot: RangeSlot, grace: Grace): number {
  let endMs = effectiveMs(ownDeadline(slot), grace);
  for (const extension of extensionsOf(session, slot)) {
    endMs = Math.max(endMs, effectiveMs(extension, grace));
  }
  return endMs;
}

/** Whether that end is ahead, for a range under this standing. */
export function isLeaseAlive(state: ShardState, standing: Standing, slot: RangeSlot): boolean {
  const { grace, timeMs } = state;
  if (effectiveMs(ownDeadline(slot), grace) > timeMs) return true;
  for (const extension of standing.extensions) {
    if (effectiveMs(extension, grace) > timeMs && countsFor(extension, slot)) return true;
  }
  return false;
}

/** When the range's own deadline is due; undefined: an extension outlasts it, whatever comes. */
export function ownEndMs(state: ShardState, slot: RangeSlot): number | undefined {
  const own = ownDeadline(slot);
  const extensions = extensionsOf(sessionOf(state, slot), slot);
  if (extensions.some((extension) => outlasts(extension, own))) return undefined;
  return effectiveMs(own, state.grace);
}

/** The latest of all deadlines and of all caps that count for the range. */
export function latestOf(session: Session, slot: RangeSlot): Deadline {
  return deadlinesOf(session, slot).reduce(latest);
}

/** Each that counts for the range: its own, and what renewals have given. */
function deadlinesOf(session: Session, slot: RangeSlot): readonly Deadline[] {
  return [ownDeadline(slot), ...extensionsOf(session, slot)];
}

/**
 * What keeps the lease alive, in one: it ends when they do. What is over stays out of it, or its
 * cap would let another's deadline have more of a grace.
 */
function joined(state: ShardState, deadlines: readonly Deadline[]): Deadline {
  const alive = deadlines.filter((one) => effectiveMs(one, state.grace) > state.timeMs);
  return (alive.length > 0 ? alive : deadlines).reduce(latest);
}

/** How long the range's lease lasts at most from the entry's time on, in ms of log time. */
export function remainingMs(state: ShardState, slot: RangeSlot): number {
  if (slot.status.owner === undefined) return 0;
  return Math.max(0, deadlineMs(state, slot) - state.timeMs);
}

/** Starts a lease for a range that `session` is granted, and gives the range its new record. */
export function startLease(
  state: ShardState,
  scope: EntryScope,
  session: Session,
  slot: RangeSlot,
  record: RecordFields,
): void {
  const { keyspaceId } = slot;
  const { epoch } = record;
  const lease = deadlineAfter(scope.timeMs, durationOf(state, keyspaceId));
  const order = nextLeaseOrder(state);
  changeSlot(state, slot, {
    record,
    ownDeadlineMs: lease.deadlineMs,
    ownCapMs: lease.capMs,
    detachedOrder: order,
  });
  heldOf(session, slot).add(slot);
  const standing = standingOf(session, keyspaceId);
  let grant = scope.grants?.get(standing);
  if (grant?.deadlineMs === lease.deadlineMs) {
    grant.order = order;
    grant.slots.push(slot);
    return;
  }
  const { nodeId } = session;
  grant = {
    kind: "grant",
    nodeId,
    keyspaceId,
    epoch,
    order,
    slots: [slot],
    deadlineMs: lease.deadlineMs,
    capMs: lease.capMs,
  };
  (scope.grants ??= new Map()).set(standing, grant);
  state.due.add(grant, lease.deadlineMs);
  raiseStanding(state, session, standing, lease);
}

/** When the ranges of a grant are due; undefined: each is renewed, cut loose or gone. */
export function grantEndMs(state: ShardState, grant: GrantReminder): number | undefined {
  const standing = state.sessions.get(grant.nodeId)?.standings.get(grant.keyspaceId);
  if (standing === undefined) return undefined;
  const isRenewed = standing.extensions.some(
    (one) => one.asOf >= grant.epoch && one.order > grant.order && outlasts(one, grant),
  );
  if (isRenewed) return undefined;
  for (let last = grant.slots.at(-1); last !== undefined; last = grant.slots.at(-1)) {
    if (isAsGranted(grant, last)) return effectiveMs(grant, state.grace);
    grant.slots.pop();
  }
  return undefined;
}

/** Whether the range's own deadline is still that of the grant. Once it is not, it never is. */
export function isAsGranted(grant: GrantReminder, { detachedOrder, status }: RangeSlot): boolean {
  // The epoch tells it from a later range in the row of a retired one.
  return detachedOrder <= grant.order && status.owner !== undefined && status.epoch === grant.epoch;
}

/** A fresh position among all renewals, grants and detachments. */
export function nextLeaseOrder(state: ShardState): number {
  return ++state.leaseOrder;
}

/**
 * Cuts a range loose from its session's renewals up to and including `order`; it keeps the deadline
 * that it has.
 */
export function detach(
  state: ShardState,
  session: Session,
  slot: RangeSlot,
  order: number = nextLeaseOrder(state),
): void {
  const lease = joined(state, deadlinesOf(session, slot));
  changeSlot(state, slot, { ...toOwn(lease), detachedOrder: order });
  remindOfRange(state, slot);
}

/** Reminds of everything that a restored standing may end by. */
export function remindOfStanding(state: ShardState, session: Session, standing: Standing): void {
  const deadlines = [standing, ...standing.extensions].map((subject) => subject.deadlineMs);
  remind(state, session, standing, Math.min(...deadlines));
}

/**
 * Puts a range with a lease, restored or split off, under its session's standing, which exists. Its
 * own deadline needs a reminder only if it is not over and no extension outlasts it.
 */
export function resumeLease(state: ShardState, session: Session, slot: RangeSlot): void {
  heldOf(session, slot).add(slot);
  const endMs = ownEndMs(state, slot);
  if (endMs !== undefined && endMs > state.timeMs) remindOfRange(state, slot);
}

/**
 * Gives a neighbour's lease to a range that becomes one with it, and `record` to the range: it
 * lasts as long as the later of the two (law 24).
 */
export function joinLeases(
  state: ShardState,
  session: Session,
  {
    slot,
    neighbour,
    record,
  }: Readonly<Record<"slot" | "neighbour", RangeSlot> & Pick<RangeSlot, "record">>,
): void {
  const lease = joined(state, [...deadlinesOf(session, slot), ...deadlinesOf(session, neighbour)]);
  session.held.get(record.keyspaceId)?.delete(neighbour);
  changeSlot(state, slot, { record, ...toOwn(lease), detachedOrder: nextLeaseOrder(state) });
  remindOfRange(state, slot);
}

/** Extends one standing by a renewal: its order, and up to where its view was complete. */
export function extend(
  state: ShardState,
  scope: EntryScope,
  session: Session,
  keyspaceId: number,
  { order, asOf }: Omit<Extension, keyof Deadline>,
): void {
  const standing = standingOf(session, keyspaceId);
  const given = deadlineAfter(scope.timeMs, durationOf(state, keyspaceId));
  const others = standing.extensions.filter(
    (earlier) => earlier.asOf > asOf || !outlasts(given, earlier),
  );
  standing.extensions = [...others, { order, asOf, ...given }];
  // The extension may run out before a standing that a later grant has raised.
  if (given.deadlineMs <= standing.deadlineMs) remind(state, session, standing, given.deadlineMs);
  raiseStanding(state, session, standing, given);
}

/** D of a keyspace, as in force now. */
export function durationOf(state: ShardState, keyspaceId: number): number {
  if (keyspaceId === BASE_KEYSPACE_ID) return BASE_DURATION_MS;
  const keyspace = defined(state.keyspaces.get(keyspaceId), "a standing's keyspace exists");
  return keyspace.terms.leaseDurationMs;
}

function ownDeadline({ status }: RangeSlot): Deadline {
  return { deadlineMs: status.ownDeadlineMs, capMs: status.ownCapMs };
}

function heldOf(session: Session, slot: RangeSlot): RangeSet {
  let held = session.held.get(slot.keyspaceId);
  if (held === undefined)
    session.held.set(slot.keyspaceId, (held = new RangeSet(opened(slot).rows)));
  return held;
}

function toOwn({
  deadlineMs: atMs,
  capMs,
}: Deadline): Pick<RangeStatus, "ownDeadlineMs" | "ownCapMs"> {
  return { ownDeadlineMs: atMs, ownCapMs: capMs };
}

/** The extensions that count for the range. */
function extensionsOf(session: Session, slot: RangeSlot): readonly Extension[] {
  const extensions = session.standings.get(slot.keyspaceId)?.extensions ?? NO_EXTENSIONS;
  return extensions.filter((extension) => countsFor(extension, slot));
}

export function countsFor(
  { asOf, order }: Extension,
  { detachedOrder, status }: RangeSlot,
): boolean {
  return status.successor === undefined && asOf >= status.epoch && order > detachedOrder;
}

const NO_EXTENSIONS: readonly Extension[] = [];

function standingOf(session: Session, keyspaceId: number): Standing {
  const known = session.standings.get(keyspaceId);
  if (known !== undefined) return known;
  const standing: Standing = { keyspaceId, deadlineMs: 0, capMs: 0, extensions: [] };
  session.standings.set(keyspaceId, standing);
  return standing;
}

function raiseStanding(
  state: ShardState,
  session: Session,
  standing: Standing,
  to: Deadline,
): void {
  standing.capMs = Math.max(standing.capMs, to.capMs);
  if (to.deadlineMs <= standing.deadlineMs) return;
  standing.deadlineMs = to.deadlineMs;
  remind(state, session, standing, to.deadlineMs);
}

function remindOfRange(state: ShardState, slot: RangeSlot): void {
  const { rangeId, epoch } = slot.record;
  const deadline = slot.status.ownDeadlineMs;
  state.due.add({ kind: "range", deadlineMs: deadline, rangeId, epoch }, deadline);
}

/** One that comes earlier will do: it moves on to what is due then. */
function remind(state: ShardState, session: Session, standing: Standing, deadline: number): void {
  const queuedMs = standing.reminder?.queuedMs;
  if (queuedMs !== undefined && queuedMs <= deadline) return;
  const { nodeId, incarnation } = session;
  const { keyspaceId } = standing;
  standing.reminder = { kind: "standing", nodeId, incarnation, keyspaceId, queuedMs: undefined };
  state.due.add(standing.reminder, deadline);
}
