/**
 * The rows of a result as `cockroach sql --format=json` or `ndjson` prints it, with every value as
 * text. The numbers, lists and nulls of `row_to_json` or a driver are read as that text.
 */

import type { FindingList } from "../findings.ts";
import { type Line, peek } from "../lines.ts";
import { jsonObjects, parseFields } from "../text/json-objects.ts";
import { JSON_START, withoutEscapeSequences, withoutMargins } from "../text/terminal.ts";
import { HEADER, isChatter, PREAMBLE_LINES_MAX, readRows, type Row } from "./table.ts";

const FIELD = /"start_(?:key|pretty)"\s*:/;

/** A table's header decides against JSON, because a statement or a log line can start like it. */
export function readListing(lines: Iterable<Line>, findings: FindingList): Iterable<Row> {
  const startsJson = (line: Line): boolean => JSON_START.test(plainText(line).trim());
  const isHeader = (line: Line): boolean =>
    HEADER.test(line.text) && !line.text.includes('":') && !isChatter(plainText(line).trim());
  const { head, all } = peek(
    lines,
    (line) =>
      line.isFragment === true ||
      line.number > PREAMBLE_LINES_MAX ||
      FIELD.test(line.text) ||
      isHeader(line),
  );
  const first = head.find(startsJson);
  if (first === undefined || head.some(isHeader)) return readRows(all, findings);
  return readJsonRows(jsonLines(all, first.number, findings), findings);
}

function* readJsonRows(lines: Iterable<Line>, findings: FindingList): Generator<Row> {
  for (const { text, line: number } of jsonObjects(lines, findings, "rows")) {
    const line = { number, text, isEnded: true };
    const fields = parseFields(text);
    if (fields === undefined) findings.unreadable(line, "not valid JSON");
    else if (!Array.isArray(fields["rows"])) {
      const cells = Object.entries(fields).map(([name, value]) => [name, cellOf(value)] as const);
      yield { line, cells: new Map(cells) };
    }
  }
}

function* jsonLines(lines: Iterable<Line>, first: number, findings: FindingList): Generator<Line> {
  for (const line of lines) {
    const { number } = line;
    const text = plainText(line);
    if (line.isFragment === undefined && isChatter(text.trim())) continue;
    if (number >= first || text.includes('":')) yield { ...line, text };
    else findings.warning("skippedText", [number], `skipped before the listing: line ${number}`);
  }
}

function plainText({ isFragment, text }: Line): string {
  return isFragment ? text : withoutMargins(withoutEscapeSequences(text));
}

function cellOf(value: unknown): string {
  if (value === null) return "NULL";
  return Array.isArray(value) ? `{${value.map(scalarText).join(",")}}` : scalarText(value);
}

/** No column that is read holds a nested value, so any text that fails its check will do. */
function scalarText(value: unknown): string {
  return typeof value === "string" || typeof value === "number" ? String(value) : "?";
}
