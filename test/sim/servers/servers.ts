/**
 * The servers of one simulated cluster: real server cores over the real log store on virtual disks,
 * each a process that can be killed at any point, lose its power, stand still, and start again from
 * what its disk holds. Everything that they do passes the checkers.
 */

import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import {
  areEqual,
  type Configuration,
  configurationOf,
  NO_CONFIGURATION,
} from "../../../src/directory/raft/configuration.ts";
import { replicaOf, serverOf } from "../../../src/directory/replica/host.ts";
import type { Logger } from "../../../src/directory/replica/ports.ts";
import { startTicker } from "../../../src/directory/replica/ticker.ts";
import type { ServerConfig } from "../../../src/directory/server/config/schema.ts";
import {
  createServerCore,
  type ServerCore,
} from "../../../src/directory/server/process/server-core.ts";
import { ServerListFile } from "../../../src/directory/server/process/server-list-file.ts";
import { NOT_LEADER } from "../../../src/directory/server/peers/dispatcher.ts";
import { PeerAcknowledgements } from "../../../src/directory/server/process/peer-acknowledgements.ts";
import { standingOf } from "../../../src/directory/server/process/serving.ts";
import { isDistrust, StorageError } from "../../../src/common/disk/errors.ts";
import type { ServingProcess } from "../../kit/faults/faulty-channels.ts";
import type { FaultyNetwork } from "../../kit/faults/faulty-network.ts";
import type { FaultySnapshots } from "../../kit/faults/faulty-snapshots.ts";
import { ProcessClock } from "../../kit/virtual/process-clock.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { configOf, ROOT } from "../../kit/virtual/cluster.ts";
import { ApplyLine } from "../runner/apply-line.ts";
import type { StoresChecker } from "../checkers/raft/p09-stores.ts";
import type { Properties } from "../properties/group-properties.ts";
import { must } from "../properties/must.ts";
import { PeerList } from "./peer-list.ts";
import { serverLogger } from "./server-logger.ts";
import { participationOf, rememberedStoreOf } from "./server-participation.ts";
import { ServerObserver } from "./server-observer.ts";
import { openStore, type SimDataStore } from "./server-stores.ts";
import { serveNothing } from "../properties/serving-nothing.ts";
import type { Shape } from "../shape.ts";
import {
  bootNonceOf,
  type CrashPoint,
  newSimServer,
  replicaIn,
  type SimServer,
  type SnapshotOrigin,
} from "./sim-server.ts";
import type { Trace } from "../runner/trace.ts";

export interface SimServersOptions {
  readonly world: VirtualClock;
  readonly network: FaultyNetwork;
  readonly snapshots: FaultySnapshots;
  readonly shape: Shape;
  readonly seed: number;
  readonly trace: Trace;
  readonly properties: () => Properties;
  readonly stores: StoresChecker;
  /** A server's process has ended by itself or was killed. */
  readonly onDown: (server: SimServer, why: "killed" | "fatalWrite") => void;
  readonly onDue: (server: SimServer) => void;
  readonly onJointBegun: (server: SimServer, group: GroupId) => void;
  readonly onSnapshot: (server: SimServer, origin: SnapshotOrigin) => void;
  readonly onBug: (error: unknown) => void;
}

/** What a process has read from its data directory. */
interface Started {
  readonly config: ServerConfig;
  readonly opened: SimDataStore;
  readonly peers: PeerList;
  readonly seenOf: PeerAcknowledgements["of"];
}

export class SimServers {
  /** What each group is born with. */
  readonly born: Configuration;
  readonly #all: SimServer[];
  /** Off where leaders must stay: a move is a change of leaders, and gives leases their grace. */
  spreadsLeaders = true;
  readonly #options: SimServersOptions;
  readonly #prng: Prng;
  readonly #observer: ServerObserver;

  constructor(options: SimServersOptions) {
    this.#options = options;
    this.#observer = new ServerObserver({
      ...options,
      onPassed: (server, point) => this.#pass(server, point),
      onJointBegun: (server, group) => this.#onJointBegun(server, group),
    });
    const { seed, shape } = options;
    this.#prng = Prng.fromSeed(seed * 7 + 1);
    const ids = Array.from({ length: shape.servers }, (_, at) => (at + 1) as ServerId);
    this.born = configurationOf(ids.map(replicaOf));
    this.#all = ids.map((id) => this.#newServer(id, undefined));
  }

  /** Whatever has become of them, ascending by id, which starts at 1. */
  get all(): readonly SimServer[] {
    return this.#all;
  }

  get ids(): readonly ServerId[] {
    return this.all.map(({ id }) => id);
  }

  /** All that the cluster was born with take part. */
  get areFormed(): boolean {
    return this.#all.every(({ joins, isAdmitted }) => joins !== undefined || isAdmitted);
  }

  get running(): readonly SimServer[] {
    return this.all.filter(({ process }) => process !== undefined);
  }

  get(id: ServerId): SimServer {
    const server = this.all[id - 1];
    if (server === undefined) throw new Error(`there is no server ${id}`);
    return server;
  }

  at(address: string): ServingProcess | undefined {
    return this.all.find((server) => server.address === address)?.process;
  }

  /** Another one is started. It knows these, and takes part once it is added to the cluster. */
  add(joins: readonly ServerId[]): SimServer {
    const server = this.#newServer((this.#all.length + 1) as ServerId, joins);
    this.#all.push(server);
    this.start(server);
    return server;
  }

  /** Nothing of the server runs: a start would be its next process. */
  isDown({ clock }: SimServer): boolean {
    return clock.isKilled;
  }

  start(server: SimServer): void {
    const { world, onBug } = this.#options;
    if (!this.isDown(server) || server.isOut) return;
    const startMs = this.#prng.nextInteger(0, 1_000_000);
    const clock = new ProcessClock(world, { rate: server.rate, startMs });
    server.clock = clock;
    this.#run(server, clock).catch((error: unknown) => {
      if (!clock.isKilled) onBug(error);
    });
  }

  /** As SIGKILL does: what was appended to its files stays. */
  kill(server: SimServer): void {
    if (this.isDown(server)) return;
    const { network, stores, trace, onDown } = this.#options;
    trace.say(`server ${server.id} is killed`);
    stores.onEnd(server.id);
    server.clock.kill();
    server.process = undefined;
    server.crashAt = undefined;
    server.meetsOnly = undefined;
    server.disk.release();
    server.files.release();
    network.leave(server.id);
    this.#options.snapshots.leave(server.id);
    onDown(server, "killed");
    for (const other of this.all) {
      const { meetsOnly } = other;
      if (meetsOnly?.delete(server.id) === true && meetsOnly.size === 0) this.#retire(other);
    }
  }

  /** Whether two servers meet as soon as they can. */
  mayMeet(one: ServerId, other: ServerId): boolean {
    const [{ meetsOnly: ofOne }, { meetsOnly: ofOther }] = [this.get(one), this.get(other)];
    return ofOne?.has(other) !== false && ofOther?.has(one) !== false;
  }

  /** It ends and never comes back. */
  #retire(server: SimServer): void {
    this.#options.trace.say(`server ${server.id} is not started again`);
    server.isOut = true;
    this.kill(server);
  }

  /** It ends, and what was not synced is lost as far as chance has it. */
  cutPower(server: SimServer): void {
    const { trace } = this.#options;
    this.kill(server);
    const { lostBatches, hasHole } = server.disk.cutPower();
    server.files.cutPower();
    trace.say(`server ${server.id} loses power and ${lostBatches} batches`);
    if (lostBatches > 0) trace.count("batchesLost");
    if (hasHole) trace.count("lossesWithHoles");
  }

  async #run(server: SimServer, clock: ProcessClock): Promise<void> {
    const { id } = server;
    const { seed, shape, trace, network } = this.#options;
    const config = this.#configOf(server);
    server.starts++;
    const opened = await openStore(server, clock, {
      config,
      configuration: server.joins === undefined ? this.born : NO_CONFIGURATION,
      storeUuid: `store-${seed}-${id}-${server.starts}`,
      pieceMs: shape.checkpoints.pieceMs,
      onFatal: (error) => this.#onFatal(server, clock, error),
    });
    if (opened instanceof StorageError) {
      must(
        server.hitBy !== undefined,
        12,
        `the store of server ${id} can't be opened: ${opened.message}`,
      );
      trace.say(`server ${id} can't use its store: ${opened.code}`);
      trace.count("unusableStores");
      this.#options.stores.fall(id, `its store was found to be ${opened.code}`);
      const logger = this.#logger(server);
      if (!isDistrust(opened)) this.#retire(server);
      else serveNothing(server, clock, { config, error: opened, network, logger });
      return;
    }
    this.#judgeStore(server, opened);
    if (opened.isAdmitted) server.isAdmitted = true;
    const peers = new PeerList({
      config,
      timers: clock,
      farewellMs: shape.farewellMs,
      onChange: () => network.peersChanged(id),
    });
    await peers.follow(new ServerListFile(opened.files, this.#logger(server)));
    const seenOf = await this.#recall(server, clock, { opened, peers });
    this.#serveGroups(server, clock, { config, opened, peers, seenOf });
  }

  /** What its earlier processes have heard makes this one a witness too. */
  async #recall(
    server: SimServer,
    clock: ProcessClock,
    { opened, peers: { servers } }: Pick<Started, "opened" | "peers">,
  ): Promise<Started["seenOf"]> {
    const acknowledgements = await PeerAcknowledgements.open({
      files: opened.files,
      storeUuid: opened.identity.storeUuid,
      isRemoved: (peer) => servers.isRemoved(peer),
      timers: clock,
      logger: this.#logger(server),
    });
    for (const peer of servers.others)
      this.#options.stores.onRecalled(server.id, peer, acknowledgements.of(peer).all);
    return (peer) => acknowledgements.of(peer);
  }

  /** What a restart finds is what was written, but for what has befallen the store. */
  #judgeStore(server: SimServer, { replicas }: SimDataStore): void {
    const { id, model } = server;
    const { stores, trace } = this.#options;
    if (server.isStoreChanged) {
      server.isStoreChanged = false;
      const lack = stores.onOpened(id, replicas);
      const isShown = lack?.isRecorded === true && server.hitBy === "logRolledBack";
      must(!isShown, 9, `server ${id} does not see that ${lack?.what}`);
      if (lack === undefined) model.forget(replicas);
      else trace.count("fallenStores");
    }
    if (stores.isFallen(id)) return;
    const lostSteps = model.reopened(replicas);
    if (lostSteps > 0) trace.count("crashesWithLoss");
    if (replicas.some(({ hardState }) => hardState.term > 0)) trace.count("restartsFromDisk");
    if (replicas.some(({ snapshot }) => snapshot.index > 0)) trace.count("restartsFromSnapshots");
    trace.say(`server ${id} has opened its store, ${lostSteps} steps lost`);
  }

  #serveGroups(server: SimServer, clock: ProcessClock, started: Started): void {
    const { config, opened, peers, seenOf } = started;
    const { id, model } = server;
    const { network, snapshots, stores, shape, trace } = this.#options;
    const hosted: { core: ServerCore | undefined } = { core: undefined };
    const { servers } = peers;
    const participation = participationOf(server, clock, {
      opened,
      servers,
      network,
      trace,
      logger: this.#logger(server),
      core: () => hosted.core,
    });
    const standing = { ...standingOf(opened, participation, servers), seenOf };
    // A new store in the place of a lost one is another one, and whoever knew the first says so.
    const isHidden = stores.isFallen(id) && opened.isAdmitted;
    if (isHidden && !this.#findWitnesses(server, opened)) return;
    const reachable = new Set<ServerId>();
    const { transport, forwarder } = network.join({
      self: id,
      clock,
      bootNonce: bootNonceOf(server),
      standing,
      isPeer: (peer) => peers.has(peer),
      events: {
        onEnvelope: (from, envelope) => {
          stores.onHeard(id, from, envelope);
          hosted.core?.host.onEnvelope(from, envelope);
        },
        onPeerReachable: (peer) => reachable.add(peer),
        onPeerUnreachable: (peer) => {
          reachable.delete(peer);
          hosted.core?.host.onPeerUnreachable(peer);
        },
      },
      onForward: (_from, call) => hosted.core?.onForward(call) ?? Promise.resolve(NOT_LEADER),
    });
    const store = stores.isFallen(id) ? opened.store : model.wrap(opened.store);
    const applyLine = new ApplyLine(clock);
    if (server.starts > 1) applyLine.holdUp(shape.replayMs);
    const core = createServerCore({
      servers,
      storeUuid: opened.identity.storeUuid,
      rememberedStoreOf: (peer) => rememberedStoreOf(opened, id, peer),
      config,
      loaded: opened.replicas,
      store: this.#observer.store(server, store),
      snapshotStore: opened.snapshots,
      snapshotSource: snapshots.join(id, clock, opened.snapshots),
      transport: this.#observer.transport(server, clock, transport),
      forwarder,
      clock,
      timers: clock,
      logger: this.#logger(server),
      seed: this.#prng.nextUint32(),
      onHalt: (reason) => this.#options.onBug(new Error(reason)),
      productVersion: "0.0.0",
      isReachable: (peer) => reachable.has(peer),
      abstention: () => participation.abstention,
      drain: new AbortController().signal,
      spreadsLeaders: () => this.spreadsLeaders,
      history: shape.history,
      watchFrameBytesMax: shape.watchFrameBytesMax,
      heartbeatPartBytes: shape.heartbeats?.partBytes,
      raftBounds: shape.raftBounds,
      slices: applyLine.slices,
    });
    this.#observer.groups(server, clock, core, config);
    hosted.core = core;
    const onTick = (plannedMs: number): void => core.tick(plannedMs);
    startTicker({ tickMs: shape.tickMs, clock, timers: clock, onTick, sleeper: core.host });
    server.process = { clock, core, services: core.services, applyLine };
  }

  /**
   * Its store holds less than it promised and does not show it. Processes that have seen more tell
   * it when they meet: one of them must be the first, and live to be met (decision 0012). Answers
   * whether there are any; if not, the server is not started at all.
   */
  #findWitnesses(server: SimServer, { replicas }: SimDataStore): boolean {
    const { stores, trace } = this.#options;
    const heard = stores.witnesses(server.id, replicas);
    const witnesses = heard.filter((id) => this.get(id).hitBy === undefined);
    if (witnesses.length === 0) {
      this.#retire(server);
      return false;
    }
    trace.count("witnessedLosses");
    server.meetsOnly = new Set(witnesses);
    return true;
  }

  #onFatal(server: SimServer, clock: ProcessClock, error: Error): void {
    if (clock.isKilled) return;
    const { trace, onDown } = this.#options;
    trace.say(`server ${server.id} ends itself: ${error.message}`);
    trace.count("fatalWrites");
    this.kill(server);
    onDown(server, "fatalWrite");
  }

  #logger(server: SimServer): Logger {
    const { trace, onBug } = this.#options;
    return serverLogger(server, trace, onBug);
  }

  #pass(server: SimServer, point: CrashPoint): void {
    const { crashAt } = server;
    if (crashAt?.point !== point || --crashAt.left > 0) return;
    this.#options.trace.count("serverKillsAtPoint");
    this.kill(server);
  }

  #onJointBegun(server: SimServer, group: GroupId): void {
    const { trace, onJointBegun } = this.#options;
    const [own, ...others] = [server, ...this.running].flatMap((one) => {
      return replicaIn(one, group)?.core.configuration.configuration ?? [];
    });
    const isRival = ({ changeCount }: Configuration): boolean => changeCount === own?.changeCount;
    if (others.some((one) => isRival(one) && own !== undefined && !areEqual(one, own))) {
      trace.count("rivalChanges");
    }
    onJointBegun(server, group);
  }

  #configOf({ id, joins }: SimServer): ServerConfig {
    const { shape } = this.#options;
    const config = configOf(
      id,
      joins === undefined ? this.born.voters.map(serverOf) : [...joins, id],
      shape.tickMs,
    );
    const cluster = { ...config.cluster, join: joins !== undefined };
    const leaseReads = shape.leaseReads === "all" || (shape.leaseReads === "odd" && id % 2 === 1);
    return { ...config, cluster, raft: { ...config.raft, leaseReads }, storage: shape.storage };
  }

  #newServer(id: ServerId, joins: readonly ServerId[] | undefined): SimServer {
    const { seed, shape, world } = this.#options;
    const rate = this.#prng.pick(shape.rates);
    return newSimServer(id, {
      seed,
      shape,
      world,
      rate,
      joins,
      onCut: (group, entries, byTerm) => {
        const { root, shard } = this.#options.properties();
        (group === ROOT ? root : shard).onCut(entries, byTerm);
      },
    });
  }
}
