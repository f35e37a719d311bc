/**
 * How long a Heartbeat node waits for an answer before it tries the next server.
 */

import type { Serving } from "../serving.ts";
import type { ShardSchedule } from "./shard-schedule.ts";

/** A node without a lease waits this long for an answer, unless the cluster is slow. */
export const TIMEOUT_MS_MAX = 10_000;
/** A node can try this many servers between a missed renewal and the end of its lease. */
const ATTEMPTS = 3;
/** When a whole fleet reconnects, its last node may wait this long to be accepted. */
const ACCEPT_MS_PER_NODE = 3;
export const ACCEPT_MS_MAX = 30_000;

/** In a cluster that is slow or crowded, another server would be no faster (law 43). */
export function timeoutMsOf(host: Serving, shards: readonly ShardSchedule[]): number {
  let timeoutMs = TIMEOUT_MS_MAX;
  for (const { cursor } of shards)
    if (cursor.marginMs > 0) timeoutMs = Math.min(timeoutMs, cursor.marginMs / ATTEMPTS);
  const { patienceMs, root } = host;
  return Math.ceil(timeoutMs + Math.min(timeoutMs, Math.max(root.slackMs, patienceMs() ?? 0)));
}

/** The longest that the node's timeout may grow to. */
export function timeoutMsMaxOf({ rootState }: Serving, timeoutMs: number): number {
  return Math.max(timeoutMs, Math.min(ACCEPT_MS_PER_NODE * rootState.nodes.size, ACCEPT_MS_MAX));
}
