/**
 * The token of Cassandra's Murmur3Partitioner: the first half of MurmurHash3 x64 128 with seed 0,
 * but for three things. Bytes after the last whole block count as signed; the empty key has the
 * smallest token; and any other key that would have it has the largest.
 */

import type { Bytes } from "../../base/bytes.ts";
import { TOKEN_MAX, TOKEN_MIN } from "../token.ts";
import { Word } from "./word.ts";

const C1 = Word.of(0x87c37b91114253d5n);
const C2 = Word.of(0x4cf5ad432745937fn);
const FIVE = Word.of(5n);
const FIRST_STEP = Word.of(0x52dce729n);
const SECOND_STEP = Word.of(0x38495ab5n);
const FINAL_1 = Word.of(0xff51afd7ed558ccdn);
const FINAL_2 = Word.of(0xc4ceb9fe1a85ec53n);
const SMALLEST = Word.of(TOKEN_MIN);
const LARGEST = Word.of(TOKEN_MAX);
const BLOCK_BYTES = 16;

const second = new Word();
const input = new Word();

/** Puts the key's token into `token`, and returns that. */
export function cassandraToken(key: Bytes, token: Word): Word {
  if (key.length === 0) return token.copy(SMALLEST);
  const first = token.set(0, 0);
  second.set(0, 0);
  let at = 0;
  for (; at + BLOCK_BYTES <= key.length; at += BLOCK_BYTES) {
    first.xor(scrambleFirst(input.read(key, at)));
    first.rotateLeft(27).add(second).multiply(FIVE).add(FIRST_STEP);
    second.xor(scrambleSecond(input.read(key, at + 8)));
    second.rotateLeft(31).add(first).multiply(FIVE).add(SECOND_STEP);
  }
  if (at < key.length) first.xor(scrambleFirst(signedTail(key, at)));
  if (at + 8 < key.length) second.xor(scrambleSecond(signedTail(key, at + 8)));
  input.set(0, key.length | 0);
  first.xor(input).add(second.xor(input));
  second.add(first);
  finish(first).add(finish(second));
  return token.high === SMALLEST.high && token.low === SMALLEST.low ? token.copy(LARGEST) : token;
}

function scrambleFirst(word: Word): Word {
  return word.multiply(C1).rotateLeft(31).multiply(C2);
}

function scrambleSecond(word: Word): Word {
  return word.multiply(C2).swapHalves().rotateLeft(1).multiply(C1);
}

/** Up to eight bytes, little endian; one of 0x80 or more flips all bits above it. */
function signedTail(key: Bytes, start: number): Word {
  let high = 0;
  let low = 0;
  for (let at = Math.min(key.length, start + 8) - 1; at >= start; at--) {
    const signed = ((key[at] as number) << 24) >> 24;
    high = ((high << 8) | (low >>> 24)) ^ (signed >> 31);
    low = (low << 8) ^ signed;
  }
  return input.set(high, low);
}

function finish(word: Word): Word {
  return word.foldRight(33).multiply(FINAL_1).foldRight(33).multiply(FINAL_2).foldRight(33);
}
