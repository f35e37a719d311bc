/**
 * The review of active moves, which notices a cutover and every reason to end a move early.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { DURABILITY_VERSION } from "../../common/versions.ts";
import { CANNOT_CONVERGE } from "../../../../common/base/text/convergence.ts";
import {
  grantRange,
  isClosed,
  isSuperseded,
  keyspaceOf,
  liveSuccessor,
  ownerOf,
  setSuccessor,
} from "../ranges/ranges.ts";
import { isHalted } from "../restore/witnesses.ts";
import type { EntryScope, Session, ShardState } from "../state.ts";
import type { RangeRecord, RangeSlot } from "../types.ts";
import { copyOf, retire, unretire } from "./copies.ts";
import { liftFor, setCopies } from "./copy-changes.ts";
import { isTooOld } from "./in-sync.ts";
import { abort, finish, moverSession, settle, timeoutAtMs } from "./moves.ts";
import { backlogOf, MOVE_LIMITS, type MoveRecord } from "./records.ts";

/**
 * Runs before and after the command of every entry, so no other code has to think of moves when it
 * ends a lease, a session or a hand-over.
 */
export function reviewMoves(state: ShardState, scope: EntryScope): void {
  if (state.moves.active.size === 0) return;
  for (const move of state.moves.active.toValues()) {
    const slot = state.rangesById.get(move.rangeId);
    if (slot === undefined) finish(state, move, "aborted", "its keyspace was deleted");
    else if (move.step === "cutover") reviewCutover(state, scope, slot, move);
    else if (move.step === "handOver" && isGrantedTo(slot.record, move)) {
      const untilMs = state.timeMs + MOVE_LIMITS.cutoverMs;
      state.moves.active.set(move.rangeId, { ...move, step: "cutover", untilMs });
    } else {
      const reason = reasonToAbort(state, slot.record, move);
      if (reason !== undefined) abort(state, scope, move, reason);
    }
  }
}

function isGrantedTo({ epoch, owner }: RangeRecord, move: MoveRecord): boolean {
  return epoch !== move.epoch && owner?.nodeId === move.toNodeId;
}

function reasonToAbort(
  state: ShardState,
  { epoch, owner, successor }: RangeRecord,
  move: MoveRecord,
): string | undefined {
  const { senderId, step, toNodeId } = move;
  if (isHalted(state, move.keyspaceId)) return "the cluster has lost state";
  if (owner === undefined || epoch !== move.epoch) {
    return `${senderId} restarted, or lost its lease on the range`;
  }
  if (!state.sessions.has(toNodeId)) return `${toNodeId} lost its session`;
  if (isTooOld(state, move.keyspaceId, toNodeId)) return `${toNodeId} runs a release before 0.3.0`;
  if (step === "handOver") {
    if (successor?.nodeId !== toNodeId) return "the hand-over was withdrawn or rejected";
    if (liveSuccessor(state, successor) === undefined) return `${toNodeId} restarted`;
  } else if (successor !== undefined) return `the range is being granted to ${successor.nodeId}`;
  if (move.untilMs > state.timeMs) return undefined;
  if (timeoutAtMs(move) <= state.timeMs) return `it reached its timeout in step ${step}`;
  const seconds = MOVE_LIMITS.stallMs / 1_000;
  const backlog = backlogOf(move.progress);
  if (step !== "catchUp" || backlog <= (move.lowestBacklogBytes ?? 0)) {
    return `step ${step} made no progress for ${seconds}s`;
  }
  return (
    `${CANNOT_CONVERGE}: changes arrive faster than ${toNodeId} applies them, and the backlog ` +
    `grew to ${backlog} bytes in ${seconds}s; reduce the writes or split the range`
  );
}

/**
 * The destination serves nothing before it has accepted the range (law 6). Until then the source's
 * copy is complete, so the source can take the range back.
 */
function reviewCutover(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  move: MoveRecord,
): void {
  const { acceptedEpoch, epoch, owner, successor } = slot.record;
  const { senderId, toNodeId } = move;
  const source = sourceToReturnTo(state, slot, move);
  if (owner?.nodeId === toNodeId && acceptedEpoch === epoch) {
    const isCalledBack = state.version >= DURABILITY_VERSION && !copyOf(slot.record, senderId);
    if (isCalledBack && slot.record.replicas.length > 0) liftFor(state, scope, slot, senderId);
    settle(state, move);
  } else if (owner !== undefined && owner.nodeId !== toNodeId) {
    finish(state, move, "done", `${owner.nodeId} took over before ${toNodeId} had accepted`);
  } else if (source !== undefined && owner === undefined)
    giveBack(state, scope, slot, { move, source });
  else if (move.untilMs <= state.timeMs) {
    finish(state, move, "done", `${toNodeId} has not accepted the range`);
  } else if (source !== undefined && successor === undefined && isOverdue(state, move)) {
    // With a successor the destination's lease is not renewed, so the range soon has no owner.
    const change = setSuccessor(state, scope, slot, {
      successor: ownerOf(source),
      handOver: false,
    });
    scope.emit("successorSet", move.keyspaceId, [change]);
  }
}

function isOverdue({ timeMs }: ShardState, { untilMs }: MoveRecord): boolean {
  return timeMs >= untilMs - MOVE_LIMITS.cutoverMs + MOVE_LIMITS.stallMs;
}

/** undefined: the source is down or is still a replica, or the range has been served since. */
function sourceToReturnTo(
  state: ShardState,
  slot: RangeSlot,
  { epoch, keyspaceId, senderId, toNodeId }: MoveRecord,
): Session | undefined {
  const { record } = slot;
  if (state.version < DURABILITY_VERSION || record.acceptedEpoch !== epoch) return undefined;
  const isRetired = state.moves.retired.get(record.rangeId)?.some((one) => one.nodeId === senderId);
  const session = moverSession(state, senderId);
  if (isRetired !== true || session === undefined) return undefined;
  if (isClosed(state, session) || isSuperseded(state, session)) return undefined;
  if (keyspaceOf(state, slot).isClosed || isHalted(state, keyspaceId)) return undefined;
  return copyOf(record, toNodeId) === undefined ? undefined : session;
}

/** Undoes the swap of the cutover in one change, so the zone rule holds as it did before. */
function giveBack(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  { move, source }: { readonly move: MoveRecord; readonly source: Session },
): void {
  const { record } = slot;
  const { epoch, senderId, toNodeId } = move;
  // The copy has had every acknowledged write since it was the owner's, which this id says.
  const copyId = epoch as number as Revision;
  const own = { nodeId: senderId, inSync: true, copyId, syncedEpoch: epoch };
  const others = record.replicas.filter(({ nodeId }) => nodeId !== toNodeId);
  setCopies(state, scope, slot, [own, ...others], { fromNodeId: toNodeId, toNodeId: senderId });
  retire(state, record, toNodeId);
  unretire(state, record, senderId);
  scope.emit("granted", move.keyspaceId, [grantRange(state, scope, slot, source)]);
  finish(state, move, "aborted", `${toNodeId} never accepted the range, so it went back`);
}
