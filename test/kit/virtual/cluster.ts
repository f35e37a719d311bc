/**
 * Whole servers in one process on virtual time: real groups and services over an in-memory network
 * and in-memory disks. Servers crash and restart from what their disks held.
 */

import type { GroupId, Revision, ServerId } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { Result } from "../../../src/common/base/result.ts";
import type { RootState } from "../../../src/directory/machine/root/state.ts";
import { replicaOf } from "../../../src/directory/replica/host.ts";
import type {
  Clock,
  LoadedReplica,
  Logger,
  LogStore,
  Timers,
} from "../../../src/directory/replica/ports.ts";
import {
  type Configuration,
  configurationOf,
  NO_CONFIGURATION,
} from "../../../src/directory/raft/configuration.ts";
import type { Envelope } from "../../../src/directory/raft/messages.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import { startTicker, type Ticker } from "../../../src/directory/replica/ticker.ts";
import type { BackupPorts } from "../../../src/directory/server/features/backups/duties.ts";
import { PROBE } from "../../../src/directory/health/findings/vitals.ts";
import type { ServerConfig } from "../../../src/directory/server/config/schema.ts";
import type { HistoryBounds } from "../../../src/directory/fanout/history.ts";
import {
  createServerCore,
  type ServerCore,
} from "../../../src/directory/server/process/server-core.ts";
import { MemoryLogStore } from "../../../src/testing/memory/memory-log-store.ts";
import {
  MemorySnapshotNetwork,
  MemorySnapshotStore,
} from "../../../src/testing/memory/memory-snapshots.ts";
import { MemoryNetwork } from "../../../src/testing/memory/memory-transport.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import type { Refusal, RequestId } from "../../../src/common/wire/api.ts";
import { there } from "../there.ts";
import { EXCLUSIVE_RANGES, QUIET } from "../values.ts";
import { FINISH_WITHIN_MS, hasSettled } from "./time.ts";

export const ROOT = 0 as GroupId;
export const SHARD = 1 as GroupId;
export const WAIT = { timeoutMs: 10_000 };
/** The terms of a range keyspace without data. */
export const SHORT_LEASES = {
  ...EXCLUSIVE_RANGES,
  leaseDurationMs: 3_000,
  renewIntervalMs: 1_000,
} as const;
/** One synced write of the virtual disks, unless a disk is made slow. */
const SYNC_MS = 1;

export interface VirtualClusterOptions {
  readonly count?: number;
  readonly history?: HistoryBounds;
  /** The number of metadata shards. Default: 1. */
  readonly shards?: number;
  readonly shardReplicas?: number;
  /** Servers know which peers they are connected to. By default all peers seem reachable. */
  readonly tracksLinks?: boolean;
  /** Of the elections' jitter. */
  readonly seed?: number;
  /** How long a message between servers is under way. */
  readonly peerDelayMs?: number;
  /** When checkpoints are taken, and how much of the log is kept; by default none are. */
  readonly storage?: ServerConfig["storage"];
  readonly raft?: ServerConfig["raft"];
  readonly splitAboveRanges?: number;
  readonly nodes?: ServerConfig["nodes"];
  readonly integrity?: ServerConfig["integrity"];
  readonly backupPortsOf?: (id: ServerId) => BackupPorts;
  /** Takes what servers log as an error, which otherwise fails the test. */
  readonly onError?: (id: ServerId, event: string) => void;
  /** The cluster version that a server supports when it starts; undefined: the newest. */
  readonly versionOf?: (id: ServerId) => number | undefined;
  /** The id of a founder's store, by which clients tell clusters apart. Default: none. */
  readonly storeOf?: (id: ServerId) => string;
  /** A server may run the code of a release. */
  readonly coreOf?: (id: ServerId) => typeof createServerCore;
  /** A server's own clock, over the cluster's. */
  readonly clockOf?: (id: ServerId, clock: VirtualClock) => Clock & Timers;
}

/** No checkpoint is ever due. */
const ROOMY: ServerConfig["storage"] = {
  checkpointBytesMin: 1e9,
  logTrailingBytes: 0,
  snapshotBytesPerSecond: 1e9,
};

/** A command that one server handed to another. */
export interface ForwardSeen {
  readonly from: ServerId;
  readonly to: ServerId;
  readonly group: GroupId;
}

const FAILS_ON_ERRORS: Logger = {
  ...QUIET,
  error: (event, fields) => {
    throw new Error(`logged as an error: ${event} ${JSON.stringify(fields)}`);
  },
};

/** What a process leaves behind. */
export interface Disk {
  readonly store: MemoryLogStore;
  readonly snapshots: MemorySnapshotStore;
}

interface RunningServer extends Disk {
  readonly core: ServerCore;
  readonly ticker: Ticker;
  readonly drain: AbortController;
}

export class VirtualCluster {
  readonly clock = new VirtualClock();
  readonly network: MemoryNetwork;
  readonly ids: readonly ServerId[];
  /** What servers have logged as a warning, and which. */
  readonly warnings: { readonly server: ServerId; readonly event: string }[] = [];
  /** Every forwarded command that has arrived somewhere. */
  readonly forwards: ForwardSeen[] = [];
  readonly #options: VirtualClusterOptions;
  readonly #running = new Map<ServerId, RunningServer>();
  readonly #crashed = new Map<ServerId, Disk>();
  readonly #snapshotNetwork: MemorySnapshotNetwork;
  readonly #syncMs = new Map<ServerId, number>();
  /** "server/group" whose replica gets no entries. */
  readonly #stalled = new Set<string>();
  /** Servers that are heard by the others, and hear nothing of them. */
  readonly #deaf = new Set<ServerId>();
  readonly #frozen = new Set<ServerId>();

  constructor(options: VirtualClusterOptions = {}) {
    const { count = 3 } = options;
    this.#options = options;
    this.network = new MemoryNetwork(this.#peerTimers(options.peerDelayMs ?? 0));
    this.#snapshotNetwork = new MemorySnapshotNetwork({
      timers: this.clock,
      reaches: (to, from) => this.network.isConnected(to, from),
      chunkBytes: 4_096,
    });
    this.ids = Array.from({ length: count }, (_, at) => (at + 1) as ServerId);
    const first = configurationOf(this.ids.map((server) => replicaOf(server)));
    for (const id of this.ids) {
      const store = new MemoryLogStore({ replicas: replicasOf(id, first, options.shards) });
      this.#start(id, { store, snapshots: new MemorySnapshotStore() });
    }
  }

  /** A new server that knows of no configuration; who may speak to whom is not judged here. */
  join(id: ServerId): void {
    const replicas = replicasOf(id, NO_CONFIGURATION, this.#options.shards);
    const store = new MemoryLogStore({ replicas });
    this.#start(id, { store, snapshots: new MemorySnapshotStore() });
  }

  core(id: ServerId): ServerCore {
    const server = this.#running.get(id);
    if (server === undefined) throw new Error(`server ${id} is not running`);
    return server.core;
  }

  get runningIds(): ServerId[] {
    return [...this.#running.keys()];
  }

  /** As after an operator's act, the leases of silent nodes run out on time until one renews. */
  endHolds(): void {
    for (const { core } of this.#running.values())
      for (const { silence } of core.groups.shards.values()) silence.end();
  }

  /** Moves time on until a condition holds. */
  async until(condition: () => boolean, limitMs = 20_000): Promise<void> {
    const endMs = this.clock.nowMs() + limitMs;
    await this.clock.settle();
    while (!condition()) {
      if (this.clock.nowMs() > endMs) throw new Error(`not so after ${limitMs} virtual ms`);
      await this.clock.advance(1);
    }
  }

  /** The ready leader of a group, once there is one. */
  async leader(group: GroupId): Promise<ServerId> {
    let found: ServerId | undefined;
    await this.until(() => {
      found = this.runningIds.find((id) => {
        const { groups } = this.core(id);
        const access = group === ROOT ? groups.root : groups.shards.get(group)?.access;
        return access?.replica.core.isLeaderReady === true;
      });
      return found !== undefined;
    });
    return there(found);
  }

  /** Runs a call to its end on virtual time, and expects an answer. */
  async answer<T>(call: Promise<Result<T, Refusal>>): Promise<T> {
    const result = await this.result(call);
    if (!result.ok) throw new Error(`refused: ${result.error.reason}: ${result.error.message}`);
    return result.value;
  }

  async result<T>(call: Promise<T>): Promise<T> {
    await this.until(hasSettled(call), FINISH_WITHIN_MS);
    return await call;
  }

  /** The process ends at once; writes that were not completed are lost. */
  crash(id: ServerId): void {
    const server = this.#running.get(id);
    if (server === undefined) return;
    this.#running.delete(id);
    server.ticker.stop();
    server.core.host.stop();
    server.drain.abort();
    server.store.crash();
    server.snapshots.crash();
    this.network.leave(id);
    this.#snapshotNetwork.leave(id);
    this.#crashed.set(id, server);
  }

  /** Cuts every link of a server. Its clients still reach it. */
  cutOff(id: ServerId): void {
    for (const peer of this.ids) if (peer !== id) this.network.cut(id, peer);
  }

  rejoin(id: ServerId): void {
    for (const peer of this.ids) if (peer !== id) this.network.heal(id, peer);
  }

  /** The server still hears its leader, but gets no entries: its replica falls behind. */
  stall(id: ServerId, group: GroupId): void {
    this.#stalled.add(`${id}/${group}`);
  }

  unstall(id: ServerId, group: GroupId): void {
    this.#stalled.delete(`${id}/${group}`);
  }

  /** What it says to the others arrives; what they say is lost. */
  deafen(id: ServerId): void {
    this.#deaf.add(id);
  }

  undeafen(id: ServerId): void {
    this.#deaf.delete(id);
  }

  /** The server keeps its connections, takes messages and calls, and answers none. */
  freeze(id: ServerId): void {
    this.#frozen.add(id);
  }

  thaw(id: ServerId): void {
    this.#frozen.delete(id);
  }

  isFrozen(id: ServerId): boolean {
    return this.#frozen.has(id);
  }

  /** Every synced write of this server takes so long from now on. */
  setSyncMs(id: ServerId, syncMs: number): void {
    this.#syncMs.set(id, syncMs);
  }

  drain(id: ServerId): void {
    this.#running.get(id)?.drain.abort();
  }

  /** The durable entries of a server's replica. */
  entries(id: ServerId, group: GroupId): readonly Entry[] {
    const replicas = this.#running.get(id)?.store.loaded() ?? [];
    return replicas.find((replica) => replica.group === group)?.entries ?? [];
  }

  disk(id: ServerId): Disk {
    return there(this.#running.get(id));
  }

  restart(id: ServerId): void {
    const disk = this.#crashed.get(id);
    if (disk === undefined) throw new Error(`server ${id} has not crashed`);
    this.#crashed.delete(id);
    this.#start(id, { store: disk.store.reopen().store, snapshots: disk.snapshots.reopen() });
  }

  /** Starts a server that is not running, with another disk than it had. */
  startFrom(id: ServerId, disk: Disk): void {
    this.#crashed.set(id, disk);
    this.restart(id);
  }

  /** The newest that any server has. */
  get root(): RootState {
    const states = this.runningIds.map((id) => this.core(id).groups.rootState);
    return there(states.toSorted((a, b) => b.revision - a.revision)[0]);
  }

  at(id: number = there(this.runningIds[0])): ApiServices {
    return this.core(id as ServerId).services;
  }

  /** The running servers that have a replica. */
  holders(group: number): ServerId[] {
    return this.runningIds
      .toSorted((a, b) => a - b)
      .filter((id) => {
        const shard = this.core(id).groups.shards.get(group as GroupId);
        return shard !== undefined && shard.isPlaceholder !== true;
      });
  }

  /** With four ranges, which start at "", "g", "m" and "t". */
  async create(name: string, shard = 1, at?: number): Promise<void> {
    await this.leader(ROOT);
    await this.answer(this.at(at).keyspaces.enableShards({}, WAIT));
    const request = {
      requestId: requestId(name, this.root.revision),
      name,
      shard: shard as GroupId,
      ...SHORT_LEASES,
      splitKeys: ["g", "m", "t"].map(utf8ToBytes),
    } as const;
    await this.answer(this.at(at).keyspaces.createKeyspace(request, WAIT));
  }

  async beginSplit(keyspace: string, key: string, at?: number): Promise<GroupId> {
    const request = { keyspace, key: utf8ToBytes(key), enable: true };
    return (await this.answer(this.at(at).keyspaces.splitShard(request, WAIT))).group;
  }

  async split(keyspace: string, key: string, at?: number): Promise<GroupId> {
    const group = await this.beginSplit(keyspace, key, at);
    await this.until(() => this.root.split === undefined);
    return group;
  }

  move(
    group: number,
    serverIds: readonly number[],
  ): ReturnType<ApiServices["keyspaces"]["moveShard"]> {
    const request = { group: group as GroupId, serverIds: serverIds as ServerId[] };
    return this.result(this.at().keyspaces.moveShard(request, WAIT));
  }

  /** Until no shard has moved for a second. */
  async settled(): Promise<void> {
    let busyAtMs = this.clock.nowMs();
    await this.until(() => {
      const placements = this.root.shardPlacements.toValues();
      if (placements.length === 0 || placements.some((one) => one.isMoving))
        busyAtMs = this.clock.nowMs();
      return this.clock.nowMs() - busyAtMs > 1_000;
    }, 60_000);
  }

  rangeCount(id: ServerId, group: GroupId): number | undefined {
    return this.core(id).groups.shards.get(group)?.state.rangesById.size;
  }

  restartAll(): void {
    const ids = this.runningIds;
    for (const id of ids) this.crash(id);
    for (const id of ids) this.restart(id);
  }

  #start(id: ServerId, { store, snapshots }: Disk): void {
    const drain = new AbortController();
    const hosted: { core: ServerCore | undefined } = { core: undefined };
    const { transport, forwarder } = this.network.join({
      self: id,
      events: {
        onEnvelope: (from, envelope) => {
          if (this.isFrozen(id) || this.isFrozen(from)) return;
          if (this.#deaf.has(id) || this.#isStalledFor(id, envelope)) return;
          hosted.core?.host.onEnvelope(from, envelope);
        },
        onPeerUnreachable: (peer) => hosted.core?.host.onPeerUnreachable(peer),
        onPeerReachable: () => {},
      },
      onForward: (from, call) => {
        if (this.isFrozen(id)) return new Promise(() => {});
        if (call.method?.endsWith(PROBE.name) !== true)
          this.forwards.push({ from, to: id, group: call.group });
        const refused = { kind: "failed", outcome: "notApplied", reason: "notLeader" } as const;
        return hosted.core?.onForward(call) ?? Promise.resolve(refused);
      },
    });
    const { backupPortsOf, integrity, nodes, onError, raft, versionOf } = this.#options;
    const config = {
      ...configOf(id, this.ids),
      shards: this.#options.shards ?? 1,
      shardReplicas: this.#options.shardReplicas ?? 0,
      storage: this.#options.storage ?? ROOMY,
      splitAboveRanges: this.#options.splitAboveRanges ?? 0,
      ...(raft && { raft }),
      ...(nodes && { nodes }),
      ...(integrity && { integrity }),
    };
    const clock = this.#options.clockOf?.(id, this.clock) ?? this.clock;
    const core = (this.#options.coreOf?.(id) ?? createServerCore)({
      config,
      loaded: store.loaded(),
      store: this.#timedStore(id, store),
      snapshotStore: snapshots,
      snapshotSource: this.#snapshotNetwork.join(id, snapshots),
      transport,
      forwarder,
      clock,
      timers: clock,
      logger: {
        ...FAILS_ON_ERRORS,
        warn: (event) => void this.warnings.push({ server: id, event }),
        ...(onError && { error: (event) => onError(id, event) }),
      },
      ...(backupPortsOf && { backupPorts: backupPortsOf(id) }),
      seed: (this.#options.seed ?? 0) + id * 7_919 + Math.floor(this.clock.nowMs()),
      onHalt: (reason) => {
        throw new Error(reason);
      },
      productVersion: "0.0.0",
      supportedVersion: versionOf?.(id),
      rememberedStoreOf: this.#options.storeOf,
      isReachable: (peer) =>
        this.#options.tracksLinks !== true || this.network.isConnected(id, peer),
      drain: drain.signal,
      ...(this.#options.history && { history: this.#options.history }),
    });
    hosted.core = core;
    const { tickMs } = config.raft;
    const onTick = (plannedMs: number): void => core.tick(plannedMs);
    const ticker = startTicker({ tickMs, clock, timers: clock, onTick, sleeper: core.host });
    this.#running.set(id, { core, store, snapshots, ticker, drain });
  }

  #peerTimers(delayMs: number): Timers {
    const { clock } = this;
    return {
      after: (ms, run) => clock.after(ms, run),
      afterReading: (run) => clock.afterReading(run),
      soon: (run) => void (delayMs > 0 ? clock.after(delayMs, run) : clock.soon(run)),
    };
  }

  #isStalledFor(id: ServerId, { group, message }: Envelope): boolean {
    if (message.kind !== "appendEntries" || message.entries.length === 0) return false;
    return this.#stalled.has(`${id}/${group}`);
  }

  /** Completes each write a moment after it was submitted. */
  #timedStore(id: ServerId, store: MemoryLogStore): LogStore {
    return {
      submit: (step) => {
        store.submit(step);
        this.clock.after(this.#syncMs.get(id) ?? SYNC_MS, () => store.completeAll());
      },
      close: () => store.close(),
    };
  }
}

export function requestId(clientId: string, seen = 0): RequestId {
  return { clientId, sequence: 1, seenRevision: seen as Revision, acknowledgedBelow: 0 };
}

function replicasOf(
  id: ServerId,
  configuration: Configuration,
  shards = 1,
): Pick<LoadedReplica, "group" | "replicaId" | "configuration">[] {
  const groups = Array.from({ length: shards + 1 }, (_, group) => group as GroupId);
  return groups.map((group) => ({ group, replicaId: replicaOf(id), configuration }));
}

/** One of several servers, with all sizes as usual. */
export function configOf(id: ServerId, ids: readonly ServerId[], tickMs = 50): ServerConfig {
  const addresses = (server: number): { grpc: string; peer: string; http: string } => ({
    grpc: `server-${server}:1`,
    peer: `server-${server}:2`,
    http: `server-${server}:3`,
  });
  return {
    server: { id, dataDir: "memory" },
    listen: addresses(id),
    cluster: {
      name: "virtual",
      id: "0123456789abcdef0123456789abcdef",
      isIdGiven: true,
      join: false,
      servers: ids.map((server) => ({ id: server, ...addresses(server) })),
    },
    log: { level: "info", format: "json" },
    raft: {
      tickMs,
      electionTimeoutTicksMin: 12,
      electionTimeoutTicksMax: 24,
      heartbeatTicks: 1,
      leaseReads: false,
    },
    storage: ROOMY,
    shards: 1,
  };
}
