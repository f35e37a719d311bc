/**
 * Pages of one shard's ranges and their tokens, for servers and routers. The token
 * after a shard's last page has no revision, so the next shard starts at its present one.
 */

import type * as api from "../../../../common/wire/api.ts";
import { base64ToBytes, bytesToBase64 } from "../../../../common/base/base64.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { compareEndKeys } from "../../../../common/base/span.ts";
import { type Bytes, bytesEqual, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import {
  brandedUint,
  byteString,
  type Codec,
  struct,
  uint,
  decode,
  encode,
} from "../../../../common/base/codec.ts";
import type { OrderedMap } from "../../../../common/base/collections/ordered-map.ts";
import { filterFingerprint, type Watched } from "../../../fanout/filter.ts";
import type { EventHistory } from "../../../fanout/history.ts";
import { recordsAt } from "../../../fanout/records-at.ts";
import { PAGE_SIZE_DEFAULT } from "../../../../common/wire/limits.ts";
import { recordBytes } from "../../calls/records.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { costOfRecords } from "../../groups/read-slices.ts";
import { type HeldSpan, refuseForeign } from "./held-span.ts";

/** A page ends when its records weigh more: clients receive at most 4 MiB. */
export const PAGE_BYTES_MAX: number = 1024 * 1024;
/**
 * A page ends after so many ranges, whether they match or not: a filter that few match would walk
 * through a million in one piece. Some ms.
 */
const PAGE_LOOKS_MAX = 10_000;

/** A keyspace's ranges by start key, as of the history's end: a replica's, or a router's. */
export interface RangeSource<R extends Watched> {
  readonly keyspaceId: number;
  readonly ranges: Pick<
    OrderedMap<Bytes, { readonly record: R }>,
    "floor" | "floorValue" | "floorPlace" | "valueAt" | "entriesFrom"
  >;
  readonly held: HeldSpan;
  readonly history: EventHistory<R>;
}

interface RangePageToken {
  /** 0: the present one. */
  readonly revision: Revision;
  /** Of keyspace, span, node and unownedOnly: they must be the same on every page. */
  readonly query: number;
  /** The page starts with the first range at or after it. */
  readonly startKey: Bytes;
}

const rangePageToken: Codec<RangePageToken> = struct<RangePageToken>({
  revision: brandedUint<Revision>(),
  query: uint,
  startKey: byteString,
});

export function costOfPage(request: api.ListRangesRequest): number {
  const isFiltered = request.unownedOnly || request.nodeId !== undefined;
  return costOfRecords(isFiltered ? PAGE_LOOKS_MAX : pageLimit(request));
}

/** undefined: the first page is asked for. */
export function rangeTokenOf(
  request: api.ListRangesRequest,
  keyspaceId: number,
): Result<RangePageToken | undefined, api.Refusal> {
  if (request.pageToken === "") return ok(undefined);
  const token = parseRangeToken(request.pageToken);
  if (token.ok && token.value.query === queryOf(request, keyspaceId)) return token;
  return failed(badPageToken(token.ok ? "it belongs to another list" : token.error));
}

/** The key whose shard has the page. That shard checks the token. */
export function pageStart({ pageToken, span }: api.ListRangesRequest): Bytes {
  const token = pageToken === "" ? undefined : parseRangeToken(pageToken);
  return token?.ok ? token.value.startKey : span.startKey;
}

export function beginsShard(pageToken: string): boolean {
  const token = pageToken === "" ? undefined : parseRangeToken(pageToken);
  return token?.ok === true && token.value.revision === 0;
}

/** undefined: the present one, also if the rest of the list has moved here since the last page. */
export function pageRevision(
  token: RangePageToken | undefined,
  originRevision = 0,
): Revision | undefined {
  return token && token.revision > originRevision ? token.revision : undefined;
}

/** As of a revision that the history holds. */
export function pageOfRanges<R extends Watched>(
  { held, history, keyspaceId, ranges }: RangeSource<R>,
  request: api.ListRangesRequest,
  revision: Revision,
): Result<{ readonly records: readonly R[]; readonly nextPageToken: string }, api.Refusal> {
  const startKey = pageStart(request);
  const foreign = refuseForeign(held, [startKey]);
  if (foreign !== undefined) return failed(foreign);
  const present = { from: (key: Bytes): Iterable<R> => presentFrom(ranges, key) };
  const goesOn = compareEndKeys(held.span.endKey, request.span.endKey) < 0;
  const span = { startKey, endKey: (goesOn ? held : request).span.endKey };
  const past = recordsAt(present, history, { keyspaceId, span, revision });
  const { records, first, next } = takePage(past, request);
  if (request.pageToken !== "" && first && !bytesEqual(first.startKey, startKey)) {
    const message = "ranges were merged and their shard was split; start again from the first page";
    return failed(refusal("COMPACTED", message));
  }
  const isLast = next === undefined || compareEndKeys(next, request.span.endKey) >= 0;
  if (isLast) return ok({ records, nextPageToken: "" });
  const following = {
    revision: compareEndKeys(next, held.span.endKey) < 0 ? revision : (0 as Revision),
    query: queryOf(request, keyspaceId),
    startKey: next,
  };
  return ok({ records, nextPageToken: bytesToBase64(encode(rangePageToken, following)) });
}

function queryOf({ nodeId, span, unownedOnly }: api.ListRangesRequest, keyspaceId: number): number {
  return filterFingerprint({ keyspaceId, span, nodeId }) * 2 + (unownedOnly ? 1 : 0);
}

export function pageLimit({ pageSize }: Pick<api.PageRequest, "pageSize">): number {
  return pageSize === 0 ? PAGE_SIZE_DEFAULT : pageSize;
}

export function badPageToken(problem: string): api.Refusal {
  const message = `page_token: ${problem}; start again from the first page`;
  return refusal("INVALID", message, { field: "page_token" });
}

function parseRangeToken(token: string): Result<RangePageToken, string> {
  const bytes = base64ToBytes(token);
  return bytes === undefined ? failed("it is not base64") : decode(rangePageToken, bytes);
}

/** Records that match, until the page ends. `first` and `next` bound all that were looked at. */
function takePage<R extends Watched>(
  records: Iterable<R>,
  request: api.ListRangesRequest,
): {
  readonly records: readonly R[];
  readonly first: R | undefined;
  readonly next: Bytes | undefined;
} {
  const limit = pageLimit(request);
  const page: R[] = [];
  let bytes = 0;
  let looks = 0;
  let first: R | undefined;
  let next: Bytes | undefined;
  for (const record of records) {
    first ??= record;
    next = record.endKey;
    if (looks++ === PAGE_LOOKS_MAX) return { records: page, first, next: record.startKey };
    if (request.unownedOnly && record.owner !== undefined) continue;
    if (request.nodeId !== undefined && record.owner?.nodeId !== request.nodeId) continue;
    bytes += recordBytes(record);
    if (page.length === limit || (page.length > 0 && bytes > PAGE_BYTES_MAX)) {
      return { records: page, first, next: record.startKey };
    }
    page.push(record);
  }
  return { records: page, first, next };
}

function* presentFrom<R extends Watched>(
  ranges: RangeSource<R>["ranges"],
  startKey: Bytes,
): Generator<R> {
  const first = ranges.floor(startKey);
  const from = first?.[0] ?? EMPTY_BYTES;
  for (const [, slot] of ranges.entriesFrom(from)) yield slot.record;
}
