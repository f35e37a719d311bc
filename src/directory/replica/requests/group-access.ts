/**
 * A group as services see it, on whichever server they run: requests reach its leader (directly,
 * forwarded, or through another server that reaches it), reads are confirmed with it, and both wait
 * out elections up to their deadline.
 *
 * A request is repeated only while it is certain that it had no effect. "unknown" goes to the
 * caller, who may repeat the same request id.
 */

import {
  generationOf,
  type GroupId,
  type LogIndex,
  type MonotonicMs,
  type Revision,
  REVISION_INDEX_LIMIT,
  type ServerId,
} from "../../../common/base/brands.ts";
import { isMember } from "../../raft/configuration.ts";
import type {
  Clock,
  ForwardAnswer,
  ForwardCall,
  Forwarder,
  ForwardFailure,
  Timers,
} from "../ports.ts";
import type { Manner, Proposal } from "./proposals.ts";
import { Relays } from "./relays.ts";
import type { Replica } from "../replica.ts";

/** A leader that has handed over its leadership answers what it had appended within this time. */
export const OLD_LEADER_GRACE_MS = 100;

/** Between attempts that certainly had no effect; elections take some hundred ms. */
const RETRY_DELAY_MS = 25;
/** No election takes so long: the server is cut off, or the group has no quorum. */
const LEADERLESS_MS = 4_000;
/**
 * How long a server that is astray keeps a request that another may answer. A command gets the
 * time to find a relay.
 */
export const ASTRAY_WAIT_MS = { read: 500, command: 1_500 } as const;

export type SubmitOutcome<Answer> =
  | { readonly kind: "applied"; readonly answer: Answer }
  | {
      readonly kind: "failed";
      readonly outcome: "notApplied" | "unknown";
      readonly reason: SubmitFailure;
    };

/** "noLeader": none was known until the deadline. "badAnswer": the leader is of another version. */
export type SubmitFailure = ForwardFailure | "noLeader" | "badAnswer";

export type ReadLevel =
  | { readonly kind: "linearizable" }
  | { readonly kind: "atLeast"; readonly revision: Revision }
  /** With a bound: it reflects all that was acknowledged so many ms before, at least 1. */
  | { readonly kind: "local"; readonly maxStalenessMs?: number };

export type ReadPermission =
  | { readonly kind: "ready" }
  /** Not confirmed before the deadline; the caller asks again or elsewhere. */
  | {
      readonly kind: "unavailable";
      readonly reason: "noLeader" | "noReplica" | "overloaded" | "behind";
    }
  /** atLeast named a revision of another generation. */
  | { readonly kind: "otherGeneration" };

export interface AccessCounts {
  readonly proposals: { applied: number; notApplied: number; unknown: number };
  readonly reads: { linearizable: number; atLeast: number; local: number };
}

export interface GroupAccessOptions<Request, Answer, Event> {
  readonly replica: Replica<Request, Answer, Event>;
  readonly self: ServerId;
  /** The server that holds a replica of this group. */
  readonly serverOf: (replicaId: number) => ServerId;
  /** All other servers of the cluster, as far as they are known. */
  readonly others: () => readonly ServerId[];
  /** Where the group is served, if not by this replica; undefined: here. */
  readonly elsewhere?: (() => { readonly leader: ServerId | undefined } | undefined) | undefined;
  /** Requests that never wait behind others, unless the caller says otherwise. Default: none. */
  readonly isUrgent?: ((request: Request) => boolean) | undefined;
  /** What the server has measured. Default: the cluster is fast, and so is this server. */
  readonly pace?: { readonly slackMs: number; readonly slowness: object | undefined };
  readonly forwarder: Forwarder;
  readonly clock: Clock;
  readonly timers: Timers;
}

type Command<Request> = Omit<Proposal<never, Request>, "settle">;

export class GroupAccess<Request, Answer, Event> {
  readonly group: GroupId;
  readonly replica: Replica<Request, Answer, Event>;
  /** Since the start of the process. */
  readonly counts: AccessCounts = {
    proposals: { applied: 0, notApplied: 0, unknown: 0 },
    reads: { linearizable: 0, atLeast: 0, local: 0 },
  };
  readonly #options: GroupAccessOptions<Request, Answer, Event>;
  readonly #relays: Relays;
  readonly #forwards: Forwards;
  /** Since when the replica has known of no leader. */
  #leaderlessSinceMs: MonotonicMs | undefined;

  constructor(options: GroupAccessOptions<Request, Answer, Event>) {
    this.#options = options;
    this.#relays = new Relays(options.others, () => this.slackMs);
    this.#forwards = new Forwards(options);
    this.replica = options.replica;
    this.group = options.replica.group;
  }

  get leaderServerId(): ServerId | undefined {
    const elsewhere = this.#options.elsewhere?.();
    if (elsewhere !== undefined && this.replica.core.role !== "leader") return elsewhere.leader;
    const { leaderId } = this.replica.core;
    return leaderId === undefined ? undefined : this.#options.serverOf(leaderId);
  }

  get isLeader(): boolean {
    return this.leaderServerId === this.#options.self;
  }

  /** What an answer takes longer because the cluster's disks or links are slow. */
  get slackMs(): number {
    return this.#options.pace?.slackMs ?? 0;
  }

  /** This server is slow or has lost touch with the group, so callers are better off elsewhere. */
  get isAstray(): boolean {
    const { clock, pace } = this.#options;
    if (this.leaderServerId !== undefined) return pace?.slowness !== undefined && !this.isLeader;
    return clock.nowMs() - (this.#leaderlessSinceMs ?? Infinity) > LEADERLESS_MS + 2 * this.slackMs;
  }

  /** The replica knows of no leader at present. */
  onLeaderLost(): void {
    this.#leaderlessSinceMs ??= this.#options.clock.nowMs();
  }

  /** Whether a request could be brought to the leader now, in whatever way. */
  mayReachLeader(): boolean {
    if (this.leaderServerId !== undefined) return true;
    const nowMs = this.#options.clock.nowMs();
    this.#relays.onLeaderMissed(undefined, nowMs);
    return this.#relays.isDue(nowMs);
  }

  /**
   * How long the oldest unanswered command of this server has waited, whether it was proposed here
   * or forwarded; 0 when there is none. Admission control rejects new work by it.
   */
  get queueDelayMs(): number {
    return Math.max(this.replica.queueDelayMs, this.#forwards.delayMs(this.#options.clock.nowMs()));
  }

  /** The replica has learnt of a new leader, which may be itself. */
  onLeaderChanged(): void {
    this.#leaderlessSinceMs = undefined;
    const leader = this.leaderServerId;
    if (leader !== undefined) this.#forwards.onLeader(leader);
  }

  /** Has the group's leader append a request; resolves when it was applied there. */
  async submit(
    request: Request,
    timeoutMs: number,
    manner?: Manner,
  ): Promise<SubmitOutcome<Answer>> {
    let command = this.#prepare(request, timeoutMs, manner);
    const patienceEndMs = this.#deadline(ASTRAY_WAIT_MS.command);
    for (;;) {
      const outcome = await this.#attempt(command);
      const isFinal =
        outcome.kind === "applied" || outcome.outcome === "unknown" || !isPassing(outcome.reason);
      if (isFinal) return this.#count(outcome);
      const endMs = Math.min(command.deadlineMs, this.isAstray ? patienceEndMs : Infinity);
      if (!(await this.#pause(endMs as MonotonicMs))) return this.#count(outcome);
      // An encoding carries its time, and an election may have taken seconds.
      command = { ...command, payload: this.replica.machine.encodeRequest(request) };
    }
  }

  /**
   * As submit, but a single attempt, for a caller that gathers requests and waits out elections
   * itself. Who leads is judged before the call returns its promise.
   */
  async submitOnce(request: Request, timeoutMs: number): Promise<SubmitOutcome<Answer>> {
    return this.#count(await this.#attempt(this.#prepare(request, timeoutMs)));
  }

  /** Hands on what the server that it comes from could not bring to the leader, once. */
  relay(call: ForwardCall): Promise<ForwardAnswer> {
    const leader = this.leaderServerId;
    if (leader === undefined || leader === this.#options.self) {
      return Promise.resolve({ kind: "failed", outcome: "notApplied", reason: "notLeader" });
    }
    return this.#options.forwarder.forward(leader, { ...call, mayRelay: false });
  }

  /** Resolves when this replica may answer at the level that is asked for. */
  async read(level: ReadLevel, allowedMs: number): Promise<ReadPermission> {
    const timeoutMs = this.isAstray ? Math.min(allowedMs, ASTRAY_WAIT_MS.read) : allowedMs;
    this.counts.reads[level.kind]++;
    // A server without a part in the group hands requests on, and has no state to read.
    const { core, self } = this.replica;
    if (core.isPast || !isMember(core.configuration.configuration, self)) {
      return { kind: "unavailable", reason: "noReplica" };
    }
    // Nothing is known yet of the state that this replica starts from.
    if (!this.replica.isRestored && level.kind !== "linearizable") {
      return { kind: "unavailable", reason: "behind" };
    }
    switch (level.kind) {
      case "local":
        if (this.#isCurrentWithin(level.maxStalenessMs)) return { kind: "ready" };
        return this.#readLinearizable(this.#deadline(timeoutMs));
      case "atLeast":
        return this.#readAtLeast(level.revision, timeoutMs);
      case "linearizable":
        return this.#readLinearizable(this.#deadline(timeoutMs));
    }
  }

  /** How far this replica may be behind (law 20). */
  staleness(): { readonly revisions: number; readonly confirmedMsAgo: number | undefined } {
    const { knownCommitIndex, appliedIndex, confirmedAtMs } = this.replica;
    const confirmedMsAgo =
      confirmedAtMs === undefined
        ? undefined
        : Math.ceil(this.#options.clock.nowMs() - confirmedAtMs);
    return { revisions: Math.max(0, knownCommitIndex - appliedIndex), confirmedMsAgo };
  }

  #isCurrentWithin(boundMs = Infinity): boolean {
    return this.#options.clock.nowMs() - (this.replica.currentAtMs ?? -Infinity) <= boundMs;
  }

  #prepare(request: Request, timeoutMs: number, manner?: Manner): Command<Request> {
    return {
      request,
      payload: this.replica.machine.encodeRequest(request),
      deadlineMs: this.#deadline(timeoutMs),
      isUrgent: manner?.isUrgent ?? this.#options.isUrgent?.(request),
      isAbandoned: manner?.isAbandoned,
    };
  }

  #count(outcome: SubmitOutcome<Answer>): SubmitOutcome<Answer> {
    this.counts.proposals[outcome.kind === "applied" ? "applied" : outcome.outcome]++;
    return outcome.kind === "applied" ? { kind: "applied", answer: outcome.answer } : outcome;
  }

  #attempt(command: Command<Request>): Promise<SubmitOutcome<Answer>> {
    if (!this.isLeader) return this.#attemptElsewhere(command);
    this.#relays.onLeaderReached();
    return this.replica.proposeEncoded(command.payload, command.deadlineMs, command);
  }

  async #attemptElsewhere(command: Command<Request>): Promise<SubmitOutcome<Answer>> {
    const { payload, deadlineMs, isUrgent, isAbandoned } = command;
    const { clock } = this.#options;
    const leader = this.leaderServerId;
    const nowMs = clock.nowMs();
    if (leader === undefined) this.#relays.onLeaderMissed(undefined, nowMs);
    const to = this.#relays.choose(leader, nowMs) ?? leader;
    if (to === undefined) return { kind: "failed", outcome: "notApplied", reason: "noLeader" };
    const timeoutMs = deadlineMs - nowMs;
    if (timeoutMs <= 0 || isAbandoned?.() === true) {
      return { kind: "failed", outcome: "notApplied", reason: "deadlineExceeded" };
    }
    const call = { group: this.group, command: payload, timeoutMs, isUrgent, isAbandoned };
    return this.#decode(await this.#forward(to, call, leader));
  }

  async #forward(
    to: ServerId,
    call: ForwardCall,
    leader: ServerId | undefined,
  ): Promise<ForwardAnswer> {
    const { clock } = this.#options;
    if (to !== leader) {
      const answer = await this.#forwards.send(to, { ...call, mayRelay: true }, leader);
      const wasAnswered = answer.kind === "applied" || answer.reason === "overloaded";
      this.#relays.onRelayed(to, wasAnswered, clock.nowMs());
      return answer;
    }
    const answer = await this.#forwards.send(to, call, leader);
    // Of one that is the leader no more it says nothing.
    if (this.leaderServerId !== leader) return answer;
    const contact = contactBy(answer);
    // A call that had less time than an answer takes shows nothing.
    if (contact === "missed" && call.timeoutMs > this.slackMs)
      this.#relays.onLeaderMissed(leader, clock.nowMs());
    else if (contact === "reached") this.#relays.onLeaderReached();
    return answer;
  }

  #decode(answer: ForwardAnswer): SubmitOutcome<Answer> {
    if (answer.kind === "failed") return answer;
    const decoded = this.replica.machine.decodeAnswer(answer.result);
    if (!decoded.ok) return { kind: "failed", outcome: "unknown", reason: "badAnswer" };
    return { kind: "applied", answer: decoded.value };
  }

  async #readAtLeast(revision: Revision, timeoutMs: number): Promise<ReadPermission> {
    const { machine } = this.replica;
    if (revision === 0) return { kind: "ready" };
    if (generationOf(revision) !== generationOf(machine.revision)) {
      // A server that has just joined learns the generation from its first snapshot.
      if (machine.revision === 0) return { kind: "unavailable", reason: "behind" };
      return { kind: "otherGeneration" };
    }
    const index = (revision % REVISION_INDEX_LIMIT) as LogIndex;
    const outcome = await this.replica.waitApplied(index, this.#deadline(timeoutMs));
    return outcome === "ready" ? { kind: "ready" } : { kind: "unavailable", reason: "behind" };
  }

  async #readLinearizable(deadlineMs: MonotonicMs): Promise<ReadPermission> {
    for (;;) {
      const outcome = await this.replica.readIndex(deadlineMs);
      if (outcome === "ready") return { kind: "ready" };
      if (this.replica.core.isPast || this.#options.elsewhere?.())
        return { kind: "unavailable", reason: "noReplica" };
      if (outcome === "overloaded") return { kind: "unavailable", reason: "overloaded" };
      if (await this.#pause(deadlineMs)) continue;
      const isSlow = this.isAstray && this.leaderServerId !== undefined;
      return { kind: "unavailable", reason: isSlow ? "behind" : "noLeader" };
    }
  }

  /** Waits a little; false when the deadline does not allow another attempt. */
  #pause(deadlineMs: MonotonicMs): Promise<boolean> {
    const { clock, timers } = this.#options;
    if (clock.nowMs() + RETRY_DELAY_MS >= deadlineMs) return Promise.resolve(false);
    return new Promise((resolve) => {
      timers.after(RETRY_DELAY_MS, () => resolve(true));
    });
  }

  #deadline(timeoutMs: number): MonotonicMs {
    return (this.#options.clock.nowMs() + timeoutMs) as MonotonicMs;
  }
}

/** What an answer says of the way to the server that was asked; undefined: nothing. */
function contactBy(answer: ForwardAnswer): "reached" | "missed" | undefined {
  if (answer.kind === "applied") return "reached";
  switch (answer.reason) {
    case "notLeader":
    case "leaderChanged":
    case "overloaded":
      return "reached";
    case "unreachable":
      return "missed";
    case "deadlineExceeded":
      // Without an effect for certain: nothing was sent.
      return answer.outcome === "unknown" ? "missed" : undefined;
    case "shuttingDown":
      return undefined;
  }
}

/** Failures that another attempt may not meet. */
export function isPassing(reason: SubmitFailure): boolean {
  switch (reason) {
    case "noLeader":
    case "notLeader":
    case "leaderChanged":
    case "unreachable":
    case "shuttingDown":
      return true;
    case "overloaded":
    case "deadlineExceeded":
    case "badAnswer":
      return false;
  }
}

// Commands that this server has forwarded and that are not answered yet. A frozen leader neither
// answers nor closes its connections. Once another leader is known, the commands that went to the
// old one end as "unknown", so that their callers can repeat them at once instead of waiting for
// their deadlines.

interface Forward {
  /** The leader that this server knew when it sent the command. */
  readonly leader: ServerId | undefined;
  readonly sentAtMs: MonotonicMs;
  readonly settle: (answer: ForwardAnswer) => void;
}

interface ForwardsOptions {
  readonly forwarder: Forwarder;
  readonly clock: Clock;
  readonly timers: Timers;
}

class Forwards {
  readonly #options: ForwardsOptions;
  /** Oldest first. */
  readonly #open = new Set<Forward>();

  constructor(options: ForwardsOptions) {
    this.#options = options;
  }

  /** How long the oldest unanswered command has waited; 0 when there is none. */
  delayMs(nowMs: MonotonicMs): number {
    const [oldest] = this.#open;
    return nowMs - (oldest?.sentAtMs ?? nowMs);
  }

  /** `to` is the leader, or a server that relays to it. */
  send(to: ServerId, call: ForwardCall, leader: ServerId | undefined): Promise<ForwardAnswer> {
    const { forwarder, clock } = this.#options;
    return new Promise((settle) => {
      const forward = { leader, sentAtMs: clock.nowMs(), settle };
      this.#open.add(forward);
      void forwarder.forward(to, call).then((answer) => this.#end(forward, answer));
    });
  }

  onLeader(leader: ServerId): void {
    const stale = [...this.#open].filter((one) => (one.leader ?? leader) !== leader);
    if (stale.length === 0) return;
    this.#options.timers.after(OLD_LEADER_GRACE_MS, () => {
      const answer = { kind: "failed", outcome: "unknown", reason: "leaderChanged" } as const;
      for (const forward of stale) this.#end(forward, answer);
    });
  }

  #end(forward: Forward, answer: ForwardAnswer): void {
    if (this.#open.delete(forward)) forward.settle(answer);
  }
}
