/**
 * Lists in pages. All pages of a list of ranges reflect the revision of the first one: what changed
 * since is undone from the recent changes, and COMPACTED says that they no longer reach back.
 */

import { type Bytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { base64ToBytes, bytesToBase64 } from "../../../base/base64.ts";
import type { Revision } from "../../../base/brands.ts";
import {
  brandedUint,
  byteString,
  type Codec,
  decode,
  encode,
  struct,
  text,
  uint,
} from "../../../base/codec.ts";
import type { OrderedMap } from "../../../base/ordered-map.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import { filterFingerprint, type Watched } from "../../../fanout/filter.ts";
import type { EventHistory } from "../../../fanout/history.ts";
import { recordsAt } from "../../../fanout/records-at.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import type { NodeRecord } from "../../../machine/root/types.ts";
import { sessionRemainingMs } from "../../../machine/shard/sessions/renewals.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { countUntrusted } from "../../../machine/shard/grants/untrusted-marks.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { PAGE_SIZE_DEFAULT } from "../../../wire/limits.ts";
import { refusal } from "../../../wire/refusal.ts";
import { type ClusterGroups, headerOf, readAllGroups } from "../common/cluster-groups.ts";
import { costOfRecords } from "../common/read-slices.ts";
import { awaitTurn, presentKeyspace, readableKeyspace, readAnswer } from "../common/reading.ts";
import { fromLabels, recordBytes, shardHeader, toRangeRecord } from "../common/records.ts";
import type * as api from "../../../wire/api.ts";
import { refuseUnavailable } from "../common/refusals.ts";
import type { Serving } from "../common/serving.ts";

/** A page ends when its records weigh more: clients receive at most 4 MiB. */
const PAGE_BYTES_MAX = 1024 * 1024;
/**
 * A page ends after so many ranges, whether they match or not: a filter that few match would walk
 * through a million in one piece. Some ms.
 */
const PAGE_LOOKS_MAX = 10_000;
/** What a storage node takes beside its addresses and labels, about. */
const NODE_OVERHEAD_BYTES = 200;

/** A keyspace's ranges by start key, as of the history's end: a replica's, or a router's. */
export interface RangeSource<R> {
  readonly keyspaceId: number;
  readonly ranges: Pick<
    OrderedMap<Bytes, { readonly record: R }>,
    "floor" | "floorValue" | "entriesFrom"
  >;
  readonly history: EventHistory<R>;
}

interface RangePageToken {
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

export async function listRanges(
  groups: ClusterGroups,
  request: api.ListRangesRequest,
  context: CallContext,
): Promise<Result<api.ListRangesAnswer, api.Refusal>> {
  const place = await readableKeyspace(groups, request, context, costOfPage(request));
  if (!place.ok) return place;
  const { keyspaceId, shard } = place.value;
  const parsed = rangeTokenOf(request, keyspaceId);
  if (!parsed.ok) return parsed;
  const token = parsed.value;
  if (token !== undefined) {
    // All that has changed since the first page is undone for this one.
    const undone = costOfRecords(shard.history.looksAfter(token.revision));
    const late = await awaitTurn(groups, undone, context);
    if (late !== undefined) return failed(late);
  }
  const revision = token?.revision ?? shard.state.revision;
  if (revision > shard.state.revision) {
    return failed(refuseUnavailable(shard.access, { kind: "unavailable", reason: "behind" }));
  }
  if (revision < shard.history.floor) return failed(compacted(revision, shard.history.floor));
  const present = presentKeyspace(place.value);
  if (!present.ok) return present;
  const source = { keyspaceId, ranges: present.value.ranges, history: shard.history };
  const { records, nextPageToken } = pageOfRanges(source, request, token);
  return ok({
    ...readAnswer(groups, shard, request.read),
    header: shardHeader(groups, shard, revision),
    ranges: records.map((record) => toRangeRecord(shard.state, record)),
    nextPageToken,
  });
}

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

/** As of the token's revision, which the history must hold; without a token, as of its end. */
export function pageOfRanges<R extends Watched>(
  { history, keyspaceId, ranges }: RangeSource<R>,
  request: api.ListRangesRequest,
  token: RangePageToken | undefined,
): { readonly records: readonly R[]; readonly nextPageToken: string } {
  const { revision } = token ?? history;
  const present = { from: (key: Bytes): Iterable<R> => presentFrom(ranges, key) };
  const span = { ...request.span, startKey: (token ?? request.span).startKey };
  const past = recordsAt(present, history, { keyspaceId, span, revision });
  const { records, next } = takePage(past, request);
  if (next === undefined) return { records, nextPageToken: "" };
  const following = { revision, query: queryOf(request, keyspaceId), startKey: next };
  return { records, nextPageToken: bytesToBase64(encode(rangePageToken, following)) };
}

function queryOf({ nodeId, span, unownedOnly }: api.ListRangesRequest, keyspaceId: number): number {
  return filterFingerprint({ keyspaceId, span, nodeId }) * 2 + (unownedOnly ? 1 : 0);
}

/** Storage nodes in the order of their ids, with what the shards know of their sessions. */
export async function listNodes(
  groups: Serving,
  request: api.PageRequest,
  context: CallContext,
): Promise<Result<api.ListNodesAnswer, api.Refusal>> {
  const unread = await readAllGroups(groups, context);
  if (unread !== undefined) return failed(unread);
  const limit = pageLimit(request);
  let looks = limit;
  for (const { state } of groups.shards.values()) looks += state.untrusted.size;
  const late = await awaitTurn(groups, costOfRecords(looks), context);
  if (late !== undefined) return failed(late);
  const after = parseNameToken(request.pageToken);
  if (!after.ok) return failed(badPageToken(after.error));
  const shards = [...groups.views.values()].map((read) => {
    const { logTimeMs, shard: state } = read();
    return {
      state,
      idleMs: Math.floor(logTimeMs - state.timeMs),
      untrusted: countUntrusted(state),
    };
  });
  const nodes: api.NodeRecord[] = [];
  let nextPageToken = "";
  let bytes = 0;
  for (const [nodeId, node] of groups.rootState.nodes.entriesFrom(after.value, "exclusive")) {
    const previous = nodes.at(-1);
    const { isDrained, isLeaving, keyspaces } = nodeProfile(groups.rootState, nodeId);
    bytes += nodeBytes(node) + keyspaces.join().length;
    if (previous !== undefined && (nodes.length === limit || bytes > PAGE_BYTES_MAX)) {
      nextPageToken = nameToken(previous.nodeId);
      break;
    }
    const { incarnation, addresses, zone, capacity } = node;
    const labels = fromLabels(node.labels);
    const facts = { nodeId, incarnation, addresses, zone, labels, capacity };
    const profile = {
      keyspaces: keyspaces.length === 0 ? undefined : keyspaces,
      draining: isDrained || isLeaving || undefined,
    };
    nodes.push({ ...facts, ...profile, ...sessionFacts(shards, nodeId, incarnation) });
  }
  return ok({ header: headerOf(groups, groups.root.group), nodes, nextPageToken });
}

export function pageLimit({ pageSize }: Pick<api.PageRequest, "pageSize">): number {
  return pageSize === 0 ? PAGE_SIZE_DEFAULT : pageSize;
}

/** What a storage node takes in a page, about. */
function nodeBytes({ addresses, labels }: NodeRecord): number {
  let bytes = NODE_OVERHEAD_BYTES;
  for (const address of addresses) bytes += address.length + 4;
  for (const { name, value } of labels) bytes += name.length + value.length + 8;
  return bytes;
}

function sessionFacts(
  shards: readonly {
    readonly state: ShardState;
    readonly idleMs: number;
    readonly untrusted: Map<string, number>;
  }[],
  nodeId: string,
  incarnation: number,
): Omit<api.NodeRecord, keyof NodeRecord> {
  let sessionOpen = false;
  let rangesOwned = 0;
  let remaining = 0;
  let rangesUntrusted = 0;
  for (const { idleMs, state, untrusted } of shards) {
    rangesUntrusted += untrusted.get(nodeId) ?? 0;
    const session = state.sessions.get(nodeId);
    if (session === undefined) continue;
    for (const held of session.held.values()) rangesOwned += held.size;
    if (session.incarnation === incarnation) sessionOpen = true;
    remaining = Math.max(remaining, sessionRemainingMs(state, session) - idleMs);
  }
  return { sessionOpen, rangesOwned, sessionRemainingMs: remaining, rangesUntrusted };
}

/** The token of the page that starts after this name. */
export function nameToken(name: string): string {
  return bytesToBase64(encode(text, name));
}

/** The name after which the page starts; the empty one for the first page. */
export function parseNameToken(token: string): Result<string, string> {
  if (token === "") return ok("");
  const bytes = base64ToBytes(token);
  return bytes === undefined ? failed("it is not base64") : decode(text, bytes);
}

export function badPageToken(problem: string): api.Refusal {
  const message = `page_token: ${problem}; start again from the first page`;
  return refusal("INVALID", message, { field: "page_token" });
}

function compacted(revision: Revision, oldest: Revision): api.Refusal {
  const message =
    `revision ${revision} is no longer kept, the oldest is ${oldest};` +
    " start again from the first page";
  const metadata = { revision: String(revision), oldest: String(oldest) };
  return refusal("COMPACTED", message, { metadata });
}

function parseRangeToken(token: string): Result<RangePageToken, string> {
  const bytes = base64ToBytes(token);
  return bytes === undefined ? failed("it is not base64") : decode(rangePageToken, bytes);
}

/** Records that match, until the page ends; `next` is where the following one starts. */
function takePage<R extends Watched>(
  records: Iterable<R>,
  request: api.ListRangesRequest,
): { readonly records: readonly R[]; readonly next: Bytes | undefined } {
  const limit = pageLimit(request);
  const page: R[] = [];
  let bytes = 0;
  let looks = 0;
  for (const record of records) {
    if (looks++ === PAGE_LOOKS_MAX) return { records: page, next: record.startKey };
    if (request.unownedOnly && record.owner !== undefined) continue;
    if (request.nodeId !== undefined && record.owner?.nodeId !== request.nodeId) continue;
    bytes += recordBytes(record);
    if (page.length === limit || (page.length > 0 && bytes > PAGE_BYTES_MAX)) {
      return { records: page, next: record.startKey };
    }
    page.push(record);
  }
  return { records: page, next: undefined };
}

function* presentFrom<R>(ranges: RangeSource<R>["ranges"], startKey: Bytes): Generator<R> {
  const first = ranges.floor(startKey);
  const from = first?.[0] ?? EMPTY_BYTES;
  for (const [, slot] of ranges.entriesFrom(from)) yield slot.record;
}
