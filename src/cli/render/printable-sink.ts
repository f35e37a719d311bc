// The last step of all terminal output: control characters are escaped, whichever verb wrote them.
// A sink cannot tell a verb's line feeds from a user's, so tables, notes and failures escape those
// themselves, and so must any other line that holds free text (`printableLine`).
import { printableLines } from "../../common/base/text/printable.ts";
import type { TextSink } from "../context.ts";

/** The styles that the CLI uses: bold, red, green, yellow, and their ends. None can hide text. */
const OWN_STYLE = new RegExp(`(${String.fromCodePoint(0x1b)}\\[(?:1|22|31|32|33|39)m)`);

export function printableSink(sink: TextSink, hasColor: () => boolean): TextSink {
  return {
    write: (text) => {
      // Splitting by a capturing pattern puts the styles at the odd indexes.
      const parts = hasColor() ? text.split(OWN_STYLE) : [text];
      sink.write(parts.map((part, at) => (at % 2 === 1 ? part : printableLines(part))).join(""));
    },
    get columns() {
      return sink.columns;
    },
  };
}
