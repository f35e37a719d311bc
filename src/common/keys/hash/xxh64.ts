/**
 * XXH64 with seed 0, by the xxHash specification (doc/xxhash_spec.md of that project). The working
 * words are the module's, so that a hash allocates nothing.
 */

import type { Bytes } from "../../base/bytes.ts";
import { int32At, Word } from "./word.ts";

const PRIME_1 = Word.of(0x9e3779b185ebca87n);
const PRIME_2 = Word.of(0xc2b2ae3d27d4eb4fn);
const PRIME_3 = Word.of(0x165667b19e3779f9n);
const PRIME_4 = Word.of(0x85ebca77c2b2ae63n);
const PRIME_5 = Word.of(0x27d4eb2f165667c5n);
const STRIPE_BYTES = 32;

/** Each takes eight bytes of every stripe. */
const LANES = [
  { offset: 0, rotation: 1, start: new Word().copy(PRIME_1).add(PRIME_2), sum: new Word() },
  { offset: 8, rotation: 7, start: PRIME_2, sum: new Word() },
  { offset: 16, rotation: 12, start: new Word(), sum: new Word() },
  { offset: 24, rotation: 18, start: Word.of(-1n).multiply(PRIME_1), sum: new Word() },
] as const;

const input = new Word();

/** Puts the key's hash into `hash`, and returns that. */
export function xxh64(key: Bytes, hash: Word): Word {
  const { length } = key;
  let at = length - (length % STRIPE_BYTES);
  if (at === 0) hash.copy(PRIME_5);
  else hashStripes(key, at, hash);
  hash.add(input.set(0, length | 0));
  for (; at + 8 <= length; at += 8) {
    hash.xor(scramble(input.read(key, at)));
    hash.rotateLeft(27).multiply(PRIME_1).add(PRIME_4);
  }
  if (at + 4 <= length) {
    hash.xor(input.set(0, int32At(key, at)).multiply(PRIME_1));
    hash.rotateLeft(23).multiply(PRIME_2).add(PRIME_3);
    at += 4;
  }
  for (; at < length; at++) {
    hash.xor(input.set(0, key[at] as number).multiply(PRIME_5));
    hash.rotateLeft(11).multiply(PRIME_1);
  }
  return hash.foldRight(33).multiply(PRIME_2).foldRight(29).multiply(PRIME_3).foldRight(32);
}

function hashStripes(key: Bytes, end: number, hash: Word): void {
  hash.set(0, 0);
  for (const { offset, rotation, start, sum } of LANES) {
    sum.copy(start);
    for (let at = offset; at < end; at += STRIPE_BYTES) {
      sum.add(input.read(key, at).multiply(PRIME_2)).rotateLeft(31).multiply(PRIME_1);
    }
    hash.add(input.copy(sum).rotateLeft(rotation));
  }
  for (const { sum } of LANES) hash.xor(scramble(sum)).multiply(PRIME_1).add(PRIME_4);
}

function scramble(word: Word): Word {
  return word.multiply(PRIME_2).rotateLeft(31).multiply(PRIME_1);
}
