/**
 * A server without its sockets and disks: groups, services and duties over ports. The process puts
 * real adapters under it, tests and simulations put their own.
 */

import { READ_INDEX_AGE_MS_MAX } from "../../admin/checks.ts";
import type { PlacementMetrics, RpcMetrics, SafetyMetrics } from "../../admin/port.ts";
import { BackupError } from "../../backup/errors.ts";
import type { GroupId, ServerId } from "../../base/brands.ts";
import type { ClusterRecord } from "../../machine/root/types.ts";
import { SETTLE_ELECTIONS } from "../../replica/leader-spread.ts";
import type { ForwardAnswer, ForwardCall } from "../../replica/ports.ts";
import type { Abstention, ServerStatus } from "../../wire/api.ts";
import type { ApiServices } from "../../wire/api-services.ts";
import { BackupDuties, type BackupPorts } from "../features/backups/duties.ts";
import { ClusterServers } from "../groups/cluster-servers.ts";
import { CONFIG_DEFAULTS, type ServerConfig } from "../config/schema.ts";
import { shardGroups } from "./data-store.ts";
import { dutiesOf } from "../features/duties.ts";
import { DutyRunner } from "../groups/duty-runner.ts";
import { forwardedHandler } from "../features/leases/forwarded.ts";
import { type GroupsOptions, type ServerGroups, startGroups } from "../groups/groups.ts";
import { LeaderSpreader } from "../features/cluster/leader-spreader.ts";
import { meteredServices } from "../calls/metered-services.ts";
import { REMOVED } from "./participation.ts";
import { placements } from "../features/placement/placements.ts";
import { gatedServices } from "../calls/abstention.ts";
import type { ClusterGroups } from "../groups/cluster-groups.ts";
import { accessesOf } from "../features/cluster/operated-group.ts";
import { ProxiedReads } from "../calls/proxied-reads.ts";
import { RenewalBatcher } from "../features/leases/renewal-batcher.ts";
import { answerVersion } from "../calls/versions.ts";
import { Routes } from "../calls/records.ts";
import type { ClusterFacts, Serving } from "../features/serving.ts";
import { ERROR_TEXTS, servicesOf, type Watches } from "../features/services.ts";
import { Drain } from "../features/watch/news.ts";
import { OpenWatches } from "../features/watch/open-watches.ts";
import { acrossShards } from "../features/watch/merged-watch.ts";
import { shardFeeds, watchedSpans } from "../features/watch/shard-feed.ts";
import { shardMapService } from "../features/watch/shard-map-stream.ts";
import { shardsInUse } from "../groups/shard-map.ts";
import { watchService } from "../features/watch/stream.ts";
import { HolderMethods } from "../peers/holder-calls.ts";
import { serveQueries } from "../features/served-queries.ts";
import { routedServices } from "../calls/routed-services.ts";
import { hostWatches, relayWatches } from "../features/watch/relayed-watches.ts";
import type { PeerHandler } from "../peers/peer-calls.ts";
import { serveCuts } from "../features/backups/remote-cuts.ts";

/** Renewals of one tick share an entry. */
const RENEWAL_INTERVAL_MS = 50;
/** One keyspace's lease terms in an answer, with the longest name. */
const LEASE_TERM_BYTES = 96;
const WATCH_START_TIMEOUT_MS = 5_000;

export interface ServerCoreOptions extends Omit<
  GroupsOptions,
  "onRootApplied" | "onDigestMark" | "servers"
> {
  /** By default what the configuration says, and the root. */
  readonly servers?: ClusterServers;
  /** The store that a server is durably known by here; by default none is. */
  readonly rememberedStoreOf?: (server: ServerId) => string | undefined;
  /** Of this server's data directory. */
  readonly storeUuid?: string;
  readonly productVersion: string;
  /** What one frame of a watch may weigh; simulations draw small ones. */
  readonly watchFrameBytesMax?: number;
  /** Whether a peer can be reached, as far as this server sees. */
  readonly isReachable: (server: ServerId) => boolean;
  /** Aborted when the server drains. */
  readonly drain: AbortSignal;
  /** Whether leaders are spread over the servers now; by default always. */
  readonly spreadsLeaders?: () => boolean;
  /** By default the server cannot be recovered, and halts if its state diverges. */
  readonly backupPorts?: BackupPorts;
}

export interface ServerCore extends ServerGroups {
  readonly services: ApiServices;
  readonly clusterFacts: ClusterFacts;
  /** Answers commands that other servers forward here. */
  readonly onForward: (call: ForwardCall) => Promise<ForwardAnswer>;
  /** One tick interval has passed. */
  tick(): void;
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
  const started = startGroups({ ...options, servers, onRootApplied, onDigestMark });
  const { groups, host } = started;
  const renewals = renewalBatchers(groups);
  const placement = placements(groups, logger);
  const backups = backupDuties({ ...options, servers }, groups, placement.views);
  const openWatches = new OpenWatches();
  const clusterFacts = clusterFactsOf({ ...options, servers, abstention: () => abstention() });
  const abstention = (): Abstention | undefined =>
    options.abstention?.() ?? (isRemoved(groups) ? REMOVED : undefined);
  const takesPart = (): boolean => abstention() === undefined;
  const serving: Serving = servingOf(groups, {
    views: placement.views,
    renewals,
    backups,
    openWatches,
    facts: clusterFacts,
    logger,
    services: () => services,
  });
  const { services, answerPeer } = servicesWithPeers(serving, options);
  runner.add(
    ...dutiesOf(serving, { ...options, servers, cluster: clusterRecord(config, servers) }),
    ...placement.duties,
    ...leaderSpreader(started, options, servers).duties,
  );
  const { forwarder } = options;
  const others = (): readonly ServerId[] => servers.others;
  const reads = new ProxiedReads(services, { forwarder, clock, others, self: groups.self });
  const onForward = forwardedHandler(groups, renewals, reads);
  const gated = gatedServices(reads.cover(services), services.cluster.getStatus, abstention);
  const metered = meteredServices(gated, clock);
  return {
    ...started,
    services: metered.services,
    clusterFacts,
    onForward: async (call) =>
      answerVersion(groups, call) ??
      (takesPart() ? (answerPeer(call) ?? onForward(call)) : ABSTAINING),
    tick: () => {
      // Also of a server that was removed: calls under way wait for their answer.
      host.tick();
      if (!takesPart()) return;
      started.lifecycle.reconcile();
      runner.tick();
    },
    watches: () => openWatches.count,
    placementMetrics: () => placement.metrics(),
    safetyMetrics: () => backups.metrics(),
    rpcMetrics: () => metered.metrics(),
    renewalCounts: () => sumCounts([...renewals.values()]),
  };
}

/** The public services, and the calls by which servers lend each other their shards. */
function servicesWithPeers(
  serving: Serving,
  options: ServerCoreOptions,
): { services: ApiServices; answerPeer: PeerHandler } {
  const methods = new HolderMethods(serving);
  serveQueries(serving, methods);
  serveCuts(serving, methods, options.drain);
  const local = servicesOf(serving, watchesOf(serving, options, methods));
  return {
    services: routedServices(serving, local, methods),
    answerPeer: (call) =>
      methods.answerPeer(call) ??
      serving.holders.answerPeer(call) ??
      serving.backups.answerPeer(call),
  };
}

function servingOf(
  groups: ClusterGroups,
  parts: Omit<Serving, keyof ClusterGroups | "routes" | "errors">,
): Serving {
  return {
    ...groups,
    get rootState() {
      return groups.rootState;
    },
    ...parts,
    routes: new Routes(),
    errors: ERROR_TEXTS,
  };
}

function backupDuties(
  options: ServerCoreOptions & { readonly servers: ClusterServers },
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
  return new BackupDuties({ ...options, ...ports, groups, views, checkEveryMs });
}

function renewalBatchers({ clock, perShard, timers }: ClusterGroups): Serving["renewals"] {
  return perShard((shard) => {
    const { access } = shard;
    const intervalMs = RENEWAL_INTERVAL_MS;
    const termsBytes = (): number => shard.state.keyspaces.size * LEASE_TERM_BYTES;
    return new RenewalBatcher({ access, clock, timers, intervalMs, termsBytes });
  });
}

/** It has a part in no group. Where it was never told of any members, nobody tells it so either. */
function isRemoved(groups: ClusterGroups): boolean {
  const cores = accessesOf(groups).map(({ replica }) => replica.core);
  const hasNoPart = ({ isPast, configuration }: (typeof cores)[number]): boolean =>
    isPast || configuration.configuration.voters.length === 0;
  return cores.some(({ isPast }) => isPast) && cores.every(hasNoPart);
}

/** Whoever forwards here looks for the leader again. */
const ABSTAINING: ForwardAnswer = { kind: "failed", outcome: "notApplied", reason: "notLeader" };

function leaderSpreader(
  { groups, host }: ServerGroups,
  options: ServerCoreOptions,
  servers: ClusterServers,
): LeaderSpreader {
  const { raft } = options.config;
  return new LeaderSpreader({
    ...options,
    self: groups.self,
    groups: () => accessesOf(groups),
    mayMove: options.spreadsLeaders ?? (() => true),
    host,
    others: () => servers.others,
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
    "config" | "clock" | "isReachable" | "productVersion" | "abstention" | "storeUuid"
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
    productVersion: options.productVersion,
    uptimeMs: () => Math.round(clock.nowMs() - startedAtMs),
    servers,
    abstention: () => options.abstention?.(),
    storeUuid,
  };
}

function watchesOf(
  groups: Serving,
  { clock, drain, seed, timers, watchFrameBytesMax }: ServerCoreOptions,
  methods: HolderMethods,
): Watches {
  const inUse = (): readonly GroupId[] => shardsInUse(groups.rootState);
  const limits = {
    startTimeoutMs: WATCH_START_TIMEOUT_MS,
    cutOffMs: READ_INDEX_AGE_MS_MAX,
    drain: new Drain(drain),
  };
  const watchOne = watchService({
    findFeed: shardFeeds(groups),
    shardsInUse: inUse,
    clock,
    timers,
    readSlices: groups.readSlices,
    frameBytesMax: watchFrameBytesMax,
    openWatches: groups.openWatches,
    ...limits,
  });
  hostWatches(groups, watchOne, methods, seed);
  const watch = acrossShards({
    watchOne: relayWatches(groups, watchOne, drain),
    shardsInUse: inUse,
    spansOf: (name) => watchedSpans(groups, name, WATCH_START_TIMEOUT_MS),
  });
  return { watch, watchShardMap: shardMapService(groups, limits) };
}

/** What a first leader records as the cluster's identity. */
function clusterRecord(config: ServerConfig, servers: ClusterServers): ClusterRecord {
  const { cluster } = config;
  return {
    clusterId: cluster.id,
    name: cluster.name,
    servers: servers.configured,
    shardGroups: shardGroups(config),
  };
}
