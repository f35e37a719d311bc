// From the answers of single servers to one verdict on the cluster: which groups have a leader and
// a quorum, how many more servers may be lost, which server is behind. Pure; no answer is a fact,
// too.
import type { ServerId, Term } from "../../common/base/brands.ts";
import {
  SERVED_VERSION,
  FIRST_VERSION,
  type VersionHold,
} from "../../common/base/cluster-version.ts";
import { type Verdict, verdictOf } from "../../common/base/verdict.ts";
import type { ClusterStatus, GroupStatus, Problem, ServerStatus } from "../../common/wire/api.ts";
import type { ServerVitals } from "../../common/wire/rpcs/cluster/status.ts";
import { forecasts } from "./forecasts.ts";
import { abstentionOf, inactive, unanswered, withoutMembers } from "./no-members.ts";
import { type Finding, problemsOf } from "./problems.ts";
import { quarantineFinding, quarantineIn, RECOVERY_REMEDY } from "./quarantine.ts";
import { listFindings } from "./server-list.ts";
import { QUIET_MS, slowness } from "./slowness.ts";
import { withTlsRemedy } from "./tls-steps.ts";
import { tlsFailureIn } from "../../common/tls/failure-words.ts";

/** What one address answered. */
export interface ServerAnswer {
  readonly address: string;
  readonly elapsedMs: number;
  /** A status, or why there is none. */
  readonly status: ClusterStatus | undefined;
  readonly error: string | undefined;
  /** The caller could not dial the address, and another server has relayed the status. */
  readonly relay?: Relay;
  /** Whether another server's list of problems has it in service. It counts without a status. */
  readonly isVouchedFor?: boolean;
  /** What the server has said when it rejected the caller, if that is one of its peers. */
  readonly rejection?: string | undefined;
}

export interface Relay {
  readonly serverId: ServerId;
  readonly dialError: string;
}

export interface GroupHealth {
  readonly group: number;
  /** undefined: none that anybody reaches. */
  readonly leaderServerId: ServerId | undefined;
  readonly term: Term;
  readonly commitIndex: number;
  /** The leader's; the largest that was heard of when the leader does not answer here. */
  readonly appliedIndex: number;
  /** Those that vote. */
  readonly replicas: number;
  /** Of these, on servers that answer here, or that the leader (else a follower of it) reaches. */
  readonly aliveReplicas: number;
  readonly quorum: number;
}

export interface ServerHealth {
  /** undefined: nobody says which server this address is. */
  readonly serverId: ServerId | undefined;
  readonly address: string;
  readonly answerMs: number | undefined;
  readonly error: string | undefined;
  /** Why it takes no part in any group, as it says itself. */
  readonly abstention: string | undefined;
  /** The cause of its quarantine, if it has one. */
  readonly quarantine?: string | undefined;
  /** Groups that it leads; undefined: it does not answer. */
  readonly leads: readonly number[] | undefined;
  readonly uptimeMs: number | undefined;
  /** Entries that are committed and that it has not applied, in the group that is most behind. */
  readonly appliedLag: number | undefined;
  /** Its release, and the highest cluster version that it supports. Absent: it does not answer. */
  readonly productVersion?: string;
  readonly supportedVersion?: number;
  /** It has answered the caller, or it answers another server. */
  readonly isRunning: boolean;
  readonly relay?: Relay | undefined;
  readonly vitals?: ServerVitals | undefined;
  readonly tls?: ClusterStatus["tls"];
  readonly exposure?: ClusterStatus["exposure"];
}

export interface ClusterHealth {
  readonly verdict: Verdict;
  readonly problems: readonly Problem[];
  /** Servers that may still be lost in the worst case. */
  readonly canLose: number;
  readonly serverCount: number;
  /** The rows of `servers` that are members. While no member is known, all of them count. */
  readonly members: readonly ServerHealth[];
  readonly answering: number;
  /** The highest that any server has applied. */
  readonly clusterVersion: number;
  /** What the servers say of their own `maxClusterVersion` and the others', so with repeats. */
  readonly versionHolds: readonly VersionHold[];
  readonly groups: readonly GroupHealth[];
  readonly servers: readonly ServerHealth[];
}

/** How the error of an answer begins that came from outside the cluster. */
export const OTHER_CLUSTER = "it answers for another cluster";
/** How the cause begins if nothing more is known of a server that is down. */
export const NO_ANSWER = "it does not answer";

/** More entries than a healthy follower is ever behind for longer than a moment. */
const LAG_MAX = 1_000;

export function clusterHealth(answers: readonly ServerAnswer[]): ClusterHealth {
  const statuses = answers.flatMap(({ status }) => (status === undefined ? [] : [status]));
  const members = membersOf(statuses);
  const active = new Map(members);
  // A server without a part in its groups counts for nothing in them, whatever it holds.
  const parts = statuses.filter(({ abstention }) => abstention === undefined);
  const idle = statuses.filter(({ abstention }) => abstention !== undefined);
  for (const { header } of idle) active.delete(header.serverId);
  const vitals = vitalsOf(parts, active);
  const { cutIds, findings, hungIds } = slowness([...vitals.values()]);
  for (const serverId of hungIds) active.delete(serverId);
  const groupIds = [...new Set(parts.flatMap(({ groups }) => groups.map((one) => one.group)))];
  const groups = groupIds
    .toSorted((a, b) => a - b)
    .map((group) => groupHealth(group, parts, members, { active, cutIds, vitals }));
  const commits = new Map(groups.map(({ group, commitIndex }) => [group, commitIndex]));
  const servers = serverRows(answers, members, commits, vitals);
  // Who was removed, or waits to be added, is a row and no fault; so is an address that nobody has.
  const counted = servers.filter(
    ({ serverId }) => members.size === 0 || (serverId !== undefined && members.has(serverId)),
  );
  const answering = counted.filter(({ isRunning }) => isRunning).length;
  const spare = groups.map(({ aliveReplicas, quorum }) => aliveReplicas - quorum);
  const problems = problemsOf([
    ...listFindings(parts),
    ...parts.flatMap(forecasts),
    ...findings.map((finding) => withTlsRemedy(finding, parts)),
    ...(groups.length === 0 ? [withoutMembers(servers)] : groupFindings(groups, counted)),
    ...versionFindings(parts, groups),
    ...counted.flatMap((server) => serverFindings(server, counted)),
  ]);
  return {
    verdict: verdictOf(problems),
    problems,
    canLose: Math.max(0, spare.length === 0 ? 0 : Math.min(...spare)),
    serverCount: Math.max(members.size, counted.length),
    members: counted,
    answering,
    clusterVersion: Math.max(...statuses.map((one) => one.clusterVersion ?? 0), FIRST_VERSION),
    versionHolds: statuses.flatMap((one) => one.versionHolds ?? []),
    groups,
    servers,
  };
}

/** A server's own figures, or else the newest that another server has from it. */
function vitalsOf(
  statuses: readonly ClusterStatus[],
  active: ReadonlyMap<ServerId, ServerStatus>,
): ReadonlyMap<ServerId, ServerVitals> {
  const own = statuses.flatMap(({ vitals = [] }) => vitals.slice(0, 1));
  const heard = statuses.flatMap(({ vitals = [] }) => vitals.slice(1));
  return new Map(
    [...heard.toSorted((a, b) => a.uptimeMs - b.uptimeMs), ...own]
      .filter(({ serverId }) => active.has(serverId))
      .toSorted((a, b) => a.serverId - b.serverId)
      .map((one) => [one.serverId, one]),
  );
}

/** Whom to ask beside those that were: servers named by an answer, none of which answered. */
export function unaskedAddresses(answers: readonly ServerAnswer[]): string[] {
  const statuses = answers.flatMap(({ status }) => (status === undefined ? [] : [status]));
  const answered = new Set(statuses.map(({ header }) => header.serverId));
  const asked = new Set(answers.map(({ address }) => address));
  const addresses = [...membersOf(statuses).values()]
    .filter(({ serverId }) => !answered.has(serverId))
    .map(({ grpcAddress }) => grpcAddress);
  return addresses.filter((address) => address !== "" && !asked.has(address));
}

/** A group in one cell. */
export function groupText(group: number): string {
  return group === 0 ? "0 root" : `${group} shard`;
}

function* groupFindings(
  groups: readonly GroupHealth[],
  servers: readonly ServerHealth[],
): Generator<Finding> {
  const remedy = servers.some((one) => one.quarantine !== undefined) ? RECOVERY_REMEDY : undefined;
  for (const { aliveReplicas, group, leaderServerId, quorum, replicas } of groups) {
    const subject = String(group);
    if (aliveReplicas < quorum) {
      const cause = `it needs ${quorum} of its ${replicas} servers, and has ${aliveReplicas}`;
      yield { kind: "noQuorum", subject, cause, remedy };
    } else if (leaderServerId === undefined) {
      yield { kind: "noLeader", subject, cause: "an election is in progress" };
    }
  }
}

/** A leader of an earlier release still serves. One with only a noop is founding a cluster. */
function versionFindings(
  parts: readonly ClusterStatus[],
  groups: readonly GroupHealth[],
): Finding[] {
  const leader = parts.find(({ header }) => header.serverId === groups[0]?.leaderServerId);
  const version = Math.max(...parts.map((one) => one.clusterVersion ?? FIRST_VERSION));
  const { header, supportedVersion = 0 } = leader ?? {};
  const refuses = supportedVersion > SERVED_VERSION && (header?.revision ?? 0) > 1;
  if (version >= SERVED_VERSION || !refuses) return [];
  const cause = `it is at version ${version}, which rises only when every server answers`;
  return [{ kind: "clusterTooOld", subject: "0", cause }];
}

function serverFindings(server: ServerHealth, all: readonly ServerHealth[]): Finding[] {
  const { abstention, address, appliedLag = 0, isRunning, relay, serverId } = server;
  const subject = String(serverId ?? address);
  if (server.quarantine !== undefined) return [quarantineFinding(subject, server.quarantine)];
  const findings: Finding[] = [];
  const error = relay?.dialError ?? server.error;
  if (error !== undefined) {
    const kind = isRunning ? "serverNotDialled" : "serverDown";
    findings.push({
      kind,
      subject,
      ...(serverId === undefined && unanswered([address])),
      ...dialFailure(address, error),
    });
  }
  if (abstention !== undefined)
    findings.push({ kind: "serverDown", subject, ...inactive(server, all) });
  if (appliedLag > LAG_MAX) {
    const cause = `it has yet to apply ${appliedLag} entries`;
    findings.push({ kind: "serverBehind", subject, cause });
  }
  return findings;
}

function dialFailure(address: string, error: string): Pick<Finding, "cause" | "remedy"> {
  if (error.startsWith(OTHER_CLUSTER)) {
    const remedy =
      "start it on its own data directory, or use `cadastre cluster replace` if that is lost";
    return { cause: `${OTHER_CLUSTER} (${address})`, remedy };
  }
  return tlsFailureIn(error, address) ?? { cause: `${NO_ANSWER} (${address})` };
}

/** The members by id, as the newest answer names them. */
export function membersOf(statuses: readonly ClusterStatus[]): Map<ServerId, ServerStatus> {
  const oldestFirst = statuses.toSorted((a, b) => a.header.revision - b.header.revision);
  const newest = oldestFirst.at(-1);
  const members = (newest?.servers ?? []).map((server) => [server.serverId, server] as const);
  return new Map(members.toSorted(([a], [b]) => a - b));
}

interface Standing {
  /** The members that are not known to be inactive, or to have a disk that hangs. */
  readonly active: ReadonlyMap<ServerId, ServerStatus>;
  readonly cutIds: ReadonlySet<ServerId>;
  readonly vitals: ReadonlyMap<ServerId, ServerVitals>;
}

function groupHealth(
  group: number,
  statuses: readonly ClusterStatus[],
  members: ReadonlyMap<ServerId, ServerStatus>,
  { active, cutIds, vitals }: Standing,
): GroupHealth {
  const views = statuses.flatMap((status) =>
    status.groups.filter((one) => one.group === group).map((view) => ({ status, view })),
  );
  const newestFirst = views.toSorted((a, b) => b.view.term - a.view.term);
  const leading = newestFirst.find(({ view }) => view.role === "leader");
  const answered = new Set(views.map(({ status }) => status.header.serverId));
  const newest = newestFirst[0]?.view;
  const leaderServerId =
    leading?.status.header.serverId ?? claimedLeader(newest, statuses, answered);
  // If the leader does not answer here, its followers tell which servers are up.
  const followers = views.filter(
    ({ view }) => leaderServerId !== undefined && view.leaderServerId === leaderServerId,
  );
  const reached = new Set(
    (leading === undefined ? followers : [leading])
      .flatMap(({ status }) => reachedBy(status))
      .map((one) => one.serverId),
  );
  const holders = votersOf(leading?.view ?? latestOf(views.map(({ view }) => view)), members);
  const alive = [...holders].filter(
    (server) =>
      active.has(server) && (answered.has(server) || reached.has(server) || vitals.has(server)),
  );
  const quorum = Math.floor(holders.size / 2) + 1;
  // A cut link takes away a spare server. If it takes the quorum too, the group has no leader.
  const linked = alive.filter((server) => !cutIds.has(server));
  const largest = (of: (view: GroupStatus) => number): number =>
    Math.max(0, ...views.map(({ view }) => of(view)));
  return {
    group,
    leaderServerId,
    term: newest?.term ?? (0 as Term),
    commitIndex: largest((view) => view.commitIndex),
    appliedIndex: leading?.view.appliedIndex ?? largest((view) => view.appliedIndex),
    replicas: holders.size,
    aliveReplicas: Math.max(linked.length, Math.min(alive.length, quorum)),
    quorum,
  };
}

/** A frozen server keeps its connections, so it must also answer the probes, if there are any. */
function reachedBy({ servers, vitals }: ClusterStatus): ServerStatus[] {
  const quiet = vitals?.[0]?.links.filter(({ silentMs }) => silentMs >= QUIET_MS) ?? [];
  return servers.filter(
    ({ reachable, serverId }) => reachable && !quiet.some((one) => one.serverId === serverId),
  );
}

/** While voters change, those of before count as well; of a group that nobody knows, all do. */
function votersOf(
  view: GroupStatus | undefined,
  members: ReadonlyMap<ServerId, ServerStatus>,
): ReadonlySet<ServerId> {
  const { voterServerIds = [], outgoingServerIds = [] } = view?.membership ?? {};
  return new Set(
    voterServerIds.length === 0 ? members.keys() : [...voterServerIds, ...outgoingServerIds],
  );
}

function latestOf(views: readonly GroupStatus[]): GroupStatus | undefined {
  return views.toSorted((a, b) => b.membership.changeCount - a.membership.changeCount)[0];
}

/** A leader that does not answer here counts when some server that does reaches it. */
function claimedLeader(
  newest: GroupStatus | undefined,
  statuses: readonly ClusterStatus[],
  answered: ReadonlySet<ServerId>,
): ServerId | undefined {
  const claimed = newest?.leaderServerId;
  if (claimed === undefined || answered.has(claimed)) return undefined;
  const isReached = statuses.some(({ servers }) =>
    servers.some(({ serverId, reachable }) => serverId === claimed && reachable),
  );
  return isReached ? claimed : undefined;
}

function serverRows(
  answers: readonly ServerAnswer[],
  members: ReadonlyMap<ServerId, ServerStatus>,
  commits: ReadonlyMap<number, number>,
  vitals: ReadonlyMap<ServerId, ServerVitals>,
): ServerHealth[] {
  const statuses = answers.flatMap(({ status }) => status ?? []);
  const rows: ServerHealth[] = [];
  const seen = new Set<ServerId>();
  for (const { address, elapsedMs, relay, status } of answers) {
    if (status === undefined || seen.has(status.header.serverId)) continue;
    const { serverId } = status.header;
    seen.add(serverId);
    const { abstention } = status;
    const groups = abstention === undefined ? status.groups : [];
    const lags = groups.map((one) => (commits.get(one.group) ?? 0) - one.appliedIndex);
    rows.push({
      serverId,
      address: members.get(serverId)?.grpcAddress ?? address,
      answerMs: elapsedMs,
      error: undefined,
      abstention: abstentionOf(status, statuses),
      quarantine: quarantineIn(abstentionOf(status, statuses)),
      leads: groups.filter(({ role }) => role === "leader").map(({ group }) => group),
      uptimeMs: status.uptimeMs,
      appliedLag: Math.max(0, ...lags),
      productVersion: status.productVersion,
      supportedVersion: status.supportedVersion ?? FIRST_VERSION,
      isRunning: true,
      relay,
      vitals: vitals.get(serverId),
      tls: status.tls,
      exposure: status.exposure,
    });
  }
  const silent = {
    abstention: undefined,
    answerMs: undefined,
    leads: undefined,
    uptimeMs: undefined,
    appliedLag: undefined,
  };
  for (const { address, status, error = "no answer", isVouchedFor, rejection } of answers) {
    if (status !== undefined) continue;
    const member = [...members.values()].find(({ grpcAddress }) => grpcAddress === address);
    if (member !== undefined && seen.has(member.serverId)) continue;
    if (member !== undefined) seen.add(member.serverId);
    const heard = member && vitals.get(member.serverId);
    const isRunning = isVouchedFor ?? heard !== undefined;
    const known = { serverId: member?.serverId, quarantine: quarantineIn(rejection) };
    rows.push({ ...known, address, error, ...silent, isRunning, vitals: heard });
  }
  return rows.toSorted((a, b) => (a.serverId ?? Infinity) - (b.serverId ?? Infinity));
}
