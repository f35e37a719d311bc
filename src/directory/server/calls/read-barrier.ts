/**
 * The read barrier. Once it has passed, this server's replica of a group holds every change that
 * was acknowledged before the call (law 20).
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import {
  type ClusterGroups,
  isBeingFilled,
  isElsewhere,
  type RootAccess,
  type ShardAccess,
} from "../groups/cluster-groups.ts";
import { refuseUnavailable } from "./refusals.ts";

/** Returns the error if the group's leader does not confirm the read in time. */
export async function readBarrier(
  access: RootAccess | ShardAccess,
  { timeoutMs }: CallContext,
): Promise<Refusal | undefined> {
  const permission = await access.read({ kind: "linearizable" }, timeoutMs);
  return permission.kind === "ready" ? undefined : refuseUnavailable(access, permission);
}

/** Reads the root linearizably, and then those of the shards that are here. Returns any error. */
export async function readGroups(
  groups: ClusterGroups,
  shards: readonly GroupId[],
  context: CallContext,
): Promise<Refusal | undefined> {
  for (const access of [
    groups.root,
    ...shards.flatMap((id) => groups.shards.get(id)?.access ?? []),
  ]) {
    if (isBeingFilled(groups, access.group) || isElsewhere(groups, access.group)) continue;
    const unread = await readBarrier(access, context);
    if (unread !== undefined) return unread;
  }
  return undefined;
}
