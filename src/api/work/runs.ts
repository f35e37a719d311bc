/**
 * Runs a worker's function once for each owned range. Two calls for one key never overlap in a
 * process, because each waits until the earlier calls for its keys have returned.
 */

import { setMaxListeners } from "node:events";
import type { Clock, Timers } from "../../client/ports.ts";
import { limited, type LinkedAbort, linkAborts, sleep } from "../../client/wait.ts";
import type { FenceToken } from "../../fence/guard/admission.ts";
import { toError } from "../errors.ts";
import type { OwnedRange, Setback } from "../node/life/held-range.ts";
import { PendingLosses } from "../node/pending-losses.ts";

const BACKOFF_MS = 250;
const BACKOFF_MS_MAX = 4_000;
/** After so many failures in a row, the range is reported as unready, and goes elsewhere. */
const FAILURES_MAX = 3;
/** After a failure, a call counts as working when it has run this long and outlasted the last. */
const RECOVERY_MS = 5_000;
/** A call that has run for this long clears the count of failures. */
const STEADY_MS = 60_000;
const LEASE_LOOK_MS = 20;

/** What a worker's function is told about its range. */
export interface WorkContext {
  /** The range's number, from 0 in key order. undefined: ranges have been split or merged. */
  readonly partition: number | undefined;
  readonly range: OwnedRange;
  /** Pass it to your store, which must reject an epoch older than it has seen. */
  readonly fenceToken: FenceToken;
  /** Finish your step, save your state and return. The next owner waits for that. */
  readonly stopping: AbortSignal;
  /** Stop at once: the lease is lost, and another worker may have the range. Implies `stopping`. */
  readonly signal: AbortSignal;
}

/** The function that a worker runs for each range that it owns. Its promise is awaited. */
export type WorkFunction = (context: WorkContext) => unknown;

export interface RunsParts {
  readonly work: WorkFunction;
  readonly clock: Clock;
  readonly timers: Timers;
  /** How long a call may take to return once it is told to stop. */
  readonly releaseMs: number;
  readonly partitionOf: (range: OwnedRange, stopping: AbortSignal) => Promise<number | undefined>;
  readonly mayStart: (range: OwnedRange) => boolean;
  readonly onSetback: (range: OwnedRange, setback: Setback | undefined) => void;
  readonly warn: (error: unknown) => void;
}

interface Run {
  readonly lost: LinkedAbort;
  readonly stopping: LinkedAbort;
  readonly done: Promise<void>;
}

export class Runs {
  readonly #parts: RunsParts;
  readonly #runs = new Map<OwnedRange, Run>();
  /** The keys of the calls that were told to stop, and have not returned. */
  readonly #ending = new PendingLosses();
  /**
   * How long a call must run before it counts as working. A failure can be as slow as a timeout.
   */
  #provingMs = RECOVERY_MS;
  /** A range has used up its tries, and no call has worked since. New ranges get one try. */
  #isFailing = false;

  constructor(parts: RunsParts) {
    this.#parts = parts;
  }

  start(range: OwnedRange): void {
    if (this.#runs.has(range) || range.signal.aborted) return;
    const lost = linkAborts(range.signal);
    const stopping = linkAborts(lost.signal);
    setMaxListeners(Infinity, lost.signal, stopping.signal);
    const done = this.#run(range, { stopping: stopping.signal, signal: lost.signal });
    this.#runs.set(range, { lost, stopping, done });
    stopping.signal.addEventListener("abort", () => {
      this.#ending.add(range, done);
      void done.then(() => this.#runs.delete(range));
    });
  }

  /**
   * Resolves when the call has returned. One that takes too long is told that its lease is lost.
   */
  async stop(range: OwnedRange): Promise<void> {
    const { releaseMs, timers } = this.#parts;
    const run = this.#runs.get(range);
    if (run === undefined) return;
    run.stopping.abort();
    const ended = await limited(run.done, timers, releaseMs, run.lost.signal);
    if (ended.kind === "timedOut") run.lost.abort();
    await run.done;
  }

  whenIdle(): Promise<void> {
    return this.#ending.all();
  }

  async #run(range: OwnedRange, signals: Pick<WorkContext, "signal" | "stopping">): Promise<void> {
    const { clock, mayStart, onSetback, partitionOf, timers, warn, work } = this.#parts;
    const { stopping } = signals;
    const isStopping = (): boolean => stopping.aborted;
    const later = (ms: number, run: () => void, signal: AbortSignal): void =>
      void sleep(timers, ms, signal).then(() => signal.aborted || run());
    await this.#awaitEarlier(range, stopping);
    const context = {
      partition: await partitionOf(range, stopping),
      range,
      fenceToken: range.fenceToken,
      ...signals,
    };
    const onWorking = (): void => {
      this.#isFailing = false;
      onSetback(range, undefined);
    };
    if (this.#isFailing) onSetback(range, { why: undefined });
    for (let failures = this.#isFailing ? FAILURES_MAX - 1 : 0; !isStopping();) {
      if (!mayStart(range)) {
        await sleep(timers, LEASE_LOOK_MS, stopping);
        continue;
      }
      const [call, startMs] = [linkAborts(stopping), clock.nowMs()];
      if (failures > 0) {
        later(this.#provingMs, onWorking, call.signal);
        later(STEADY_MS, () => (failures = 0), call.signal);
      }
      try {
        await work(context);
        if (!isStopping()) onWorking();
        return;
      } catch (thrown) {
        const error = toError(thrown);
        if (!isStopping() || error.name !== "AbortError") warn(error);
        if (isStopping()) return;
        const why = ++failures < FAILURES_MAX ? undefined : `its worker threw: ${error.message}`;
        this.#provingMs = Math.min(STEADY_MS, RECOVERY_MS + 1.5 * (clock.nowMs() - startMs));
        this.#isFailing ||= why !== undefined;
        onSetback(range, { why });
      } finally {
        call.abort();
        call.release();
      }
      await sleep(timers, Math.min(BACKOFF_MS * 2 ** (failures - 1), BACKOFF_MS_MAX), stopping);
    }
  }

  async #awaitEarlier(range: OwnedRange, stopping: AbortSignal): Promise<void> {
    const { onSetback, releaseMs, timers } = this.#parts;
    const calls = this.#ending.overlapping(range);
    if (calls.length === 0) return;
    const earlier = Promise.all(calls);
    if ((await limited(earlier, timers, releaseMs, stopping)).kind === "timedOut") {
      onSetback(range, { why: "an earlier call of its worker has not returned" });
    }
    await earlier;
    onSetback(range, undefined);
  }
}
