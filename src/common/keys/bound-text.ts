/**
 * Keys and spans in the form of their keyspace: text in a range keyspace, and decimal tokens in a
 * hash keyspace. The CLI and the web console both show bounds with these functions.
 */

import type { Bytes } from "../base/bytes.ts";
import type { Span } from "../base/span.ts";
import { spanToText } from "./span-text.ts";
import { keyToText } from "./text.ts";
import { keyToToken, TOKEN_KEY_BYTES } from "./token.ts";

type Kind = "range" | "hash";

export function keyText(key: Bytes, kind: Kind): string {
  return (kind === "hash" ? tokenText(key) : undefined) ?? keyToText(key);
}

export function spanText(span: Span, kind: Kind): string {
  if (kind === "range") return spanToText(span);
  const start = span.startKey.length === 0 ? "-inf" : tokenText(span.startKey);
  const end = span.endKey === undefined ? "+inf" : tokenText(span.endKey);
  return start === undefined || end === undefined ? spanToText(span) : `[${start}, ${end})`;
}

/**
 * A hot key of a hashed keyspace whose node has not reported its name. A name can consist of digits
 * too, so the hash token says what it is. Some nodes report the position with the key behind it.
 */
export function unnamedKeyText(key: Bytes): string {
  const token = `(token ${keyText(key.subarray(0, TOKEN_KEY_BYTES), "hash")})`;
  const rest = key.subarray(TOKEN_KEY_BYTES);
  return rest.length === 0 ? token : `${keyToText(rest)} ${token}`;
}

/** Returns undefined if the key is not a position of a hash keyspace. */
export function tokenText(key: Bytes): string | undefined {
  const token = keyToToken(key);
  return token.ok ? String(token.value) : undefined;
}
