/**
 * Copies of empty ranges. Only an owner knows that a range is empty, and what it says may be out of
 * date at once. So its word only lets the moves start together and outside the usual limits. Each
 * is an ordinary move otherwise, and its copy is in sync when the owner has brought it level.
 */

import { refused, type ShardResult } from "../answers.ts";
import { liveSession } from "../ranges/ranges.ts";
import type { EntryScope, ShardState } from "../state.ts";
import type { CopyEmpty, NoteEmpty } from "./commands.ts";
import { startMove } from "./moves.ts";
import { DEFAULT_MOVE_OPTIONS as options, MOVE_LIMITS } from "./records.ts";
import { setList } from "./tables.ts";

export function noteEmpty(state: ShardState, _scope: EntryScope, command: NoteEmpty): ShardResult {
  const { nodeId, rangeIds } = command;
  if (liveSession(state, command) === undefined) return refused("noSession", nodeId);
  setList(state.moves.emptyRanges, nodeId, rangeIds);
  return { kind: "done" };
}

/** Leaves out the ranges that cannot be copied now, and refuses only if that is all of them. */
export function copyEmpty(state: ShardState, scope: EntryScope, command: CopyEmpty): ShardResult {
  const { emptyMoves, emptyRanges } = state.moves;
  const { ranges, toNodeId } = command;
  const way = { toNodeId, fromNodeId: undefined, addsCopy: true, cause: "repair" } as const;
  const byOwner = new Map<string, ReadonlySet<string>>();
  const countBefore = emptyMoves.size;
  let last: ShardResult = refused("tooManyMoves", "");
  for (const range of ranges) {
    if (emptyMoves.size >= MOVE_LIMITS.empty) break;
    const ownerId = state.rangesById.get(range.rangeId)?.status.owner?.nodeId ?? "";
    const reported = byOwner.get(ownerId) ?? new Set(emptyRanges.get(ownerId));
    byOwner.set(ownerId, reported);
    if (!reported.has(range.rangeId)) continue;
    last = startMove(state, scope, { kind: "startMove", ...range, ...way, options }, true);
  }
  return emptyMoves.size > countBefore ? { kind: "done" } : last;
}
