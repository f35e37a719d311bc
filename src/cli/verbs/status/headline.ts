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
  const lead = `${verdict}: `;
  const columns = COLUMNS - textWidth(lead);
  const words = printableLine(cause).split(" ");
  let excess = textWidth(words.join(" ")) - columns;
  const widestFirst = [...words.entries()].toSorted(([, a], [, b]) => textWidth(b) - textWidth(a));
  for (const [at, word] of widestFirst) {
    if (excess <= 0) break;
    const shortened = withoutMiddle(word, textWidth(word) - excess);
    excess -= textWidth(word) - textWidth(shortened);
    words[at] = shortened;
  }
  const text = words.join(" ");
  return lead + (excess > 0 ? firstColumns(text, columns - GAP.length) + GAP : text);
}

/** Names of one fleet often differ only at their ends, so both ends stay. */
function withoutMiddle(word: string, columns: number): string {
  const half = Math.max(KEPT_MIN, Math.floor((columns - GAP.length) / 2));
  if (textWidth(word) <= 2 * half + GAP.length) return word;
  return firstColumns(word, half) + GAP + reversed(firstColumns(reversed(word), half));
}

function firstColumns(text: string, columns: number): string {
  let kept = "";
  let width = 0;
  for (const character of text) {
    width += textWidth(character);
    if (width > columns) break;
    kept += character;
  }
  return kept;
}

function reversed(text: string): string {
  return Array.from(text).toReversed().join("");
}
