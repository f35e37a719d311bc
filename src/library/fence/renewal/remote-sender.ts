/**
 * The holder's side of renewals that another thread sends (renewal-stand-in.ts). It keeps the
 * renewals by which answers are understood, and turns the thread's times into the seat's: what was
 * sent is never dated too late (law 10), and what was heard never too early.
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import { CoordinationError } from "../../client/errors.ts";
import type { Clock } from "../../client/ports.ts";
import { onAbort } from "../../client/wait.ts";
import { KNOWN_PAIRS_MAX } from "../../../common/wire/limits.ts";
import type {
  FailedRenewal,
  OnRenewed,
  RenewalLimits,
  RenewalSender,
  RenewedSession,
} from "./renewal-sender.ts";
import type { FailureWord, RenewalAsk, RenewalWord } from "./renewal-stand-in.ts";
import type { SentRenewal } from "../leases/lease-steps.ts";

/** By how much two clocks may differ over a while without one of them having stood still. */
const DISAGREEMENT_MS = 10;

export interface RemoteSenderContext extends RenewedSession {
  /** The clock that both threads have. It may stand still where the seat's goes on. */
  readonly common: Clock;
  readonly onRenewed: OnRenewed;
  readonly ask: (ask: RenewalAsk) => void;
  /** Has `hear` called with all that has come; whether there was anything. */
  readonly catchUp: () => boolean;
}

/** A renewal that was asked for, and both clocks then. */
interface Asked {
  readonly sent: SentRenewal;
  readonly commonMs: MonotonicMs;
  readonly seatMs: MonotonicMs;
}

export class RemoteSender implements RenewalSender {
  readonly #with: RemoteSenderContext;
  /** Those that may still be answered, by number. */
  readonly #asked = new Map<number, Asked>();
  readonly #waiting = new Map<number, (failed: FailedRenewal | undefined) => void>();
  #lastNumber = 0;

  constructor(context: RemoteSenderContext) {
    this.#with = context;
    onAbort(context.stopped, () => {
      for (const resolve of this.#waiting.values()) resolve(undefined);
    });
  }

  send(sent: SentRenewal, limits: RenewalLimits): Promise<FailedRenewal | undefined> {
    const number = ++this.#lastNumber;
    const commonMs = this.#with.common.nowMs();
    this.#asked.set(number, { sent, commonMs, seatMs: this.#with.clock.nowMs() });
    this.#with.ask({ number, asOf: sent.asOf, except: sent.except, limits });
    return new Promise((resolve) => {
      this.#waiting.set(number, resolve);
    });
  }

  catchUp(): boolean {
    return this.#with.catchUp();
  }

  hear(word: RenewalWord): void {
    if (word.kind === "done") {
      const failed = this.#toFailed(word.failed);
      // The last ones may yet be answered late.
      this.#forget(word.askedNumber - KNOWN_PAIRS_MAX, word.failed?.number);
      this.#waiting.get(word.askedNumber)?.(failed);
      this.#waiting.delete(word.askedNumber);
      return;
    }
    const { answer, heardMs, number, sentMs } = word;
    const asked = this.#asked.get(number);
    if (asked === undefined) return;
    this.#forget(number, undefined);
    // Since then the seat's clock has gone on by at least as much.
    const firstSentMs = (asked.sent.firstSentMs + sentMs - asked.commonMs) as MonotonicMs;
    // A spread would build the renewal's `view`.
    const copy = Object.defineProperties({}, Object.getOwnPropertyDescriptors(asked.sent));
    const sent = Object.assign(copy as SentRenewal, {
      firstSentMs,
      madeMs: asked.sent.firstSentMs,
    });
    this.#with.onRenewed(sent, answer, this.#heardAt(asked, heardMs));
  }

  /**
   * Those before it are over, but for one that waits so long for an answer that it is sent again in
   * the place of others. The directory may be away for long.
   */
  #forget(before: number, except: number | undefined): void {
    for (const number of this.#asked.keys()) {
      if (number < before && number !== except) this.#asked.delete(number);
    }
  }

  /** By the seat's clock; undefined when the machine was suspended meanwhile: nobody knows when. */
  #heardAt({ commonMs, seatMs }: Asked, heardMs: MonotonicMs): MonotonicMs | undefined {
    const { clock, common } = this.#with;
    const missedMs = clock.nowMs() - seatMs - (common.nowMs() - commonMs);
    return missedMs > DISAGREEMENT_MS ? undefined : ((seatMs + heardMs - commonMs) as MonotonicMs);
  }

  #toFailed(word: FailureWord | undefined): FailedRenewal | undefined {
    const asked = word && this.#asked.get(word.number);
    if (asked === undefined || word === undefined) return undefined;
    const { isCopied, outcome, refusal } = word;
    const rest = { attempts: [], requestId: undefined };
    const failure = new CoordinationError({ refusal, outcome, ...rest });
    return { sent: asked.sent, failure, isCopied };
  }
}
