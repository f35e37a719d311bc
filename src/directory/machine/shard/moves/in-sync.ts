/**
 * The minimum of in-sync copies (law 38), and what the shard knows about members that it must keep
 * listed because of it.
 */

import { COPIES_PROTOCOL, OWN_TOOL_PROTOCOL } from "../../../../common/base/cluster-version.ts";
import type { ShardState } from "../state.ts";
import type { RangeRecord } from "../types.ts";
import type { Mover } from "./records.ts";

type Named = Pick<RangeRecord, "rangeId">;

export function minInSyncOf({ moves }: ShardState, keyspaceId: number): number {
  return moves.minimums.get(keyspaceId)?.count ?? 1;
}

export function setMinInSync(
  state: ShardState,
  keyspaceId: number,
  count: number | undefined,
): void {
  if (count === undefined || count === minInSyncOf(state, keyspaceId)) return;
  state.moves.minimums.set(keyspaceId, { count, revision: state.revision });
}

/** Whether the range would have too few in-sync copies without this node's. */
export function isNeeded(state: ShardState, record: RangeRecord, nodeId: string): boolean {
  const members = record.replicas.filter(({ inSync }) => inSync);
  const isMember = members.some((copy) => copy.nodeId === nodeId);
  return isMember && members.length <= minInSyncOf(state, record.keyspaceId);
}

/** Whether a request has just been waiting for this copy, which could not be removed. */
export function isStalled(
  { moves }: ShardState,
  { rangeId }: Named,
  nodeId: string,
  timeMs: number,
): boolean {
  const stalls = moves.stalls.get(rangeId) ?? [];
  return stalls.some((one) => one.nodeId === nodeId && one.untilMs > timeMs);
}

/**
 * Whether the node's present process has said that it lacks the range's data, and no owner that
 * could rebuild it has accepted the range since. A grant to it would only come back.
 */
export function isLost(
  { moves, sessions }: ShardState,
  { rangeId }: Named,
  nodeId: string,
): boolean {
  const mark = moves.lost.get(rangeId)?.find((one) => one.nodeId === nodeId);
  return mark !== undefined && mark.incarnation === sessions.get(nodeId)?.incarnation;
}

/** Whether the node is a member, and every other member has said that it lacks the data. */
export function isLastWithData(
  { moves }: ShardState,
  record: RangeRecord,
  nodeId: string,
): boolean {
  const members = record.replicas.filter(({ inSync }) => inSync).map((copy) => copy.nodeId);
  const lostIds = moves.lost.get(record.rangeId)?.map((one) => one.nodeId) ?? [];
  return members.includes(nodeId) && members.every((id) => id === nodeId || lostIds.includes(id));
}

/** The log time at which the node last stepped down as an owner. */
export function steppedDownAtMs({ moves }: ShardState, nodeId: string): number | undefined {
  return moves.stepDowns.get(nodeId);
}

/** The node's mover, if the process that checked in has the node's session. */
export function liveMover({ moves, sessions }: ShardState, nodeId: string): Mover | undefined {
  const mover = moves.movers.get(nodeId);
  return mover?.incarnation === sessions.get(nodeId)?.incarnation ? mover : undefined;
}

/** Whether the node's present process has checked in with a protocol that keeps law 38. */
export function hasCopiesProtocol(state: ShardState, nodeId: string): boolean {
  return (liveMover(state, nodeId)?.protocol ?? 0) >= COPIES_PROTOCOL;
}

/** Whether the node's present process copies with its store's own tool (law 53). */
export function usesOwnTool(state: ShardState, nodeId: string): boolean {
  return liveMover(state, nodeId)?.protocol === OWN_TOOL_PROTOCOL;
}

/** Whether the keyspace's minimum lets the node's present process serve and copy its ranges. */
export function keepsMinimum(state: ShardState, keyspaceId: number, nodeId: string): boolean {
  return minInSyncOf(state, keyspaceId) === 1 || hasCopiesProtocol(state, nodeId);
}

/** Whether it is certain not to. A process that has yet to check in may turn out either way. */
export function isTooOld(state: ShardState, keyspaceId: number, nodeId: string): boolean {
  return (
    !keepsMinimum(state, keyspaceId, nodeId) && liveMover(state, nodeId)?.protocol !== undefined
  );
}
