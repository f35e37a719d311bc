/**
 * The groups of one server: a replica with its machine for the root and for each metadata shard,
 * and what the services need of them.
 */

import { defined } from "../../../common/base/assert.ts";
import {
  type GroupId,
  type LogIndex,
  ROOT_GROUP,
  type ServerId,
} from "../../../common/base/brands.ts";
import { SERVED_VERSION, SUPPORTED_VERSION } from "../../../common/base/cluster-version.ts";
import { EventHistory, HISTORY, type HistoryBounds } from "../../fanout/history.ts";
import type { GroupMachine } from "../../machine/group.ts";
import { RootMachine } from "../../machine/root/machine.ts";
import { keepsLease } from "./urgent-commands.ts";
import { shardPacker } from "../../machine/shard/grants/packs.ts";
import type { Transition } from "../../raft/output.ts";
import type { RaftConfig } from "../../raft/types.ts";
import { GroupAccess, type GroupAccessOptions } from "../../replica/requests/group-access.ts";
import { ReplicaHost, serverOf } from "../../replica/host.ts";
import type {
  Clock,
  Forwarder,
  LoadedReplica,
  Logger,
  LogStore,
  SnapshotSource,
  SnapshotStore,
  Timers,
  Transport,
} from "../../replica/ports.ts";
import type { SnapshotPorts } from "../../replica/snapshots/group-snapshots.ts";
import { Replica } from "../../replica/replica.ts";
import type { ReplicaOptions } from "../../replica/replica-options.ts";
import { ApplySlices } from "../../replica/apply/apply-slices.ts";
import { Turns } from "../../replica/snapshots/turns.ts";
import type { Abstention } from "../../../common/wire/api.ts";
import { type ClusterServers, founderMarkOf } from "./cluster-servers.ts";
import type { ServerConfig } from "../config/schema.ts";
import type { PaceGauge } from "../peers/pace/pace-gauge.ts";
import { OwnershipCounts } from "./ownership-counts.ts";
import { AddressLog } from "./address-log.ts";
import { Beats } from "./beats.ts";
import {
  type ClusterGroups,
  describeShard,
  isElsewhere,
  type ShardGroup,
} from "./cluster-groups.ts";
import { ReadSlices } from "./read-slices.ts";
import { ReplicaLifecycle } from "./replica-lifecycle.ts";
import { ShardMapSource } from "./shard-map.ts";
import { ShardSet } from "./shard-set.ts";
import { SummonsLog } from "./summons-log.ts";
import { ShardHolders } from "./holders.ts";
import { type Bytes, utf8ToBytes } from "../../../common/base/bytes.ts";
import { crc32c } from "../../../common/base/crc32c.ts";
import type { ShardRequest } from "../../machine/shard/commands.ts";
import { ShardMachine } from "../../machine/shard/machine.ts";
import { endsHolds, Silence } from "./silence.ts";

/** What bounds raft's use of memory and network; each is explained in raft/types.ts. */
export type RaftBounds = Pick<
  RaftConfig,
  | "appendBytesMax"
  | "inflightMessagesMax"
  | "uncommittedBytesMax"
  | "uncommittedEntriesMax"
  | "pendingReadsMax"
  | "logHeldBytesMax"
  | "promotionLagBytesMax"
>;

export const RAFT_BOUNDS: RaftBounds = {
  /** A quarter of what peers accept. */
  appendBytesMax: 256 * 1024,
  inflightMessagesMax: 64,
  uncommittedBytesMax: 32 * 1024 * 1024,
  /** Seconds of the smallest entries at full speed. */
  uncommittedEntriesMax: 50_000,
  pendingReadsMax: 20_000,
  /** A snapshot that takes longer to send than this much of change to come in is sent anew. */
  logHeldBytesMax: 128 * 1024 * 1024,
  /** What streams in within a small fraction of an election timeout. */
  promotionLagBytesMax: 1024 * 1024,
};

export interface GroupsOptions {
  readonly config: ServerConfig;
  readonly loaded: readonly LoadedReplica[];
  readonly store: LogStore;
  readonly snapshotStore: SnapshotStore;
  readonly snapshotSource: SnapshotSource;
  readonly transport: Transport;
  readonly forwarder: Forwarder;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Dates the ownership history, and decides nothing. Default: `clock`. */
  readonly wallNowMs?: () => number;
  readonly logger: Logger;
  readonly pace: PaceGauge;
  readonly ownDelay: ClusterGroups["ownDelay"];
  readonly heldTime: ClusterGroups["heldTime"];
  /** Makes the seed of each group's election jitter. */
  readonly seed: number;
  readonly onHalt: (reason: string) => void;
  /** After every applied entry of the root. */
  readonly onRootApplied: () => void;
  /** A group has just applied a digest mark, and nothing after it. */
  readonly onDigestMark: (group: GroupId) => void;
  /** Learns from the root who is part of the cluster. */
  readonly servers: ClusterServers;
  /** Why the server takes no part; undefined: it does, as always by default. */
  readonly abstention?: () => Abstention | undefined;
  /** How much of a shard's recent changes is kept; by default about a minute of heavy change. */
  readonly history?: HistoryBounds;
  /** Simulations draw small ones. */
  readonly raftBounds?: RaftBounds;
  /** Simulations hold the line up. */
  readonly slices?: ApplySlices;
  /** Whether a peer can be reached, as far as this server sees. */
  readonly isReachable: (server: ServerId) => boolean;
  /** Simulations run servers as if they were of an older release. */
  readonly supportedVersion?: number | undefined;
  /** By default the server is never crowded. */
  readonly patienceMs?: ClusterGroups["patienceMs"];
}

export interface ServerGroups {
  readonly host: ReplicaHost;
  readonly groups: ClusterGroups;
  readonly lifecycle: ReplicaLifecycle;
  /** Leader changes seen since the start, by group. */
  readonly leaderChanges: ReadonlyMap<GroupId, LeaderCounts>;
}

/** What the groups of a server have in common. */
interface Shared extends GroupsOptions {
  readonly rootMachine: RootMachine;
  readonly snapshots: SnapshotPorts;
  readonly slices: ApplySlices;
  readonly leaderChanges: Map<GroupId, LeaderCounts>;
}

export function startGroups(options: GroupsOptions): ServerGroups {
  const { config, loaded, logger, clock, timers } = options;
  const host = new ReplicaHost(logger, () => options.abstention?.() === undefined);
  const leaderChanges = new Map<GroupId, LeaderCounts>();
  const snapshots: SnapshotPorts = {
    store: options.snapshotStore,
    source: options.snapshotSource,
    turns: new Turns(),
    checkpointBytesMin: config.storage.checkpointBytesMin,
    serverOf,
  };
  const slices = options.slices ?? new ApplySlices({ clock, timers });
  const rootMachine = new RootMachine();
  const shared: Shared = { ...options, rootMachine, snapshots, slices, leaderChanges };
  const onRootChanged = (): void => {
    const { revision, servers } = rootMachine.state;
    if (servers.size > 0) options.servers.learn({ revision, servers: [...servers.values()] });
    groups.shardMap.noteRootChanged();
    lifecycle.reconcile();
    options.onRootApplied();
  };
  const [ofRoot, ...ofShards] = loaded;
  const root = startReplica(shared, defined(ofRoot, "a store holds the root"), rootMachine, {
    onApplied: ({ answer }, request) => {
      if (endsHolds(request)) for (const { silence } of shards.all.values()) silence.end();
      if (answer?.result.kind === "digestMarked") options.onDigestMark(ROOT_GROUP);
      onRootChanged();
    },
    onReplaced: onRootChanged,
  });
  host.add(root.replica);
  const shards = new ShardSet();
  let mark: number | undefined;
  const groups: ClusterGroups = {
    clusterId: config.cluster.id,
    founderMark: () => (mark ??= founderMarkOf(rootMachine.state)),
    self: config.server.id as ServerId,
    root,
    get rootState() {
      return rootMachine.state;
    },
    shards: shards.all,
    holders: shardHolders(options, () => groups),
    shardMap: new ShardMapSource(() => rootMachine.state, new Beats(clock, timers)),
    perShard: shards.perShard,
    replacedShards: () => shards.replacedCount,
    supportedVersion: options.supportedVersion ?? SUPPORTED_VERSION,
    versionHolds: ownHold(config),
    isReachable: options.isReachable,
    serversDigest: serversDigest(options.servers),
    patienceMs: options.patienceMs ?? (() => undefined),
    ownDelay: options.ownDelay,
    heldTime: options.heldTime,
    forwarder: options.forwarder,
    clock,
    timers,
    readSlices: new ReadSlices(timers),
  };
  const lifecycle = new ReplicaLifecycle(
    { ...options, groups, shards, host, startShard: (one) => startShard(shared, groups, one) },
    ofShards,
  );
  host.onUnhosted = (envelope) => lifecycle.onUnhosted(envelope);
  return { host, groups, leaderChanges, lifecycle };
}

function ownHold({ maxClusterVersion: hold, server }: ServerConfig): Map<ServerId, number> {
  return new Map(hold === undefined ? [] : [[server.id as ServerId, hold]]);
}

function shardHolders(
  { clock, forwarder, servers, timers }: GroupsOptions,
  groups: () => ClusterGroups,
): ShardHolders {
  return new ShardHolders({
    self: servers.self,
    others: () => servers.others,
    rootState: () => groups().rootState,
    held: () =>
      [...groups().shards]
        .filter(([group]) => !isElsewhere(groups(), group))
        .flatMap(([, shard]) => describeShard(groups(), shard) ?? []),
    remote: () => [...groups().shards.keys()].filter((group) => isElsewhere(groups(), group)),
    knownLeader: (group) => groups().shards.get(group)?.access.leaderServerId,
    forwarder,
    clock,
    timers,
  });
}

function startShard(shared: Shared, groups: ClusterGroups, loaded: LoadedReplica): ShardGroup {
  const { group } = loaded;
  const wallNowMs = shared.wallNowMs ?? (() => shared.clock.nowMs());
  const machine = new StampingMachine(group, shared.rootMachine, wallNowMs);
  const history = new EventHistory({ start: machine.revision, ...(shared.history ?? HISTORY) });
  const news = new Beats(shared.clock, shared.timers);
  const progress = new Beats(shared.clock, shared.timers);
  const wake = (): void => {
    news.tell();
    progress.tell();
  };
  const addresses = new AddressLog((nodeId) => machine.state.sessions.has(nodeId));
  const noteAddresses = (nodeId: string): void => {
    const session = defined(machine.state.sessions.get(nodeId), "addresses are a session's");
    const owner = { nodeId, incarnation: session.incarnation };
    addresses.put({ owner, addresses: session.addresses, revision: machine.revision });
  };
  const summons = new SummonsLog(machine.revision);
  const silence = new Silence();
  let isInbound = false;
  const counts = new OwnershipCounts(machine.revision);
  const access: ShardGroup["access"] = startReplica(shared, loaded, machine, {
    isUrgent: keepsLease,
    packer: shardPacker(),
    elsewhere: () =>
      isElsewhere(groups, group) ? { leader: groups.holders.leaderOf(group) } : undefined,
    onApplied: ({ revision, events, addressedNodeId, answer, summonedNodeIds }, request) => {
      if (answer?.result.kind === "digestMarked") shared.onDigestMark(group);
      history.add(revision, events);
      counts.note({ answer, events, summonedNodeIds }, machine.state);
      const { isLeaderReady, term } = access.replica.core;
      silence.noteEntry(request, isLeaderReady ? term : undefined);
      if (addressedNodeId !== undefined) noteAddresses(addressedNodeId);
      const { handedOn, inbound, sessions } = machine.state;
      if (isInbound && inbound === undefined) for (const id of sessions.keys()) noteAddresses(id);
      isInbound = inbound !== undefined;
      const isFence = handedOn.at(-1)?.revision === revision;
      const isSummons = summons.noteEntry({ answer, revision, summonedNodeIds }, sessions);
      // Renewals and other entries without events are no news to anybody.
      if (events.length > 0 || addressedNodeId !== undefined || isFence || isSummons) news.tell();
      progress.tell();
    },
    onReplaced: () => {
      counts.noteSnapshot(machine.revision);
      isInbound = machine.state.inbound !== undefined;
      // A split's new group has no events before it opens, so watches can enter from its parent.
      if (isInbound) history.add(machine.revision, []);
      else history.reset(machine.revision);
      for (const nodeId of machine.state.sessions.keys()) noteAddresses(nodeId);
      summons.noteAll(machine.revision);
      wake();
    },
  });
  return {
    access,
    get state() {
      return machine.state;
    },
    history,
    addresses,
    summons,
    counts,
    silence,
    onNews: (run) => news.listen(run),
    horizon: () => news.horizon(history.revision),
    onProgress: (run) => progress.listen(run),
    wake,
  };
}

function startReplica<Request, Answer, Event>(
  shared: Shared,
  loaded: LoadedReplica,
  machine: GroupMachine<Request, Answer, Event>,
  changes: Pick<ReplicaOptions<Request, Answer, Event>, "onApplied" | "onReplaced" | "packer"> &
    Pick<GroupAccessOptions<Request, Answer, Event>, "isUrgent" | "elsewhere">,
): GroupAccess<Request, Answer, Event> {
  const { config, transport, forwarder, clock, timers, logger } = shared;
  const { group } = machine;
  const self = config.server.id as ServerId;
  const counts = shared.leaderChanges.get(group) ?? new LeaderCounts();
  shared.leaderChanges.set(group, counts);
  let isHandingOver = false;
  const replica: Replica<Request, Answer, Event> = new Replica({
    loaded,
    raft: raftConfig(shared, group),
    machine,
    store: shared.store,
    snapshots: shared.snapshots,
    clock,
    timers,
    slices: shared.slices,
    logger,
    send: (to, message) => {
      transport.send(serverOf(to), { group, from: loaded.replicaId, to, message });
    },
    ...changes,
    onTransition: (transition) => {
      counts.note(transition);
      if (isLeaderChange(transition)) access.onLeaderChanged();
      else if (replica.core.leaderId === undefined) access.onLeaderLost();
      if (transition.kind === "steppedDown" && !isHandingOver) shared.pace.onDeposed();
      if (transition.kind === "transferStarted") isHandingOver = true;
      if (transition.kind === "becameLeader") isHandingOver = false;
      logTransition(logger, group, transition);
    },
    onHalt: shared.onHalt,
  });
  const access: GroupAccess<Request, Answer, Event> = new GroupAccess({
    replica,
    self,
    serverOf: (id) => serverOf(id as never),
    isUrgent: changes.isUrgent,
    elsewhere: changes.elsewhere,
    others: () => shared.servers.others,
    pace: shared.pace,
    forwarder,
    clock,
    timers,
  });
  return access;
}

function raftConfig(
  { config, raftBounds, seed }: GroupsOptions,
  group: GroupId,
): ReplicaOptions<unknown, unknown, unknown>["raft"] {
  return {
    ...config.raft,
    ...(raftBounds ?? RAFT_BOUNDS),
    logTrailingBytes: config.storage.logTrailingBytes,
    seed: seed + group * 1_000_003,
  };
}

/** What operators want to see of elections; the rest is for debugging. */
function logTransition(logger: Logger, group: GroupId, transition: Transition): void {
  const { kind, ...fields } = transition;
  switch (transition.kind) {
    case "becameLeader":
    case "steppedDown":
    case "snapshotAccepted":
    case "transferStarted":
    case "transferAborted":
    case "removed":
      logger.info(kind, { group, ...fields });
      return;
    case "configured": {
      const { term, index, configuration } = transition;
      const { voters, outgoing, learners } = configuration;
      const members = {
        voters: voters.join(),
        outgoing: outgoing.join(),
        learners: learners.join(),
      };
      logger.info(kind, { group, term, index, ...members });
      return;
    }
    case "becameFollower":
      if (transition.leaderId === undefined) return;
      logger.info("followsLeader", { group, term: transition.term, leader: transition.leaderId });
      return;
    case "becamePreCandidate":
    case "becameCandidate":
    case "leaderReady":
    case "transferRefused":
    case "truncated":
    case "voted":
      logger.debug(kind, { group, ...fields });
      return;
  }
}

/** The largest index at which a replica knows to have been committed before it started. */
export function isReplayed(access: {
  readonly replica: { readonly replayedIndex: LogIndex; readonly appliedIndex: LogIndex };
}): boolean {
  return access.replica.appliedIndex >= access.replica.replayedIndex;
}

// Counts a group's changes of leader, and tells elections from planned transfers. Only the winner
// knows which it was: a candidate that its leader has asked to campaign skips the pre-vote.

class LeaderCounts {
  /** Every change that this server has seen. */
  changes = 0;
  /** The elections that this server has won without a transfer. */
  electionsWon = 0;
  #hasPreVoted = false;

  note(transition: Transition): void {
    const { kind } = transition;
    if (isLeaderChange(transition)) this.changes++;
    if (kind === "becameLeader" && this.#hasPreVoted) this.electionsWon++;
    if (kind === "becamePreCandidate") this.#hasPreVoted = true;
    else if (kind === "becameLeader" || kind === "becameFollower") this.#hasPreVoted = false;
  }
}

function isLeaderChange(transition: Transition): boolean {
  if (transition.kind === "becameLeader") return true;
  return transition.kind === "becameFollower" && transition.leaderId !== undefined;
}

// The digest in each header by which clients notice a change of the membership (decision 0106).

/** Every header asks for the digest, so it is computed once for each list. */
function serversDigest(servers: Pick<ClusterServers, "all" | "list">): () => number {
  let { list } = servers;
  let digest: number | undefined;
  return () => {
    if (digest !== undefined && list === servers.list) return digest;
    ({ list } = servers);
    const text = servers.all.map((one) => `${one.serverId}=${one.grpcAddress}`).join();
    // It is never 0, and it fits into three bytes on the wire.
    return (digest = 1 + (crc32c(utf8ToBytes(text)) % (2 ** 21 - 1)));
  };
}

// A shard machine that stamps each request with the wall clock as this server encodes it for the
// log. The stamp also tells the shard the cluster version. A cluster that is not served yet gets
// the form without a stamp, which every version has (law 37).

class StampingMachine extends ShardMachine {
  readonly #root: RootMachine;
  readonly #wallNowMs: () => number;

  constructor(group: GroupId, root: RootMachine, wallNowMs: () => number) {
    super(group);
    this.#root = root;
    this.#wallNowMs = wallNowMs;
  }

  override encodeRequest({ requestId, command, actor, reason }: ShardRequest): Bytes {
    const { version } = this.#root.state;
    if (version < SERVED_VERSION) return super.encodeRequest({ requestId, command });
    const wallMs = Math.max(1, Math.floor(this.#wallNowMs()));
    return super.encodeRequest({ requestId, command, wallMs, version, actor, reason });
  }
}
