/**
 * The condition of one node's process in one keyspace (law 39). The node is sick from its first
 * failure. It is well again when the failed ranges recover where they are, or, once they have been
 * taken away, when it has served a new range for a while.
 */

import type { OpenOrders } from "../readiness/acceptances.ts";
import { Pace } from "../readiness/pace.ts";
import {
  type Counts,
  type Fitness,
  type LongWait,
  READINESS_TUNING as TUNING,
  type Unready,
} from "../readiness/fitness.ts";
import { STEP_WAITS, waitAfter, waitByAge } from "../../../../common/base/time/step-waits.ts";

export interface Failing extends Unready {
  readonly sinceMs: number;
  readonly isTrial: boolean;
  /** The node has had ready ranges for as long as this one has failed. */
  readonly isAmongReady: boolean;
}

interface Sickness {
  readonly sinceMs: number;
  /** "": nothing is known to have failed, and the node is only under suspicion. */
  why: string;
  /** Infinity while the node has failing ranges. */
  trialAtMs: number;
  trial?: { readonly startMs: number; readyAtMs?: number | undefined } | undefined;
}

export class Condition {
  /** By range id. */
  readonly failing: Map<string, Failing> = new Map();
  /** Unready ranges that the last report had no room to name. */
  unnamedCount = 0;
  readyCount = 0;
  sickness: Sickness | undefined;
  /** What the node's last report has shown to be waiting for the application. */
  wait: LongWait | undefined;
  /** Since when the node has been reporting that its renewals get no answer. */
  deafSinceMs: number | undefined;
  /** The grants and hand-overs that the log shows it to have left open. */
  orders: OpenOrders | undefined;
  /** The last range for which it had taken too long, as of when that went to another node. */
  givenUp: { readonly sinceMs: number; readonly why: string } | undefined;
  readonly #pace = new Pace();
  /** By range id: failures that have just ended. One that returns goes on where it stopped. */
  readonly #paused = new Map<string, { readonly forMs: number; readonly atMs: number }>();
  #heldCount = 0;
  #preparingCount = 0;
  #setbackCount = 0;
  #failedAtMs = -Infinity;
  /** When the first of the trials that have failed in a row was planned. */
  #trialsSinceMs = -Infinity;
  #lastTrialAtMs = -Infinity;
  #steadyAtMs = -Infinity;

  /** Whether nothing changes here by time alone, once the node's ranges have been counted. */
  get isCalm(): boolean {
    return this.failing.size === 0 && this.sickness?.trial === undefined;
  }

  /**
   * `incomingCount` ranges are on their way to the node. Only a node that reports is paced.
   * `freeSlots` is set if it loads ranges before their hand-overs, and can begin so many more.
   */
  fitness(
    incomingCount: number,
    isPaced: boolean,
    nowMs: number,
    reportAgeMs: number,
    freeSlots?: number,
  ): Fitness {
    const { failing, readyCount, sickness } = this;
    const slow = failing.size > 0 ? [...failing.values()].find(({ isSlow }) => isSlow) : undefined;
    const [isServing, why] = [readyCount > 0, sickness?.why || (slow?.why ?? "")];
    const waits = this.#waits();
    const loadsEarly = freeSlots !== undefined;
    // A plan asks this for every node in every keyspace, and spreading takes ten times as long.
    const as = (state: Fitness["state"], room = 0, trialInMs?: number): Fitness => {
      return { state, room, isServing, reportAgeMs, why, trialInMs, waits, loadsEarly };
    };
    if (sickness !== undefined && nowMs < sickness.trialAtMs) {
      const trialInMs = sickness.trialAtMs === Infinity ? undefined : sickness.trialAtMs - nowMs;
      return as("sick", 0, trialInMs);
    }
    if (slow !== undefined || this.unnamedCount > 0 || this.wait?.isUnusual) return as("slow");
    if (sickness !== undefined) return as("onTrial", sickness.trial ? 0 : 1 - incomingCount);
    if (nowMs < this.#steadyAtMs) return as("recovering");
    if (this.orders?.isStalled === true) return as("ready");
    const least = loadsEarly ? TUNING.preparedWindow : 0;
    const window = Math.max(least, this.#pace.window(readyCount));
    const room = Math.min(window - this.#pace.backlog - incomingCount, freeSlots ?? Infinity);
    return as("ready", isPaced ? room : Infinity);
  }

  #waits(): Fitness["waits"] {
    for (const { overdue } of this.failing.values()) if (overdue) return "overdue";
    return this.#isWaiting ? "long" : undefined;
  }

  get #isWaiting(): boolean {
    return this.wait !== undefined || this.orders?.isStalled === true;
  }

  /** No range is failing or on its way to being ready. */
  get isSettled(): boolean {
    return this.failing.size === 0 && !this.isPreparing && !this.#isWaiting;
  }

  get isPreparing(): boolean {
    return this.#pace.backlog + this.#preparingCount > 0;
  }

  /** How long the ranges that the node had before its first report took to prepare is not known. */
  restartPace(): void {
    this.#pace.restart();
  }

  /** Makes the node pass a trial, although nothing is known against it. */
  suspect(nowMs: number): void {
    this.sickness ??= { sinceMs: nowMs, why: "", trialAtMs: nowMs };
  }

  noteHeld(heldCount: number, isPaced: boolean, nowMs: number): void {
    const arrivedCount = heldCount - this.#heldCount;
    this.#heldCount = heldCount;
    if (isPaced) this.#pace.noteArrivals(arrivedCount, nowMs);
    const { sickness } = this;
    if (sickness === undefined || sickness.trialAtMs === Infinity) return;
    if (arrivedCount > 0) sickness.trial ??= { startMs: nowMs };
    if (heldCount === 0) sickness.trial = undefined;
  }

  noteReport(
    counts: Omit<Counts, "keyspace">,
    unready: readonly Unready[],
    isCutShort: boolean,
    nowMs: number,
  ): void {
    const unnamedCount = isCutShort ? Math.max(0, counts.unready - unready.length) : 0;
    // A report names every keyspace of its node, and in most of them nothing fails.
    if (this.failing.size + this.#paused.size + unready.length === 0)
      return this.#noteCounts(counts, unnamedCount, nowMs);
    const hadFailures = this.#failures().length > 0;
    const earlier = this.#replaceFailing(unready, counts.ready > 0, nowMs);
    this.#noteCounts(counts, unnamedCount, nowMs);
    this.#noteRecovered(earlier, nowMs);
    this.#judge(hadFailures, nowMs);
  }

  /** The failures that the node has reported stay as they are. */
  noteOrders(orders: OpenOrders | undefined, nowMs: number): void {
    const overdue = orders?.overdue ?? [];
    const reported = [...this.failing.values()].filter((one) => one.overdue !== "acceptance");
    this.orders = orders;
    if (overdue.length === 0 && reported.length === this.failing.size) return;
    const hadFailures = this.#failures().length > 0;
    const earlier = this.#replaceFailing([...reported, ...overdue], this.readyCount > 0, nowMs);
    this.#noteRecovered(earlier, nowMs);
    this.#judge(hadFailures, nowMs);
  }

  /** Returns the ranges that were failing before. */
  #replaceFailing(
    unready: readonly Unready[],
    hasReady: boolean,
    nowMs: number,
  ): Map<string, Failing> {
    const earlier = new Map(this.failing);
    const isTrial = this.sickness?.trial !== undefined;
    // A range that the last report could not name may have been failing all along.
    const newSinceMs = this.unnamedCount > 0 ? (this.sickness?.sinceMs ?? nowMs) : nowMs;
    this.failing.clear();
    for (const [rangeId, { atMs }] of this.#paused) {
      if (nowMs - atMs > TUNING.recoveryMs) this.#paused.delete(rangeId);
    }
    for (const one of unready) {
      const known = earlier.get(one.rangeId);
      const beforeMs = this.#paused.get(one.rangeId)?.forMs ?? 0;
      const sinceMs = known?.isSlow === one.isSlow ? known.sinceMs : newSinceMs - beforeMs;
      const isAmongReady = hasReady && known?.isAmongReady !== false;
      this.failing.set(one.rangeId, {
        ...one,
        sinceMs,
        isAmongReady,
        isTrial: known?.isTrial ?? isTrial,
      });
    }
    return earlier;
  }

  /** Ranges recover one by one, so a node can count as well before its last range has. */
  #noteRecovered(earlier: ReadonlyMap<string, Failing>, nowMs: number): void {
    const recovered = [...earlier.values()].filter(({ rangeId }) => !this.failing.has(rangeId));
    for (const { rangeId, sinceMs } of recovered.filter(({ isSlow }) => !isSlow)) {
      this.#steadyAtMs = nowMs + TUNING.recoveryMs;
      this.#paused.set(rangeId, {
        forMs: Math.min(STEP_WAITS.rescue.firstMs, nowMs - sinceMs),
        atMs: nowMs,
      });
    }
  }

  #noteCounts(counts: Omit<Counts, "keyspace">, unnamedCount: number, nowMs: number): void {
    this.unnamedCount = unnamedCount;
    this.readyCount = counts.ready;
    this.#preparingCount = counts.preparing;
    const backlog = Math.max(counts.preparing, this.#heldCount - counts.ready - counts.unready);
    this.#pace.noteBacklog(backlog, nowMs);
    // Ranges that were ready and are preparing again have workers that are beginning to fail.
    if (counts.preparing - this.#pace.backlog > counts.ready) {
      this.#steadyAtMs = Math.max(this.#steadyAtMs, nowMs + TUNING.spreadMs);
    }
  }

  #judge(hadFailures: boolean, nowMs: number): void {
    const failures = this.#failures();
    const [first] = failures;
    if (first === undefined) {
      if (!hadFailures) return;
      this.sickness = undefined;
      this.#steadyAtMs = nowMs + TUNING.recoveryMs;
      return;
    }
    const areOld = failures.every(({ sinceMs }) => nowMs - sinceMs >= TUNING.toleratedMs);
    if (areOld && failures.length + this.unnamedCount <= this.readyCount) this.sickness = undefined;
    else this.#fallSick(first.why, nowMs);
  }

  /**
   * The node's service has crashed. Its port may have closed first, and the failures that this
   * caused have left the reports without recovering. The crash is blamed in their place.
   */
  noteServiceCrash(): void {
    this.#steadyAtMs = -Infinity;
    this.#paused.clear();
  }

  /** A failing range has gone to another node. */
  noteTaken(rangeId: string, nowMs: number): void {
    const taken = this.failing.get(rangeId);
    const wasFailure = taken?.isSlow === false;
    if (taken?.overdue !== undefined) this.givenUp = { sinceMs: nowMs, why: taken.why };
    this.failing.delete(rangeId);
    if (!wasFailure || this.#failures().length > 0) return;
    this.#planTrial(nowMs - (this.sickness?.trial?.startMs ?? nowMs), nowMs);
  }

  /** The node has refused a range or let its lease run out, and goes on renewing its session. */
  noteLoss(loss: { why: string; costMs: number }, heldCount: number, nowMs: number): void {
    this.#heldCount = heldCount;
    this.#fallSick(loss.why, nowMs);
    this.#planTrial(loss.costMs, nowMs);
  }

  /** Ends a trial that has gone well. A failure can take `unseenMs` to show. */
  reviewTrial(unseenMs: number, nowMs: number): void {
    const trial = this.sickness?.trial;
    if (trial === undefined) return;
    trial.readyAtMs = this.isSettled ? (trial.readyAtMs ?? nowMs) : undefined;
    if (nowMs - (trial.readyAtMs ?? nowMs) >= unseenMs + TUNING.provenMs) this.sickness = undefined;
  }

  #failures(): readonly Failing[] {
    return [...this.failing.values()].filter(({ isSlow }) => !isSlow);
  }

  #fallSick(why: string, nowMs: number): void {
    const { sinceMs = nowMs, trial } = this.sickness ?? {};
    this.sickness = { sinceMs, why: why || "no cause was given", trialAtMs: Infinity, trial };
    this.#pace.restart();
  }

  #planTrial(costMs: number, nowMs: number): void {
    if (this.sickness === undefined) return;
    const agoMs = nowMs - this.#failedAtMs;
    const hasBeenWell = this.sickness.sinceMs > this.#failedAtMs;
    // A node that fails again soon after it has passed a trial goes on where it stopped.
    if (this.sickness.sinceMs - this.#lastTrialAtMs > TUNING.memoryMs) this.#trialsSinceMs = nowMs;
    // Ranges that leave in several batches are one setback.
    if (hasBeenWell && agoMs > TUNING.memoryMs) this.#setbackCount = 1;
    else if (agoMs >= waitAfter("sickTrial", { count: this.#setbackCount })) this.#setbackCount++;
    this.#failedAtMs = nowMs;
    const row = { count: this.#setbackCount, costMs, ageMs: nowMs - this.#trialsSinceMs };
    this.sickness.trialAtMs = nowMs + Math.max(waitAfter("sickTrial", row), waitByAge(row.ageMs));
    this.#lastTrialAtMs = this.sickness.trialAtMs;
    this.sickness.trial = undefined;
  }
}
