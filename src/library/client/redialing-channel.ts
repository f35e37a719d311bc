/**
 * The channel to one address, which replaces a connection that has gone silent (decision 0076). A
 * NAT or a load balancer can forget a connection without closing it. Silence alone cannot tell that
 * from a slow server, so only a comparison replaces a connection:
 *
 *   1. Calls or watches wait, and nothing arrives: the server is asked for its status, a probe.
 *   2. The probe gets no answer either: a spare channel is dialled beside the first, and probed.
 *   3. The spare answers and the first still does not: the spare takes over. What waited ends as
 *      if the connection had been lost, and its caller tries again.
 *
 * Anything that arrives on the first connection ends the check. Checks have a budget (law 51).
 */

import { type Link, LinkedList } from "../../common/base/collections/linked-list.ts";
import { failed, type Result } from "../../common/base/result.ts";
import { type ApiServices, type CallContext, methodOf } from "../../common/wire/api-services.ts";
import type { ClusterStatus, Refusal, WatchFrame } from "../../common/wire/api.ts";
import { byMethod, METHODS, type NamedRow } from "../../common/wire/methods.ts";
import type { ChannelFactory, ServerChannel } from "./channel.ts";
import { localRefusal } from "./errors.ts";
import { LeaderSearch } from "./calls/leader-search.ts";
import type { CheckBudget } from "./calls/check-budget.ts";
import type { Clock, Timers } from "./ports.ts";
import { limited, sleep } from "./wait.ts";

/** Each of the first two steps takes two round trips, within these bounds. */
const PATIENCE_MS_MIN = 500;
const PATIENCE_MS_MAX = 1_500;
/** Watches get progress every 2 s, and the adapter gives a new connection as long to be ready. */
const QUIET_MS = 2_500;
/** A probe may take half as long as the silence has lasted, so dials become rare. */
const PROBE_MS_MIN = 2_500;
const PROBE_MS_MAX = 8_000;
/** For so long after a replacement, patience is at its maximum. */
const SETTLING_MS = 10_000;
/** A timer that is later than this shows that this process was paused. */
const PAUSE_MS = 100;
const REDIALLED = "redialled";

type Outcome = Result<unknown, Refusal>;

/** A call, or the reader of a stream. It has a link while it waits for the current channel. */
class Waiter {
  link: Link | undefined;
  /** Ends the wait as if the connection had been lost. */
  end: (() => void) | undefined;
  /** The server has announced that the next frame takes long, so silence starts no check. */
  expectsPause = false;
}

export interface RedialingOptions {
  readonly channels: ChannelFactory;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly budget: CheckBudget;
  readonly onRenewed: (tookMs: number) => void;
  readonly onReplaced: () => void;
}

/** Whether a call or a watch has ended only because its server has a new connection now. */
export function isRedialled(refusal: Refusal): boolean {
  return refusal.metadata["cause"] === REDIALLED;
}

export class RedialingChannel implements ServerChannel {
  readonly address: string;
  readonly services: ApiServices;
  readonly #with: RedialingOptions;
  readonly #leaderSearch: LeaderSearch;
  readonly #waiting = new LinkedList<Waiter>();
  /** The readers that expect a pause. */
  readonly #pausing = new LinkedList<Waiter>();
  #current: ServerChannel;
  #spare: ServerChannel | undefined;
  #wasHeard = false;
  /** When the first request was sent since anything arrived. */
  #askedAtMs = Infinity;
  #quietSinceMs = 0;
  #replacedAtMs = -Infinity;
  #roundTripMs = 0;
  #lookAtMs = Infinity;
  #cancelLook: (() => void) | undefined;
  #check: AbortController | undefined;
  /** A check has dialled a spare since anything arrived. */
  #hasDialled = false;
  #isClosed = false;
  #renewalCount = 0;

  constructor(address: string, options: RedialingOptions) {
    this.address = address;
    this.#with = options;
    this.#current = options.channels(address);
    this.#leaderSearch = new LeaderSearch({
      clock: options.clock,
      timers: options.timers,
      current: () => this.#current,
      dial: () => options.channels(address),
      replace: (spare) => this.#replace(spare),
      isRenewing: () => this.isRenewing,
    });
    this.services = byMethod<ApiServices>((named) =>
      named.row.kind === "unary"
        ? (request: unknown, context: CallContext) => this.#call(named, request, context)
        : (request: unknown, context: CallContext) => this.#stream(named, request, context),
    );
  }

  /** Whether a renewal is waiting for its answer. */
  get isRenewing(): boolean {
    return this.#renewalCount > 0;
  }

  /** Whether a request has been waiting for a while, or has run out of time, and nothing came. */
  get isSilent(): boolean {
    return this.#nowMs - this.#askedAtMs >= PATIENCE_MS_MIN;
  }

  /** Another connection was forgotten, so this one may be too: skips the waits before the dial. */
  suspect(): void {
    if (this.#wasHeard && this.#nowMs - this.#replacedAtMs >= SETTLING_MS) this.#startCheck(0);
  }

  /** See {@link ServerChannel.standBy}. */
  standBy(): boolean {
    return this.#current.standBy?.() ?? false;
  }

  /** A call has failed, and the address may be a load balancer's, with better servers behind it. */
  seekLeader(after?: "late"): void {
    this.#leaderSearch.begin(after);
  }

  /** A status read that leaves nothing behind to keep the process alive, so it dials no spare. */
  async pollStatus(timeoutMs: number): Promise<Result<ClusterStatus, Refusal>> {
    if ((await this.#current.isListening?.()) === false || this.#isClosed)
      return failed(localRefusal("TRANSIENT", `${this.address} takes no connection`));
    return await this.#current.services.cluster.getStatus({}, { timeoutMs });
  }

  close(): void {
    this.#isClosed = true;
    this.#leaderSearch.close();
    this.#endCheck();
    this.#planLook();
    this.#current.close();
  }

  #call(named: NamedRow, request: unknown, context: CallContext): Promise<Outcome> {
    const [channel, sentMs] = [this.#current, this.#nowMs];
    // A channel that was written for an earlier release lacks the newer methods.
    if (!(named.method in channel.services[named.service])) {
      const text = `the channel to ${this.address} has no method ${named.method}; add it`;
      return Promise.resolve(failed(localRefusal("INVALID", text)));
    }
    const answer = methodOf(channel.services, named)(request, context);
    this.#askedAtMs = Math.min(this.#askedAtMs, sentMs);
    if (named.row.path === METHODS.ownership.renew.path) this.#noteRenewal(answer, context);
    return this.#wait(
      new Waiter(),
      answer,
      () => this.#lost(named.row.mutates ? "UNCERTAIN" : "TRANSIENT"),
      (outcome) => {
        const elapsedMs = this.#nowMs - sentMs;
        if (outcome.ok) this.#roundTripMs = Math.min(this.#roundTripMs, elapsedMs);
        return !isSilence(outcome, elapsedMs, context);
      },
    );
  }

  #noteRenewal(answer: Promise<Outcome>, { timeoutMs }: CallContext): void {
    const sentMs = this.#nowMs;
    this.#with.budget.noteLease(timeoutMs);
    this.#renewalCount++;
    const end = (isRenewed: boolean): void => {
      this.#renewalCount--;
      if (isRenewed && !this.#isClosed) this.#with.onRenewed(this.#nowMs - sentMs);
    };
    answer.then(
      ({ ok }) => end(ok),
      () => end(false),
    );
  }

  #stream(named: NamedRow, request: unknown, context: CallContext): AsyncIterable<Outcome> {
    const channel = this.#current;
    const frames = methodOf(channel.services, named)(request, context) as unknown;
    const lost = (): IteratorResult<Outcome> => ({ done: false, value: this.#lost("TRANSIENT") });
    return {
      [Symbol.asyncIterator]: () => {
        const inner = (frames as AsyncIterable<Outcome>)[Symbol.asyncIterator]();
        this.#askedAtMs = Math.min(this.#askedAtMs, this.#nowMs);
        const reader = new Waiter();
        const isHeard = (next: IteratorResult<Outcome>): boolean => {
          if (next.done === true) return false;
          const frame = next.value.ok ? (next.value.value as Partial<WatchFrame>) : undefined;
          reader.expectsPause = frame?.nextFrameMs !== undefined;
          return true;
        };
        return {
          next: () =>
            channel === this.#current
              ? this.#wait(reader, inner.next(), lost, isHeard)
              : Promise.resolve(lost()),
          return: async () => {
            if (leave(reader) && this.#waiting.isEmpty) this.#endCheck();
            this.#planLook();
            return (await inner.return?.()) ?? { done: true, value: undefined };
          },
        };
      },
    };
  }

  #wait<T>(
    waiter: Waiter,
    arrival: Promise<T>,
    lost: () => T,
    isHeard: (value: T) => boolean,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#waiting.isEmpty) this.#quietSinceMs = this.#nowMs;
      waiter.link ??= (waiter.expectsPause ? this.#pausing : this.#waiting).push(waiter);
      waiter.end = () => resolve(lost());
      this.#planLook();
      arrival.then(
        (value) => {
          if (leave(waiter) && isHeard(value)) this.#noteHeard();
          this.#planLook();
          resolve(value);
        },
        (error: Error) => {
          leave(waiter);
          this.#planLook();
          reject(error);
        },
      );
    });
  }

  #noteHeard(): void {
    // A check that was needless shows how long this server may take.
    const silentMs = this.#nowMs - this.#askedAtMs;
    if (this.#check !== undefined) this.#roundTripMs = Math.max(this.#roundTripMs, silentMs);
    this.#wasHeard = true;
    this.#askedAtMs = Infinity;
    this.#quietSinceMs = this.#nowMs;
    this.#with.budget.noteHeard();
    if (this.#hasDialled) this.#with.budget.noteNeedlessDial();
    this.#hasDialled = false;
    this.#endCheck();
  }

  /** One timer serves all calls, and none is left while nothing waits. */
  #planLook(): void {
    const dueMs = this.#dueMs;
    if (dueMs < Infinity && dueMs >= this.#lookAtMs) return;
    this.#cancelLook?.();
    this.#cancelLook = undefined;
    this.#lookAtMs = dueMs;
    if (dueMs === Infinity) return;
    const { timers } = this.#with;
    this.#cancelLook = timers.after(Math.max(1, Math.ceil(dueMs - this.#nowMs)), () =>
      timers.afterReading(() => {
        if (this.#lookAtMs === dueMs) this.#lookAtMs = Infinity;
        if (this.#nowMs >= this.#dueMs) this.#startCheck(this.#patienceMs);
        else this.#planLook();
      }),
    );
  }

  #startCheck(patienceMs: number): void {
    if (this.#check !== undefined || this.#isClosed) return;
    const check = (this.#check = new AbortController());
    this.#with.budget.spend();
    void this.#compare(patienceMs, check.signal).then(() => {
      if (this.#check === check) this.#endCheck();
      this.#planLook();
    });
  }

  #endCheck(): void {
    this.#check?.abort();
    this.#spare?.close();
    this.#check = this.#spare = undefined;
  }

  async #compare(patienceMs: number, ended: AbortSignal): Promise<void> {
    const [channel, startMs] = [this.#current, this.#nowMs];
    const silentMs = startMs - Math.min(this.#askedAtMs, startMs);
    const limitMs = Math.min(Math.max(PROBE_MS_MIN, Math.ceil(silentMs / 2)), PROBE_MS_MAX);
    const { bytesRead } = channel;
    const isAlive = (): boolean => {
      // The probe's answer may be behind a large one that is still arriving.
      if (!ended.aborted && channel.bytesRead !== bytesRead) this.#noteHeard();
      return ended.aborted;
    };
    void this.#probe(channel, patienceMs + limitMs, ended).then((outcome) => {
      if (outcome === undefined || ended.aborted) return;
      if (!this.#hasDialled) this.#with.budget.refund();
      this.#noteHeard();
      this.#planLook();
    });
    await this.#listen(patienceMs, ended);
    if (isAlive()) return;
    const spare = (this.#spare = this.#with.channels(this.address));
    const endMs = this.#nowMs + limitMs;
    this.#hasDialled = true;
    const outcome = await this.#probe(spare, limitMs, ended);
    const isAnswered = outcome !== undefined && (outcome.ok || isOfServer(outcome.error));
    // A server that resumes after a pause answers on both connections, in either order.
    await this.#listen(isAnswered ? this.#patienceMs / 2 : endMs - this.#nowMs, ended);
    if (!isAlive() && isAnswered) this.#replace(spare);
  }

  /** Undefined: the channel stayed silent. */
  async #probe(
    { services }: ServerChannel,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<Outcome | undefined> {
    const [context, sentMs] = [{ timeoutMs, signal }, this.#nowMs];
    const answer = services.cluster.getStatus({}, context);
    const ended = await limited(answer, this.#with.timers, timeoutMs, signal);
    if (ended.kind !== "answered") return undefined;
    return isSilence(ended.value, this.#nowMs - sentMs, context) ? undefined : ended.value;
  }

  /** Waits once more if this process was paused, because its request may have left only then. */
  async #listen(forMs: number, ended: AbortSignal): Promise<void> {
    const { timers } = this.#with;
    if (forMs <= 0) return;
    const dueMs = this.#nowMs + forMs;
    await sleep(timers, forMs, ended);
    if (this.#nowMs - dueMs > PAUSE_MS) await sleep(timers, forMs, ended);
    if (!ended.aborted) await new Promise<void>((resolve) => timers.afterReading(resolve));
  }

  #replace(spare: ServerChannel): void {
    const silent = this.#current;
    const waiting = [...this.#waiting.toArray(), ...this.#pausing.toArray()];
    this.#current = spare;
    if (this.#spare === spare) this.#spare = undefined;
    this.#replacedAtMs = this.#nowMs;
    waiting.forEach(leave);
    if (this.#check !== undefined) this.#with.budget.refund();
    this.#hasDialled = false;
    this.#endCheck();
    this.#noteHeard();
    for (const { end } of waiting) end?.();
    silent.close();
    this.#with.onReplaced();
  }

  #lost(reason: "TRANSIENT" | "UNCERTAIN"): Outcome {
    const { address } = this;
    const text = `${address}: the connection led to no working server, and was replaced; try again`;
    return failed(localRefusal(reason, text, { metadata: { address, cause: REDIALLED } }));
  }

  /** When the next check begins, unless something arrives. */
  get #dueMs(): number {
    if (this.#waiting.isEmpty || this.#check !== undefined || this.#isClosed) return Infinity;
    const { budget } = this.#with;
    const ownMs = Math.max(this.#wasHeard ? this.#patienceMs : QUIET_MS, budget.patienceMs);
    const dueMs = Math.min(this.#askedAtMs + ownMs, this.#quietSinceMs + Math.max(ownMs, QUIET_MS));
    const sinceMs = this.#askedAtMs < Infinity ? this.#askedAtMs : this.#quietSinceMs;
    return Math.max(dueMs, budget.nextAtMs(sinceMs));
  }

  get #patienceMs(): number {
    if (this.#quietSinceMs - this.#replacedAtMs < SETTLING_MS) return PATIENCE_MS_MAX;
    return Math.min(Math.max(PATIENCE_MS_MIN, 2 * this.#roundTripMs), PATIENCE_MS_MAX);
  }

  get #nowMs(): number {
    return this.#with.clock.nowMs();
  }
}

/** False: it was not waiting. */
function leave(waiter: Waiter): boolean {
  const { link } = waiter;
  link?.remove();
  waiter.link = undefined;
  return link !== undefined;
}

/** An adapter makes the other two reasons by itself, when it gets no answer. */
function isOfServer({ reason }: Refusal): boolean {
  return reason !== "TRANSIENT" && reason !== "UNCERTAIN";
}

/** An early failure is no silence: the server sent it, or the adapter knows to connect again. */
function isSilence(outcome: Outcome, elapsedMs: number, context: CallContext): boolean {
  if (outcome.ok || isOfServer(outcome.error)) return false;
  const isAbandoned = context.isAbandoned?.() ?? context.signal?.aborted === true;
  return isAbandoned || elapsedMs >= 0.9 * context.timeoutMs - 1;
}
