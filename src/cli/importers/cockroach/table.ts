/**
 * The rows of a result as `cockroach sql` prints it: a table with or without a box, tab-separated
 * values, CSV, or records. Several results may follow each other. Keys can hold any character, so
 * cells are split at delimiters outside quotes, and no typographic character is replaced.
 */

import { type FindingList, MapRejected } from "../findings.ts";
import { limitExceeded } from "../limits.ts";
import { type Line, wholeLine } from "../lines.ts";
import {
  hasLostTabs,
  isNoise,
  TABS_LOST,
  withoutEscapeSequences,
  withoutMargins,
} from "../text/terminal.ts";

/** Titles and the statement may take so many lines before the first header. */
export const PREAMBLE_LINES_MAX = 200;
const FIELDS_MAX = 1_000;

export const HEADER: RegExp =
  /(?:^|[|│\t,;]) *"?(?:start[ _](?:key|pretty)|range[ _]id)"? *(?:$|[|│\t,;])/i;
/** Column names with only spaces between them, which is what a terminal makes of tabs. */
const SPACED_HEADER = /^(?=.*\bstart_(?:key|pretty)\b)(?=.*\bend_(?:key|pretty)\b)[\w\p{Zs}]+$/iu;
const STATEMENT =
  /^(?:show|select|from|where|order by|cockroach|psql)\s|^(?:(?:Time|NOTICE|HINT): |sep=.$)/i;
const RULE = /^[-+|:,;\s\u2500-\u257f]*$/;
const BOUND = /^(?:start|end)_(?:key|pretty)$/;
const KEY_CELL = /(?:^|\s)"?(?:(?:…|\.{3}|<\w+:)?\/\S|NULL\b)/;
const COUNT = /^\((\d+) rows?\)$/;
const RECORD = /^-\[ RECORD \d+ \]/;

export interface Row {
  readonly line: Line;
  /** By column name, in lower case. */
  readonly cells: Map<string, string>;
}

export function* readRows(lines: Iterable<Line>, findings: FindingList): Generator<Row> {
  const reader = new TableReader(findings);
  for (const line of lines) {
    const row = reader.read(line);
    if (row !== undefined) yield row;
  }
  if (reader.record !== undefined) yield reader.record;
}

/** Whether a trimmed line is blank, a prompt, the statement, or the shell's own remark. */
export function isChatter(text: string): boolean {
  // A row that starts with <before:...> or …/<TableMin> would pass for a prompt.
  return (!/^\S{0,8}</.test(text) && isNoise(text)) || STATEMENT.test(text);
}

class TableReader {
  /** The record whose fields are being read. */
  record: Row | undefined;
  readonly #findings: FindingList;
  #header: { readonly delimiter: string; readonly names: readonly string[] } | undefined;
  #rowCount = 0;
  /** The line of a header without delimiters. It may be a title, until a row follows it. */
  #spacedHeaderLine: number | undefined;

  constructor(findings: FindingList) {
    this.#findings = findings;
  }

  /** The row that this line completes, if any. */
  read(line: Line): Row | undefined {
    const text = withoutMargins(withoutEscapeSequences(wholeLine(line)));
    const trimmed = text.trim();
    if (isChatter(trimmed) || RULE.test(trimmed)) return undefined;
    const { record } = this;
    if (RECORD.test(trimmed)) {
      this.record = { line, cells: new Map() };
      this.#rowCount++;
      return record;
    }
    const count = COUNT.exec(trimmed)?.[1];
    if (count !== undefined) this.#checkCount(Number(count), line.number);
    else if (record !== undefined) this.#readField(text, line, record);
    else if (HEADER.test(text) && !text.includes("/")) this.#readHeader(text, line.number);
    else return this.#readRow(text, line);
    return undefined;
  }

  #checkCount(stated: number, line: number): void {
    if (stated !== this.#rowCount) {
      const message = `line ${line}: ${stated} rows are stated, but there are ${this.#rowCount}`;
      this.#findings.error("countMismatch", [line], message);
    }
    this.#rowCount = 0;
  }

  #readField(text: string, line: Line, { cells }: Row): void {
    const [name = "", value, ...more] = splitCells(text, "|");
    if (value === undefined || more.length > 0 || cells.has(name)) {
      this.#findings.unreadable(line, "not a further NAME | VALUE line of its record");
    } else if (cells.set(name, value).size > FIELDS_MAX) {
      throw limitExceeded(line.number, "too many fields", FIELDS_MAX, "select fewer columns");
    }
    this.#checkLastCell(name, value, line);
  }

  /** An empty key is an open bound, unless the text breaks off just before the key. */
  #checkLastCell(name: string | undefined, cell: string | undefined, line: Line): void {
    if (line.isEnded || cell !== "" || !BOUND.test(name ?? "")) return;
    this.#findings.unreadable(line, `${name} is empty; if it is NULL, end the line with a newline`);
  }

  #readHeader(text: string, line: number): void {
    const delimiter = /[|│\t,;]/.exec(text.trim())?.[0] ?? "|";
    const names = splitCells(text, delimiter).map((one) => one.toLowerCase().replaceAll(" ", "_"));
    if (names.includes("pretty") && names.includes("result")) {
      const what = "this is the result of RELOCATE, which has no end keys or owners";
      throw new MapRejected("otherFormat", line, `line ${line}: ${what}; run SHOW RANGES`);
    }
    this.#header = { delimiter, names };
    this.#rowCount = 0;
  }

  #readRow(text: string, line: Line): Row | undefined {
    const { number } = line;
    if (this.#header === undefined) {
      if (this.#spacedHeaderLine !== undefined && KEY_CELL.test(text)) {
        const at = this.#spacedHeaderLine;
        throw new MapRejected("malformedLine", at, `line ${at}: ${TABS_LOST}`);
      }
      if (SPACED_HEADER.test(text)) this.#spacedHeaderLine = number;
      if (number > PREAMBLE_LINES_MAX || /\/"|\bNULL\b|\|.*\|/.test(text)) {
        this.#findings.unreadable(line, "no header with start_key and end_key comes before it");
      } else {
        this.#findings.warning(
          "skippedText",
          [number],
          `skipped before the listing: line ${number}`,
        );
      }
      return undefined;
    }
    const { delimiter, names } = this.#header;
    const cells = splitCells(text, delimiter);
    if (cells.length === names.length) this.#checkLastCell(names.at(-1), cells.at(-1), line);
    this.#rowCount++;
    if (cells.length >= names.length && cells.slice(names.length).every((cell) => cell === "")) {
      return { line, cells: new Map(names.map((name, at) => [name, cells[at] ?? ""])) };
    }
    if (hasLostTabs(text, delimiter, names.length)) {
      this.#findings.unreadable(line, TABS_LOST);
      return undefined;
    }
    const what = `${cells.length} cells in a table of ${names.length} columns`;
    this.#findings.unreadable(line, `${what}; list whole keys, with one row on each line`);
    return undefined;
  }
}

/** A cell that starts with a quote follows CSV's rules. In any other, quotes are a key's own. */
function splitCells(text: string, delimiter: string): string[] {
  const cells: string[] = [];
  let [from, isQuoted] = [0, false];
  let isCsv: boolean | undefined;
  const endCell = (until: number): void => {
    const cell = text.slice(from, until).trim();
    const isWrapped = isCsv === true && cell.endsWith('"');
    cells.push(isWrapped ? cell.slice(1, -1).replaceAll('""', '"').trim() : cell);
    [from, isCsv] = [until + 1, undefined];
  };
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character !== " ") isCsv ??= character === '"';
    if (character === '"') isQuoted = !isQuoted;
    else if (character === "\\" && isQuoted && isCsv === false) at++;
    else if (character === delimiter && !isQuoted) endCell(at);
  }
  endCell(text.length);
  return cells;
}
