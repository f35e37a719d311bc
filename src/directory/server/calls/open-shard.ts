/**
 * Waiting for the new group of a shard split. Callers hear of it from its parent, which may be
 * before this server has started it, and is always before it opens.
 */

import { type GroupId, FIRST_SHARD } from "../../../common/base/brands.ts";
import { failed, type Result } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import {
  type ClusterGroups,
  isElsewhere,
  type ShardGroup,
  shardOf,
  waitUntil,
} from "../groups/cluster-groups.ts";
import { readBarrier } from "./read-barrier.ts";
import { refuseUnavailable } from "./refusals.ts";

/** A group opens a few entries after its parent's fence. After this long, try another server. */
const OPENING_MS = 1_000;

/** This server's replica of a shard, once it is open. */
export async function openShard(
  groups: ClusterGroups,
  group: GroupId,
  context: CallContext,
): Promise<Result<ShardGroup, Refusal>> {
  if (isElsewhere(groups, group)) return failed(refuseElsewhere(groups, group));
  if (isOpen(groups, group)) return shardOf(groups, group);
  if (!groups.shards.has(group)) {
    const unread = await readBarrier(groups.root, context);
    if (unread !== undefined) return failed(unread);
    const { cluster, split } = groups.rootState;
    const exists = split?.child === group || cluster?.shardGroups.includes(group);
    if (!exists) return shardOf(groups, group);
  }
  const timeoutMs = Math.min(OPENING_MS, context.timeoutMs / 2);
  const open = await waitUntil(
    groups,
    { timeoutMs },
    () => isOpen(groups, group) || isElsewhere(groups, group) || undefined,
  );
  return open ? openShard(groups, group, context) : failed(notOpen(group));
}

/** A replica that has applied nothing yet may turn out to be that of a new group. */
export function isOpen({ shards }: ClusterGroups, group: GroupId): boolean {
  const state = shards.get(group)?.state;
  return state !== undefined && !state.inbound && (state.revision > 0 || group === FIRST_SHARD);
}

/** With this error, a handler has its call sent to a server that holds the shard. */
export function refuseElsewhere({ root, shards }: ClusterGroups, group: GroupId): Refusal {
  const access = shards.get(group)?.access ?? root;
  return refuseUnavailable(access, { kind: "unavailable", reason: "noReplica" });
}

function notOpen(group: GroupId): Refusal {
  const message = `shard ${group} is taking its ranges over in a split; try again`;
  return refusal("TRANSIENT", message, { metadata: { group: String(group) }, retryAfterMs: 20 });
}
