/**
 * The end of many leases of one session in one keyspace: one event (law 9). No record is made while
 * the entry is applied, neither for the state nor for the event.
 */

import { defined } from "../../../../common/base/assert.ts";
import { inherits } from "../grants/inheritance.ts";
import { addRanges } from "../ranges/by-node.ts";
import { isSuperseded, noteHold } from "../ranges/ranges.ts";
import { changeAll } from "../ranges/slots.ts";
import type { RangeSet } from "../ranges/store/range-set.ts";
import type { EntryScope, Session, ShardState } from "../state.ts";
import type { RangeSlot, RangeStatus } from "../types.ts";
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
  const expired = takeExpired(state, session, keyspaceId);
  if (expired === undefined) return [];
  // Of a session that is over nobody asks any more.
  if (session.standings.size > 0) {
    for (const { record } of expired.values()) {
      noteHold(session, scope, "expired", record);
      if (session.changesFloor >= scope.revision) break;
    }
  }
  const isAwaited = isSuperseded(state, session) && inherits(state, session.nodeId, keyspaceId);
  return vacateAll(state, scope, expired, { cause: "expired", nodeId: session.nodeId, isAwaited });
}

export interface Vacancy {
  readonly cause: "expired" | "restarted";
  /** Of the owner. */
  readonly nodeId: string;
  /** The ranges become intended for that node. */
  readonly isAwaited: boolean;
}

/**
 * Takes the owner from ranges that its session no longer lists, and takes the set over. Answers the
 * ranges that have a successor.
 */
export function vacateAll(
  state: ShardState,
  scope: EntryScope,
  ranges: RangeSet,
  { cause, nodeId, isAwaited }: Vacancy,
): readonly RangeSlot[] {
  if (ranges.size === 0) return [];
  const { keyspaceId } = ranges.rows;
  defined(state.keyspaces.get(keyspaceId), "a range's keyspace exists").unownedCount += ranges.size;
  const nodeIds = new Set([nodeId]);
  const intendedNodeId = isAwaited ? nodeId : undefined;
  let hasSuccessors = false;
  const vacate = ({ successor }: RangeStatus): Partial<RangeStatus> => {
    if (successor !== undefined) nodeIds.add(successor.nodeId);
    hasSuccessors ||= successor !== undefined;
    return { owner: undefined, intendedNodeId, descriptorRevision: scope.revision };
  };
  scope.events.push({ cause, keyspaceId, changes: changeAll(ranges, vacate, nodeIds) });
  const awaited = hasSuccessors
    ? [...ranges.filter(({ status }) => status.successor !== undefined).values()]
    : [];
  if (isAwaited) addRanges(state.intended, nodeId, ranges);
  return awaited;
}

/** Out of what the session holds. */
function takeExpired(
  state: ShardState,
  session: Session,
  keyspaceId: number,
): RangeSet | undefined {
  const held = session.held.get(keyspaceId);
  const standing = session.standings.get(keyspaceId);
  if (held === undefined || standing === undefined) {
    session.held.delete(keyspaceId);
    return held;
  }
  const expired = held.filter((slot) => !isLeaseAlive(state, standing, slot));
  if (expired.size > 0)
    session.held.set(
      keyspaceId,
      held.filter((slot) => isLeaseAlive(state, standing, slot)),
    );
  return expired;
}
