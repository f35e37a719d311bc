/**
 * Who sends a session's renewals: by default the thread that holds, or one of its own, which goes
 * on for a while when the first is too busy (renewal-stand-in.ts). Either way there is one sender
 * for a session, because its renewals form a line.
 */

import type { GroupId, MonotonicMs } from "../../../common/base/brands.ts";
import { leaseCall } from "../../client/calls/lease-call.ts";
import type { Client } from "../../client/client.ts";
import { asCoordinationError, type CoordinationError } from "../../client/errors.ts";
import type { Clock } from "../../client/ports.ts";
import type { Owner, RenewalPair, RenewAnswer } from "../../../common/wire/api.ts";
import type { SentRenewal } from "../leases/lease-steps.ts";
import { KNOWN_PAIRS_MAX } from "../../../common/wire/limits.ts";

/** The times of one renewal, all in ms. */
export interface RenewalLimits {
  /** For all attempts together, unless one of them is still open. */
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
   * undefined, or until its time is up. It is not called again before it has resolved.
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

/** Sends with the client of its own thread. */
export class DirectSender<Sent extends Sendable = SentRenewal> {
  readonly #with: RenewedSession & { readonly client: Client };
  readonly #onRenewed: OnRenewed<Sent>;
  readonly #line: RenewalLine<Sent>;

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
    const { client, group, owner, stopped: signal } = this.#with;
    const { attemptMs, deadlineMs, leaseMs = deadlineMs, mayWaitMs } = limits;
    const { known, pair, sent } = this.#line.next(wanted);
    let answer: RenewAnswer;
    try {
      answer = await client.ownership.renew(
        { owner, group, asOf: sent.asOf, except: sent.except, pair, known, mayWaitMs },
        leaseCall({ deadlineMs, signal }, { hedgeMs: attemptMs, usefulMs: leaseMs }),
      );
    } catch (error) {
      const failure = asCoordinationError(error);
      // The group has applied it, as far as the line goes.
      if (failure.reason === "VIEW_TOO_OLD") this.#line.noteAnswered(pair);
      return { sent, failure, isCopied: this.#isCopied(failure) };
    }
    if (signal.aborted) return undefined;
    this.#line.noteAnswered(pair);
    this.#onRenewed(sent, answer, undefined);
    return undefined;
  }

  catchUp(): boolean {
    return false;
  }

  #isCopied({ reason, refusal }: CoordinationError): boolean {
    if (reason === "SESSION_CLOSED") return true;
    const isLate = reason === "LATE_COPY";
    return isLate && !this.#line.hasSent(Number(refusal.metadata["last_sequence"]));
  }
}

// One seat's renewals in one group, in a line: each names itself by a sequence and a fresh random
// nonce, and those before it that the group may have applied (law 13). By that the group tells two
// processes of one incarnation apart, as there are after a machine was copied. known = the last
// renewal that was answered, and all that were sent since The group has applied one of these,
// unless another process has sent renewals. Answered is what the group has certainly applied:
// forgetting those before it can't hurt.

/** A renewal on its way, the same for every transmission. */
interface LinedRenewal<Sent> {
  readonly sent: Sent;
  readonly pair: RenewalPair;
  readonly known: readonly RenewalPair[];
}

export class RenewalLine<Sent> {
  readonly #freshNonce: () => number;
  /** The last answered one, if there is one, and all that were sent since. */
  #known: readonly RenewalPair[] = [];
  #newest: LinedRenewal<Sent> | undefined;

  constructor(freshNonce: () => number) {
    this.#freshNonce = freshNonce;
  }

  /**
   * What to send now: the given one, as the next in the line; or, when so many wait for an answer
   * that no more could be named, the newest of them as it was sent before.
   */
  next(sent: Sent): LinedRenewal<Sent> {
    const newest = this.#newest;
    if (newest !== undefined && this.#known.length > KNOWN_PAIRS_MAX) return newest;
    const sequence = (newest?.pair.sequence ?? 0) + 1;
    const pair = { sequence, nonce: this.#freshNonce() };
    const next = { sent, pair, known: this.#known };
    this.#newest = next;
    this.#known = [...this.#known, pair];
    return next;
  }

  /** The group has answered it as applied. */
  noteAnswered({ sequence }: RenewalPair): void {
    this.#known = this.#known.filter((one) => one.sequence >= sequence);
  }

  /** False: another process of this incarnation has sent it. */
  hasSent(sequence: number): boolean {
    return sequence <= (this.#newest?.pair.sequence ?? 0);
  }
}
