/**
 * Runs a worker's function once for each owned range. Two calls for one key never overlap in a
 * process, because each waits until the earlier calls for its keys have returned.
 */

import { setMaxListeners } from "node:events";
import type { Clock, Timers } from "../client/ports.ts";
import { DELAYS, Retry } from "../client/retry.ts";
import { limited, type LinkedAbort, linkAborts, sleep } from "../client/wait.ts";
import type { FenceToken } from "../fence/guard/admission.ts";
import type {
  OwnedRange,
  ParticipantEntry,
  RangeParticipant,
  Reshaped,
} from "../fence/participant.ts";
import { toError } from "../errors.ts";
import { PendingLosses } from "../node/ranges/pending-losses.ts";
import { discardPrepared } from "../node/ranges/prepared.ts";
import type { PreparationFailure } from "../node/ranges/range-entry.ts";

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
  /** How many partitions the keyspace has. undefined exactly when `partition` is. */
  readonly partitions?: number | undefined;
  /** `range.prepared` is the result of the worker's `incoming` listener, if there is one. */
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

type Numbering = Pick<WorkContext, "partition" | "partitions">;

export interface RunsParts {
  readonly keyspace: string;
  readonly work: WorkFunction;
  readonly clock: Clock;
  readonly timers: Timers;
  /** How long a call may take to return once it is told to stop. */
  readonly releaseMs: number;
  readonly numberingOf: (range: OwnedRange, stopping: AbortSignal) => Promise<Numbering>;
  readonly mayStart: (range: OwnedRange) => boolean;
  readonly onFailure: (range: OwnedRange, failure: PreparationFailure | undefined) => void;
  readonly onReshaped: () => void;
  readonly warn: (error: unknown) => void;
}

/** A range's `application` state. */
interface Run {
  readonly range: OwnedRange;
  readonly lost: LinkedAbort;
  readonly stopping: LinkedAbort;
  readonly done: Promise<void>;
}

export class Runs implements RangeParticipant {
  readonly keyspace: string;
  readonly flushes: { readonly limitMs: number; readonly atOnce: number };
  readonly #parts: RunsParts;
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
    this.keyspace = parts.keyspace;
    this.flushes = { limitMs: parts.releaseMs, atOnce: Infinity };
  }

  acquired(range: OwnedRange, entry: ParticipantEntry): void {
    if (runOf(range, entry) !== undefined || range.signal.aborted) return;
    const lost = linkAborts(range.signal);
    const stopping = linkAborts(lost.signal);
    setMaxListeners(Infinity, lost.signal, stopping.signal);
    const done = this.#run(range, { stopping: stopping.signal, signal: lost.signal });
    entry.application = { range, lost, stopping, done } satisfies Run;
    stopping.signal.addEventListener("abort", () => this.#ending.add(range, done));
  }

  reshaped(ranges: Reshaped<OwnedRange>, { after, before }: Reshaped<ParticipantEntry>): void {
    this.#parts.onReshaped();
    for (const entry of before) void this.releasing(entry.range, entry);
    after.forEach((entry, at) => this.acquired(ranges.after[at] ?? entry.range, entry));
  }

  /**
   * Resolves when the call has returned. One that takes too long is told that its lease is lost.
   */
  async releasing(range: OwnedRange, entry: ParticipantEntry): Promise<void> {
    const { releaseMs, timers } = this.#parts;
    const run = runOf(range, entry);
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
    const { clock, mayStart, numberingOf, onFailure, timers, warn, work } = this.#parts;
    const { stopping } = signals;
    const isStopping = (): boolean => stopping.aborted;
    const later = (ms: number, run: () => void, signal: AbortSignal): void =>
      void sleep(timers, ms, signal).then(() => signal.aborted || run());
    await this.#awaitEarlier(range, stopping);
    const context = {
      ...(await numberingOf(range, stopping)),
      range,
      fenceToken: range.fenceToken,
      ...signals,
    };
    const onWorking = (): void => {
      this.#isFailing = false;
      onFailure(range, undefined);
    };
    if (this.#isFailing) onFailure(range, { why: undefined });
    const retry = new Retry(DELAYS.lasting, { timers }, stopping);
    if (this.#isFailing) while (retry.failures < FAILURES_MAX - 1) retry.nextMs();
    while (!isStopping()) {
      if (!mayStart(range)) {
        await sleep(timers, LEASE_LOOK_MS, stopping);
        continue;
      }
      const [call, startMs] = [linkAborts(stopping), clock.nowMs()];
      if (retry.failures > 0) {
        later(this.#provingMs, onWorking, call.signal);
        later(STEADY_MS, () => retry.reset(), call.signal);
      }
      try {
        await work(context);
        if (!isStopping()) onWorking();
        return;
      } catch (thrown) {
        const error = toError(thrown);
        if (!isStopping() || error.name !== "AbortError") warn(error);
        if (isStopping()) return;
        discardPrepared(range);
        const isLast = retry.failures + 1 >= FAILURES_MAX;
        const why = isLast ? `its worker threw: ${error.message}` : undefined;
        this.#provingMs = Math.min(STEADY_MS, RECOVERY_MS + 1.5 * (clock.nowMs() - startMs));
        this.#isFailing ||= why !== undefined;
        onFailure(range, { why });
      } finally {
        call.abort();
        call.release();
      }
      await retry.wait();
    }
    discardPrepared(range);
  }

  async #awaitEarlier(range: OwnedRange, stopping: AbortSignal): Promise<void> {
    const { onFailure, releaseMs, timers } = this.#parts;
    const calls = this.#ending.overlapping(range);
    if (calls.length === 0) return;
    const earlier = Promise.all(calls);
    // The range counts as loading meanwhile, or a trial would be passed before this wait fails.
    onFailure(range, { why: undefined });
    if ((await limited(earlier, timers, releaseMs, stopping)).kind === "timedOut") {
      onFailure(range, { why: "an earlier call of its worker has not returned" });
    }
    await earlier;
    onFailure(range, undefined);
  }
}

function runOf(range: OwnedRange, { application }: ParticipantEntry): Run | undefined {
  const run = application as Run | undefined;
  return run?.range === range ? run : undefined;
}
