/**
 * Lists in pages. All pages of a shard's ranges reflect the revision of the first one: what changed
 * since is undone from the recent changes, and COMPACTED says that they no longer reach back.
 */

import { base64ToBytes, bytesToBase64 } from "../../../../common/base/base64.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import { decode, encode, text } from "../../../../common/base/codec.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { reportedFleetVersion } from "../../../machine/root/registry/fleet.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import type { NodeRecord } from "../../../machine/root/types.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { costOfRecords } from "../../groups/read-slices.ts";
import { awaitTurn, presentKeyspace, readableKeyspace, readAnswer } from "../../calls/reading.ts";
import { fromLabels, shardHeader, toRangeRecord } from "../../calls/records.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refuseUnavailable } from "../../calls/refusals.ts";
import type { Handler } from "../serving.ts";
import {
  badPageToken,
  costOfPage,
  PAGE_BYTES_MAX,
  pageLimit,
  pageOfRanges,
  pageRevision,
  rangeTokenOf,
  pageStart,
} from "./range-pages.ts";
import { listAcross } from "./spanning-reads.ts";
import { heldSpan, refuseForeign } from "./held-span.ts";
import { type SessionFacts, withSessions } from "../nodes/node-sessions.ts";
import { spanning } from "./top-level.ts";

/** What a storage node takes beside its addresses and labels, about. */
const NODE_OVERHEAD_BYTES = 200;

const listShard: Handler<"listRanges"> = async (groups, request, context) => {
  const place = await readableKeyspace(groups, request, context, costOfPage(request));
  if (!place.ok) return place;
  const { keyspaceId, shard } = place.value;
  const parsed = rangeTokenOf(request, keyspaceId);
  if (!parsed.ok) return parsed;
  const pinned = pageRevision(parsed.value, shard.state.origin?.revision);
  if (pinned !== undefined) {
    // All that has changed since the first page is undone for this one.
    const undone = costOfRecords(shard.history.looksAfter(pinned));
    const late = await awaitTurn(groups, undone, context);
    if (late !== undefined) return failed(late);
  }
  const present = presentKeyspace(place.value);
  if (!present.ok) return present;
  const held = heldSpan(shard.state, present.value);
  // Before the revision is judged: it may be that of the shard that has the page.
  const foreign = refuseForeign(held, [pageStart(request)]);
  if (foreign !== undefined) return failed(foreign);
  const revision = pinned ?? shard.state.revision;
  if (revision > shard.state.revision) {
    return failed(refuseUnavailable(shard.access, { kind: "unavailable", reason: "behind" }));
  }
  if (revision < shard.history.floor) return failed(compacted(revision, shard.history.floor));
  const source = { keyspaceId, held, ranges: present.value.ranges, history: shard.history };
  const page = pageOfRanges(source, request, revision);
  if (!page.ok) return page;
  const { records, nextPageToken } = page.value;
  return ok({
    ...readAnswer(groups, shard, request.read),
    header: shardHeader(groups, shard, revision),
    ranges: records.map((record) => toRangeRecord(shard.state, record)),
    nextPageToken,
  });
};

export const listRanges: Handler<"listRanges"> = spanning("listRanges", listAcross, listShard);

/** Storage nodes in the order of their ids, with what the shards know of their sessions. */
export const listNodes: Handler<"listNodes"> = async (groups, request, context) => {
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  const limit = pageLimit(request);
  let looks = limit;
  for (const { state } of groups.shards.values()) looks += state.untrusted.size;
  const late = await awaitTurn(groups, costOfRecords(looks), context);
  if (late !== undefined) return failed(late);
  const after = parseNameToken(request.pageToken);
  if (!after.ok) return failed(badPageToken(after.error));
  const nodes: Omit<api.NodeRecord, keyof SessionFacts>[] = [];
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
      fleetVersion: reportedFleetVersion(groups.rootState, nodeId),
    };
    nodes.push({ ...facts, ...profile });
  }
  const header = headerOf(groups, groups.root.group);
  const whole = await withSessions(groups, nodes, request, context);
  return whole.ok ? ok({ header, ...whole.value, nextPageToken }) : whole;
};

/** What a storage node takes in a page, about. */
function nodeBytes({ addresses, labels }: NodeRecord): number {
  let bytes = NODE_OVERHEAD_BYTES;
  for (const address of addresses) bytes += address.length + 4;
  for (const { name, value } of labels) bytes += name.length + value.length + 8;
  return bytes;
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

function compacted(revision: Revision, oldest: Revision): api.Refusal {
  const message =
    `revision ${revision} is no longer kept, the oldest is ${oldest};` +
    " start again from the first page";
  const metadata = { revision: String(revision), oldest: String(oldest) };
  return refusal("COMPACTED", message, { metadata });
}
