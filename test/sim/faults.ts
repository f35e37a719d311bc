/**
 * The faults of a run, one function for each name: what is broken, for how long, and how it is
 * mended. Nothing is mended twice: a run that heals mends everything itself.
 */

import type { GroupId, ServerId } from "../../src/common/base/brands.ts";
import { Prng } from "../../src/common/base/prng.ts";
import { replicaOf } from "../../src/directory/replica/host.ts";
import type { CutKind } from "../kit/faults/faulty-network.ts";
import type { ProcessClock } from "../kit/virtual/process-clock.ts";
import { SHARD } from "../kit/virtual/cluster.ts";
import type { OwnerProcess } from "./actors/owner.ts";
import type { Covered } from "./runner/coverage.ts";
import { CRASH_POINTS, type SimServer, type SnapshotOrigin } from "./servers/sim-server.ts";
import type { FaultName, Shape } from "./shape.ts";
import { hitStore } from "./servers/store-faults.ts";
import { EARLY_COPIES, type Troubles } from "./troubles.ts";
import type { SimWorld } from "./world.ts";

/** Longer than a session lasts without renewals. */
const LONG_FAULT_MS = 12_000;
/** Longer than an owner without leases takes to miss a renewal. */
const STALL_MS = 6_500;
const BEFORE_STALL_MS = 2_200;
const LOOK_FOR_SESSION_MS = 500;
const CRASH_LOOP_LIVES = 5;
/** That a server is away for so long that its peers' logs begin behind what it has. */
const LONG_OUTAGE = 0.15;
/** That the others take a checkpoint while a server is away, however short their logs. */
const MISSED_CHECKPOINT = 0.5;
const EARLY_COPY = 0.3;
/** By then the others have mostly elected one of themselves. */
const DEPOSED_TICKS = 20;
/** Of the trouble with fetched snapshots: checkpoints are far more. */
const CHECKPOINT_SHARE = 0.1;
/** Time for entries to pile up, for an outage, and for a snapshot after it. */
const APPLY_STALL_MS = 3_000;

export class Faults {
  readonly #world: SimWorld;
  readonly #shape: Shape;
  readonly #troubles: Troubles;
  /** Draws when which fault comes, and nothing that depends on how the run goes. */
  readonly #schedule: Prng;
  #drawn = 0;
  #restsUntilMs = 0;
  /** Everything has healed: nothing is broken any more, and nothing that waits is mended. */
  #isOver = false;
  /** Never started again. */
  readonly #stopped = new Set<ServerId>();

  constructor(world: SimWorld, troubles: Troubles, seed: number) {
    this.#world = world;
    this.#shape = world.shape;
    this.#troubles = troubles;
    this.#schedule = Prng.fromSeed(seed * 101 + 11);
  }

  /** Begins to break things, one now and then. */
  start(): void {
    const { clock, trace } = this.#world;
    const { faultEveryMs, faults } = this.#shape;
    clock.after(faultEveryMs * (0.2 + 1.6 * this.#schedule.nextFraction()), () => {
      if (this.#isOver) return;
      this.start();
      const fault = this.#schedule.pick(faults);
      const name = `${++this.#drawn}:${fault}`;
      this.#world.prng = Prng.fromSeed(this.#schedule.nextInteger(0, 2 ** 30));
      if (clock.nowMs() < this.#restsUntilMs || !this.#troubles.admit(name)) return;
      trace.say(`fault: ${name}`);
      this.#inject(fault);
    });
  }

  /** One that leaves no margin for others comes when they have had their time. */
  planLast(afterMs: number): void {
    const { clock, trace } = this.#world;
    const { lastFault } = this.#shape;
    if (lastFault === undefined) return;
    clock.after(afterMs, () => {
      if (this.#isOver) return;
      trace.say(`fault: ${lastFault}`);
      this.#inject(lastFault);
    });
  }

  /** The first owner that has a session stands still for longer than that lasts. */
  planAbsence(): void {
    const { clock, trace } = this.#world;
    if (this.#shape.absentOwner !== true) return;
    clock.after(LOOK_FOR_SESSION_MS, () => {
      if (this.#isOver) return;
      const owner = this.#world.processes.find(({ hasSession }) => hasSession);
      if (owner === undefined) return this.planAbsence();
      trace.say(`fault: ${owner.nodeId} is absent`);
      trace.count("ownerPauses");
      this.#world.operator.absentNodeId = owner.nodeId;
      this.#pause(owner.clock, LONG_FAULT_MS);
    });
  }

  /**
   * Every owner is paused or cut off. Operators and other faults rest, and begin to do so a renewal
   * earlier, since they would end the hold. Its leader may be lost meanwhile. Then half of the
   * owners return, and the rest when all heals.
   */
  planStall(afterMs: number): void {
    const { clock } = this.#world;
    if (this.#shape.fleetStall !== true) return;
    clock.after(afterMs, () => {
      const { clients, steward } = this.#world;
      this.#restsUntilMs = clock.nowMs() + BEFORE_STALL_MS + STALL_MS;
      for (const one of [...clients, steward]) this.#pause(one.clock, BEFORE_STALL_MS + STALL_MS);
      clock.after(BEFORE_STALL_MS, () => this.#stallOwners());
    });
  }

  #stallOwners(): void {
    const { channels, clock, prng, processes, servers, trace } = this.#world;
    trace.say("fault: the fleet stalls");
    for (const [at, owner] of processes.entries()) {
      const isCut = prng.chance(0.5);
      if (!isCut) owner.clock.pause();
      for (const { address } of isCut ? servers.all : []) channels.cut(owner, address, "silent");
      clock.after(STALL_MS, () => {
        if (this.#isOver || at % 2 === 1) return;
        if (!isCut) owner.clock.resume();
        for (const { address } of servers.all) channels.heal(owner, address);
      });
    }
    clock.after(STALL_MS - 1_000 * prng.nextFraction(), () => this.#disturbHold());
  }

  #disturbHold(): void {
    const { prng, servers, trace } = this.#world;
    const holder = servers.running.find(
      ({ process }) => process?.core?.groups.shards.get(SHARD)?.silence.isHeld,
    );
    if (this.#isOver || holder === undefined) return;
    trace.count("holds");
    if (prng.chance(0.5)) return;
    trace.count("holdLeaderFaults");
    if (prng.chance(0.5)) servers.kill(holder);
    else this.#cut(linksBetween(servers.ids, (id) => id === holder.id));
  }

  /** Nothing more is broken; what was begun is left to whoever heals. */
  end(): void {
    this.#isOver = true;
  }

  /** These stay down whatever happens. */
  keepDown(server: SimServer): void {
    this.#stopped.add(server.id);
    this.#world.servers.kill(server);
  }

  /** A server has ended: it comes back, by and by. */
  onServerDown(server: SimServer): void {
    if (this.#stopped.has(server.id)) return;
    const { clock, prng, servers } = this.#world;
    const startAgain = (): void => {
      if (servers.isDown(server) && !this.#stopped.has(server.id)) servers.start(server);
    };
    if (this.#isOver) return void clock.after(50, startAgain);
    const downMs = prng.chance(LONG_OUTAGE) ? LONG_FAULT_MS : this.#lastsMs();
    clock.after(downMs, startAgain);
    if (prng.chance(MISSED_CHECKPOINT)) this.#checkpointAfter(downMs / 2);
  }

  /** A leader is about to end a lease, which the next leader may find alive. */
  onDue(server: SimServer): void {
    const { prng, servers, trace } = this.#world;
    const { dueTrouble, tickMs } = this.#shape;
    if (this.#isOver || !prng.chance(dueTrouble)) return;
    trace.say(`fault: server ${server.id} has found something due`);
    trace.count("dueLeaderCuts");
    const links = linksBetween(servers.ids, (id) => id === server.id);
    this.#cut(links, DEPOSED_TICKS * tickMs);
  }

  /** File, pointer and log change within a write or two, which crashes at random seldom hit. */
  onSnapshot(server: SimServer, origin: SnapshotOrigin): void {
    const { clock, prng, servers, trace } = this.#world;
    const chance = this.#shape.snapshotTrouble * (origin === "taken" ? CHECKPOINT_SHARE : 1);
    if (this.#isOver || !prng.chance(chance)) return;
    clock.after(prng.nextFraction() * 1.5 * server.disk.quality.syncMsMax, () => {
      if (this.#isOver) return;
      trace.say(`fault: server ${server.id} has ${origin} a snapshot`);
      trace.count("snapshotCrashes");
      if (prng.chance(0.5)) servers.kill(server);
      else servers.cutPower(server);
    });
  }

  /**
   * A leader has begun to change the voters: the moment at which two leaders can come to change the
   * same ones, and at which a server can come back, or be elected, while both halves count.
   */
  onJointBegun(server: SimServer, group: GroupId): void {
    const { clock, members, onBug, prng, servers, trace } = this.#world;
    if (this.#isOver || !prng.chance(this.#shape.jointTrouble)) return;
    trace.say(`fault: server ${server.id} has begun to change the voters`);
    if (prng.chance(0.5)) {
      trace.count("jointLeaderCuts");
      this.#cut(
        linksBetween(servers.ids, (id) => id === server.id),
        LONG_FAULT_MS,
      );
      members.replaceLeader(server.id, group).catch(onBug);
      return;
    }
    trace.count("jointLeaderKills");
    clock.after(prng.nextFraction() * this.#shape.disk.syncMsMax, () => servers.kill(server));
  }

  #inject(fault: FaultName): void {
    switch (fault) {
      case "peerCutOneWay":
      case "peerIsolation":
      case "peerPartition":
      case "oldMessages":
        return this.#breakPeers(fault);
      case "linkRefused":
      case "linkSilent":
      case "allLinksSilent":
        return this.#breakLinks(fault);
      case "serverKill":
      case "serverKillAtPoint":
      case "crashLoop":
      case "powerCut":
      case "clusterPowerCut":
        return this.#endServers(fault);
      case "serverPause":
      case "serverStop":
      case "ownerPause":
      case "clientPause":
      case "suspension":
      case "rateChange":
      case "clockJump":
        return this.#disturbTime(fault);
      case "slowDisk":
      case "appendError":
      case "syncError":
      case "hungDisk":
        return this.#disturbDisk(fault);
      case "applyStall":
        return this.#stallApplying(this.#world.prng.pick(this.#world.servers.all));
      case "leaderTransfer":
        return this.#transferLeadership();
      case "storeFault":
        return hitStore(this.#world, (run) => this.#later(run));
      case "ownerCrash":
      case "ownerReplacement":
      case "ownerClose":
      case "ownerRelease":
      case "ownerCopy":
        return this.#disturbOwner(fault);
      case "successorCrash":
        return this.#crashSuccessor();
      case "storeCrash":
        this.#world.trace.count("storeCrashes");
        this.#world.store.crash();
        return this.#later(() => this.#world.store.restart());
    }
  }

  // ---- Between servers

  #breakPeers(fault: "peerCutOneWay" | "peerIsolation" | "peerPartition" | "oldMessages"): void {
    const { network, prng, servers, trace } = this.#world;
    const { ids } = servers;
    switch (fault) {
      case "peerCutOneWay": {
        const from = prng.pick(ids);
        trace.count("peerCutsOneWay");
        return this.#cut([[from, prng.pick(ids.filter((id) => id !== from))]]);
      }
      case "peerIsolation": {
        const alone = prng.pick(ids);
        trace.count("peerIsolations");
        return this.#cut(linksBetween(ids, (id) => id === alone));
      }
      case "peerPartition": {
        const side = new Set(ids.filter(() => prng.chance(0.5)));
        trace.count("peerPartitions");
        return this.#cut(linksBetween(ids, (id) => side.has(id)));
      }
      case "oldMessages":
        for (let times = 0; times < 5; times++) network.repeatOldMessage();
    }
  }

  #cut(links: readonly (readonly [ServerId, ServerId])[], lastsMs = this.#lastsMs()): void {
    const { network, prng } = this.#world;
    const kind: CutKind = prng.chance(0.5) ? "refused" : "silent";
    for (const [from, to] of links) network.cut(from, to, kind);
    this.#world.clock.after(lastsMs, () => {
      if (this.#isOver) return;
      for (const [from, to] of links) network.heal(from, to);
    });
  }

  // ---- Between clients and servers

  #breakLinks(fault: "linkRefused" | "linkSilent" | "allLinksSilent"): void {
    const { channels, clients, processes, prng, servers, trace } = this.#world;
    const party = prng.pick(prng.chance(0.7) && processes.length > 0 ? processes : clients);
    const kind = fault === "linkRefused" ? "refused" : "silent";
    const names: Readonly<Record<typeof fault, Covered>> = {
      linkRefused: "linksRefused",
      linkSilent: "linksSilent",
      allLinksSilent: "allLinksSilent",
    };
    trace.count(names[fault]);
    const addresses = servers.all.map(({ address }) => address);
    const cut = fault === "allLinksSilent" ? addresses : [prng.pick(addresses)];
    for (const address of cut) channels.cut(party, address, kind);
    this.#later(() => {
      for (const address of cut) channels.heal(party, address);
    });
  }

  // ---- The ends of servers

  #endServers(
    fault: "serverKill" | "serverKillAtPoint" | "crashLoop" | "powerCut" | "clusterPowerCut",
  ): void {
    const { prng, servers, trace } = this.#world;
    const server = prng.pick(servers.all);
    switch (fault) {
      case "serverKill":
        trace.count("serverKills");
        return servers.kill(server);
      case "serverKillAtPoint":
        server.crashAt = { point: prng.pick(CRASH_POINTS), left: prng.nextInteger(1, 30) };
        return;
      case "crashLoop":
        trace.count("crashLoops");
        return this.#crashAgain(server, CRASH_LOOP_LIVES);
      case "powerCut":
        trace.count("powerCuts");
        return servers.cutPower(server);
      case "clusterPowerCut":
        trace.count("clusterPowerCuts");
        for (const each of servers.all) if (prng.chance(0.8)) servers.cutPower(each);
    }
  }

  /** Of any server's group, led by it or not, to any server, itself included. */
  #transferLeadership(): void {
    const { onBug, prng, servers, trace } = this.#world;
    const groups = servers.running.flatMap(({ process }) => process?.core?.groups ?? []);
    if (groups.length === 0) return;
    trace.count("leaderTransfers");
    const { root, shards } = prng.pick(groups);
    const shard = shards.get(SHARD)?.access;
    const { replica } = shard !== undefined && prng.chance(0.7) ? shard : root;
    const target = prng.chance(0.5) ? undefined : replicaOf(prng.pick(servers.ids));
    replica.transferLeadership(target).catch(onBug);
  }

  #crashAgain(server: SimServer, lives: number): void {
    const { clock, prng, servers } = this.#world;
    if (this.#isOver || lives === 0) return;
    if (servers.isDown(server)) servers.start(server);
    clock.after(prng.nextFraction() * 400, () => {
      if (this.#isOver) return;
      servers.kill(server);
      this.#crashAgain(server, lives - 1);
    });
  }

  // ---- Time

  #disturbTime(
    fault:
      | "serverPause"
      | "serverStop"
      | "ownerPause"
      | "clientPause"
      | "suspension"
      | "rateChange"
      | "clockJump",
  ): void {
    const { clients, prng, processes, servers, trace } = this.#world;
    const anyClock = (): ProcessClock | undefined => {
      const clocks = [...servers.running, ...processes].map(({ clock }) => clock);
      return clocks.length === 0 ? undefined : prng.pick(clocks);
    };
    switch (fault) {
      case "serverPause":
        trace.count("serverPauses");
        return this.#pause(prng.pick(servers.all).clock, this.#lastsMs());
      case "serverStop":
        // Far longer than elections and forwarded calls take.
        trace.count("serverStops");
        return this.#pause(prng.pick(servers.all).clock, LONG_FAULT_MS);
      case "ownerPause": {
        trace.count("ownerPauses");
        const owner = processes.length === 0 ? undefined : prng.pick(processes);
        if (owner === undefined) return;
        const { onBug, operator } = this.#world;
        operator.tolerant(() => operator.takeFrom(owner.nodeId)).catch(onBug);
        return this.#pause(owner.clock, this.#lastsMs());
      }
      case "clientPause":
        trace.count("clientPauses");
        return this.#pause(prng.pick(clients).clock, this.#lastsMs());
      case "suspension": {
        trace.count("suspensions");
        const clock = anyClock();
        clock?.suspend();
        return this.#later(() => clock?.resume());
      }
      case "rateChange": {
        trace.count("rateChanges");
        const clock = anyClock();
        clock?.setRate(prng.pick([0.3, 0.9, 1.1, 3]));
        return this.#later(() => clock?.setRate(1));
      }
      case "clockJump":
        trace.count("clockJumps");
        return anyClock()?.jump(prng.pick([50, 1_000, 60_000]));
    }
  }

  #pause(clock: ProcessClock, lastsMs: number): void {
    clock.pause();
    this.#world.clock.after(lastsMs, () => {
      if (!this.#isOver) clock.resume();
    });
  }

  /** Its machine falls behind its log, and mostly its log behind the others' checkpoints, too. */
  #stallApplying({ id, process }: SimServer): void {
    const { clock, prng, servers, trace } = this.#world;
    trace.count("applyStalls");
    process?.applyLine?.holdUp(APPLY_STALL_MS);
    clock.after(APPLY_STALL_MS / 6, () => {
      if (this.#isOver || prng.chance(0.2)) return;
      const links = linksBetween(servers.ids, (other) => other === id);
      this.#cut(links, APPLY_STALL_MS / 3);
      this.#checkpointAfter(APPLY_STALL_MS / 6);
    });
  }

  #checkpointAfter(ms: number): void {
    const { clock, servers } = this.#world;
    clock.after(ms, () => {
      for (const server of servers.running) server.hasCostlyEntry = !this.#isOver;
    });
  }

  // ---- Disks

  #disturbDisk(fault: "slowDisk" | "appendError" | "syncError" | "hungDisk"): void {
    const { prng, servers, trace } = this.#world;
    const server = prng.pick(servers.all);
    const { disk } = server;
    switch (fault) {
      case "slowDisk":
        trace.count("slowDisks");
        disk.setQuality({ ...this.#shape.disk, syncMsMax: prng.pick([50, 300, 900]) });
        return this.#later(() => disk.setQuality(this.#shape.disk));
      case "appendError":
        trace.count("appendErrors");
        return disk.failNextWrite("appendError");
      case "syncError":
        trace.count("syncErrors");
        return disk.failNextWrite("syncError");
      case "hungDisk":
        trace.count("hungDisks");
        disk.failNextWrite("hang");
        // A hung disk does not heal under a running process.
        return this.#later(() => servers.kill(server));
    }
  }

  // ---- Storage nodes

  #disturbOwner(
    fault: "ownerCrash" | "ownerReplacement" | "ownerClose" | "ownerRelease" | "ownerCopy",
  ): void {
    const { onBug, prng, processes, trace } = this.#world;
    if (processes.length === 0) return;
    const owner = prng.pick(processes);
    const { nodeId } = owner;
    const isLast = this.#world.isLast(owner);
    // What one of two processes of an incarnation gives up, or proves, is the other's, too, until
    // the group has heard of both.
    const isHarmless = fault === "ownerCopy" || fault === "ownerReplacement";
    const isTwofold = this.#world.isCopied(owner) && !isHarmless;
    const becomesTwofold = fault === "ownerCopy" && owner.isClosing;
    if (this.#shape.ownersAreBound && (isTwofold || becomesTwofold)) return;
    switch (fault) {
      case "ownerCrash":
        trace.count("ownerCrashes");
        this.#world.endOwner(owner);
        return isLast ? this.#startOwnerLater(nodeId) : undefined;
      case "ownerReplacement":
        // Nobody knows that the older one still runs.
        if (!isLast) return;
        trace.count("ownerReplacements");
        return this.startOwner(nodeId);
      case "ownerClose":
        return this.#closeOwner(owner, isLast);
      case "ownerRelease":
        trace.count("ownerReleases");
        owner.release(prng.nextInteger(0, 500), 0.5).catch(onBug);
        return;
      case "ownerCopy":
        this.#world.copyOwner(owner);
    }
  }

  /** One that waits for a range is a new incarnation before the lease is over. */
  #crashSuccessor(): void {
    const { processes, shardOracle, trace } = this.#world;
    const slots = [...shardOracle.shard.state.rangesById.values()];
    const waiting = new Set(slots.map(({ record }) => record.successor?.nodeId));
    const owner = processes.find(({ nodeId }) => waiting.has(nodeId));
    if (owner === undefined || this.#world.isCopied(owner) || !this.#world.isLast(owner)) return;
    trace.count("successorCrashes");
    this.#world.endOwner(owner);
    this.startOwner(owner.nodeId);
  }

  /** A copy may be the first to renew. */
  onRegistered(owner: OwnerProcess): void {
    const mayBeCopied = !this.#isOver && this.#shape.faults.includes("ownerCopy");
    if (!mayBeCopied || !this.#world.prng.chance(EARLY_COPY)) return;
    if (!this.#troubles.admit(EARLY_COPIES)) return;
    this.#world.clock.after(this.#world.prng.nextFraction() * 20, () => {
      if (!this.#isOver && !owner.isDead && !owner.isClosing) this.#world.copyOwner(owner);
    });
  }

  startOwner(nodeId: string): void {
    const node = this.#world.nodes.find((one) => one.nodeId === nodeId);
    if (node !== undefined) this.#world.startOwner(node);
  }

  #startOwnerLater(nodeId: string): void {
    this.#later(() => this.startOwner(nodeId));
  }

  #closeOwner(owner: OwnerProcess, isLast: boolean): void {
    const { onBug, trace } = this.#world;
    const { seat, nodeId } = owner;
    if (seat === undefined) return;
    trace.count("ownerCloses");
    owner.isClosing = true;
    const closed = this.#shape.placement === true ? owner.leave() : seat.close({ release: true });
    closed.then(() => {
      if (owner.isDead) return;
      this.#world.endOwner(owner);
      if (isLast) this.#startOwnerLater(nodeId);
    }, onBug);
  }

  // ---- How long

  #later(run: () => void): void {
    this.#world.clock.after(this.#lastsMs(), () => {
      if (!this.#isOver) run();
    });
  }

  #lastsMs(): number {
    const { prng } = this.#world;
    const usualMs = this.#shape.faultLastsMs * (0.2 + 1.6 * prng.nextFraction());
    return prng.chance(0.05) ? LONG_FAULT_MS : usualMs;
  }
}

/** All links, in both directions, between those inside and those outside. */
export function linksBetween(
  ids: readonly ServerId[],
  isInside: (id: ServerId) => boolean,
): (readonly [ServerId, ServerId])[] {
  return ids.flatMap((from) =>
    ids.flatMap((to) => (isInside(from) === isInside(to) ? [] : [[from, to] as const])),
  );
}
