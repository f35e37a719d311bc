/**
 * The slot of a key in Redis Cluster: CRC-16/XMODEM modulo 16,384. If there is something between
 * the key's first `{` and the next `}`, only that counts (Redis cluster specification, hash tags).
 */

import type { Bytes } from "../../base/bytes.ts";

export const SLOT_COUNT = 16_384;

const POLYNOMIAL = 0x1021;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;

const REMAINDERS = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ (crc & 0x8000 ? POLYNOMIAL : 0);
  return crc;
});

/** 0 to 16,383. */
export function redisSlot(key: Bytes): number {
  const opening = find(key, OPENING_BRACE, 0);
  const closing = find(key, CLOSING_BRACE, opening);
  const hasTag = closing < key.length && closing > opening + 1;
  const end = hasTag ? closing : key.length;
  let crc = 0;
  for (let at = hasTag ? opening + 1 : 0; at < end; at++) {
    crc = ((crc & 0xff) << 8) ^ (REMAINDERS[(crc >> 8) ^ (key[at] as number)] as number);
  }
  return crc % SLOT_COUNT;
}

/** The key's length if the byte is not there. */
function find(key: Bytes, byte: number, from: number): number {
  let at = from;
  while (at < key.length && key[at] !== byte) at++;
  return at;
}
