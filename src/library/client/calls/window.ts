/**
 * The client's window: a burst of calls waits here, so that the servers get only as many at once as
 * they answer promptly. A call has no attempt, hedge or request id until it leaves (law 43).
 *
 * Calls of one method for one shard form a lane, and leave it in order. A lane can always use its
 * share of the window, so that a dead shard does not hold up another (law 41), and a call that is
 * made on behalf of another never waits for that one's place.
 */

import { type Link, LinkedList } from "../../../common/base/collections/linked-list.ts";
import type { CallOptions } from "./call.ts";
import { CoordinationError, localError } from "../errors.ts";
import type { Clock, Timers } from "../ports.ts";
import { onAbort } from "../wait.ts";

/** Fills a server's batches, and is half of what a server takes before it refuses for delay. */
export const WINDOW_CALLS = 256;
/** What a lane can earn beyond its share, for long round trips and for lookups in batches. */
const EXTRA_CALLS_MAX = 16_384;
export const WAITING_CALLS_MAX = 250_000;
/** Further calls share one lane for each method. */
const LANES_MAX = 256;
/** A call this much slower than the fastest is in a queue. Servers start to refuse at as much. */
const QUEUED_MS = 200;
/** After a refusal, a lane keeps to its share until the refused calls have had their turn. */
const REFUSED_MS = 10_000;
/**
 * A call goes on without its place after half the default deadline, within these bounds, or after
 * several times the fastest call if that is more. Sooner would add load to a server that is slow.
 */
const PLACE_MS_MIN = 2_500;
const PLACE_MS_MAX = 5_000;
const PLACE_ROUND_TRIPS = 4;
/** With less time, or a tenth of a short deadline, sending only makes the outcome unknown. */
const WORTH_SENDING_MS = 100;
/** A lane is empty between two batches, and keeps what it has earned for so long. */
const REST_MS = 1_000;
const TICK_MS = 100;

export interface WindowOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly defaultDeadlineMs: number;
}

export interface WindowedCall<Answer> {
  readonly method: string;
  /** What the call waits for, such as its shard. Calls that differ in it never share a queue. */
  readonly target: string;
  readonly options: CallOptions;
  /** Gets the time that is left, and whom to tell if a server refuses an attempt. Never throws. */
  readonly start: (options: CallOptions, onOverloaded?: () => void) => Promise<Answer>;
}

interface Lane {
  readonly key: string;
  /** Oldest first. */
  readonly places: LinkedList<Place>;
  readonly waiting: LinkedList<Waiter>;
  placeCount: number;
  extraCalls: number;
  /** When a call last had to wait. */
  fullAtMs: number;
  refusedAtMs: number;
  /** undefined: no call has succeeded yet. */
  fastestMs: number | undefined;
  /** In running time. */
  answeredAtMs: number;
}

interface Place {
  readonly takenAtMs: number;
  readonly takenAtRunningMs: number;
  /** undefined: given back. */
  link: Link | undefined;
}

interface Waiter {
  leave(): void;
  cancel(): void;
}

export class CallWindow {
  readonly #with: WindowOptions;
  /** Only those with a place or a waiter. */
  readonly #lanes = new Map<string, Lane>();
  readonly #resting = new Map<string, { readonly lane: Lane; readonly untilMs: number }>();
  #placeCount = 0;
  #waitingCount = 0;
  #isClosed = false;
  /** Runs while calls wait. */
  #tick: { readonly dueMs: number; readonly cancel: () => void } | undefined;
  #pausedMs = 0;

  constructor(options: WindowOptions) {
    this.#with = options;
  }

  /** Starts the call at once if there is room. One that fails while it waits was not applied. */
  run<Answer>(call: WindowedCall<Answer>): Promise<Answer> {
    const { deadlineMs = this.#with.defaultDeadlineMs, signal } = call.options;
    // These end without an attempt.
    if (this.#isClosed || signal?.aborted === true || !(deadlineMs > 0))
      return call.start(call.options);
    const lane = this.#laneOf(call);
    if (lane.waiting.isEmpty && this.#hasRoom(lane)) return this.#start(lane, call, call.options);
    if (this.#waitingCount < WAITING_CALLS_MAX) return this.#wait(lane, call, deadlineMs);
    const why = `${WAITING_CALLS_MAX} calls are waiting in this client; start fewer at once`;
    return Promise.reject(localError("OVERLOADED", `${call.method} was not sent, because ${why}`));
  }

  close(): void {
    this.#isClosed = true;
    for (const { waiting } of this.#lanes.values()) {
      while (!waiting.isEmpty) waiting.first?.cancel();
    }
  }

  #laneOf({ method, target }: WindowedCall<unknown>): Lane {
    const own = `${method} ${target}`;
    const key = this.#lanes.size < LANES_MAX || this.#lanes.has(own) ? own : method;
    const known = this.#lanes.get(key);
    if (known !== undefined) return known;
    const lane: Lane = this.#wake(key) ?? {
      key,
      places: new LinkedList(),
      waiting: new LinkedList(),
      placeCount: 0,
      extraCalls: 0,
      fullAtMs: -Infinity,
      refusedAtMs: -Infinity,
      fastestMs: undefined,
      answeredAtMs: -Infinity,
    };
    this.#lanes.set(key, lane);
    return lane;
  }

  #wake(key: string): Lane | undefined {
    const resting = this.#resting.get(key);
    if (resting === undefined) return undefined;
    this.#resting.delete(key);
    return this.#with.clock.nowMs() <= resting.untilMs ? resting.lane : undefined;
  }

  #hasRoom({ extraCalls, placeCount }: Lane): boolean {
    if (this.#placeCount < WINDOW_CALLS) return true;
    return placeCount < WINDOW_CALLS / this.#lanes.size + extraCalls;
  }

  #start<Answer>(lane: Lane, call: WindowedCall<Answer>, options: CallOptions): Promise<Answer> {
    const takenAtMs = this.#with.clock.nowMs();
    const place: Place = {
      takenAtMs,
      takenAtRunningMs: this.#runningMs(takenAtMs),
      link: undefined,
    };
    place.link = lane.places.push(place);
    lane.placeCount++;
    this.#placeCount++;
    const onOverloaded = (): void => {
      lane.extraCalls = 0;
      lane.refusedAtMs = this.#with.clock.nowMs();
    };
    // Listening for refusals has a cost, and matters only to a lane that grows.
    const mayGrow = lane.extraCalls > 0 || !lane.waiting.isEmpty;
    return call.start(options, mayGrow ? onOverloaded : undefined).then(
      (answer) => {
        const tookMs = this.#with.clock.nowMs() - place.takenAtMs;
        lane.fastestMs = Math.min(lane.fastestMs ?? tookMs, tookMs);
        this.#end(lane, place, true);
        return answer;
      },
      (error: unknown) => {
        const retry = error instanceof CoordinationError ? error.retry : undefined;
        this.#end(lane, place, retry === "never" || retry === "refresh");
        throw error;
      },
    );
  }

  #end(lane: Lane, place: Place, isAnswered: boolean): void {
    const wasFull = !lane.waiting.isEmpty || lane.fullAtMs >= place.takenAtMs;
    if (isAnswered && wasFull) {
      lane.answeredAtMs = this.#runningMs();
      const nowMs = this.#with.clock.nowMs();
      const oldestMs = nowMs - (lane.places.first ?? place).takenAtMs;
      const isPrompt =
        oldestMs <= (lane.fastestMs ?? 0) + QUEUED_MS && nowMs - lane.refusedAtMs > REFUSED_MS;
      lane.extraCalls = isPrompt
        ? Math.min(lane.extraCalls + 1, EXTRA_CALLS_MAX)
        : Math.floor(lane.extraCalls / 2);
    }
    this.#giveBack(lane, place);
    this.#advance(lane);
  }

  #giveBack(lane: Lane, place: Place): void {
    if (place.link === undefined) return;
    place.link.remove();
    place.link = undefined;
    lane.placeCount--;
    this.#placeCount--;
  }

  #advance(lane: Lane): void {
    while (!lane.waiting.isEmpty && this.#hasRoom(lane)) lane.waiting.first?.leave();
    // A call without a place may end after its lane was replaced.
    if (lane.placeCount > 0 || this.#lanes.get(lane.key) !== lane) return;
    this.#lanes.delete(lane.key);
    if (lane.extraCalls === 0) return;
    if (this.#resting.size === LANES_MAX) this.#resting.clear();
    this.#resting.set(lane.key, { lane, untilMs: this.#with.clock.nowMs() + REST_MS });
  }

  #wait<Answer>(lane: Lane, call: WindowedCall<Answer>, deadlineMs: number): Promise<Answer> {
    const { method, options } = call;
    const { clock, timers } = this.#with;
    lane.fullAtMs = clock.nowMs();
    if (this.#waitingCount++ === 0) this.#planTick();
    const leftMs = this.#countdown(lane, options, deadlineMs);
    const leastMs = Math.min(WORTH_SENDING_MS, deadlineMs / 10);
    return new Promise((resolve, reject) => {
      let cancelTimer: (() => void) | undefined;
      const remove = (): void => {
        link.remove();
        cancelTimer?.();
        forget?.();
        if (--this.#waitingCount === 0) this.#stopTick();
      };
      const fail = (error: CoordinationError): void => {
        remove();
        reject(error);
      };
      const cancel = (): void =>
        fail(localError("TRANSIENT", `${method} was cancelled; nothing was changed`));
      const check = (): void => {
        const restMs = leftMs();
        if (restMs < leastMs) fail(waitedTooLong(method, deadlineMs));
        else if (restMs < Infinity) cancelTimer = timers.after(restMs, check);
      };
      const leave = (): void => {
        const restMs = leftMs();
        if (restMs < leastMs) return fail(waitedTooLong(method, deadlineMs));
        remove();
        resolve(this.#start(lane, call, Object.assign({}, options, { deadlineMs: restMs })));
      };
      const link = lane.waiting.push({ leave, cancel });
      const forget = options.signal && onAbort(options.signal, cancel);
      if (deadlineMs < Infinity) cancelTimer = timers.after(deadlineMs, check);
    });
  }

  /**
   * A call's own deadline counts from now. The default is there to notice a cluster that does not
   * answer, so it starts again with each answer in the lane.
   */
  #countdown(lane: Lane, options: CallOptions, deadlineMs: number): () => number {
    const { clock } = this.#with;
    if (options.deadlineMs !== undefined) {
      const endMs = clock.nowMs() + deadlineMs;
      return () => endMs - clock.nowMs();
    }
    const sinceMs = this.#runningMs();
    return () => Math.max(sinceMs, lane.answeredAtMs) + deadlineMs - this.#runningMs();
  }

  /** Stands still while the tick is overdue, which is this process's own pause. */
  #runningMs(nowMs: number = this.#with.clock.nowMs()): number {
    return Math.min(nowMs, this.#tick?.dueMs ?? Infinity) - this.#pausedMs;
  }

  #planTick(): void {
    const { clock, timers } = this.#with;
    const cancel = timers.after(TICK_MS, () => {
      this.#stopTick();
      this.#planTick();
      for (const lane of this.#lanes.values()) this.#freeOldPlaces(lane);
    });
    this.#tick = { dueMs: clock.nowMs() + TICK_MS, cancel };
  }

  #stopTick(): void {
    const nowMs = this.#with.clock.nowMs();
    this.#pausedMs = nowMs - this.#runningMs(nowMs);
    this.#tick?.cancel();
    this.#tick = undefined;
  }

  #freeOldPlaces(lane: Lane): void {
    const halfMs = Math.min(this.#with.defaultDeadlineMs / 2, PLACE_MS_MAX);
    const limitMs = Math.max(PLACE_MS_MIN, halfMs, PLACE_ROUND_TRIPS * (lane.fastestMs ?? 0));
    const beforeMs = this.#runningMs() - limitMs;
    for (let old = lane.places.first; old !== undefined; old = lane.places.first) {
      if (old.takenAtRunningMs > beforeMs) break;
      this.#giveBack(lane, old);
      lane.extraCalls = 0;
    }
    this.#advance(lane);
  }
}

function waitedTooLong(method: string, deadlineMs: number): CoordinationError {
  return localError(
    "TRANSIENT",
    `${method} was not sent within ${Math.round(deadlineMs)} ms, because earlier calls of this ` +
      "client were still waiting for answers; nothing was changed: try again later, or check " +
      "that the servers are running and reachable",
  );
}
