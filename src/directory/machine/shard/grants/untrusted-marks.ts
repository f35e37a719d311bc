/**
 * Which ranges were given up by a node that does not remember what it must (law 17).
 *
 * A mark names the epoch under which the range was given up, and means nothing once the range was
 * granted anew. So nobody who grants, splits, merges or retires ranges has to think of it.
 */

import type { ShardState } from "../state.ts";
import type { RangeRecord } from "../types.ts";

/** The node that gave the range up as untrusted; undefined: none did, or it was granted since. */
export function untrustedNodeId(
  state: ShardState,
  { epoch, owner, rangeId }: Pick<RangeRecord, "epoch" | "owner" | "rangeId">,
): string | undefined {
  if (owner !== undefined) return undefined;
  const mark = state.untrusted.get(rangeId);
  return mark?.epoch === epoch ? mark.nodeId : undefined;
}

/** By node: how many ranges nobody owns because it gave them up as untrusted. Walks all marks. */
export function countUntrusted(state: ShardState): Map<string, number> {
  const counts = new Map<string, number>();
  for (const rangeId of state.untrusted.keys()) {
    const record = state.rangesById.get(rangeId)?.record;
    const nodeId = record && untrustedNodeId(state, record);
    if (nodeId !== undefined) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
  }
  return counts;
}
