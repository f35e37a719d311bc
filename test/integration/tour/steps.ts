/**
 * What a page tells its reader to do, and what it shows of the output.
 *
 * A `js title="NAME"` block is a file to save. Each line of an `sh` block is a command. In a
 * `console` block, commands follow "$ " and the other lines are their output. There "..." stands
 * for any number of lines, and a line may stop early. Any other kind of block but a diagram is an
 * error, so that none goes untested.
 */

import { codeBlocks } from "../../docs/markdown.ts";

export type Step =
  | { readonly kind: "save"; readonly name: string; readonly text: string }
  | { readonly kind: "type"; readonly command: string; readonly shown: readonly string[] };

export function stepsOf(page: string): Step[] {
  return codeBlocks(page).flatMap(({ body, info }): Step[] => {
    const [, name] = /^js title="(.+)"$/.exec(info) ?? [];
    if (name !== undefined) return [{ kind: "save", name, text: body }];
    if (info === "text") return [];
    if (info === "sh") return body.trimEnd().split("\n").map(typed);
    if (info === "console" && body.startsWith("$ ")) return body.split(/^\$ /m).slice(1).map(typed);
    throw new Error(`this block cannot be run:\n${info}\n${body}`);
  });
}

function typed(text: string): Step {
  const [line = "", ...shown] = text.trimEnd().split("\n");
  return { kind: "type", command: line.replace(/ +#.*/, ""), shown };
}

/** The first shown line that the output does not have where it should; undefined: all is there. */
export function missingLine(shown: readonly string[], output: string): string | undefined {
  const lines = output.split("\n").map(normalise);
  let at = 0;
  let maySkip = false;
  for (const line of shown) {
    if (line.trim() === "...") {
      maySkip = true;
      continue;
    }
    const wanted = normalise(line);
    const found = lines.findIndex((one, index) => index >= at && one.startsWith(wanted));
    if (found < 0 || (found > at && !maySkip)) return line;
    at = found + 1;
    maySkip = false;
  }
  return undefined;
}

/**
 * Spacing and most numbers differ from run to run. The numbers that count are those in a name
 * ("node-2"), an HTTP status, the servers that answer, and the ranges in a row of `node list`.
 */
function normalise(line: string): string {
  return line
    .replaceAll(/\s+/g, " ")
    .trim()
    .replace(/(?<=^|(?:open, \S+|none) )\d+(?= |$)|\d+(?= of \d+ servers)/, "is-$&.")
    .replaceAll(/(?<!\d|[a-z]-)\d+(?:\.\d+)?/g, "#");
}
