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
import { toError } from "../request/errors.ts";
import { FinalFlushError } from "../node/ranges/failed-flushes.ts";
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
/**
 * A late call may still be saving, so balancing leaves it alone (law 56). After as long as law 50
 * gives a load, it counts as hung: its range is reported as unready, and goes elsewhere.
 */
const HUNG_MS = 300_000;
const HUNG = { why: "its worker has not returned since it was told to stop" };

/** What a worker's function is told about its range. */
export interface WorkContext {
  /** The range's number, from 0 in key order. Reading it throws if ranges were split or merged. */
  readonly partition: number | undefined;
  /** How many partitions the keyspace has. Reading it throws when reading `partition` does. */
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

type Numbering = Readonly<Record<"partition" | "partitions", number>>;

export interface RunsParts {
  readonly keyspace: string;
  readonly work: WorkFunction;
  readonly clock: Clock;
  readonly timers: Timers;
  /** How long a call may take to return once it is told to stop. */
  readonly releaseMs: number;
  /** Resolves to undefined if ranges of the keyspace have been split or merged. */
  readonly numberingOf: (
    range: OwnedRange,
    stopping: AbortSignal,
  ) => Promise<Numbering | undefined>;
  readonly mayStart: (range: OwnedRange) => boolean;
  readonly onFailure: (range: OwnedRange, failure: PreparationFailure | undefined) => void;
  readonly onReshaped: () => void;
  readonly warn: (error: unknown) => void;
}

/** A range's `application` state. */
interface Run {
  readonly range: OwnedRange;
  readonly stopping: LinkedAbort;
  /** Resolves to the error of a call that has failed after it was told to stop. */
  readonly done: Promise<Error | undefined>;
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
    const stopping = linkAborts(range.signal);
    setMaxListeners(Infinity, stopping.signal);
    const done = this.#run(range, stopping.signal);
    entry.application = { range, stopping, done } satisfies Run;
    stopping.signal.addEventListener("abort", () => this.#ending.add(range, done));
  }

  reshaped(ranges: Reshaped<OwnedRange>, { after, before }: Reshaped<ParticipantEntry>): void {
    this.#parts.onReshaped();
    for (const entry of before) runOf(entry.range, entry)?.stopping.abort();
    after.forEach((entry, at) => this.acquired(ranges.after[at] ?? entry.range, entry));
  }

  /** Resolves when the call has returned, and rejects if it has thrown instead of saving. */
  async releasing(range: OwnedRange, entry: ParticipantEntry): Promise<void> {
    const { onFailure, releaseMs, timers } = this.#parts;
    const run = runOf(range, entry);
    if (run === undefined) return;
    run.stopping.abort();
    const ended = await limited(run.done, timers, Math.max(releaseMs, HUNG_MS), range.signal);
    if (ended.kind === "timedOut") onFailure(range, HUNG);
    const error = await run.done;
    if (ended.kind === "timedOut") onFailure(range, undefined);
    if (error !== undefined) throw new FinalFlushError(`its worker threw: ${error.message}`);
  }

  /** The call was stopped for a hand-over that did not happen, so the work starts again. */
  resumed(entry: ParticipantEntry): void {
    const { range } = entry;
    const run = runOf(range, entry);
    if (run?.stopping.signal.aborted !== true) return;
    run.stopping.release();
    entry.application = undefined;
    discardPrepared(range);
    this.acquired(range, entry);
  }

  whenIdle(): Promise<void> {
    return this.#ending.all();
  }

  async #run(range: OwnedRange, stopping: AbortSignal): Promise<Error | undefined> {
    const { clock, mayStart, numberingOf, onFailure, timers, warn, work } = this.#parts;
    const isStopping = (): boolean => stopping.aborted;
    const later = (ms: number, run: () => void, signal: AbortSignal): void =>
      void sleep(timers, ms, signal).then(() => signal.aborted || run());
    await this.#awaitEarlier(range, stopping);
    const context = contextOf(range, stopping, await numberingOf(range, stopping));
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
        return undefined;
      } catch (thrown) {
        const error = toError(thrown);
        if (isStopping() && error.name === "AbortError") return undefined;
        warn(error);
        if (isStopping()) return error;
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
    return undefined;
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

/**
 * A function that selects its work by a number which its range lacks would do nothing, without any
 * error. So reading the number throws. Logging or spreading the context does not read it.
 */
function contextOf(range: OwnedRange, stopping: AbortSignal, numbering?: Numbering): WorkContext {
  const context = { range, fenceToken: range.fenceToken, stopping, signal: range.signal };
  if (numbering !== undefined) return { ...numbering, ...context };
  const get = (): never => {
    throw new Error(
      `keyspace ${range.keyspace} has no partition numbers, because it was split or merged; ` +
        "select the work by range.span, or run the workers on a new keyspace",
    );
  };
  return Object.defineProperties(context as WorkContext, {
    partition: { get },
    partitions: { get },
  });
}

function runOf(range: OwnedRange, { application }: ParticipantEntry): Run | undefined {
  const run = application as Run | undefined;
  return run?.range === range ? run : undefined;
}
