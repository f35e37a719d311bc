/**
 * ReportLoad and GetLoad. Both are answered from the memory of the shard's leader.
 * A follower says that it is not the leader, and its header names the leader.
 */

import { thinOut } from "../../../../common/base/collections/thin-out.ts";
import { LOAD_TUNING } from "../../../balancer/view/load/picture.ts";
import { type KeySample, namedHotKeys } from "../../../balancer/observe/load/key-samples.ts";
import { LOAD_WINDOW_MS } from "../../../balancer/observe/load/loads.ts";
import { tenantLoads } from "../../../balancer/observe/load/tenants.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { bytesEqual, EMPTY_BYTES, utf8ToBytes } from "../../../../common/base/bytes.ts";
import { largest } from "../../../../common/base/collections/largest.ts";
import { headroomFor } from "../../../../common/base/headroom.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import {
  AMOUNT_MAX,
  isAmount,
  KEY_DIGEST_PREFIX,
  REPORT_KEYS_MAX,
  REQUESTS_PER_SECOND_MAX,
  RESOURCES,
  type Usage,
} from "../../../../common/base/usage.ts";
import {
  betweenTenants,
  hasTenants,
  isWithinTenant,
} from "../../../../common/keys/composite/tenants.ts";
import { spansEqual } from "../../../../common/base/span.ts";
import { isHashed } from "../../../../common/keys/position.ts";
import { balancingOf } from "../../../machine/root/balancing.ts";
import type { RootState } from "../../../machine/root/state.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { findPart } from "../../calls/find-keyspace.ts";
import { headerOf, shardOf } from "../../groups/cluster-groups.ts";
import { costOfRecords, SLICE_COST } from "../../groups/read-slices.ts";
import { dataBurdens } from "../../../health/findings/headroom/burdens.ts";
import type { Report } from "../../../balancer/observe/load/report.ts";
import type { Handler, Serving } from "../serving.ts";
import { sumByKey, sumByRange } from "./replica-ranges.ts";
import { busyNodes, loadsOf, shardLoads } from "./shard-loads.ts";

const ELAPSED_MS_MIN = 1_000;
const SHOWN_BY_DEFAULT = 20;
/** Hot keys and tenants are looked for in this many of the busiest ranges. */
const ANALYZED_RANGES = 200;
const DIGEST_PREFIX = utf8ToBytes(KEY_DIGEST_PREFIX);

export const reportLoad: Handler<"reportLoad"> = (groups, report) => takeLoad(groups, report);

export async function takeLoad(
  groups: Serving,
  report: api.ReportLoadRequest & Pick<Report, "isOnHeartbeat">,
): ReturnType<Handler<"reportLoad">> {
  const { group, owner, sequence } = report;
  const found = shardOf(groups, group);
  if (!found.ok) return found;
  const shard = found.value;
  const loads = shardLoads(groups, shard);
  const flaw = flawOf(report);
  if (flaw !== undefined) {
    loads.rejectedCount++;
    return failed(refusal("INVALID", `load report rejected: ${flaw}`));
  }
  const isLeader = shard.access.leaderServerId === groups.self;
  const newest = loads.newest.get(owner.nodeId);
  const isRepeat = newest?.owner.incarnation === owner.incarnation && sequence <= newest.sequence;
  const hasSession = shard.state.sessions.get(owner.nodeId)?.incarnation === owner.incarnation;
  // Every report is kept for a window, so their rate bounds the memory that a node can take.
  const atMs = groups.clock.nowMs();
  const isTooSoon = newest !== undefined && atMs - newest.atMs < ELAPSED_MS_MIN;
  if (isLeader && hasSession && !isRepeat && !isTooSoon) {
    if (newest === undefined) thinOut(loads.newest, (id) => !shard.state.sessions.has(id));
    loads.newest.set(owner.nodeId, { owner, sequence, atMs });
    loads.windows.add(owner.nodeId, report);
    loads.replicaRanges.add(shard.state, report, atMs);
    const demand = (): number =>
      busyNodes(groups, shard).reduce((sum, node) => sum + node.requestsPerSecond, 0);
    if (loads.windows.isWarm()) loads.trend.observe(groups.clock.nowMs(), demand);
  }
  const rangesWanted = isLeader ? loads.windows.rangesWanted(owner.nodeId) : undefined;
  const middlesWanted = isLeader ? oversized(groups.rootState, shard.state, report) : undefined;
  return ok({ header: headerOf(groups, group), isLeader, rangesWanted, middlesWanted });
}

/** The largest ranges that should be split by size, and whose middle the report lacks. */
function oversized(
  root: RootState,
  shard: ShardState,
  { ranges }: api.ReportLoadRequest,
): string[] | undefined {
  const lacking = ranges.filter(({ findsMiddle, middleKey, rangeId, usage }) => {
    if (findsMiddle !== true || middleKey !== undefined) return false;
    const record = shard.rangesById.get(rangeId)?.record;
    if (record === undefined) return false;
    const { balanceBy, splitBytes } = balancingOf(root, record.keyspaceId);
    if (balanceBy !== "load" || splitBytes === 0 || usage.storedBytes <= splitBytes) return false;
    return !isWithinTenant(root.keyspaces.get(record.keyspaceId) ?? {}, record);
  });
  const wanted = largest(lacking, LOAD_TUNING.splitsMax, ({ usage }) => usage.storedBytes);
  return wanted.length === 0 ? undefined : wanted.map(({ rangeId }) => rangeId);
}

function flawOf(report: api.ReportLoadRequest): string | undefined {
  const { elapsedMs, maxRequestsPerSecond, nodeRequests, ranges } = report;
  if (!(elapsedMs >= ELAPSED_MS_MIN && elapsedMs <= LOAD_WINDOW_MS)) {
    return `elapsed_ms must be ${ELAPSED_MS_MIN} to ${LOAD_WINDOW_MS}`;
  }
  const rates = [maxRequestsPerSecond, (1_000 * nodeRequests) / elapsedMs];
  if (!rates.every((rate) => rate >= 0 && rate <= REQUESTS_PER_SECOND_MAX)) {
    return "a node's requests per second must be 0 to 10^9";
  }
  const rangeFlaw = flawOfRanges(ranges) ?? flawOfRanges(report.replicaRanges ?? []);
  if (rangeFlaw !== undefined) return rangeFlaw;
  let requests = ranges.reduce((sum, { usage }) => sum + usage.requests, 0);
  for (const { keyspace, replicaReads, usage } of report.rests ?? []) {
    const bad = RESOURCES.find((resource) => !isAmount(usage[resource]));
    if (bad !== undefined) return `${bad} of keyspace ${keyspace} must be 0 to 10^15`;
    const isPart = (one: keyof Usage): boolean =>
      replicaReads === undefined || (replicaReads[one] >= 0 && replicaReads[one] <= usage[one]);
    if (!RESOURCES.every(isPart))
      return `the usage of keyspace ${keyspace} must include its replica_reads`;
    requests += usage.requests;
  }
  return requests > nodeRequests
    ? "node_requests must include the requests of all its ranges"
    : undefined;
}

function flawOfRanges(ranges: api.ReportLoadRequest["ranges"]): string | undefined {
  let keyCount = 0;
  for (const { keys, names = keys, rangeId, usage } of ranges) {
    if (names.length !== keys.length)
      return `range ${rangeId} must have a name for each key, or none`;
    const bad = RESOURCES.find((resource) => !isAmount(usage[resource]));
    if (bad !== undefined) return `${bad} of range ${rangeId} must be 0 to 10^15`;
    keyCount += keys.length;
  }
  return keyCount > REPORT_KEYS_MAX ? `send at most ${REPORT_KEYS_MAX} keys` : undefined;
}

export const getLoad: Handler<"getLoad"> = async (groups, request, context) => {
  const { group, keyspace, limit, tenantFields, tenantSeparator = [] } = request;
  await groups.readSlices.turn(SLICE_COST);
  const place = await findPart(groups, { keyspace, group }, context);
  if (!place.ok) return place;
  const { keyspaceId, shard } = place.value;
  const loads = loadsOf(groups, shard);
  const [accounts, nowMs] = [loads.accountsOf(keyspaceId), groups.clock.nowMs()];
  const tracked = [
    ...accounts.flatMap(({ windows }) => [...windows]),
    ...shardLoads(groups, shard).replicaRanges.windowsOf(shard.state, keyspaceId),
  ];
  const busiest = largest(tracked, ANALYZED_RANGES, ({ mean }) => mean[0] ?? 0).flatMap(
    (window) => {
      const record = shard.state.rangesById.get(window.rangeId)?.record;
      const rates = record && spansEqual(window.span, record) && window.rates(nowMs);
      return record && rates ? [{ window, record, rates, requests: rates.requests }] : [];
    },
  );
  busiest.sort((a, b) => b.requests - a.requests);
  const stored = groups.rootState.keyspaces.get(keyspaceId);
  const hasNames = isHashed(stored?.settings.hashFunction);
  const ranges: api.BusyRange[] = [];
  const keys: api.BusyKey[] = [];
  for (const { rates, record, requests, window } of busiest) {
    await groups.readSlices.turn(costOfRecords(window.unanalyzedCount));
    const { hotKeys, isAppendOnly, splitKey: middle } = window.keyFacts();
    const [splitKey] = betweenTenants(stored ?? {}, record, middle ? [middle] : []);
    const facts = { isAppendOnly, splitKey, isFull: window.isFull(nowMs) };
    const { rangeId } = record;
    const nodeId = record.owner?.nodeId ?? "";
    const span = { startKey: record.startKey, endKey: record.endKey };
    ranges.push({ ...facts, rangeId, nodeId, span, rates: rounded(rates) });
    // In a range keyspace, only the keys that may be secrets have names.
    const isNamed = hasNames || window.hasNames;
    const samples = isNamed && hotKeys.length > 0 ? window.samples() : undefined;
    if (samples !== undefined) await groups.readSlices.turn(costOfRecords(samples.length));
    for (const { key, name, share } of samples ? namedHotKeys(samples) : hotKeys) {
      keys.push({ key, name, rangeId, nodeId, requestsPerSecond: share * requests });
    }
  }
  const shown = limit === 0 ? SHOWN_BY_DEFAULT : limit;
  const asked = { tenantFields, tenantSeparator: String.fromCharCode(...tenantSeparator) };
  const sampled = hasTenants(asked) ? busiest : [];
  const tenants = tenantLoads(
    sampled.map((one) => ({ ...one, samples: named(one.window.samples(), hasNames) })),
    asked,
  );
  const growth = shardLoads(groups, shard).trend.growth();
  return ok({
    header: headerOf(groups, shard.access.group),
    isLeader: shard.access.leaderServerId === groups.self,
    isWarm: loads.isWarm(),
    requestsPerSecond: Math.round(accounts.reduce((sum, { sums }) => sum + (sums.mean[0] ?? 0), 0)),
    ranges: sumByRange(ranges).slice(0, shown),
    keys: hottest(sumByKey(keys), shown),
    tenants: hottest(tenants, shown),
    forecastPercent: growth === undefined ? undefined : Math.round(100 * growth),
    nodes: busyNodes(groups, shard, keyspace),
    diskUsed: diskUsed(groups.views.get(shard.access.group)?.(), keyspace),
  });
};

function diskUsed(source: ViewSource | undefined, keyspace: string): api.GetLoadAnswer["diskUsed"] {
  const burden =
    source && dataBurdens(source).find(({ pool }) => pool.keyspaces.includes(keyspace));
  if (burden === undefined) return undefined;
  const { nodeLost, now, zoneLost } = headroomFor(burden, burden.carriers);
  const percent = (share: number): number | undefined =>
    share === Infinity ? undefined : Math.min(AMOUNT_MAX, Math.round(100 * share));
  return {
    nowPercent: percent(now),
    nodeLostPercent: percent(nodeLost),
    zoneLostPercent: percent(zoneLost),
  };
}

/** Neither a position nor a digest says anything about its key's prefix, so it has no tenant. */
function named(samples: readonly KeySample[], hasNames: boolean): readonly KeySample[] {
  return samples.map(({ key, name = EMPTY_BYTES, weight }) => {
    const isDigest = bytesEqual(name.subarray(0, DIGEST_PREFIX.length), DIGEST_PREFIX);
    if (isDigest) return { key: EMPTY_BYTES, weight };
    return { key: hasNames ? name : key, weight };
  });
}

function rounded(rates: Usage): Usage {
  const whole = { ...rates };
  for (const resource of RESOURCES) whole[resource] = Math.round(rates[resource]);
  return whole;
}

function hottest<T extends { readonly requestsPerSecond: number }>(
  all: readonly T[],
  count: number,
): T[] {
  return all
    .toSorted((a, b) => b.requestsPerSecond - a.requestsPerSecond)
    .slice(0, count)
    .map((one) => ({ ...one, requestsPerSecond: Math.round(one.requestsPerSecond) }));
}
