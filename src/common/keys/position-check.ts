/**
 * Validation of positions in hash keyspaces. It catches most keys that a caller forgot to hash;
 * a key of exactly 8 bytes cannot be told from a position, except with Redis slots.
 */

import type { Bytes } from "../base/bytes.ts";
import { SLOT_COUNT } from "./hash/redis-slot.ts";
import type { HashFunction } from "./position.ts";
import { keyToToken, TOKEN_KEY_BYTES } from "./token.ts";

/** Why no key has this position, or undefined if one may. A range keyspace takes any bytes. */
export function positionProblem(
  hashFunction: HashFunction | undefined,
  position: Bytes,
): string | undefined {
  if (hashFunction === undefined) return undefined;
  if (position.length !== TOKEN_KEY_BYTES) {
    return `a position has ${TOKEN_KEY_BYTES} bytes, not ${position.length}`;
  }
  if (hashFunction !== "crc16-redis") return undefined;
  const slot = keyToToken(position);
  const isSlot = slot.ok && slot.value >= 0n && slot.value < SLOT_COUNT;
  return isSlot ? undefined : `a position is a slot from 0 to ${SLOT_COUNT - 1}`;
}
