/**
 * Overload protection for a storage node (law 36). Every request passes through `run`, which:
 *
 *   - starts handlers in time slices, so that a burst cannot hold the event loop and cost a lease;
 *   - drops a waiting request whose caller has given up, or soon will;
 *   - refuses new requests while older ones have been waiting for long;
 *   - refuses new requests beyond a limit that shrinks while handlers hold up the event loop;
 *   - refuses new requests for a key that would leave other keys no room;
 *   - spreads the retries of those that it refuses, because refusing takes processor time too.
 *
 * How long a handler takes plays no part: one that waits for a database costs nothing (law 40).
 */

import { failed, type Result } from "../../../common/base/result.ts";
import { TurnClock } from "../../../common/base/time/turn-clock.ts";
import { type OptionCheck, optionCheck } from "../../../common/base/text/unknown-options.ts";
import { localRefusal } from "../../client/errors.ts";
import type { Clock, Timers } from "../../client/ports.ts";
import type { Refusal } from "../../../common/wire/api.ts";

const PLACES_PER_FREE_PLACE = 7;
/** Places are kept free for this long after the last request for another key. */
export const OTHER_KEYS_MS = 60_000;

const warnOfUnknown: OptionCheck = optionCheck<RequestQueueOptions>("RequestQueue", {
  clock: true,
  timers: true,
  maxInFlight: true,
});

export const IN_FLIGHT_MAX = 1_024;
/** With so few requests in flight, refusing others would not shorten a turn of the event loop. */
const IN_FLIGHT_MIN = 16;
/** In a longer turn, handlers use the processor after their start, where slices cannot help. */
const TURN_MS_MAX = 250;
/** A turn has stalled if no request has ended in it for this long. */
const STALL_MS = TURN_MS_MAX / 2;
/** Stalls that are further apart are taken for a flush, a garbage collection or a busy host. */
const STALLS_APART_MS = 5_000;
const LIMIT_DOUBLES_MS = 1_000;
/** Half of the time after which a client repeats a request. */
const WAIT_MS_MAX = 500;
/** No proxy repeats a request that waits, and by default it gives up after 20 s. */
const RELAY_WAIT_MS_MAX = 5_000;
/** So many attempts of one operation count as one request. A node lets 8 wait for a handler. */
const ATTEMPTS_MAX = 9;
const SLICE_MS = 50;
const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 5_000;
/** Refused callers come back at 2,000 a second, a small part of what a process can refuse. */
const RETRY_SPACING_MS = 0.5;

export interface RequestQueueOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Requests that wait or run. Default: 1,024. */
  readonly maxInFlight?: number | undefined;
}

/** What is known about how long the caller of a request waits. */
export interface Patience {
  /** From now, in ms. Without it, the request is never too late. */
  readonly timeoutMs?: number | undefined;
  /** Whether the caller has cancelled or disconnected. */
  readonly isAbandoned?: (() => boolean) | undefined;
}

interface Place {
  readonly key: string | undefined;
  attempts: number;
}

/** One for each process that serves requests. The wrappers of `cadastre.join` have their own. */
export class RequestQueue {
  /** Requests in flight that only wait for news, and count toward no limit. */
  protected idleCount = 0;
  /**
   * The handlers run in another process. A refusal then costs nearly as much as passing the request
   * on, so a slow process that refused early would spend all its time on the repeats.
   */
  protected isRelay = false;
  protected readonly keyShares: KeyShares = new KeyShares();
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #turn: TurnClock;
  readonly #maxInFlight: number;
  /** The limit that the last long turn has set. It rises again with time. */
  #lowered = { limit: Infinity, atMs: 0, turnMs: 0 };
  #stall = { endMs: -Infinity, excusedMs: 0 };
  #lastEndMs = -Infinity;
  #inFlight = 0;
  /** Oldest first. */
  readonly #waiting = new Set<{ readonly sinceMs: number }>();
  /** The places in flight that repeats can share, by operation. */
  #places = new Map<string | undefined, Place>();
  /** When the caller that was refused last will come back, less the shortest delay. */
  #lastRetryAtMs = -Infinity;

  constructor(options: RequestQueueOptions) {
    warnOfUnknown(options);
    this.#clock = options.clock;
    this.#timers = options.timers;
    this.#turn = new TurnClock(options);
    this.#maxInFlight = options.maxInFlight ?? IN_FLIGHT_MAX;
  }

  /**
   * Answers what `request` does, or OVERLOADED without having started it. Give the `operation` id
   * if a repeat only waits for the first attempt: the attempts then count as one request. Give the
   * `key` so that the requests for one key cannot keep all others out.
   */
  async run<Value>(
    request: () => Promise<Result<Value, Refusal>>,
    patience: Patience = {},
    operation?: string,
    key?: string,
  ): Promise<Result<Value, Refusal>> {
    const { timeoutMs = Infinity, isAbandoned } = patience;
    const arrivedMs = this.#clock.nowMs();
    const ahead = this.#busyCount;
    let place = this.#places.get(operation);
    if (place === undefined || place.attempts >= ATTEMPTS_MAX) {
      const overload = this.#overload(arrivedMs, key);
      if (overload !== undefined) return this.#refuse(overload);
      const isFirst = operation !== undefined && place === undefined;
      place = { key, attempts: 0 };
      this.#inFlight++;
      if (key !== undefined) this.keyShares.add(key, 1);
      if (isFirst) this.#places.set(operation, place);
    }
    place.attempts++;
    const waitedMs = (): number => this.#clock.nowMs() - arrivedMs;
    const isWanted = (): boolean => waitedMs() < timeoutMs / 2 && isAbandoned?.() !== true;
    try {
      const mustWait = this.#turn.elapsedMs() > SLICE_MS || this.#waiting.size > 0;
      if (mustWait) await this.#nextSlice(isWanted);
      if (isAbandoned?.() === true) return this.#refuse("the caller has left", { cause: "left" });
      if (!isWanted()) return this.#refuse("the request has waited too long here; back off");
      return await request();
    } finally {
      if (--place.attempts === 0) {
        this.#inFlight--;
        if (place.key !== undefined) this.keyShares.add(place.key, -1);
        if (this.#places.get(operation) === place) {
          // V8 would keep replacing the table of an old Map in the old generation.
          if (this.#places.size === 1) this.#places = new Map();
          else this.#places.delete(operation);
        }
      }
      this.#adapt(Math.max(ahead, this.#busyCount));
    }
  }

  get #busyCount(): number {
    return this.#inFlight - this.idleCount;
  }

  #overload(nowMs: number, key: string | undefined): string | undefined {
    const { atMs, limit, turnMs } = this.#lowered;
    const risen = limit * 2 ** (Math.max(0, nowMs - atMs) / LIMIT_DOUBLES_MS);
    const freePlaces = Math.min(this.#maxInFlight, risen) - this.#busyCount;
    const isOverShare = key !== undefined && this.keyShares.isOverShare(key, freePlaces, nowMs);
    if (freePlaces <= 0) {
      const busy = `, and its event loop was busy for ${Math.round(turnMs)} ms`;
      const cause = this.#busyCount < this.#maxInFlight ? busy : "";
      return `this node has ${this.#busyCount} requests in flight${cause}; back off`;
    }
    if (isOverShare) return "this key has too many of the node's requests in flight; back off";
    if (this.#waiting.size === 0) return undefined;
    const [oldest] = this.#waiting;
    const waitMs = this.isRelay ? RELAY_WAIT_MS_MAX : WAIT_MS_MAX;
    if (oldest === undefined || nowMs - oldest.sinceMs < waitMs) return undefined;
    return `this node has ${this.#waiting.size} requests waiting to start; back off`;
  }

  /** Callbacks run in the order in which they were set, so the oldest request starts first. */
  async #nextSlice(isWanted: () => boolean): Promise<void> {
    const waiter = { sinceMs: this.#clock.nowMs() };
    this.#waiting.add(waiter);
    do await new Promise<void>((resolve) => this.#timers.afterReading(resolve));
    while (isWanted() && this.#turn.elapsedMs() > SLICE_MS);
    this.#waiting.delete(waiter);
  }

  /** Lowers the limit in proportion, if the turn in which a request ends has lasted too long. */
  #adapt(inFlight: number): void {
    if (inFlight < IN_FLIGHT_MIN || this.isRelay) return;
    const turnMs = this.#busyMs();
    if (turnMs <= TURN_MS_MAX) return;
    const limit = Math.max(IN_FLIGHT_MIN, (inFlight * TURN_MS_MAX) / turnMs);
    this.#lowered = { limit, atMs: this.#clock.nowMs(), turnMs };
  }

  /** The length of this turn without a lone stall, which fewer requests would not prevent. */
  #busyMs(): number {
    const [turnMs, nowMs] = [this.#turn.elapsedMs(), this.#clock.nowMs()];
    const gapMs = Math.min(turnMs, nowMs - this.#lastEndMs);
    this.#lastEndMs = nowMs;
    if (gapMs > STALL_MS) {
      const isLone = nowMs - gapMs - this.#stall.endMs > STALLS_APART_MS;
      this.#stall = { endMs: nowMs, excusedMs: isLone ? gapMs : 0 };
    }
    return nowMs - this.#stall.endMs < turnMs ? turnMs - this.#stall.excusedMs : turnMs;
  }

  #refuse(message: string, metadata: Record<string, string> = {}): Result<never, Refusal> {
    const nowMs = this.#clock.nowMs();
    const atMs = Math.max(nowMs, this.#lastRetryAtMs + RETRY_SPACING_MS);
    this.#lastRetryAtMs = Math.min(atMs, nowMs + RETRY_MS_MAX - RETRY_MS_MIN);
    const retryAfterMs = RETRY_MS_MIN + Math.floor(this.#lastRetryAtMs - nowMs);
    return failed(localRefusal("OVERLOADED", message, { metadata, retryAfterMs }));
  }
}

// Keeps one key from taking all the places of a node's queue. A key may have seven times as many
// places as are free, so one busy key leaves an eighth, and two leave a fifteenth. The rule applies
// only while other keys are in use, so a service with one key keeps all of its places.

class KeyShares {
  #places = new Map<string, number>();
  #latestKey: string | undefined;
  #latestMs = -Infinity;
  /** When the last request arrived whose key was not the latest key. */
  #otherKeyMs = -Infinity;

  /**
   * Notes a new request, and returns whether its key has taken its share. A request that is then
   * rejected counts too, or a full node would never learn of other keys.
   */
  isOverShare(key: string, freePlaces: number, nowMs: number): boolean {
    if (key !== this.#latestKey) this.#otherKeyMs = this.#latestMs;
    this.#latestKey = key;
    this.#latestMs = nowMs;
    if (nowMs - this.#otherKeyMs >= OTHER_KEYS_MS) return false;
    return (this.#places.get(key) ?? 0) > PLACES_PER_FREE_PLACE * freePlaces;
  }

  add(key: string, change: 1 | -1): void {
    const count = (this.#places.get(key) ?? 0) + change;
    if (count !== 0) this.#places.set(key, count);
    // V8 would keep replacing the table of an old Map in the old generation.
    else if (this.#places.size === 1) this.#places = new Map();
    else this.#places.delete(key);
  }
}
