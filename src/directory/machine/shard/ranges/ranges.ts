/**
 * Changes to single ranges: granted, ended, given a successor, and whole maps put in place. Each
 * records what happened in the events, in the owner's change list and in the counters together.
 */

import { assert, defined } from "../../../../common/base/assert.ts";
import { type Epoch, type Revision, revisionToEpoch } from "../../../../common/base/brands.ts";
import { numberMap } from "../../../../common/base/collections/ordered-map.ts";
import type { RecordChange, RecordChanges } from "../events.ts";
import { inherits } from "../grants/inheritance.ts";
import type { MapDraft } from "../keyspaces/map-draft.ts";
import { detach, sessionOf, startLease } from "../leases/leases.ts";
import { grantCopies, mayOwn } from "../moves/copies.ts";
import { isHalted } from "../restore/witnesses.ts";
import type { EntryScope, Keyspace, Session, ShardState } from "../state.ts";
import {
  type HoldChange,
  type Holder,
  type KeyspaceTerms,
  type Owner,
  type RangeRecord,
  type RangeSlot,
  UNKNOWN_HOLDER,
} from "../types.ts";
import { addRange, addRanges, removeRange, removeRanges } from "./by-node.ts";
import { forgetMerges } from "./numbering.ts";
import { GrantedHold, StatusChange } from "./lazy-changes.ts";
import { changeSlot } from "./slots.ts";
import { joinChanges, ListChanges } from "./store/range-list.ts";
import type { RangeSet } from "./store/range-set.ts";
import type { RecordFields } from "./store/statuses.ts";

/** Changes that a session keeps for renewals; a renewal with an older view must refresh it. */
const HOLD_CHANGES_MAX = 4_096;

export function keyspaceOf(state: ShardState, slot: RangeSlot): Keyspace {
  return defined(state.keyspaces.get(slot.keyspaceId), "a range's keyspace exists");
}

/** Grants an unowned range. The new epoch is the revision of this entry (law 3). */
export function grantRange(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  session: Session,
): RecordChange {
  const before = slot.status;
  assert(before.owner === undefined, "only an unowned range is granted");
  const keyspace = keyspaceOf(state, slot);
  forgetIntended(state, slot);
  forgetSuccessor(state, slot);
  const after: RecordFields = {
    acceptedEpoch: before.acceptedEpoch,
    replicas: before.replicas,
    intendedReplicas: before.intendedReplicas,
    epoch: revisionToEpoch(scope.revision),
    owner: ownerOf(session),
    successor: undefined,
    handOverRevision: 0 as Revision,
    intendedNodeId: undefined,
    descriptorRevision: scope.revision,
  };
  startLease(state, scope, session, slot, after);
  if (after.replicas.length > 0) grantCopies(state, slot, session.nodeId);
  // An import named the node that has the data. That stays true if it dies before it accepts.
  const isImported = before.epoch === 0 && before.intendedNodeId === session.nodeId;
  if (isImported)
    changeSlot(state, slot, { holder: session.identity ?? unknownHolder(state, slot) });
  keyspace.unownedCount--;
  keyspace.everGranted = true;
  keepHold(session, new GrantedHold(slot, scope.revision));
  return new StatusChange(slot, before);
}

/** The mark of local data whose node is not on record. Cluster version 1 has no such mark. */
export function unknownHolder(state: ShardState, slot: RangeSlot): Holder | undefined {
  const isLocal = keyspaceOf(state, slot).terms.dataKind === "local";
  return isLocal && state.upgradedRevision !== 0 ? UNKNOWN_HOLDER : undefined;
}

/**
 * Ends the present owner's lease. The range keeps its epoch and its successor. When the lease has
 * run out and a newer process of the owner's node waits for that, the range is intended for it.
 */
export function endOwnership(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  why: "released" | "expired" | "replaced",
): RecordChange {
  const before = slot.record;
  const session = sessionOf(state, slot);
  session.held.get(before.keyspaceId)?.delete(slot);
  const isAwaited =
    why === "expired" &&
    isSuperseded(state, session) &&
    inherits(state, session.nodeId, before.keyspaceId);
  const intendedNodeId = isAwaited ? session.nodeId : undefined;
  if (isAwaited) addRange(state.intended, session.nodeId, slot);
  const after = { ...before, owner: undefined, intendedNodeId, descriptorRevision: scope.revision };
  changeSlot(state, slot, { record: after });
  keyspaceOf(state, slot).unownedCount++;
  noteHold(session, scope, why === "replaced" ? "expired" : why, before);
  return { before, after: slot.record };
}

/**
 * Grants ranges that have just lost their owner to their recorded successors, as far as those are
 * still alive; the others' records are dropped (laws 9 and 12).
 */
export function grantToSuccessors(
  state: ShardState,
  scope: EntryScope,
  slots: readonly RangeSlot[],
): void {
  const granted: RecordChange[] = [];
  const lifted: RecordChange[] = [];
  let keyspaceId: number | undefined;
  const flush = (): void => {
    if (keyspaceId === undefined) return;
    scope.emit("successorLifted", keyspaceId, lifted.splice(0));
    scope.emit("granted", keyspaceId, granted.splice(0));
  };
  for (const slot of slots) {
    const { successor } = slot.record;
    if (successor === undefined) continue;
    if (slot.record.keyspaceId !== keyspaceId) flush();
    keyspaceId = slot.record.keyspaceId;
    const session = liveSuccessor(state, successor);
    if (
      session === undefined ||
      isHalted(state, keyspaceId) ||
      !mayOwn(slot.record, session.nodeId)
    )
      lifted.push(changeSuccessor(state, slot, undefined));
    else granted.push(grantRange(state, scope, slot, session));
  }
  flush();
}

/**
 * Records who is next, and whether the owner is asked to hand over. From now on renewals no longer
 * extend the present lease (law 8).
 */
export function setSuccessor(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  { successor, handOver }: { readonly successor: Owner; readonly handOver: boolean },
): RecordChange {
  const session = sessionOf(state, slot);
  detach(state, session, slot);
  const handOverRevision = handOver ? scope.revision : (0 as Revision);
  const change = changeSuccessor(state, slot, successor, handOverRevision);
  noteHold(session, scope, "successorSet", slot.record);
  return change;
}

/** Takes the successor back. Renewals from now on extend the lease again. */
export function liftSuccessor(state: ShardState, scope: EntryScope, slot: RangeSlot): RecordChange {
  const session = sessionOf(state, slot);
  detach(state, session, slot);
  const change = changeSuccessor(state, slot, undefined);
  noteHold(session, scope, "successorLifted", slot.record);
  return change;
}

/** Two processes were found to be its incarnation: nothing is granted to it or given up by it. */
export function isClosed(state: ShardState, { nodeId, incarnation }: Owner): boolean {
  const newest = state.incarnations.get(nodeId);
  return newest?.incarnation === incarnation && newest.isClosed;
}

/** A newer incarnation of its node waits for its end; nothing more is granted to it. */
export function isSuperseded(state: ShardState, session: Session): boolean {
  return state.timeMs < session.supersededUntilMs;
}

/** The session to which a range may be granted that was recorded for it. */
export function liveSuccessor(state: ShardState, successor: Owner): Session | undefined {
  const session = liveSession(state, successor);
  return session !== undefined && isClosed(state, session) ? undefined : session;
}

/** The ranges whose owner, successor or intended owner the node is, by keyspace. Read-only. */
export function rangesOfNode(state: ShardState, nodeId: string): readonly RangeSet[] {
  const held = state.sessions.get(nodeId)?.held;
  const named = [state.intended, state.succeeding].map((ranges) => ranges.get(nodeId)?.sets);
  const byKeyspace = numberMap<number, RangeSet>();
  for (const sets of [held, ...named]) {
    for (const [id, set] of sets?.entries() ?? [])
      byKeyspace.set(id, byKeyspace.get(id)?.union(set) ?? set);
  }
  return byKeyspace.toValues();
}

/** The open session of exactly this incarnation. */
export function liveSession(state: ShardState, owner: Owner): Session | undefined {
  const session = state.sessions.get(owner.nodeId);
  return session?.incarnation === owner.incarnation ? session : undefined;
}

export function ownerOf(session: Session): Owner {
  return { nodeId: session.nodeId, incarnation: session.incarnation };
}

/** A new keyspace, without ranges yet. */
export function newKeyspace(state: ShardState, terms: KeyspaceTerms): Keyspace {
  const keyspace: Keyspace = {
    terms,
    updatedRevision: 0 as Revision,
    ranges: state.rangesById.newMap(terms.keyspaceId),
    everGranted: false,
    unownedCount: 0,
    importedBy: undefined,
    isClosed: false,
    epochFloor: (state.deletedKeyspaceIdMax === 0 ? 0 : state.revision) as Epoch,
  };
  state.keyspaces.set(terms.keyspaceId, keyspace);
  return keyspace;
}

/**
 * Puts a finished draft in the place of the whole map of a keyspace in which nothing was ever
 * granted. The old ranges' ids are retired.
 */
export function publishMap(
  state: ShardState,
  scope: EntryScope,
  keyspace: Keyspace,
  draft: MapDraft,
): RecordChanges {
  assert(!keyspace.everGranted, "only a map without grants is replaced");
  const retired = withdrawMap(state, keyspace);
  const { ranges } = draft;
  const { listed, statuses: after } = draft.finish(scope.revision);
  state.rangesById.publish(ranges);
  for (const [nodeId, { sets }] of draft.intended) {
    for (const set of sets.values()) addRanges(state.intended, nodeId, set);
  }
  keyspace.ranges = ranges;
  keyspace.unownedCount = ranges.size;
  return joinChanges([retired, new ListChanges(listed, { after })]);
}

/** Retires all ranges of a keyspace, none of which has an owner. */
export function withdrawMap(state: ShardState, { ranges, terms }: Keyspace): ListChanges {
  for (const nodeId of state.intended.keys())
    removeRanges(state.intended, nodeId, terms.keyspaceId);
  state.rangesById.withdraw(ranges);
  forgetMerges(state, terms.keyspaceId);
  const { listed, statuses } = ranges.freeze();
  return new ListChanges(listed, { before: statuses });
}

/** Grants unowned ranges to one session, and answers how many there were. */
export function grantAll(
  state: ShardState,
  scope: EntryScope,
  session: Session,
  slots: readonly RangeSlot[],
): number {
  const byKeyspace = numberMap<number, RecordChange[]>();
  for (const slot of slots) {
    let changes = byKeyspace.get(slot.keyspaceId);
    if (changes === undefined) byKeyspace.set(slot.keyspaceId, (changes = []));
    changes.push(grantRange(state, scope, slot, session));
  }
  for (const [keyspaceId, changes] of byKeyspace.entries()) {
    scope.emit("granted", keyspaceId, changes);
  }
  return slots.length;
}

function changeSuccessor(
  state: ShardState,
  slot: RangeSlot,
  successor: Owner | undefined,
  handOverRevision: Revision = 0 as Revision,
): RecordChange {
  const before = slot.record;
  forgetSuccessor(state, slot);
  changeSlot(state, slot, { record: { ...before, successor, handOverRevision } });
  if (successor !== undefined) addRange(state.succeeding, successor.nodeId, slot);
  return { before, after: slot.record };
}

function forgetSuccessor(state: ShardState, slot: RangeSlot): void {
  const { successor } = slot.status;
  if (successor !== undefined) removeRange(state.succeeding, successor.nodeId, slot);
}

export function forgetIntended(state: ShardState, slot: RangeSlot): void {
  const { intendedNodeId } = slot.status;
  if (intendedNodeId !== undefined) removeRange(state.intended, intendedNodeId, slot);
}

/** Adds to the session's change list, which is cut at its bound by whole revisions. */
export function noteHold(
  session: Session,
  scope: EntryScope,
  kind: HoldChange["kind"],
  range: RangeRecord,
): void {
  keepHold(session, { revision: scope.revision, kind, range });
}

function keepHold(session: Session, added: HoldChange): void {
  if (session.changesFloor >= added.revision) return;
  session.changes.push(added);
  if (session.changes.length <= HOLD_CHANGES_MAX) return;
  const keptFrom = session.changes[session.changes.length >> 1] as HoldChange;
  const floor = keptFrom.revision;
  session.changes = session.changes.filter((change) => change.revision > floor);
  session.changesFloor = floor as Revision;
}
