/**
 * Partition numbers. While a keyspace has its first boundaries, each range's id ends in its number.
 */

import type { Descriptor, KeyspaceRecord } from "../../common/wire/api.ts";

/**
 * A range's number, from 0 in key order, or undefined once ranges of the keyspace were split or
 * merged. With a record from before that change, the left side keeps its number and the right side
 * has none, so two ranges never share one.
 */
export function partitionOf(
  { partitions = 0 }: Pick<KeyspaceRecord, "partitions">,
  { rangeId, span }: Pick<Descriptor, "rangeId" | "span">,
): number | undefined {
  const ordinal = Number(rangeId.slice(rangeId.lastIndexOf(".") + 1));
  const isSplitOff = ordinal === 0 && span.startKey.length > 0;
  return ordinal < partitions && !isSplitOff ? ordinal : undefined;
}
