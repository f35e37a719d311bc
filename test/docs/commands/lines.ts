// The command lines of the manual, sorted by the test that runs them. The sessions of the README,
// the tutorial and some guides are left to test/integration/tour, which types them into a shell.

import type { Command } from "commander";
import { codeBlocks } from "../markdown.ts";
import { PAGES, readPage, TOURED_GUIDES } from "../pages.ts";
import { commandTree } from "../reference/cli.ts";

export interface Line {
  readonly page: string;
  /** The line without its comment. For `cadastre`, only the arguments. */
  readonly text: string;
  readonly runner: "memory" | "process" | "otherProgram";
  /** The exit code that a comment such as "# exit 6" promises. Default: 0. */
  readonly exitCode: number;
  /** The output that a `console` block shows. */
  readonly shown: readonly string[];
  /** The variables that earlier lines of the block have exported. */
  readonly env: Readonly<Record<string, string>>;
}

const CADASTRE = /(?:^|\| )(?:npx )?cadastre ([^|>]*)/;
/** These open ports, write files, or restart a server. */
const NEEDS_PROCESS = /^(dev|serve|router|demo|node run|backup (save|verify|restore)|data|certs)\b/;
const REPLACES_SERVERS = /^cluster (recover|rebuild)\b/;
/** Any verb needs a real server for TLS, to listen, or to go through a router. */
const NEEDS_SOCKET = /--tls|--credentials|--listen|:77\d\d\b/;

/** Every distinct command line of the pages in docs/. */
export function documentedLines(runner: Line["runner"]): Line[] {
  const program = commandTree();
  const all = PAGES.flatMap((page) => linesOf(page, readPage(page), program));
  const distinct = new Map(all.map((line) => [JSON.stringify({ ...line, page: "" }), line]));
  return [...distinct.values()].filter((line) => line.runner === runner);
}

export function linesOf(page: string, text: string, program: Command): Line[] {
  const isToured = page === "start/tutorial.md" || TOURED_GUIDES.includes(page);
  const blocks = codeBlocks(text).flatMap(({ body, info }) => {
    const joined = body.replaceAll(/\s*\\\n\s*/g, " ");
    if (info === "console") return isToured ? [] : [joined.split(/^ *\$ /m).slice(1)];
    return /^(sh|bash|shell)$/.test(info) ? [joined.split("\n")] : [];
  });
  const inline = (text.match(/(?<=`|`npx )cadastre [^`]*(?=`)/g) ?? [])
    .map((one) => one.replaceAll(/\s+/g, " "))
    .filter((one) => !/\[options\]|\.\.\./.test(one) && hasArguments(one, program));
  return [...blocks, inline].flatMap((block) => linesOfBlock(page, block));
}

/** Prose that only names a verb gives no command line. The verb's examples are in cli.md. */
function hasArguments(mention: string, program: Command): boolean {
  let command: Command | undefined = program;
  for (const word of mention.split(" ").slice(1)) {
    command = command?.commands.find((one) => one.name() === word);
  }
  return command === undefined;
}

function linesOfBlock(page: string, block: readonly string[]): Line[] {
  const env: Record<string, string> = {};
  return block.flatMap((entry): Line[] => {
    const [first = "", ...shown] = entry.trim().split("\n");
    const typed = first.replace(/(^| +)#.*/, "");
    if (typed === "" || typed.startsWith("export ")) {
      for (const [, name = "", value = ""] of typed.matchAll(/(\w+)=(\S+)/g)) env[name] = value;
      return [];
    }
    const exitCode = Number(/# exit (\d+)$/.exec(first)?.[1] ?? 0);
    const line = { page, exitCode, shown, env: { ...env } };
    const text = CADASTRE.exec(typed)?.[1]?.trim();
    if (text === undefined) return [{ ...line, text: typed, runner: "otherProgram" }];
    const isReal =
      [NEEDS_PROCESS, REPLACES_SERVERS, NEEDS_SOCKET].some((verbs) => verbs.test(text)) ||
      Object.keys(env).length > 0;
    return [{ ...line, text, runner: isReal ? "process" : "memory" }];
  });
}

/** Splits a line as a shell does, for words that are either bare or quoted as a whole. */
export function wordsOf(text: string): string[] {
  return (text.match(/'[^']*'|"[^"]*"|\S+/g) ?? []).map((word) =>
    word.replace(/^(['"])(.*)\1$/, "$2"),
  );
}
