/**
 * The ranges that an owner reports as empty, so that the shard has their copies built all at once.
 */

import type { GroupId } from "../../base/brands.ts";
import { compareStrings } from "../../base/ordered-map.ts";
import type { OwnerContext } from "./context.ts";
import type { Tenure } from "./tenure.ts";

/** What one check-in may list. */
export const EMPTY_RANGES_MAX = 1_000;

/**
 * Whether the range lacks a copy and was never written. A claim counts a range as unwritten only if
 * it has found the store empty, so imported and preloaded data is ruled out.
 */
export function wantsEmptyCopy({ holdings, replicas }: OwnerContext, tenure: Tenure): boolean {
  const { isReady, members, range } = tenure;
  if (members.fellows.length + 1 >= replicas(range.keyspace)) return false;
  // The planner learns from the failure of a single move, and tries another node.
  if (!isReady || members.hasGivenUpCopy) return false;
  const holding = holdings.at(range.namespace, range.span.startKey);
  return holding?.version?.epoch === 0 && holding.wroteAt === undefined;
}

/** The ids are sorted, so that their order is no change to log. */
export function emptyRangeIds(
  context: OwnerContext,
  tenures: Iterable<Tenure>,
  group: GroupId,
): string[] {
  const rangeIds: string[] = [];
  for (const tenure of tenures) {
    if (tenure.members.group !== group || !wantsEmptyCopy(context, tenure)) continue;
    if (rangeIds.push(tenure.descriptor.rangeId) === EMPTY_RANGES_MAX) break;
  }
  return rangeIds.toSorted(compareStrings);
}
