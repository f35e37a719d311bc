/**
 * The ranges that an owner reports as empty, so that the shard has their copies built all at once.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { compareStrings } from "../../../common/base/collections/ordered-map.ts";
import type { OwnerContext } from "./context.ts";
import type { ReplicatedRange } from "./replicated-range.ts";

/** What one check-in may list. */
export const EMPTY_RANGES_MAX = 1_000;

/**
 * Whether the range lacks a copy and was never written. A claim counts a range as unwritten only if
 * it has found the store empty, so imported and preloaded data is ruled out.
 */
export function wantsEmptyCopy(
  { holdings, replicas }: OwnerContext,
  { isReady, members, range }: ReplicatedRange,
): boolean {
  if (members.fellows.length + 1 >= replicas(range.keyspace)) return false;
  // The planner learns from the failure of a single move, and tries another node.
  if (!isReady || members.hasGivenUpCopy) return false;
  const holding = holdings.at(range.namespace, range.span.startKey);
  return holding?.version?.epoch === 0 && holding.wroteAt === undefined;
}

/** The ids are sorted, so that their order is no change to log. */
export function emptyRangeIds(
  context: OwnerContext,
  owned: Iterable<ReplicatedRange>,
  group: GroupId,
): string[] {
  const rangeIds: string[] = [];
  for (const replicated of owned) {
    if (replicated.members.group !== group || !wantsEmptyCopy(context, replicated)) continue;
    if (rangeIds.push(replicated.descriptor.rangeId) === EMPTY_RANGES_MAX) break;
  }
  return rangeIds.toSorted(compareStrings);
}
