/**
 * The proposals of one replica, from the call to the answer.
 *
 * A proposal first waits in a queue in front of the log. The replica takes whole batches from it,
 * so that one step of the core, one disk write and one message per follower serve many commands.
 * Only a window of entries may be appended and not yet applied. Under overload the backlog
 * therefore stays in the queue, where a renewal can overtake it, and where a proposal whose caller
 * has given up is dropped at no further cost (law 36).
 */

import { defined } from "../../base/assert.ts";
import type { LogIndex, MonotonicMs, Term } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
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

export interface Proposal<Answer> extends Manner {
  readonly payload: Bytes;
  /** Checked before the append and on ticks, so an answer may be up to a tick late. */
  readonly deadlineMs: MonotonicMs;
  /** Called exactly once. */
  readonly settle: (outcome: ProposeOutcome<Answer>) => void;
}

/**
 * How much may be appended and not yet applied. It is what a renewal can find ahead of it, and it
 * still allows 20,000 entries a second between servers that are 50 ms apart.
 */
export const WINDOW_ENTRIES = 1_024;
export const WINDOW_BYTES: number = 512 * 1024;
/** Waiting proposals of each class; more are rejected as overloaded. */
export const QUEUED_PROPOSALS_MAX = 10_000;

interface Pending<Answer> {
  readonly proposal: Proposal<Answer>;
  readonly askedAtMs: MonotonicMs;
  /** Of its entry, once it is appended. */
  term: Term | undefined;
}

export class Proposals<Answer> {
  #urgent: Pending<Answer>[] = [];
  #ordinary: Pending<Answer>[] = [];
  /** The batch that the core is stepping. */
  #taken: Pending<Answer>[] = [];
  /** In the order of appending, so the oldest comes first. */
  readonly #appended = new Map<LogIndex, Pending<Answer>>();
  #appendedBytes = 0;

  get size(): number {
    return this.#urgent.length + this.#ordinary.length + this.#appended.size;
  }

  get hasQueued(): boolean {
    return this.#urgent.length + this.#ordinary.length > 0;
  }

  /** How long the oldest proposal has waited that is queued, or appended in this term. */
  delayMs(nowMs: MonotonicMs, term: Term): number {
    const queuedMs = nowMs - (this.#ordinary[0]?.askedAtMs ?? nowMs);
    for (const pending of this.#appended.values()) {
      if (pending.term === term) return Math.max(queuedMs, nowMs - pending.askedAtMs);
    }
    return queuedMs;
  }

  add(proposal: Proposal<Answer>, nowMs: MonotonicMs): void {
    const queue = proposal.isUrgent === true ? this.#urgent : this.#ordinary;
    if (queue.length >= QUEUED_PROPOSALS_MAX) proposal.settle(notApplied("overloaded"));
    else queue.push({ proposal, askedAtMs: nowMs, term: undefined });
  }

  /**
   * The commands to append now. `unapplied` counts the leader's entries that are not applied yet; a
   * replica that does not lead passes undefined and gets everything, for the core to reject.
   * The caller steps the core and reports the output to {@link stepped}.
   */
  take(nowMs: MonotonicMs, unapplied: number | undefined): Bytes[] {
    const taken: Pending<Answer>[] = [];
    const givenUp: Pending<Answer>[] = [];
    for (const pending of this.#urgent.splice(0)) {
      (hasGivenUp(pending, nowMs) ? givenUp : taken).push(pending);
    }
    // Proposals of an earlier term can wait for entries that are no longer in the log.
    let bytes = unapplied === 0 ? 0 : this.#appendedBytes;
    let count = 0;
    for (const pending of this.#ordinary) {
      const isFull = bytes >= WINDOW_BYTES || (unapplied ?? 0) + taken.length >= WINDOW_ENTRIES;
      if (isFull && unapplied !== undefined) break;
      count++;
      if (hasGivenUp(pending, nowMs)) givenUp.push(pending);
      else {
        taken.push(pending);
        bytes += pending.proposal.payload.length;
      }
    }
    this.#ordinary.splice(0, count);
    this.#taken = taken;
    this.#drop(givenUp);
    return taken.map(({ proposal }) => proposal.payload);
  }

  /** The core has answered the last batch. Proposal ids are positions in that batch. */
  stepped({ proposed, refused }: Pick<Output, "proposed" | "refused">): void {
    const taken = this.#taken;
    this.#taken = [];
    for (const { proposalId, index, term } of proposed) {
      const pending = defined(taken[proposalId], "the core answers what was proposed");
      // Our entry of an earlier term stood here and is gone from our log. A server that still has
      // it may win an election and commit it, so its outcome stays unknown.
      this.#remove(index)?.proposal.settle(unknown("leaderChanged"));
      pending.term = term;
      this.#appended.set(index, pending);
      this.#appendedBytes += pending.proposal.payload.length;
    }
    for (const { kind, id, reason } of refused) {
      if (kind === "proposal") taken[id]?.proposal.settle(notApplied(reason));
    }
  }

  /** The entry at `index` was applied. If it is another term's, ours is lost for good. */
  applied(index: LogIndex, term: Term, answer: Answer | undefined): void {
    const pending = this.#remove(index);
    if (pending === undefined) return;
    const isOurs = pending.term === term && answer !== undefined;
    pending.proposal.settle(
      isOurs ? { kind: "applied", index, answer } : notApplied("leaderChanged"),
    );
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

  #drop(givenUp: readonly Pending<Answer>[]): void {
    for (const { proposal } of givenUp) proposal.settle(notApplied("deadlineExceeded"));
  }

  #failAppended(
    reason: ForwardFailure,
    isOver: (index: LogIndex, proposal: Proposal<Answer>) => boolean,
  ): void {
    for (const [index, { proposal }] of this.#appended) {
      if (isOver(index, proposal)) this.#remove(index)?.proposal.settle(unknown(reason));
    }
  }

  #remove(index: LogIndex): Pending<Answer> | undefined {
    const pending = this.#appended.get(index);
    if (pending === undefined) return undefined;
    this.#appended.delete(index);
    this.#appendedBytes -= pending.proposal.payload.length;
    return pending;
  }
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
