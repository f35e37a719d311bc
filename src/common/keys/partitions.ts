/**
 * Virtual partitions: the equal ranges that a hash keyspace begins with, many more than it has
 * owners, so that load moves in small pieces. Once made they are ranges like any others.
 */

import type { Bytes } from "../base/bytes.ts";
import { type Span, spanContains, WHOLE_SPAN } from "../base/span.ts";
import { SLOT_COUNT } from "./hash/redis-slot.ts";
import type { HashFunction } from "./position.ts";
import { keyToToken, TOKEN_MAX, TOKEN_MIN, tokenToKey } from "./token.ts";

/** Their boundaries fit into one DefineRanges, and each has a slot of Redis at least. */
export const PARTITIONS_MAX = 10_000;

/**
 * The `count - 1` ascending positions that divide a hash function's tokens into `count` ranges,
 * equal to within one token. Use them as the `splitKeys` of `defineRanges`. Throws a RangeError
 * unless `count` is a whole number from 1 to 10,000.
 */
export function partitionBounds(hashFunction: HashFunction, count: number): Bytes[] {
  if (!Number.isInteger(count) || count < 1 || count > PARTITIONS_MAX) {
    throw new RangeError(`there cannot be ${count} partitions; give 1 to ${PARTITIONS_MAX}`);
  }
  return positionsIn(hashFunction, WHOLE_SPAN, count);
}

/** The ascending positions that divide the span into `count` equal parts, or into single tokens. */
export function positionsIn(hashFunction: HashFunction, span: Span, count: number): Bytes[] {
  const isSlots = hashFunction === "crc16-redis";
  const lowest = isSlots ? 0n : TOKEN_MIN;
  const beyond = isSlots ? BigInt(SLOT_COUNT) : TOKEN_MAX + 1n;
  const tokenOf = (key: Bytes | undefined, otherwise: bigint): bigint => {
    const token = key && keyToToken(key);
    return token?.ok === true && token.value >= lowest && token.value < beyond
      ? token.value
      : otherwise;
  };
  const first = tokenOf(span.startKey, lowest);
  const size = tokenOf(span.endKey, beyond) - first;
  const parts = size < count ? Number(size) : count;
  const keys = Array.from({ length: Math.max(0, parts - 1) }, (_, at) =>
    tokenToKey(first + (size * BigInt(at + 1)) / BigInt(parts)),
  );
  return keys.filter((key) => spanContains(span, key));
}
