// Finds numbered citations and `cadastre` command lines in a text.

import type { Command } from "commander";
import { codeBlocks } from "./markdown.ts";

/** The numbers after `prefix`, a pattern: "laws 3, 4 and 11-13", also across a comment's lines. */
export function citedNumbers(text: string, prefix: string): number[] {
  const joined = text.replaceAll(/\n\s*(?:\*|\/\/|#)? */g, " ");
  const list = new RegExp(`\\b${prefix}(\\d+(?:(?:, | and |, and | to |-)\\d+)*)\\b`, "g");
  return [...joined.matchAll(list)].flatMap(([, numbers = ""]) => numbers.split(/\D+/).map(Number));
}

/** The files that a text cites by a path or a name, without any leading "./" or "../". */
export function citedFiles(text: string): string[] {
  const cited = text.match(/(?<![\w/.*}>$:-])[\w/.-]*\w\.(?:tsx?|md|proto|cjs|mjs)\b/g) ?? [];
  return cited.map((file) => file.replace(/^(\.\.?\/)+/, ""));
}

/** The subcommands and options in a page's command lines that the program does not have. */
export function unknownWords(page: string, program: Command): string[] {
  const inBlocks = codeBlocks(page)
    .filter(({ info }) => info === "sh" || info === "console")
    .flatMap(({ body }) => body.match(/(?<=^|^\$ |npx |\| )cadastre [^#|>\n]*/gm) ?? []);
  const inline = page.match(/(?<=`|`npx )cadastre [^`]*(?=`)/g) ?? [];
  return [...inBlocks, ...inline].flatMap((line) => {
    const word = unknownWord(line.trim().split(/\s+/).slice(1), program);
    return word === undefined ? [] : [`${word} in "${line.trim()}"`];
  });
}

function unknownWord(words: readonly string[], program: Command): string | undefined {
  let command = program;
  const options = [...program.options];
  for (const [at, word] of words.entries()) {
    // What follows is another program's command line.
    if (word === "--") break;
    const next = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    const isValue = words[at - 1]?.startsWith("-") === true;
    if (next !== undefined) {
      command = next;
      options.push(...next.options);
    } else if (/^--[a-z]/.test(word)) {
      const [flag] = word.split("=");
      if (flag !== "--help" && !options.some(({ long }) => long === flag)) return word;
    } else if (command.commands.length > 0 && !isValue && /^[a-z]/.test(word)) {
      return word;
    }
  }
  return undefined;
}
