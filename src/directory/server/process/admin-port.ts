/**
 * What the HTTP surface may ask of this server: everything from memory, about this process alone.
 * The shapes are those of admin/port.ts.
 */

import type {
  AdminPort,
  AdminStatus,
  BackupMetrics,
  GroupHealth,
  GroupMetrics,
  HistogramSnapshot,
  MetricsSnapshot,
  VerdictMetrics,
} from "../../admin/port.ts";
import type { GroupSnapshots } from "../../replica/snapshots/group-snapshots.ts";
import type { Clock } from "../../replica/ports.ts";
import { commonDelayMs, hungDiskText } from "../../health/slowness.ts";
import type { Abstention, ClusterStatus } from "../../../common/wire/api.ts";
import type { ApiServices } from "../../../common/wire/api-services.ts";
import type { Slowness } from "../peers/pace/pace-gauge.ts";
import { isReplayed } from "../groups/groups.ts";
import type { ServerCore } from "./server-core.ts";
import {
  isBeingFilled,
  lacksQuorum,
  type RootAccess,
  type ShardAccess,
} from "../groups/cluster-groups.ts";
import { heldAccesses } from "../features/cluster/operated-group.ts";

/** Facts that the composition collects while the server runs. */
export interface AdminFacts {
  fatalError: string | undefined;
}

export interface AdminPortOptions {
  readonly core: ServerCore;
  readonly facts: AdminFacts;
  readonly drain: AbortSignal;
  readonly clock: Clock;
  readonly status: () => ClusterStatus;
  /** Absent where there is no gRPC port. */
  readonly refusedCalls?: () => number;
  readonly syncHistogram: () => HistogramSnapshot | undefined;
  readonly backups?: () => BackupMetrics | undefined;
  readonly snapshotSends: () => MetricsSnapshot["snapshotSends"];
}

export function adminPort(options: AdminPortOptions): AdminPort {
  const { core, facts, drain, syncHistogram } = options;
  const { groups } = core;
  return {
    health: () => ({
      fatalError: facts.fatalError,
      // A rejected write ends the process at once (law 29), so only one that hangs shows here.
      storageError: hungDiskText(core.vitals.all()),
      commonDelayMs: commonDelayMs(core.vitals.all()),
      slowness: slownessText(core.pace.slowness),
      abstention: abstentionText(core.clusterFacts.abstention()),
      isDraining: drain.aborted,
      groups: heldAccesses(groups)
        .filter(({ group }) => !isBeingFilled(groups, group))
        .map((access) => groupHealth(options, access)),
    }),
    metrics: () => ({
      groups: heldAccesses(groups).map((access) => groupMetrics(access, core.leaderChanges)),
      watches: core.watches(),
      refusedCalls: options.refusedCalls?.(),
      patienceMs: groups.patienceMs(),
      ownDelay: { waitMs: groups.ownDelay.waitMs, heldMs: groups.heldTime.heldMs },
      renewals: core.renewalCounts(),
      logSync: syncHistogram(),
      vitals: core.vitals.own(),
      disk: core.clusterFacts.disk?.(),
      snapshotSends: options.snapshotSends(),
      clusterVersion: core.groups.rootState.version,
      serverCount: groups.rootState.servers.toValues().filter((one) => !one.isRemoved).length,
      placement: core.placementMetrics(),
      rpcs: core.rpcMetrics(),
      safety: { ...core.safetyMetrics(), backups: options.backups?.() },
    }),
    status: () => toAdminStatus(options.status()),
  };
}

/** Unlike the port, this asks other servers. */
export async function readVerdict({ directory }: ApiServices): Promise<VerdictMetrics | undefined> {
  const answer = await directory.getVerdict({}, { timeoutMs: 10_000 });
  return answer.ok ? answer.value : undefined;
}

function slownessText(slowness: Slowness | undefined): string | undefined {
  if (slowness === undefined) return undefined;
  const { cause, ownMs, peersMs } = slowness;
  return `this server is much slower than its peers (${cause}: ${ownMs} ms against ${peersMs} ms)`;
}

function groupHealth(
  { clock, core }: AdminPortOptions,
  access: RootAccess | ShardAccess,
): GroupHealth {
  const { currentAtMs } = access.replica;
  return {
    group: access.group,
    lacksQuorum: lacksQuorum(core.groups, access.group),
    isReplayed: isReplayed(access),
    awaitsSnapshot: access.replica.snapshots.isAwaited,
    leaderServerId: access.leaderServerId,
    readIndexAgeMs: currentAtMs === undefined ? undefined : clock.nowMs() - currentAtMs,
  };
}

function groupMetrics(
  access: RootAccess | ShardAccess,
  leaderChanges: ServerCore["leaderChanges"],
): GroupMetrics {
  const { core, appliedIndex, pendingProposals, snapshots } = access.replica;
  const { baseIndex, snapshotIndex } = core.status();
  const { counts } = access;
  return {
    group: access.group,
    hasLeader: access.leaderServerId !== undefined,
    isLeader: access.isLeader,
    term: core.term,
    commitIndex: core.commitIndex,
    appliedIndex,
    lastIndex: core.lastIndex,
    logEntries: core.lastIndex - baseIndex,
    logBytes: core.logBytes,
    baseIndex,
    snapshotIndex,
    ...snapshotMetrics(snapshots),
    leaderChanges: leaderChanges.get(access.group)?.changes ?? 0,
    electionsWon: leaderChanges.get(access.group)?.electionsWon ?? 0,
    proposals: { ...counts.proposals },
    proposalsPending: pendingProposals,
    reads: { ...counts.reads },
  };
}

function snapshotMetrics({
  checkpointStats,
  fetchStats,
}: GroupSnapshots): Pick<
  GroupMetrics,
  | "checkpoints"
  | "checkpointSeconds"
  | "lastCheckpointBytes"
  | "snapshotFetches"
  | "snapshotReceivedBytes"
> {
  const { taken, failed, durationMs, lastFileBytes } = checkpointStats;
  return {
    checkpoints: { taken, failed },
    checkpointSeconds: durationMs / 1_000,
    lastCheckpointBytes: lastFileBytes,
    snapshotFetches: { installed: fetchStats.installed, failed: fetchStats.failed },
    snapshotReceivedBytes: fetchStats.receivedBytes,
  };
}

/** The port of a server without groups: one that takes no part, and did not from its start. */
export function abstainingAdminPort(options: {
  readonly facts: AdminFacts;
  readonly drain: AbortSignal;
  readonly status: () => ClusterStatus;
}): AdminPort {
  const { facts, drain, status } = options;
  return {
    health: () => ({
      fatalError: facts.fatalError,
      storageError: undefined,
      abstention: abstentionText(status().abstention),
      isDraining: drain.aborted,
      groups: [],
    }),
    metrics: () => ({
      groups: [],
      watches: 0,
      renewals: {},
      logSync: undefined,
      snapshotSends: { active: 0, results: {}, sentBytes: 0 },
    }),
    status: () => toAdminStatus(status()),
  };
}

function abstentionText(abstention: Abstention | undefined): string | undefined {
  return abstention && `${abstention.reason}: ${abstention.details}`;
}

function toAdminStatus(status: ClusterStatus): AdminStatus {
  const { header, clusterName, productVersion, uptimeMs, servers, groups, abstention } = status;
  return {
    clusterName,
    clusterId: header.clusterId,
    serverId: header.serverId,
    productVersion,
    uptimeMs,
    servers: servers.map(({ reachable, ...server }) => ({ ...server, isReachable: reachable })),
    groups,
    abstention,
  };
}
