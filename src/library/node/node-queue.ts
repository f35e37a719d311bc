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
import type { Clock, Timers } from "../client/ports.ts";
import { IN_FLIGHT_MAX, type Patience, RequestQueue } from "../fence/guard/request-queue.ts";
import type { Refusal } from "../../common/wire/api.ts";
import type { RunningRequest } from "./life/running-requests.ts";
import { Rejection } from "./request.ts";

/** The share of the places that the line for ranges, or that for one key, may take. */
const LINE_SHARE = 1 / 4;
/** Half of the time after which a client takes a node for silent. */
const RANGE_WAIT_MS_MAX = 500;
/** Nothing announces the end of some rare waits, such as that for a hand-over that is put off. */
const RANGE_POLL_MS = 25;
/** A request that has waited longer for a key is sent back, because its caller may have left. */
const KEY_WAIT_MS_MAX = 10_000;
/** As many as a sidecar has connections by default. */
export const LONG_POLLS_MAX = 16_384;
const FULL_RETRY_MS = 100;
/** Attempts of one operation that may wait for its handler together. */
const ATTEMPTS_MAX = 8;

interface Waiter {
  /** When the request's caller gives up. */
  readonly untilMs: number;
  readonly resume: () => void;
}

/** Oldest first. */
export type Line = Waiter[];

export interface NodeQueueParts {
  readonly maxInFlight?: number | undefined;
  readonly mover?: object | undefined;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Since when the range has been on its way to being served. undefined: it is not. */
  readonly preparingSinceMs: (rangeId: string) => number | undefined;
}

export class NodeQueue extends RequestQueue {
  readonly #parts: NodeQueueParts;
  readonly #lineMax: number;
  readonly #forRanges: Line = [];
  /** The first request in a key's line has the key. */
  readonly #forKeys = new Map<string, Line>();
  #isWaking = false;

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
  exemptLongPoll(): (() => void) | undefined {
    if (this.#parts.maxInFlight !== undefined || this.idleCount >= LONG_POLLS_MAX) return undefined;
    this.idleCount++;
    return () => void this.idleCount--;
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
  async withKeys<T>(request: RunningRequest, work: () => T | Promise<T>): Promise<T> {
    const { clock } = this.#parts;
    const names = new Set(request.contexts.map(({ key, keyspace }) => `${keyspace}/${key}`));
    const lines = [...names].map((name) => ({ name, line: this.#forKeys.get(name) ?? [] }));
    const waitingMax = Math.ceil(this.#lineMax);
    if (lines.some(({ line }) => line.length > waitingMax)) {
      const message = `${waitingMax} requests are waiting for this key; try it again later`;
      throw new Rejection("OVERLOADED", message, { retryAfterMs: FULL_RETRY_MS });
    }
    const turns: Promise<void>[] = [];
    for (const { line, name } of lines) {
      this.#forKeys.set(name, line);
      const turn = join(line);
      if (line.length > 1) turns.push(turn);
    }
    try {
      if (turns.length === 0) return await work();
      const sinceMs = clock.nowMs();
      await Promise.all(turns);
      if (request.mayStart && clock.nowMs() - sinceMs < KEY_WAIT_MS_MAX) return await work();
      const message = "the request waited for others on its key and was not started; try it again";
      throw new Rejection("TRANSIENT", message, { retryAfterMs: 1 });
    } finally {
      for (const { line, name } of lines) {
        line.shift();
        if (line.length === 0) this.#forKeys.delete(name);
        else line[0]?.resume();
      }
    }
  }

  /**
   * Resolves when the operation has ended, or when other attempts have taken this one's place in
   * its line. Clients give up and repeat, so the attempt that times out first goes first.
   */
  waitForResult(line: Line, untilMs: number): Promise<void> {
    if (line.length === ATTEMPTS_MAX) {
      const first = line.reduce((a, b) => (b.untilMs < a.untilMs ? b : a));
      dismiss(line, first);
    }
    return join(line, untilMs);
  }

  /** Resolves when the line is resumed, or after `limitMs`. */
  waitIn(line: Line, limitMs: number): Promise<void> {
    const resumed = join(line);
    const waiter = line.at(-1);
    const cancel = this.#parts.timers.after(limitMs, () => dismiss(line, waiter));
    return resumed.then(cancel);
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

export function resumeAll(line: Line): void {
  for (const { resume } of line) resume();
  line.length = 0;
}

function join(line: Line, untilMs: number = Infinity): Promise<void> {
  return new Promise((resume) => line.push({ untilMs, resume }));
}

function dismiss(line: Line, waiter: Waiter | undefined): void {
  const at = line.findIndex((one) => one === waiter);
  if (at >= 0) line.splice(at, 1)[0]?.resume();
}
