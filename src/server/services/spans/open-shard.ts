/**
 * Waiting for the new group of a shard split. Callers hear of it from its parent, which may be
 * before this server has started it, and is always before it opens.
 */

import type { GroupId, MonotonicMs } from "../../../base/brands.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import type { Refusal } from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { refusal } from "../../../wire/refusal.ts";
import {
  type ClusterGroups,
  type ShardGroup,
  shardOf,
  waitUntil,
} from "../common/cluster-groups.ts";
import { refuseUnavailable } from "../common/refusals.ts";

/** A group opens a few entries after its parent's fence. After this long, try another server. */
const OPENING_MS = 1_000;

/** This server's replica of a shard, once it is open. */
export async function openShard(
  groups: ClusterGroups,
  group: GroupId,
  context: CallContext,
): Promise<Result<ShardGroup, Refusal>> {
  if (!groups.shards.has(group)) {
    const permission = await groups.root.read({ kind: "linearizable" }, context.timeoutMs);
    if (permission.kind !== "ready") return failed(refuseUnavailable(groups.root, permission));
    if (groups.rootState.split?.child !== group && !groups.shards.has(group))
      return shardOf(groups, group);
  }
  const endMs = groups.clock.nowMs() + Math.min(OPENING_MS, context.timeoutMs / 2);
  const open = await waitUntil(groups, endMs as MonotonicMs, () => {
    const shard = groups.shards.get(group);
    return shard?.state.inbound === undefined ? shard : undefined;
  });
  return open === undefined ? failed(notOpen(group)) : ok(open);
}

export function notOpen(group: GroupId): Refusal {
  const message = `shard ${group} is taking its ranges over in a split; try again`;
  return refusal("TRANSIENT", message, { metadata: { group: String(group) }, retryAfterMs: 20 });
}
