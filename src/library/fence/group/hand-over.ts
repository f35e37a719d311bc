/**
 * Handing ranges over in one group, as their successors were asked for (law 12): nothing new is
 * admitted, what was admitted ends or its time is up, the guard closes, and only then the directory
 * is told. However long its answer takes, the range stays closed here until it is known:
 *
 *   draining --(nothing in hand, or the time is up)--> closed --(released)--> ended
 *   draining --(taken back)--> held        closed --(refused: taken back, successor gone)--> held
 *
 * The release names the request, so that a late copy of it can't give the range up once it is
 * served here again.
 */

import type { Epoch, GroupId, Revision } from "../../../common/base/brands.ts";
import { smallest } from "../../../common/base/collections/extremes.ts";
import { leaseCall } from "../../client/calls/lease-call.ts";
import { asCoordinationError } from "../../client/errors.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { Waker } from "../../client/wait.ts";
import type { ItemOutcome, RangeRecord } from "../../../common/wire/api.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import {
  type AskedHandOver,
  type AskedHold,
  type AskedRange,
  type Hold,
  holdKindAt,
  isAsked,
} from "../leases/hold.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import { refusedEvent } from "../seat-events.ts";
import type { GroupContext, GroupSteps } from "./group-context.ts";
import type { HandOverProgress, RangeUsers } from "./range-users.ts";

const RELEASE_DEADLINE_MS = 5_000;
/**
 * A shard keeps a session's last 4,096 changes until a renewal, and a hand-over makes two. If they
 * overflow, the planner takes the node for silent and moves nothing more until it renews.
 */
const HAND_OVERS_PER_RENEWAL = 500;

/** `kept`: the range is served here again. `over`: it is no longer ours, for another reason. */
type Became = "handedOver" | "kept" | "over";

/** Hooks for a node that copies its ranges' data to other nodes. */
export interface RangeCopies {
  /**
   * Resolves when this process has checked in with the group. It is awaited before a range with
   * replicas is accepted, because the cluster removes the replicas of an owner that has not. It may
   * reject with a CoordinationError.
   */
  announce(group: GroupId): Promise<void>;
  /** Is awaited before any ranges are accepted. It may reject with a CoordinationError. */
  prepare?(group: GroupId, records: readonly RangeRecord[]): Promise<void>;
  /**
   * Is asked before the epochs of grants are stored. It resolves to the reasons for giving some of
   * them up as untrusted, by range id, or rejects with a CoordinationError. undefined: none.
   */
  objectTo?(
    group: GroupId,
    records: readonly RangeRecord[],
  ): Promise<ReadonlyMap<string, string>> | undefined;
  /** Takes the place of the epoch memory's `lowWater` when a grant is judged. */
  provenEpoch?(record: RangeRecord): Epoch;
  /** An owned range has a newer descriptor under the same epoch. It must not call the seat. */
  onRecord(record: RangeRecord): void;
  /**
   * Takes the place of the release when the guard has closed for a successor that has a copy of the
   * range. It is called once for each request, and resolves when the directory has decided or the
   * seat has stopped. It must not reject. `isIdle`: every admitted request has finished.
   */
  handOver(
    record: RangeRecord,
    ask: {
      readonly revision: Revision;
      readonly successorId: string;
      readonly isIdle: boolean;
      readonly wasAsked?: boolean | undefined;
    },
  ): Promise<{ readonly became: Became; readonly revision: Revision }>;
}

export interface HandOverContext extends GroupContext {
  readonly copies: RangeCopies | undefined;
  readonly users?: RangeUsers | undefined;
}

export class HandOvers {
  readonly #with: HandOverContext;
  readonly #keeper: LeaseKeeper;
  readonly #on: GroupSteps;
  readonly #draining = new Waker();
  readonly #releasing = new Waker();
  readonly #onIdle = (): void => this.#draining.wake();
  /** When the time to drain is up, for each request to hand a range over. */
  readonly #drainUntilMs = new WeakMap<AskedHandOver, number>();
  /** The ids of the ranges for which `copies.handOver` is running. */
  readonly #withCopies = new Set<string>();
  #unrenewedCount = 0;

  constructor(context: HandOverContext, keeper: LeaseKeeper, events: GroupSteps) {
    this.#with = context;
    this.#keeper = keeper;
    this.#on = events;
  }

  /** Something was asked for, or may now be given up. */
  wake(): void {
    this.#draining.wake();
    this.#releasing.wake();
  }

  /** Runs until stopped. */
  async run(): Promise<void> {
    await Promise.all([this.#drain(), this.#release()]);
  }

  async #drain(): Promise<void> {
    const { clock, drainMs, stopped, timers } = this.#with;
    while (!stopped.aborted) {
      const open = this.#keeper.queued("draining").filter(isAsked);
      const untilMs = clock.nowMs() + drainMs;
      for (const { handOver } of open) {
        if (!this.#drainUntilMs.has(handOver)) this.#drainUntilMs.set(handOver, untilMs);
      }
      const drained = open.filter((hold) => this.#isDrained(hold));
      if (drained.length > 0) {
        this.#on.step({ kind: "drained", ranges: drained.map(toAskedRange) });
        for (const hold of drained) this.#with.users?.ranges.onClosed(hold);
        this.#releasing.wake();
        continue;
      }
      for (const hold of open) {
        const progress = this.#progressOf(hold);
        if (progress?.isDone === false) progress.whenDone(this.#onIdle);
        else hold.work.whenIdle(this.#onIdle);
      }
      await this.#draining.pause(timers, this.#restMs(open), stopped);
    }
  }

  async #release(): Promise<void> {
    const { copies, stopped } = this.#with;
    const isUnderWay = ({ record }: Hold): boolean =>
      this.#withCopies.has(record.descriptor.rangeId);
    await new Retry(DELAYS.directory, this.#with, stopped, this.#releasing).whenWoken(async () => {
      const drained = this.#on.mayGiveUp()
        ? this.#keeper.queued("drained", ITEMS_MAX, isUnderWay)
        : [];
      const due: AskedHold[] = [];
      for (const hold of drained.filter(isAsked)) {
        const { handOver, record } = hold;
        const hasCopy = record.descriptor.replicas.some(
          (one) => one.nodeId === handOver.successorId,
        );
        if (copies !== undefined && hasCopy) void this.#handOverCopy(copies, hold);
        else due.push(hold);
      }
      if (drained.length === 0) return "idle";
      return due.length === 0 || (await this.#releaseOnce(due)) ? "done" : "failed";
    });
  }

  async #handOverCopy(copies: RangeCopies, hold: AskedHold): Promise<void> {
    const range = toAskedRange(hold);
    const ask = {
      ...hold.handOver,
      isIdle: hold.work.count === 0,
      wasAsked: this.#progressOf(hold)?.wasAsked,
    };
    this.#withCopies.add(range.rangeId);
    const { became, revision } = await copies.handOver(hold.record, ask);
    this.#withCopies.delete(range.rangeId);
    if (this.#with.stopped.aborted) return;
    this.#settle([range], () => became, revision);
    this.#releasing.wake();
  }

  /** False: nothing is known, try again after a while. */
  async #releaseOnce(due: readonly AskedHold[]): Promise<boolean> {
    const { client, emit, group, owner, stopped } = this.#with;
    const asked = due.map(toAskedRange);
    try {
      const ranges = due.map(({ epoch, handOver, record }) => {
        const { descriptorRevision, rangeId } = record.descriptor;
        return { rangeId, epoch, handOverRevision: handOver.revision, descriptorRevision };
      });
      const answer = await client.ownership.release(
        { owner, group, ranges },
        leaseCall({ deadlineMs: RELEASE_DEADLINE_MS, signal: stopped }),
      );
      if (stopped.aborted) return false;
      const byId = new Map(answer.outcomes.map((outcome) => [outcome.rangeId, outcome]));
      const fate = (range: AskedRange): Became | undefined =>
        becameOf(byId.get(range.rangeId), range);
      return this.#settle(asked, fate, answer.header.revision);
    } catch (error) {
      const failure = asCoordinationError(error);
      if (!stopped.aborted) emit(refusedEvent("release", failure, group));
      return false;
    }
  }

  /** Whether every range was answered for good. */
  #settle(
    asked: readonly AskedRange[],
    fate: (range: AskedRange) => Became | undefined,
    revision: Revision,
  ): boolean {
    const of = (became: Became): AskedRange[] => asked.filter((range) => fate(range) === became);
    const [kept, over, handedOver] = [of("kept"), of("over"), of("handedOver")];
    this.#on.step({ kind: "handedOver", ranges: handedOver, revision });
    for (const range of over) this.#on.step({ kind: "refused", range, revision });
    this.#on.step({ kind: "handOverRefused", ranges: kept });
    // Their leases may have missed some renewals.
    if (kept.length > 0) this.#on.renewSoon();
    this.#unrenewedCount += handedOver.length;
    if (this.#unrenewedCount >= HAND_OVERS_PER_RENEWAL) {
      this.#unrenewedCount = 0;
      this.#on.renewSoon();
    }
    return handedOver.length + over.length + kept.length === asked.length;
  }

  #isDrained(hold: AskedHold): boolean {
    const nowMs = this.#with.clock.nowMs();
    if (holdKindAt(hold, nowMs) !== "draining") return true;
    const isIdle = hold.work.count === 0 && this.#progressOf(hold)?.isDone !== false;
    return isIdle || this.#untilMs(hold) <= nowMs;
  }

  #progressOf(hold: Hold): HandOverProgress | undefined {
    return this.#with.users?.ranges.handOverOf(hold);
  }

  /** Until the next range's time is up; undefined: none drains. */
  #restMs(open: readonly AskedHold[]): number | undefined {
    if (open.length === 0) return undefined;
    const untilMs = smallest(open.map((hold) => this.#untilMs(hold)));
    return Math.max(0, untilMs - this.#with.clock.nowMs());
  }

  #untilMs(hold: AskedHold): number {
    const [progress, deadlineMs] = [this.#progressOf(hold), hold.lease.deadlineMs ?? 0];
    if (progress?.isDone === false) return deadlineMs;
    const untilMs = this.#drainUntilMs.get(hold.handOver) ?? 0;
    return Math.min(untilMs, progress?.requestsUntilMs ?? Infinity, deadlineMs);
  }
}

/** What the answer to a release makes of a range; undefined: it says nothing for good. */
function becameOf(outcome: ItemOutcome | undefined, { epoch }: AskedRange): Became | undefined {
  if (outcome === undefined || outcome.mayBeElsewhere === true) return undefined;
  const { refused } = outcome;
  if (refused === undefined) return "handedOver";
  // What was split or merged has no successor.
  if (refused === "NO_SUCCESSOR" || hasOtherBounds(outcome, epoch)) return "kept";
  return OVER.has(refused) ? "over" : undefined;
}

/** A release was refused, although the range is ours under that very epoch: it was reshaped. */
function hasOtherBounds({ currentEpoch, refused }: ItemOutcome, epoch: Epoch): boolean {
  return refused === "STALE_EPOCH" && currentEpoch === epoch;
}

/** It is over with the hold, whatever became of the request. */
const OVER: ReadonlySet<NonNullable<ItemOutcome["refused"]>> = new Set([
  "STALE_EPOCH",
  "NOT_OWNER",
  "NOT_FOUND",
]);

function toAskedRange({ epoch, handOver, record }: AskedHold): AskedRange {
  return { rangeId: record.descriptor.rangeId, epoch, revision: handOver.revision };
}
