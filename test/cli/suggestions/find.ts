// Finds the commands that the product's messages and its console suggest. Two suggestions are of
// one kind if they have the same verb and the same flags, such as "node remove --yes".
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { commandTree } from "../../docs/reference/cli.ts";
import { readSources } from "../../tidy/source.ts";

export interface Suggestion {
  readonly kind: string;
  /** The words and flags that the CLI does not know. */
  readonly unknown: readonly string[];
}

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const PROGRAM = commandTree();
/** A command starts a quotation, a value or the part after a colon. Examples start with npx. */
const WRITTEN = /(?:\\`|"|: |`)cadastre ([a-z](?:\$\{[^}]*\}|[^`"\n\\])*)/g;
const BUILT = /commandLine\(\s*"([a-z -]+)",\s*\[[^\]]*\](?:,\s*(\{.*?\}|\w+))?,?\s*\)/gs;
const BUILT_BY_CHOICE = /commandLine\([^"(]*\? "([a-z -]+)" : "([a-z -]+)"/g;
/** A function in the same file builds the line, and a template adds a flag to it. */
const EXTENDED = /`\$\{(\w+)\([^`\n]*\)\} (--[a-z-]+)`/g;
/** The marks of file formats. */
const NO_COMMANDS = /^(log store|cluster$|backup$)/;

export function allSuggestions(): (Suggestion & { readonly file: string })[] {
  const sources = readSources(ROOT, ["src"], (file) => /\.tsx?$/.test(file));
  return sources.flatMap(({ path, text }) =>
    suggestionsIn(text).map((suggestion) => ({ ...suggestion, file: path })),
  );
}

export function suggestionsIn(source: string): Suggestion[] {
  const code = source.replaceAll(/^\s*(\/\/|\/?\*).*$/gm, "").replaceAll(/["`] \+\s+["`]/g, "");
  const written = Array.from(code.matchAll(WRITTEN), ([, line = ""]) => line);
  const chosen = [...code.matchAll(BUILT_BY_CHOICE)].flatMap((match) => match.slice(1));
  const built = builtIn(code, code);
  const extended = [...code.matchAll(EXTENDED)].flatMap(([, name, flag]) => {
    const body = new RegExp(String.raw`^function ${name}\(.*?^\}`, "ms").exec(code)?.[0] ?? "";
    return builtIn(body, code).map((line) => `${line} ${flag}`);
  });
  const lines = [
    ...written.filter((line) => !NO_COMMANDS.test(line)),
    ...chosen,
    ...built,
    ...extended,
  ];
  return lines.map((line) => suggestionOf(line.split(" ")));
}

/** `words` follow the program's name. */
export function suggestionOf(words: readonly string[]): Suggestion {
  const path: Command[] = [PROGRAM];
  const unknown: string[] = [];
  for (const word of words) {
    const { commands } = path.at(-1) ?? PROGRAM;
    if (commands.length === 0 || !/^[a-z]/.test(word)) break;
    const command = commands.find((one) => one.name() === word);
    if (command === undefined) unknown.push(word);
    else path.push(command);
  }
  const known = new Set(["--help", ...path.flatMap(({ options }) => options.map((o) => o.long))]);
  const flags = words
    .filter((word) => /^--[a-z]/.test(word))
    .toSorted((a, b) => a.localeCompare(b));
  return {
    kind: [...path.slice(1).map((command) => command.name()), ...flags].join(" "),
    unknown: [...unknown, ...flags.filter((flag) => !known.has(flag))],
  };
}

function builtIn(part: string, code: string): string[] {
  return Array.from(part.matchAll(BUILT), ([, verb, options = ""]) =>
    [verb, ...flagsOf(options, code)].join(" "),
  );
}

/** `options` is an object, or the name of a constant in the same file. */
function flagsOf(options: string, code: string): string[] {
  const declared = new RegExp(String.raw`const ${/^\w+$/.exec(options)?.[0]} = (\{.*?\});`, "s");
  const object = declared.exec(code)?.[1] ?? options;
  return Array.from(
    object.matchAll(/[{,]\s*"?([a-z-]+)"?\s*(?=[:,}])/g),
    ([, name]) => `--${name}`,
  );
}
