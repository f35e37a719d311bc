/**
 * The problems of servers and their groups.
 */

import { groupName, type Words } from "./phrases.ts";
import { REACH_SERVED_VERSION, SERVED_VERSION } from "../../../common/base/cluster-version.ts";

export type ServerProblem =
  | "diskHung"
  | "serverDown"
  | "linkCut"
  | "serverStalls"
  | "diskSlow"
  | "linkSlow"
  | "renewalsLate"
  | "clusterSlow"
  | "noQuorum"
  | "noLeader"
  | "clusterTooOld"
  | "shardSilent"
  | "serverBehind"
  | "backupsFail";

export const SERVER_WORDS: Readonly<Record<ServerProblem, Words>> = {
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
  clusterTooOld: () => [
    "critical",
    `the cluster is below version ${SERVED_VERSION}, and serves nobody`,
    REACH_SERVED_VERSION,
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
  backupsFail: ({ subject }) => [
    "warning",
    `the scheduled backups of server ${subject} fail`,
    "check that its backup.dir is writable and has space; it tries again within a minute",
  ],
};
