/**
 * Regions from the result of `SHOW TABLE ... REGIONS`, as a client prints or exports it: a boxed
 * table, tab-separated batch output, the vertical form of `\G`, CSV or a Markdown table. A header
 * names the columns. Several results may follow each other.
 */

import { type Bytes, concatBytes, hexToBytes, utf8ToBytes } from "../../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { keyToText } from "../../../common/keys/text.ts";
import { tidbKey } from "../../../common/keys/tidb.ts";
import type { FindingList } from "../findings.ts";
import { type Line, wholeLine } from "../lines.ts";
import { hasLostTabs, TABS_LOST } from "../text/terminal.ts";
import { checkId, type Region, regionSpan } from "./tikv-region.ts";

const BORDER = /^\+-[-+]*\+$/;
const MARKDOWN_RULE = /^\|[-:| ]+\|$/;
const VERTICAL_ROW = /^\*+ ?\[? ?\d+\. row ?\]? ?\*+$/;
const VERTICAL_FIELD = /^([\w()]+) *[:|](.*)$/;
const COUNT = /^(?:(\d+) rows? in set|Empty set)/;
const SKIPPED =
  /^(?:(?:mysql|mariadb|tidb|mycli)\b[^>]*>|show table\b|split (?:table|region)\b|Time: |sep=.$)/i;
const COLUMNS: readonly string[] = ["REGION_ID", "START_KEY", "END_KEY", "LEADER_STORE_ID"];
const SHOWN_BYTES_MAX = 100;

/** What one line gives: a region, nothing, or the reason why it cannot be read. */
type Read = Result<Region | undefined, string>;

interface Header {
  readonly delimiter: string;
  readonly cellCount: number;
  /** Positions of COLUMNS. */
  readonly indexes: readonly number[];
}

interface TableReader {
  readonly findings: FindingList;
  header: Header | undefined;
  /** Borders seen so far. A box has three: above the header, below it, and at the end. */
  borders: number;
  borderLength: number;
  rowsInTable: number;
  /** The vertical row whose fields are being read. */
  vertical: { readonly line: number; readonly cells: Map<string, string> } | undefined;
}

export function* readRegionsTable(lines: Iterable<Line>, findings: FindingList): Generator<Region> {
  const reader: TableReader = {
    findings,
    header: undefined,
    borders: 0,
    borderLength: 0,
    rowsInTable: 0,
    vertical: undefined,
  };
  let lastLine = 0;
  for (const line of lines) {
    lastLine = line.number;
    const read = readLine(line, reader);
    if (!read.ok) findings.unreadable(line, read.error);
    else if (read.value !== undefined) yield read.value;
  }
  endVerticalRow(reader);
  if (reader.borders % 3 !== 0) {
    findings.error("truncated", [lastLine], "the table has no line below its last row");
  }
}

function readLine(line: Line, reader: TableReader): Read {
  const text = wholeLine(line).trim();
  if (BORDER.test(text)) return readBorder(text, reader);
  const count = COUNT.exec(text);
  if (count !== null) return readCount(Number(count[1] ?? 0), line.number, reader);
  if (SKIPPED.test(text) || MARKDOWN_RULE.test(text) || /^[,;]+$/.test(text)) return ok(undefined);
  if (VERTICAL_ROW.test(text)) {
    endVerticalRow(reader);
    reader.vertical = { line: line.number, cells: new Map() };
    reader.rowsInTable++;
    return ok(undefined);
  }
  if (reader.vertical !== undefined) return readVerticalField(text, reader.vertical, reader);
  if (text.startsWith("|") && (!text.endsWith("|") || text.length < 2)) {
    return failed("the row has no end");
  }
  if (reader.borders % 3 === 1 || /REGION[ _]ID/i.test(text)) return readHeader(line.text, reader);
  return readRow(line, reader);
}

function readBorder(text: string, reader: TableReader): Read {
  if (reader.borders % 3 === 0) {
    reader.borderLength = text.length;
    reader.header = undefined;
  } else if (text.length !== reader.borderLength) return failed("the line does not fit its table");
  reader.borders++;
  return ok(undefined);
}

function readCount(stated: number, line: number, reader: TableReader): Read {
  endVerticalRow(reader);
  if (stated !== reader.rowsInTable) {
    const message = `${stated} rows in set, but the table has ${reader.rowsInTable}`;
    reader.findings.error("countMismatch", [line], `line ${line}: ${message}`);
  }
  reader.rowsInTable = 0;
  return ok(undefined);
}

function readVerticalField(
  text: string,
  row: NonNullable<TableReader["vertical"]>,
  reader: TableReader,
): Read {
  const [, name, value] = VERTICAL_FIELD.exec(text) ?? [];
  if (name === undefined || value === undefined) return failed("not a NAME: VALUE line");
  const column = name.toUpperCase();
  if (!COLUMNS.includes(column)) return ok(undefined);
  if (row.cells.has(column)) return failed(`${column} occurs twice in one row`);
  row.cells.set(column, value.trim());
  if (row.cells.size < COLUMNS.length) return ok(undefined);
  const cells = COLUMNS.map((one) => row.cells.get(one) ?? "");
  return readRegion(cells, row.line, reader.findings);
}

function endVerticalRow(reader: TableReader): void {
  const row = reader.vertical;
  reader.vertical = undefined;
  if (row === undefined || row.cells.size === COLUMNS.length) return;
  const missing = COLUMNS.filter((name) => !row.cells.has(name)).join(", ");
  reader.findings.error("truncated", [row.line], `line ${row.line}: the row has no ${missing}`);
}

function readHeader(text: string, reader: TableReader): Read {
  reader.header = undefined;
  reader.rowsInTable = 0;
  const delimiter = /[|\t;,]/.exec(text.trim())?.[0];
  if (delimiter === undefined) return failed(TABS_LOST);
  const names = splitCells(text, delimiter).map((cell) => cell.toUpperCase().replaceAll(" ", "_"));
  const missing = COLUMNS.filter((name) => !names.includes(name));
  if (missing.length > 0) return failed(`the table has no column ${missing.join(", ")}`);
  const indexes = COLUMNS.map((name) => names.indexOf(name));
  reader.header = { delimiter, cellCount: names.length, indexes };
  return ok(undefined);
}

function readRow(line: Line, reader: TableReader): Read {
  const { header } = reader;
  if (header !== undefined && !line.text.includes(header.delimiter)) {
    const isRow = hasLostTabs(line.text, header.delimiter, COLUMNS.length);
    return failed(isRow ? TABS_LOST : "not a line of a table of regions");
  }
  reader.rowsInTable++;
  if (header === undefined) return failed(`no header with ${COLUMNS.join(", ")} comes before it`);
  const cells = splitCells(line.text, header.delimiter);
  // Editors strip trailing tabs. The cells that are left are whole unless the text ends here.
  const isStripped = header.delimiter === "\t" && line.isEnded;
  const cellsMin = isStripped ? Math.max(...header.indexes) + 1 : header.cellCount;
  if (cells.length < cellsMin || cells.slice(header.cellCount).some((cell) => cell !== "")) {
    return failed(`${cells.length} cells in a table of ${header.cellCount} columns`);
  }
  if (header.delimiter === "|" && cells.length > header.cellCount) return failed("too many cells");
  const wanted = header.indexes.map((index) => cells[index] ?? "");
  return readRegion(wanted, line.number, reader.findings);
}

/** A delimiter between double quotes belongs to its cell: CSV quotes the list of peers. */
function splitCells(text: string, delimiter: string): string[] {
  const row = delimiter === "|" ? text.trim().replaceAll(/^\||\|$/g, "") : text;
  const unquoted = row.replaceAll(/"([^"]*)"/g, (_, cell: string) =>
    cell.replaceAll(delimiter, " "),
  );
  return unquoted.split(delimiter).map((cell) => cell.trim());
}

/** `cells` are in the order of COLUMNS. */
function readRegion(cells: readonly string[], line: number, findings: FindingList): Read {
  const [id = "", start = "", end = "", leader = ""] = cells;
  const regionId = checkId(id);
  if (!regionId.ok) return failed(`REGION_ID: ${regionId.error}`);
  const startKey = readKey(start, line, findings);
  if (!startKey.ok) return failed(`START_KEY: ${startKey.error}`);
  const endKey = readKey(end, line, findings);
  if (!endKey.ok) return failed(`END_KEY: ${endKey.error}`);
  const leaderStoreId = /^(?:0|null|)$/i.test(leader) ? ok("") : checkId(leader);
  if (!leaderStoreId.ok) return failed(`LEADER_STORE_ID: ${leaderStoreId.error}`);
  return ok({
    regionId: regionId.value,
    ...regionSpan(startKey.value, endKey.value),
    leaderStoreId: leaderStoreId.value,
    isDisplayed: start.startsWith("t_") || end.startsWith("t_"),
    line,
  });
}

function readKey(text: string, line: number, findings: FindingList): Result<Bytes, string> {
  const displayed = tidbKey(text);
  if (displayed !== undefined) return ok(displayed);
  // TiDB prints "t_" and hex for a key that starts with "t" but is too short to hold a table id.
  const prefix = text.startsWith("t_") ? "t" : "";
  const bytes = hexToBytes(prefix === "" ? text : text.slice(2));
  if (bytes === undefined) return failed("neither a decoded key (t_...) nor hex");
  if (prefix === "" && bytes.length > 0) {
    const shown = keyToText(bytes.subarray(0, SHOWN_BYTES_MAX));
    const message = `line ${line}: no decoded key; read as the bytes ${shown}`;
    findings.info("rawHexBoundary", [line], message);
  }
  return ok(concatBytes(utf8ToBytes(prefix), bytes));
}
