/**
 * CockroachDB's ranges, from `SHOW RANGES` or `crdb_internal.ranges`. The leaseholder becomes the
 * owner, and the voting replicas become the intended replicas.
 */

import { type Bytes, bytesToHex, compareBytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { isValidSpan } from "../../../common/base/span.ts";
import { cockroachKey } from "../../../common/keys/cockroach.ts";
import { INVALID_BYTE } from "../../../common/text/decode.ts";
import type { ParsedMap } from "../assemble.ts";
import { type FindingList, linesToText, MapRejected } from "../findings.ts";
import { type ImportedRange, replicasPerRange, sharingStart } from "../imported-map.ts";
import { MapSize } from "../limits.ts";
import { linesOf, type TextInput } from "../lines.ts";
import { invertedText } from "../span-name.ts";
import { readListing } from "./json.ts";
import type { Row } from "./table.ts";

/** Bounds at or beyond the ends of what was listed. `psql` prints NULL as an empty cell. */
const OPEN = {
  start: /^(?:NULL|\/Min|<before:.*>|\/<?(?:Table|Index)Min>?)?$/,
  end: /^(?:NULL|\/Max|<after:.*>|\/<?(?:Table|Index)Max>?)?$/,
} as const;
const INDEX_EDGE = /\/<?Index(?:Min|Max)>?$/;
const PER_OBJECT = ["table_name", "table_id", "index_name", "index_id"];
const NODE_ID = /^[1-9]\d{0,9}$/;

/** An owner waits for every in-sync copy on each write, which CockroachDB never does for these. */
const NOT_VOTING = ["non_voting_replicas", "learner_replicas"];

export function parseCockroachRanges(
  text: TextInput,
  findings: FindingList,
  { ownersOnly }: { readonly ownersOnly?: boolean },
): ParsedMap {
  const ranges: ImportedRange[] = [];
  const size = new MapSize();
  const byStart = new Map<string, ImportedRange>();
  const indexes: SeenIndexes = { areSeveral: false };
  for (const row of readListing(linesOf(text), findings)) {
    checkIndexBounds(row, indexes);
    const read = readRange(row, ranges.at(-1)?.span.endKey);
    if (!read.ok) {
      findings.unreadable(row.line, read.error);
      continue;
    }
    const range = ownersOnly ? { ...read.value, replicas: undefined } : read.value;
    const { line } = range.source;
    if (isRepeat(row, range, byStart, findings)) continue;
    size.add(line, range.span, range.replicas);
    if (!isValidSpan(range.span)) {
      const message = `${invertedText(range.span)}; descending columns cannot be imported`;
      findings.error("inverted", [line], `line ${line}: ${message}`);
      continue;
    }
    if (range.owner !== undefined && range.replicas?.includes(range.owner) === false) {
      const message = `line ${line}: the leaseholder ${range.owner} is not among the replicas`;
      findings.warning("contradiction", [line], message);
    }
    ranges.push(range);
  }
  if (ranges.length > 0) summarize(ranges, findings);
  return { format: "cockroach-ranges", ranges, sourceRanges: ranges.length, findings };
}

interface SeenIndexes {
  first?: string | undefined;
  areSeveral: boolean;
  edgeLine?: number;
}

/** In a listing of several indexes, the edge of one is neither a key nor an end of the listing. */
function checkIndexBounds({ cells, line }: Row, seen: SeenIndexes): void {
  const index = cells.get("index_name") ?? cells.get("index_id");
  seen.first ??= index;
  seen.areSeveral ||= index !== seen.first;
  for (const side of ["start", "end"] as const) {
    if (!INDEX_EDGE.test(cells.get(`${side}_key`) ?? "")) continue;
    seen.edgeLine ??= line.number;
    // One index's own listing has its edges only as open bounds.
    seen.areSeveral ||= !readBound({ cells, line }, side).ok;
  }
  const { areSeveral, edgeLine: number } = seen;
  if (!areSeveral || number === undefined) return;
  const what = "this listing WITH INDEXES has an index's edge in place of a key";
  const remedy = "run SHOW RANGES FROM TABLE ... WITH DETAILS, without INDEXES";
  throw new MapRejected("otherFormat", number, `line ${number}: ${what}; ${remedy}`);
}

/**
 * WITH TABLES and WITH INDEXES repeat a range for each table or index in it, in any order. Rows
 * that differ in their ids or bounds are both kept, so that the overlap is reported.
 */
function isRepeat(
  row: Row,
  range: ImportedRange,
  byStart: Map<string, ImportedRange>,
  findings: FindingList,
): boolean {
  if (!PER_OBJECT.some((column) => row.cells.has(column))) return false;
  const start = `${Number(row.cells.get("range_id"))} ${bytesToHex(range.span.startKey)}`;
  const first = byStart.get(start);
  if (first === undefined) {
    byStart.set(start, range);
    return false;
  }
  if (compareBytes(first.span.endKey ?? EMPTY_BYTES, range.span.endKey ?? EMPTY_BYTES) !== 0)
    return false;
  if (first.owner !== range.owner || first.replicas?.join() !== range.replicas?.join()) {
    const lines = [first.source.line, range.source.line];
    const message = `${linesToText(lines)} give one range different nodes; list the ranges again`;
    findings.error("contradiction", lines, message);
  }
  return true;
}

function readRange(row: Row, previousEnd: Bytes | undefined): Result<ImportedRange, string> {
  const [start, end] = [readBound(row, "start"), readBound(row, "end")];
  if (!start.ok) return start;
  if (!end.ok) return end;
  const holder = valueOf(row, "lease_holder");
  if (holder !== undefined && !NODE_ID.test(holder)) return failed("lease_holder is not a node id");
  const voters = readVoters(row);
  if (!voters.ok) return voters;
  const range = {
    span: sharingStart({ startKey: start.value ?? EMPTY_BYTES, endKey: end.value }, previousEnd),
    owner: holder === undefined ? undefined : `node-${holder}`,
    replicas: voters.value.length === 0 ? undefined : voters.value.map((id) => `node-${id}`),
    source: { line: row.line.number },
  };
  return ok(range);
}

function readVoters(row: Row): Result<string[], string> {
  const voters = new Set<string>();
  const listed = valueOf(row, "voting_replicas") === undefined ? "replicas" : "voting_replicas";
  for (const column of [listed, ...NOT_VOTING]) {
    const list = /^\{(.*)\}$/.exec(valueOf(row, column) ?? "{}")?.[1];
    const ids = list === "" ? [] : list?.split(",").map((id) => id.trim());
    if (ids?.every((id) => NODE_ID.test(id)) !== true) {
      return failed(`${column} is not a list of node ids, such as {1,2,3}`);
    }
    for (const id of ids) {
      if (column === listed) voters.add(id);
      else voters.delete(id);
    }
  }
  return ok([...voters].toSorted((a, b) => Number(a) - Number(b)));
}

function valueOf({ cells }: Row, column: string): string | undefined {
  const cell = cells.get(column);
  return cell === "" || cell === "NULL" ? undefined : cell;
}

/** undefined: the bound is open. In `crdb_internal.ranges`, the `_key` columns are raw bytes. */
function readBound({ cells }: Row, side: "start" | "end"): Result<Bytes | undefined, string> {
  const cell = cells.get(`${side}_pretty`) ?? cells.get(`${side}_key`);
  if (cell === undefined) return failed(`no column ${side}_key or ${side}_pretty: select one`);
  const text = cell.replace(/^(?:…|\.{3})(?=.)/, "");
  if (OPEN[side].test(text)) return ok(undefined);
  if (text.includes(INVALID_BYTE)) return failed(`the ${side} key is not UTF-8: save it as UTF-8`);
  const key = cockroachKey(text);
  if (key !== undefined) return ok(key);
  return failed(
    `the ${side} key is not like /1/"oslo": list whole keys, as CockroachDB prints them`,
  );
}

function summarize(ranges: readonly ImportedRange[], findings: FindingList): void {
  const lines = ranges.flatMap(({ owner, source }) => (owner === undefined ? [source.line] : []));
  if (lines.length > 0) {
    const remedy = "SHOW RANGES ... WITH DETAILS lists it";
    findings.warning("missingOwner", lines, `no lease_holder in ${linesToText(lines)}; ${remedy}`);
  }
  const most = replicasPerRange({ ranges });
  const short = ranges.flatMap(({ replicas = [], source }) =>
    replicas.length < most ? [source.line] : [],
  );
  if (short.length > 0) {
    const effect = `a new keyspace keeps ${most} copies of every range`;
    findings.warning(
      "replicas",
      short,
      `fewer than ${most} replicas in ${linesToText(short)}; ${effect}`,
    );
  }
  const how = "the CLI takes keys as listed, and a program converts them with cockroachKey";
  findings.info("cockroachKeys", [], `boundaries keep CockroachDB's order: ${how}`);
}
