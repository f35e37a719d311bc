// The bounds that the JSON API sends, as the CLI prints them.
// The modules of this folder use neither the DOM nor Preact, so their tests need no browser.
import { type Bytes, EMPTY_BYTES, hexToBytes } from "../../../common/base/bytes.ts";
import * as shared from "../../../common/keys/bound-text.ts";
import type { Key, Span } from "../records.tsx";

/** `open` stands for a bound that is absent or empty. */
export function boundText(key: Key | undefined, open: string, isHashed: boolean): string {
  const bytes = bytesOf(key);
  return bytes === undefined ? open : shared.keyText(bytes, isHashed ? "hash" : "range");
}

export function spanText(span: Span | undefined, isHashed: boolean): string {
  const [startKey = EMPTY_BYTES, endKey] = [bytesOf(span?.startKey), bytesOf(span?.endKey)];
  return shared.spanText({ startKey, endKey }, isHashed ? "hash" : "range");
}

function bytesOf(key: Key | undefined): Bytes | undefined {
  return key === undefined || key.hex === "" ? undefined : hexToBytes(key.hex);
}
