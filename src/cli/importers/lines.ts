/**
 * Texts as numbered lines, whole or in chunks. Chunks may be cut anywhere, also inside a line end.
 *
 * A line ends at LF, CRLF, CR, or the CR CR LF of a file that was converted twice. A byte order
 * mark at the start of a line is dropped, because concatenated files have one for each part.
 */

import { INVALID_BYTE, NotTextError } from "../../common/text/decode.ts";
import { limitExceeded, LINE_CHARS_MAX, TEXT_CHARS_MAX } from "./limits.ts";

/** A text, or its pieces in order; the pieces need not end at line ends. */
export type TextInput = string | Iterable<string>;

export interface Line {
  /** From 1. */
  readonly number: number;
  readonly text: string;
  /** Whether a line end follows; false for a last line that may have been cut. */
  readonly isEnded: boolean;
  /** Set on each fragment of a line that is longer than LINE_CHARS_MAX. */
  readonly isFragment?: true;
}

/** For a line that may hold a key. Throws NotTextError if a byte of it did not decode. */
export function checkDecoded({ number, text }: Pick<Line, "number" | "text">): void {
  if (!text.includes(INVALID_BYTE)) return;
  throw new NotTextError(
    `is not UTF-8 text at line ${number}`,
    String.raw`save the file as UTF-8, and write a binary key as hex:ff00 or \xff\x00`,
  );
}

/** Long lines come in fragments; a reader that needs whole lines calls {@link wholeLine}. */
export function* linesOf(input: TextInput): Generator<Line> {
  let rest = "";
  let number = 1;
  let isLong = false;
  const line = (text: string, isEnded: boolean): Line =>
    isLong
      ? { number, text, isEnded, isFragment: true }
      : { number, text: text.startsWith("\ufeff") ? text.slice(1) : text, isEnded };
  let length = 0;
  for (const chunk of withLineFeeds(typeof input === "string" ? [input] : input)) {
    length += chunk.length;
    if (length > TEXT_CHARS_MAX) {
      throw limitExceeded(number, "too many characters in all", TEXT_CHARS_MAX, "check the input");
    }
    for (let from = 0; from < chunk.length;) {
      const end = chunk.indexOf("\n", from);
      rest += chunk.slice(from, end === -1 ? undefined : end);
      for (; rest.length > LINE_CHARS_MAX; rest = rest.slice(LINE_CHARS_MAX)) {
        isLong = true;
        yield line(rest.slice(0, LINE_CHARS_MAX), false);
      }
      if (end === -1) break;
      yield line(rest, true);
      rest = "";
      isLong = false;
      number++;
      from = end + 1;
    }
  }
  if (rest !== "") yield line(rest, false);
}

/** The line's text. Throws MapRejected if it is only a fragment. */
export function wholeLine(line: Line): string {
  if (line.isFragment === undefined) return line.text;
  const remedy = "check the file's format and line ends";
  throw limitExceeded(line.number, "too many characters in one line", LINE_CHARS_MAX, remedy);
}

/** Takes items up to the first that `isLast` accepts. `all` yields every item, those included. */
export function peek<T>(
  items: Iterable<T>,
  isLast: (item: T) => boolean,
): { readonly head: readonly T[]; readonly all: Iterable<T> } {
  const iterator = items[Symbol.iterator]();
  const head: T[] = [];
  for (let next = iterator.next(); next.done !== true; next = iterator.next()) {
    head.push(next.value);
    if (isLast(next.value)) break;
  }
  function* all(): Generator<T> {
    yield* head;
    yield* { [Symbol.iterator]: () => iterator };
  }
  return { head, all: all() };
}

function* withLineFeeds(chunks: Iterable<string>): Generator<string> {
  // Carriage returns at the end of a chunk wait for the line feed that may start the next one.
  let held = "";
  for (const chunk of chunks) {
    const text = held + chunk;
    held = text.endsWith("\r\r") ? "\r\r" : text.endsWith("\r") ? "\r" : "";
    yield text.slice(0, text.length - held.length).replaceAll(/\r\r?\n|\r/g, "\n");
  }
  yield "\n".repeat(held.length);
}
