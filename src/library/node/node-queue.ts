/**
 * The one queue of a storage node. A request takes its place with `run` (law 36), and keeps that
 * place until it is answered. Meanwhile it may have to wait in a line for one of three things:
 *
 *   - its range, which is changing hands;
 *   - its keys, if its handler has the option `serial`;
 *   - the result of its operation, which all attempts share.
 *
 * These lines are bounded, so that one range, key or operation cannot take all the places.
 */

import type { Result } from "../../common/base/result.ts";
import { keyToText } from "../../common/keys/text.ts";
import { hasOpenCall } from "../request/call-chain.ts";
import { localRefusal } from "../client/errors.ts";
import type { Clock, Timers } from "../client/ports.ts";
import { IN_FLIGHT_MAX, type Patience, RequestQueue } from "../fence/guard/request-queue.ts";
import type { Refusal } from "../../common/wire/api.ts";
import type { RunningRequest } from "./life/running-requests.ts";
import { Rejection, type RequestContext } from "../request/context.ts";
import { keyDigest, type SecretCheck } from "../fence/load/secret-keys.ts";

/** The share of the places that the line for ranges, or that for one key, may take. */
const LINE_SHARE = 1 / 4;
/** Half of the time after which a client takes a node for silent. */
const RANGE_WAIT_MS_MAX = 500;
/** Nothing announces the end of some rare waits, such as that for a hand-over that is put off. */
const RANGE_POLL_MS = 25;
/** A request that has waited this long for a key is sent back, because its caller may have left. */
const KEY_WAIT_MS_MAX = 10_000;
/** So long before its timeout, an attempt that still waits for a key is told so. */
const NOTICE_MS_MAX = 100;
const KEY_BYTES_SHOWN = 100;
/** As many as a sidecar has connections by default. */
export const LONG_POLLS_MAX = 16_384;
export const STREAMS_MAX = 16_384;
const FULL_RETRY_MS = 100;
/** Attempts of one operation that may wait for its handler together. */
const ATTEMPTS_MAX = 8;

interface Waiter {
  /** When the request's caller gives up. */
  readonly untilMs: number;
  readonly isAbandoned: Patience["isAbandoned"];
  readonly resume: () => void;
}

/** For how long the caller of an attempt waits. */
export type Caller = Omit<Waiter, "resume">;

/** Oldest first. */
export type Line = Waiter[];

/** A request's place in the lines of all its keys. */
interface Turn {
  readonly isSecret: SecretCheck | undefined;
  /** The ids of the routed calls that its handler awaits. */
  readonly openCalls: Set<string>;
  /** The keys that other requests get first, by the names of their lines. */
  readonly missing: Map<string, RequestContext>;
  /** Where the request waits until no key is missing. */
  readonly forStart: Line;
  /** All of its attempts have been answered, and have given up their places in the queue. */
  isUnattended?: boolean;
}

export interface NodeQueueParts {
  readonly maxInFlight?: number | undefined;
  readonly mover?: object | undefined;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Since when the range has been on its way to being served. undefined: it is not. */
  readonly preparingSinceMs: (rangeId: string) => number | undefined;
}

export class NodeQueue extends RequestQueue {
  override isRelay = false;
  readonly #parts: NodeQueueParts;
  readonly #lineMax: number;
  readonly #forRanges: Line = [];
  /** The first request in a key's line has the key. */
  readonly #forKeys = new Map<string, Turn[]>();
  /** The turns that have had to wait and have not ended, by the name of their operation. */
  readonly #delayedTurns = new Map<string, Turn>();
  #isWaking = false;
  #streamCount = 0;

  constructor(parts: NodeQueueParts) {
    const { clock, maxInFlight = IN_FLIGHT_MAX, timers } = parts;
    super({ clock, maxInFlight, timers });
    this.#parts = parts;
    this.#lineMax = maxInFlight * LINE_SHARE;
  }

  /**
   * Frees the place of a running long poll, so that idle clients cannot keep all others out. A
   * limit that the user has set stays strict. Returns what to call when the poll ends.
   */
  exemptLongPoll(key: string | undefined): (() => void) | undefined {
    if (this.#parts.maxInFlight !== undefined || this.idleCount >= LONG_POLLS_MAX) return undefined;
    this.idleCount++;
    if (key !== undefined) this.keyShares.add(key, -1);
    return () => {
      this.idleCount--;
      if (key !== undefined) this.keyShares.add(key, 1);
    };
  }

  /**
   * Counts a handler's stream, whose request has given up its place. If the user has set the limit,
   * a stream that is still working takes one again. Returns what to call when the stream ends.
   */
  countStream(isOpenEnded: boolean): () => void {
    const places = this.#parts.maxInFlight === undefined || isOpenEnded ? 0 : 1;
    this.#streamCount++;
    this.idleCount -= places;
    return () => {
      this.#streamCount--;
      this.idleCount += places;
    };
  }

  /** undefined: there is room for a request that asks for a stream. */
  streamRefusal(): Refusal | undefined {
    if (this.#streamCount < STREAMS_MAX) return undefined;
    const message = `${STREAMS_MAX} streams are open at this node; close some, or add nodes`;
    return localRefusal("OVERLOADED", message, { retryAfterMs: FULL_RETRY_MS });
  }

  /** Something has happened to a range that requests may have been waiting for. */
  wake(): void {
    if (this.#isWaking || this.#forRanges.length === 0) return;
    this.#isWaking = true;
    // A microtask would overtake the listeners that make a range ready.
    this.#parts.timers.afterReading(() => {
      this.#isWaking = false;
      resumeAll(this.#forRanges);
    });
  }

  /**
   * Repeats an admission that has just failed, for a short while and as long as there is hope. A
   * caller hears of a grant when the new owner does, so its request arrives before the take-over
   * has ended. A rejection would cost it a far longer backoff (decision 0065).
   */
  async waitForRange<T>(
    failure: Result<T, Refusal>,
    admit: () => Result<T, Refusal>,
    { isAbandoned, timeoutMs = Infinity }: Patience,
  ): Promise<Result<T, Refusal>> {
    const { clock } = this.#parts;
    const endMs = clock.nowMs() + Math.min(RANGE_WAIT_MS_MAX, timeoutMs / 2);
    let admitted = failure;
    while (!admitted.ok && clock.nowMs() < endMs && this.#mayWaitForRange(admitted.error)) {
      await this.waitIn(this.#forRanges, Math.min(RANGE_POLL_MS, endMs - clock.nowMs()));
      if (isAbandoned?.() === true) break;
      admitted = admit();
    }
    return admitted;
  }

  /**
   * Runs one request at a time per key, in the order of admission. A request with several keys
   * joins all their lines at once, so none can deadlock. Throws a Rejection if `work` was not
   * started.
   */
  async withKeys<T>(
    request: RunningRequest,
    work: (openCalls: Set<string>) => T | Promise<T>,
  ): Promise<T> {
    const keys = new Map(request.contexts.map((context) => [lineNameOf(context), context]));
    const turn = this.#joinKeys(keys, request);
    try {
      const [busy] = turn.missing.values();
      if (busy === undefined) return await work(turn.openCalls);
      const endMs = this.#parts.clock.nowMs() + KEY_WAIT_MS_MAX;
      this.#delayedTurns.set(request.name, turn);
      await this.waitIn(turn.forStart, KEY_WAIT_MS_MAX);
      const [missing] = turn.missing.values();
      const isInTime = missing === undefined && this.#parts.clock.nowMs() < endMs;
      if (isInTime && request.mayStart) return await work(turn.openCalls);
      const message =
        `the request waited for the serial handlers of ${describeKey(missing ?? busy, request)} ` +
        "and was not started; try it again";
      throw new Rejection("TRANSIENT", message, { retryAfterMs: 1 });
    } finally {
      this.#delayedTurns.delete(request.name);
      this.#setUnattended(turn, false);
      const leave = (): void => {
        for (const name of keys.keys()) this.#leaveKey(name, turn);
      };
      if (request.isContinued && request.isAwaited) request.onYielded = leave;
      else leave();
    }
  }

  /** The refusal of a request whose key is held by a handler that awaits this very request. */
  cycleOf(request: RunningRequest, callChain: string): Refusal | undefined {
    const held = request.contexts.find((context) => {
      const holder = this.#forKeys.get(lineNameOf(context))?.[0];
      return holder !== undefined && hasOpenCall(callChain, holder.openCalls);
    });
    if (held === undefined) return undefined;
    const message =
      `the calls form a cycle: the serial handler of ${describeKey(held, request)} awaits this ` +
      "request for the same key; do not await one of the calls, or serve it without serial";
    return localRefusal("INVALID", message, { metadata: { cause: "cycle" } });
  }

  /**
   * As `waitForResult`, for a serial operation. If that has not started when the attempt is about
   * to time out, returns a refusal that names the key. The operation keeps its place for a repeat.
   */
  async waitForSerialResult(
    line: Line,
    caller: Caller,
    name: string,
  ): Promise<Refusal | undefined> {
    const { clock, timers } = this.#parts;
    const resumed = this.waitForResult(line, caller);
    const [waiter, turn] = [line.at(-1), this.#delayedTurns.get(name)];
    if (turn === undefined) return resumed.then(() => undefined);
    this.#setUnattended(turn, false);
    const restMs = Math.max(0, caller.untilMs - clock.nowMs());
    const noticeMs = Math.min(NOTICE_MS_MAX, restMs / 10);
    let refusal: Refusal | undefined;
    const notify = (): void => {
      const [key] = turn.missing.values();
      if (key === undefined || turn.forStart.length === 0) return;
      const described = describeKey(key, turn);
      const message = `the request still waits for the serial handlers of ${described}`;
      // A repeat in the caller's last moments would replace this answer with a bare timeout.
      refusal = localRefusal("UNCERTAIN", message, { retryAfterMs: Math.ceil(noticeMs) + 1 });
      dismiss(line, waiter);
      this.#setUnattended(turn, line.length === 0);
    };
    const mayTimeOut = restMs - noticeMs < KEY_WAIT_MS_MAX;
    const cancel = mayTimeOut ? timers.after(Math.ceil(restMs - noticeMs), notify) : undefined;
    await resumed;
    cancel?.();
    return refusal;
  }

  /**
   * Resolves when the operation has ended, or when other attempts have taken this one's place in
   * its line. Clients give up and repeat, so the attempt that times out first goes first.
   */
  waitForResult(line: Line, { isAbandoned, untilMs }: Caller): Promise<void> {
    if (line.length === ATTEMPTS_MAX) {
      const first = line.reduce((a, b) => (b.untilMs < a.untilMs ? b : a));
      dismiss(line, first);
    }
    return join(line, untilMs, isAbandoned);
  }

  /** Resolves when the line is resumed, or after `limitMs`. */
  waitIn(line: Line, limitMs: number): Promise<void> {
    const resumed = join(line);
    const waiter = line.at(-1);
    const cancel = this.#parts.timers.after(limitMs, () => dismiss(line, waiter));
    return resumed.then(cancel);
  }

  /** An operation without an attempt takes a place of its own, so that `maxInFlight` holds. */
  #setUnattended(turn: Turn, isUnattended: boolean): void {
    this.idleCount -= Number(isUnattended) - Number(turn.isUnattended === true);
    turn.isUnattended = isUnattended;
  }

  #joinKeys(keys: ReadonlyMap<string, RequestContext>, request: RunningRequest): Turn {
    const waitingMax = Math.ceil(this.#lineMax);
    for (const [name, key] of keys) {
      if ((this.#forKeys.get(name)?.length ?? 0) <= waitingMax) continue;
      const described = describeKey(key, request);
      const message = `${waitingMax} requests wait for ${described}; try it again later`;
      throw new Rejection("OVERLOADED", message, { retryAfterMs: FULL_RETRY_MS });
    }
    const { isSecret } = request;
    const turn: Turn = { isSecret, openCalls: new Set(), missing: new Map(), forStart: [] };
    for (const [name, key] of keys) {
      const line = this.#forKeys.get(name) ?? [];
      this.#forKeys.set(name, line);
      if (line.push(turn) > 1) turn.missing.set(name, key);
    }
    return turn;
  }

  #leaveKey(name: string, turn: Turn): void {
    const line = this.#forKeys.get(name) ?? [];
    line.splice(line.indexOf(turn), 1);
    const [next] = line;
    if (next === undefined) this.#forKeys.delete(name);
    else if (next.missing.delete(name) && next.missing.size === 0) resumeAll(next.forStart);
  }

  #mayWaitForRange({ metadata: { cause, rangeId = "" }, reason }: Refusal): boolean {
    const { clock, mover, preparingSinceMs } = this.#parts;
    // A fault may last, and its requests would take the places of healthy ranges.
    if (reason !== "TRANSIENT" || cause === "copies" || cause === "unready") return false;
    // A node with a mover also keeps the requests for a range that leaves, and forwards them.
    if (mover !== undefined) return true;
    if (this.#forRanges.length + 1 > this.#lineMax) return false;
    // The request has overtaken this node's watch, or else its epoch is made up.
    if (rangeId === "") return true;
    return clock.nowMs() - (preparingSinceMs(rangeId) ?? -Infinity) < RANGE_WAIT_MS_MAX;
  }
}

export function isWaiting({ isAbandoned, untilMs }: Caller, nowMs: number): boolean {
  return nowMs < untilMs && isAbandoned?.() !== true;
}

export function resumeAll(line: Line): void {
  for (const { resume } of line) resume();
  line.length = 0;
}

function lineNameOf({ key, keyspace }: RequestContext): string {
  return `${keyspace}/${key}`;
}

export function describeKey(
  { keyBytes, keyspace }: RequestContext,
  { isSecret }: { readonly isSecret?: SecretCheck | undefined },
): string {
  if (isSecret?.(keyBytes) === true) return `key ${keyDigest(keyBytes)} in ${keyspace}`;
  const rest = keyBytes.length > KEY_BYTES_SHOWN ? "..." : "";
  return `key "${keyToText(keyBytes.subarray(0, KEY_BYTES_SHOWN))}${rest}" in ${keyspace}`;
}

function join(line: Line, untilMs = Infinity, isAbandoned?: () => boolean): Promise<void> {
  return new Promise((resume) => line.push({ untilMs, isAbandoned, resume }));
}

function dismiss(line: Line, waiter: Waiter | undefined): void {
  const at = line.findIndex((one) => one === waiter);
  if (at >= 0) line.splice(at, 1)[0]?.resume();
}
