/**
 * The problems of storage nodes, and of the state that they report.
 */

import { commandLine } from "../../../common/base/text/command-line.ts";
import { counted, processName, type Words } from "./phrases.ts";

export type NodeProblem =
  | "stateLost"
  | "foreignData"
  | "restoreWaits"
  | "releaseSuspect"
  | "rangeSuspect"
  | "nodeCrashing"
  | "diskLow"
  | "storeFails"
  | "storeReplaced"
  | "noRenewals"
  | "nodesLate"
  | "nodeSilent"
  | "nodeUnreachable"
  | "clientCutOff"
  | "linkSuspect"
  | "rangesMisplaced"
  | "nodeUnready"
  | "flushFails"
  | "alarmsFail"
  | "nodeDown";

export const NODE_WORDS: Readonly<Record<NodeProblem, Words>> = {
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
  noRenewals: ({ subject }) => [
    "critical",
    `no node of shard ${subject} renews its leases`,
    "check that the nodes run and reach the servers; they get their ranges back when they renew",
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
  clientCutOff: ({ keyspace, subject }) => [
    "warning",
    `${subject.includes(" ") ? "a" : "node"} ${subject} is cut off from owners of ${keyspace}`,
    "check its outgoing connections: its routes, firewall, name lookups and certificates",
  ],
  linkSuspect: ({ subject }) => [
    "warning",
    `keyspace ${subject}: a link to an owner is broken`,
    "look again in a minute, when the cluster has found out which side is at fault",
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
  alarmsFail: ({ count, keyspace, subject }) => [
    "warning",
    `keyspace ${keyspace}: ${counted(count, "alarm")} failing on node ${subject}`,
    "fix the alarm handler or what it calls; each alarm is retried until it succeeds",
  ],
  nodeDown: ({ subject }) => [
    "notice",
    `node ${subject} is down`,
    `start it, or run \`${commandLine("node remove", [subject])}\` if it is gone for good`,
  ],
};
