/**
 * The alarms that nodes report as failing. Only a shard's leader has the reports. A node
 * tells every shard of all its failures, so the shards' answers are not added up.
 */

import { list, struct, text, uint } from "../../../common/base/codec.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import type { FailingAlarms } from "../../../common/wire/rpcs/readiness.ts";
import { secondsText } from "../../balancer/explain/local-data.ts";
import { forTerminals } from "../../balancer/observe/readiness/source.ts";
import { shardQuery, type ShardQuery } from "../../server/calls/shard-queries.ts";
import type { Finding } from "../problems.ts";
import { counted } from "../words/phrases.ts";

export interface NodeAlarms extends FailingAlarms {
  readonly nodeId: string;
}

const ALARMS = list(
  struct<NodeAlarms>({
    nodeId: text,
    keyspace: text,
    count: uint,
    attempts: uint,
    delayMs: uint,
    why: text,
  }),
);

export const FAILING_ALARMS: ShardQuery<object, readonly NodeAlarms[]> = shardQuery<
  object,
  readonly NodeAlarms[]
>("FailingAlarms", struct({}), ALARMS, (source) =>
  [...(source.readiness?.processes ?? [])]
    .flatMap(([nodeId, { lastReport }]) =>
      (lastReport?.failingAlarms ?? []).map((one) => ({ ...one, nodeId })),
    )
    .slice(0, ITEMS_MAX),
);

/** Keeps the most attempts of each node and keyspace, because some reports may be behind. */
export function alarmFindings(all: readonly NodeAlarms[]): Finding[] {
  const sorted = all.toSorted((a, b) => a.attempts - b.attempts);
  const latest = new Map(sorted.map((one) => [`${one.nodeId} ${one.keyspace}`, one]));
  return Array.from(latest.values(), ({ attempts, count, delayMs, keyspace, nodeId, why }) => {
    const retries = `${counted(attempts, "failed attempt")}, retried after ${secondsText(delayMs)}`;
    // Runs that hang have not failed yet.
    const cause = forTerminals(why) + (attempts === 0 ? "" : ` (${retries})`);
    return { kind: "alarmsFail", subject: nodeId, keyspace, count, cause };
  });
}
