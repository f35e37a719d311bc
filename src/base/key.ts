/**
 * Keys as callers may give them: bytes, or a string that stands for its UTF-8 encoding.
 * Everything below the public methods works on bytes.
 */

import { type Bytes, utf8ToBytes } from "./bytes.ts";

/** A key as bytes, or as a string that stands for its UTF-8 bytes. */
export type Key = Bytes | string;

/** Bytes are returned as they are, not copied. */
export function keyToBytes(key: Key): Bytes {
  return typeof key === "string" ? utf8ToBytes(key) : key;
}

/** A request whose `key` may be a string. */
export type WithKey<Request> = Omit<Request, "key"> & { readonly key: Key };
