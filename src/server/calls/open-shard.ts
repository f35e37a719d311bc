/**
 * Waiting for the new group of a shard split. Callers hear of it from its parent, which may be
 * before this server has started it, and is always before it opens.
 */

import { type GroupId, type MonotonicMs, FIRST_SHARD } from "../../base/brands.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import type { Refusal } from "../../wire/api.ts";
import type { CallContext } from "../../wire/api-services.ts";
import { refusal } from "../../wire/refusal.ts";
import {
  type ClusterGroups,
  isElsewhere,
  type KeyspacePlace,
  mayBeElsewhere,
  type ShardGroup,
  shardOf,
  waitUntil,
} from "../groups/cluster-groups.ts";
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
    const permission = await groups.root.read({ kind: "linearizable" }, context.timeoutMs);
    if (permission.kind !== "ready") return failed(refuseUnavailable(groups.root, permission));
    const { cluster, split } = groups.rootState;
    const exists = split?.child === group || cluster?.shardGroups.includes(group);
    if (!exists) return shardOf(groups, group);
  }
  const endMs = groups.clock.nowMs() + Math.min(OPENING_MS, context.timeoutMs / 2);
  const open = await waitUntil(
    groups,
    endMs as MonotonicMs,
    () => isOpen(groups, group) || isElsewhere(groups, group) || undefined,
  );
  return open ? openShard(groups, group, context) : failed(notOpen(group));
}

/** A replica that has applied nothing yet may turn out to be that of a new group. */
export function isOpen({ shards }: ClusterGroups, group: GroupId): boolean {
  const state = shards.get(group)?.state;
  return state !== undefined && !state.inbound && (state.revision > 0 || group === FIRST_SHARD);
}

/** A keyspace in the named shard; by default in the shard of its first span. */
export function findPart(
  groups: ClusterGroups,
  { group, keyspace }: { readonly keyspace: string; readonly group?: GroupId | undefined },
  context: CallContext,
): Promise<Result<KeyspacePlace, Refusal>> {
  const find = (): ReturnType<typeof findKeyspace> => {
    const finding = findKeyspace(groups, keyspace, context.timeoutMs, group);
    if (!mayBeElsewhere(groups)) return finding;
    return finding.then((place) => {
      const found = place.ok ? place.value.shard.access.group : undefined;
      return found && isElsewhere(groups, found) ? failed(refuseElsewhere(groups, found)) : place;
    });
  };
  if (group === undefined || isOpen(groups, group)) return find();
  return openShard(groups, group, context).then((open) => (open.ok ? find() : open));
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

/**
 * Finds a keyspace by name. One that is not known here is looked for again after a linearizable
 * read of the root: it may have been created a moment ago, at another server. A server that hears
 * no leader of the root goes by its shards: it may be the only one that hears theirs.
 */
export async function findKeyspace(
  groups: ClusterGroups,
  name: string,
  timeoutMs: number,
  group?: GroupId,
): Promise<Result<KeyspacePlace, Refusal>> {
  const isRootAway = groups.root.leaderServerId === undefined;
  const known =
    readyKeyspace(groups, name, group) ?? (isRootAway ? inShards(groups, name, group) : undefined);
  if (known !== undefined) return ok(known);
  const permission = await groups.root.read({ kind: "linearizable" }, timeoutMs);
  if (permission.kind !== "ready") return failed(refuseUnavailable(groups.root, permission));
  const found = readyKeyspace(groups, name, group);
  if (found !== undefined) return ok(found);
  const metadata = { keyspace: name };
  if (groups.rootState.keyspaceIds.has(name)) {
    const message = `keyspace "${name}" is being created or deleted; try again`;
    return failed(refusal("TRANSIENT", message, { metadata, retryAfterMs: 100 }));
  }
  const message = `there is no keyspace "${name}"; create it, or see the list of keyspaces`;
  return failed(refusal("NOT_FOUND", message, { metadata }));
}

function readyKeyspace(
  groups: ClusterGroups,
  name: string,
  named?: GroupId,
): KeyspacePlace | undefined {
  const { keyspaceIds, keyspaces } = groups.rootState;
  const keyspaceId = keyspaceIds.get(name);
  const keyspace = keyspaceId === undefined ? undefined : keyspaces.get(keyspaceId);
  if (keyspace?.state !== "ready") return undefined;
  const group = named ?? keyspace.spans[0]?.group;
  const shard = group === undefined ? undefined : groups.shards.get(group);
  const { keyspaceId: id } = keyspace;
  // The shard is ahead of this replica of the root, where the name may be free or reused by now.
  const isDeleted =
    shard && !shard.state.keyspaces.has(id) && id <= shard.state.deletedKeyspaceIdMax;
  return shard && isDeleted === false ? { keyspaceId: id, shard } : undefined;
}

/** A shard makes only what the root has recorded, and has one keyspace of a name at a time. */
function inShards(
  { shards }: ClusterGroups,
  name: string,
  named?: GroupId,
): KeyspacePlace | undefined {
  for (const shard of shards.values()) {
    for (const [keyspaceId, { ranges, terms }] of shard.state.keyspaces.entries()) {
      const isMeant = named ? named === shard.access.group : ranges.span.startKey.length === 0;
      if (terms.name === name && isMeant) return { keyspaceId, shard };
    }
  }
  return undefined;
}
