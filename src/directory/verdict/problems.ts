/**
 * The list of problems (decision 0053): every kind, its severity and its words. `status`, the
 * console, the metrics and the alerts all show what {@link problemsOf} returns.
 */

import { SLOW_NODE } from "../../common/base/cluster-version.ts";
import { commandLine } from "../../common/base/text/command-line.ts";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import type { Problem } from "../../common/wire/api.ts";

/** What one server or shard has seen. Findings of one kind about one subject make one problem. */
export interface Finding {
  readonly kind: ProblemKind;
  readonly subject: string;
  readonly cause: string;
  /** Replaces the usual summary of its kind, where that would say more than is known. */
  readonly summary?: string | undefined;
  /** Replaces the usual remedy of its kind. */
  readonly remedy?: string | undefined;
  /** The keyspace that it is about, if it is about only one. */
  readonly keyspace?: string | undefined;
  /** The ranges, copies or moves that are affected, and how many there are in all. */
  readonly count?: number | undefined;
  readonly total?: number | undefined;
}

export type ProblemKind =
  | "noQuorum"
  | "noLeader"
  | "shardSilent"
  | "restoreWaits"
  | "stateLost"
  | "foreignData"
  | "rangesUnowned"
  | "rangesMisplaced"
  | "keyspaceIdle"
  | "keyRulesDiffer"
  | "registryFull"
  | "copyAwaited"
  | "writesRefused"
  | "nodeUnreachable"
  | "releaseSuspect"
  | "rangeSuspect"
  | "nodeCrashing"
  | "nodeUnready"
  | "flushFails"
  | "nodeSilent"
  | "storeFails"
  | "storeReplaced"
  | "copiesMissing"
  | "minInSyncLow"
  | "moveStuck"
  | "serverDown"
  | "serverBehind"
  | "serverListDiffers"
  | "nodeDown"
  | "shardUnchecked"
  | "diskHung"
  | "diskSlow"
  | "diskLow"
  | "certificateExpiring"
  | "descriptorsLow"
  | "memoryLow"
  | "cpuLow"
  | "headroomLow"
  | "renewalsLate"
  | "nodesLate"
  | "nodeIdle"
  | "serverStalls"
  | "linkCut"
  | "linkSlow"
  | "clusterSlow"
  | "serverNotDialled";

/** Where servers and nodes share a kind, a server's subject begins so. No node id has a space. */
export const SERVER_SUBJECT = "server ";

type Words = (
  finding: Finding,
) => readonly [severity: "critical" | "warning" | "notice", summary: string, remedy: string];

/** Problems are listed in this order, so that causes come before their effects. */
const WORDS: Readonly<Record<ProblemKind, Words>> = {
  diskHung: ({ subject }) => [
    "warning",
    `the disk of server ${subject} hangs`,
    "repair or replace that disk, and stop no other server until then",
  ],
  serverDown: ({ subject }) => [
    "warning",
    `server ${subject} is out of service`,
    "start it, or read its log if it runs",
  ],
  linkCut: ({ subject }) => [
    "warning",
    `server ${subject} is cut off from a peer`,
    "check the firewalls and routes between the peer ports, in both directions",
  ],
  serverStalls: ({ subject }) => [
    "warning",
    `server ${subject} keeps pausing`,
    "check its CPU limit, swapping, and other processes on its machine",
  ],
  diskSlow: ({ subject }) => [
    "warning",
    `the disk of server ${subject} is slow`,
    "look for other users of that disk, or replace it",
  ],
  linkSlow: ({ subject }) => [
    "warning",
    `server ${subject} has a slow link`,
    "check its network for congestion and packet loss",
  ],
  renewalsLate: ({ subject }) => [
    "warning",
    `server ${subject} is behind with its renewals`,
    "unless a disk or a link is slow, give the servers more CPU or take load off them",
  ],
  clusterSlow: ({ subject }) => [
    "notice",
    `all servers' ${subject} are slow alike`,
    "no single server is at fault, so look at what they share",
  ],
  noQuorum: ({ subject }) => [
    "critical",
    `${groupName(subject)} has no quorum`,
    "start any missing servers on their own data directories, or repair their disks or the network",
  ],
  noLeader: ({ subject }) => [
    "critical",
    `${groupName(subject)} has no leader`,
    "if this lasts, check that the servers reach each other's peer ports",
  ],
  shardSilent: ({ subject }) => [
    "critical",
    `shard ${subject} does not answer, so its ranges are not checked`,
    "check that its servers run, and that they reach each other's peer ports",
  ],
  serverBehind: ({ subject }) => [
    "warning",
    `server ${subject} is behind`,
    "if it does not catch up, check its disk and its network",
  ],
  stateLost: ({ subject }) =>
    subject === "servers"
      ? ["critical", "the servers have gone back in time", "restore a backup"]
      : ["critical", `a deleted keyspace ${subject} has come back`, "delete it again, or keep it"],
  foreignData: ({ subject }) => [
    "warning",
    `node ${subject} has the data of another cluster`,
    "check the servers' volumes and the node's endpoints",
  ],
  restoreWaits: ({ subject }) => [
    "critical",
    `grants wait ${subject === "reports" ? "for storage nodes " : ""}after a restore`,
    "see `cadastre backup status`",
  ],
  releaseSuspect: () => [
    "warning",
    "most storage nodes keep crashing",
    "roll their release back, or look at what else they share",
  ],
  rangeSuspect: ({ count, subject }) => [
    "warning",
    `keyspace ${subject}: ${counted(count, "range")} may be crashing nodes`,
    "find the cause in the nodes' logs, and deploy the fix",
  ],
  nodeCrashing: ({ subject }) => [
    "warning",
    `node ${subject} keeps crashing`,
    "read its log, and check its memory limit and its network",
  ],
  diskLow: ({ subject }) => [
    "warning",
    `the disk of ${processName(subject)} is nearly full`,
    "free or add disk space before writes fail",
  ],
  storeFails: ({ subject }) => [
    "warning",
    `the store of ${subject} fails`,
    "free or replace its disk",
  ],
  storeReplaced: ({ subject }) => [
    "notice",
    `the store of ${subject} was replaced`,
    "mount its volume and restart it, while its replicas have other in-sync copies; if the old " +
      `store is gone, accept the new one with \`${commandLine("node re-onboard", [subject])}\``,
  ],
  nodesLate: ({ subject }) => [
    "warning",
    `most nodes of shard ${subject} have had late renewals`,
    "no single node is at fault, so look at the servers' CPU and at what the nodes share",
  ],
  nodeSilent: ({ count, subject }) => [
    "warning",
    `node ${subject} is silent${count ? ` and still owns ${counted(count, "range")}` : ""}`,
    "check that its process runs and reaches the servers",
  ],
  nodeUnreachable: ({ subject }) => [
    "critical",
    `node ${subject} is unreachable`,
    "correct the address that it advertises or the network, or move its ranges with " +
      `\`${commandLine("node drain", [subject])}\``,
  ],
  rangesMisplaced: ({ count, keyspace = "", subject }) => [
    "warning",
    `node ${subject} ${count ? `owns ${counted(count, "range")}` : "recently owned ranges"} ` +
      `of keyspace ${keyspace}, which it did not join for`,
    count
      ? `grant its ranges to a node of ${keyspace}, or restart it with that keyspace added`
      : "check whether that service took writes; this problem ends by itself within minutes",
  ],
  nodeUnready: ({ count, keyspace, subject }) => [
    "warning",
    `node ${subject} is not ready for ${count ? `${counted(count, "range")} of ` : ""}${keyspace}`,
    "fix the cause on the node, which is then used again without a restart",
  ],
  flushFails: ({ count, keyspace, subject }) => [
    "warning",
    `node ${subject} cannot save ${counted(count, "range")} of ${keyspace}, so balancing waits`,
    "fix the cause or raise drainMs before you stop or drain it, which would lose unsaved state",
  ],
  nodeDown: ({ subject }) => [
    "notice",
    `node ${subject} is down`,
    `start it, or run \`${commandLine("node remove", [subject])}\` if it is gone for good`,
  ],
  rangesUnowned: ({ count, subject, total }) => [
    "critical",
    `keyspace ${subject}: no owner for ${digits(count)} of ${counted(total, "range")}`,
    `if this lasts, see \`${commandLine("range list", [subject], { unowned: true })}\` ` +
      "and `explain range`",
  ],
  copyAwaited: ({ count, keyspace, subject }) => [
    "critical",
    `keyspace ${keyspace}: requests to ${counted(count, "range")} wait for node ${subject}`,
    `start it, or run \`${commandLine("node remove", [subject])}\` if it is gone for good`,
  ],
  writesRefused: ({ count, subject }) => [
    "critical",
    `keyspace ${subject}: writes are refused in ${counted(count, "range")}`,
    "start or add a storage node, or lower --min-in-sync",
  ],
  copiesMissing: ({ count, subject, total }) => [
    "warning",
    `keyspace ${subject}: ${digits(count)} of ${digits(total)} copies missing`,
    "start any node that is down or add one with a mover, and follow the repair with " +
      "`cadastre move list`",
  ],
  minInSyncLow: ({ subject }) => [
    "notice",
    `keyspace ${subject}: a write may be acknowledged on one disk`,
    `require two with \`${commandLine("keyspace update", [subject], { "min-in-sync": 2 })}\``,
  ],
  moveStuck: ({ count, subject }) => [
    "warning",
    `keyspace ${subject}: ${counted(count, "move")} stuck`,
    "check the nodes' disks and transfer addresses, and see `cadastre move list`",
  ],
  keyRulesDiffer: ({ subject }) => [
    "warning",
    `keyspace ${subject}: key rules differ`,
    "give every sidecar, gateway and middleware the same ones, or finish replacing a rule",
  ],
  registryFull: () => [
    "warning",
    "the registry of storage nodes is full, so new ones cannot join",
    "remove nodes that are gone with `cadastre node remove`, and check nodes.expireAfterMs",
  ],
  certificateExpiring: ({ subject }) => [
    "notice",
    `the certificate of ${processName(subject)} is near its end`,
    "replace its certificate and key files, which needs no restart" +
      (subject.startsWith(SERVER_SUBJECT) ? "" : "; this notice then ends within an hour"),
  ],
  descriptorsLow: ({ subject }) => [
    "notice",
    `server ${subject} is running out of file descriptors`,
    "look for a client that leaks connections, or restart it with a higher `ulimit -n`",
  ],
  memoryLow: ({ subject }) => [
    "notice",
    `server ${subject} is running out of memory`,
    "raise the memory limit of its container or unit",
  ],
  cpuLow: ({ subject }) => [
    "notice",
    `server ${subject} has too little CPU to spare for a failover`,
    "give every server more CPU, or lengthen the leases",
  ],
  headroomLow: ({ keyspace, subject }) => [
    "notice",
    `keyspace ${keyspace}: too little headroom for its ${subject}`,
    `add storage nodes${subject === "data" ? " or disk space" : ""} before one is lost`,
  ],
  nodeIdle: ({ subject }) => [
    "notice",
    `node ${subject} is drained and idle`,
    `run \`${commandLine("node undrain", [subject])}\` if it should serve again`,
  ],
  keyspaceIdle: ({ subject }) => [
    "notice",
    `keyspace ${subject} is not served`,
    "start a storage node when you need it again",
  ],
  serverListDiffers: () => [
    "notice",
    "cluster.servers differs from the membership",
    "see `cadastre cluster members`",
  ],
  shardUnchecked: ({ subject }) => [
    "notice",
    `shard ${subject} is not checked`,
    "finish the upgrade, or ask a server that holds the shard",
  ],
  serverNotDialled: ({ subject }) => [
    "notice",
    `server ${subject} runs, but cannot be dialled from here`,
    "if clients run here, check their way to that address",
  ],
};

export const PROBLEM_KINDS = Object.keys(WORDS) as readonly ProblemKind[];

/** A slow node reports that as an error of its store, so both have one kind and one alert. */
const slowNode: Words = ({ subject }) => [
  "warning",
  `node ${subject} is much slower than its peers`,
  "fix the cause on the node, which is then used again without a restart",
];

/** Adds up the findings of several shards. The first one's cause stands for all. */
export function problemsOf(findings: readonly Finding[]): Problem[] {
  const merged = new Map<string, Finding>();
  for (const finding of findings) {
    const key = `${finding.kind} ${finding.subject} ${finding.keyspace}`;
    const first = merged.get(key);
    merged.set(key, { ...(first ?? finding), count: (first?.count ?? 0) + (finding.count ?? 0) });
  }
  const problems = [...merged.values()].map((finding) => {
    const { cause, count = 0, keyspace, kind, subject } = finding;
    const isSlowNode = kind === "storeFails" && cause.startsWith(SLOW_NODE);
    const [severity, summary, usual] = (isSlowNode ? slowNode : WORDS[kind])(finding);
    const keyspaces = keyspace === undefined ? [] : [keyspace];
    const remedy = finding.remedy ?? usual;
    return {
      kind,
      severity,
      subject,
      keyspaces,
      count,
      summary: finding.summary ?? summary,
      cause,
      remedy,
    };
  });
  return inOrder(problems);
}

/** Further problems of a kind go to the end, so that a list that is cut short has every kind. */
const LEADING_PER_KIND = 5;

export function inOrder<T extends Pick<Problem, "kind" | "subject">>(problems: readonly T[]): T[] {
  const rank = ({ kind }: T): number => PROBLEM_KINDS.indexOf(kind as ProblemKind);
  const all = problems.toSorted(
    (a, b) => rank(a) - rank(b) || compareStrings(a.subject, b.subject),
  );
  const leads = ({ kind }: T, at: number): boolean => all[at - LEADING_PER_KIND]?.kind !== kind;
  return [...all.filter(leads), ...all.filter((one, at) => !leads(one, at))];
}

function processName(subject: string): string {
  return subject.startsWith(SERVER_SUBJECT) ? subject : `node ${subject}`;
}

function groupName(group: string): string {
  return group === "0" ? "the root group" : `shard ${group}`;
}

function digits(count = 0): string {
  return String(count).replaceAll(/\B(?=(\d{3})+$)/g, ",");
}

function counted(count: number | undefined, noun: string): string {
  return `${digits(count)} ${noun}${count === 1 ? "" : "s"}`;
}
