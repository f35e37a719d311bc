/**
 * How much harm each kind of problem does. A headline names the problem that does the most.
 */

import type { NodeProblem } from "./words/nodes.ts";
import type { Notice } from "./words/notices.ts";
import type { RangeProblem } from "./words/ranges.ts";
import type { ServerProblem } from "./words/servers.ts";

/** It is defined here, so that no kind can be added without a rank. */
export type ProblemKind = ServerProblem | NodeProblem | RangeProblem | Notice;

/** The worst comes first. */
const HARMS = [
  /** A whole group serves nobody. */
  "groupDown",
  /** What was acknowledged is missing. */
  "stateLost",
  /** Some ranges serve nothing. */
  "rangesDown",
  /** Some ranges serve only reads. */
  "writesDown",
  /** Some requests fail, or reach the wrong node. */
  "requestsFail",
  /** All is served, but the next failure may cost an outage or data. */
  "marginLost",
  /** Requests or background work take longer. */
  "delay",
  "none",
] as const;

const HARM_OF: Readonly<Record<ProblemKind, (typeof HARMS)[number]>> = {
  noQuorum: "groupDown",
  noLeader: "groupDown",
  clusterTooOld: "groupDown",

  stateLost: "stateLost",

  shardSilent: "rangesDown",
  restoreWaits: "rangesDown",
  noRenewals: "rangesDown",
  nodeUnreachable: "rangesDown",
  rangesUnowned: "rangesDown",
  copyAwaited: "rangesDown",

  writesRefused: "writesDown",

  releaseSuspect: "requestsFail",
  rangeSuspect: "requestsFail",
  nodeCrashing: "requestsFail",
  nodeSilent: "requestsFail",
  nodeUnready: "requestsFail",
  clientCutOff: "requestsFail",
  linkSuspect: "requestsFail",
  rangesMisplaced: "requestsFail",
  keyRulesDiffer: "requestsFail",

  diskHung: "marginLost",
  serverDown: "marginLost",
  linkCut: "marginLost",
  serverBehind: "marginLost",
  renewalsLate: "marginLost",
  nodesLate: "marginLost",
  foreignData: "marginLost",
  diskLow: "marginLost",
  storeFails: "marginLost",
  flushFails: "marginLost",
  copiesMissing: "marginLost",
  backupsFail: "marginLost",
  minInSyncLow: "marginLost",
  replicasLow: "marginLost",
  copiesShareMachine: "marginLost",
  storeReplaced: "marginLost",
  headroomLow: "marginLost",

  serverStalls: "delay",
  diskSlow: "delay",
  linkSlow: "delay",
  clusterSlow: "delay",
  alarmsFail: "delay",
  moveStuck: "delay",
  importUnfinished: "delay",
  registryFull: "delay",
  drainBlocked: "delay",

  nodeDown: "none",
  certificateExpiring: "none",
  descriptorsLow: "none",
  memoryLow: "none",
  cpuLow: "none",
  rangesUneven: "none",
  rangesUngranted: "none",
  nodeIdle: "none",
  keyspaceIdle: "none",
  serverListDiffers: "none",
  serverNotDialled: "none",
};

/** 0 is the worst. A kind of a later release comes after all known ones. */
export function harmRank(kind: string): number {
  return Object.hasOwn(HARM_OF, kind) ? HARMS.indexOf(HARM_OF[kind as ProblemKind]) : HARMS.length;
}

/** These decide the verdict. */
export function isGroupDown({ kind }: { readonly kind: string }): boolean {
  return harmRank(kind) === HARMS.indexOf("groupDown");
}
