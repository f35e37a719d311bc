/**
 * Cadastre's own exchange form of a map: one JSON object a line,
 * `{"start": KEY, "end": KEY, "owner": "node-1"}`, optionally with `"replicas": ["node-1", ...]`.
 *
 * KEY is a string in text form (keys/text.ts), or `{"utf8": ...}`, `{"hex": ...}`, or both. An
 * open end is absent, null, or the empty key; an absent or null owner is nobody. Lines that are
 * blank or start with `#` are skipped. Unknown and repeated fields are refused, so that a misspelt
 * "owner" is not an unowned range. The objects may also be indented or in a list, as from `jq`.
 */

import { type Bytes, EMPTY_BYTES } from "../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { isValidSpan, type Span } from "../../common/base/span.ts";
import { jsonToKey } from "../../common/keys/text.ts";
import type { ParsedMap } from "./assemble.ts";
import { type FindingList, linesToText } from "./findings.ts";
import { type ImportedRange, sharingStart } from "./imported-map.ts";
import { MapSize } from "./limits.ts";
import { checkDecoded, type Line, linesOf, peek, type TextInput, wholeLine } from "./lines.ts";
import { checkOwnerName } from "./owner-name.ts";
import { invertedText } from "./span-name.ts";
import { jsonObjects, parseFields } from "./text/json-objects.ts";
import { isNoise, withoutEscapeSequences, withoutMargins } from "./text/terminal.ts";

/** Every string of a JSON text, and whether it is a field's name. */
const JSON_STRINGS = /"(?:[^"\\]|\\.)*"(\s*:)?/g;

/** A string, which is kept as it is, or an odd space or invisible character outside one. */
const STRING_OR_MARK = /("(?:[^"\\]|\\.)*"?)|[\p{Z}\p{Cf}\p{Cc}]/gu;

export function parseJsonl(
  input: TextInput,
  findings: FindingList,
  { ownersOnly }: { readonly ownersOnly?: boolean },
): ParsedMap {
  const size = new MapSize();
  const ranges: ImportedRange[] = [];
  const emptyBoundaryLines: number[] = [];
  const ownerlessLines: number[] = [];
  for (const line of recordsOf(input, findings)) {
    const row = readRow(line);
    if (!row.ok) {
      // A text that was cut ends in the middle of a line; one that is merely wrong does not.
      const isEnded = line.isEnded || line.text.trimEnd().endsWith("}");
      findings.unreadable({ ...line, isEnded }, row.error);
      continue;
    }
    const { owner, hasEmptyBoundary } = row.value;
    const replicas = ownersOnly ? undefined : row.value.replicas;
    const span = sharingStart(row.value.span, ranges.at(-1)?.span.endKey);
    size.add(line.number, span, replicas);
    if (hasEmptyBoundary) emptyBoundaryLines.push(line.number);
    if (!isValidSpan(span)) {
      findings.error("inverted", [line.number], `line ${line.number}: ${invertedText(span)}`);
      continue;
    }
    if (owner === undefined) ownerlessLines.push(line.number);
    ranges.push({ span, owner, ...(replicas && { replicas }), source: { line: line.number } });
  }
  if (emptyBoundaryLines.length > 0) {
    const where = linesToText(emptyBoundaryLines);
    findings.info("emptyBoundary", emptyBoundaryLines, `empty boundaries are open ends: ${where}`);
  }
  if (ownerlessLines.length > 0) {
    const where = linesToText(ownerlessLines);
    findings.info("missingOwner", ownerlessLines, `ranges without an owner: ${where}`);
  }
  return { format: "jsonl", ranges, sourceRanges: ranges.length, findings };
}

/** One object at a time, with the line on which it starts. */
function* recordsOf(input: TextInput, findings: FindingList): Generator<Line> {
  const { head, all } = peek(dataLines(input), () => true);
  if (!/^\s*(?:\{\s*$|\[\s*(?:\{|$))/.test(head[0]?.text ?? "")) {
    for (const line of all) yield { ...line, text: wholeLine(line) };
    return;
  }
  for (const { text, line } of jsonObjects(all, findings))
    yield { text, number: line, isEnded: true };
}

function* dataLines(input: TextInput): Generator<Line> {
  for (const line of linesOf(input)) {
    const text = line.isFragment ? line.text : withoutMargins(withoutMarks(line.text));
    const isSkipped =
      !/^\s*["{[]\s*["{]/.test(text) && (/^\s*#/.test(text) || isNoise(text.trim()));
    if (isSkipped && !line.isFragment) continue;
    checkDecoded({ number: line.number, text });
    yield { ...line, text };
  }
}

function withoutMarks(text: string): string {
  if (!/[^\t -~]/.test(text)) return text;
  const plain = withoutEscapeSequences(text);
  return plain.replaceAll(STRING_OR_MARK, (_, string: string | undefined) => string ?? " ");
}

interface Row {
  readonly span: Span;
  readonly owner: string | undefined;
  readonly replicas: ImportedRange["replicas"];
  readonly hasEmptyBoundary: boolean;
}

function readRow(line: Line): Result<Row, string> {
  const fields = parseFields(line.text);
  if (fields === undefined) return failed("not a JSON object");
  const { start, end, owner, replicas, ...others } = fields;
  const other = Object.keys(others)[0];
  if (other !== undefined) return failed(`unknown field ${JSON.stringify(other.slice(0, 100))}`);
  if (fieldNames(line.text) > countFields(fields)) return failed("a field occurs twice");
  const startKey = readBound(start);
  if (!startKey.ok) return failed(`"start": ${startKey.error}`);
  const endKey = readBound(end);
  if (!endKey.ok) return failed(`"end": ${endKey.error}`);
  const ownerName = readOwner(owner);
  if (!ownerName.ok) return failed(`"owner": ${ownerName.error}`);
  const replicaNames = readReplicas(replicas ?? []);
  if (!replicaNames.ok) return failed(`"replicas": ${replicaNames.error}`);
  const isOpenEnd = endKey.value === undefined || endKey.value.length === 0;
  return ok({
    span: { startKey: startKey.value ?? EMPTY_BYTES, endKey: isOpenEnd ? undefined : endKey.value },
    owner: ownerName.value,
    replicas: replicaNames.value,
    hasEmptyBoundary: startKey.value?.length === 0 || endKey.value?.length === 0,
  });
}

/** Field names in the text: JSON.parse silently keeps the last of two equal ones. */
function fieldNames(text: string): number {
  let count = 0;
  for (const match of text.matchAll(JSON_STRINGS)) if (match[1] !== undefined) count++;
  return count;
}

function countFields(row: Record<string, unknown>): number {
  let count = 0;
  for (const value of Object.values(row)) {
    count++;
    if (Array.isArray(value)) continue;
    if (typeof value === "object" && value !== null) count += Object.keys(value).length;
  }
  return count;
}

function readBound(value: unknown): Result<Bytes | undefined, string> {
  return value === undefined || value === null ? ok(undefined) : jsonToKey(value);
}

function readReplicas(value: unknown): Result<ImportedRange["replicas"], string> {
  if (!Array.isArray(value) || !value.every((name) => typeof name === "string")) {
    return failed("must be a list of strings");
  }
  const unfit = value.map(checkOwnerName).find((name) => !name.ok);
  return unfit ?? ok(value.length === 0 ? undefined : [...new Set(value)]);
}

function readOwner(value: unknown): Result<string | undefined, string> {
  if (value === undefined || value === null) return ok(undefined);
  return typeof value === "string" ? checkOwnerName(value) : failed("must be a string");
}
