// Who is in the cluster: every server with its addresses and whether it is reached, and every
// replica of every group with what it is there and how far it is behind. Pure; of a group whose
// leader does not answer, only what the others know of themselves.
import type { ServerId } from "../../../common/base/brands.ts";
import type { GroupStatus, ServerStatus } from "../../../common/wire/api.ts";
import type { JsonValue } from "../../context.ts";
import { durationToText } from "../../render/duration.ts";
import { type Column, groupDigits, tableLines } from "../../render/table.ts";
import {
  clusterHealth,
  type GroupHealth,
  groupText,
  membersOf,
  type ServerAnswer,
} from "../../../directory/health/cluster-health.ts";

export interface MembersView {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly servers: readonly MemberServer[];
  readonly groups: readonly MemberGroup[];
}

export interface MemberServer {
  readonly serverId: ServerId;
  readonly grpcAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
  /** undefined: it does not answer here. */
  readonly answerMs: number | undefined;
  readonly error: string | undefined;
  /** Why it takes no part, in one word; undefined: it does, or does not answer here. */
  readonly abstention: string | undefined;
  /** Whether another server that answers has a connection to it. */
  readonly isReachedByPeers: boolean;
}

export interface MemberGroup {
  readonly group: number;
  readonly leaderServerId: ServerId | undefined;
  readonly term: number;
  readonly replicas: readonly MemberReplica[];
}

export interface MemberReplica {
  readonly serverId: ServerId;
  /** In its own words; undefined: it does not answer here. */
  readonly role: GroupStatus["role"] | undefined;
  /** What it is to the group's leader; undefined: the leader does not answer here. */
  readonly membership: "voter" | "leaving" | "learner" | undefined;
  readonly matchIndex: number | undefined;
  /** Entries of the leader's log that it is not known to have. */
  readonly lag: number | undefined;
}

const SERVER_COLUMNS: readonly Column[] = [
  { title: "SERVER" },
  { title: "GRPC" },
  { title: "PEER" },
  { title: "HTTP" },
  { title: "REACHABLE" },
];
const REPLICA_COLUMNS: readonly Column[] = [
  { title: "GROUP" },
  { title: "TERM", align: "right" },
  { title: "SERVER" },
  { title: "ROLE" },
  { title: "MEMBER" },
  { title: "LAG", align: "right" },
];

/** undefined: no server answers. */
export function membersView(answers: readonly ServerAnswer[]): MembersView | undefined {
  const statuses = answers.flatMap(({ status }) => (status === undefined ? [] : [status]));
  const [first] = statuses;
  if (first === undefined) return undefined;
  const servers = [...membersOf(statuses).values()];
  const health = clusterHealth(answers);
  return {
    clusterId: first.header.clusterId,
    clusterName: first.clusterName,
    servers: servers.map((server) => memberServer(server, answers)),
    groups: health.groups.map((group) => memberGroup(group, answers)),
  };
}

export function membersText(view: MembersView, color: boolean): string {
  const servers = view.servers.map((server) => [
    String(server.serverId),
    server.grpcAddress,
    server.peerAddress,
    server.httpAddress,
    reachableText(server),
  ]);
  const replicas = view.groups.flatMap((group) =>
    group.replicas.map((replica) => [
      groupText(group.group),
      String(group.term),
      String(replica.serverId),
      replica.role ?? "-",
      replica.membership ?? "-",
      replica.lag === undefined ? "-" : groupDigits(replica.lag),
    ]),
  );
  return [
    `cluster ${view.clusterName} (${view.clusterId})`,
    "",
    ...tableLines(SERVER_COLUMNS, servers, { color }),
    "",
    ...tableLines(REPLICA_COLUMNS, replicas, { color }),
  ].join("\n");
}

export function membersJson(view: MembersView): JsonValue {
  const { clusterId, clusterName } = view;
  return {
    clusterId,
    clusterName,
    servers: view.servers.map((server) => ({
      serverId: server.serverId,
      grpcAddress: server.grpcAddress,
      peerAddress: server.peerAddress,
      httpAddress: server.httpAddress,
      reachable: server.error === undefined,
      reachedByPeers: server.isReachedByPeers,
      answerMs: server.answerMs ?? null,
      error: server.error ?? null,
      abstention: server.abstention ?? null,
    })),
    groups: view.groups.map(({ group, leaderServerId, term, replicas }) => ({
      group,
      leaderServerId: leaderServerId ?? null,
      term: String(term),
      replicas: replicas.map((replica) => ({
        serverId: replica.serverId,
        role: replica.role ?? null,
        membership: replica.membership ?? null,
        matchIndex: replica.matchIndex === undefined ? null : String(replica.matchIndex),
        lag: replica.lag === undefined ? null : String(replica.lag),
      })),
    })),
  };
}

function memberServer(server: ServerStatus, answers: readonly ServerAnswer[]): MemberServer {
  const { serverId, grpcAddress, peerAddress, httpAddress } = server;
  const own = answers.find(({ status }) => status?.header.serverId === serverId);
  const failed = answers.find(({ address }) => address === grpcAddress);
  return {
    serverId,
    grpcAddress,
    peerAddress,
    httpAddress,
    answerMs: own?.elapsedMs,
    error:
      own === undefined ? withoutAddress(failed?.error ?? "no answer", grpcAddress) : undefined,
    abstention: own?.status?.abstention?.reason,
    isReachedByPeers: answers.some(
      ({ status }) =>
        status !== undefined &&
        status.header.serverId !== serverId &&
        status.servers.some((one) => one.serverId === serverId && one.reachable),
    ),
  };
}

/** The address stands in the row already. */
function withoutAddress(error: string, address: string): string {
  return error.startsWith(`${address}: `) ? error.slice(address.length + 2) : error;
}

function memberGroup(health: GroupHealth, answers: readonly ServerAnswer[]): MemberGroup {
  const { group, leaderServerId, term } = health;
  const views = new Map<ServerId, GroupStatus>();
  for (const { status } of answers) {
    const view = status?.groups.find((one) => one.group === group);
    if (status?.abstention !== undefined) continue;
    if (status !== undefined && view !== undefined) views.set(status.header.serverId, view);
  }
  const leading = leaderServerId === undefined ? undefined : views.get(leaderServerId);
  const replicas =
    leading === undefined
      ? [...views].map(([serverId, { role }]) => ({ ...UNKNOWN_REPLICA, serverId, role }))
      : leading.replicas.map(({ serverId, matchIndex }) => ({
          serverId,
          role: views.get(serverId)?.role,
          membership: membershipIn(leading, serverId),
          matchIndex,
          lag: Math.max(0, leading.lastIndex - matchIndex),
        }));
  return {
    group,
    leaderServerId,
    term,
    replicas: replicas.toSorted((a, b) => a.serverId - b.serverId),
  };
}

/** "leaving": it votes until the change that is under way is through. */
function membershipIn(
  { membership }: GroupStatus,
  serverId: ServerId,
): MemberReplica["membership"] {
  if (membership.voterServerIds.includes(serverId)) return "voter";
  if (membership.outgoingServerIds.includes(serverId)) return "leaving";
  return membership.learnerServerIds.includes(serverId) ? "learner" : undefined;
}

const UNKNOWN_REPLICA = { membership: undefined, matchIndex: undefined, lag: undefined } as const;

function reachableText(server: MemberServer): string {
  const { answerMs, error, abstention, isReachedByPeers } = server;
  const idle = abstention === undefined ? "" : `; INACTIVE: ${abstention}`;
  if (answerMs !== undefined) return `yes, ${durationToText(answerMs)}${idle}`;
  return isReachedByPeers ? `reachable by its peers only: ${error}` : `NO: ${error}`;
}
