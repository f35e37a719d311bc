/**
 * Compares a server's `cluster.servers` with the membership, and words the differences for the log
 * and for the list of problems. The list changes no membership, so each difference is only a note.
 */

import type { ClusterStatus, ServerStatus } from "../../common/wire/api.ts";
import type { ListDifference } from "../../common/wire/rpcs/cluster/status.ts";
import type { Finding } from "./problems.ts";

type Server = Omit<ServerStatus, "reachable">;

const ADDRESSES = ["grpcAddress", "peerAddress", "httpAddress"] as const;

export interface ComparedLists {
  readonly self: Server["serverId"];
  readonly listed: readonly Server[];
  readonly members: readonly Server[];
  readonly isRemoved: (serverId: Server["serverId"]) => boolean;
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

/** The cause continues a sentence about the list. */
export function differenceWords({ address, kind, serverId }: ListDifference): {
  readonly cause: string;
  readonly remedy: string;
} {
  const server = `server ${serverId}`;
  if (kind === "notMember") {
    return {
      cause: `names ${server}, which is not a member`,
      remedy:
        `start it with cluster.join and run \`cadastre cluster add ${address} --voter\`, ` +
        "or take it off the list",
    };
  }
  if (kind === "unlisted") {
    return {
      cause: `lacks ${server}, which is a member`,
      remedy:
        "list it before the next restart, or, if it is to leave for good, run " +
        `\`cadastre cluster remove ${serverId}\``,
    };
  }
  if (kind === "removed") {
    const remedy = "take it off the list before the next restart";
    return { cause: `names ${server}, which was removed`, remedy };
  }
  return {
    cause: `has another address for ${server}, which is at ${address}`,
    remedy: `correct the list before the next restart, or restart ${server} with its new addresses`,
  };
}

export function listFindings(statuses: readonly ClusterStatus[]): Finding[] {
  const all = statuses
    .flatMap(({ header, listDifferences = [] }) =>
      listDifferences.map((one) => ({ ...one, by: header.serverId })),
    )
    .toSorted((a, b) => a.by - b.by);
  return all.map((one) => {
    const alike = all.filter(
      ({ kind, serverId }) => kind === one.kind && serverId === one.serverId,
    );
    const { cause, remedy } = differenceWords(one);
    const where = `on server ${alike.map(({ by }) => by).join(", ")}`;
    const subject = String(one.serverId);
    return { kind: "serverListDiffers", subject, cause: `${where} it ${cause}`, remedy };
  });
}
