// The last step of all terminal output: control characters are escaped and the passwords of URLs
// are masked, whichever verb wrote them.
// A sink cannot tell a verb's line feeds from a user's, so tables, notes and failures escape those
// themselves, and so must any other line that holds free text (`printableLine`).
import { maskPasswords } from "../../common/base/text/passwords.ts";
import { printableLines } from "../../common/base/text/printable.ts";
import type { TextSink } from "../context.ts";

/** The styles that the CLI uses: bold, red, green, yellow, and their ends. None can hide text. */
const OWN_STYLE = new RegExp(`(${String.fromCodePoint(0x1b)}\\[(?:1|22|31|32|33|39)m)`);

/** While `isData` is true, the text is a JSON answer, whose keys and labels must stay exact. */
export function printableSink(
  sink: TextSink,
  hasColor: () => boolean,
  isData: () => boolean = () => false,
): TextSink {
  return {
    write: (given) => {
      const text = isData() ? given : maskPasswords(given);
      // Splitting by a capturing pattern puts the styles at the odd indexes.
      const parts = hasColor() ? text.split(OWN_STYLE) : [text];
      sink.write(parts.map((part, at) => (at % 2 === 1 ? part : printableLines(part))).join(""));
    },
    get columns() {
      return sink.columns;
    },
  };
}
