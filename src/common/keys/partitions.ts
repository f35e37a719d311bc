/**
 * Virtual partitions: the equal ranges that a hash keyspace begins with, many more than it has
 * owners, so that load moves in small pieces. Once made they are ranges like any others.
 */

import type { Bytes } from "../base/bytes.ts";
import { SLOT_COUNT } from "./hash/redis-slot.ts";
import type { HashFunction } from "./position.ts";
import { TOKEN_MIN, tokenToKey } from "./token.ts";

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
  const [first, size] =
    hashFunction === "crc16-redis" ? [0n, BigInt(SLOT_COUNT)] : [TOKEN_MIN, 2n ** 64n];
  return Array.from({ length: count - 1 }, (_, at) =>
    tokenToKey(first + (size * BigInt(at + 1)) / BigInt(count)),
  );
}
