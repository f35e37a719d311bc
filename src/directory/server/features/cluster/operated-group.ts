/**
 * What operators' calls on one group have in common: which group is meant, and what a server says
 * that has no such group or does not lead it.
 */

import { type GroupId, ROOT_GROUP } from "../../../../common/base/brands.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import {
  type ClusterGroups,
  isElsewhere,
  type RootAccess,
  type ShardAccess,
} from "../../groups/cluster-groups.ts";

export type Access = RootAccess | ShardAccess;

/** About what it takes to hear of the leader. */
const NOT_LEADER_RETRY_MS = 250;

export function accessOf(groups: ClusterGroups, group: GroupId): Access | undefined {
  return group === ROOT_GROUP ? groups.root : groups.shards.get(group)?.access;
}

export function accessesOf({ root, shards }: ClusterGroups): readonly Access[] {
  const accesses: Access[] = [root];
  for (const { access } of shards.values()) accesses.push(access);
  return accesses;
}

/** Without the shards that other servers answer for. */
export function heldAccesses(groups: ClusterGroups): readonly Access[] {
  return accessesOf(groups).filter(({ group }) => !isElsewhere(groups, group));
}

export function refuseGroup({ root, shards }: ClusterGroups, group: number): Refusal {
  const known = [root.group, ...shards.keys()].join(", ");
  return refusal("WRONG_GROUP", `there is no group ${group} here; there are: ${known}`, {
    metadata: { group: String(group), known },
    field: "group",
  });
}

export function refuseNotLeader(
  { self }: ClusterGroups,
  { group, leaderServerId }: Access,
): Refusal {
  const where =
    leaderServerId === undefined
      ? "it knows of no leader, try again or try another server"
      : `ask its leader, server ${leaderServerId}`;
  const leader = leaderServerId === undefined ? {} : { leader_server_id: String(leaderServerId) };
  return refusal("TRANSIENT", `server ${self} does not lead group ${group}: ${where}`, {
    metadata: { group: String(group), cause: "notLeader", ...leader },
    retryAfterMs: NOT_LEADER_RETRY_MS,
  });
}
