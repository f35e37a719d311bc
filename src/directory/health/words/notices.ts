/**
 * Forecasts, and other things that harm no request yet.
 */

import { commandLine } from "../../../common/base/text/command-line.ts";
import { counted, processName, SERVER_SUBJECT, type Words } from "./phrases.ts";

export type Notice =
  | "certificateExpiring"
  | "descriptorsLow"
  | "memoryLow"
  | "cpuLow"
  | "headroomLow"
  | "drainBlocked"
  | "replicasLow"
  | "copiesShareMachine"
  | "rangesUneven"
  | "rangesUngranted"
  | "nodeIdle"
  | "keyspaceIdle"
  | "serverListDiffers"
  | "serverNotDialled";

export const NOTICE_WORDS: Readonly<Record<Notice, Words>> = {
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
  drainBlocked: ({ count, keyspace, subject }) => [
    "notice",
    `node ${subject} keeps ${counted(count, "range")} of ${keyspace} that no other node may take`,
    "start another storage node",
  ],
  replicasLow: ({ subject }) => [
    "notice",
    `keyspace ${subject}: one lost disk loses data`,
    `keep three copies with \`${commandLine("keyspace update", [subject], { replicas: 3 })}\``,
  ],
  copiesShareMachine: ({ count, subject }) => [
    "notice",
    `keyspace ${subject}: copies of ${counted(count, "range")} share a machine`,
    "run its nodes on as many machines as it has replicas, and the copies move there",
  ],
  rangesUneven: ({ count, subject }) => [
    "notice",
    `keyspace ${subject}: balancing cannot spread ${counted(count, "range")}`,
    "change the keys, or give the range a larger node",
  ],
  rangesUngranted: ({ count, subject }) => [
    "notice",
    `keyspace ${subject}: no grant for ${counted(count, "range")}`,
    "grant them when they are needed",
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
  serverNotDialled: ({ subject }) => [
    "notice",
    `server ${subject} runs, but cannot be dialled from here`,
    "if clients run here, check their way to that address",
  ],
};
