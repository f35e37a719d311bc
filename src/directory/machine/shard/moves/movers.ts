/**
 * What storage nodes tell the shard about themselves: where they receive, and what they hold.
 */

import { refused, type ShardResult } from "../answers.ts";
import { liveSession } from "../ranges/ranges.ts";
import type { EntryScope, ShardState } from "../state.ts";
import type { CheckIn, RecordFindings, StartCheck } from "./commands.ts";
import { liveMover } from "./in-sync.ts";
import { finish, moverSession } from "./moves.ts";
import { filterList, setList } from "./tables.ts";

export function checkIn(state: ShardState, _scope: EntryScope, command: CheckIn): ShardResult {
  const { deleted, mover, nodeId, status } = command;
  const { deletions, movers, purges, settling } = state.moves;
  const { incarnation } = mover;
  if (liveSession(state, { nodeId, incarnation }) === undefined)
    return refused("noSession", nodeId);
  // A late check-in from before cluster version 4 has no status, and must not erase one.
  movers.set(nodeId, { ...(status ?? liveMover(state, nodeId)), ...mover });
  for (const { deletionId, rangeId } of deleted) {
    filterList(purges, nodeId, (one) => one.deletionId !== deletionId || one.rangeId !== rangeId);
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
export function startCheck(
  state: ShardState,
  scope: EntryScope,
  { checksData }: StartCheck,
): ShardResult {
  const { checks, dataChecks, movers } = state.moves;
  checks.clear();
  dataChecks.clear();
  for (const nodeId of movers.keys()) {
    if (moverSession(state, nodeId) === undefined) continue;
    checks.set(nodeId, { checkId: scope.revision, findingCount: undefined, findings: [] });
    if (checksData === true) dataChecks.set(nodeId, { checksData, found: [] });
  }
  return { kind: "done" };
}

export function recordFindings(
  state: ShardState,
  _scope: EntryScope,
  { check, found, incarnation, nodeId }: RecordFindings,
): ShardResult {
  if (liveSession(state, { nodeId, incarnation }) === undefined)
    return refused("noSession", nodeId);
  const { checks, dataChecks } = state.moves;
  if (checks.get(nodeId)?.checkId !== check.checkId) return { kind: "done" };
  checks.set(nodeId, check);
  if (found !== undefined)
    dataChecks.set(nodeId, { checksData: false, ...dataChecks.get(nodeId), found });
  return { kind: "done" };
}
