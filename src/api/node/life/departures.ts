/**
 * The application's part of a planned hand-over (law 40): the running requests finish, and then the
 * `releasing` listeners run. The planner's ask, a move, a recorded successor and `leave` can all
 * want this of one range at once, so they share one departure, which ends when the last lets go.
 */

import { limited, onAbort, sleep } from "../../../client/wait.ts";
import type { Winding } from "../../../fence/group/range-users.ts";
import type { HeldRange, OwnedRange } from "./held-range.ts";
import { Pause, type PauseParts } from "./pause.ts";

const LISTENER_RETRY_MS = 1_000;
const RELOAD_AGAIN_MS = 2_000;

export interface DeparturesParts extends PauseParts {
  /** How long `releasing` listeners and workers get. */
  readonly releaseMs: number;
  readonly stopped: AbortSignal;
  readonly hasListeners: () => boolean;
  /** Calls the listeners that have not succeeded yet. Returns the error of one that failed. */
  readonly notify: (range: OwnedRange) => Promise<Error | undefined>;
  /** Emits `lost` and `acquired`, because the range stays although the application released it. */
  readonly restart: (held: HeldRange) => void;
  readonly warn: (error: unknown) => void;
}

export class Departure implements Winding {
  /**
   * "putOff": it was optional, the requests did not finish in time, and the range is open again.
   */
  state: "waiting" | "ready" | "putOff" = "waiting";
  /** Resolves when `state` is no longer "waiting". */
  done: Promise<unknown> = Promise.resolve();
  /** The listeners have been called, so the departure can no longer be called off unnoticed. */
  hasReleased = false;
  wasAsked = false;
  readonly held: HeldRange;
  readonly pause: Pause;
  readonly causes: Set<unknown> = new Set();
  readonly ending: AbortController = new AbortController();
  readonly #wakes = new Set<() => void>();

  constructor(held: HeldRange, pause: Pause) {
    this.held = held;
    this.pause = pause;
  }

  get isDone(): boolean {
    return this.state !== "waiting";
  }

  get requestsUntilMs(): number {
    return this.pause.untilMs;
  }

  whenDone(wake: () => void): void {
    if (!this.#wakes.has(wake)) void this.done.then(wake);
    this.#wakes.add(wake);
  }
}

export class Departures {
  readonly #parts: DeparturesParts;
  readonly #byRange = new Map<HeldRange, Departure>();

  constructor(parts: DeparturesParts) {
    this.#parts = parts;
  }

  of(held: HeldRange | undefined): Departure | undefined {
    return held && this.#byRange.get(held);
  }

  /**
   * Starts the range's departure, or joins the one under way. `cause` is any token for `callOff`.
   */
  begin(held: HeldRange, cause: unknown, isOptional = false, after?: Promise<unknown>): Departure {
    const known = this.#byRange.get(held);
    const departure = known ?? new Departure(held, new Pause(this.#parts, [held]));
    departure.causes.add(cause);
    if (!isOptional) departure.pause.insist();
    if (known === undefined) {
      this.#byRange.set(held, departure);
      departure.done = this.#run(departure, after);
    }
    return departure;
  }

  callOff(departure: Departure | undefined, cause: unknown): void {
    if (departure === undefined) return;
    const { causes, done, held } = departure;
    const isUnwanted = (): boolean => causes.size === 0 && this.of(held) === departure;
    if (!causes.delete(cause) || !isUnwanted()) return;
    if (!departure.hasReleased) return this.end(held);
    void done.then(() => {
      if (isUnwanted()) this.#parts.restart(held);
    });
  }

  /** Releases the range and acquires it again, at a moment when that interrupts no request. */
  async reload(held: HeldRange, isCurrent: () => boolean): Promise<void> {
    const { stopped, timers } = this.#parts;
    for (let delayMs = 0; ; delayMs = RELOAD_AGAIN_MS) {
      await sleep(timers, delayMs, stopped);
      if (!isCurrent()) return;
      const departure = this.begin(held, held, true);
      await departure.done;
      if (departure.state !== "ready") continue;
      departure.hasReleased = true;
      return this.callOff(departure, held);
    }
  }

  end(held: HeldRange): void {
    const departure = this.#byRange.get(held);
    this.#byRange.delete(held);
    departure?.ending.abort();
    departure?.pause.lift();
  }

  /**
   * A split or merge calls every hand-over off. If some of the keys have been released already, the
   * new ranges are released as a whole, and then acquired again.
   */
  onReshaped(parts: readonly HeldRange[], heirs: readonly HeldRange[]): void {
    const released = parts.flatMap((part) => this.of(part) ?? []).filter((one) => one.hasReleased);
    for (const { done, ending, held } of released) {
      this.#byRange.delete(held);
      void done.then(onAbort(this.#parts.stopped, () => ending.abort()));
    }
    for (const part of parts) this.end(part);
    if (released.length === 0) return;
    const after = Promise.all(released.map(({ done }) => done));
    for (const heir of heirs) {
      const departure = this.begin(heir, this, false, after);
      departure.hasReleased = true;
      this.callOff(departure, this);
    }
  }

  async #run(departure: Departure, after: Promise<unknown> | undefined): Promise<void> {
    const { ending, held, pause } = departure;
    if (after !== undefined) await after;
    const isIdle = await pause.untilIdle(ending.signal);
    if (ending.signal.aborted || (!isIdle && pause.isOptional)) {
      departure.state = "putOff";
      pause.lift();
      if (this.of(held) === departure) this.end(held);
      return;
    }
    if (!isIdle) {
      const { rangeId } = held.range;
      const remedy = "they may run again at the next owner; raise drainMs";
      this.#parts.warn(new Error(`requests on range ${rangeId} outlasted its drain, so ${remedy}`));
    }
    held.requests.cutStreams();
    if (held.isPrepared && this.#parts.hasListeners()) await this.#release(departure);
    departure.state = "ready";
  }

  async #release(departure: Departure): Promise<void> {
    const { notify, releaseMs, timers, warn } = this.#parts;
    const { ending, held } = departure;
    departure.hasReleased = true;
    held.requests.cutOff();
    // After a split or merge, the `reshaped` listeners come first.
    const listeners = held.announced.then(async () => {
      // Giving up at the first error would drop unsaved state in every short outage of a database.
      while (!ending.signal.aborted && !departure.isDone && (await notify(held.range))) {
        await sleep(timers, LISTENER_RETRY_MS, ending.signal);
      }
    });
    held.released = () => limited(listeners, timers, releaseMs, this.#parts.stopped);
    const ended = await limited(listeners, timers, releaseMs, ending.signal);
    if (ended.kind !== "aborted") held.released = undefined;
    if (ended.kind !== "timedOut") return;
    warn(
      new Error(
        `range ${held.range.rangeId} is handed over although its worker or releasing listener ` +
          `has not succeeded after ${releaseMs} ms; return sooner, or raise drainMs`,
      ),
    );
  }
}
