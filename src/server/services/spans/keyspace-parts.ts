/**
 * A keyspace's parts in this server's replicas, for totals and checks over all of its spans.
 */

import type { Keyspace, ShardState } from "../../../machine/shard/state.ts";
import type { Refusal } from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { type ClusterGroups, readAllGroups } from "../common/cluster-groups.ts";
import { openShard } from "./open-shard.ts";

export interface KeyspacePart {
  readonly state: ShardState;
  readonly keyspace: Keyspace;
}

export function partsOf({ shards }: ClusterGroups, keyspaceId: number): readonly KeyspacePart[] {
  return [...shards.values()].flatMap(({ state }) => {
    const keyspace = state.keyspaces.get(keyspaceId);
    return keyspace === undefined ? [] : [{ state, keyspace }];
  });
}

/** Reads all groups, and waits for a span that has left one shard and not opened in the next. */
export async function readAllParts(
  groups: ClusterGroups,
  context: CallContext,
): Promise<Refusal | undefined> {
  const unread = await readAllGroups(groups, context);
  const { split } = groups.rootState;
  if (unread !== undefined || split === undefined || split.phase === "copying") return unread;
  const open = await openShard(groups, split.child, context);
  return open.ok ? readAllGroups(groups, context) : open.error;
}
