/**
 * Decoding of the text in a request. A key is decoded strictly, so that it has one meaning. Names
 * are decoded loosely, to find everything that some service could take for the key's name.
 */

import { isUtf8 } from "node:buffer";
import type { Bytes } from "../../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { KEY_BYTES_MAX } from "../../../common/wire/limits.ts";

/** A key, undefined for a request without one, or the cause and remedy for a 400. */
export type KeyReading = Result<Bytes | undefined, string>;

export const NO_KEY: KeyReading = ok(undefined);

const ENCODED = /[^ -$&-~]/;

/** Decodes percent-escapes once. `where` is for the error, as in "the path". */
export function decodeKey(text: string, where: string): KeyReading {
  if (!ENCODED.test(text)) return sizedKey(Buffer.from(text), where);
  // Node reads an unescaped byte above 127 as Latin-1, and most other servers as UTF-8.
  if (/[^ -~]|%(?![\da-f]{2})/i.test(text)) {
    return failed(`the key in ${where} has a bad escape or a non-ASCII byte; percent-encode it`);
  }
  if (/%[01]|%7f/i.test(text)) {
    return failed(`the key in ${where} has a control character; remove it`);
  }
  return utf8Key(unescapeBytes(text), where);
}

/** Services replace invalid UTF-8 with U+FFFD, which would make one key out of many. */
export function utf8Key(key: Bytes, where: string): KeyReading {
  if (isUtf8(key)) return sizedKey(key, where);
  return failed(`the key in ${where} is not valid UTF-8; encode it as UTF-8`);
}

export function sizedKey(key: Bytes, where: string): KeyReading {
  if (key.length > 0 && key.length <= KEY_BYTES_MAX) return ok(key);
  return failed(`the key in ${where} has ${key.length} bytes; send 1 to ${KEY_BYTES_MAX}`);
}

/** Bad escapes stay as they are, and invalid UTF-8 becomes U+FFFD. */
export function decodeLoosely(text: string): string {
  return ENCODED.test(text) ? unescapeBytes(text).toString() : text;
}

/** Goes through upper case, because Java also takes "ſ" for "s", and "ı" and "İ" for "i". */
export function foldCase(text: string): string {
  return text.toUpperCase().replaceAll("İ", "I").toLowerCase();
}

function unescapeBytes(text: string): Buffer {
  const toByte = (_: string, hex: string): string => String.fromCharCode(parseInt(hex, 16));
  return Buffer.from(text.replace(/%([\da-f]{2})/gi, toByte), "latin1");
}
