/**
 * Keys as callers may give them: bytes, or a string that stands for its UTF-8 encoding.
 * Everything below the public methods works on bytes.
 */

import { type Bytes, utf8ToBytes } from "./bytes.ts";

/** V8 keeps so many bytes on its heap, while a TextEncoder always allocates outside it. */
const SHORT_KEY_CHARS = 64;

/** A key as bytes, or as a string that stands for its UTF-8 bytes. */
export type Key = Bytes | string;

/** Bytes are returned as they are, not copied. */
export function keyToBytes(key: Key): Bytes {
  if (typeof key !== "string") return key;
  if (key.length > SHORT_KEY_CHARS) return utf8ToBytes(key);
  const bytes = new Uint8Array(key.length);
  for (let at = 0; at < bytes.length; at++) {
    const unit = key.charCodeAt(at);
    if (unit >= 0x80) return utf8ToBytes(key);
    bytes[at] = unit;
  }
  return bytes;
}

/** A request whose `key` may be a string. */
export type WithKey<Request> = Omit<Request, "key"> & { readonly key: Key };
