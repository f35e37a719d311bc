/**
 * The reply to CLUSTER SLOTS or CLUSTER SHARDS as a flat sequence of words. The output modes of
 * redis-cli (raw, numbered, CSV and JSON, each over RESP2 or RESP3) differ only in punctuation, and
 * the raw and CSV modes drop the nesting. So one reader of words serves them all.
 */

import { limitExceeded, LINE_CHARS_MAX } from "../limits.ts";
import type { Line } from "../lines.ts";

export interface Word {
  readonly text: string;
  readonly line: number;
  /** In the numbered mode, the first list position on the word's line: 3 for `3) 1) "host"`. */
  readonly position: number | undefined;
}

/** A colon separates words only after a JSON field's name, since IPv6 addresses hold colons. */
const PUNCTUATION = /(?:\(integer\)|\(empty [a-z ]+\)|\b\d{1,9}[)#]|=>|":|[\s,;|"[\]{}])+/;

export function* wordsOf(lines: Iterable<Line>): Generator<Word> {
  let held = "";
  let line = 0;
  for (const { text, number, isEnded, isFragment } of lines) {
    line = number;
    const mark = /^\s*(\d+)\)/.exec(text)?.[1];
    const position = mark === undefined ? undefined : Number(mark);
    let whole = held + text;
    held = "";
    if (isFragment && !isEnded) {
      // The next fragment continues the last item of this one.
      const end = whole.lastIndexOf(",") + 1;
      [whole, held] = [whole.slice(0, end), whole.slice(end)];
      if (held.length > LINE_CHARS_MAX) {
        throw limitExceeded(
          line,
          "too many characters in one item",
          LINE_CHARS_MAX,
          "check the file",
        );
      }
    }
    for (const word of split(whole)) yield { text: word, line, position };
  }
  for (const word of split(held)) yield { text: word, line, position: undefined };
}

/** The word's value if it is a slot or a port. */
export function numberOf(word: Word | undefined): number | undefined {
  return word !== undefined && /^\d{1,9}$/.test(word.text) ? Number(word.text) : undefined;
}

/** A null becomes "?", which is how Redis itself writes an unknown host. */
function split(text: string): string[] {
  const words = text.split(PUNCTUATION).filter((word) => word !== "");
  return words.map((word) => (/^(?:null|\(nil\))$/i.test(word) ? "?" : word));
}
