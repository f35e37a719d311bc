/**
 * The words for addresses that do not answer and for servers that are inactive. Neither tells
 * anything of a quorum: the address may be wrong, and the cluster healthy.
 */

import { tlsFailureIn } from "../../common/tls/failure-words.ts";
import type { ClusterStatus } from "../../common/wire/api.ts";
import type { Finding } from "./problems.ts";

interface Server {
  readonly serverId: number | undefined;
  readonly address: string;
  readonly error: string | undefined;
  readonly abstention: string | undefined;
  readonly isRunning: boolean;
}

type Words = Pick<Finding, "summary" | "remedy">;

/** Whether it is a founding server that only has yet to meet the others, as far as it knows. */
export function isFounding({ abstention }: Server): boolean {
  const founding = /^notAdmitted: .*(start server \d+( and server \d+)*|being recorded)$/;
  return founding.test(abstention ?? "");
}

/**
 * Why a server is inactive. A new server learns that it was added only when a member connects to
 * it. If the members already have it as a learner, that connection is what is missing.
 */
export function abstentionOf(
  { abstention, header: { serverId } }: ClusterStatus,
  all: readonly ClusterStatus[],
): string | undefined {
  if (abstention === undefined) return undefined;
  const added = all
    .filter((one) => one.abstention === undefined)
    .find(({ groups }) => groups.some((one) => one.membership.learnerServerIds.includes(serverId)))
    ?.servers.find((one) => one.serverId === serverId);
  const details =
    abstention.reason === "notAdded" && added !== undefined
      ? "it was added, but no member has connected to it; check that the other servers can " +
        `reach its peer port, ${added.peerAddress}`
      : abstention.details;
  return `${abstention.reason}: ${details}`;
}

export function unanswered(addresses: readonly string[]): Words {
  const where = addresses.length === 1 ? addresses[0] : `${addresses.length} addresses`;
  return {
    summary: `nothing answered at ${where} with a server's status`,
    remedy:
      "check that the address is a server's client port (not its peer or HTTP port or a router), " +
      "that the TLS options match, and that the server runs",
  };
}

/** No active member has answered. The kind stays `noQuorum`, which scripts take for unavailable. */
export function withoutMembers(servers: readonly Server[]): Finding {
  const finding = { kind: "noQuorum", subject: "0" } as const;
  const running = servers.filter(({ isRunning }) => isRunning);
  if (running.length === 0) {
    const [tls] = servers.flatMap(({ address, error = "" }) => tlsFailureIn(error, address) ?? []);
    if (tls !== undefined) return { ...finding, summary: "the TLS connection failed", ...tls };
    const words = unanswered(servers.map(({ address }) => address));
    return { ...finding, ...words, cause: "the state of the cluster is not known" };
  }
  if (running.every(isFounding)) {
    const cause = "a new cluster begins once all its servers have met";
    const summary = "the servers that answer have not formed a cluster yet";
    return { ...finding, summary, cause, remedy: foundingRemedy(servers) };
  }
  return {
    ...finding,
    summary: "only inactive servers answer",
    cause: "they do not know the state of the cluster",
    remedy: "give the address of an active member, or see why these are inactive",
  };
}

export function inactive(server: Server, all: readonly Server[]): Words & Pick<Finding, "cause"> {
  if (!isFounding(server)) {
    // An inactive server's message is its reason, then a semicolon, and then its advice.
    const [cause = "", ...advice] = (server.abstention ?? "").split("; ");
    const lookUp = "it runs, so look its reason up in docs/operate/runbook.md#troubleshoot";
    return { cause, remedy: advice.length === 0 ? lookUp : advice.join("; ") };
  }
  return {
    summary: `server ${server.serverId} runs, and waits for its peers`,
    cause: "notAdmitted: it joins once every other server has connected to it",
    remedy: foundingRemedy(all),
  };
}

function foundingRemedy(servers: readonly Server[]): string {
  const absent = servers.filter(({ isRunning, serverId }) => !isRunning && serverId !== undefined);
  return absent.length > 0
    ? `start ${absent.map(({ serverId }) => `server ${serverId}`).join(" and ")}`
    : "if this lasts, check that the servers have one list and reach each other's peer ports";
}
