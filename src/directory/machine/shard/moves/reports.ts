/**
 * The owner's reports about the copies that it feeds. A report names the owner's epoch and the id
 * of the copy, so one that arrives after an abort or a change of owner changes nothing.
 */

import type { ShardResult } from "../answers.ts";
import { judgeHeld, type RangeOutcome } from "../grants/owner-reports.ts";
import { endOwnership, grantToSuccessors, liveSuccessor } from "../ranges/ranges.ts";
import type { EntryScope, ShardState } from "../state.ts";
import type { RangeSlot } from "../types.ts";
import type { CopyReport, ReportCopies } from "./commands.ts";
import { copyOf, retire, unretire } from "./copies.ts";
import { liftFor, setCopies } from "./copy-changes.ts";
import { failCopy, forgetExpiredStalls, type Reported, stepDown, withdraw } from "./faults.ts";
import { usesOwnTool } from "./in-sync.ts";
import { abort, advance, askToHandOver, settle, zoneConflict } from "./moves.ts";
import { backlogOf, type MoveRecord, movesOwner, type MoveStep } from "./records.ts";

type Refusal = RangeOutcome["refused"];

export function reportCopies(
  state: ShardState,
  scope: EntryScope,
  command: ReportCopies,
): ShardResult {
  forgetExpiredStalls(state);
  const outcomes = command.reports.map((report) => {
    const outcome = judgeHeld(state, command, report, (slot) =>
      applyReport(state, scope, slot, report),
    );
    // "notFound" tells an owner that only the copy is gone, and that it may serve the range again.
    const isRetired = outcome.refused === "notFound" && !state.rangesById.has(report.rangeId);
    return isRetired ? ({ ...outcome, refused: "notOwner" } as const) : outcome;
  });
  return { kind: "rangesJudged", outcomes };
}

function applyReport(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  report: CopyReport,
): Refusal {
  const { event, nodeId, rangeId } = report;
  const copy = copyOf(slot.record, nodeId);
  if (copy?.copyId !== report.copyId || nodeId === slot.record.owner?.nodeId) return "notFound";
  const active = state.moves.active.get(rangeId);
  const move = active?.toNodeId === nodeId && active.step !== "cutover" ? active : undefined;
  if (event === "confirmed") return cutOver(state, scope, slot, { report, move });
  if (event === "failed") return failCopy(state, scope, slot, { report, move });
  if (event === "withdrawn") return withdraw(state, scope, slot, { report, move });
  if (event === "stepDown" || event === "isolated") return stepDown(state, scope, slot, report);
  if (move === undefined || move.step === "handOver") return undefined;
  if (event === "caughtUp") return caughtUp(state, scope, slot, measured(state, move, report));
  if (event !== "waiting") noteProgress(state, move, report);
  else advance(state, measured(state, move, report), waitingStep(state, move));
  return undefined;
}

/** A store's own tool may wait before it counts, and that count is heard only in step "copy". */
function waitingStep(state: ShardState, { senderId, step }: MoveRecord): MoveStep {
  return usesOwnTool(state, senderId) && step !== "catchUp" ? "copy" : "catchUp";
}

/** Only real progress moves the deadline: more of the snapshot, or a new low of the backlog. */
function noteProgress(state: ShardState, before: MoveRecord, report: CopyReport): void {
  const step = report.event === "copying" ? "copy" : "catchUp";
  if (step === "copy" && before.step === "catchUp") return;
  const move = measured(state, before, report);
  const backlog = backlogOf(move.progress);
  if (step === "copy" && (before.step !== step || hasCopiedMore(before, move))) {
    advance(state, move, step);
  } else if (step === "catchUp" && backlog < (before.lowestBacklogBytes ?? Infinity)) {
    const catchUpStartedMs = before.catchUpStartedMs ?? state.timeMs;
    advance(state, { ...move, catchUpStartedMs, lowestBacklogBytes: backlog }, step);
  } else state.moves.active.set(move.rangeId, move);
}

function hasCopiedMore(before: MoveRecord, after: MoveRecord): boolean {
  return after.progress.copiedBytes > before.progress.copiedBytes;
}

/** Counters never go back, so a report that was overtaken is harmless. */
function measured({ timeMs }: ShardState, move: MoveRecord, report: CopyReport): MoveRecord {
  const [known, told] = [move.progress, report.progress ?? move.progress];
  const snapshotPosition = report.event === "copying" ? report.position : undefined;
  return {
    ...move,
    reportedMs: timeMs,
    copyStartedMs: move.copyStartedMs ?? timeMs,
    snapshotPosition: move.snapshotPosition ?? snapshotPosition,
    progress: {
      totalBytes: told.totalBytes,
      copiedBytes: Math.max(known.copiedBytes, told.copiedBytes),
      changedBytes: Math.max(known.changedBytes, told.changedBytes),
      appliedBytes: Math.max(known.appliedBytes, told.appliedBytes),
    },
  };
}

function caughtUp(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  move: MoveRecord,
): Refusal {
  if (abortIfSameZone(state, scope, slot, move)) return "notFound";
  if (movesOwner(move)) askToHandOver(state, scope, slot, move);
  else {
    swapCopies(state, scope, slot, move);
    settle(state, move);
  }
  return undefined;
}

/** The source is fenced at H and the successor has everything up to H: it takes over now. */
function cutOver(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  { move, report }: Reported,
): Refusal {
  const { handOverRevision, keyspaceId, successor } = slot.record;
  const isAsked = handOverRevision !== 0 && handOverRevision === report.handOverRevision;
  if (!isAsked || successor?.nodeId !== report.nodeId) return "noSuccessor";
  const isConfirmed = successor.incarnation === report.incarnation;
  if (!isConfirmed || liveSuccessor(state, successor) === undefined) {
    liftFor(state, scope, slot, report.nodeId);
    return "noSuccessor";
  }
  const isNewCopy = move !== undefined && copyOf(slot.record, report.nodeId)?.inSync === false;
  if (isNewCopy && abortIfSameZone(state, scope, slot, move)) return "noSuccessor";
  scope.emit("released", keyspaceId, [endOwnership(state, scope, slot, "released")]);
  if (isNewCopy) swapCopies(state, scope, slot, move);
  if (move !== undefined) {
    state.moves.active.set(move.rangeId, { ...move, fencePosition: report.position });
  }
  grantToSuccessors(state, scope, [slot]);
  return undefined;
}

/** A node may have restarted in another zone since the move began. */
function abortIfSameZone(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  move: MoveRecord,
): boolean {
  const mate = zoneConflict(state, slot.record, move);
  if (mate !== undefined) abort(state, scope, move, `${move.toNodeId} and ${mate} share a zone`);
  return mate !== undefined;
}

/** One change adds the new copy and removes the old, so the zone rule holds at every revision. */
function swapCopies(state: ShardState, scope: EntryScope, slot: RangeSlot, move: MoveRecord): void {
  const { fromNodeId, options, toNodeId } = move;
  const { record } = slot;
  const isListed = fromNodeId !== undefined && copyOf(record, fromNodeId) !== undefined;
  const replicas = record.replicas
    .filter(({ nodeId }) => nodeId !== fromNodeId)
    .map((copy) => (copy.nodeId === toNodeId ? { ...copy, inSync: true } : copy));
  setCopies(state, scope, slot, replicas, move);
  unretire(state, record, toNodeId);
  if (isListed) retire(state, record, fromNodeId, options.settleMs);
}
