/**
 * From a key to its position: what the bounds of ranges are compared with. The wire, the machines
 * and the guard know positions only; whoever has a key hashes it here first.
 */

import type { Bytes } from "../base/bytes.ts";
import { type Key, keyToBytes } from "../base/key.ts";
import { cassandraToken } from "./hash/cassandra-token.ts";
import { redisSlot } from "./hash/redis-slot.ts";
import { Word } from "./hash/word.ts";
import { xxh64 } from "./hash/xxh64.ts";
import { TOKEN_KEY_BYTES } from "./token.ts";

/** Each is defined in proto/cadastre/v1/keyspaces.proto. */
export type HashFunction = "given" | "xxh64" | "murmur3-cassandra" | "crc16-redis";

const token = new Word();

/**
 * The position of a key of any length, by its keyspace's function: a token as 8 new bytes (see
 * `tokenToKey`). With undefined (a range keyspace) and "given" it is the key itself, not a copy.
 * Never throws.
 */
export function positionOf(hashFunction: HashFunction | undefined, given: Key): Bytes {
  const key = keyToBytes(given);
  switch (hashFunction) {
    case undefined:
    case "given":
      return key;
    case "xxh64":
      return wordToPosition(xxh64(key, token));
    case "murmur3-cassandra":
      return wordToPosition(cassandraToken(key, token));
    case "crc16-redis":
      return wordToPosition(token.set(0, redisSlot(key)));
  }
}

/** Whether positions differ from keys, so that adjacent keys may be in any range. */
export function isHashed(hashFunction: HashFunction | undefined): boolean {
  return hashFunction !== undefined && hashFunction !== "given";
}

/** Byte by byte: a DataView would need the array's buffer, which is costly to make. */
function wordToPosition({ high, low }: Word): Bytes {
  const position = new Uint8Array(TOKEN_KEY_BYTES);
  const flipped = high ^ (1 << 31);
  for (let at = 0; at < 4; at++) {
    position[at] = flipped >>> (24 - 8 * at);
    position[at + 4] = low >>> (24 - 8 * at);
  }
  return position;
}
