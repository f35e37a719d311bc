/**
 * Regions from the JSON of `pd-ctl region` or PD's HTTP API: `{"count": N, "regions": [...]}`, or
 * the regions alone, as `jq` selects them. Keys are hex.
 */

import { type Bytes, hexToBytes } from "../../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { FindingList } from "../findings.ts";
import type { Line } from "../lines.ts";
import { type Fields, isFields, jsonObjects, parseFields } from "../text/json-objects.ts";
import { checkId, type Region, regionSpan } from "./tikv-region.ts";

export function* readRegionsJson(lines: Iterable<Line>, findings: FindingList): Generator<Region> {
  let listed = 0;
  for (const { text, line, isEnvelope } of jsonObjects(lines, findings, "regions")) {
    const fields = parseFields(text);
    if (fields !== undefined && isEnvelope) {
      const { count } = fields;
      if ((typeof count === "number" || typeof count === "string") && Number(count) !== listed) {
        findings.error(
          "countMismatch",
          [],
          `the text announces ${Number(count)} regions and holds ${listed}`,
        );
      }
      listed = 0;
      continue;
    }
    listed++;
    const region = fields === undefined ? failed("not valid JSON") : readRegion(fields, line);
    if (region.ok) yield region.value;
    else findings.error("malformedLine", [line], `line ${line}: not a region: ${region.error}`);
  }
}

function readRegion(fields: Fields, line: number): Result<Region, string> {
  const regionId = readId(fields["id"]);
  if (!regionId.ok) return failed(`"id": ${regionId.error}`);
  const startKey = readKey(fields["start_key"]);
  if (!startKey.ok) return failed(`"start_key": ${startKey.error}`);
  const endKey = readKey(fields["end_key"]);
  if (!endKey.ok) return failed(`"end_key": ${endKey.error}`);
  const leader = fields["leader"] ?? {};
  if (!isFields(leader)) return failed('"leader": not an object');
  const storeId = leader["store_id"] ?? 0;
  const leaderStoreId = storeId === 0 || storeId === "0" ? ok("") : readId(storeId);
  if (!leaderStoreId.ok) return failed(`"store_id": ${leaderStoreId.error}`);
  return ok({
    regionId: regionId.value,
    ...regionSpan(startKey.value, endKey.value),
    leaderStoreId: leaderStoreId.value,
    isDisplayed: false,
    line,
  });
}

/** A missing key is refused: only an empty one is an open end. */
function readKey(value: unknown): Result<Bytes, string> {
  const bytes = typeof value === "string" ? hexToBytes(value) : undefined;
  return bytes === undefined ? failed("a key is hex digits") : ok(bytes);
}

/** Ids that JSON.parse may have rounded are refused. */
function readId(value: unknown): Result<string, string> {
  if (typeof value === "string") return checkId(value);
  if (typeof value !== "number" || !Number.isSafeInteger(value)) {
    return failed("an id is a whole number below 2^53");
  }
  return checkId(String(value));
}
