/**
 * Command lines that messages and the console suggest. Users choose the names in them, so a word
 * may look like an option to the CLI, or hold characters that a POSIX shell acts on.
 */

import { printableLine } from "./printable.ts";

/** Options by their long name. A flag without a value is a boolean, and a repeated one a list. */
export type CommandOptions = Readonly<
  Record<string, string | number | boolean | readonly string[]>
>;

/** The verb is our own text, such as "node drain". The operands and values may be any text. */
export function commandLine(
  verb: string,
  operands: readonly string[],
  options: CommandOptions = {},
): string {
  const flags = Object.entries(options).flatMap(([name, value]) => {
    if (typeof value === "boolean") return value ? [`--${name}`] : [];
    return [value].flat().map((one) => optionText(name, String(one)));
  });
  const words = operands.map(shellWord);
  const rest = operands.some(looksLikeOption) ? [...flags, "--", ...words] : [...words, ...flags];
  return ["cadastre", verb, ...rest].join(" ");
}

/** The CLI looks for global options first, so it would take the value in `--to -o` for one. */
export function optionText(name: string, value: string): string {
  return `--${name}${looksLikeOption(value) ? "=" : " "}${shellWord(value)}`;
}

/** Control characters are escaped for display, so a word that has one does not read back. */
export function shellWord(word: string): string {
  return /^[\w.,:/-]+$/.test(word) ? word : `'${printableLine(word).replaceAll("'", `'\\''`)}'`;
}

function looksLikeOption(word: string): boolean {
  return word.startsWith("-");
}
