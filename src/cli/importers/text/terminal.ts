/**
 * Cleans up a tool's output as people capture it: copied from a terminal, recorded by `script`, or
 * passed through a chat, a mail or a word processor. Only for listings whose data is ASCII, where
 * replacing a typographic character cannot change a key.
 */

import { type FindingList, linesToText } from "../findings.ts";
import { type Line, peek } from "../lines.ts";
import { NotTextError } from "../../../common/text/decode.ts";

/** A listing's first line must be among this many lines for the lines before it to be skipped. */
const PREAMBLE_LINES_MAX = 200;
/** Longer lines are not prompts or titles. This also bounds the patterns' backtracking. */
const PROSE_CHARS_MAX = 1_000;

// oxlint-disable-next-line no-control-regex -- escape sequences start with a control character
const ESCAPE_SEQUENCE = /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[()].|[=>])/g;

/** Applied in order. A byte that did not decode is mostly the no-break space of Windows-1252. */
const REPLACEMENTS: readonly (readonly [RegExp, string])[] = [
  [/[\p{Pd}\u2212─━═]/gu, "-"],
  [/[“”„]/g, '"'],
  [/[│┃║]/g, "|"],
  [/[\u2500-\u257f]/g, "+"],
  [/[\p{Z}\ufffd]/gu, " "],
  [/(?!\t)[\p{Cc}\p{Cf}]/gu, ""],
];

const PROMPT = new RegExp(
  String.raw`^(?:\(\S+\) )?(?:` +
    [
      // PowerShell and cmd.
      String.raw`(?:PS |[A-Z]:\\)[^>]*>`,
      // "[me@host ~]$", "me@host dir %", "MySQL [db]>", "host:6379>", "$". Not RESP3's "1#".
      String.raw`(?!\d+#)(?:\[[^\]"]*\] ?|[^\s"]+@\S+ \S+ ?|\w+ \[\S*\]|[^\s"|]*)[$#%>❯»➜](?:\s|$)`,
    ].join("|") +
    ")",
);
const OTHER_NOISE = new RegExp(
  [
    "^(?:```|~~~|//)",
    String.raw`^(?:redis-cli|valkey-cli|nodetool|pd-ctl)\s`,
    String.raw`^(?:cluster (?:nodes|slots|shards)|exit|quit|logout|bye)$`,
    String.raw`^Script (?:started|done)\b`,
    String.raw`^Connection to \S+ closed`,
    String.raw`^(?:\w+: \[Warning\]|Warning:) Using a password\b`,
  ].join("|"),
  "i",
);

/** A ring has no gaps that would reveal a lost row, so a row is never taken for a prompt. */
const RING_ROW = /\b(?:Up|Down)\s+(?:Normal|Leaving|Moving)\b|\s-?\d{10,}$/;

const TOKEN_ROW = /\b(?:Normal|Leaving|Moving|Joining|start_token)\b/;

/** The start of a JSON object or list, but not of a log line such as `[2024-01-01] ...`. */
export const JSON_START: RegExp = /^\{|^\[\s*(?:$|["{[\]])/;

/** A token, a node id or a table's cell. A line that holds one is never skipped as a title. */
const DATA = /\d{10}|[0-9a-f]{32}|^[^|\t]*[|\t][^|\t]*[|\t]\W*\w/;

/** Cells can be empty or hold spaces, so the columns of such a table cannot be recovered. */
export const TABS_LOST: string =
  "the columns are separated by spaces, as when a terminal or an editor replaces tabs; " +
  "redirect the client's output to a file, and import that";

/** Whether a line below a tab-separated header has no tab, but enough words for a row. */
export function hasLostTabs(text: string, delimiter: string, cellsMin: number): boolean {
  return delimiter === "\t" && !text.includes("\t") && text.trim().split(/\s+/).length >= cellsMin;
}

export function withoutEscapeSequences(text: string): string {
  return text.replaceAll(ESCAPE_SEQUENCE, "");
}

/** A mail quotes with "> ". At the end, zsh marks a missing newline and `cat -v` shows a CR. */
export function withoutMargins(text: string): string {
  return text.replace(/^(?:> )+/, "").replace(/(?<=[\w\]}|+)])%$|\^M$/, "");
}

/** Whether a trimmed line is blank, a prompt with its command, a comment or a code fence. */
export function isNoise(text: string): boolean {
  if (text.length > PROSE_CHARS_MAX || RING_ROW.test(text)) return false;
  return text === "" || PROMPT.test(text) || OTHER_NOISE.test(text);
}

/**
 * The lines without noise, colours and typographic characters. Indentation is kept. Throws
 * NotTextError where a byte that did not decode may be the dash of a range or a minus sign.
 */
export function* cleanLines(lines: Iterable<Line>): Generator<Line> {
  let hasMinus = false;
  for (const line of lines) {
    const plain = toPlainText(line.text);
    const text = line.isFragment ? plain : withoutMargins(plain);
    if (!line.isFragment && isNoise(text.trim())) continue;
    hasMinus ||= /[ :]-\d/.test(text);
    // A line without plain spaces has no-break ones. A ring's lowest token could hide among those.
    const mayBeDash = line.text.includes(" ") || (!hasMinus && TOKEN_ROW.test(text));
    if (mayBeDash && /\ufffd\d/.test(line.text)) {
      const message = `has a byte that is not UTF-8 before a number in line ${line.number}`;
      throw new NotTextError(message, "save it as UTF-8");
    }
    yield text === line.text ? line : { ...line, text };
  }
}

/**
 * The cleaned lines of a listing, and the trimmed text of the first one that `start` matches.
 * Titles, banners and log lines before that one are skipped with a warning.
 */
export function openListing(
  lines: Iterable<Line>,
  start: RegExp,
  findings: FindingList,
): { readonly firstText: string; readonly lines: Iterable<Line> } {
  const opening = (line: Line): string => line.text.trim().slice(0, PROSE_CHARS_MAX);
  const isStart = (line: Line): boolean => start.test(opening(line));
  const isLong = (line: Line): boolean => line.isFragment ?? line.text.length > PROSE_CHARS_MAX;
  let count = 0;
  const { head, all } = peek(
    cleanLines(lines),
    (line) => isStart(line) || ++count > PREAMBLE_LINES_MAX || isLong(line),
  );
  const first = head.at(-1);
  if (first === undefined || !isStart(first)) return { firstText: "", lines: all };
  const titles = head.slice(0, -1).filter((line) => !DATA.test(line.text));
  if (titles.length > 0) {
    const numbers = titles.map((line) => line.number);
    findings.warning("skippedText", numbers, `skipped before the listing: ${linesToText(numbers)}`);
  }
  function* rest(): Generator<Line> {
    for (const line of all) if (!titles.includes(line)) yield line;
  }
  return { firstText: opening(first), lines: rest() };
}

function toPlainText(text: string): string {
  if (!/[^\t -~]/.test(text)) return text;
  return REPLACEMENTS.reduce(
    (result, [pattern, replacement]) => result.replaceAll(pattern, replacement),
    withoutEscapeSequences(text).normalize("NFKC"),
  );
}
