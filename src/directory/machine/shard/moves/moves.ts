/**
 * The life of a move (law 25): how it starts, and how it is aborted. The owner's reports advance it
 * (reports.ts), every entry reviews it (review.ts), and cleanup.ts finishes it.
 */

import { DURABILITY_VERSION } from "../../common/versions.ts";
import { type Refused, refused, type ShardResult } from "../answers.ts";
import { judgeExpected } from "../grants/grants.ts";
import { isClosed, isSuperseded, keyspaceOf, ownerOf, setSuccessor } from "../ranges/ranges.ts";
import type { EntryScope, Session, ShardState } from "../state.ts";
import type { RangeRecord, RangeSlot } from "../types.ts";
import type { AbortMove, StartMove } from "./commands.ts";
import { copyOf, isDeleting, unretire, zoneMate } from "./copies.ts";
import { liftFor, removeCopy, setCopies } from "./copy-changes.ts";
import { isTooOld } from "./in-sync.ts";
import {
  isBeforeCutover,
  MOVE_LIMITS,
  type MoveCause,
  type MoveRecord,
  movesOwner,
  type MoveStep,
} from "./records.ts";
import { witnessesOf } from "../restore/witnesses.ts";
import { judgeSealedMove } from "../split/seal.ts";
import { filterList } from "./tables.ts";

export function startMove(
  state: ShardState,
  scope: EntryScope,
  command: StartMove,
  isEmpty = false,
): ShardResult {
  const { cause, options, rangeId, toNodeId } = command;
  const slot = state.rangesById.get(rangeId);
  if (slot === undefined) return refused("rangeNotFound", rangeId);
  const { record } = slot;
  const senderId = record.owner?.nodeId ?? "";
  const fromNodeId = command.addsCopy ? undefined : (command.fromNodeId ?? senderId);
  const move: MoveRecord = {
    moveId: scope.revision,
    rangeId,
    keyspaceId: record.keyspaceId,
    startKey: record.startKey,
    endKey: record.endKey,
    senderId,
    epoch: record.epoch,
    fromNodeId,
    toNodeId,
    cause,
    options,
    step: "prepare",
    reason: "",
    startedMs: scope.timeMs,
    untilMs: scope.timeMs + Math.min(MOVE_LIMITS.stallMs, options.timeoutMs),
    copyStartedMs: undefined,
    catchUpStartedMs: undefined,
    reportedMs: scope.timeMs,
    progress: { totalBytes: 0, copiedBytes: 0, changedBytes: 0, appliedBytes: 0 },
    lowestBacklogBytes: undefined,
    snapshotPosition: undefined,
    fencePosition: undefined,
  };
  const refusal =
    judgeRange(state, slot, command) ??
    judgeNodes(state, slot, move) ??
    (isEmpty ? undefined : judgeRoom(state, record, move));
  if (refusal !== undefined) return refusal;
  const earlier = state.moves.settling.get(rangeId);
  if (earlier !== undefined && cause === "reverse") {
    finish(state, earlier, "reversed", `move ${move.moveId} takes it back`);
  } else if (earlier !== undefined) finish(state, earlier, "done", "");
  state.moves.active.set(rangeId, move);
  if (isEmpty) state.moves.emptyMoves.set(rangeId, move.moveId);
  if (needsCopy(state, slot, move)) addCopy(state, scope, slot, toNodeId);
  else askToHandOver(state, scope, slot, move);
  return { kind: "moveAnswered", move: state.moves.active.get(rangeId) ?? move };
}

function judgeRange(state: ShardState, slot: RangeSlot, command: StartMove): Refused | undefined {
  const { record: range } = slot;
  const { rangeId } = range;
  const keyspace = keyspaceOf(state, slot);
  if (keyspace.isClosed) return refused("keyspaceClosed", keyspace.terms.name);
  const witnessId = witnessesOf(state).against(keyspace.terms);
  if (witnessId !== undefined) return refused("stateLost", witnessId);
  const earlier = state.moves.of(rangeId);
  // A lost copy is rebuilt at once, and a reversal is meant for a move that has not settled.
  const maySettle = command.cause === "repair" || command.cause === "reverse";
  const isOver = earlier?.step === "cleanup" || (earlier?.step === "settle" && maySettle);
  if (earlier !== undefined && !isOver) {
    return refused("moveUnderWay", String(earlier.moveId), { range });
  }
  const unexpected = judgeExpected(slot, command);
  if (unexpected !== undefined) return unexpected;
  if (range.owner === undefined) return refused("rangeUnowned", rangeId, { range });
  if (range.acceptedEpoch !== range.epoch) return refused("notAccepted", rangeId, { range });
  if (range.successor !== undefined) return refused("successorRecorded", rangeId, { range });
  return judgeSealedMove(state, range);
}

function judgeNodes(state: ShardState, slot: RangeSlot, move: MoveRecord): Refused | undefined {
  const { record: range } = slot;
  const { fromNodeId, senderId, toNodeId } = move;
  const isThere = copyOf(range, toNodeId) !== undefined && !movesOwner(move);
  if (toNodeId === senderId || isThere) return refused("alreadyThere", toNodeId, { range });
  if (fromNodeId !== undefined && !movesOwner(move) && copyOf(range, fromNodeId) === undefined) {
    return refused("noCopy", fromNodeId, { range });
  }
  const session = state.sessions.get(toNodeId);
  if (session === undefined || isSuperseded(state, session)) return refused("noSession", toNodeId);
  if (isClosed(state, session)) return refused("sessionClosed", toNodeId);
  if (isTooOld(state, range.keyspaceId, toNodeId)) return refused("oldNode", toNodeId, { range });
  if (needsCopy(state, slot, move)) {
    const idle = [senderId, toNodeId].find((nodeId) => moverSession(state, nodeId) === undefined);
    if (idle !== undefined) return refused("noMover", idle, { range });
    if (isDeleting(state, range, toNodeId)) return refused("copyDeleting", toNodeId, { range });
    const mate = zoneConflict(state, withOwnCopy(range), move);
    if (mate !== undefined) return refused("sameZone", mate, { range });
  }
  return undefined;
}

function judgeRoom(state: ShardState, range: RangeRecord, move: MoveRecord): Refused | undefined {
  const full = new MoveSlots(state.moves.limited()).full(move.cause, move.senderId, move.toNodeId);
  return full === undefined ? undefined : refused("tooManyMoves", full, { range });
}

/** The node's session, if its process can send and receive copies. */
export function moverSession(state: ShardState, nodeId: string): Session | undefined {
  const session = state.sessions.get(nodeId);
  return session?.incarnation === state.moves.movers.get(nodeId)?.incarnation ? session : undefined;
}

/** The node that would share a zone with the move's destination once the move is done. */
export function zoneConflict(
  state: ShardState,
  record: RangeRecord,
  { fromNodeId, options, toNodeId }: MoveRecord,
): string | undefined {
  return options.allowSameZone ? undefined : zoneMate(state, record, toNodeId, fromNodeId);
}

type Transfer = Pick<MoveRecord, "senderId" | "toNodeId">;

/** Counts moves against their limits. The planner uses it too, so it plans none in vain. */
export class MoveSlots {
  #count = 0;
  readonly #byNode = new Map<string, number>();

  constructor(moves: Iterable<MoveRecord>) {
    for (const move of moves) if (isBeforeCutover(move)) this.take(move);
  }

  take({ senderId, toNodeId }: Transfer): void {
    this.#count++;
    for (const id of [senderId, toNodeId]) this.#byNode.set(id, (this.#byNode.get(id) ?? 0) + 1);
  }

  /** The first of the nodes that is at its limit; "": the shard is; undefined: there is room. */
  full(cause: MoveCause, ...nodeIds: readonly string[]): string | undefined {
    const { cluster, clusterReserved, node, nodeReserved } = MOVE_LIMITS;
    const isRepair = cause === "repair";
    if (this.#count >= cluster - (isRepair ? 0 : clusterReserved)) return "";
    const max = node - (isRepair ? 0 : nodeReserved);
    return nodeIds.find((nodeId) => (this.#byNode.get(nodeId) ?? 0) >= max);
  }
}

function needsCopy(state: ShardState, slot: RangeSlot, { toNodeId }: MoveRecord): boolean {
  const isLocal = keyspaceOf(state, slot).terms.dataKind === "local";
  return isLocal && copyOf(slot.record, toNodeId) === undefined;
}

function withOwnCopy(record: RangeRecord): RangeRecord {
  const { descriptorRevision: copyId, epoch, owner, replicas } = record;
  if (replicas.length > 0 || owner === undefined) return record;
  const own = { nodeId: owner.nodeId, inSync: true, copyId, syncedEpoch: epoch };
  return { ...record, replicas: [own] };
}

function addCopy(state: ShardState, scope: EntryScope, slot: RangeSlot, nodeId: string): void {
  const { epoch, replicas } = withOwnCopy(slot.record);
  const copy = { nodeId, inSync: false, copyId: scope.revision, syncedEpoch: epoch };
  // An old copy stays on record until the new one is in sync. None that is listed is deleted.
  if (state.version < DURABILITY_VERSION) unretire(state, slot.record, nodeId);
  setCopies(state, scope, slot, [...replicas, copy]);
}

/** The destination must have a session. From here on the source's lease is not renewed. */
export function askToHandOver(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  move: MoveRecord,
): void {
  const session = state.sessions.get(move.toNodeId);
  if (session === undefined) return;
  const change = setSuccessor(state, scope, slot, { successor: ownerOf(session), handOver: true });
  scope.emit("successorSet", move.keyspaceId, [change]);
  advance(state, move, "handOver");
}

/** Records a step before the cutover, with a new deadline. */
export function advance(state: ShardState, move: MoveRecord, step: MoveStep): void {
  const untilMs = Math.min(state.timeMs + MOVE_LIMITS.stallMs, timeoutAtMs(move));
  state.moves.active.set(move.rangeId, { ...move, step, untilMs });
}

export function timeoutAtMs({ options, startedMs }: MoveRecord): number {
  return startedMs + options.timeoutMs;
}

export function abortMove(state: ShardState, scope: EntryScope, command: AbortMove): ShardResult {
  const move = state.moves.find(command.moveId);
  if (move === undefined) return refused("moveNotFound", String(command.moveId));
  if (move.step === "aborted") return { kind: "moveAnswered", move };
  if (!isBeforeCutover(move)) return refused("moveCutOver", String(move.moveId));
  const { why = "an operator aborted it" } = command;
  for (const other of state.moves.active.toValues()) {
    if (other.moveId === move.moveId && other !== move) abort(state, scope, other, why);
  }
  return { kind: "moveAnswered", move: abort(state, scope, move, why) };
}

/** Takes back the successor and the unfinished copy. An in-sync replica stays what it was. */
export function abort(
  state: ShardState,
  scope: EntryScope,
  move: MoveRecord,
  reason: string,
): MoveRecord {
  const slot = state.rangesById.get(move.rangeId);
  if (slot !== undefined) {
    if (move.step === "handOver") liftFor(state, scope, slot, move.toNodeId);
    const isUnfinished = copyOf(slot.record, move.toNodeId)?.inSync === false;
    if (isUnfinished) removeCopy(state, scope, slot, move.toNodeId);
  }
  // The next attempt takes its turn, unless the owner says again that the range is empty.
  const { emptyMoves, emptyRanges } = state.moves;
  if (emptyMoves.has(move.rangeId))
    filterList(emptyRanges, move.senderId, (id) => id !== move.rangeId);
  return finish(state, move, "aborted", reason);
}

export function finish(
  { moves, timeMs }: ShardState,
  move: MoveRecord,
  step: MoveStep,
  reason: string,
): MoveRecord {
  const ended = { ...move, step, reason, untilMs: timeMs };
  if (moves.finished.size >= MOVE_LIMITS.finishedKept && !moves.finished.has(move.moveId)) {
    const ends = moves.finished.toValues();
    moves.finished.delete(ends.reduce((a, b) => (b.untilMs < a.untilMs ? b : a)).moveId);
  }
  moves.active.delete(move.rangeId);
  moves.emptyMoves.delete(move.rangeId);
  moves.settling.delete(move.rangeId);
  // Of moves that share an id, one that was aborted is the one to show.
  if (moves.finished.get(move.moveId)?.step !== "aborted") moves.finished.set(move.moveId, ended);
  moves.endings[step] = (moves.endings[step] ?? 0) + 1;
  return ended;
}

/** The destination has taken over. Only an old copy that is still to be deleted keeps it open. */
export function settle(state: ShardState, move: MoveRecord): void {
  const retired = state.moves.retired.get(move.rangeId);
  if (retired?.some(({ nodeId }) => nodeId === move.fromNodeId) !== true) {
    finish(state, move, "done", "");
    return;
  }
  const untilMs = state.timeMs + move.options.settleMs;
  state.moves.active.delete(move.rangeId);
  state.moves.settling.set(move.rangeId, { ...move, step: "settle", untilMs });
}

/** Infinity: no move has a deadline. */
export function nextMoveDueMs({ moves }: ShardState): number {
  if (moves.active.size === 0) return Infinity;
  return Math.min(...moves.active.toValues().map(({ untilMs }) => untilMs));
}
