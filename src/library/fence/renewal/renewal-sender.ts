/**
 * Who sends a session's renewals: by default the thread that holds, or one of its own, which goes
 * on for a while when the first is too busy (renewal-stand-in.ts). Either way there is one sender
 * for a session, because its renewals form a line (renewal-line.ts).
 */

import type { GroupId, MonotonicMs } from "../../../common/base/brands.ts";
import type { Result } from "../../../common/base/result.ts";
import { isFinal } from "../../client/calls/attempt.ts";
import { leaseCall } from "../../client/calls/lease-call.ts";
import type { Client } from "../../client/client.ts";
import { asCoordinationError, CoordinationError } from "../../client/errors.ts";
import type { Clock } from "../../client/ports.ts";
import { type LinkedAbort, linkAborts } from "../../client/wait.ts";
import type { Owner, Refusal, RenewAnswer } from "../../../common/wire/api.ts";
import { type LinedRenewal, RenewalLine } from "./renewal-line.ts";
import type { SentRenewal } from "../leases/lease-steps.ts";

/** The times of one renewal, all in ms. */
export interface RenewalLimits {
  /** For all attempts together. */
  readonly deadlineMs: number;
  /** While answers are fast, the next server is asked after this long at the latest. */
  readonly attemptMs: number;
  /** How long an answer can still extend a lease. Default: `deadlineMs`. */
  readonly leaseMs?: number | undefined;
  /** For other renewals to share its log entry; undefined: a range may be waiting for it. */
  readonly mayWaitMs?: number | undefined;
  /** When the next one will be asked for. */
  readonly intervalMs: number;
  /** How long somebody else may go on renewing without hearing from the holder. */
  readonly patienceMs: number;
}

/** Why a renewal was not answered. */
export interface FailedRenewal<Sent = SentRenewal> {
  /** As it was sent: an earlier one than was asked for when too many had no answer. */
  readonly sent: Sent;
  readonly failure: CoordinationError;
  /** Another process is this incarnation (law 13). */
  readonly isCopied: boolean;
}

/**
 * `heardMs`: by the seat's clock, when the answer reached the process; never before that.
 * undefined: now.
 */
export type OnRenewed<Sent = SentRenewal> = (
  sent: Sent,
  answer: RenewAnswer,
  heardMs: MonotonicMs | undefined,
) => void;

export interface RenewalSender {
  /**
   * Sends one renewal until it is answered, which `OnRenewed` was told of when this resolves with
   * undefined, or until its time is up. `OnRenewed` may also be told of an answer after that. While
   * answers are slow, it is called again before it has resolved.
   */
  send(sent: SentRenewal, limits: RenewalLimits): Promise<FailedRenewal | undefined>;
  /** Tells of answers that have come and were not told of yet. Whether there were any. */
  catchUp(): boolean;
}

/** The session whose renewals are sent. */
export interface RenewedSession {
  /** The seat's. */
  readonly clock: Clock;
  readonly owner: Owner;
  readonly group: GroupId;
  /** Aborted when nothing may be renewed any more. */
  readonly stopped: AbortSignal;
}

/** Creates the renewal sender of one session. */
export type OpenSender = (session: RenewedSession, onRenewed: OnRenewed) => RenewalSender;

type Sendable = Pick<SentRenewal, "asOf" | "except">;

interface AwaitedRenewal {
  readonly sequence: number;
  readonly untilMs: number;
  readonly listening: LinkedAbort;
}

/**
 * Sends with the client of its own thread. Renewals may overlap, and each is listened for until its
 * lease would be over or a later one has been answered.
 */
export class DirectSender<Sent extends Sendable = SentRenewal> {
  readonly #with: RenewedSession & { readonly client: Client };
  readonly #onRenewed: OnRenewed<Sent>;
  readonly #line: RenewalLine<Sent>;
  /** Those that may still be answered, oldest first. */
  #awaited: AwaitedRenewal[] = [];
  /** It came after its renewal had failed, so it is told in place of the next silence. */
  #lateRefusal: FailedRenewal<Sent> | undefined;

  constructor(
    session: RenewedSession & { readonly client: Client; readonly freshNonce: () => number },
    onRenewed: OnRenewed<Sent>,
  ) {
    this.#with = session;
    this.#onRenewed = onRenewed;
    this.#line = new RenewalLine(session.freshNonce);
  }

  async send(
    wanted: Sent,
    limits: Omit<RenewalLimits, "intervalMs" | "patienceMs">,
  ): Promise<FailedRenewal<Sent> | undefined> {
    const { client, clock, group, owner, stopped } = this.#with;
    const { attemptMs, deadlineMs, leaseMs = deadlineMs, mayWaitMs } = limits;
    const renewal = this.#line.next(wanted);
    const { known, pair, sent } = renewal;
    const nowMs = clock.nowMs();
    this.#leave(({ untilMs }) => untilMs < nowMs);
    const listening = linkAborts(stopped);
    this.#awaited.push({ sequence: pair.sequence, untilMs: nowMs + leaseMs, listening });
    const onAnswer = (answer: Result<unknown, Refusal>): void => {
      if (answer.ok) return this.#onAnswer(renewal, answer.value as RenewAnswer);
      const rest = { outcome: "unknown", attempts: [], requestId: undefined } as const;
      const failure = new CoordinationError({ refusal: answer.error, ...rest });
      const failed = this.#onFailure(renewal, failure);
      // These concern only the old renewal, and must not hide that the directory is away now.
      if (!isOvertaken(failed) && failure.reason !== "VIEW_TOO_OLD") this.#lateRefusal = failed;
    };
    try {
      const answer = await client.ownership.renew(
        { owner, group, asOf: sent.asOf, except: sent.except, pair, known, mayWaitMs },
        leaseCall(
          { deadlineMs, signal: listening.signal },
          { hedgeMs: attemptMs, late: { withinMs: leaseMs, onAnswer } },
        ),
      );
      if (!listening.signal.aborted) this.#onAnswer(renewal, answer);
      return undefined;
    } catch (error) {
      const failure = asCoordinationError(error);
      const late = this.#lateRefusal;
      this.#lateRefusal = undefined;
      if (listening.signal.aborted && !stopped.aborted) return late;
      const failed = this.#onFailure(renewal, failure);
      if (isOvertaken(failed) && this.#line.hasSent(pair.sequence + 1)) return late;
      return (isFinal(failure.refusal) ? undefined : late) ?? failed;
    }
  }

  catchUp(): boolean {
    return false;
  }

  #onAnswer({ pair, sent }: LinedRenewal<Sent>, answer: RenewAnswer): void {
    this.#line.noteAnswered(pair);
    this.#lateRefusal = undefined;
    this.#leave(({ sequence }) => sequence <= pair.sequence);
    this.#onRenewed(sent, answer, undefined);
  }

  #onFailure({ pair, sent }: LinedRenewal<Sent>, failure: CoordinationError): FailedRenewal<Sent> {
    // The group has applied it, as far as the line goes.
    if (failure.reason === "VIEW_TOO_OLD") this.#line.noteAnswered(pair);
    // No answer about this session may be taken for one about the next.
    if (failure.reason === "NO_SESSION") this.#leave(() => true);
    return { sent, failure, isCopied: this.#isCopied(failure) };
  }

  #leave(isOver: (one: AwaitedRenewal) => boolean): void {
    const over = this.#awaited.filter(isOver);
    this.#awaited = this.#awaited.filter((one) => !isOver(one));
    for (const { listening } of over) {
      listening.abort("no longer awaited");
      listening.release();
    }
  }

  #isCopied({ reason, refusal }: CoordinationError): boolean {
    if (reason === "SESSION_CLOSED") return true;
    const isLate = reason === "LATE_COPY";
    return isLate && !this.#line.hasSent(Number(refusal.metadata["last_sequence"]));
  }
}

/** The group has applied a later renewal of this process first. */
function isOvertaken({ failure, isCopied }: FailedRenewal<unknown>): boolean {
  return failure.reason === "LATE_COPY" && !isCopied;
}
