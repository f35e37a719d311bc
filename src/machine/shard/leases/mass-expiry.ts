/**
 * The end of many leases of one session in one keyspace: one event (law 9). No record is made while
 * the entry is applied, neither for the state nor for the event (decision 0029).
 */

import { defined } from "../../../base/assert.ts";
import type { RecordChange, RecordChanges } from "../events.ts";
import { addRange } from "../ranges/by-node.ts";
import { isSuperseded, noteHold } from "../ranges/ranges.ts";
import { type Vacancy, vacated, vacateSlots } from "../ranges/slots.ts";
import { heldIn } from "../sessions/renewals.ts";
import { type EntryScope, heldRanges, type Session, type ShardState } from "../state.ts";
import type { RangeRecord, RangeSlot } from "../types.ts";
import { isLeaseAlive } from "./leases.ts";

/**
 * Ends what has run out of the session's leases in a keyspace: all, if its standing there is gone.
 * Answers those of the ranges that have a successor.
 */
export function expireHeld(
  state: ShardState,
  scope: EntryScope,
  session: Session,
  keyspaceId: number,
): readonly RangeSlot[] {
  const slots = takeExpired(state, session, keyspaceId);
  if (slots.length === 0) return [];
  const { nodeId } = session;
  const keyspace = defined(state.keyspaces.get(keyspaceId), "a range's keyspace exists");
  keyspace.unownedCount += slots.length;
  const awaited =
    state.succeeding.size === 0 ? [] : slots.filter(({ record }) => record.successor !== undefined);
  const nodeIds = new Set([
    nodeId,
    ...awaited.flatMap(({ record }) => record.successor?.nodeId ?? []),
  ]);
  const intendedNodeId = isSuperseded(state, session) ? nodeId : undefined;
  if (intendedNodeId !== undefined)
    for (const slot of slots) addRange(state.intended, nodeId, slot);
  const vacancy = { intendedNodeId, descriptorRevision: scope.revision };
  const records = vacateSlots(slots, vacancy);
  // Of a session that is over nobody asks any more.
  if (session.standings.size > 0) {
    for (const record of records) {
      if (session.changesFloor >= scope.revision) break;
      noteHold(session, scope, "expired", record);
    }
  }
  const changes = new Expiries(records, vacancy, nodeIds);
  scope.events.push({ cause: "expired", keyspaceId, changes });
  return awaited;
}

/** Out of what the session holds, in key order. */
function takeExpired(state: ShardState, session: Session, keyspaceId: number): RangeSlot[] {
  const slots = heldIn(session, keyspaceId).toValues();
  const standing = session.standings.get(keyspaceId);
  if (standing === undefined) {
    session.held.delete(keyspaceId);
    return slots;
  }
  const kept: RangeSlot[] = [];
  const expired: RangeSlot[] = [];
  for (const slot of slots) (isLeaseAlive(state, standing, slot) ? kept : expired).push(slot);
  if (expired.length === 0) return expired;
  const held = heldRanges();
  for (const slot of kept) held.set(slot.record.startKey, slot);
  session.held.set(keyspaceId, held);
  return expired;
}

class Expiries implements RecordChanges {
  readonly records: readonly RangeRecord[];
  readonly vacancy: Vacancy;
  readonly nodeIds: ReadonlySet<string>;

  constructor(records: readonly RangeRecord[], vacancy: Vacancy, nodeIds: ReadonlySet<string>) {
    this.records = records;
    this.vacancy = vacancy;
    this.nodeIds = nodeIds;
  }

  get length(): number {
    return this.records.length;
  }

  *[Symbol.iterator](): Generator<RecordChange> {
    for (const before of this.records) yield { before, after: vacated(before, this.vacancy) };
  }
}
