/**
 * The attempts of one call, by the rules in call.ts.
 *
 * A call is hedged once: when a server has answered no call for a while, its attempt stays open
 * and the next attempts begin. A server that answers other calls is only busy, and is waited for.
 * Calls that leases depend on are hedged at every server (lease-call.ts).
 *
 * The deadline and a given `attemptMs` run by the clock. The waits that the library chooses follow
 * measured answers, and leave out this process's pauses.
 */

import { defined } from "../../../common/base/assert.ts";
import { failed } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { CallScope } from "../../../common/wire/call-scope.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import {
  cancelled,
  deadlineEnded,
  type Ending,
  type History,
  newHistory,
  noteRefusal,
  refused,
} from "./call-errors.ts";
import type { CallDependencies, CallOptions, CallSpec } from "./call.ts";
import { DELAYS, Retry } from "../retry.ts";
import { onAbort } from "../wait.ts";
import { type AnswerTimes, ATTEMPT_MS, type CallKind, HEDGE_MS } from "./answer-times.ts";
import { type Headed, isFinal, judged, noAnswer, Sent } from "./attempt.ts";
import { LEASE_CALL, type LeaseCall, type LeaseCallOptions } from "./lease-call.ts";
import { afterListening, LOOK_MS, OwnTime } from "./own-time.ts";

/**
 * Channels end calls by themselves, and know then whether anything was sent; one that is so late is
 * broken, and its call counts as unanswered.
 */
const OVERDUE_MS = 100;
/** Less time than this is not worth another attempt. */
const ATTEMPT_MS_MIN = 5;
/** What is due this soon is due: sums of times have rounding errors. */
const NOW_MS = 0.01;

export class RunningCall<Answer extends Headed> {
  readonly #with: CallDependencies;
  readonly #times: AnswerTimes;
  readonly #spec: CallSpec<Answer>;
  readonly #options: CallOptions;
  readonly #lease: LeaseCall | undefined;
  readonly #kind: CallKind;
  readonly #history: History;
  readonly #time: OwnTime;
  readonly #deadlineAtMs: number;
  /** Until then, an open attempt is waited for. It is never before the deadline. */
  readonly #usefulUntilMs: number;
  readonly #retry: Retry;
  readonly #triedInRound = new Set<string>();
  /** Oldest first. */
  readonly #open: Sent<Answer>[] = [];
  /** The open attempt that the next one waits for. The other open ones have been hedged. */
  #front: Sent<Answer> | undefined;
  /** By the clock: when the next attempt may begin. */
  #nextAtMs = -Infinity;
  /** Infinity once the call has had its hedge, or if it may have none. */
  #hedgeMs: number;
  /** By own time. */
  #hedgeAtMs = Infinity;
  #hedgesIfBusy: boolean;
  #isFirstRound = true;
  #timeouts = 0;
  /** Asked again by "afterBackoff". */
  #stayAt: string | undefined;
  /** Once it is known, no further attempt begins. */
  #ending: Ending | undefined;
  #rouse: (() => void) | undefined;
  #bug: { readonly error: unknown } | undefined;

  constructor(
    dependencies: CallDependencies,
    times: AnswerTimes,
    spec: CallSpec<Answer>,
    options: CallOptions & LeaseCallOptions,
  ) {
    const { attemptMs, deadlineMs = dependencies.defaultDeadlineMs, hedgeMs } = options;
    this.#with = dependencies;
    this.#times = times;
    this.#spec = spec;
    this.#options = options;
    const lease = (this.#lease = spec.mayHedge ? options[LEASE_CALL] : undefined);
    const kind = (this.#kind = lease ? "lease" : spec.effect);
    this.#history = spec.history ?? newHistory(spec, deadlineMs);
    this.#time = new OwnTime(dependencies.clock);
    const startMs = dependencies.clock.nowMs();
    this.#deadlineAtMs = startMs + deadlineMs;
    this.#usefulUntilMs = startMs + Math.max(deadlineMs, lease?.usefulMs ?? 0);
    this.#retry = new Retry(DELAYS.directory, dependencies);
    const isMeasured = spec.mayHedge && hedgeMs === undefined && attemptMs === undefined;
    const compareMs = isMeasured ? times.takeComparison(kind) : undefined;
    const leastMs = Math.min(HEDGE_MS, lease?.hedgeMs ?? HEDGE_MS);
    // Many clients with one call each must not double the load of a cluster that is slow for all.
    const patientMs = Math.max(leastMs, (lease ? 1.5 : 2) * times.usualMs(kind));
    const measuredMs = compareMs === undefined ? patientMs : Math.min(leastMs, compareMs);
    const givenMs = spec.mayHedge && hedgeMs !== undefined && hedgeMs > 0 ? hedgeMs : Infinity;
    const askedMs = Math.min(dependencies.servers.patience.ms, (2 * deadlineMs) / 3);
    const chosenMs = lease ? Math.min(measuredMs, deadlineMs) : Math.max(measuredMs, askedMs);
    this.#hedgeMs = isMeasured ? chosenMs : givenMs;
    this.#hedgesIfBusy = compareMs !== undefined || lease !== undefined;
  }

  /** Takes the first good answer of any attempt, or throws a CoordinationError. */
  async run(): Promise<Answer> {
    // Joining the two signals into one would cost more than the rest of a call.
    const [{ closed }, { signal }] = [this.#with, this.#options];
    const isAborted = (): boolean => closed.aborted || signal?.aborted === true;
    const rouse = (): void => this.#rouse?.();
    const forgets = [onAbort(closed, rouse), signal && onAbort(signal, rouse)];
    try {
      for (;;) {
        if (this.#bug !== undefined) throw this.#bug.error;
        const answer = this.#takeAnswers();
        if (answer !== undefined) return answer;
        const waitMs = isAborted() ? undefined : this.#act();
        if (waitMs === undefined) throw this.#fail(isAborted());
        if (!isAborted()) await this.#pause(waitMs);
      }
    } finally {
      for (const forget of forgets) forget?.();
      for (const { context } of this.#open) context.cancel();
    }
  }

  get #endMs(): number {
    return this.#open.length > 0 ? this.#usefulUntilMs : this.#deadlineAtMs;
  }

  #pause(waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel =
        this.#open.length === 0
          ? this.#with.timers.after(waitMs, resolve)
          : afterListening(this.#with, Math.min(waitMs, LOOK_MS), resolve);
      this.#rouse = () => {
        cancel();
        resolve();
      };
    });
  }

  /** Concludes the attempts that have been answered or are overdue. */
  #takeAnswers(): Answer | undefined {
    for (;;) {
      const sent =
        this.#open.find(({ result }) => result !== undefined) ??
        this.#open.find((one) => this.#leftMs(one) <= NOW_MS);
      if (sent === undefined) return undefined;
      this.#open.splice(this.#open.indexOf(sent), 1);
      if (sent.result === undefined) sent.context.cancel();
      const given = sent.result ?? failed(noAnswer(sent, "timedOut"));
      const result = judged(this.#with, this.#spec, sent, given);
      if (result.ok) {
        this.#measure(sent);
        return result.value;
      }
      // What answers for another cluster or an older generation has done there what it was asked.
      this.#record(sent, result.error, given.ok);
      this.#follow(sent, result.error);
    }
  }

  /** Begins an attempt if one is due. Answers how long to wait; undefined: the call has failed. */
  #act(): number | undefined {
    const nowMs = this.#with.clock.nowMs();
    const restMs = this.#endMs - nowMs;
    // Negated, so that a deadline of NaN ends the call too.
    if (!(restMs >= ATTEMPT_MS_MIN)) this.#ending ??= deadlineEnded;
    const isOpenEnded = this.#lease?.usefulMs !== undefined;
    let waitMs = isOpenEnded ? restMs : Infinity;
    if (this.#ending === undefined) {
      if (this.#front !== undefined) this.#hedgeIfDue(this.#front);
      if (this.#front === undefined && this.#nextAtMs - nowMs <= NOW_MS) this.#send(nowMs);
      const nextMs = this.#front ? this.#hedgeAtMs - this.#time.read() : this.#nextAtMs - nowMs;
      waitMs = Math.min(waitMs, nextMs);
    } else {
      // A mutation fails only when all attempts have ended: one may be refused because another was
      // applied.
      const isSettled =
        this.#ending !== deadlineEnded && (this.#spec.effect === "read" || isOpenEnded);
      if (this.#open.length === 0 || isSettled || waitMs <= NOW_MS) return undefined;
    }
    for (const sent of this.#open) waitMs = Math.min(waitMs, this.#leftMs(sent));
    return Math.max(0, waitMs);
  }

  /** Until an attempt counts as unanswered. */
  #leftMs({ limitMs, sentMs, sentOwnMs }: Sent<Answer>): number {
    const nowMs = this.#with.clock.nowMs();
    const byClockMs = limitMs + OVERDUE_MS - (nowMs - sentMs);
    if ((this.#options.attemptMs ?? this.#lease?.usefulMs) !== undefined) return byClockMs;
    const isRefused = this.#lease && this.#ending !== undefined && this.#ending !== deadlineEnded;
    const ownLimitMs = isRefused ? Math.min(limitMs, ATTEMPT_MS) : limitMs;
    const byOwnMs = ownLimitMs + OVERDUE_MS - (this.#time.read() - sentOwnMs);
    return Math.min(byOwnMs, this.#endMs + OVERDUE_MS - nowMs);
  }

  #send(sentMs: number): void {
    const { seen, servers } = this.#with;
    const address = this.#stayAt ?? this.#nextServer();
    this.#stayAt = undefined;
    const limitMs = this.#limitMs(sentMs);
    const [floors, sentOwnMs] = [seen.floors(), this.#time.read()];
    const context = new CallScope(Math.max(1, Math.floor(limitMs)));
    const answer = this.#spec.send(servers.channel(address).services, context);
    const sent = new Sent({ address, sentMs, sentOwnMs, limitMs, floors, context, answer });
    this.#open.push(sent);
    this.#front = sent;
    this.#planHedge(sent);
    answer.then(
      (answered) => {
        sent.result = answered;
        this.#rouse?.();
      },
      (error: unknown) => {
        this.#bug = { error };
        this.#rouse?.();
      },
    );
  }

  #limitMs(nowMs: number): number {
    const restMs = this.#usefulUntilMs - nowMs;
    if (this.#lease !== undefined) return restMs;
    const crowdMs = Math.min(3 * this.#with.servers.patience.ms, restMs / 2);
    const measuredMs = Math.max(this.#times.attemptMs(this.#kind), crowdMs);
    return Math.min(restMs, this.#options.attemptMs ?? measuredMs);
  }

  #nextServer(): string {
    const { servers } = this.#with;
    const { group, mayLag } = this.#spec;
    const tried = this.#triedInRound;
    const next =
      servers.pick({ group, mayLag, exclude: this.#times.withShunned(tried) }) ??
      servers.pick({ group, mayLag, exclude: tried }) ??
      servers.pick({ group, mayLag, exclude: new Set() });
    const address = defined(next, "a client has at least one server");
    tried.add(address);
    return address;
  }

  #planHedge({ limitMs, sentOwnMs }: Sent<Answer>): void {
    const atMs = this.#time.read() + this.#hedgeMs;
    this.#hedgeAtMs = atMs < sentOwnMs + limitMs ? atMs : Infinity;
  }

  #hedgeIfDue(front: Sent<Answer>): void {
    if (this.#hedgeAtMs - this.#time.read() > NOW_MS) return;
    const { servers } = this.#with;
    const isSilent = this.#hedgesIfBusy || servers.isSilent(front.address, this.#hedgeMs);
    if (this.#lease !== undefined && this.#isRoundOver()) this.#beginRound();
    if (!isSilent || this.#isRoundOver()) return this.#planHedge(front);
    this.#front = undefined;
    if (this.#lease !== undefined) return servers.noteLate(front.address);
    this.#hedgeMs = Infinity;
    servers.noteFailure(front.address, noAnswer(front, "timedOut"));
  }

  #isRoundOver(): boolean {
    return this.#with.servers.addresses.every((address) => this.#triedInRound.has(address));
  }

  #beginRound(): void {
    this.#triedInRound.clear();
    this.#isFirstRound = false;
    for (const { address } of this.#open) this.#triedInRound.add(address);
  }

  /** Notes the time of a good answer, and the servers that have needed much longer. */
  #measure({ address, sentMs, sentOwnMs }: Sent<Answer>): void {
    const nowOwnMs = this.#time.read();
    const ownMs = nowOwnMs - sentOwnMs;
    const elapsedMs = this.#with.clock.nowMs() - sentMs;
    this.#times.noteAnswer(this.#kind, address, { ownMs, elapsedMs });
    if (this.#spec.history) this.#history.answered = { address, elapsedMs };
    for (const other of this.#open) {
      // An item that this answer rejects may still be applied by the other attempt.
      if (this.#spec.history) this.#record(other, noAnswer(other, "left"));
      const isOutrun = other.address !== address && nowOwnMs - other.sentOwnMs > 2 * ownMs;
      if (isOutrun) this.#times.noteOutrun(other.address);
    }
  }

  #record({ address, sentMs }: Sent<Answer>, refusal: Refusal, wasAnswered = false): void {
    const { clock, servers } = this.#with;
    const { reason, message } = refusal;
    if (reason === "OVERLOADED" || isFinal(refusal)) servers.noteHeard(address);
    this.#history.attempts.push({ address, reason, message, elapsedMs: clock.nowMs() - sentMs });
    noteRefusal(this.#history, refusal);
    const mayBeApplied = wasAnswered || reasonRow(reason).outcome === "unknown";
    if (this.#spec.effect === "mutation" && mayBeApplied) this.#history.mayBeApplied = true;
  }

  /** Does as the refusal prescribes. Of a hedged attempt, only a final one matters. */
  #follow(sent: Sent<Answer>, refusal: Refusal): void {
    const { servers } = this.#with;
    const isFront = sent === this.#front;
    if (isFront) this.#front = undefined;
    if (isFinal(refusal)) {
      const isRefused = this.#ending !== undefined && this.#ending !== deadlineEnded;
      if (!isFront || !isRefused) this.#ending = refused(refusal);
      return;
    }
    this.#judgeLimit(sent);
    if (!isFront) return;
    if (reasonRow(refusal.reason).retry === "afterBackoff") {
      if (isFullForLong(this.#history)) servers.noteFailure(sent.address, refusal);
      else this.#stayAt = sent.address;
      return this.#backOff(refusal);
    }
    servers.noteFailure(sent.address, refusal);
    if (this.#isRoundOver()) {
      this.#beginRound();
      if (this.#open.length === 0) servers.noteNoneAnswers();
    }
    if (!this.#isFirstRound) this.#backOff(refusal);
  }

  /** An attempt may have run out of time because all servers are slow, or this process is. */
  #judgeLimit({ limitMs, sentMs, sentOwnMs }: Sent<Answer>): void {
    const { clock, servers } = this.#with;
    // A server gives up a little before its caller does.
    if (limitMs < ATTEMPT_MS || clock.nowMs() - sentMs < 0.8 * limitMs) return;
    const wasPaused = this.#time.read() - sentOwnMs < limitMs / 2;
    if (wasPaused || ++this.#timeouts >= Math.min(2, servers.count)) this.#times.noteTooShort();
  }

  #backOff({ retryAfterMs: statedMs = 0 }: Refusal): void {
    const nowMs = this.#with.clock.nowMs();
    const restMs = this.#endMs - nowMs;
    const isSameServer = this.#stayAt !== undefined;
    if (restMs < ATTEMPT_MS_MIN || (isSameServer && statedMs >= restMs)) {
      this.#ending ??= deadlineEnded;
      return;
    }
    const atLeastMs = isSameServer ? statedMs : Math.min(statedMs, restMs / 2);
    const waitMs = this.#retry.nextMs(atLeastMs);
    this.#nextAtMs = nowMs + Math.min(waitMs, Math.max(atLeastMs, restMs / 2));
  }

  #fail(isAborted: boolean): Error {
    for (const sent of this.#open) this.#record(sent, noAnswer(sent, "left"));
    if (this.#lease !== undefined && this.#ending === deadlineEnded && !isAborted) {
      const { servers } = this.#with;
      for (const sent of this.#open) servers.noteFailure(sent.address, noAnswer(sent, "left"));
      servers.noteNoneAnswers();
    }
    return (isAborted ? cancelled : (this.#ending ?? deadlineEnded))(this.#history);
  }
}

/** It said so again after the delay that it had asked for: another server may have room. */
function isFullForLong({ attempts }: History): boolean {
  const [before, last] = attempts.slice(-2);
  const isSame = last !== undefined && last.address === before?.address;
  return isSame && last.reason === "OVERLOADED" && before?.reason === "OVERLOADED";
}
