/**
 * The flushes that nodes report as failed (law 56), for the list of problems and for the result of
 * a drain. Only a shard's leader has the reports. A node tells every shard of all its failures, so
 * the shards' answers are not added up.
 */

import { bool, list, struct, text, uint } from "../../../../common/base/codec.ts";
import type { DescribeNodeAnswer } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { ITEMS_MAX } from "../../../../common/wire/limits.ts";
import type { FailedFlush } from "../../../../common/wire/rpcs/readiness.ts";
import { secondsText } from "../../../balancer/explain/local-data.ts";
import { forTerminals } from "../../../balancer/observe/readiness/source.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import type { Finding } from "../../../health/problems.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { preferLeader, shardQuery, type ShardQuery } from "../../calls/shard-queries.ts";
import type { Serving } from "../serving.ts";

export interface NodeFlush extends FailedFlush {
  readonly nodeId: string;
}

const FLUSHES = list(
  struct<NodeFlush>({
    nodeId: text,
    keyspace: text,
    count: uint,
    why: text,
    forMs: uint,
    isGivenUp: bool,
  }),
);

/** The ranges that stay with their owners. */
export const KEPT_RANGES: ShardQuery<object, readonly NodeFlush[]> = shardQuery<
  object,
  readonly NodeFlush[]
>("KeptRanges", struct({}), FLUSHES, (source) =>
  [...(source.readiness?.processes.keys() ?? [])]
    .flatMap((nodeId) => reportedBy(source, nodeId))
    .filter(({ isGivenUp }) => !isGivenUp)
    .slice(0, ITEMS_MAX),
);

const NODE_FLUSHES: ShardQuery<string, readonly NodeFlush[]> = preferLeader(
  shardQuery<string, readonly NodeFlush[]>("NodeFlushes", text, FLUSHES, reportedBy),
);

function reportedBy({ nowMs, readiness }: ViewSource, nodeId: string): NodeFlush[] {
  const { atMs = nowMs, failedFlushes = [] } = readiness?.processes.get(nodeId)?.lastReport ?? {};
  return failedFlushes.map((one) => {
    const forMs = Math.min(Number.MAX_SAFE_INTEGER, Math.round(one.forMs + nowMs - atMs));
    return { ...one, nodeId, why: forTerminals(one.why), forMs };
  });
}

export function flushFindings(kept: readonly NodeFlush[]): Finding[] {
  return withoutRepeats(kept).map(({ count, forMs, keyspace, nodeId: subject, why }) => {
    const cause = `${why} (for ${secondsText(forMs)})`;
    return { kind: "flushFails", subject, keyspace, count, cause };
  });
}

/** The ranges whose unsaved state the node has given up. Any one shard's leader knows them all. */
export async function countUnflushed(
  groups: Serving,
  nodeId: string,
  context: CallContext,
): Promise<Pick<DescribeNodeAnswer, "rangesUnflushed" | "unflushedWhy">> {
  const asked = { query: NODE_FLUSHES, question: nodeId, allowPartial: true };
  const survey = await surveyShards(groups, asked, context);
  const all = survey.ok ? survey.value.parts.flat() : [];
  const lost = withoutRepeats(all.filter(({ isGivenUp }) => isGivenUp));
  const [first] = lost;
  if (first === undefined) return {};
  const rangesUnflushed = lost.reduce((sum, { count }) => sum + count, 0);
  return { rangesUnflushed, unflushedWhy: `${first.why} (${secondsText(first.forMs)} ago)` };
}

/** Keeps the largest count of each node and keyspace, because some reports may be behind. */
function withoutRepeats(flushes: readonly NodeFlush[]): NodeFlush[] {
  const sorted = flushes.toSorted((a, b) => a.count - b.count);
  return [...new Map(sorted.map((one) => [`${one.nodeId} ${one.keyspace}`, one])).values()];
}
