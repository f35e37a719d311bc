/**
 * The seal on a span that is being copied to a new group. Grants, renewals and lookups go on. The
 * seal only forbids what would make the hand-over impossible: a new move, a merge across the split
 * key, and the replacement of the whole map.
 */

import { bytesEqual } from "../../../../common/base/bytes.ts";
import { spansEqual, spansOverlap, WHOLE_SPAN } from "../../../../common/base/span.ts";
import { refused, type Refused } from "../answers.ts";
import { restoreBlock } from "../restore/gate.ts";
import type { Keyspace, ShardState } from "../state.ts";
import type { RangeRecord } from "../types.ts";
import type { SplitSpan } from "./records.ts";

/** The fence walks them in one entry (law 36), and the span pauses while they are indexed. */
export const SPLIT_RANGES_MAX = 250_000;

/** Why the keys from `startKey` on cannot go to a new group now. */
export function judgeSplit(
  state: ShardState,
  { keyspaceId, startKey }: Pick<SplitSpan, "keyspaceId" | "startKey">,
): Refused | undefined {
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return refused("keyspaceNotFound", String(keyspaceId));
  const { ranges, terms } = keyspace;
  if (keyspace.isClosed) return refused("keyspaceClosed", terms.name);
  const range = ranges.containing(startKey)?.record;
  if (range === undefined) return refused("shardSplitting", String(state.group));
  if (!bytesEqual(range.startKey, startKey))
    return refused("keyInsideRange", range.rangeId, { range });
  const span = { startKey, endKey: undefined };
  const { count } = ranges.indexed(span);
  if (count === ranges.size) return refused("splitKeyAtBound", range.rangeId, { range });
  if (count > SPLIT_RANGES_MAX) return refused("spanTooLarge", String(SPLIT_RANGES_MAX));
  const move = state.moves
    .unfinished()
    .find((one) => one.keyspaceId === keyspaceId && spansOverlap(one, span));
  return move === undefined
    ? restoreBlock(state, terms)
    : refused("spanHasMove", String(move.moveId));
}

export function judgeSealedMove(
  { group, seal }: ShardState,
  range: RangeRecord,
): Refused | undefined {
  const isSealed = seal?.keyspaceId === range.keyspaceId && spansOverlap(seal, range);
  return isSealed ? refused("shardSplitting", String(group)) : undefined;
}

export function judgeSealedMerge(
  { group, seal }: ShardState,
  right: RangeRecord,
): Refused | undefined {
  const isAcross =
    seal?.keyspaceId === right.keyspaceId && bytesEqual(seal.startKey, right.startKey);
  return isAcross ? refused("shardSplitting", String(group)) : undefined;
}

/** Why an import or DefineRanges cannot replace the keyspace's map. */
export function judgeReplacement({ seal }: ShardState, keyspace: Keyspace): Refused | undefined {
  const { keyspaceId, name } = keyspace.terms;
  if (keyspace.everGranted) return refused("alreadyGranted", String(keyspaceId));
  const isWhole = seal?.keyspaceId !== keyspaceId && spansEqual(keyspace.ranges.span, WHOLE_SPAN);
  return isWhole ? undefined : refused("keyspaceSplit", name);
}
