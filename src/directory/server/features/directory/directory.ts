/**
 * Lookups by key and by range id, at the level that is asked for. Everything is read in
 * one turn after the level was reached, so an answer reflects exactly one revision of its shard.
 */

import { defined } from "../../../../common/base/assert.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { fleetVersionOf } from "../../../machine/root/registry/fleet.ts";
import type { RangeSlot } from "../../../machine/shard/types.ts";
import { remainingMs } from "../../../machine/shard/leases/leases.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { addressesOf, type KeyspacePlace } from "../../groups/cluster-groups.ts";
import { answerBatch, answerLookup, type LookupSource, meansPosition } from "./lookups.ts";
import { costOfRecords } from "../../groups/read-slices.ts";
import {
  awaitTurn,
  presentKeyspace,
  reachLevel,
  readAnswer,
  readableKeyspace,
} from "../../calls/reading.ts";
import { toRangeRecord } from "../../calls/records.ts";
import { refuseUnavailable } from "../../calls/refusals.ts";
import type { Handler, Serving } from "../serving.ts";
import { lookupAcross, batchAcross } from "./spanning-reads.ts";
import { heldSpan } from "./held-span.ts";
import { openShard } from "../../calls/open-shard.ts";
import { birthOf, noSuchRange } from "../../calls/range-search.ts";
import { spanning } from "./top-level.ts";

const lookupInShard: Handler<"lookup"> = async (groups, request, context) => {
  const place = await readableKeyspace(groups, request, context, 1);
  if (!place.ok) return place;
  const source = sourceOf(groups, place.value, request);
  return source.ok ? answerLookup(source.value, request) : source;
};

export const lookup: Handler<"lookup"> = spanning("lookup", lookupAcross, lookupInShard);

const batchInShard: Handler<"lookupBatch"> = async (groups, request, context) => {
  const cost = costOfRecords(request.keys.length);
  const place = await readableKeyspace(groups, request, context, cost);
  if (!place.ok) return place;
  const source = sourceOf(groups, place.value, request);
  return source.ok ? answerBatch(source.value, request) : source;
};

export const lookupBatch: Handler<"lookupBatch"> = spanning(
  "lookupBatch",
  batchAcross,
  batchInShard,
);

function sourceOf(
  groups: Serving,
  place: KeyspacePlace,
  request: api.LookupRequest | api.LookupBatchRequest,
): Result<LookupSource<RangeSlot["record"]>, api.Refusal> {
  const { keyspaceId, shard } = place;
  // A server cut off from the root may know a keyspace only from its shard, which does not record
  // the hash function. It still answers for positions.
  const settings = groups.rootState.keyspaces.get(keyspaceId)?.settings;
  const fleetVersion = fleetVersionOf(groups.rootState);
  if (settings === undefined && !meansPosition(request, fleetVersion)) {
    const message = "this server does not know the keyspace's hash function yet; try another";
    return failed(refusal("TRANSIENT", message));
  }
  const present = presentKeyspace(place);
  if (!present.ok) return present;
  return ok({
    stamp: readAnswer(groups, shard, request.read),
    hashFunction: settings?.hashFunction,
    fleetVersion,
    ranges: present.value.ranges,
    held: heldSpan(shard.state, present.value),
    toRoute: (record) => groups.routes.to(shard.state, record),
  });
}

export const getRange: Handler<"getRange"> = async (groups, request, context) => {
  const { rangeId } = request;
  if (!/^\d{1,9}\.\d+\.\d+$/.test(rangeId)) {
    const message = `"${rangeId}" is not a range id; an id looks like 1.42.0`;
    const metadata = { range_id: rangeId };
    return failed(refusal("INVALID", message, { metadata, field: "range_id" }));
  }
  const shard = await openShard(
    groups,
    defined(request.group, "the search names a shard"),
    context,
  );
  if (!shard.ok) return shard;
  const permission = await reachLevel(shard.value, request.read, context);
  if (permission.kind !== "ready") {
    return failed(refuseUnavailable(shard.value.access, permission));
  }
  const late = await awaitTurn(groups, 1, context);
  if (late !== undefined) return failed(late);
  const { state } = shard.value;
  const slot = state.rangesById.get(request.rangeId);
  if (slot === undefined) {
    // An id names the revision that made it. Who has not come that far knows nothing of it.
    const isAhead = birthOf(rangeId) > state.revision;
    const isBehind = isAhead && request.read.kind !== "linearizable";
    if (!isBehind) return failed(noSuchRange(rangeId, state));
    return failed(refuseUnavailable(shard.value.access, { kind: "unavailable", reason: "behind" }));
  }
  return ok({
    ...readAnswer(groups, shard.value, request.read),
    range: toRangeRecord(state, slot.record),
    leaseRemainingMs: remainingMs(state, slot),
    addresses: addressesOf(state, slot.record.owner),
  });
};
