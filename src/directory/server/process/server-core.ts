/**
 * A server without its sockets and disks: groups, services and duties over ports. The process puts
 * real adapters under it, tests and simulations put their own.
 */

import type { PlacementMetrics, RpcMetrics, SafetyMetrics } from "../../admin/port.ts";
import { BackupError } from "../../backup/errors.ts";
import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import type { ClusterRecord } from "../../machine/root/types.ts";
import { SETTLE_ELECTIONS } from "../../replica/leader-spread.ts";
import type { ForwardAnswer, ForwardCall } from "../../replica/ports.ts";
import type { Abstention, ServerStatus } from "../../../common/wire/api.ts";
import type { ApiServices } from "../../../common/wire/api-services.ts";
import type { OpenHeartbeat } from "../../../common/wire/streams/heartbeat.ts";
import { heartbeats } from "../features/heartbeat/stream.ts";
import { composePipelines } from "../calls/pipeline.ts";
import { BackupDuties, type BackupPorts } from "../features/backups/duties.ts";
import { RecoveryFence } from "../features/backups/recovery-fence.ts";
import { PEER_STATUS } from "../features/cluster/status.ts";
import type { Vitals } from "../../health/findings/vitals.ts";
import { startWatches } from "../features/watch/watches.ts";
import { ClusterServers } from "../groups/cluster-servers.ts";
import { CONFIG_DEFAULTS, type ServerConfig } from "../config/schema.ts";
import { dispatch, NOT_LEADER } from "../peers/dispatcher.ts";
import { shardGroups } from "./data-store.ts";
import { dutiesOf } from "../features/duties.ts";
import { DutyRunner, onceServed } from "../groups/duty-runner.ts";
import { forwardedHandler } from "../features/leases/forwarded.ts";
import type { GroupsOptions, ServerGroups } from "../groups/groups.ts";
import { LeaderSpreader } from "../features/cluster/leader-spreader.ts";
import { slowLeaderDuty } from "../features/cluster/slow-leader.ts";
import type { PaceGauge } from "../peers/pace/pace-gauge.ts";
import { Revocations } from "../../../common/tls/revocations.ts";
import { startMeasured } from "./measured-groups.ts";
import { REMOVED } from "./participation.ts";
import { placements } from "../features/placement/placements.ts";
import type { ClusterGroups } from "../groups/cluster-groups.ts";
import { accessesOf } from "../features/cluster/operated-group.ts";
import { RenewalBatcher } from "../features/leases/renewal-batcher.ts";
import { RouteMemo } from "../calls/records.ts";
import type { ClusterFacts, Serving } from "../features/serving.ts";
import { ERROR_TEXTS, HANDLERS } from "../features/services.ts";

/** Renewals of one tick share an entry. */
const RENEWAL_INTERVAL_MS = 50;
/** One keyspace's lease terms in an answer, with the longest name. */
const LEASE_TERM_BYTES = 96;

export interface ServerCoreOptions extends Omit<
  GroupsOptions,
  "onRootApplied" | "onDigestMark" | "servers" | "pace" | "ownDelay" | "heldTime"
> {
  /** By default what the configuration says, and the root. */
  readonly servers?: ClusterServers;
  /** The store that a server is durably known by here; by default none is. */
  readonly rememberedStoreOf?: (server: ServerId) => string | undefined;
  /** Of this server's data directory. */
  readonly storeUuid?: string;
  /** How long the oldest lease call has waited in the transport. By default none waits. */
  readonly leaseDelayMs?: () => number;
  readonly productVersion: string;
  readonly tls?: ClusterFacts["tls"];
  readonly disk?: ClusterFacts["disk"];
  readonly usage?: ClusterFacts["usage"];
  readonly backupFailure?: ClusterFacts["backupFailure"];
  readonly nodeCertificates?: ClusterFacts["nodeCertificates"];
  readonly quarantineOf?: ClusterFacts["quarantineOf"];
  /** What one frame of a watch may weigh; simulations draw small ones. */
  readonly watchFrameBytesMax?: number;
  readonly heartbeatPartBytes?: Serving["heartbeatPartBytes"];
  /** Aborted when the server drains. */
  readonly drain: AbortSignal;
  /** Whether leaders are spread over the servers now; by default always. */
  readonly spreadsLeaders?: () => boolean;
  /** By default the server cannot be recovered, and halts if its state diverges. */
  readonly backupPorts?: BackupPorts;
  /** By default nothing is revoked. */
  readonly revocations?: Serving["revocations"] | undefined;
}

export interface ServerCore extends ServerGroups {
  readonly services: ApiServices;
  readonly heartbeat: OpenHeartbeat;
  readonly clusterFacts: ClusterFacts;
  readonly pace: PaceGauge;
  readonly vitals: Vitals;
  /** Answers commands that other servers forward here. */
  readonly onForward: (call: ForwardCall) => Promise<ForwardAnswer>;
  /** A tick that was due `plannedMs` after the last one; by default, one tick interval. */
  tick(plannedMs?: number): void;
  /** Watch streams that are open. */
  watches(): number;
  /** Renewals of sessions, by how they ended. */
  renewalCounts(): Readonly<Record<string, number>>;
  placementMetrics(): readonly PlacementMetrics[];
  rpcMetrics(): readonly RpcMetrics[];
  safetyMetrics(): Omit<SafetyMetrics, "backups">;
}

export function createServerCore(options: ServerCoreOptions): ServerCore {
  const { config, clock, logger } = options;
  const runner = new DutyRunner(clock);
  const servers = options.servers ?? new ClusterServers(config);
  const onRootApplied = (): void => runner.onRootApplied();
  const onDigestMark = (group: GroupId): void => backups.onDigestMark(group);
  const fence = new RecoveryFence(options.backupPorts?.fenceStore);
  const stopped = (): Abstention | undefined => options.abstention?.() ?? fence.abstention;
  const own = { ...options, servers, fence, abstention: stopped };
  const measured = startMeasured({ ...own, onRootApplied, onDigestMark });
  const { groups, pace, vitals } = measured;
  const renewals = renewalBatchers(groups);
  const placement = placements(groups, logger);
  const backups = backupDuties(own, groups, placement.views);
  const clusterFacts = clusterFactsOf({ ...options, servers, abstention: () => abstention() });
  const abstention = (): Abstention | undefined =>
    stopped() ?? (isRemoved(groups) ? REMOVED : undefined);
  const takesPart = (): boolean => abstention() === undefined;
  const serving: Serving = {
    ...groups,
    get rootState() {
      return groups.rootState;
    },
    views: placement.views,
    renewals,
    backups,
    dataPasses: new Map(),
    revocations: options.revocations ?? new Revocations(),
    watches: startWatches(groups, options),
    facts: clusterFacts,
    pace,
    vitals,
    logger,
    abstention,
    heartbeatPartBytes: options.heartbeatPartBytes,
    meters: [],
    routes: new RouteMemo(),
    errors: ERROR_TEXTS,
    services: (entrance = "fromHandler") => pipelines[entrance],
  };
  const pipelines = composePipelines(serving, HANDLERS);
  runner.add(
    ...dutiesOf(serving, { ...options, servers, cluster: clusterRecord(config, servers) }),
    ...placement.duties.map((duty) => onceServed(groups, duty)),
    ...leaderSpreader(measured, options, servers, pace).duties,
    slowLeaderDuty(groups, pace),
  );
  return {
    ...measured,
    services: pipelines.fromClient,
    heartbeat: heartbeats(serving, options),
    clusterFacts,
    onForward: forwardsTo(serving),
    tick: (plannedMs = config.raft.tickMs) => {
      // Also of a server that was removed: calls under way wait for their answer.
      measured.tick(takesPart(), plannedMs);
      if (!takesPart()) return;
      measured.lifecycle.reconcile();
      runner.tick(plannedMs - config.raft.tickMs);
    },
    watches: () => serving.watches.open.count,
    placementMetrics: () => placement.metrics(),
    safetyMetrics: () => backups.metrics(),
    rpcMetrics: () => serving.meters.flatMap((read) => read() ?? []),
    renewalCounts: () => sumCounts([...renewals.values()]),
  };
}

function forwardsTo(serving: Serving): ServerCore["onForward"] {
  const onCommand = forwardedHandler(serving, serving.renewals);
  return (call) => {
    if (call.method !== undefined) return dispatch(serving, call);
    return serving.abstention() === undefined ? onCommand(call) : Promise.resolve(NOT_LEADER);
  };
}

function backupDuties(
  options: ServerCoreOptions & { readonly servers: ClusterServers; readonly fence: RecoveryFence },
  groups: ClusterGroups,
  views: Serving["views"],
): BackupDuties {
  const ports: BackupPorts = options.backupPorts ?? {
    wallNowMs: () => 0,
    replaceStore: () =>
      Promise.reject(new BackupError("this server has no data directory", "start a new one")),
    onDiverged: options.onHalt,
  };
  const { checkEveryMs } = options.config.integrity ?? CONFIG_DEFAULTS.integrity;
  return new BackupDuties({
    ...options,
    ...ports,
    groups,
    views,
    checkEveryMs,
    peerStatus: PEER_STATUS,
  });
}

function renewalBatchers({ clock, perShard, timers }: ClusterGroups): Serving["renewals"] {
  return perShard((shard) => {
    const { access } = shard;
    const intervalMs = RENEWAL_INTERVAL_MS;
    const termsBytes = (): number => shard.state.keyspaces.size * LEASE_TERM_BYTES;
    // A session keeps its changes until a renewal has shown that the node knows them.
    const has = (nodeId: string): boolean =>
      shard.state.sessions.get(nodeId)?.changes.some(({ kind }) => kind === "granted") === true;
    const newGrants = { has, onNews: shard.onNews };
    return new RenewalBatcher({ access, clock, timers, intervalMs, newGrants, termsBytes });
  });
}

/** It has a part in no group. Where it was never told of any members, nobody tells it so either. */
function isRemoved(groups: ClusterGroups): boolean {
  const hasNoPart = ({ isPast, configuration }: typeof groups.root.replica.core): boolean =>
    isPast || configuration.configuration.voters.length === 0;
  // Every call asks this, and the root nearly always settles it.
  if (!hasNoPart(groups.root.replica.core)) return false;
  const cores = accessesOf(groups).map(({ replica }) => replica.core);
  return cores.some(({ isPast }) => isPast) && cores.every(hasNoPart);
}

function leaderSpreader(
  { groups, host }: ServerGroups,
  options: ServerCoreOptions,
  servers: ClusterServers,
  pace: PaceGauge,
): LeaderSpreader {
  const { raft } = options.config;
  return new LeaderSpreader({
    ...options,
    self: groups.self,
    groups: () => accessesOf(groups),
    sessionCount: (group) => groups.shards.get(group)?.state.sessions.size ?? 0,
    mayMove: options.spreadsLeaders ?? (() => true),
    host,
    others: () => servers.others,
    wantsNoGroups: (server) => pace.wantsNoGroups(server),
    settleMs: SETTLE_ELECTIONS * raft.electionTimeoutTicksMax * raft.tickMs,
  });
}

function sumCounts(batchers: readonly RenewalBatcher[]): Readonly<Record<string, number>> {
  const sum = { extended: 0, refused: 0, failed: 0 };
  for (const { counts } of batchers) {
    sum.extended += counts.extended;
    sum.refused += counts.refused;
    sum.failed += counts.failed;
  }
  return sum;
}

/** What this server knows of itself and of the others without its groups. */
export function clusterFactsOf(
  options: Pick<
    ServerCoreOptions,
    | "config"
    | "clock"
    | "isReachable"
    | "productVersion"
    | "abstention"
    | "storeUuid"
    | "tls"
    | "disk"
    | "usage"
    | "backupFailure"
    | "nodeCertificates"
    | "quarantineOf"
  > & { readonly servers: ClusterServers },
): ClusterFacts {
  const { config, clock, isReachable, storeUuid = "" } = options;
  const { cluster, server } = config;
  const startedAtMs = clock.nowMs();
  const servers = (): ServerStatus[] =>
    options.servers.all.map(({ serverId, grpcAddress, peerAddress, httpAddress }) => ({
      serverId,
      grpcAddress,
      peerAddress,
      httpAddress,
      reachable: serverId === server.id || isReachable(serverId),
    }));
  return {
    clusterName: cluster.name,
    isDevelopment: config.development,
    productVersion: options.productVersion,
    tls: options.tls,
    exposure: config.exposure,
    disk: options.disk,
    usage: options.usage,
    backupFailure: options.backupFailure,
    nodeCertificates: options.nodeCertificates,
    quarantineOf: options.quarantineOf,
    uptimeMs: () => Math.round(clock.nowMs() - startedAtMs),
    servers,
    listDifferences: () => options.servers.differences,
    abstention: () => options.abstention?.(),
    storeUuid,
  };
}

/** What a first leader records as the cluster's identity. */
function clusterRecord(config: ServerConfig, servers: ClusterServers): ClusterRecord {
  const { cluster } = config;
  return {
    clusterId: cluster.id,
    name: cluster.name,
    servers: servers.configured.filter(({ serverId }) => servers.isKnown(serverId)),
    shardGroups: shardGroups(config),
  };
}
