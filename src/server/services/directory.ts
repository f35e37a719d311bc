/**
 * The Directory service: look-ups at the level that is asked for, and lists. Everything is read in
 * one turn after the level was reached, so an answer reflects exactly one revision of its shard.
 */

import { defined } from "../../base/assert.ts";
import { type Bytes, compareBytes } from "../../base/bytes.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { RangeSlot } from "../../machine/shard/types.ts";
import { remainingMs } from "../../machine/shard/leases.ts";
import type * as api from "../../wire/api.ts";
import type { CallContext, DirectoryService } from "../../wire/api-services.ts";
import { ANSWER_BYTES_MAX } from "../../wire/limits.ts";
import { refusal } from "../../wire/refusal.ts";
import {
  addressesOf,
  type ClusterGroups,
  countdown,
  type ShardGroup,
  shardOf,
} from "./cluster-groups.ts";
import { listNodes, listRanges } from "./lists.ts";
import { costOfRecords } from "./read-slices.ts";
import { awaitTurn, presentKeyspace, reachLevel, readAnswer, readableKeyspace } from "./reading.ts";
import { recordBytes, Routes, toRangeRecord } from "./records.ts";
import { refuseUnavailable } from "./refusals.ts";

/** Routes of one batch, about: long boundaries and addresses must not outgrow an answer. */
const ROUTES_BYTES_MAX: number = ANSWER_BYTES_MAX / 2;

export function directoryService(
  groups: ClusterGroups,
  watch: DirectoryService["watch"],
): DirectoryService {
  const timed = (context: CallContext): CallContext => countdown(groups, context);
  const routes = new Routes();
  return {
    lookup: (request, context) => lookup(groups, routes, request, timed(context)),
    lookupBatch: (request, context) => lookupBatch(groups, routes, request, timed(context)),
    getRange: (request, context) => getRange(groups, request, timed(context)),
    listRanges: (request, context) => listRanges(groups, request, timed(context)),
    listNodes: (request, context) => listNodes(groups, request, timed(context)),
    watch,
  };
}

async function lookup(
  groups: ClusterGroups,
  routes: Routes,
  request: api.LookupRequest,
  context: CallContext,
): Promise<Result<api.LookupAnswer, api.Refusal>> {
  const place = await readableKeyspace(groups, request, context, 1);
  if (!place.ok) return place;
  const { shard } = place.value;
  const { record } = rangeOfKey(presentKeyspace(place.value), request.key);
  return ok({
    ...readAnswer(groups, shard, request.read),
    route: routes.to(shard.state, record),
  });
}

async function lookupBatch(
  groups: ClusterGroups,
  known: Routes,
  request: api.LookupBatchRequest,
  context: CallContext,
): Promise<Result<api.LookupBatchAnswer, api.Refusal>> {
  const cost = costOfRecords(request.keys.length);
  const place = await readableKeyspace(groups, request, context, cost);
  if (!place.ok) return place;
  const { shard } = place.value;
  const present = presentKeyspace(place.value);
  const ofKey = request.keys.map((key) => rangeOfKey(present, key).record);
  const answer = readAnswer(groups, shard, request.read);
  return batchAnswer(answer, ofKey, (record) => known.to(shard.state, record));
}

/** From the record of each key: the distinct routes in key order, unless they are too large. */
export function batchAnswer<R extends { readonly startKey: Bytes }>(
  answer: api.ReadAnswer,
  ofKey: readonly R[],
  toRoute: (record: R) => api.Route,
): Result<api.LookupBatchAnswer, api.Refusal> {
  const distinct = [...new Set(ofKey)].toSorted((a, b) => compareBytes(a.startKey, b.startKey));
  const positions = new Map(distinct.map((record, at) => [record, at]));
  const routes = distinct.map(toRoute);
  const bytes = routes.reduce((sum, route) => sum + routeBytes(route), 0);
  if (bytes > ROUTES_BYTES_MAX) {
    const message = `the routes of these keys have ${bytes} bytes; ask for fewer keys at once`;
    const metadata = { bytes: String(bytes) };
    return failed(refusal("INVALID", message, { metadata, field: "keys" }));
  }
  return ok({
    ...answer,
    routes,
    routeOfKey: ofKey.map((record) => defined(positions.get(record), "each record is listed")),
  });
}

async function getRange(
  groups: ClusterGroups,
  request: api.GetRangeRequest,
  context: CallContext,
): Promise<Result<api.GetRangeAnswer, api.Refusal>> {
  const shard = shardOfRange(groups, request.rangeId);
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
    const isAhead = Number(request.rangeId.split(".")[1]) > state.revision;
    const isBehind = isAhead && request.read.kind !== "linearizable";
    if (!isBehind) return failed(noSuchRange(request.rangeId));
    return failed(refuseUnavailable(shard.value.access, { kind: "unavailable", reason: "behind" }));
  }
  return ok({
    ...readAnswer(groups, shard.value, request.read),
    range: toRangeRecord(state, slot.record),
    leaseRemainingMs: remainingMs(state, slot),
    addresses: addressesOf(state, slot.record.owner),
  });
}

function routeBytes({ descriptor, addresses }: api.Route): number {
  return addresses.reduce((sum, address) => sum + address.length, recordBytes(descriptor.span));
}

function rangeOfKey(keyspace: Keyspace, key: Bytes): RangeSlot {
  const [, slot] = defined(keyspace.ranges.floor(key), "ranges tile the keyspace");
  return slot;
}

/** A range id begins with the group that made it. */
function shardOfRange(groups: ClusterGroups, rangeId: string): Result<ShardGroup, api.Refusal> {
  const match = /^(\d{1,9})\.\d+\.\d+$/.exec(rangeId);
  if (match === null) {
    const message = `"${rangeId}" is no range id; one looks like 1.42.0`;
    const metadata = { range_id: rangeId };
    return failed(refusal("INVALID", message, { metadata, field: "range_id" }));
  }
  const shard = shardOf(groups, Number(match[1]) as ShardGroup["access"]["group"]);
  return shard.ok ? shard : failed(noSuchRange(rangeId));
}

function noSuchRange(rangeId: string): api.Refusal {
  const message = `there is no range ${rangeId}; it may have been retired, list the ranges again`;
  return refusal("NOT_FOUND", message, { metadata: { range_id: rangeId }, field: "range_id" });
}
