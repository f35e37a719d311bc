/**
 * One seed's run: clients and faults on a simulated group for 30 virtual seconds; then the group
 * heals and progress is demanded: a leader that stays, a commit everywhere, reads answered.
 *
 * In half of the runs a minority is left out: it stays stopped, paused, deaf, mute, cut off, or
 * with a hung disk, and the others must get on all the same: faults that end hide livelocks.
 *
 * So do faults that follow each other, as the next election clears what the last one left stuck. A
 * run therefore ends with mishaps: one fault at a time, with progress demanded under it and after.
 */

import { assert } from "../../../src/common/base/assert.ts";
import type { ReplicaId } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import {
  type Configuration,
  isJoint,
  isMember,
  isPast,
  membersOf,
} from "../../../src/directory/raft/configuration.ts";
import type { RaftCore } from "../../../src/directory/raft/core.ts";
import type { Output } from "../../../src/directory/raft/output.ts";
import { isQuorum } from "../../../src/directory/raft/quorum.ts";
import { EventQueue } from "./raft-event-queue.ts";
import { calm, drawFaultMix, type FaultKind, type FaultMix } from "./raft-faults.ts";
import { RaftOperator } from "./raft-members.ts";
import { CALM_DISK_MS, ELECTION_TICKS_MAX, RaftNetwork, type SimReplica } from "./raft-network.ts";
import type { RaftCoverage } from "./raft-trace.ts";
import { SeedFailure } from "../runner/seed-failure.ts";
import { Troubles } from "../troubles.ts";

/** Virtual time of the faulty part. */
const FAULTY_MS = 30_000;
const EVENTS_MIN = 3_000;
/** Election timeouts within which a healed group has a leader, commits, and answers reads. */
const PROGRESS_TIMEOUTS = 12;
/** And for each entry that some replica lacks then: a window of one small append is slow. */
const CATCH_UP_MS = 6;
/** Election timeouts for which it keeps that leader afterwards. */
const STABLE_TIMEOUTS = 5;
const MISHAPS = 4;
/** Long enough for a group to go idle, and to meet a fault then. */
const LULL_MS = 2_500;
/** About what a transfer takes in a healed group: a mishap strikes at any point of it. */
const TRANSFER_MS = 3;

/** What a minority may be left with while progress is demanded. */
const LASTING_FAULTS = [
  "stopped",
  "paused",
  "deaf",
  "mute",
  "cutOff",
  "oneLink",
  "hungDisk",
] as const;

type LastingFault = (typeof LASTING_FAULTS)[number];

export interface RaftRun {
  readonly traceHash: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly committed: number;
  readonly coverage: RaftCoverage;
}

/**
 * Runs a seed; with `keep`, only these of its troubles happen. Throws {@link SeedFailure} when
 * something that must hold did not.
 */
export function runRaftSeed(seed: number, keep?: readonly string[]): RaftRun {
  return new RaftSimulation(seed, new Troubles(keep)).run();
}

class RaftSimulation {
  readonly #seed: number;
  readonly #prng: Prng;
  /** Of checks that look on: the run is the same without them. */
  readonly #checkPrng: Prng;
  readonly #troubles: Troubles;
  readonly #mix: FaultMix;
  readonly #queue = new EventQueue();
  readonly #network: RaftNetwork;
  readonly #operator: RaftOperator;
  #isHealed = false;
  #nextProposalId = 1;
  #nextReadId = 1;
  /** Since service was demanded: what was proposed; where some was delivered; where reads were. */
  readonly #wanted = new Map<string, ReplicaId>();
  readonly #deliveredAt = new Set<ReplicaId>();
  /** The leader that took one of them delivered it, and so could answer its client. */
  #isAnswered = false;
  readonly #readAt = new Set<ReplicaId>();
  /** Who is left with a fault, and whether they are linked to one other each. */
  readonly #outsiders = new Set<SimReplica>();
  #isChain = false;
  #leftWith = "nothing";

  constructor(seed: number, troubles: Troubles) {
    this.#seed = seed;
    this.#troubles = troubles;
    this.#prng = Prng.fromSeed(seed);
    this.#checkPrng = Prng.fromSeed(seed);
    this.#mix = calm(drawFaultMix(this.#prng), troubles);
    this.#network = new RaftNetwork(this.#prng, this.#mix, this.#queue, (replica, output) =>
      this.#onOutput(replica, output),
    );
    this.#operator = new RaftOperator(this.#network, this.#prng);
  }

  run(): RaftRun {
    const { trace, checkers, coverage } = this.#network;
    try {
      for (const replica of this.#network.replicas) this.#network.start(replica);
      this.#scheduleProposals();
      this.#scheduleReads();
      this.#scheduleFault(1);
      if (this.#mix.changeEveryMs > 0) this.#scheduleChange();
      this.#queue.runUntil(FAULTY_MS);
      // A group of one or two is quiet: it gets more time for as much to happen.
      while (this.#queue.happened < EVENTS_MIN) this.#queue.runUntil(this.#queue.nowMs + 5_000);
      this.#heal();
      if (this.#prng.chance(0.5) && this.#troubles.admit("outsiders")) this.#leaveOutsiders();
      this.#demandProgress();
      this.#recover();
      for (let i = 1; i <= MISHAPS; i++) {
        if (this.#troubles.admit(`${i}:mishap`)) this.#sufferMishap();
      }
    } catch (error) {
      throw this.#failure(error);
    }
    return {
      traceHash: trace.hash,
      events: this.#queue.happened,
      virtualMs: this.#queue.nowMs,
      committed: checkers.committedCount,
      coverage,
    };
  }

  #failure(error: unknown): SeedFailure {
    const { message, stack = message } = error instanceof Error ? error : new Error(String(error));
    const [what = message] = message.split("\n");
    const log =
      `seed ${this.#seed} failed at ${this.#queue.nowMs.toFixed(2)} ms\n${stack}\n` +
      `${this.#network.trace.lastLines()}\n` +
      `${JSON.stringify(this.#mix)}, left with ${this.#leftWith}`;
    const troubles = [...this.#troubles.met];
    return new SeedFailure({ seed: this.#seed, what, troubles }, log, error);
  }

  // ---- Clients

  #scheduleProposals(): void {
    const { idles, proposeEveryMs } = this.#mix;
    const isRare = idles && !this.#isHealed && this.#prng.chance(0.3);
    this.#queue.after(isRare ? LULL_MS : this.#exponentialMs(proposeEveryMs), () => {
      const burst = this.#isHealed ? 1 : this.#prng.nextInteger(1, this.#mix.proposeBurst);
      const replica = this.#replicaToAsk();
      for (let i = 0; i < burst; i++) this.#propose(replica);
      this.#scheduleProposals();
    });
  }

  #propose(replica: SimReplica): void {
    const count = this.#isHealed || this.#prng.chance(0.7) ? 1 : this.#prng.nextInteger(2, 4);
    const payloads = Array.from({ length: count }, () => {
      return new Uint8Array(this.#prng.chance(0.02) ? 500 : this.#prng.nextInteger(0, 40));
    });
    this.#network.give(replica, { kind: "propose", proposalId: this.#nextProposalId, payloads });
    this.#nextProposalId += count;
  }

  #scheduleReads(): void {
    const meanMs = this.#isHealed ? this.#mix.tickMs : this.#mix.readEveryMs;
    this.#queue.after(this.#exponentialMs(meanMs), () => {
      const unread = this.#network.replicas.filter(({ id }) => !this.#readAt.has(id));
      const replica = this.#prng.chance(0.5) ? this.#replicaToAsk() : this.#anyReplica();
      if (this.#isHealed && unread.length > 0) this.#read(this.#prng.pick(unread));
      for (let i = this.#prng.nextInteger(1, 3); i > 0; i--) this.#read(replica);
      this.#scheduleReads();
    });
  }

  /** A stopped host hears no client; a paused one will find the read in its sockets. */
  #read(replica: SimReplica): void {
    if (replica.running === undefined || !this.#network.mayHear(replica)) return;
    const readId = this.#nextReadId++;
    this.#network.checkers.readStarted(readId);
    replica.openReads.add(readId);
    this.#network.give(replica, { kind: "readIndex", readId });
  }

  /** Mostly one that believes it leads. */
  #replicaToAsk(): SimReplica {
    const leaders = this.#network.replicas.filter(({ running }) => running?.core.role === "leader");
    if (leaders.length === 0 || (!this.#isHealed && this.#prng.chance(0.2))) {
      return this.#anyReplica();
    }
    return this.#prng.pick(leaders);
  }

  #anyReplica(): SimReplica {
    return this.#prng.pick(this.#network.replicas);
  }

  #onOutput(replica: SimReplica, output: Output): void {
    if (!this.#isHealed) return;
    for (const { index, term } of output.proposed) {
      this.#wanted.set(`${term}/${index}`, replica.id);
    }
    for (const { index, term } of output.committed) {
      const proposer = this.#wanted.get(`${term}/${index}`);
      if (proposer !== undefined) this.#deliveredAt.add(replica.id);
      if (proposer === replica.id) this.#isAnswered = true;
    }
    if (output.readsReady.length > 0) this.#readAt.add(replica.id);
  }

  // ---- Faults

  #scheduleFault(nth: number): void {
    this.#queue.after(this.#exponentialMs(this.#mix.faultEveryMs), () => {
      if (this.#isHealed) return;
      this.#network.checkElectable(this.#checkPrng);
      // What is left out shifts all later draws: a fault that is kept has its kind from its name.
      const kinds = [this.#prng.pick(this.#mix.faults), ...this.#mix.faults];
      const fault = kinds.find((kind) => this.#troubles.admit(`${nth}:${kind}`));
      if (fault !== undefined) this.#inject(fault);
      this.#scheduleFault(nth + 1);
    });
  }

  #scheduleChange(): void {
    this.#queue.after(this.#exponentialMs(this.#mix.changeEveryMs), () => {
      if (this.#isHealed) return;
      this.#operator.changeAtRandom(this.#replicaToAsk());
      this.#scheduleChange();
    });
  }

  /** Its disk is gone: it never comes back. Only if the others can go on. */
  #lose(replica: SimReplica): void {
    if (replica.isLost || !this.#operator.canLose([replica])) return;
    this.#crash(replica);
    replica.isLost = true;
    this.#network.coverage.replicasLost++;
  }

  #inject(fault: FaultKind): void {
    const replica = this.#mix.huntsLeaders ? this.#replicaToAsk() : this.#anyReplica();
    switch (fault) {
      case "crash":
        this.#crash(replica);
        return;
      case "powerCut":
        for (const each of this.#network.replicas) if (this.#prng.chance(0.7)) this.#crash(each);
        return;
      case "cutOneWay":
        this.#cut([[replica.id, this.#anyReplica().id]]);
        return;
      case "isolate":
        this.#cut(this.#linksBetween((id) => id === replica.id));
        return;
      case "partition": {
        const side = new Set(this.#network.replicas.filter(() => this.#prng.chance(0.5)));
        this.#cut(this.#linksBetween((id) => [...side].some((each) => each.id === id)));
        return;
      }
      case "pause":
        this.#pause(replica);
        return;
      case "clockJump":
        this.#jumpClock(replica);
        return;
      case "slowDisk":
        replica.diskMs = this.#prng.pick([0, 20, 300, 900]);
        return;
      case "hungDisk":
        this.#hangDisk(replica);
        return;
      case "oldMessages":
        for (let i = 0; i < 5; i++) this.#network.repeatOldMessage();
        return;
      case "lose":
        if (this.#prng.chance(0.1)) this.#lose(replica);
        return;
      case "transfer":
        this.#network.give(replica, {
          kind: "transfer",
          target: this.#prng.chance(0.5) ? undefined : this.#anyReplica().id,
          orResigns: replica.id === 2,
        });
        return;
      case "unreachable":
        this.#network.give(this.#anyReplica(), { kind: "peerUnreachable", peer: replica.id });
        return;
    }
  }

  #crash(replica: SimReplica): void {
    if (replica.running === undefined) return;
    this.#network.crash(replica);
    const { incarnation } = replica;
    this.#noticeBreak(replica.id);
    this.#queue.after(this.#durationMs(), () => {
      if (!this.#isHealed && replica.incarnation === incarnation) this.#network.start(replica);
    });
  }

  #cut(links: readonly (readonly [ReplicaId, ReplicaId])[]): void {
    const names = links.map(([from, to]) => `${from}>${to}`);
    for (const name of names) this.#network.cuts.add(name);
    if (this.#mix.noticesBreaks) for (const [from, to] of links) this.#noticeCut(from, to);
    this.#queue.after(this.#durationMs(), () => {
      if (this.#isHealed) return;
      for (const name of names) this.#network.cuts.delete(name);
    });
  }

  #linksBetween(isInside: (id: ReplicaId) => boolean): [ReplicaId, ReplicaId][] {
    const links: [ReplicaId, ReplicaId][] = [];
    for (const from of this.#network.replicas) {
      for (const to of this.#network.replicas) {
        if (isInside(from.id) !== isInside(to.id)) links.push([from.id, to.id]);
      }
    }
    return links;
  }

  #pause(replica: SimReplica): void {
    if (replica.running === undefined || replica.isPaused) return;
    replica.isPaused = true;
    this.#network.coverage.pauses++;
    const { incarnation } = replica;
    this.#queue.after(this.#durationMs(), () => {
      if (!this.#isHealed && replica.incarnation === incarnation) this.#network.resume(replica);
    });
  }

  #jumpClock(replica: SimReplica): void {
    const jumpMs = this.#prng.pick([-60_000, -500, 30, 500, 60_000]);
    replica.clockOffsetMs += jumpMs;
    this.#network.coverage.clockJumps++;
    if (jumpMs > 0) this.#network.checkers.clockJumped();
  }

  #hangDisk(replica: SimReplica): void {
    if (replica.isDiskHung) return;
    replica.isDiskHung = true;
    this.#queue.after(this.#durationMs() * 2, () => {
      if (this.#isHealed) return;
      replica.isDiskHung = false;
      this.#network.wakeDisk(replica);
    });
  }

  #noticeBreak(peer: ReplicaId): void {
    if (!this.#mix.noticesBreaks) return;
    for (const replica of this.#network.replicas) {
      this.#queue.after(this.#prng.nextFraction() * 5, () => {
        this.#network.give(replica, { kind: "peerUnreachable", peer });
      });
    }
  }

  #noticeCut(from: ReplicaId, to: ReplicaId): void {
    for (const replica of this.#network.replicas) {
      if (replica.id !== from && replica.id !== to) continue;
      const peer = replica.id === from ? to : from;
      this.#queue.after(this.#prng.nextFraction() * 5, () => {
        this.#network.give(replica, { kind: "peerUnreachable", peer });
      });
    }
  }

  #durationMs(): number {
    return this.#prng.pick([20, 200, 1_000, 3_000]) * (0.5 + this.#prng.nextFraction());
  }

  #exponentialMs(meanMs: number): number {
    return -meanMs * Math.log(1 - this.#prng.nextFraction());
  }

  // ---- The end

  #heal(): void {
    const network = this.#network;
    this.#isHealed = true;
    network.isCalm = true;
    network.cuts.clear();
    for (const replica of network.replicas) {
      replica.diskMs = CALM_DISK_MS;
      replica.isDiskHung = false;
      if (replica.running === undefined) network.start(replica);
      else network.resume(replica);
      network.wakeDisk(replica);
    }
    this.#outsiders.clear();
    this.#isChain = false;
    this.#leftWith = "nothing";
  }

  #leaveOutsiders(): void {
    const { replicas } = this.#network;
    const count = this.#prng.nextInteger(1, Math.max(1, Math.floor((replicas.length - 1) / 2)));
    for (let tries = 0; tries < 10 && this.#outsiders.size < count; tries++) {
      // Faults of the leader are the hard ones.
      const isFirst = tries === 0 && this.#prng.chance(0.5);
      this.#addOutsider(isFirst ? this.#replicaToAsk() : this.#anyReplica());
    }
    this.#afflictOutsiders();
  }

  /** The leader or another member fails, often while the office moves from one to the other. */
  #sufferMishap(): void {
    const configuration = this.#settledConfiguration();
    assert(configuration !== undefined, "a mishap finds the group at work");
    const leader = this.#replicaToAsk();
    const others = this.#insiders(configuration).filter((each) => each !== leader);
    if (others.length === 0) return;
    const other = this.#prng.pick(others);
    if (this.#prng.chance(0.7)) this.#network.give(leader, { kind: "transfer", target: other.id });
    this.#queue.runUntil(this.#queue.nowMs + this.#prng.nextFraction() * TRANSFER_MS);
    this.#addOutsider(this.#prng.pick([leader, other]));
    this.#afflictOutsiders();
    this.#demandService();
    this.#recover();
  }

  #recover(): void {
    this.#heal();
    this.#demandService();
  }

  /** Only if the others can go on. */
  #addOutsider(replica: SimReplica): void {
    const isSpared = replica.isLost || !this.#operator.canLose([...this.#outsiders, replica]);
    if (!isSpared) this.#outsiders.add(replica);
  }

  #afflictOutsiders(): void {
    const fault = this.#prng.pick(LASTING_FAULTS);
    for (const outsider of this.#outsiders) this.#afflict(outsider, fault);
    this.#isChain = fault === "oneLink";
    this.#leftWith = `${fault}: ${[...this.#outsiders].map(({ id }) => id).join(", ")}`;
  }

  #afflict(outsider: SimReplica, fault: LastingFault): void {
    const { replicas, cuts } = this.#network;
    const inside = replicas.filter((each) => !this.#outsiders.has(each));
    const kept = fault === "oneLink" ? this.#prng.pick(inside) : undefined;
    for (const other of replicas) {
      if (other === outsider || other === kept) continue;
      const hears = fault !== "deaf" && fault !== "cutOff" && fault !== "oneLink";
      const speaks = fault !== "mute" && fault !== "cutOff" && fault !== "oneLink";
      if (!hears) cuts.add(`${other.id}>${outsider.id}`);
      if (!speaks) cuts.add(`${outsider.id}>${other.id}`);
    }
    if (fault === "stopped") this.#network.crash(outsider);
    if (fault === "paused") outsider.isPaused = true;
    if (fault === "hungDisk") outsider.isDiskHung = true;
  }

  /** With partial links the leader may be out of reach of some: then a quorum is what counts. */
  #hasProgressed(done: ReadonlySet<ReplicaId>): boolean {
    const configuration = this.#settledConfiguration();
    if (configuration === undefined) return false;
    if (this.#isChain) return isQuorum(configuration, (voter) => done.has(voter));
    return this.#insiders(configuration).every(({ id }) => done.has(id));
  }

  /** Of a leader, committed and not joint. */
  #settledConfiguration(): Configuration | undefined {
    const leader = this.#leader();
    if (leader === undefined) return undefined;
    const { configuration, configurationIndex, commitIndex } = leader.status();
    return isJoint(configuration) || configurationIndex > commitIndex ? undefined : configuration;
  }

  #leader(): RaftCore | undefined {
    let leader: RaftCore | undefined;
    for (const { running } of this.#network.replicas) {
      // One of an earlier term may sleep, and believe that it still leads.
      if (running?.core.isLeaderReady !== true) continue;
      if (leader === undefined || running.core.term > leader.term) leader = running.core;
    }
    return leader;
  }

  /** Members that are whole. */
  #insiders(configuration: Configuration): readonly SimReplica[] {
    return this.#network.replicas.filter(
      (each) => !each.isLost && !this.#outsiders.has(each) && isMember(configuration, each.id),
    );
  }

  /** A new member becomes a voter, in two changes, while entries are proposed. */
  #demandChange(): void {
    const timeoutMs = ELECTION_TICKS_MAX * this.#mix.tickMs;
    const settled = this.#settledConfiguration();
    const member = settled && this.#operator.spareFor(settled);
    if (member === undefined) return;
    const spare = this.#network.find(member);
    // A leader that reaches few cannot bring up whom it does not reach.
    if (spare?.running === undefined || this.#outsiders.has(spare) || this.#isChain) return;
    const isVoterNow = (): boolean =>
      this.#settledConfiguration()?.voters.includes(member) === true;
    const ask = (): void => {
      if (!isVoterNow()) this.#askFor(member);
      this.#queue.after(this.#mix.tickMs * 4, ask);
    };
    ask();
    const lastIndex = this.#leader()?.lastIndex ?? 0;
    const patienceMs = PROGRESS_TIMEOUTS * timeoutMs + 2 * CATCH_UP_MS * lastIndex;
    this.#queue.runUntil(this.#queue.nowMs + patienceMs, isVoterNow);
    assert(isVoterNow(), "a change of members in a healed group comes to its end");
  }

  #askFor(member: ReplicaId): void {
    const leader = this.#leader();
    const configuration = this.#settledConfiguration();
    const replica = leader && this.#network.find(leader.self);
    if (replica === undefined || configuration === undefined) return;
    const isLearner = configuration.learners.includes(member);
    const change = isLearner
      ? { add: [], promote: [member], remove: [] }
      : { add: [member], promote: [], remove: [] };
    this.#operator.ask(replica, change, configuration.changeCount);
  }

  /** Whoever was removed, and can reach a member that it knows, has been told. */
  #demandPast(): void {
    const configuration = this.#settledConfiguration();
    assert(configuration !== undefined, "no change is under way at the end");
    for (const replica of this.#network.replicas) {
      const core = replica.running?.core;
      if (core === undefined || core.isPast || this.#outsiders.has(replica)) continue;
      if (!isPast(configuration, replica.id)) continue;
      const known = membersOf(core.configuration.configuration);
      const tells = this.#insiders(configuration).some(({ id }) => known.includes(id));
      assert(!tells, `replica ${replica.id} was removed and has been told so`);
    }
  }

  /** Proposals from now on are committed, and reads answered. Gives when that was due. */
  #demandService(): number {
    this.#wanted.clear();
    this.#deliveredAt.clear();
    this.#readAt.clear();
    this.#isAnswered = false;
    const timeoutMs = ELECTION_TICKS_MAX * this.#mix.tickMs;
    const { replicas } = this.#network;
    const indexes = replicas.map(({ running }) => running?.core.lastIndex ?? 0);
    const committed = replicas.map(({ running }) => running?.core.commitIndex ?? 0);
    const catchUpMs = CATCH_UP_MS * (Math.max(...indexes) - Math.min(...committed));
    const patienceMs = PROGRESS_TIMEOUTS * timeoutMs + catchUpMs;
    const endMs = this.#queue.nowMs + patienceMs;
    this.#queue.runUntil(
      endMs,
      () =>
        this.#isAnswered &&
        this.#hasProgressed(this.#deliveredAt) &&
        this.#hasProgressed(this.#readAt),
    );
    assert(this.#isAnswered, "a client of a healed group has its answer");
    assert(this.#hasProgressed(this.#deliveredAt), "a healed group commits everywhere");
    assert(this.#hasProgressed(this.#readAt), "a healed group answers reads everywhere");
    return endMs;
  }

  #demandProgress(): void {
    const timeoutMs = ELECTION_TICKS_MAX * this.#mix.tickMs;
    const { coverage, checkers } = this.#network;
    const endMs = this.#demandService();
    // An outsider that led with a hung disk has resigned by then.
    if (this.#outsiders.size > 0) this.#queue.runUntil(endMs);
    const { elections } = coverage;
    this.#queue.runUntil(this.#queue.nowMs + STABLE_TIMEOUTS * timeoutMs);
    assert(coverage.elections === elections, "a healed group keeps its leader");
    this.#demandChange();
    this.#demandPast();
    assert(coverage.elections === elections, "a change of members keeps the leader");
    if (this.#outsiders.size > 0) return;
    const open = checkers.openReads.filter((readId) => readId < this.#nextReadId - 20);
    assert(open.length === 0, `every read is answered or refused, not ${open.join(", ")}`);
  }
}
