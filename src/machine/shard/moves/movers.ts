/**
 * What storage nodes tell the shard about themselves: where they receive, and what they hold.
 */

import { refused, type ShardResult } from "../answers.ts";
import { liveSession } from "../ranges/ranges.ts";
import type { EntryScope, ShardState } from "../state.ts";
import type { CheckIn, RecordFindings } from "./commands.ts";
import { finish, moverSession } from "./moves.ts";
import { setList } from "./tables.ts";

export function checkIn(state: ShardState, _scope: EntryScope, command: CheckIn): ShardResult {
  const { deleted, mover, nodeId } = command;
  const { deletions, movers, settling } = state.moves;
  const { incarnation } = mover;
  if (liveSession(state, { nodeId, incarnation }) === undefined)
    return refused("noSession", nodeId);
  movers.set(nodeId, mover);
  for (const { deletionId, rangeId } of deleted) {
    const ordered = deletions.get(nodeId) ?? [];
    const left = ordered.filter((one) => one.deletionId !== deletionId || one.rangeId !== rangeId);
    if (left.length === ordered.length) continue;
    setList(deletions, nodeId, left);
    const move = settling.get(rangeId);
    if (move?.step === "cleanup" && move.fromNodeId === nodeId) finish(state, move, "done", "");
  }
  return { kind: "done" };
}

/** Asks every node that can answer for its holdings, and forgets the last check. */
export function startCheck(state: ShardState, scope: EntryScope): ShardResult {
  const { checks, movers } = state.moves;
  checks.clear();
  for (const nodeId of movers.keys()) {
    if (moverSession(state, nodeId) === undefined) continue;
    checks.set(nodeId, { checkId: scope.revision, findingCount: undefined, findings: [] });
  }
  return { kind: "done" };
}

export function recordFindings(
  state: ShardState,
  _scope: EntryScope,
  { check, incarnation, nodeId }: RecordFindings,
): ShardResult {
  if (liveSession(state, { nodeId, incarnation }) === undefined)
    return refused("noSession", nodeId);
  const { checks } = state.moves;
  if (checks.get(nodeId)?.checkId === check.checkId) checks.set(nodeId, check);
  return { kind: "done" };
}
