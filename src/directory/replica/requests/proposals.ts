/**
 * The proposals of one replica, from the call to the answer.
 *
 * A proposal first waits in a queue in front of the log. The replica takes whole batches from it,
 * so that one step of the core, one disk write and one message per follower serve many commands.
 * Neighbours in a batch share an entry where the machine's packer allows it (decision 0062).
 * Only a window of commands may be appended and not yet applied. Under overload the backlog
 * therefore stays in the queue, where a renewal can overtake it, and where a proposal whose caller
 * has given up is dropped at no further cost (law 36).
 */

import { defined } from "../../../common/base/assert.ts";
import type { LogIndex, MonotonicMs, Term } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import type { Packer } from "../../machine/group.ts";
import type { Output } from "../../raft/output.ts";
import type { ForwardFailure } from "../ports.ts";

export type ProposeOutcome<Answer> =
  | { readonly kind: "applied"; readonly index: LogIndex; readonly answer: Answer }
  | ProposeFailed;

/** "notApplied": certainly without effect. "unknown": only the same request may be repeated. */
export interface ProposeFailed {
  readonly kind: "failed";
  readonly outcome: "notApplied" | "unknown";
  readonly reason: ForwardFailure;
}

/** How a proposal is treated while it waits. */
export interface Manner {
  /** Overtakes the other waiting proposals and ignores the window. */
  readonly isUrgent?: boolean | undefined;
  /** Whether the caller has cancelled. Checked together with the deadline, until the append. */
  readonly isAbandoned?: (() => boolean) | undefined;
}

export interface Encoded<Request> extends Manner {
  /** What the payload encodes. Without it, the proposal gets an entry of its own. */
  readonly request?: Request | undefined;
}

export interface Proposal<Answer, Request = unknown> extends Encoded<Request> {
  readonly payload: Bytes;
  /** Checked before the append and on ticks, so an answer may be up to a tick late. */
  readonly deadlineMs: MonotonicMs;
  /** Called exactly once. */
  readonly settle: (outcome: ProposeOutcome<Answer>) => void;
}

/**
 * How much may be appended and not yet applied. It is what a renewal can find ahead of it, and it
 * still allows 20,000 commands a second between servers that are 50 ms apart.
 */
export const WINDOW_ENTRIES = 1_024;
export const WINDOW_BYTES: number = 512 * 1024;
/** Waiting proposals of each class; more are rejected as overloaded. */
export const QUEUED_PROPOSALS_MAX = 10_000;
/** A packed entry takes no further command beyond this size. */
export const PACK_BYTES_MAX: number = 64 * 1024;

interface Pending<Answer, Request = unknown> {
  readonly proposal: Proposal<Answer, Request>;
  readonly askedAtMs: MonotonicMs;
  /** Its place in a packed entry; undefined: it has an entry of its own. */
  position: number | undefined;
}

/** An appended entry, and the proposals in it that still wait for their answers. */
interface Appended<Answer> {
  readonly term: Term;
  readonly count: number;
  readonly bytes: number;
  waiting: readonly Pending<Answer>[];
}

export class Proposals<Answer, Request = unknown> {
  readonly #packer: Packer<Request, Answer> | undefined;
  #urgent: Pending<Answer, Request>[] = [];
  #ordinary: Pending<Answer, Request>[] = [];
  /** The batch that the core is stepping, by entry. */
  #taken: Pending<Answer>[][] = [];
  /** In the order of appending, so the oldest comes first. */
  readonly #appended = new Map<LogIndex, Appended<Answer>>();
  #appendedCount = 0;
  #appendedBytes = 0;

  constructor(packer?: Packer<Request, Answer>) {
    this.#packer = packer;
  }

  get size(): number {
    return this.#urgent.length + this.#ordinary.length + this.#appendedCount;
  }

  get hasQueued(): boolean {
    return this.#urgent.length + this.#ordinary.length > 0;
  }

  /** How long the oldest proposal has waited that is queued, or appended in this term. */
  delayMs(nowMs: MonotonicMs, term: Term): number {
    const queuedMs = nowMs - (this.#ordinary[0]?.askedAtMs ?? nowMs);
    for (const entry of this.#appended.values()) {
      if (entry.term !== term) continue;
      return Math.max(queuedMs, nowMs - (entry.waiting[0]?.askedAtMs ?? nowMs));
    }
    return queuedMs;
  }

  add(proposal: Proposal<Answer, Request>, nowMs: MonotonicMs): void {
    const queue = proposal.isUrgent === true ? this.#urgent : this.#ordinary;
    if (queue.length >= QUEUED_PROPOSALS_MAX) proposal.settle(notApplied("overloaded"));
    else queue.push({ proposal, askedAtMs: nowMs, position: undefined });
  }

  /**
   * The entries to append now. `unapplied` counts the leader's entries that are not applied yet; a
   * replica that does not lead passes undefined and gets everything, for the core to reject.
   * The caller steps the core and reports the output to {@link stepped}.
   */
  take(nowMs: MonotonicMs, unapplied: number | undefined): Bytes[] {
    const taken: Pending<Answer, Request>[] = [];
    const givenUp: Pending<Answer>[] = [];
    for (const pending of this.#urgent.splice(0)) {
      (hasGivenUp(pending, nowMs) ? givenUp : taken).push(pending);
    }
    // Proposals of an earlier term can wait for entries that are no longer in the log.
    let bytes = unapplied === 0 ? 0 : this.#appendedBytes;
    const ahead = unapplied ? unapplied + this.#appendedCount - this.#appended.size : 0;
    let count = 0;
    for (const pending of this.#ordinary) {
      const isFull = bytes >= WINDOW_BYTES || ahead + taken.length >= WINDOW_ENTRIES;
      if (isFull && unapplied !== undefined) break;
      count++;
      if (hasGivenUp(pending, nowMs)) givenUp.push(pending);
      else {
        taken.push(pending);
        bytes += pending.proposal.payload.length;
      }
    }
    this.#ordinary.splice(0, count);
    this.#taken = this.#byEntry(taken);
    const payloads = this.#taken.map((entry) => this.#payloadOf(entry));
    this.#drop(givenUp);
    return payloads;
  }

  /** The core has answered the last batch. Proposal ids are positions in that batch. */
  stepped({ proposed, refused }: Pick<Output, "proposed" | "refused">): void {
    const taken = this.#taken;
    this.#taken = [];
    for (const { proposalId, index, term } of proposed) {
      const waiting = defined(taken[proposalId], "the core answers what was proposed");
      // Our entry of an earlier term stood here and is gone from our log. A server that still has
      // it may win an election and commit it, so its outcome stays unknown.
      settleAll(this.#remove(index)?.waiting, unknown("leaderChanged"));
      const bytes = waiting.reduce((sum, { proposal }) => sum + proposal.payload.length, 0);
      this.#appended.set(index, { term, count: waiting.length, bytes, waiting });
      this.#appendedCount += waiting.length;
      this.#appendedBytes += bytes;
    }
    for (const { kind, id, reason } of refused) {
      if (kind === "proposal") settleAll(taken[id], notApplied(reason));
    }
  }

  /** The entry at `index` was applied. If it is another term's, ours is lost for good. */
  applied(index: LogIndex, term: Term, answer: Answer | undefined): void {
    const entry = this.#remove(index);
    if (entry === undefined) return;
    const isOurs = entry.term === term && answer !== undefined;
    if (!isOurs) return settleAll(entry.waiting, notApplied("leaderChanged"));
    for (const { position, proposal } of entry.waiting) {
      const own = position === undefined ? answer : this.#packer?.answerAt(answer, position);
      proposal.settle({ kind: "applied", index, answer: defined(own, "a command has an answer") });
    }
  }

  /** A snapshot covers everything through `lastIndex`. It may or may not include our entries. */
  replaced(lastIndex: LogIndex): void {
    this.#failAppended("leaderChanged", (index) => index <= lastIndex);
  }

  expire(nowMs: MonotonicMs): void {
    this.#failAppended("deadlineExceeded", (_, { deadlineMs }) => deadlineMs <= nowMs);
    const givenUp: Pending<Answer>[] = [];
    const isKept = (pending: Pending<Answer>): boolean => {
      if (!hasGivenUp(pending, nowMs)) return true;
      givenUp.push(pending);
      return false;
    };
    this.#urgent = this.#urgent.filter(isKept);
    this.#ordinary = this.#ordinary.filter(isKept);
    this.#drop(givenUp);
  }

  failAll(reason: ForwardFailure): void {
    this.#failAppended(reason, () => true);
    const queued = [...this.#urgent.splice(0), ...this.#ordinary.splice(0)];
    for (const { proposal } of queued) proposal.settle(notApplied(reason));
  }

  /** Only neighbours share an entry, so commands are applied in the order in which they came. */
  #byEntry(taken: readonly Pending<Answer, Request>[]): Pending<Answer>[][] {
    const packer = taken.length > 1 ? this.#packer : undefined;
    const entries: Pending<Answer>[][] = [];
    let takes: ((request: Request) => boolean) | undefined;
    let bytes = 0;
    for (const pending of taken) {
      const { payload, request } = pending.proposal;
      bytes += payload.length;
      if (request !== undefined && bytes <= PACK_BYTES_MAX && takes?.(request) === true) {
        entries.at(-1)?.push(pending);
        continue;
      }
      entries.push([pending]);
      bytes = payload.length;
      takes = packer?.begin();
      if (request === undefined || takes?.(request) !== true) takes = undefined;
    }
    return entries;
  }

  #payloadOf(entry: readonly Pending<Answer>[]): Bytes {
    const payloads = entry.map(({ proposal }) => proposal.payload);
    if (payloads.length === 1) return payloads[0] as Bytes;
    entry.forEach((pending, position) => (pending.position = position));
    return defined(this.#packer, "only a packer joins commands").join(payloads);
  }

  #drop(givenUp: readonly Pending<Answer>[]): void {
    for (const { proposal } of givenUp) proposal.settle(notApplied("deadlineExceeded"));
  }

  #failAppended(
    reason: ForwardFailure,
    isOver: (index: LogIndex, proposal: Proposal<Answer>) => boolean,
  ): void {
    for (const [index, entry] of this.#appended) {
      const over = entry.waiting.filter(({ proposal }) => isOver(index, proposal));
      if (over.length === 0) continue;
      entry.waiting = entry.waiting.filter(({ proposal }) => !isOver(index, proposal));
      if (entry.waiting.length === 0) this.#remove(index);
      settleAll(over, unknown(reason));
    }
  }

  #remove(index: LogIndex): Appended<Answer> | undefined {
    const entry = this.#appended.get(index);
    if (entry === undefined) return undefined;
    this.#appended.delete(index);
    this.#appendedCount -= entry.count;
    this.#appendedBytes -= entry.bytes;
    // A Map's discarded tables keep their values, and would keep every finished call with them.
    const removed = { ...entry };
    entry.waiting = [];
    return removed;
  }
}

function settleAll<Answer>(
  all: readonly Pending<Answer>[] | undefined,
  outcome: ProposeFailed,
): void {
  for (const { proposal } of all ?? []) proposal.settle(outcome);
}

function hasGivenUp<Answer>({ proposal }: Pending<Answer>, nowMs: MonotonicMs): boolean {
  return proposal.deadlineMs <= nowMs || proposal.isAbandoned?.() === true;
}

function notApplied(reason: ForwardFailure): ProposeFailed {
  return { kind: "failed", outcome: "notApplied", reason };
}

function unknown(reason: ForwardFailure): ProposeFailed {
  return { kind: "failed", outcome: "unknown", reason };
}
