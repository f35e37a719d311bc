/**
 * A node's load report, divided by keyspace into the ranges to track and the sum over all ranges.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import { largest } from "../../../../common/base/collections/largest.ts";
import type { Span } from "../../../../common/base/span.ts";
import {
  FLOWS,
  largestShare,
  REPORT_RANGES_MAX,
  type Usage,
} from "../../../../common/base/usage.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { plus, usageOf, type Vector, vectorOf, ZERO } from "./loads.ts";

interface Listed {
  readonly rangeId: string;
  readonly usage: Usage;
  readonly keys: readonly Bytes[];
  readonly names?: readonly Bytes[] | undefined;
  readonly findsMiddle?: boolean | undefined;
  readonly middleKey?: Bytes | undefined;
}

interface Rest {
  readonly keyspace: string;
  readonly usage: Usage;
  /** The part of `usage` that is for reads which any copy may answer. No range takes it along. */
  readonly replicaReads?: Usage | undefined;
}

export interface Report {
  readonly elapsedMs: number;
  readonly nodeRequests: number;
  readonly maxRequestsPerSecond: number;
  readonly ranges: readonly Listed[];
  readonly rests?: readonly Rest[] | undefined;
  readonly measuresBytes?: boolean | undefined;
  /** A server has made the report for a node on Heartbeat. */
  readonly isOnHeartbeat?: boolean | undefined;
}

export interface Part {
  readonly hottest: readonly (Listed & { readonly span: Span })[];
  readonly total: Vector;
  /** The estimated use of a range that has only just missed being among the hottest. */
  readonly unlisted: Vector;
  /** The ranges that are not among the hottest, and their load together, with flows per second. */
  readonly rest: { readonly count: number; readonly load: Vector };
}

/** Returns the parts by keyspace id. Ranges that the node has lost since it counted are ignored. */
export function partsOf(
  shard: ShardState,
  nodeId: string,
  report: Report,
  hottestMax: number,
): Map<number, Part> {
  const listed = new Map<number, Part["hottest"][number][]>();
  for (const range of report.ranges) {
    const record = shard.rangesById.get(range.rangeId)?.record;
    if (record?.owner?.nodeId !== nodeId) continue;
    const { endKey, keyspaceId, startKey } = record;
    const ranges = listed.get(keyspaceId) ?? [];
    ranges.push({ ...range, span: { startKey, endKey } });
    listed.set(keyspaceId, ranges);
  }
  const rests = new Map(report.rests?.map((rest) => [rest.keyspace, rest]));
  const parts = new Map<number, Part>();
  const held = shard.sessions.get(nodeId)?.held;
  // A node also answers replica reads in keyspaces of which it owns no range.
  const hasReplicaReads = report.rests?.some((rest) => rest.replicaReads !== undefined) === true;
  for (const keyspaceId of (hasReplicaReads ? shard.keyspaces : held)?.keys() ?? []) {
    const size = held?.get(keyspaceId)?.size ?? 0;
    const ranges = listed.get(keyspaceId) ?? [];
    const stated = rests.get(shard.keyspaces.get(keyspaceId)?.terms.name ?? "");
    if (ranges.length === 0 && stated === undefined) continue;
    if (held?.has(keyspaceId) !== true && stated?.replicaReads === undefined) continue;
    const others = stated ? vectorOf(stated.usage) : inferredRest(report, ranges, size);
    const total = plus(sumOf(ranges), others);
    const owned = stated?.replicaReads ? plus(total, vectorOf(stated.replicaReads), -1) : total;
    const whole = usageOf(owned);
    const hottest = largest(ranges, hottestMax, ({ usage }) => largestShare(usage, whole));
    const load = plus(owned, sumOf(hottest), -1).map((amount, at) =>
      at < FLOWS.length ? (1_000 * amount) / report.elapsedMs : amount,
    );
    const rest = { count: size - hottest.length, load };
    parts.set(keyspaceId, { hottest, total, rest, unlisted: unlistedOf(hottest, owned, size) });
  }
  return parts;
}

/**
 * A full report without sums gives only the node's requests over all keyspaces and shards. But no
 * range that it omits was busier than a listed one.
 */
function inferredRest(report: Report, own: readonly Listed[], heldCount: number): Vector {
  const { nodeRequests, ranges, rests } = report;
  if (rests !== undefined || ranges.length < REPORT_RANGES_MAX) return ZERO;
  const missing = ranges.reduce((left, { usage }) => left - usage.requests, nodeRequests);
  const most = fewestRequests(ranges) * Math.max(0, heldCount - own.length);
  return ZERO.with(0, Math.min(most, (missing * own.length) / ranges.length));
}

/**
 * The average of the rest is too low if many of those ranges are idle, and the planner would then
 * move too many. The coolest listed range is a better guide, once its luck is taken off.
 */
function unlistedOf(hottest: readonly Listed[], total: Vector, heldCount: number): Vector {
  if (heldCount <= hottest.length) return ZERO;
  const listed = sumOf(hottest);
  const rest = plus(total, listed, -1);
  const fewest = fewestRequests(hottest);
  // Among equal ranges, the fewer are listed, the more standard deviations they lie above the mean.
  // Half the log of the odds approximates that quantile of the normal distribution. One request
  // is taken off besides, because even the most rarely used range needs one to be listed.
  const odds = (rest[0] ?? 0) / (listed[0] || 1);
  const luck = Math.log(Math.max(1, odds)) / 2;
  const share = (fewest - 1 - luck * Math.sqrt(fewest)) / (rest[0] || Infinity);
  return plus(ZERO, rest, Math.min(1, Math.max(share, 1 / (heldCount - hottest.length))));
}

function fewestRequests(ranges: readonly Listed[]): number {
  return ranges.length === 0 ? 0 : Math.min(...ranges.map(({ usage }) => usage.requests));
}

function sumOf(ranges: readonly Listed[]): Vector {
  return ranges.reduce((sum, { usage }) => plus(sum, vectorOf(usage)), ZERO);
}
