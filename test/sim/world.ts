/**
 * One seed's world, put together: servers, networks, clients, storage nodes with real seats, a
 * fenced store, and the checkers that see all of it. What is done to it is decided elsewhere
 * (faults.ts, run-seed.ts).
 */

import type { Epoch, GroupId } from "../../src/common/base/brands.ts";
import { Prng } from "../../src/common/base/prng.ts";
import type { SeatEvent } from "../../src/library/fence/seat-events.ts";
import type { RootMachine } from "../../src/directory/machine/root/machine.ts";
import type { RootState } from "../../src/directory/machine/root/state.ts";
import type { GrantItem, GrantOutcome } from "../../src/directory/machine/shard/grants/grants.ts";
import { deadlineMs } from "../../src/directory/machine/shard/leases/leases.ts";
import { isClosed } from "../../src/directory/machine/shard/ranges/ranges.ts";
import type { Owner } from "../../src/directory/machine/shard/types.ts";
import { FaultyChannels } from "../kit/faults/faulty-channels.ts";
import { FaultyNetwork } from "../kit/faults/faulty-network.ts";
import { FaultySnapshots } from "../kit/faults/faulty-snapshots.ts";
import { VirtualClock } from "../../src/testing/virtual/virtual-clock.ts";
import type { RenewRequest } from "../../src/common/wire/api.ts";
import { SHARD } from "../kit/virtual/cluster.ts";
import { FencedStore } from "./actors/fenced-store.ts";
import { Importer } from "./actors/importer.ts";
import { SampleKeys } from "./actors/keyspaces.ts";
import { MembersOperator } from "./actors/members-operator.ts";
import { Operator } from "./actors/operator.ts";
import { Steward } from "./actors/steward.ts";
import { Surveyor } from "./actors/surveyor.ts";
import { newNode, type OwnerNode, OwnerProcess } from "./actors/owner.ts";
import type { ActorWorld, Party } from "./actors/party.ts";
import { Reader } from "./actors/reader.ts";
import { Router } from "./actors/router.ts";
import { Watcher, watchScopes } from "./actors/watcher.ts";
import { StoresChecker } from "./checkers/raft/p09-stores.ts";
import { ReadsChecker } from "./checkers/raft/p14-reads.ts";
import {
  type Admitted,
  type Guarding,
  OneOwnerChecker,
  type ServiceView,
} from "./checkers/p16-one-owner.ts";
import { renewalJudge } from "./checkers/p18-renewals.ts";
import { streamJudge } from "./checkers/p20-streams.ts";
import { HEARTBEAT_IDS, HeartbeatNodes } from "./heartbeats/nodes.ts";
import {
  ClusterProperties,
  type ClusterPropertiesOptions,
} from "./properties/cluster-properties.ts";
import { Margins } from "./properties/margins.ts";
import { must } from "./properties/must.ts";
import { Operations } from "./operations.ts";
import { ShardOracle } from "./properties/oracle.ts";
import { SimServers } from "./servers/servers.ts";
import type { Shape } from "./shape.ts";
import type { SimServer, SnapshotOrigin } from "./servers/sim-server.ts";
import { Trace } from "./runner/trace.ts";

const NO_OVERLAP = { untilMs: 0 } as const;
/** That a storage node's machine has restarted, and not only its process. */
const REBOOT_CHANCE = 0.3;

export interface WorldOptions {
  readonly seed: number;
  readonly shape: Shape;
  /** For a verbose run. */
  readonly print?: ((line: string) => void) | undefined;
  readonly onServerDown: (server: SimServer, why: "killed" | "fatalWrite") => void;
  readonly onDue: (server: SimServer) => void;
  readonly onJointBegun: (server: SimServer, group: GroupId) => void;
  readonly onSnapshot: (server: SimServer, origin: SnapshotOrigin) => void;
  readonly onSeatEvent: (owner: OwnerProcess, event: SeatEvent) => void;
}

export class SimWorld {
  readonly clock: VirtualClock = new VirtualClock();
  /** Begun anew at every fault, so that one which is left out does not change the later ones. */
  prng: Prng;
  readonly trace: Trace;
  readonly network: FaultyNetwork;
  readonly snapshots: FaultySnapshots;
  readonly channels: FaultyChannels;
  readonly servers: SimServers;
  readonly shardOracle: ShardOracle;
  readonly properties: ClusterProperties;
  readonly margins: Margins;
  readonly operations: Operations;
  readonly owners: OneOwnerChecker;
  readonly store: FencedStore;
  readonly samples: SampleKeys = new SampleKeys();
  readonly nodes: readonly OwnerNode[];
  readonly members: MembersOperator;
  readonly operator: Operator;
  readonly surveyor: Surveyor;
  readonly importer: Importer;
  readonly steward: Steward;
  readonly readers: readonly Reader[];
  readonly router: Router;
  readonly watchers: readonly Watcher[];
  readonly heartbeats: HeartbeatNodes | undefined;
  readonly heartbeatCoverage: Record<string, number> = {};
  processes: OwnerProcess[] = [];
  /** Faults have ended. */
  isHealed = false;
  /** Some storage node's process was copied while it ran. */
  hasCopies = false;
  #bug: { readonly error: unknown } | undefined;
  readonly #options: WorldOptions;
  readonly #actors: ActorWorld;
  /** Something has run in these since they were looked at. */
  readonly #ran = new Set<OwnerProcess>();
  readonly onBug: (error: unknown) => void = (error) => {
    this.#bug ??= { error };
  };

  constructor(options: WorldOptions) {
    this.#options = options;
    const { seed, shape } = options;
    const { clock } = this;
    this.prng = Prng.fromSeed(seed * 3 + 2);
    this.trace = new Trace(() => clock.nowMs(), options.print);
    const count = this.trace.count.bind(this.trace);
    this.network = new FaultyNetwork({
      world: clock,
      prng: Prng.fromSeed(seed * 5 + 3),
      quality: shape.peers,
      onHarm: count,
      mayMeet: (one, other) => this.servers.mayMeet(one, other),
    });
    this.snapshots = new FaultySnapshots({
      world: clock,
      prng: Prng.fromSeed(seed * 19 + 6),
      quality: shape.snapshots,
      isCut: (from, to) => this.network.isCut(from, to) || !this.network.arePeers(from, to),
      onBroken: () => count("snapshotsBroken"),
    });
    this.shardOracle = new ShardOracle(count, this);
    this.servers = new SimServers({
      world: clock,
      network: this.network,
      snapshots: this.snapshots,
      shape,
      seed,
      trace: this.trace,
      properties: () => this.properties,
      stores: new StoresChecker(),
      onDown: (server, why) => this.#onServerDown(server, why),
      onDue: options.onDue,
      onJointBegun: options.onJointBegun,
      onSnapshot: options.onSnapshot,
      onBug: this.onBug,
    });
    this.properties = new ClusterProperties({
      shardOracle: this.shardOracle as unknown as ClusterPropertiesOptions["shardOracle"],
      born: this.servers.born,
      diskOf: (server, group) => this.servers.get(server).model.durable(group),
      ownersAreBound: shape.ownersAreBound,
      raftBounds: shape.raftBounds,
      isCut: (from, to) => this.network.isCut(from, to),
      isFallen: (server) => this.servers.get(server).hitBy !== undefined,
      count,
    });
    this.margins = new Margins(this.properties.histories);
    this.operations = new Operations(() => clock.nowMs());
    this.channels = this.#newChannels();
    this.owners = new OneOwnerChecker({
      nowMs: () => clock.nowMs(),
      service: (process, admitted) => this.#serviceView(process, admitted),
      onOverlap: () => count("overlaps"),
    });
    this.store = new FencedStore({
      clock,
      prng: Prng.fromSeed(seed * 13 + 4),
      quality: { ...shape.channels, syncMsMax: 5 },
      onAccepted: ({ keyspace, span, epoch }) => {
        for (const { name } of this.samples.within(keyspace, span)) {
          this.owners.onAccepted(name, epoch);
        }
      },
    });
    const nodeIds = Array.from({ length: shape.nodes }, (_, at) => `n${at + 1}`);
    this.nodes = nodeIds.map((nodeId) => newNode(nodeId));
    const { servers, properties } = this;
    this.heartbeats = shape.heartbeats && this.#newHeartbeats();
    if (shape.heartbeats) nodeIds.push(...HEARTBEAT_IDS);
    // One that nobody has added yet leads nobody anywhere.
    const isPresent = ({ id, joins }: SimServer): boolean => {
      const record = properties.recordOf(id);
      return record === undefined ? joins === undefined : !record.isRemoved;
    };
    this.#actors = {
      clock,
      channels: this.channels,
      get endpoints() {
        return servers.all.filter(isPresent).map(({ address }) => address);
      },
      trace: this.trace,
      operations: this.operations,
      samples: this.samples,
      oracle: this.shardOracle,
      seed,
      onBug: this.onBug,
    };
    const { samples } = this;
    this.members = new MembersOperator(this.#actors, {
      servers,
      margins: this.margins,
      properties,
    });
    this.operator = new Operator(this.#actors, { name: "operator", samples, nodeIds });
    this.surveyor = new Surveyor(this.#actors, { name: "surveyor", samples, nodeIds });
    this.importer = new Importer(this.#actors, { name: "importer", samples, nodeIds });
    this.steward = new Steward(this.#actors, { name: "steward", samples, nodeIds });
    this.readers = ["reader1", "reader2"].map((name) => {
      return new Reader(this.#actors, { name, samples });
    });
    this.router = new Router(this.#actors, shape.history);
    this.watchers = watchScopes(nodeIds).map((scope, at, { length }) => {
      const channels = at === seed % length ? this.router.channels : undefined;
      return new Watcher(this.#actors, { name: `watcher${at}`, scope, isSlow: at === 1, channels });
    });
  }

  get shape(): Shape {
    return this.#options.shape;
  }

  get rootState(): RootState {
    return (this.properties.rootOracle.machine as RootMachine).state;
  }

  /** Leases alone must exclude, and log time keep its pace. */
  get ownersAreBound(): boolean {
    return this.#options.shape.ownersAreBound;
  }

  /** Clients that can be made to stand still. */
  get clients(): readonly Party[] {
    return [
      this.operator,
      this.surveyor,
      this.importer,
      this.members,
      ...this.readers,
      this.router,
      ...this.watchers,
    ];
  }

  /**
   * Time goes on, one event after the other, and everything is checked after each, until enough has
   * happened or endMs is reached. Answers whether it was enough.
   */
  async runUntil(endMs: number, isEnough: () => boolean = () => false): Promise<boolean> {
    return await this.clock.runUntil(endMs, () => {
      this.#lookAtOwners();
      if (this.#bug !== undefined) throw this.#bug.error;
      return isEnough();
    });
  }

  /**
   * The next process of a storage node. While an earlier one has the data directory it is another
   * directory's, a copy, and can state no proof of the earlier one's end.
   */
  startOwner(node: OwnerNode): OwnerProcess {
    const isAlone = !this.#hasOriginal(node.nodeId);
    if (isAlone && this.prng.chance(REBOOT_CHANCE)) node.boots++;
    return this.#addOwner(node, isAlone, undefined);
  }

  /**
   * A picture of its machine, taken when it had just registered, is started elsewhere: from now on
   * two processes are one incarnation.
   */
  copyOwner(owner: OwnerProcess): void {
    const original = owner.original ?? owner;
    const node = this.nodes.find(({ nodeId }) => nodeId === owner.nodeId);
    if (node === undefined || original.registered === undefined) return;
    this.hasCopies = true;
    this.trace.count("ownerCopies");
    this.#addOwner(node, false, original);
  }

  /** Whether another process is this incarnation, too. */
  isCopied(owner: OwnerProcess): boolean {
    return owner.isCopy || this.processes.some(({ original }) => original === owner);
  }

  /** Whether no other process of its node runs, copies on other machines aside. */
  isLast(owner: OwnerProcess): boolean {
    return !this.#hasOriginal(owner.nodeId, owner);
  }

  /** A copy has a data directory of its own. */
  #hasOriginal(nodeId: string, except?: OwnerProcess): boolean {
    return this.processes.some((one) => one.nodeId === nodeId && !one.isCopy && one !== except);
  }

  #addOwner(node: OwnerNode, hasLock: boolean, copyOf: OwnerProcess | undefined): OwnerProcess {
    const { shape, onSeatEvent } = this.#options;
    const owner = new OwnerProcess(this.#actors, {
      node,
      hasLock,
      copyOf,
      store: this.store,
      rate: this.isHealed && !shape.ownersAreBound ? 1 : this.prng.pick(shape.rates),
      startMs: this.prng.nextInteger(0, 1_000_000),
      epochWriteMs: this.prng.nextInteger(1, shape.epochWriteMsMax),
      drainMs: shape.drainMs,
      onRan: (process) => this.#ran.add(process),
      onEvent: onSeatEvent,
      onStillHeld: (process, { name, admittedAtMs }) => {
        this.#onStillHeld(process, name, admittedAtMs);
      },
    });
    this.processes.push(owner);
    return owner;
  }

  endOwner(owner: OwnerProcess): void {
    owner.kill();
    this.processes = this.processes.filter((process) => process !== owner);
    if (this.ownersAreBound) this.owners.onRan(owner);
  }

  /** Keys that the guard of some library node admits now. */
  served(): ReadonlyMap<string, OwnerProcess> {
    const served = new Map<string, OwnerProcess>();
    for (const process of this.processes) {
      for (const { name } of process.admitted()) served.set(name, process);
    }
    return served;
  }

  /** The ready leader of the shard, if there is one. */
  shardLeader(): SimServer | undefined {
    return this.servers.running.find(({ process }) => {
      return process?.core?.groups.shards.get(SHARD)?.access.replica.core.isLeaderReady === true;
    });
  }

  /** What only the end of a run can tell: histories, and the states of all replicas. */
  checkEnd(): void {
    this.operations.judge(this.shardOracle);
    const expected = this.shardOracle.machine.digest();
    for (const { id, process } of this.servers.running) {
      const replica = process?.core?.groups.shards.get(SHARD)?.access.replica;
      if (replica === undefined || replica.appliedIndex !== this.shardOracle.index) continue;
      must(replica.machine.digest() === expected, 11, `server ${id} has another state in the end`);
    }
  }

  /** The planner is a caller too. When it began is not known, only that its grant is committed. */
  onPlanned(
    items: readonly GrantItem[],
    outcomes: readonly GrantOutcome[],
    revision: number,
  ): void {
    const call = { client: "planner", startedAt: 0, endedAt: this.clock.nowMs() };
    for (const [at, { incarnation: _, ...item }] of items.entries()) {
      const kind = outcomes[at]?.kind ?? "granted";
      this.operations.note({ ...call, kind: "grant", ...item, outcome: { kind, revision } });
      this.trace.count(kind === "granted" ? "plannedGrants" : "plannedHandOvers");
    }
  }

  isAlive({ nodeId, incarnation }: Owner): boolean {
    // Nobody can tell a dead process from a copy that has not been heard of.
    if (this.hasCopies && !this.ownersAreBound) return false;
    return [...this.processes, ...(this.heartbeats?.processes ?? [])].some(
      ({ seat }) => seat?.nodeId === nodeId && seat.incarnation === incarnation,
    );
  }

  /** Whether the newest state has its session open: it may believe so for longer. */
  hasOpenSession({ seat }: OwnerProcess): boolean {
    const { state } = this.shardOracle.shard;
    if (seat === undefined) return false;
    const session = state.sessions.get(seat.nodeId);
    return session?.incarnation === seat.incarnation && !isClosed(state, seat);
  }

  serves({ nodeId, incarnation }: Owner, rangeId: string, epoch: Epoch): boolean {
    return this.processes.some((process) => {
      const { seat } = process;
      if (seat?.nodeId !== nodeId || seat.incarnation !== incarnation) return false;
      // What one of two processes gives up is the other's, too.
      if (this.isCopied(process)) return false;
      return process.admitted().some((one) => one.rangeId === rangeId && one.epoch === epoch);
    });
  }

  #newHeartbeats(): HeartbeatNodes {
    const { clock, heartbeatCoverage: counts, onBug, samples, servers, shape, trace } = this;
    return new HeartbeatNodes({
      clock,
      samples,
      onBug,
      prng: Prng.fromSeed(this.#options.seed * 23 + 7),
      rates: shape.rates,
      events: {
        count: (what) => void (counts[what] = (counts[what] ?? 0) + 1),
        say: (line) => trace.say(line),
      },
      serverIds: () => servers.ids,
      serverAt: (id) => {
        const { process } = servers.get(id);
        return process?.core && { core: process.core, clock: process.clock };
      },
      tap: (services) => this.operations.listenToServer(services),
      root: () => this.rootState,
      look: (process) => this.owners.onRan(process),
    });
  }

  #lookAtOwners(): void {
    if (this.#ran.size === 0) return;
    for (const process of this.#ran) if (this.ownersAreBound) this.owners.onRan(process);
    this.#ran.clear();
  }

  #onStillHeld(process: OwnerProcess, name: string, admittedAtMs: number): void {
    if (!this.ownersAreBound) return;
    this.owners.onRan(process);
    this.owners.onStillHeld(process, name, admittedAtMs);
  }

  #onServerDown(server: SimServer, why: "killed" | "fatalWrite"): void {
    this.channels.serverGone(server.address);
    this.#options.onServerDown(server, why);
  }

  #newChannels(): FaultyChannels {
    const { seed, shape } = this.#options;
    const reads = new ReadsChecker(this.shardOracle, this.trace.count.bind(this.trace));
    return new FaultyChannels({
      world: this.clock,
      prng: Prng.fromSeed(seed * 17 + 5),
      quality: shape.channels,
      serverAt: (address) => this.servers.at(address),
      onHarm: this.trace.count.bind(this.trace),
      onServe: (party, address, call) => {
        const judge = reads.onServe(call);
        const renewal = call.method === "renew" ? (call.request as RenewRequest) : undefined;
        const judgeRenewal = renewal && renewalJudge(this.shardOracle.shard, renewal.owner);
        return (answer) => {
          const said = answer.ok ? `ok at ${answer.value.header.revision}` : answer.error.reason;
          this.trace.say(`${party.name} ${call.method} at ${address}: ${said}`);
          judge(answer);
          judgeRenewal?.(answer);
        };
      },
      onWatch: (request) => streamJudge(this.shardOracle, request),
      onBug: this.onBug,
    });
  }

  /** As the newest state has it; undefined: nobody has applied that yet. */
  #serviceView(process: Guarding, { epoch, name }: Admitted): ServiceView | undefined {
    const { seat } = process as OwnerProcess;
    const { epochs, keyspaceIds, shard: machine } = this.shardOracle;
    const { key, keyspace } = this.samples.named(name);
    const keyspaceId = keyspaceIds.get(keyspace) ?? 0;
    // By its key: the range may have been split or merged, and the process not have heard of it.
    const slot = machine.state.keyspaces.get(keyspaceId)?.ranges.floor(key)?.[1];
    const owner = slot?.record.owner;
    const isGranted =
      slot !== undefined &&
      seat !== undefined &&
      epochs.lastGrant(keyspaceId, key) <= epoch &&
      slot.record.epoch >= epoch &&
      // Only what is accepted gets other bounds; the epoch of a merge is accepted anew.
      (slot.record.acceptedEpoch === slot.record.epoch ||
        slot.record.descriptorRevision > slot.record.epoch) &&
      owner?.nodeId === seat.nodeId &&
      owner.incarnation === seat.incarnation;
    const { untilMs } = machine.state.overlaps.get(slot?.record.rangeId ?? "") ?? NO_OVERLAP;
    const overlapMs = Math.max(0, untilMs - this.#logTimeMs());
    const isEarlier = slot !== undefined && epoch < slot.record.epoch;
    if (!isGranted) return { isGranted: isEarlier && overlapMs > 0, leaseMs: overlapMs, overlapMs };
    const leaseMs = deadlineMs(machine.state, slot) - this.#logTimeMs();
    return { isGranted, leaseMs, overlapMs };
  }

  /** What an entry would carry that is appended now; without a leader time stands still. */
  #logTimeMs(): number {
    let timeMs: number = this.shardOracle.shard.state.timeMs;
    // A leader that was deposed and does not know it commits nothing: its time is not the log's.
    const history = this.properties.histories.find(({ group }) => group === SHARD);
    let term = history?.committedInTerm.at(-1) ?? 0;
    for (const { process } of this.servers.running) {
      const core = process?.core?.groups.shards.get(SHARD)?.access.replica.core;
      if (core?.isLeaderReady !== true || core.term < term) continue;
      term = core.term;
      timeMs = Math.max(this.shardOracle.shard.state.timeMs, core.leaderTimeMs ?? 0);
    }
    return timeMs;
  }
}
