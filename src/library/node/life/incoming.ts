/**
 * The ranges that a node loads before they are handed over to it (law 54, decision 0127). Shards'
 * leaders ask for them in the answers to readiness reports. A result reaches `acquired` only if the
 * node's watch has shown the owner releasing that very range to this node. In every other case the
 * listener's signal aborts.
 */

import { spansEqual, spansOverlap } from "../../../common/base/span.ts";
import type { ReportReadinessRequest, WatchFrame } from "../../../common/wire/api.ts";
import type { IncomingAsk } from "../../../common/wire/rpcs/readiness.ts";
import type { Clock, Timers } from "../../client/ports.ts";
import { limited, onAbort } from "../../client/wait.ts";
import type { OwnedRange } from "../../fence/participant.ts";
import { isInUse } from "../ranges/lifecycle.ts";
import type { Participants } from "../ranges/participants.ts";
import { setPrepared } from "../ranges/prepared.ts";
import type { RangeTable } from "../ranges/range-table.ts";

/** So many listeners run at a time. One that ignores its signal counts until it returns. */
const RUNNING_MAX = 4;
/** Quick listeners may have so much work queued, so that they need not wait for the leader. */
const QUEUE_MS = 1_000;
const ASKED_MAX = 256;
/** An ask that has gone may have become a hand-over, which the watch has yet to show. */
const CALL_OFF_MS = 1_000;
/** Once the watch has shown it, this node has yet to accept the range and renew its lease. */
const ACCEPT_MS = 60_000;
/** A whole round of failures that take so long has held up a drain for nothing. */
const SLOW_FAILURE_MS = 10_000;
/** The node then prepares nothing for so many times as long as the last of them took. */
const PAUSE_FACTOR = 10;

export interface IncomingParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly stopped: AbortSignal;
  readonly participants: Pick<Participants, "canPrepare" | "prepare">;
  readonly ranges: () => Pick<RangeTable, "get" | "losing" | "within">;
  /** Has the node report to one shard at once, or to all. */
  readonly report: (group?: number) => void;
  readonly warn: (error: unknown) => void;
}

interface Job extends IncomingAsk {
  readonly group: number;
  readonly controller: AbortController;
  state: "queued" | "running" | "prepared" | "over";
  value?: unknown;
  tookMs?: number;
  /** The epoch that this very hand-over has given to this node. */
  grantedEpoch?: number | undefined;
  /** Set while the job waits for its grant, although the leader no longer lists it. */
  cancelTimer?: (() => void) | undefined;
}

export class Incoming {
  readonly #parts: IncomingParts;
  /** By range id. A job that is over stays while it is listed, so that it is not begun again. */
  readonly #jobs = new Map<string, Job>();
  #runningCount = 0;
  /** The running listeners whose time is up. */
  #hungCount = 0;
  /** How long the last load took that succeeded, and how many have failed slowly since. */
  #lastLoadMs = Infinity;
  #slowFailureCount = 0;
  #pausedUntilMs = -Infinity;

  constructor(parts: IncomingParts) {
    this.#parts = parts;
    onAbort(parts.stopped, () => {
      for (const job of this.#jobs.values()) this.#forget(job, "the node has stopped");
    });
  }

  /** The fields of the next readiness report to the shard. */
  report(group: number): Pick<ReportReadinessRequest, "incomingMax" | "preparedAskIds"> {
    const { clock, participants } = this.#parts;
    const isPaused = this.#hungCount === RUNNING_MAX || clock.nowMs() < this.#pausedUntilMs;
    const queued = Math.floor((RUNNING_MAX * QUEUE_MS) / Math.max(1, this.#lastLoadMs));
    const max = Math.min(ASKED_MAX, Math.max(RUNNING_MAX, queued));
    const ids = [...this.#jobs.values()].flatMap(({ askId, cancelTimer, state, ...job }) => {
      const isDone = state === "prepared" || state === "over";
      return job.group === group && isDone && cancelTimer === undefined ? askId : [];
    });
    return {
      incomingMax: participants.canPrepare && !isPaused ? max : undefined,
      preparedAskIds: ids.length > 0 ? ids : undefined,
    };
  }

  /** `asks` are all that the shard's leader has for this node. */
  follow(group: number, asks: readonly IncomingAsk[]): void {
    if (this.#parts.stopped.aborted) return;
    const listed = new Set(asks.map(({ askId }) => askId));
    for (const job of this.#jobs.values()) {
      if (job.group !== group || listed.has(job.askId)) continue;
      if (job.state !== "prepared") this.#forget(job, "the hand-over does not wait any longer");
      else job.cancelTimer ??= this.#awaitGrant(job);
    }
    for (const ask of asks) {
      const known = this.#jobs.get(ask.rangeId);
      if (known?.askId === ask.askId && known.group === group) {
        known.cancelTimer?.();
        known.cancelTimer = undefined;
        continue;
      }
      if (known !== undefined) this.#forget(known, "the hand-over was called off");
      const controller = new AbortController();
      this.#jobs.set(ask.rangeId, { ...ask, group, controller, state: "queued" });
    }
    this.#advance();
  }

  /** Runs before the seat reads the frame, and must not call the application. */
  onFrame(frame: WatchFrame): void {
    if (this.#jobs.size === 0 || frame.kind !== "changes") return;
    for (const { after, releasedEpoch } of frame.revisions.flatMap(({ changes }) => changes)) {
      const job = after && this.#jobs.get(after.descriptor.rangeId);
      if (job?.state === "prepared" && job.epoch === releasedEpoch)
        job.grantedEpoch = after?.descriptor.epoch;
    }
  }

  #awaitGrant(job: Job, waitedMs = 0): () => void {
    return this.#parts.timers.after(CALL_OFF_MS, () => {
      const isGranted = job.grantedEpoch !== undefined && this.#parts.ranges().get(job.rangeId);
      if (job.state === "prepared" && isGranted && waitedMs < ACCEPT_MS)
        job.cancelTimer = this.#awaitGrant(job, waitedMs + CALL_OFF_MS);
      else this.#forget(job, "the hand-over was called off");
    });
  }

  /**
   * Runs just before the range's `acquired` listeners. Gives the range what was prepared for it,
   * ends all other loads of its keys, and returns how long its own took.
   */
  readonly handTo = (range: OwnedRange): number => {
    let tookMs = 0;
    for (const job of this.#jobs.values()) {
      if (job.keyspace !== range.keyspace || !spansOverlap(job.span, range.span)) continue;
      const isOwn = job.rangeId === range.rangeId && job.grantedEpoch === range.epoch;
      if (job.state === "prepared" && isOwn && spansEqual(job.span, range.span)) {
        const { controller, value } = job;
        setPrepared(range, { value, abort: (why) => abort(controller, why) });
        tookMs = job.tookMs ?? 0;
        job.state = "over";
        job.value = undefined;
      } else this.#end(job, "the keys have come to this node in another way");
    }
    return tookMs;
  };

  #advance(): void {
    const ranges = this.#parts.ranges();
    for (const job of this.#jobs.values()) {
      if (this.#runningCount === RUNNING_MAX) return;
      // A range may come back before this node's own listeners have let go of it.
      if (job.state !== "queued" || ranges.losing.overlapping(job).length > 0) continue;
      if (ranges.within(job.keyspace, job.span).some(({ state }) => isInUse(state))) continue;
      this.#run(job).catch(this.#parts.warn);
    }
  }

  async #run(job: Job): Promise<void> {
    const { clock, participants, report, stopped, timers, warn } = this.#parts;
    const { controller, epochFloor, keyspace, limitMs, rangeId, span } = job;
    const startMs = clock.nowMs();
    job.state = "running";
    this.#runningCount++;
    const { signal } = controller;
    const call = participants.prepare({ keyspace, rangeId, span, epochFloor, signal });
    const ended = await limited(call, timers, limitMs, stopped);
    const tookMs = clock.nowMs() - startMs;
    const result = ended.kind === "answered" ? ended.value : undefined;
    if (job.state === "running" && result !== undefined) {
      this.#lastLoadMs = tookMs;
      this.#slowFailureCount = 0;
      Object.assign(job, { state: "prepared", value: result.value, tookMs });
    } else if (job.state === "running") {
      if (tookMs >= SLOW_FAILURE_MS && ++this.#slowFailureCount % RUNNING_MAX === 0)
        this.#pausedUntilMs = clock.nowMs() + PAUSE_FACTOR * tookMs;
      const isLate = ended.kind === "timedOut";
      const what = `an incoming listener for range ${rangeId} has not returned in ${limitMs} ms`;
      if (isLate) warn(new Error(`${what}, so the hand-over goes ahead; find out what it awaits`));
      this.#end(job, isLate ? "the time to prepare the range is up" : "the preparation has failed");
    }
    const hung = Number(ended.kind === "timedOut");
    this.#hungCount += hung;
    report(job.group);
    await call;
    this.#hungCount -= hung;
    this.#runningCount--;
    if (hung > 0) report();
    this.#advance();
  }

  #end(job: Job, why: string): void {
    if (job.state === "over") return;
    job.state = "over";
    job.value = undefined;
    abort(job.controller, why);
  }

  #forget(job: Job, why: string): void {
    job.cancelTimer?.();
    this.#jobs.delete(job.rangeId);
    this.#end(job, why);
  }
}

function abort(controller: AbortController, why: string): void {
  controller.abort(new DOMException(why, "AbortError"));
}
