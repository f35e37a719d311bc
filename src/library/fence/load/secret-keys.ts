/**
 * Keys that may be secrets, such as session ids, and what stands for them in reports and errors
 * (decision 0139).
 */

import { hash } from "node:crypto";
import { type Bytes, compareBytes } from "../../../common/base/bytes.ts";
import { KEY_DIGEST_PREFIX } from "../../../common/base/usage.ts";
import { TOKEN_KEY_BYTES } from "../../../common/keys/token.ts";

/**
 * Says whether a request's key may be a secret, or undefined if the request does not show it. It
 * is called only when the key is sampled or named in an error.
 */
export type SecretCheck = (key: Bytes) => boolean | undefined;

const DIGEST_CHARS = 16;
/** Shorter keys may be names such as `tenant-0042`, which differ only in their last byte. */
const LONG_KEY_BYTES = 16;

/** The start of what `sha256sum` prints for the key. */
export function keyDigest(key: Bytes): string {
  return KEY_DIGEST_PREFIX + hash("sha256", key, "hex").slice(0, DIGEST_CHARS);
}

/** The length of the shortest prefixes that tell all of the keys apart. */
export function distinctLength(keys: readonly Bytes[]): number {
  const sorted = keys.toSorted(compareBytes);
  let length = 0;
  for (const [at, key] of sorted.entries()) {
    const before = sorted[at - 1] ?? key;
    length = Math.max(length, key.findIndex((byte, index) => byte !== before[index]) + 1);
  }
  return length;
}

/**
 * The start of a key, for a keyspace whose bounds are keys. It is enough for choosing a split key,
 * which every client then sees. A caller that sends similar keys makes `length` grow, so the second
 * half of a long key is never included.
 */
export function keyStart(key: Bytes, length: number, rangeStart: Bytes): Bytes {
  const lengthMax = key.length < LONG_KEY_BYTES ? key.length : key.length >> 1;
  const kept = key.subarray(0, Math.min(length, lengthMax));
  // The key may be a token that a program has hashed itself, and then a bound must be one too.
  const start = new Uint8Array(key.length === TOKEN_KEY_BYTES ? TOKEN_KEY_BYTES : kept.length);
  start.set(kept);
  return compareBytes(start, rangeStart) < 0 ? rangeStart : start;
}
