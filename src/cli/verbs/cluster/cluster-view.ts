// The cluster as changes of members need to see it: who leads each group and who is in it, by the
// leaders' own words. Pure, from the answers of single servers.
import { type GroupId, ROOT_GROUP, type ServerId } from "../../../common/base/brands.ts";
import type { ClusterStatus, GroupStatus, Membership } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { isSameCluster } from "../../../common/wire/rpcs/common.ts";
import { CliError } from "../../messages/failure.ts";
import {
  clusterHealth,
  groupText,
  type ServerAnswer,
} from "../../../directory/health/cluster-health.ts";

export interface GroupView {
  readonly group: GroupId;
  readonly leaderServerId: ServerId;
  readonly leaderAddress: string;
  readonly membership: Membership;
  /** False: another leader may take it back. */
  readonly isCommitted: boolean;
  /** The cluster changes this shard's members by itself, to follow the root's voters. */
  readonly isPlaced?: boolean | undefined;
}

export interface ClusterView {
  readonly clusterId: string;
  readonly founderMark?: number | undefined;
  /** Whom the root's leader names: all that are part of the cluster. */
  readonly serverIds: readonly ServerId[];
  /** Every group, ascending. */
  readonly groups: readonly GroupView[];
  /** Of the servers that answer and take part. */
  readonly addresses: ReadonlyMap<ServerId, string>;
}

/** A text: why the cluster cannot be changed now. */
export function clusterView(answers: readonly ServerAnswer[]): ClusterView | string {
  const taking = answers.flatMap(({ status, address }) =>
    status !== undefined && status.abstention === undefined ? [{ status, address }] : [],
  );
  const first = taking.find(({ status }) => status.header.founderMark) ?? taking[0];
  if (first === undefined)
    return "none of the servers that answer is an active member of the cluster";
  const { clusterId, founderMark } = first.status.header;
  const other = taking.find(({ status }) => !isSameCluster(status.header, first.status.header));
  if (other !== undefined) throw twoClusters(first.address, other.address);
  const ids = [...new Set(taking.flatMap(({ status }) => status.groups.map((one) => one.group)))];
  const groups: GroupView[] = [];
  let serverIds: readonly ServerId[] = [];
  for (const group of ids.toSorted((a, b) => a - b)) {
    const leading = leadingIn(taking, group);
    if (leading === undefined) return leaderlessText(answers, group);
    const { status, address } = leading.answer;
    const { membership, membershipIndex, commitIndex } = leading.own;
    groups.push({
      group,
      leaderServerId: status.header.serverId,
      leaderAddress: address,
      membership,
      isCommitted: membershipIndex <= commitIndex,
      isPlaced: leading.own.placed,
    });
    if (group === ROOT_GROUP) serverIds = status.servers.map(({ serverId }) => serverId);
  }
  const addresses = new Map(taking.map((one) => [one.status.header.serverId, one.address]));
  return { clusterId, founderMark, serverIds, groups, addresses };
}

interface Answer {
  readonly status: ClusterStatus;
  readonly address: string;
}

function leadingIn(
  answers: readonly Answer[],
  group: GroupId,
): { readonly own: GroupStatus; readonly answer: Answer } | undefined {
  let found: { readonly own: GroupStatus; readonly answer: Answer } | undefined;
  for (const answer of answers) {
    const own = answer.status.groups.find((one) => one.group === group);
    if (own?.role !== "leader") continue;
    // One of an earlier term has not heard that another leads.
    if (found === undefined || own.term > found.own.term) found = { own, answer };
  }
  return found;
}

function leaderlessText(answers: readonly ServerAnswer[], group: GroupId): string {
  const health = clusterHealth(answers).groups.find((one) => one.group === group);
  const name = `group ${groupText(group)}`;
  if (health === undefined) return `${name} has no leader`;
  const { leaderServerId, aliveReplicas, replicas, quorum } = health;
  if (leaderServerId !== undefined) {
    return `server ${leaderServerId}, the leader of ${name}, is unreachable from here`;
  }
  const need = `it needs ${quorum} of its ${replicas} voters, and ${aliveReplicas} answer`;
  return `${name} has no leader: ${need}`;
}

function twoClusters(one: string, other: string): CliError {
  return new CliError({
    message: `the servers at ${one} and ${other} belong to different clusters`,
    remedy: "give --endpoints of one cluster",
    exit: EXIT.usage,
  });
}

/** Only a leader in the root can tell whom its group may take in: the root says who is there. */
export function isInRoot({ groups }: ClusterView, leaderServerId: ServerId): boolean {
  const root = groups.find(({ group }) => group === ROOT_GROUP);
  return root === undefined || isIn(root, leaderServerId);
}

/** Of the root's leader, and of servers that hand it what they are asked, the best first. */
export function rootAddresses({ groups, addresses }: ClusterView): readonly string[] {
  const root = groups.find(({ group }) => group === ROOT_GROUP);
  if (root === undefined) return [];
  const isEverywhere = (server: ServerId): boolean =>
    groups.every((one) => one.isPlaced === true || isIn(one, server));
  const fit = [...addresses].filter(([server]) => isEverywhere(server)).map(([, one]) => one);
  const leader = root.leaderAddress;
  const others = fit.filter((one) => one !== leader);
  return isEverywhere(root.leaderServerId) ? [leader, ...others] : [...others, leader];
}

export function isIn({ membership }: GroupView, server: ServerId): boolean {
  const { voterServerIds, outgoingServerIds, learnerServerIds } = membership;
  return [voterServerIds, outgoingServerIds, learnerServerIds].some((ids) => ids.includes(server));
}

export function membershipText(group: GroupId, membership: Membership): string {
  const { voterServerIds, learnerServerIds } = membership;
  const learners = learnerServerIds.length === 0 ? "" : `, learning ${learnerServerIds.join(", ")}`;
  return `group ${groupText(group)}: voters ${voterServerIds.join(", ")}${learners}`;
}
