// The first line of `status`: the verdict and its leading cause, within the width of a terminal.
// The lines below it repeat the cause in full, so long names are shortened here.
import { printableLine } from "../../../common/base/text/printable.ts";
import { textWidth } from "../../render/table.ts";

const COLUMNS = 80;
const GAP = "...";
/** A shortened name keeps at least this many characters at each end. */
const KEPT_MIN = 6;

/** `verdict` may be coloured. */
export function headline(verdict: string, cause: string): string {
  const words = `${verdict}: ${printableLine(cause)}`.split(" ");
  const excess = (): number => textWidth(words.join(" ")) - COLUMNS;
  const widestFirst = [...words.entries()].toSorted(([, a], [, b]) => textWidth(b) - textWidth(a));
  for (const [at, word] of widestFirst) {
    if (at > 0 && excess() > 0) words[at] = withoutMiddle(word, textWidth(word) - excess());
  }
  const line = words.join(" ");
  return excess() > 0 ? firstColumns(line, COLUMNS - GAP.length) + GAP : line;
}

/** Names of one fleet often differ only at their ends, so both ends stay. */
function withoutMiddle(word: string, columns: number): string {
  const half = Math.max(KEPT_MIN, Math.floor((columns - GAP.length) / 2));
  if (textWidth(word) <= 2 * half + GAP.length) return word;
  return firstColumns(word, half) + GAP + reversed(firstColumns(reversed(word), half));
}

function firstColumns(text: string, columns: number): string {
  const characters = Array.from(text);
  while (textWidth(characters.join("")) > columns) characters.pop();
  return characters.join("");
}

function reversed(text: string): string {
  return Array.from(text).toReversed().join("");
}
