/**
 * Streams the objects out of a JSON text of any size and layout, each with its line number. Reads a
 * sequence of objects, a list of objects, or an object that holds the list in a named field.
 *
 * It only balances brackets. The caller parses each object, so at most one is in memory as text.
 */

import type { FindingList } from "../findings.ts";
import { limitExceeded, LINE_CHARS_MAX } from "../limits.ts";
import type { Line } from "../lines.ts";
import { isNoise } from "./terminal.ts";

export interface JsonObject {
  readonly text: string;
  readonly line: number;
  /** Whether this object held the list. It comes after the items, and its list is left empty. */
  readonly isEnvelope: boolean;
}

export type Fields = Record<string, unknown>;

interface Scan {
  /** Open brackets of the object that is being read. */
  depth: number;
  /** That object so far, or at depth 0 the text since the last object. */
  text: string;
  line: number;
  isInString: boolean;
  isEscaped: boolean;
  isInList: boolean;
  /** The part of the envelope before its list. */
  envelope: { readonly text: string; readonly line: number } | undefined;
}

const STRAY_CHARS_SHOWN = 40;

/** Text between the objects, and a text that ends inside a bracket, are added to the findings. */
export function* jsonObjects(
  lines: Iterable<Line>,
  findings: FindingList,
  listField?: string,
): Generator<JsonObject> {
  const scan: Scan = {
    depth: 0,
    text: "",
    line: 0,
    isInString: false,
    isEscaped: false,
    isInList: false,
    envelope: undefined,
  };
  let lastLine = 0;
  for (const line of lines) {
    lastLine = line.number;
    yield* scanLine(scan, line, findings, listField);
    checkLength(scan.text, scan.depth > 0 ? scan.line : line.number);
    if (scan.depth === 0 && line.isEnded) endStray(scan, line.number, findings);
  }
  if (scan.depth === 0) endStray(scan, lastLine, findings);
  if (scan.depth > 0 || scan.isInList) {
    findings.error("truncated", [lastLine], `the text ends at line ${lastLine} inside its JSON`);
  }
}

export function parseFields(text: string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isFields(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function* scanLine(
  scan: Scan,
  { text, number }: Line,
  findings: FindingList,
  listField: string | undefined,
): Generator<JsonObject> {
  let from = 0;
  const takeUpTo = (end: number): void => {
    scan.text += text.slice(from, end);
    from = end;
  };
  for (let at = 0; at < text.length; at++) {
    const character = text.charAt(at);
    if (scan.isInString) {
      scan.isInString = scan.isEscaped || character !== '"';
      scan.isEscaped = !scan.isEscaped && character === "\\";
    } else if (scan.depth === 0) {
      if (character !== "{" && character !== (scan.isInList ? "]" : "[")) continue;
      takeUpTo(at);
      endStray(scan, number, findings);
      if (character === "{") [scan.depth, scan.line] = [1, number];
      else if (scan.isInList && scan.envelope !== undefined) {
        Object.assign(scan, scan.envelope, { depth: 1, isInList: false });
      } else [scan.isInList, from] = [!scan.isInList, at + 1];
    } else if (character === '"') scan.isInString = true;
    else if (character === "{" || character === "[") {
      takeUpTo(at + 1);
      if (opensList(scan, listField)) {
        const envelope = { text: scan.text, line: scan.line };
        Object.assign(scan, { envelope, text: "", depth: 0, isInList: true });
      } else scan.depth++;
    } else if ((character === "}" || character === "]") && --scan.depth === 0) {
      takeUpTo(at + 1);
      checkLength(scan.text, scan.line);
      const isEnvelope = !scan.isInList && scan.envelope !== undefined;
      yield { text: scan.text, line: scan.line, isEnvelope };
      scan.text = "";
      if (isEnvelope) scan.envelope = undefined;
    }
  }
  takeUpTo(text.length);
}

function opensList(scan: Scan, listField: string | undefined): boolean {
  if (listField === undefined || scan.depth > 1 || scan.isInList) return false;
  return scan.text.slice(-200).replaceAll(/\s/g, "").endsWith(`"${listField}":[`);
}

/** Outside a list, a prompt may follow on the same line, since `curl` prints no line end. */
function endStray(scan: Scan, line: number, findings: FindingList): void {
  const stray = scan.text.replace(/^[\s,]+/, "").trimEnd();
  scan.text = "";
  if (stray === "" || (!scan.isInList && isNoise(stray))) return;
  const shown = JSON.stringify(stray.slice(0, STRAY_CHARS_SHOWN));
  findings.error("malformedLine", [line], `line ${line}: unexpected ${shown}`);
}

function checkLength(text: string, line: number): void {
  if (text.length <= LINE_CHARS_MAX) return;
  const what = "too many characters in one JSON object";
  throw limitExceeded(line, what, LINE_CHARS_MAX, "check its keys and brackets");
}
