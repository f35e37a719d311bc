// The bounds that the JSON API sends, as the CLI prints them.
// The modules of this folder use neither the DOM nor Preact, so their tests need no browser.
import {
  type Bytes,
  bytesEqual,
  EMPTY_BYTES,
  hexToBytes,
  utf8ToBytes,
} from "../../../common/base/bytes.ts";
import { ok, type Result } from "../../../common/base/result.ts";
import * as shared from "../../../common/keys/bound-text.ts";
import { keyToText, textToKey } from "../../../common/keys/text.ts";
import { textToToken, tokenToKey } from "../../../common/keys/token.ts";
import type { Key, Keyspace, Span } from "../records.tsx";

/** The longest name has this many characters, so no name is ever shortened. */
const WHOLE_CHARS_MAX = 64;
const KEPT_CHARS = 20;

/** Keys often differ only at their ends, so a long text loses its middle. */
export function shortened(text: string): string {
  if (text.length <= WHOLE_CHARS_MAX) return text;
  // A cut may fall within a surrogate pair, whose remaining half is no character.
  return `${text.slice(0, KEPT_CHARS)}…${text.slice(-KEPT_CHARS)}`.replaceAll(/\p{Cs}/gu, "");
}

/** The two bounds of `spanText`, which escapes the commas within them. */
export function boundTexts(span: Span | undefined, isHashed: boolean): string[] {
  return spanText(span, isHashed).slice(1, -1).split(", ");
}

export function shortSpanText(span: Span | undefined, isHashed: boolean): string {
  return `[${boundTexts(span, isHashed).map(shortened).join(", ")})`;
}

/** `open` stands for a bound that is absent or empty. */
export function boundText(key: Key | undefined, open: string, isHashed: boolean): string {
  const bytes = bytesOf(key);
  return bytes === undefined ? open : shared.keyText(bytes, isHashed ? "hash" : "range");
}

export function spanText(span: Span | undefined, isHashed: boolean): string {
  const [startKey = EMPTY_BYTES, endKey] = [bytesOf(span?.startKey), bytesOf(span?.endKey)];
  return shared.spanText({ startKey, endKey }, isHashed ? "hash" : "range");
}

/** A keyspace whose callers supply the hash tokens is searched by a token, in decimal. */
export function searchedKey(
  text: string,
  { hashFunction }: Pick<Keyspace, "hashFunction">,
): Result<Bytes, string> {
  if (hashFunction !== "GIVEN" || text.startsWith("hex:")) return textToKey(text);
  const token = textToToken(text);
  return token.ok ? ok(tokenToKey(token.value)) : token;
}

/** Set if the search has read the text as a notation for other bytes, which a user may not mean. */
export function readingNote(
  text: string,
  keyspace: Pick<Keyspace, "hashFunction">,
): string | undefined {
  const key = searchedKey(text, keyspace);
  const letters = utf8ToBytes(text);
  if (keyspace.hashFunction === "GIVEN" || !key.ok || bytesEqual(key.value, letters))
    return undefined;
  return `Read as escaped bytes. For the key with these characters, type ${keyToText(letters)}`;
}

function bytesOf(key: Key | undefined): Bytes | undefined {
  return key === undefined || key.hex === "" ? undefined : hexToBytes(key.hex);
}
