/**
 * An operation's attempts at one node under one route (law 40, decision 0051).
 *
 * A slow handler, a frozen node and a dead connection all look the same from here. So the first
 * attempt stays open until the deadline, and the result of a slow handler always finds it waiting.
 * Repeats are sent beside it, in case its connection is dead; the node joins them to the running
 * operation. A frozen node is left when the map names another owner.
 *
 * The map says nothing about a frozen replica. So a replica answers each repeat at once, and is
 * left when it stops doing so.
 */

import { failed, type Result } from "../../../../common/base/result.ts";
import type { Signal } from "../../signals.ts";
import { onAbort } from "../../wait.ts";
import type { Knowledge } from "../knowledge.ts";
import type { Target } from "../map/targets.ts";
import type { Destination, Send } from "../types.ts";
import { ageOf } from "./age.ts";
import { Attempt, givenUp, isOfNode, NO_RECEIPT, noAnswer, STILL_RUNNING } from "./attempt.ts";

/** After this long without a response, a node counts as silent and the first repeat is sent. */
const SILENT_MS = 1_000;
const REPEAT_EVERY_MS = 3_000;
/** Repeats overlap, because the first attempt may be the one that is lost. */
const REPEAT_TIMEOUT_MS = REPEAT_EVERY_MS + SILENT_MS;
/**
 * The former owner's response may arrive after the news of its hand-over. This covers one TCP
 * retransmission. A node that was heard within SILENT_MS is not frozen, and gets up to that long.
 */
const LATE_ANSWER_MS = 250;
const LOOK_MS = 100;
/** `send` may hand an attempt's time to a plain timer, which overflows at 2^31 ms. */
const TIMEOUT_MS_MAX = 2 ** 30;

export interface ExchangePlan<Value> {
  readonly known: Knowledge;
  readonly target: Target;
  readonly to: Omit<Destination, "timeoutMs">;
  readonly send: Send<Value>;
  readonly signal: AbortSignal;
  /** The operation's deadline. */
  readonly endMs: number;
  /** If set, there is one attempt with this timeout, and no repeat. */
  readonly attemptMs: number | undefined;
  /** Whether the cache has a better route by now. */
  isSuperseded(): boolean;
  /** Whether this rejection of a repeat sends the client elsewhere. */
  isDismissal(signal: Signal): boolean;
  /** Called again and again while the node is silent. */
  onSilence(): void;
  /** Called for each attempt that fails or is given up, until the exchange has a result. */
  onFailure(signal: Signal, attempt: Attempt): void;
  /** The node has not responded. With a signal, a slow handler cannot explain that. */
  onUnheard(attempt: Attempt, signal?: Signal): void;
}

export class Exchange<Value> {
  /** Rejects with what `send` throws. */
  readonly result: Promise<Result<Value, Signal>>;
  readonly #plan: ExchangePlan<Value>;
  /** Oldest first. */
  readonly #open = new Set<Attempt>();
  readonly #first: Attempt;
  readonly #forgetAbort: () => void;
  #latest: Attempt;
  #repeatAtMs: number = Infinity;
  /** When a replica is left, unless it confirms that the read is running. Owners have no limit. */
  #confirmByMs: number = Infinity;
  /** Set once the route is known to be wrong. `signal` is the node's own word on that. */
  #leaving: { readonly sinceMs: number; readonly signal?: Signal } | undefined;
  #resolve: ((result: Result<Value, Signal>) => void) | undefined;
  #reject: ((error: unknown) => void) | undefined;
  #forgetMap: (() => void) | undefined;
  #cancelLook: (() => void) | undefined;

  constructor(plan: ExchangePlan<Value>) {
    this.#plan = plan;
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.#first = this.#latest = this.#send(plan.attemptMs ?? Infinity);
    if (plan.attemptMs === undefined) {
      if (plan.to.maxStalenessMs > 0) this.#awaitConfirmation(SILENT_MS);
      else this.#repeatAtMs = this.#first.sentMs + SILENT_MS;
    }
    this.#forgetAbort = onAbort(plan.signal, () => this.#onCancelled());
    this.#lookLater();
    if (plan.signal.aborted) this.#onCancelled();
  }

  #send(limitMs: number): Attempt {
    const { endMs, known, send, target, to } = this.#plan;
    const timeoutMs = Math.ceil(Math.min(limitMs, endMs - this.#nowMs, TIMEOUT_MS_MAX));
    const address = target.address ?? to.address;
    // An attempt that is still open may be running.
    const openMs = this.#open.size === 0 ? 0 : Math.ceil(this.#nowMs - this.#first.sentMs);
    const operationAgeMs = Math.max(ageOf(to.operationId), openMs) || undefined;
    const attempt = new Attempt({ timeoutMs, operationAgeMs, ...to, address }, known.world.clock);
    attempt.isSpare = this.#open.size > 0;
    send(attempt.to, attempt)
      .then((answer) => this.#onEnded(attempt, answer))
      .catch((error: unknown) => this.#throw(error));
    this.#open.add(attempt);
    return attempt;
  }

  #onEnded(attempt: Attempt, answer: Result<Value, Signal>): void {
    if (!this.#open.delete(attempt)) return;
    const plan = this.#plan;
    if (isOfNode(answer)) plan.target.noteAnswer(this.#nowMs);
    else this.#noteSilence(attempt);
    if (isOfNode(answer) && !attempt.isUnheard) plan.target.heardAtMs = this.#nowMs;
    else if (answer.ok || !attempt.showsUnreachable(answer.error)) plan.onUnheard(attempt);
    if (answer.ok) return this.#end(answer);
    const signal = answer.error;
    if (this.#isAtReplica && attempt !== this.#first) {
      const isRunning = signal.refusal.metadata["cause"] === STILL_RUNNING;
      return isRunning ? this.#awaitConfirmation(2 * SILENT_MS) : undefined;
    }
    if (attempt.showsUnreachable(signal)) {
      plan.target.noteGone();
      plan.onUnheard(attempt, signal);
    }
    if (this.#resolve !== undefined) plan.onFailure(signal, attempt);
    // Only the first attempt speaks for the handler. A repeat may be rejected while that runs.
    const isDecided =
      attempt === this.#first && signal.isAnswered && signal.refusal.reason !== "UNCERTAIN";
    if (isDecided || this.#isAtReplica || this.#open.size === 0) return this.#end(answer);
    // A repeat that has overtaken the first attempt may be refused, and that one still be served.
    const isAhead = signal.refusal.metadata["cause"] === NO_RECEIPT;
    if (signal.isAnswered && !isAhead && plan.isDismissal(signal)) {
      this.#leaving ??= { sinceMs: this.#nowMs, signal };
    } else if (attempt === this.#latest) {
      this.#repeatAtMs = this.#nowMs + Math.max(SILENT_MS, signal.refusal.retryAfterMs ?? 0);
    }
  }

  #lookLater(): void {
    const { timers } = this.#plan.known.world;
    let atMs = this.#leaveAtMs;
    for (const { endMs } of this.#open) atMs = Math.min(atMs, endMs);
    const delayMs = Math.max(1, Math.ceil(Math.min(LOOK_MS, atMs - this.#nowMs)));
    // After a stall of this process, the response may be waiting in its socket.
    this.#cancelLook = timers.after(delayMs, () => timers.afterReading(() => this.#look()));
  }

  #look(): void {
    const plan = this.#plan;
    const nowMs = this.#nowMs;
    for (const attempt of this.#open) {
      if (nowMs < attempt.endMs) continue;
      attempt.abandon();
      this.#onEnded(attempt, failed(givenUp(attempt)));
    }
    if (this.#open.size === 0) return;
    // A cancelled operation's signal does not abort again when the cache closes.
    if (plan.known.world.closed.aborted) return this.#end(this.#unanswered);
    if (this.#isAtReplica) return this.#lookAtReplica(nowMs);
    // Most exchanges end before their first look, and never pay for a listener.
    this.#forgetMap ??= plan.known.listen(() => this.#checkRoute());
    this.#checkRoute();
    if (nowMs >= this.#leaveAtMs) return this.#end(this.#unanswered);
    this.#lookLater();
    const unheardMs = nowMs - Math.max(this.#first.sentMs, plan.target.heardAtMs);
    if (unheardMs >= SILENT_MS) plan.onUnheard(this.#latest);
    if (this.#leaving !== undefined || nowMs - this.#progressMs < SILENT_MS) return;
    const quietSinceMs = Math.max(this.#first.sentMs, plan.target.answeredAtMs);
    const isQuiet = plan.attemptMs === undefined && nowMs - quietSinceMs >= SILENT_MS;
    if (isQuiet && !plan.target.silence) this.#noteSilence(this.#latest, quietSinceMs);
    if (nowMs >= this.#repeatAtMs) this.#repeat();
    plan.onSilence();
  }

  #awaitConfirmation(withinMs: number): void {
    this.#repeatAtMs = this.#nowMs + withinMs / 2;
    this.#confirmByMs = this.#nowMs + withinMs;
  }

  #lookAtReplica(nowMs: number): void {
    const isArriving = nowMs - this.#progressMs < SILENT_MS;
    if (!isArriving && nowMs >= this.#confirmByMs) {
      this.#noteSilence(this.#latest);
      return this.#end(this.#unanswered);
    }
    this.#lookLater();
    if (this.#resolve !== undefined && !isArriving && nowMs >= this.#repeatAtMs) this.#sendRepeat();
  }

  #checkRoute(): void {
    if (this.#plan.isSuperseded()) this.#leaving ??= { sinceMs: this.#nowMs };
  }

  #repeat(): void {
    if (this.#open.has(this.#latest)) this.#noteSilence(this.#latest);
    if (this.#resolve === undefined) return this.#close();
    this.#sendRepeat();
  }

  #sendRepeat(): void {
    this.#repeatAtMs = this.#nowMs + REPEAT_EVERY_MS;
    if (this.#plan.endMs - this.#nowMs < LOOK_MS) return;
    try {
      this.#latest = this.#send(REPEAT_TIMEOUT_MS);
    } catch (error) {
      this.#throw(error);
    }
  }

  #noteSilence({ sentMs, to }: Attempt, sinceMs = sentMs): void {
    const { known, target } = this.#plan;
    target.noteSilence(to.address, sinceMs, known.terms.leaseDurationMs / 3);
    this.#plan.onSilence();
  }

  /** Attempts stay open a little longer: callers who give up early must not hide a dead node. */
  #onCancelled(): void {
    this.#settle(this.#unanswered, ({ to }) => noAnswer(to.address));
    if (this.#plan.known.world.closed.aborted) this.#close();
  }

  #end(result: Result<Value, Signal>): void {
    this.#settle(result, givenUp);
    this.#close();
  }

  #settle(result: Result<Value, Signal>, failureOf: (open: Attempt) => Signal): void {
    if (this.#resolve === undefined) return;
    if (!result.ok) {
      for (const attempt of this.#open) this.#plan.onFailure(failureOf(attempt), attempt);
    }
    this.#resolve(result);
    this.#resolve = undefined;
  }

  #throw(error: unknown): void {
    this.#reject?.(error);
    this.#close();
  }

  #close(): void {
    this.#cancelLook?.();
    this.#forgetAbort();
    this.#forgetMap?.();
    for (const attempt of this.#open) attempt.abandon();
    this.#open.clear();
  }

  get #isAtReplica(): boolean {
    return this.#confirmByMs < Infinity;
  }

  get #leaveAtMs(): number {
    if (this.#leaving === undefined) return Infinity;
    const { sinceMs } = this.#leaving;
    const heardMs = Math.min(sinceMs, this.#plan.target.answeredAtMs);
    return Math.max(sinceMs + LATE_ANSWER_MS, Math.max(heardMs, this.#progressMs) + SILENT_MS);
  }

  get #progressMs(): number {
    return Math.max(...[...this.#open].map(({ progressMs }) => progressMs));
  }

  get #unanswered(): Result<never, Signal> {
    return failed(this.#leaving?.signal ?? noAnswer(this.#first.to.address));
  }

  get #nowMs(): number {
    return this.#plan.known.world.clock.nowMs();
  }
}
