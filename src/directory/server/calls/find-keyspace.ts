/**
 * The search for a keyspace by name, and for the replica on this server that has a part of it.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import {
  type ClusterGroups,
  isElsewhere,
  type KeyspacePlace,
  mayBeElsewhere,
} from "../groups/cluster-groups.ts";
import { isOpen, openShard, refuseElsewhere } from "./open-shard.ts";
import { readBarrier } from "./read-barrier.ts";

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
  const unread = await readBarrier(groups.root, { timeoutMs });
  if (unread !== undefined) return failed(unread);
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
