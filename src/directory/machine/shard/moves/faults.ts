/**
 * An owner's reports of faults (law 38): a copy has failed, a hand-over cannot be completed, or the
 * owner itself should not keep the range.
 */

import type { RangeOutcome } from "../grants/owner-reports.ts";
import { sessionOf } from "../leases/leases.ts";
import { isClosed, isSuperseded, keyspaceOf, ownerOf, setSuccessor } from "../ranges/ranges.ts";
import type { EntryScope, ShardState } from "../state.ts";
import { type RangeRecord, type RangeSlot, sameOwner } from "../types.ts";
import { raiseVersion } from "../upgrade.ts";
import type { CopyReport } from "./commands.ts";
import { mayOwn } from "./copies.ts";
import { liftFor, removeCopy } from "./copy-changes.ts";
import { isLost, isNeeded, keepsMinimum, liveMover } from "./in-sync.ts";
import { abort, moverSession } from "./moves.ts";
import { isBeforeCutover, MOVE_LIMITS, type MoveRecord } from "./records.ts";
import { filterList, putByNode } from "./tables.ts";
import { COPIES_VERSION } from "../../common/versions.ts";

type Refusal = RangeOutcome["refused"];

/** A report, and the move to the copy that it names. */
export interface Reported {
  readonly report: CopyReport;
  readonly move: MoveRecord | undefined;
}

export function failCopy(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  { move, report: { nodeId, rangeId, why } }: Reported,
): Refusal {
  const stays = isNeeded(state, slot.record, nodeId);
  if (stays) {
    const untilMs = scope.timeMs + MOVE_LIMITS.stalledCopyMs;
    putByNode(state.moves.stalls, rangeId, [{ nodeId, untilMs }]);
    liftFor(state, scope, slot, nodeId);
  } else removeCopy(state, scope, slot, nodeId);
  if (move !== undefined) abort(state, scope, move, `the copy failed: ${why}`);
  return stays ? "noSuccessor" : undefined;
}

export function forgetExpiredStalls({ moves: { stalls }, timeMs }: ShardState): void {
  for (const rangeId of Array.from(stalls.keys()))
    filterList(stalls, rangeId, ({ untilMs }) => untilMs > timeMs);
}

/** A report about an earlier hand-over changes nothing: that one is off already. */
export function withdraw(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  { move, report }: Reported,
): Refusal {
  if (report.handOverRevision !== slot.record.handOverRevision) return undefined;
  if (report.handOverRevision !== 0) liftFor(state, scope, slot, report.nodeId);
  if (move !== undefined) abort(state, scope, move, report.why);
  return undefined;
}

export function stepDown(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  { event, nodeId, why }: CopyReport,
): Refusal {
  // The command has the stored form of version 3, and only this event shows the later one.
  raiseVersion(state, scope, COPIES_VERSION);
  const { record } = slot;
  const session = moverSession(state, nodeId);
  if (session === undefined || isClosed(state, session) || isSuperseded(state, session))
    return "noSuccessor";
  if (keyspaceOf(state, slot).isClosed || !isHealthyMember(state, record, nodeId))
    return "noSuccessor";
  const successor = ownerOf(session);
  const isAsked = sameOwner(record.successor, successor) && record.handOverRevision !== 0;
  if (!isAsked && event === "isolated" && !reachesThird(state, record, nodeId))
    return "noSuccessor";
  const ownerId = sessionOf(state, slot).nodeId;
  state.moves.stepDowns.set(ownerId, scope.timeMs);
  if (isAsked) return undefined;
  const change = setSuccessor(state, scope, slot, { successor, handOver: true });
  scope.emit("successorSet", record.keyspaceId, [change]);
  const move = state.moves.active.get(record.rangeId);
  if (move !== undefined && isBeforeCutover(move))
    abort(state, scope, move, `${ownerId} stepped down: ${why}`);
  return undefined;
}

function isHealthyMember(state: ShardState, record: RangeRecord, nodeId: string): boolean {
  return (
    mayOwn(record, nodeId) &&
    !isLost(state, record, nodeId) &&
    keepsMinimum(state, record.keyspaceId, nodeId) &&
    liveMover(state, nodeId)?.storeError === undefined
  );
}

/** Otherwise the successor would be as isolated as the owner is. */
function reachesThird(state: ShardState, record: RangeRecord, nodeId: string): boolean {
  const reached = liveMover(state, nodeId)?.reached ?? [];
  const copies = [...record.replicas, ...(state.moves.retired.get(record.rangeId) ?? [])];
  return copies.some(
    ({ nodeId: id }) => id !== nodeId && id !== record.owner?.nodeId && reached.includes(id),
  );
}
