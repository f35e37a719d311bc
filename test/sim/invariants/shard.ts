/**
 * The invariants of a metadata shard, by their numbers in SPEC.md. Checked after every entry of
 * every test; a broken one is a bug and throws. The delta checks compare with a picture that was
 * taken before the entry.
 */

import { assert, defined } from "../../../src/common/base/assert.ts";
import { bytesEqual, bytesToHex } from "../../../src/common/base/bytes.ts";
import { GRACE_MS, SUCCESSION_GRACE_MS } from "../../../src/common/base/time/lease-timing.ts";
import { spansEqual } from "../../../src/common/base/span.ts";
import { flawOfMemory, lossOfMemory, type MemoryPicture, pictureOfMemory } from "./requests.ts";
import type { ShardResult } from "../../../src/directory/machine/shard/answers.ts";
import type { RecordChange, ShardEvent } from "../../../src/directory/machine/shard/events.ts";
import { nextDueMs } from "../../../src/directory/machine/shard/leases/due.ts";
import {
  effectiveMs,
  type Grace,
  outlasts,
} from "../../../src/directory/machine/shard/leases/grace.ts";
import {
  deadlineMs,
  latestOf,
  sessionOf,
} from "../../../src/directory/machine/shard/leases/leases.ts";
import { checkLedgerDelta, type LedgerEnd, ledgerEnd } from "./shard-ledger.ts";
import { keepsMinimum } from "../../../src/directory/machine/shard/moves/in-sync.ts";
import { checkMoves } from "./shard-moves.ts";
import { checkTiling } from "./shard-ranges.ts";
import { isClosed } from "../../../src/directory/machine/shard/ranges/ranges.ts";
import { compareSlots } from "../../../src/directory/machine/shard/ranges/slots.ts";
import { sameRecord } from "../../../src/directory/machine/shard/ranges/store/statuses.ts";
import { checkIncarnations } from "./shard-sessions.ts";
import { checkSplits } from "./shard-split.ts";
import type {
  Keyspace,
  NewestIncarnation,
  Overlap,
  Session,
  ShardState,
} from "../../../src/directory/machine/shard/state.ts";
import {
  type Owner,
  type RangeRecord,
  type RangeSlot,
  sameOwner,
} from "../../../src/directory/machine/shard/types.ts";

/** The state before an entry, as far as the delta checks look at it. */
export interface ShardPicture {
  readonly revision: number;
  readonly timeMs: number;
  readonly grace: Grace;
  readonly ledger: LedgerEnd | undefined;
  readonly requests: MemoryPicture<ShardResult>;
  /** By range id. */
  readonly ranges: ReadonlyMap<string, RangePicture>;
  /** By node id. */
  readonly incarnations: ReadonlyMap<string, NewestIncarnation>;
  /** By range id. */
  readonly overlaps: ReadonlyMap<string, Overlap>;
}

export interface RangePicture {
  readonly record: RangeRecord;
  /** undefined without an owner. */
  readonly lease: LeasePicture | undefined;
}

/** When a lease ends as things stand, and the latest that graces may move that to. */
interface LeasePicture {
  readonly endMs: number;
  readonly capMs: number;
}

export function pictureOfShard(state: ShardState): ShardPicture {
  const ranges = new Map<string, RangePicture>();
  for (const [rangeId, slot] of state.rangesById) {
    const isOwned = slot.record.owner !== undefined;
    const lease = isOwned ? leasePicture(state, slot) : undefined;
    ranges.set(rangeId, { record: slot.record, lease });
  }
  const { revision, timeMs, grace } = state;
  const incarnations = new Map(state.incarnations.entries());
  const requests = pictureOfMemory(state.requests);
  const overlaps = new Map(state.overlaps.entries());
  const ledger = ledgerEnd(state);
  return { revision, timeMs, grace, requests, ranges, incarnations, overlaps, ledger };
}

function leasePicture(state: ShardState, slot: RangeSlot): LeasePicture {
  const { capMs } = latestOf(sessionOf(state, slot), slot);
  return { endMs: deadlineMs(state, slot), capMs };
}

export function checkShard(state: ShardState): void {
  let rangeCount = 0;
  let intendedCount = 0;
  for (const keyspace of state.keyspaces.values()) {
    rangeCount += keyspace.ranges.size;
    checkTiling(keyspace);
    intendedCount += checkRanges(state, keyspace);
  }
  assert(rangeCount === state.rangesById.size, "MS2: every range is found by its id");
  for (const slots of state.intended.values()) {
    assert(slots.size > 0, "MS7: only nodes with intended ranges have an entry");
    intendedCount -= slots.size;
  }
  assert(intendedCount === 0, "MS7: nothing else is taken for intended");
  for (const [nodeId, slots] of state.succeeding) {
    const isRight = [...slots].every(({ record }) => record.successor?.nodeId === nodeId);
    assert(slots.size > 0 && isRight, "MS8: and no other is");
  }
  for (const session of state.sessions.values()) checkSession(state, session);
  checkMoves(state);
  checkSplits(state);
  for (const staging of state.imports.values()) {
    assert(staging.deadlineMs > state.timeMs, "MS5: no staged import is overdue");
  }
  for (const [rangeId, { epoch, untilMs }] of state.overlaps.entries()) {
    assert(untilMs > state.timeMs, "MS5: no overlap is overdue");
    const record = state.rangesById.get(rangeId)?.record;
    const isOfGrant = record !== undefined && epoch > 0 && epoch <= record.epoch;
    assert(isOfGrant, "MS25: an overlap began with a grant of its range");
  }
  const flaw = flawOfMemory(state.requests, state.revision);
  assert(flaw === undefined, `MS20: ${flaw}`);
}

/** Answers how many of them are intended for a node. */
function checkRanges(state: ShardState, keyspace: Keyspace): number {
  let unowned = 0;
  let intended = 0;
  for (const slot of keyspace.ranges.values()) {
    const { record } = slot;
    const { rangeId, epoch, acceptedEpoch, descriptorRevision, owner, successor } = record;
    const found = state.rangesById.get(rangeId);
    assert(
      found !== undefined && compareSlots(found, slot) === 0,
      "MS2: a range is found by its id",
    );
    assert(acceptedEpoch <= epoch, "MS3: only an epoch that was granted is accepted");
    assert(epoch <= descriptorRevision, "MS3: a grant changes the descriptor");
    assert(descriptorRevision <= state.revision, "MS3: revisions are of the past");
    assert(epoch === 0 || keyspace.everGranted, "MS7: a grant is remembered");
    if (record.intendedNodeId !== undefined) {
      assert(owner === undefined, "MS9: an intended range is unowned");
      const session = state.sessions.get(record.intendedNodeId);
      const isAbsent = session === undefined || session.supersededUntilMs > 0;
      const isOver = isAbsent || isClosed(state, session) || state.sliceSize !== undefined;
      assert(isOver, "MS9: an intended owner is not here, or only a process before it");
      const isFound = state.intended.get(record.intendedNodeId)?.has(slot);
      assert(isFound === true, "MS7: an intended range is found by its node");
      intended++;
    }
    const wished = owner?.wish?.revision;
    const isOfOwner = wished === undefined || (wished > epoch && wished <= state.revision);
    assert(isOfOwner, "MS23: other bounds are wished of the present owner");
    const asked = record.handOverRevision;
    if (asked !== 0) {
      assert(successor !== undefined, "MS22: a range is handed over to a successor");
      assert(asked > epoch && asked <= state.revision, "MS22: the present owner was asked");
    }
    if (owner === undefined) {
      unowned++;
      assert(successor === undefined, "MS8: an unowned range waits for nobody");
      continue;
    }
    assert(!sameOwner(owner, successor), "MS8: nobody succeeds itself");
    if (successor !== undefined) {
      const isFound = state.succeeding.get(successor.nodeId)?.has(slot);
      assert(isFound === true, "MS8: a range with a successor is found by its node");
    }
    const session = state.sessions.get(owner.nodeId);
    assert(session?.incarnation === owner.incarnation, "MS4: an owner's session is open");
    const held = session.held.get(record.keyspaceId)?.has(slot);
    assert(held === true, "MS4: an owned range is listed as held");
    const deadline = deadlineMs(state, slot);
    assert(deadline > state.timeMs, "MS5: no lease is overdue");
    const due = nextDueMs(state);
    assert(due !== undefined && due <= deadline, "MS5: a reminder comes in time");
  }
  assert(unowned === keyspace.unownedCount, "MS7: unowned ranges are counted");
  return intended;
}

function checkSession(state: ShardState, session: Session): void {
  const newest = state.incarnations.get(session.nodeId);
  assert(
    newest?.incarnation === session.incarnation,
    "MS18: a session is the newest incarnation's",
  );
  assert(session.standings.size > 0, "MS4: a session has a standing");
  for (const standing of session.standings.values()) {
    const deadline = effectiveMs(standing, state.grace);
    assert(deadline > state.timeMs, "MS5: no standing is overdue");
    assert(standing.deadlineMs <= standing.capMs, "MS6: no deadline is beyond its cap");
    const due = nextDueMs(state);
    assert(due !== undefined && due <= deadline, "MS5: a reminder comes in time");
  }
  for (const [keyspaceId, held] of session.held.entries()) {
    const standing = session.standings.get(keyspaceId);
    for (const [startKey, slot] of held.entries()) {
      assert(standing !== undefined, "MS4: what is held has a standing");
      const { record } = slot;
      const isListed = bytesEqual(startKey, record.startKey) && record.keyspaceId === keyspaceId;
      assert(isListed, "MS4: what is held is listed at its start");
      assert(sameOwner(record.owner, session), "MS4: what is held is owned");
      const lease = latestOf(session, slot);
      assert(lease.deadlineMs <= lease.capMs, "MS6: no deadline is beyond its cap");
      assert(outlasts(standing, lease), "MS6: a standing outlasts leases, whatever the grace");
    }
  }
  let last = session.changesFloor as number;
  for (const { revision } of session.changes) {
    assert(revision >= last && revision > session.changesFloor, "MS10: changes are in order");
    last = revision;
  }
  assert(last <= state.revision, "MS10: changes are of the past");
}

/** What the entry was, and what its own command may have done to leases that still run. */
export interface EntryFacts {
  /** A leader's noop. */
  readonly isNoop: boolean;
  /** And that leader was handed its office. */
  readonly isSuccession?: boolean;
  /** Whose sessions it renewed. */
  readonly renewedNodeIds: ReadonlySet<string>;
  readonly releasedRangeIds: ReadonlySet<string>;
  /** Granted at once, whoever had them. */
  readonly grantedNowIds: ReadonlySet<string>;
  /** By node: all its incarnations from this one on but the one that opens are proven dead. */
  readonly provenSince: ReadonlyMap<string, number>;
}

export function checkShardDelta(
  before: ShardPicture,
  state: ShardState,
  events: readonly ShardEvent[],
  facts: EntryFacts,
): void {
  assert(state.revision === before.revision + 1, "MS11: the revision goes up by one");
  assert(state.timeMs >= before.timeMs, "MS11: log time never goes back");
  const { untilMs } = state.grace;
  const givenMs = state.timeMs + (facts.isSuccession === true ? SUCCESSION_GRACE_MS : GRACE_MS);
  const wanted = Math.max(before.grace.untilMs, facts.isNoop ? givenMs : 0);
  assert(untilMs === wanted, "MS17: only a leader's noop gives grace, and none is taken back");
  const loss = lossOfMemory(before.requests, state.requests);
  assert(loss === undefined, `MS21: ${loss}`);
  checkEvents(before, state, events);
  const merged = checkBounds(before, state, events);
  for (const [rangeId, earlier] of before.ranges) {
    const slot = state.rangesById.get(rangeId);
    if (slot === undefined || merged.has(rangeId)) continue;
    checkEpoch(earlier.record, slot.record, state.revision);
    checkLease(before, earlier, state, { rangeId, facts });
    const isGranted = slot.record.epoch !== earlier.record.epoch;
    const mayBeGranted = !wasClosed(before, slot.record.owner);
    assert(!isGranted || mayBeGranted, "MS19: a closed incarnation is granted nothing");
  }
  checkKeys(before, state);
  checkIncarnations(before.incarnations, state);
  checkLedgerDelta(before, state);
}

function wasClosed(before: ShardPicture, owner: Owner | undefined): boolean {
  const known = owner && before.incarnations.get(owner.nodeId);
  return known?.incarnation === owner?.incarnation && known?.isClosed === true;
}

/**
 * The events, replayed on the ranges before, give the ranges after. Only they show what an entry
 * did to a range in between.
 */
function checkEvents(before: ShardPicture, state: ShardState, events: readonly ShardEvent[]): void {
  const replayed = new Map<string, RangeRecord>();
  for (const [rangeId, { record }] of before.ranges) replayed.set(rangeId, record);
  const granted = new Set<string>();
  for (const { changes } of events) {
    for (const change of changes) {
      const { rangeId } = defined(change.before ?? change.after, "MS14: a change has a record");
      assert(
        sameRecord(replayed.get(rangeId), change.before),
        "MS14: a change starts from what was",
      );
      if (isGrant(change)) {
        assert(!granted.has(rangeId), "MS12: an entry grants a range once, or epochs are shared");
        granted.add(rangeId);
      }
      if (change.after === undefined) replayed.delete(rangeId);
      else replayed.set(rangeId, change.after);
    }
  }
  assert(replayed.size === state.rangesById.size, "MS14: events tell of every range");
  for (const [rangeId, record] of replayed) {
    const present = state.rangesById.get(rangeId)?.record;
    assert(sameRecord(present, record), "MS14: events tell every change");
  }
}

/** Of a range, to whomever: its epoch or its owner is new. */
function isGrant({ before, after }: RecordChange): boolean {
  if (after?.owner === undefined) return false;
  return before?.epoch !== after.epoch || !sameOwner(before.owner, after.owner);
}

function checkEpoch(earlier: RangeRecord, now: RangeRecord, revision: number): void {
  const isGranted = now.epoch !== earlier.epoch;
  if (isGranted) {
    assert(now.epoch > earlier.epoch, "MS12: an epoch never goes down");
    assert(now.epoch === (revision as number), "MS12: an epoch is the grant's revision");
    assert(now.owner !== undefined, "MS12: a granted range has an owner");
  } else if (!sameOwner(earlier.owner, now.owner)) {
    assert(now.owner === undefined, "MS12: a new owner has a new epoch");
  }
  const isCachedChange =
    isGranted ||
    !sameOwner(earlier.owner, now.owner) ||
    now.replicas !== earlier.replicas ||
    !spansEqual(earlier, now);
  const expected = isCachedChange ? revision : earlier.descriptorRevision;
  assert(
    now.descriptorRevision === expected,
    "MS13: a descriptor revision changes with what clients cache, and with nothing else",
  );
}

function checkLease(
  before: ShardPicture,
  earlier: RangePicture,
  state: ShardState,
  { rangeId, facts }: { readonly rangeId: string; readonly facts: EntryFacts },
): void {
  const { lease, record } = earlier;
  const { owner } = record;
  if (owner === undefined || lease === undefined) return;
  const slot = defined(state.rangesById.get(rangeId), "the caller has looked");
  if (sameOwner(owner, slot.record.owner) && slot.record.epoch === record.epoch) {
    const now = leasePicture(state, slot);
    assert(now.endMs >= lease.endMs, "MS16: a deadline never goes back");
    if (facts.renewedNodeIds.has(owner.nodeId) && !wasClosed(before, owner)) return;
    assert(now.capMs <= lease.capMs, "MS16: only a renewal moves a cap");
    const isGraced = facts.isNoop && now.endMs <= Math.min(state.grace.untilMs, lease.capMs);
    assert(now.endMs === lease.endMs || isGraced, "MS16: only a renewal or grace moves a deadline");
    return;
  }
  if (facts.grantedNowIds.has(rangeId) && slot.record.owner !== undefined) {
    const untilMs = state.overlaps.get(rangeId)?.untilMs ?? state.timeMs;
    assert(untilMs >= lease.endMs, "MS15: an immediate grant records until when a lease runs");
    return;
  }
  const isOver = lease.endMs <= state.timeMs;
  const isDead = owner.incarnation >= (facts.provenSince.get(owner.nodeId) ?? Infinity);
  const isBarred =
    record.acceptedEpoch !== record.epoch && !keepsMinimum(state, record.keyspaceId, owner.nodeId);
  const mayEndEarly = isDead || isBarred || facts.releasedRangeIds.has(rangeId);
  const mayEnd = isOver || (mayEndEarly && !wasClosed(before, owner));
  assert(mayEnd, "MS15: no running lease is cut short");
}

/** What splits and merges did to the leases. Answers the ranges that have grown by a merge. */
function checkBounds(
  before: ShardPicture,
  state: ShardState,
  events: readonly ShardEvent[],
): ReadonlySet<string> {
  const grown = new Set<string>();
  for (const { cause, changes } of events) {
    if (cause !== "split" && cause !== "merged") continue;
    const earlier = [...changes].flatMap((change) => change.before ?? []);
    const epoch = Math.max(...earlier.map((record) => record.epoch));
    const leases = earlier.flatMap(({ rangeId }) => before.ranges.get(rangeId)?.lease ?? []);
    const endMs = Math.max(...leases.map((lease) => lease.endMs));
    const capMs = Math.max(...leases.map((lease) => lease.capMs));
    for (const { before: old, after } of changes) {
      if (after === undefined) continue;
      if (old === undefined) {
        const isNew = after.rangeId.startsWith(`${state.group}.${state.revision}.`);
        assert(isNew, "MS24: a right side has an id of this entry");
      } else if (cause === "merged") grown.add(after.rangeId);
      const isOfAll = earlier.every(({ owner }) => sameOwner(owner, after.owner));
      assert(isOfAll, "MS24: no key changes hands with the bounds");
      assert(after.epoch === epoch, "MS24: the epoch is the largest of what it was made from");
      const slot = defined(state.rangesById.get(after.rangeId), "MS14 tells it");
      if (after.owner === undefined) continue;
      const now = leasePicture(state, slot);
      const isKept = now.endMs === endMs && now.capMs <= capMs;
      assert(isKept, "MS24: the lease lasts as long as the latest of what it was made from");
    }
  }
  return grown;
}

/** Law 3 holds for keys, whatever ranges they were in. */
function checkKeys(before: ShardPicture, state: ShardState): void {
  for (const { record: earlier } of before.ranges.values()) {
    const found = state.keyspaces.get(earlier.keyspaceId)?.ranges.floor(earlier.startKey);
    if (found === undefined && earlier.keyspaceId <= state.deletedKeyspaceIdMax) {
      const endMs = before.ranges.get(earlier.rangeId)?.lease?.endMs ?? 0;
      assert(endMs <= state.timeMs, "MS15: a keyspace is deleted only when its leases are over");
      continue;
    }
    assert(found !== undefined, "MS1: every key has a range");
    const [, { record: now }] = found;
    const key = bytesToHex(earlier.startKey);
    assert(now.epoch >= earlier.epoch, `MS12: the epoch of key ${key} never goes down`);
    const overlap = before.overlaps.get(earlier.rangeId);
    if (overlap === undefined || overlap.untilMs <= state.timeMs) continue;
    const kept = state.overlaps.get(now.rangeId);
    const isKept = kept !== undefined && kept.untilMs >= overlap.untilMs;
    assert(isKept && kept.epoch <= overlap.epoch, `MS25: key ${key} keeps its overlap to its end`);
  }
}
