/**
 * The core of the thread that sends renewals. It sends what the holder asks for, and stands in for
 * a holder that is late: then it sends the last one anew, as the next in the line. A holder that
 * says nothing for longer than its patience hangs, and is renewed no more. One renewal is open at a
 * time, whoever has wanted it (law 51).
 *
 *   asked at 0; not asked again by 1.1 intervals -> renews by itself, once an interval, and a last
 *   time when the patience is over
 *
 * The view, the holds and the deadlines stay with the holder (remote-sender.ts). Times are readings
 * of a clock that both have, so that a renewal counts from before it was sent (law 10).
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import type { Clock, Timers } from "../../client/ports.ts";
import type { CoordinationFailure } from "../../client/errors.ts";
import type { RenewAnswer } from "../../../common/wire/api.ts";
import type { FailedRenewal, OnRenewed, RenewalLimits } from "./renewal-sender.ts";
import type { SentRenewal } from "../leases/lease-steps.ts";

/** Of an interval: a holder in good health asks before. */
const LATE = 1.1;

/** What the holder asks for. Plain data. */
export interface RenewalAsk extends Pick<SentRenewal, "asOf" | "except"> {
  /** Names the view. */
  readonly number: number;
  readonly limits: RenewalLimits;
}

/** What the holder is told. Plain data; times are of the common clock. */
export type RenewalWord =
  | {
      readonly kind: "renewed";
      /** Of the ask by whose view the answer is to be understood. */
      readonly number: number;
      /** Read before the first transmission. */
      readonly sentMs: MonotonicMs;
      readonly heardMs: MonotonicMs;
      readonly answer: RenewAnswer;
    }
  /** The ask with the number `askedNumber` is over; if it failed, this says why. */
  | {
      readonly kind: "done";
      readonly askedNumber: number;
      readonly failed: FailureWord | undefined;
    };

export interface FailureWord extends Pick<CoordinationFailure, "refusal" | "outcome"> {
  readonly number: number;
  readonly isCopied: boolean;
}

/** A renewal as the line knows it: by whose view, and since when it is under way. */
export type StandInRenewal = RenewalAsk & { readonly sentMs: MonotonicMs };

export interface StandInWorld {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly post: (word: RenewalWord) => void;
  /** Makes the one sender of the session. */
  readonly openSender: (onRenewed: OnRenewed<StandInRenewal>) => {
    send(
      wanted: StandInRenewal,
      limits: RenewalLimits,
    ): Promise<FailedRenewal<StandInRenewal> | undefined>;
  };
}

export class RenewalStandIn {
  readonly #world: StandInWorld;
  readonly #sender: ReturnType<StandInWorld["openSender"]>;
  #cancelNext: (() => void) | undefined;
  #open: Promise<unknown> | undefined;

  constructor(world: StandInWorld) {
    this.#world = world;
    this.#sender = world.openSender(({ number, sentMs }, answer) => {
      world.post({ kind: "renewed", number, sentMs, heardMs: world.clock.nowMs(), answer });
    });
  }

  /** The holder asks. Resolves when it was told what became of it. */
  async onAsk(ask: RenewalAsk): Promise<void> {
    const heardMs = this.#world.clock.nowMs();
    this.#standIn(ask, { heardMs, dueMs: heardMs + LATE * ask.limits.intervalMs });
    while (this.#open !== undefined) await this.#open;
    const failed = await this.#send(ask);
    const askedNumber = ask.number;
    this.#world.post({ kind: "done", askedNumber, failed: failed && toWord(failed) });
  }

  /** The session is over, or the holder is gone. */
  stop(): void {
    this.#cancelNext?.();
  }

  #send(ask: RenewalAsk): Promise<FailedRenewal<StandInRenewal> | undefined> {
    const sending = this.#sender.send({ ...ask, sentMs: this.#world.clock.nowMs() }, ask.limits);
    return (this.#open = sending.finally(() => (this.#open = undefined)));
  }

  /** Renews when it is due, unless the holder asks before. */
  #standIn(ask: RenewalAsk, at: { readonly heardMs: number; readonly dueMs: number }): void {
    const { clock, timers } = this.#world;
    const { intervalMs, patienceMs } = ask.limits;
    const { heardMs } = at;
    const overMs = heardMs + patienceMs;
    const dueMs = Math.min(at.dueMs, overMs);
    this.#cancelNext?.();
    this.#cancelNext = timers.after(dueMs - clock.nowMs(), () => {
      const nowMs = clock.nowMs();
      // This thread may have been late, too.
      if (nowMs >= overMs + intervalMs) return;
      if (nowMs < overMs) this.#standIn(ask, { heardMs, dueMs: nowMs + intervalMs });
      // What it can't learn by itself, the holder learns when it asks again.
      if (this.#open === undefined) void this.#send(ask);
    });
  }
}

function toWord({ failure, isCopied, sent }: FailedRenewal<StandInRenewal>): FailureWord {
  const { outcome, refusal } = failure;
  return { number: sent.number, refusal, outcome, isCopied };
}
