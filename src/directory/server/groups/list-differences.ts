/**
 * Compares the servers that a configuration lists with those that the root records.
 */

import type { ServerId } from "../../../common/base/brands.ts";
import type { ListDifference } from "../../../common/wire/rpcs/cluster/status.ts";
import type { ServerRecord } from "../../machine/root/types.ts";

const ADDRESSES = ["grpcAddress", "peerAddress", "httpAddress"] as const;

export interface ComparedLists {
  readonly self: ServerId;
  readonly listed: readonly ServerRecord[];
  readonly members: readonly ServerRecord[];
  readonly isRemoved: (serverId: ServerId) => boolean;
}

/** A server's own entry is left out, because the server reports that to the root itself. */
export function compareLists({
  isRemoved,
  listed,
  members,
  self,
}: ComparedLists): ListDifference[] {
  const found: ListDifference[] = [];
  for (const entry of listed) {
    const { grpcAddress: address, serverId } = entry;
    const member = members.find((one) => one.serverId === serverId);
    const field = ADDRESSES.find((one) => entry[one] !== member?.[one]);
    if (serverId === self || field === undefined) continue;
    if (member !== undefined) found.push({ serverId, kind: "elsewhere", address: member[field] });
    else found.push({ serverId, kind: isRemoved(serverId) ? "removed" : "notMember", address });
  }
  for (const { grpcAddress: address, serverId } of members) {
    if (listed.some((one) => one.serverId === serverId)) continue;
    found.push({ serverId, kind: "unlisted", address });
  }
  return found;
}
