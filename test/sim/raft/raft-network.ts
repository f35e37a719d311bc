/**
 * A group of cores on a simulated network, with simulated disks and clocks.
 *
 * The mechanics alone: what is run when, and what is done to it, is decided in raft-simulation.ts.
 * All invariants are checked after every step, of the replica and of the whole group.
 */

import type { GroupId, MonotonicMs, ReplicaId } from "../../../src/common/base/brands.ts";
import type { Prng } from "../../../src/common/base/prng.ts";
import {
  type Configuration,
  configurationOf,
  NO_CONFIGURATION,
} from "../../../src/directory/raft/configuration.ts";
import { RaftCore } from "../../../src/directory/raft/core.ts";
import { ticksPerSleep } from "../../../src/directory/raft/idle.ts";
import type { Input } from "../../../src/directory/raft/input.ts";
import { checkStep } from "../invariants/raft.ts";
import type { Fetch, Outbound, Output } from "../../../src/directory/raft/output.ts";
import type { RaftStatus } from "../../../src/directory/raft/inspect/status.ts";
import {
  LOG_START,
  type LogPosition,
  type RaftConfig,
  type SnapshotPoint,
} from "../../../src/directory/raft/types.ts";
import type { Given } from "../../directory/raft/checked-core.ts";
import { IdleChecker } from "../checkers/raft/idle-groups.ts";
import { RaftCheckers } from "./raft-checkers.ts";
import { SimDisk } from "./raft-disk.ts";
import { checkElectable } from "./raft-electable.ts";
import type { EventQueue } from "./raft-event-queue.ts";
import type { FaultMix } from "./raft-faults.ts";
import { countMembers, countStep, newCoverage, type RaftCoverage, TraceLog } from "./raft-trace.ts";

export const ELECTION_TICKS_MIN = 10;
export const ELECTION_TICKS_MAX = 20;
/** Old messages that are kept to be delivered once more, much later. */
const OLD_MESSAGES_MAX = 300;
/** Inputs that a paused replica's host keeps; what comes beyond is lost. */
const INBOX_MAX = 200;
/** How long a write takes at most in a healed group. */
export const CALM_DISK_MS = 2;

const CLIENT_INPUTS: readonly Given["kind"][] = ["readIndex", "propose", "changeMembership"];

interface Running {
  readonly core: RaftCore;
  readonly config: RaftConfig;
  readonly idleChecker: IdleChecker;
  /** As the last step has left the core. */
  status: RaftStatus;
}

export interface SimReplica {
  readonly id: ReplicaId;
  readonly disk: SimDisk;
  running: Running | undefined;
  /** Counts starts and stops: what was meant for an earlier one is lost. */
  incarnation: number;
  isPaused: boolean;
  /** A tick came due while paused: however many, it counts once. */
  missedTick: boolean;
  inbox: Given[];
  clockOffsetMs: number;
  diskMs: number;
  isDiskHung: boolean;
  readonly openReads: Set<number>;
  /** What the machine will have applied when it next reports. */
  applying: LogPosition;
  /** The snapshot that is being fetched. */
  fetching: SnapshotPoint | undefined;
  isCheckpointing: boolean;
  /** Its disk is gone, and with it the replica, for good. */
  isLost: boolean;
}

export class RaftNetwork {
  /** Ascending by id; those that join come behind. */
  readonly replicas: SimReplica[];
  readonly checkers: RaftCheckers;
  readonly trace: TraceLog = new TraceLog();
  readonly coverage: RaftCoverage = newCoverage();
  /** Directed links that are down, as "from>to". */
  readonly cuts: Set<string> = new Set();
  /** Ends loss, duplication, long delays and repeats. */
  isCalm = false;
  readonly #disks = new Map<ReplicaId, SimDisk>();
  readonly #prng: Prng;
  readonly #mix: FaultMix;
  readonly #queue: EventQueue;
  readonly #onOutput: (replica: SimReplica, output: Output) => void;
  readonly #oldMessages: { readonly from: ReplicaId; readonly outbound: Outbound }[] = [];

  constructor(
    prng: Prng,
    mix: FaultMix,
    queue: EventQueue,
    onOutput: (replica: SimReplica, output: Output) => void,
  ) {
    this.#prng = prng;
    this.#mix = mix;
    this.#queue = queue;
    this.#onOutput = onOutput;
    const disks = this.#disks;
    const ids = Array.from({ length: mix.voters }, (_, at) => (at + 1) as ReplicaId);
    const first = configurationOf(ids);
    this.replicas = ids.map((id) => {
      const disk = new SimDisk(first, (entry, term) => this.checkers.truncated(entry, term));
      disks.set(id, disk);
      return newReplica(id, disk, mix.diskMsMax);
    });
    this.checkers = new RaftCheckers(disks, first, mix.tickMs, mix.idles);
  }

  /** A new replica that knows nothing, and is told of nothing until a leader speaks to it. */
  join(id: ReplicaId): void {
    const disk = new SimDisk(NO_CONFIGURATION, (entry, term) =>
      this.checkers.truncated(entry, term),
    );
    this.#disks.set(id, disk);
    const replica = newReplica(id, disk, this.isCalm ? CALM_DISK_MS : this.#mix.diskMsMax);
    this.replicas.push(replica);
    this.start(replica);
  }

  find(id: ReplicaId): SimReplica | undefined {
    return this.replicas.find((replica) => replica.id === id);
  }

  /** In force somewhere, on disks of stopped replicas included. */
  configurations(): readonly Configuration[] {
    return this.replicas
      .filter(({ isLost }) => !isLost)
      .map(({ id, running, disk }) => {
        const core = running?.core ?? new RaftCore(this.#configOf(id), disk.restore());
        return core.configuration.configuration;
      })
      .filter(({ voters }) => voters.length > 0);
  }

  /** Whoever were to restart now, somebody could be elected. */
  checkElectable(prng: Prng): void {
    const stored = this.replicas.filter(({ isLost }) => !isLost);
    // No clock runs there, so no promise would end.
    checkElectable(stored, { ...this.#limits(), leaseReads: false }, prng);
  }

  /** Starts a replica from its disk. */
  start(replica: SimReplica): void {
    if (replica.isLost) return;
    const config = this.#configOf(replica.id);
    const restored = replica.disk.restore();
    const core = new RaftCore(config, restored);
    if (restored.snapshot.index > 0) this.coverage.startsFromSnapshot++;
    replica.applying = restored.snapshot;
    replica.fetching = undefined;
    replica.isCheckpointing = false;
    this.checkers.restarted(replica.id, core);
    replica.incarnation++;
    replica.running = { core, config, idleChecker: new IdleChecker(config), status: core.status() };
    const { incarnation } = replica;
    // A host's measurements may be wrong, so this one keeps them after the faults have healed.
    const pace = {
      roundTripTicks: Math.floor(this.#mix.delayMsMax / this.#mix.tickMs),
      syncTicks: Math.floor(this.#mix.diskMsMax / this.#mix.tickMs / 2),
      standsLast: this.#mix.diskStepsMax === 1 && replica.id === 1,
      crowdTicks: this.#mix.diskStepsMax === 3 ? replica.id : 0,
      holdsTime: this.#mix.diskStepsMax === 3 && replica.id === 2,
    };
    let skippableTicks = 0;
    const tick = (): void => {
      if (replica.incarnation !== incarnation) return;
      if (skippableTicks-- > 0 && core.isIdle) this.coverage.ticksSkipped++;
      else if (replica.isPaused) replica.missedTick = true;
      else {
        const sleepTicks = core.isIdle ? ticksPerSleep(config) : 1;
        skippableTicks = sleepTicks - 1;
        this.give(replica, { kind: "tick", pace, mayIdle: this.#mix.idles, sleepTicks });
      }
      this.#queue.after(this.#mix.tickMs, tick);
    };
    this.#queue.after(this.#upToMs(this.#mix.tickMs), tick);
  }

  /** Power is lost: of what was being written, a random prefix is on disk. */
  crash(replica: SimReplica): void {
    if (replica.running === undefined) return;
    const { pendingSteps } = replica.disk;
    const kept = this.#prng.nextInteger(0, pendingSteps);
    if (kept < pendingSteps) this.coverage.crashesWithLoss++;
    if (kept > 0) this.coverage.crashesWithTornWrite++;
    replica.disk.crash(kept);
    replica.running = undefined;
    replica.incarnation++;
    replica.isPaused = false;
    replica.missedTick = false;
    replica.inbox = [];
    for (const readId of replica.openReads) this.checkers.readLost(readId);
    replica.openReads.clear();
  }

  /**
   * The process goes on: first what lay in its sockets, then the tick that is late. Which socket
   * comes first, its clients' or its peers', is open.
   */
  resume(replica: SimReplica): void {
    if (!replica.isPaused) return;
    replica.isPaused = false;
    const waiting = replica.inbox;
    replica.inbox = [];
    const clients = waiting.filter(({ kind }) => CLIENT_INPUTS.includes(kind));
    const peers = waiting.filter((given) => !clients.includes(given));
    const order = this.#prng.chance(0.5) ? [...clients, ...peers] : [...peers, ...clients];
    for (const given of order) this.give(replica, given);
    if (replica.missedTick) this.give(replica, { kind: "tick" });
    replica.missedTick = false;
  }

  /** Whether a client's request is heard: at once, or when the replica wakes. */
  mayHear(replica: SimReplica): boolean {
    return !replica.isPaused || replica.inbox.length < INBOX_MAX;
  }

  /** Hands an input to a replica, or keeps it for when the replica wakes. */
  give(replica: SimReplica, given: Given): void {
    if (replica.running === undefined) return;
    if (!replica.isPaused) this.#step(replica, given);
    else if (replica.inbox.length < INBOX_MAX || given.kind === "persisted") {
      replica.inbox.push(given);
    }
  }

  /** A message of long ago arrives once more. */
  repeatOldMessage(): void {
    if (this.#oldMessages.length === 0) return;
    const { from, outbound } = this.#prng.pick(this.#oldMessages);
    this.coverage.oldMessages++;
    this.#deliver(from, outbound);
  }

  #step(replica: SimReplica, given: Given): void {
    const { running } = replica;
    if (running === undefined) return;
    const nowMs = (this.#queue.nowMs + replica.clockOffsetMs) as MonotonicMs;
    // The spread comes last: V8 is three times as slow to add a field to one.
    const input: Input = { nowMs, ...given };
    const { core, config, status: before } = running;
    const output = core.step(input);
    const { nowMs: trueMs } = this.#queue;
    const traced = { atMs: trueMs, replica: replica.id, input, output };
    this.trace.keep(traced);
    const after = checkStep({ config, core, before, input, output });
    running.status = after;
    this.trace.digest(traced, after);
    this.checkers.observe({ core, before, after, output, trueMs });
    running.idleChecker.onStep({ core, before, after, input, output, trueMs });
    countStep(this.coverage, output, after.role === "leader");
    countMembers(this.coverage, before, after);
    if (output.persist?.snapshot === undefined) {
      if (input.kind === "snapshotTaken") this.coverage.checkpointsTooLate++;
      if (input.kind === "snapshotReceived") this.coverage.snapshotsUseless++;
    }
    this.#carryOut(replica, output);
  }

  /** What a host does with an output, in the order that output.ts prescribes. */
  #carryOut(replica: SimReplica, output: Output): void {
    if (output.persist !== undefined) replica.disk.submit(output.persist);
    for (const outbound of output.sendNow) this.#send(replica.id, outbound);
    for (const outbound of output.sendAfterPersist) {
      if (!replica.disk.hold(outbound)) this.#send(replica.id, outbound);
    }
    this.#startWrite(replica);
    for (const { readId } of output.readsReady) replica.openReads.delete(readId);
    for (const { kind, id } of output.refused) if (kind === "read") replica.openReads.delete(id);
    const applied = output.committed.at(-1) ?? output.install;
    if (applied !== undefined) this.#apply(replica, applied);
    for (const fetch of output.fetches) this.#fetch(replica, fetch);
    this.#onOutput(replica, output);
  }

  #apply(replica: SimReplica, { index, term, timeMs }: LogPosition): void {
    replica.applying = { index, term, timeMs };
    this.#later(replica, this.#upToMs(2), () => {
      this.give(replica, { kind: "applied", index: replica.applying.index });
      this.#considerCheckpoint(replica);
    });
  }

  /** The state as it is now becomes a file, some time later. */
  #considerCheckpoint(replica: SimReplica): void {
    const status = replica.running?.core.status();
    const { checkpointEvery, snapshotMsMax } = this.#mix;
    if (status === undefined || replica.isCheckpointing || checkpointEvery === 0) return;
    if (status.appliedIndex < status.snapshotIndex + checkpointEvery) return;
    if (status.appliedIndex !== replica.applying.index) return;
    const position = replica.applying;
    replica.isCheckpointing = true;
    this.#later(replica, this.#upToMs(snapshotMsMax), () => {
      replica.isCheckpointing = false;
      replica.disk.addFile(position);
      this.coverage.checkpoints++;
      this.give(replica, { kind: "snapshotTaken", position });
    });
  }

  /** Fetches a file, if its owner still has it and can be reached when the transfer ends. */
  #fetch(replica: SimReplica, { from, position }: Fetch): void {
    // Of two that overlap, the later finds a replica that has moved on.
    const mayOverlap = !this.isCalm && this.#prng.chance(this.#mix.duplication);
    if (replica.fetching !== undefined && !mayOverlap) return;
    replica.fetching = position;
    this.#later(replica, this.#mix.fetchMsMin + this.#upToMs(this.#mix.snapshotMsMax), () => {
      replica.fetching = undefined;
      const source = this.find(from);
      const isCut =
        this.cuts.has(`${from}>${replica.id}`) || this.cuts.has(`${replica.id}>${from}`);
      const hasIt = source?.running !== undefined && source.disk.hasFile(position);
      if (isCut || !hasIt || source.isPaused) {
        this.coverage.transfersFailed++;
        return;
      }
      replica.disk.addFile(position);
      this.give(replica, { kind: "snapshotReceived", position });
    });
  }

  #upToMs(msMax: number): number {
    return this.#prng.nextFraction() * msMax;
  }

  #later(replica: SimReplica, delayMs: number, run: () => void): void {
    const { incarnation } = replica;
    this.#queue.after(delayMs, () => {
      if (replica.incarnation === incarnation) run();
    });
  }

  /** The disk is no longer hung: what waits is written. */
  wakeDisk(replica: SimReplica): void {
    this.#startWrite(replica);
  }

  #startWrite(replica: SimReplica): void {
    const { disk, incarnation } = replica;
    if (replica.isDiskHung || !disk.startWrite(this.#mix.diskStepsMax)) return;
    const finish = (): void => {
      if (replica.incarnation !== incarnation) return;
      if (replica.isDiskHung) {
        this.#queue.after(this.#mix.tickMs, finish);
        return;
      }
      for (const { persist, held } of disk.finishWrite()) {
        for (const outbound of held) this.#send(replica.id, outbound);
        const { lastTerm, lastIndex } = persist;
        this.give(replica, { kind: "persisted", lastTerm, lastIndex });
        if (persist.snapshot !== undefined) this.#removeFiles(replica);
      }
      this.#startWrite(replica);
    };
    this.#queue.after(this.#upToMs(replica.diskMs), finish);
  }

  /** A paused process removes nothing: it may have to hear yet what it has just written. */
  #removeFiles({ running, isPaused, disk }: SimReplica): void {
    if (running !== undefined && !isPaused) disk.retainFiles(running.core.snapshotsInUse);
  }

  #send(from: ReplicaId, outbound: Outbound): void {
    this.checkers.sending(from, outbound);
    this.#keepOld(from, outbound);
    if (this.cuts.size > 0 && this.cuts.has(`${from}>${outbound.to}`)) return;
    if (!this.isCalm && this.#prng.chance(this.#mix.loss)) {
      this.coverage.lostMessages++;
      return;
    }
    this.#queue.after(this.#delayMs(), () => this.#deliver(from, outbound));
    if (this.isCalm || !this.#prng.chance(this.#mix.duplication)) return;
    this.coverage.duplicates++;
    this.#queue.after(this.#delayMs() * 3, () => this.#deliver(from, outbound));
  }

  #deliver(from: ReplicaId, { to, message }: Outbound): void {
    const receiver = this.find(to);
    if (receiver !== undefined) this.give(receiver, { kind: "message", from, message });
  }

  #delayMs(): number {
    if (this.isCalm) return this.#prng.nextFraction();
    const delayMs = this.#upToMs(this.#mix.delayMsMax);
    return this.#prng.chance(this.#mix.longDelay) ? delayMs + 40 * this.#mix.tickMs : delayMs;
  }

  #keepOld(from: ReplicaId, outbound: Outbound): void {
    if (this.#oldMessages.length < OLD_MESSAGES_MAX) this.#oldMessages.push({ from, outbound });
    else if (this.#prng.chance(0.1)) {
      const at = this.#prng.nextInteger(0, OLD_MESSAGES_MAX - 1);
      this.#oldMessages[at] = { from, outbound };
    }
  }

  #configOf(self: ReplicaId): RaftConfig {
    return { self, seed: this.#prng.nextUint32(), ...this.#limits() };
  }

  #limits(): Omit<RaftConfig, "self" | "seed"> {
    const mix = this.#mix;
    return {
      group: 0 as GroupId,
      tickMs: mix.tickMs,
      heartbeatTicks: 1,
      leaseReads: mix.leaseReads,
      electionTimeoutTicksMin: ELECTION_TICKS_MIN,
      electionTimeoutTicksMax: ELECTION_TICKS_MAX,
      inflightMessagesMax: mix.inflightMessagesMax,
      appendBytesMax: mix.appendBytesMax,
      uncommittedBytesMax: mix.uncommittedBytesMax,
      uncommittedEntriesMax: mix.uncommittedEntriesMax,
      promotionLagBytesMax: mix.promotionLagBytesMax,
      pendingReadsMax: mix.pendingReadsMax,
      logTrailingBytes: mix.logTrailingBytes,
      logHeldBytesMax: mix.logHeldBytesMax,
    };
  }
}

function newReplica(id: ReplicaId, disk: SimDisk, diskMs: number): SimReplica {
  return {
    id,
    disk,
    running: undefined,
    incarnation: 0,
    isPaused: false,
    missedTick: false,
    inbox: [],
    clockOffsetMs: 0,
    diskMs,
    isDiskHung: false,
    openReads: new Set(),
    applying: LOG_START,
    fetching: undefined,
    isCheckpointing: false,
    isLost: false,
  };
}
