/**
 * The host of one group's replica: feeds inputs to the core, carries its outputs out through the
 * ports, applies committed entries to the machine, and answers those who wait.
 *
 * Synchronous: adapters finish by posting an input. Inputs that come in one turn are stepped in one
 * flush, and the log store writes what a flush produced with one sync (group commit falls out).
 * Nothing here awaits, so nothing can change between looking and acting.
 *
 * One that starts from a snapshot takes no part until its machine holds that state.
 */

import { assert } from "../../common/base/assert.ts";
import type { GroupId, LogIndex, MonotonicMs, ReplicaId } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { Prng } from "../../common/base/prng.ts";
import type { GroupMachine } from "../machine/group.ts";
import { RaftCore } from "../raft/core.ts";
import type { Input } from "../raft/input.ts";
import type { Message } from "../raft/messages.ts";
import type { Output } from "../raft/output.ts";
import type { LogPosition, Pace } from "../raft/types.ts";
import { Applier } from "./apply/applier.ts";
import { Expiry } from "./apply/expiry.ts";
import { GroupSnapshots } from "./snapshots/group-snapshots.ts";
import { Memberships, TAKES_NO_CHANGES } from "./requests/memberships.ts";
import type { MembershipOutcome, WantedChange } from "./requests/memberships.ts";
import { OutputQueue } from "./output-queue.ts";
import type { ForwardFailure, Idling } from "./ports.ts";
import type { ReplicaOptions } from "./replica-options.ts";
import { type Encoded, type Manner, Proposals, type ProposeOutcome } from "./requests/proposals.ts";
import { ReadBatches, type ReadFailure } from "./requests/reads.ts";
import type { FetchedSnapshot } from "./snapshots/snapshot-fetcher.ts";
import { type TransferOutcome, Transfers } from "./requests/transfers.ts";

/** Inputs that may wait for a flush; beyond it messages are dropped. */
const INPUTS_MAX = 10_000;

/** An index that a read may be served at, once it is applied; it is when this resolves. */
export type ReadOutcome = "ready" | ReadFailure;

export class Replica<Request, Answer, Event> {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly machine: GroupMachine<Request, Answer, Event>;
  readonly core: RaftCore;
  /** Of the entries handed out before this process took part: all applied, it has caught up. */
  readonly replayedIndex: LogIndex;
  readonly snapshots: GroupSnapshots;
  /** Called whenever {@link isIdle} may have changed. */
  onActivity: (() => void) | undefined;
  readonly #options: ReplicaOptions<Request, Answer, Event>;
  readonly #outputs: OutputQueue;
  readonly #proposals: Proposals<Answer, Request>;
  readonly #reads: ReadBatches;
  readonly #transfers = new Transfers();
  readonly #memberships = new Memberships();
  readonly #expiry: Expiry<Request>;
  readonly #applier: Applier<Request, Answer, Event>;
  #queue: Input[] = [];
  #isFlushing = false;
  #isFlushPlanned = false;
  #isGathering = false;
  #isStopped = false;
  #isRestored: boolean;

  constructor(options: ReplicaOptions<Request, Answer, Event>) {
    const { loaded, raft, machine } = options;
    const { group, replicaId: self, ...restored } = loaded;
    assert(machine.group === group, "a replica applies its own group's machine");
    this.#options = options;
    this.group = group;
    this.self = self;
    this.machine = machine;
    this.core = new RaftCore({ ...raft, group, self }, restored);
    loaded.entries.length = 0;
    const { hardState, snapshot } = restored;
    this.replayedIndex = hardState.commitIndex;
    this.#proposals = new Proposals(options.packer);
    this.#reads = new ReadBatches(Prng.fromSeed(raft.seed));
    this.#outputs = new OutputQueue({
      group,
      store: options.store,
      send: (messages) => {
        if (!this.#isStopped) for (const { to, message } of messages) options.send(to, message);
      },
      onPersisted: (step) => {
        const { lastTerm, lastIndex } = step;
        this.snapshots.reported(step);
        this.#post({ kind: "persisted", nowMs: this.#now(), lastTerm, lastIndex });
      },
    });
    this.#applier = new Applier({
      ...options,
      onAnswer: (index, term, answer) => this.#proposals.applied(index, term, answer),
      onUnreadable: (reason) => this.#halt(reason),
      onSliceDue: () => this.#flush(),
    });
    this.snapshots = new GroupSnapshots({
      ...options,
      ...options.snapshots,
      group,
      durable: snapshot,
      replayedIndex: this.replayedIndex,
      inUse: () => this.core.snapshotsInUse,
      appliedPosition: () => this.#applier.position,
      post: (input) => this.#post({ ...input, nowMs: this.#now() }),
    });
    this.#expiry = new Expiry(machine, this.core, (...expire) => this.propose(...expire));
    this.#isRestored = snapshot.index === 0;
    if (!this.#isRestored) void this.#restore(snapshot);
  }

  get appliedIndex(): LogIndex {
    return this.#applier.position.index;
  }

  /** False while the machine does not hold the state that this replica starts from. */
  get isRestored(): boolean {
    return this.#isRestored;
  }

  /** Deadlines are checked at ticks, so a replica with waiting readers needs every tick. */
  get isIdle(): boolean {
    return this.core.isIdle && !this.#applier.hasWaiters && !this.#expiry.hasDeadline;
  }

  get pendingProposals(): number {
    return this.#proposals.size;
  }

  /** How long the oldest unanswered proposal has waited; 0 when there is none. */
  get queueDelayMs(): number {
    return this.core.role === "leader" ? this.#proposals.delayMs(this.#now(), this.core.term) : 0;
  }

  /** When the last query was sent that the leader answered by a quorum round or its lease. */
  get confirmedAtMs(): MonotonicMs | undefined {
    return this.#reads.confirmedAtMs;
  }

  /** The latest moment as of which what is applied here was complete, by a quorum's word. */
  get currentAtMs(): MonotonicMs | undefined {
    return this.#reads.currentAtMs(this.appliedIndex);
  }

  /** Committed, as far as this replica has heard. */
  get knownCommitIndex(): LogIndex {
    return Math.max(this.core.commitIndex, this.#reads.confirmedIndex) as LogIndex;
  }

  /** Queues a message from a peer. Dropped when too much waits; raft repeats what matters. */
  receive(from: ReplicaId, message: Message): void {
    if (this.#queue.length >= INPUTS_MAX) return;
    this.#post({ kind: "message", nowMs: this.#now(), from, message });
  }

  peerUnreachable(peer: ReplicaId): void {
    this.#post({ kind: "peerUnreachable", nowMs: this.#now(), peer });
  }

  /** One tick interval has passed; a host that stalled calls it once. */
  tick(pace?: Pace, idling?: Idling): void {
    const nowMs = this.#now();
    this.expire();
    this.snapshots.tick(this.appliedIndex);
    const { mayCalm, mayIdle } = this.#expiry.rest(idling !== undefined);
    this.#post({ kind: "tick", nowMs, pace, mayIdle, mayCalm, sleepTicks: idling?.sleepTicks });
    this.#expiry.tick(nowMs);
  }

  expire(): void {
    const waiting = [this.#proposals, this.#applier, this.#reads, this.#memberships];
    for (const waiters of waiting) waiters.expire(this.#now());
  }

  /** Appends a request if this replica leads; answers when it was applied, or at the deadline. */
  propose(request: Request, endMs: MonotonicMs, manner?: Manner): Promise<ProposeOutcome<Answer>> {
    return this.proposeEncoded(this.machine.encodeRequest(request), endMs, manner);
  }

  proposeEncoded(
    payload: Bytes,
    deadlineMs: MonotonicMs,
    { isUrgent, isAbandoned, request }: Encoded<Request> = {},
  ): Promise<ProposeOutcome<Answer>> {
    return new Promise((settle) => {
      const reason = this.#refusal();
      if (reason !== undefined) return settle({ kind: "failed", outcome: "notApplied", reason });
      const proposal = { payload, request, deadlineMs, isUrgent, isAbandoned, settle };
      this.#proposals.add(proposal, this.#now());
      this.#planBatch();
    });
  }

  /**
   * Moves leadership to this follower, or to whoever is furthest. Requests are refused meanwhile,
   * without effect. Resolves when this replica leads no more ("moved"), or when it goes on; a later
   * election may still follow from that. "refused" at once if it does not lead, hears no such
   * follower, or already moves its office elsewhere.
   */
  transferLeadership(target?: ReplicaId, orResigns?: boolean): Promise<TransferOutcome> {
    return new Promise((settle) => {
      if (this.#refusal() !== undefined) return settle("refused");
      this.#transfers.asked(settle);
      this.#post({ kind: "transfer", nowMs: this.#now(), target, orResigns });
    });
  }

  /**
   * Changes who takes part, if this replica leads and the configuration in force has the
   * changeCount `asOf`. Resolves when a committed configuration is as was asked, and not joint.
   */
  changeMembership(wanted: WantedChange): Promise<MembershipOutcome> {
    return new Promise((settle) => {
      if (this.#refusal() !== undefined) return settle(TAKES_NO_CHANGES);
      this.#memberships.asked({ ...wanted, settle });
      const { deadlineMs: _, ...asked } = wanted;
      this.#post({ kind: "changeMembership", nowMs: this.#now(), proposalId: 0, ...asked });
    });
  }

  /** Resolves "ready" when everything acknowledged before the call is applied here. */
  readIndex(deadlineMs: MonotonicMs): Promise<ReadOutcome> {
    return new Promise((resolve) => {
      if (this.#isStopped || !this.#isRestored) return resolve("notLeader");
      this.#reads.join({
        deadlineMs,
        settle: (outcome) => {
          if (typeof outcome === "string") resolve(outcome);
          else this.#applier.whenApplied(outcome, deadlineMs, resolve);
        },
      });
      this.#planFlush();
    });
  }

  /** Resolves "ready" when the entry at `index` is applied here, whoever leads. */
  waitApplied(index: LogIndex, deadlineMs: MonotonicMs): Promise<ReadOutcome> {
    return new Promise((resolve) => {
      this.#applier.whenApplied(index, deadlineMs, resolve);
      this.onActivity?.();
    });
  }

  /** Who waits for a proposal is told to repeat it elsewhere. */
  abandonProposals(): void {
    this.#proposals.failAll("leaderChanged");
  }

  /** Takes no more part; those who wait are told that the outcome is unknown. */
  stop(): void {
    this.#isStopped = true;
    this.#queue = [];
    this.#proposals.failAll("shuttingDown");
    this.#applier.stop();
    this.#reads.failAll();
    this.#transfers.settleAll("aborted");
    this.#memberships.settleAll();
    this.snapshots.stop();
  }

  /** Resolves when, after a stop, no file is touched any more. */
  async settled(): Promise<void> {
    await this.snapshots.settled();
  }

  async #restore(position: LogPosition): Promise<void> {
    const restored = await this.snapshots.restore();
    if (this.#isStopped) return;
    const what = `its snapshot at index ${position.index}`;
    if (!restored.ok) return this.#halt(`${what} cannot be restored: ${restored.error}`);
    this.#applier.replaced(position);
    this.#isRestored = true;
    this.#options.onReplaced();
  }

  #halt(reason: string): void {
    this.stop();
    this.#options.onHalt(`group ${this.group}: ${reason}`);
  }

  #refusal(): ForwardFailure | undefined {
    if (this.#isStopped) return "shuttingDown";
    if (!this.#isRestored) return "notLeader";
    return this.#queue.length >= INPUTS_MAX ? "overloaded" : undefined;
  }

  #now(): MonotonicMs {
    return this.#options.clock.nowMs();
  }

  #post(input: Input): void {
    if (this.#isStopped || !this.#isRestored) return;
    this.#queue.push(input);
    this.#planFlush();
  }

  /**
   * A proposal that comes alone is appended at once. While others are under way, new ones gather
   * until the sockets were read, so that the calls of one turn share a batch.
   */
  #planBatch(): void {
    if (this.#isGathering) return;
    if (this.core.lastIndex === this.appliedIndex) return this.#planFlush();
    this.#isGathering = true;
    this.#options.timers.afterReading(() => {
      this.#isGathering = false;
      this.#flush();
    });
  }

  #planFlush(): void {
    if (this.#isFlushPlanned || this.#isFlushing || this.#isStopped) return;
    this.#isFlushPlanned = true;
    this.#options.timers.soon(() => {
      this.#isFlushPlanned = false;
      this.#flush();
    });
  }

  /**
   * Steps all that waits, also what callbacks post meanwhile. A flush that has submitted a write
   * leaves applying to the next one, so that the disk already works while the machine does.
   */
  #flush(): void {
    if (this.#isStopped) return;
    this.#isFlushing = true;
    this.#applier.beginTurn();
    const { lastIndex } = this.core;
    const mayApply = (): boolean => this.core.lastIndex === lastIndex;
    for (;;) {
      if (this.#queue.length === 0 && mayApply()) this.#apply();
      if (this.#queue.length === 0) this.#takeProposals();
      if (this.#reads.hasGathered) {
        const nowMs = this.#now();
        this.#queue.push({ kind: "readIndex", nowMs, readId: this.#reads.take(nowMs) });
      }
      const queue = this.#queue;
      if (queue.length === 0) break;
      this.#queue = [];
      for (const input of queue) {
        // Halted by an entry of this very turn: what waits was answered, and must not be appended.
        if (this.#isStopped) return;
        this.#carryOut(input, this.core.step(input));
      }
    }
    this.#isFlushing = false;
    this.onActivity?.();
    if (!mayApply() && this.#applier.hasWork) this.#planFlush();
  }

  #takeProposals(): void {
    if (this.#isGathering || !this.#proposals.hasQueued) return;
    const { role, lastIndex } = this.core;
    const nowMs = this.#now();
    const unapplied = role === "leader" ? lastIndex - this.appliedIndex : undefined;
    const payloads = this.#proposals.take(nowMs, unapplied);
    if (payloads.length > 0) this.#queue.push({ kind: "propose", nowMs, proposalId: 0, payloads });
  }

  #carryOut(input: Input, output: Output): void {
    if (input.kind === "changeMembership") this.#memberships.stepped(output, this.core);
    if (input.kind === "propose") this.#proposals.stepped(output);
    for (const { kind, id, reason } of output.refused) {
      if (kind === "read") this.#reads.refused(id, reason);
    }
    this.#outputs.push(output);
    for (const transition of output.transitions) {
      this.#transfers.note(transition);
      this.#options.onTransition(transition);
    }
    if (input.kind === "transfer") this.#transfers.stepped(output.transitions);
    const fetched = this.snapshots.stepped(input, output);
    if (fetched !== undefined) this.#replace(fetched);
    this.#applier.add(output.committed);
    this.#memberships.look(this.core);
    for (const { readId, readIndex } of output.readsReady) this.#reads.confirmed(readId, readIndex);
  }

  #replace(fetched: FetchedSnapshot): void {
    const { position, restore } = fetched;
    assert(restore.finish().ok, "a whole snapshot becomes the machine's state");
    this.#applier.replaced(position);
    this.#proposals.replaced(position.index);
    this.snapshots.replaced(fetched);
    this.#options.onReplaced();
    this.#reportApplied();
  }

  #apply(): void {
    const work = this.#applier.apply();
    if (work === undefined) return;
    this.#reportApplied();
    this.snapshots.applied(work);
  }

  #reportApplied(): void {
    this.#queue.push({ kind: "applied", nowMs: this.#now(), index: this.appliedIndex });
  }
}
