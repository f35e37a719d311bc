/**
 * TiKV's regions: the result of TiDB's `SHOW TABLE ... REGIONS`, or the JSON of `pd-ctl region`.
 * The owner is the store of the region's leader, as `store-<id>`.
 *
 * Boundaries become raw keys, the bytes that a TiKV client looks up. TiDB's display form
 * (keys/tidb.ts) and PD's encoded form (tikv-encoding.ts) both sort differently from those.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { isValidSpan } from "../../../common/base/span.ts";
import { isTidbKey } from "../../../common/keys/tidb.ts";
import type { ParsedMap } from "../assemble.ts";
import { type FindingList, linesToText } from "../findings.ts";
import { type ImportedRange, sharingStart } from "../imported-map.ts";
import { MapSize } from "../limits.ts";
import { linesOf, type TextInput } from "../lines.ts";
import { invertedText } from "../span-name.ts";
import { JSON_START, openListing } from "../text/terminal.ts";
import { areEncoded, decodeBoundary } from "./tikv-encoding.ts";
import { readRegionsJson } from "./tikv-json.ts";
import type { Region } from "./tikv-region.ts";
import { readRegionsTable } from "./tikv-table.ts";

const START = new RegExp(String.raw`${JSON_START.source}|^\+-|^\*{3}|REGION[ _]ID`, "i");

export function parseTikvRegions(input: TextInput, findings: FindingList): ParsedMap {
  const { firstText, lines } = openListing(linesOf(input), START, findings);
  const read = JSON_START.test(firstText) ? readRegionsJson : readRegionsTable;
  const size = new MapSize();
  const regions: Region[] = [];
  for (const region of read(lines, findings)) {
    size.add(region.line, region.span);
    regions.push({ ...region, span: sharingStart(region.span, regions.at(-1)?.span.endKey) });
  }
  decodeBoundaries(regions, findings);
  noteRepeatedIds(regions, findings);
  noteMissing(regions, findings);
  if (boundariesOf(regions).some((key) => isTidbKey(key))) {
    const how = 'the CLI takes t_52_r_7, and a program looks up tidbKey("t_52_r_7")';
    findings.info("tidbKeys", [], `boundaries are stored as TiDB's raw keys: ${how}`);
  }
  const ranges: ImportedRange[] = [];
  for (const { span, leaderStoreId, line, regionId } of regions) {
    if (!isValidSpan(span)) {
      findings.error("inverted", [line], `line ${line}: ${invertedText(span)}`);
      continue;
    }
    const owner = leaderStoreId === "" ? undefined : `store-${leaderStoreId}`;
    ranges.push({ span, owner, source: { line }, sourceId: regionId });
  }
  return { format: "tikv-regions", ranges, sourceRanges: regions.length, findings };
}

/** Replaces the regions in place, so that a large map is not in memory twice. */
function decodeBoundaries(regions: Region[], findings: FindingList): void {
  if (regions.some((region) => region.isDisplayed) || !areEncoded(boundariesOf(regions))) return;
  findings.info("encodedKeys", [], "boundaries were decoded from TiKV's memcomparable encoding");
  for (const [at, region] of regions.entries()) {
    const { startKey, endKey } = region.span;
    // An end that decodes to the empty key is not an open end.
    const span = { startKey: decodeBoundary(startKey), endKey: endKey && decodeBoundary(endKey) };
    regions[at] = { ...region, span: sharingStart(span, regions[at - 1]?.span.endKey) };
  }
}

function boundariesOf(regions: readonly Region[]): Bytes[] {
  const keys = regions.flatMap(({ span }) => [span.startKey, span.endKey]);
  return keys.filter((key): key is Bytes => key !== undefined && key.length > 0);
}

function noteRepeatedIds(regions: readonly Region[], findings: FindingList): void {
  const lineOfId = new Map<string, number>();
  for (const { regionId, line } of regions) {
    const before = lineOfId.get(regionId);
    if (before !== undefined) {
      const lines = [before, line];
      const message = `region ${regionId} occurs twice (${linesToText(lines)})`;
      findings.error("duplicate", lines, message);
    }
    lineOfId.set(regionId, line);
  }
}

function noteMissing(regions: readonly Region[], findings: FindingList): void {
  const leaderless = regions.filter((region) => region.leaderStoreId === "");
  if (leaderless.length > 0) {
    const lines = leaderless.map((region) => region.line);
    findings.warning("missingOwner", lines, `regions without a leader: ${linesToText(lines)}`);
  }
  const emptyEnds = regions.filter((region) => region.hasEmptyBoundary);
  if (emptyEnds.length > 0) {
    const lines = emptyEnds.map((region) => region.line);
    const message = `empty boundaries are open ends: ${linesToText(lines)}`;
    findings.info("emptyBoundary", lines, message);
  }
}
