/**
 * The deletion of copies that are no longer needed. A retired copy may be the last good one if its
 * range loses another, so it is deleted only while the range is served and has all its copies.
 */

import { revisionToEpoch } from "../../../../common/base/brands.ts";
import type { ShardResult } from "../answers.ts";
import { isHalted } from "../restore/witnesses.ts";
import type { EntryScope, Keyspace, ShardState } from "../state.ts";
import type { RangeRecord } from "../types.ts";
import type { CleanUp } from "./commands.ts";
import { copyOf } from "./copies.ts";
import { finish } from "./moves.ts";
import type { RetiredCopy } from "./old-copies.ts";
import { MOVE_LIMITS, type MoveRecord } from "./records.ts";
import { setList } from "./tables.ts";

/** The leader proposes it for ranges of which {@link isCleanUpDue} holds. */
export function cleanUp(state: ShardState, scope: EntryScope, command: CleanUp): ShardResult {
  const { deletions, retired, settling } = state.moves;
  for (const { copyCount, rangeId } of command.ranges) {
    const record = state.rangesById.get(rangeId)?.record;
    if (record === undefined) continue;
    const { endKey, keyspaceId, startKey } = record;
    const order = { deletionId: scope.revision, rangeId, keyspaceId, startKey, endKey };
    const due = deletable(state, record, copyCount, scope.timeMs);
    for (const { departure, epoch: retiredEpoch, nodeId } of due) {
      const deletion = { ...order, retiredEpoch, ...(departure && { departure }) };
      deletions.set(nodeId, [...(deletions.get(nodeId) ?? []), deletion]);
    }
    setList(retired, rangeId, retired.get(rangeId)?.filter((one) => !due.includes(one)) ?? []);
    const move = settling.get(rangeId);
    if (move === undefined || move.untilMs > scope.timeMs) continue;
    if (move.step === "cleanup") finish(state, move, "done", leftOver(move));
    else {
      const untilMs = scope.timeMs + MOVE_LIMITS.cleanupMs;
      settling.set(rangeId, { ...move, step: "cleanup", untilMs });
    }
  }
  return { kind: "done" };
}

/** Every mover gets the order, because one may have data that no range lists any more. */
export function orderPurge({ moves, revision }: ShardState, keyspace: Keyspace): void {
  const { epochFloor, ranges, terms } = keyspace;
  const purge = {
    ...ranges.span,
    deletionId: revision,
    rangeId: `purge.${terms.keyspaceId}`,
    keyspaceId: terms.keyspaceId,
    retiredEpoch: revisionToEpoch(revision),
    keyspace: terms.name,
    epochFloor,
  };
  for (const nodeId of moves.movers.keys()) {
    const all = [...(moves.purges.get(nodeId) ?? []), purge];
    moves.purges.set(nodeId, all.slice(-MOVE_LIMITS.purgesPerNode));
  }
}

function leftOver({ fromNodeId }: MoveRecord): string {
  return `${fromNodeId} still has its old copy, and will delete it later`;
}

/** `copyCount` is how many copies the range's keyspace asks for. */
export function isCleanUpDue(
  state: ShardState,
  record: RangeRecord,
  copyCount: number,
  timeMs: number,
): boolean {
  const untilMs = state.moves.settling.get(record.rangeId)?.untilMs ?? Infinity;
  return untilMs <= timeMs || deletable(state, record, copyCount, timeMs).length > 0;
}

function deletable(
  state: ShardState,
  record: RangeRecord,
  copyCount: number,
  timeMs: number,
): readonly RetiredCopy[] {
  if (isHalted(state, record.keyspaceId)) return [];
  const { moves } = state;
  const { acceptedEpoch, epoch, owner, rangeId, replicas } = record;
  const inSyncCount = Math.max(1, replicas.filter(({ inSync }) => inSync).length);
  if (owner === undefined || acceptedEpoch !== epoch || inSyncCount < copyCount) return [];
  const move = moves.settling.get(rangeId);
  const keeperId = move?.step === "settle" && move.untilMs > timeMs ? move.fromNodeId : undefined;
  return (moves.retired.get(rangeId) ?? []).filter(({ keepUntilMs, nodeId }) => {
    const isInUse = nodeId === owner.nodeId || copyOf(record, nodeId) !== undefined;
    const hasRoom = (moves.deletions.get(nodeId)?.length ?? 0) < MOVE_LIMITS.deletionsPerNode;
    return keepUntilMs <= timeMs && nodeId !== keeperId && !isInUse && hasRoom;
  });
}
