/**
 * Words the differences between a server's `cluster.servers` and the membership, for the log
 * and for the list of problems. The list changes no membership, so each difference is only a note.
 */

import type { ClusterStatus } from "../../common/wire/api.ts";
import type { ListDifference } from "../../common/wire/rpcs/cluster/status.ts";
import type { Finding } from "./problems.ts";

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
        `start ${server} with cluster.join and run ` +
        `\`cadastre cluster add ${address} --voter\`, or take it off the list`,
    };
  }
  if (kind === "unlisted") {
    return {
      cause: `lacks ${server}, which is a member`,
      remedy:
        `list ${server} before the next restart, or, if it is to leave for good, run ` +
        `\`cadastre cluster remove ${serverId}\``,
    };
  }
  if (kind === "removed") {
    const remedy = `take ${server} off the list before the next restart`;
    return { cause: `names ${server}, which was removed`, remedy };
  }
  return {
    cause: `has another address for ${server}, which is at ${address}`,
    remedy: `correct the list before the next restart, or restart ${server} with its new addresses`,
  };
}

export function listFindings(statuses: readonly ClusterStatus[]): Finding[] {
  // Without a leader, it may be the root that is out of date.
  const all = statuses
    .filter(({ header }) => header.leaderServerId !== undefined)
    .flatMap(({ header, listDifferences = [] }) =>
      listDifferences.map((one) => ({ ...one, by: header.serverId })),
    )
    .toSorted((a, b) => a.by - b.by);
  return all.map((one) => {
    const alike = all.filter(
      ({ kind, serverId }) => kind === one.kind && serverId === one.serverId,
    );
    const { cause, remedy } = differenceWords(one);
    const where = `on server${alike.length > 1 ? "s" : ""} ${alike.map(({ by }) => by).join(", ")}`;
    const subject = String(one.serverId);
    return { kind: "serverListDiffers", subject, cause: `${where} it ${cause}`, remedy };
  });
}
