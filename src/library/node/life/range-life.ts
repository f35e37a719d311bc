/**
 * Connects the application's ranges to the parts that want to take them away or change them: the
 * seat, the shards' planners, the mover, merges and `leave`.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import type { FailingAlarms, WatchFrame } from "../../../common/wire/api.ts";
import { onAbort, sleep } from "../../client/wait.ts";
import { type GroupContext, nextTurn } from "../../fence/group/group-context.ts";
import type { RangeUsers } from "../../fence/group/range-users.ts";
import type { Summons } from "../../fence/group/summons.ts";
import type { BoundsDecision, WishedBounds } from "../../fence/group/wishes.ts";
import { isHolding } from "../../fence/leases/hold.ts";
import type { LeaseKeeper } from "../../fence/leases/lease.ts";
import { DRAIN_MS } from "../../fence/seat.ts";
import type { SeatEvent } from "../../fence/seat-events.ts";
import type { JoinOptions } from "../join-options.ts";
import { NodeQueue, type NodeQueueParts } from "../node-queue.ts";
import { Drain } from "../ranges/drain.ts";
import { FailedFlushes } from "../ranges/failed-flushes.ts";
import { isInUse } from "../ranges/lifecycle.ts";
import { entryOf } from "../ranges/range-index.ts";
import { RangeTable, type RangeTableParts } from "../ranges/range-table.ts";
import { Health, type HealthParts } from "./health.ts";
import { Incoming } from "./incoming.ts";
import { Lapses } from "./lapses.ts";
import { ReadinessReports } from "./readiness.ts";
import { RestartTurns } from "./restart-turns.ts";
import { ServiceFaults } from "./service-faults.ts";
import { StopTime } from "./stop-time.ts";

/** A merge that has not happened by then has failed, and its ranges open again. */
const MERGE_MS = 2_000;
/**
 * A running handler would abort the move and waste its copy. This is a client's default deadline.
 */
const COPIED_DRAIN_MS = 20_000;
const HAND_OVERS_PER_TURN = 2_000;
const STOP_LOOK_MS = 50;
const UNFLUSHED = "its lease ended before it was saved";

type OwnParts = "failedFlushes" | "onUnsaved";
type Parts = Omit<RangeTableParts, "probe" | "onReadiness" | "takePrepared" | OwnParts> &
  Omit<NodeQueueParts, "preparingSinceMs"> &
  Pick<JoinOptions, "decideBounds" | "isHealthy"> &
  Pick<HealthParts, "keyspaces" | "onHealth">;

export class RangeLife implements RangeUsers {
  readonly ranges: RangeTable;
  readonly participants: Parts["participants"];
  readonly queue: NodeQueue;
  readonly health: Health | undefined;
  readonly faults: ServiceFaults;
  readonly turns: RestartTurns;
  readonly failedFlushes: FailedFlushes;
  /** One item for each keyspace with failing alarms. Call `reportNow` when the result changes. */
  failingAlarms: () => readonly FailingAlarms[] = () => [];
  readonly #parts: Parts;
  readonly #incoming: Incoming;
  readonly #lapses: Lapses;
  readonly #stopTime: StopTime;
  #reports: readonly ReadinessReports[] = [];

  constructor(parts: Parts) {
    const { isHealthy, warn } = parts;
    this.#parts = parts;
    this.participants = parts.participants;
    this.#lapses = new Lapses((group, keyspace) => {
      const shard = this.ranges.shards.find(({ keeper }) => keeper.group === group);
      return shard?.keeper.durations.get(keyspace)?.durationMs;
    });
    const report = this.reportNow;
    this.#incoming = new Incoming({ ...parts, ranges: () => this.ranges, report });
    const failedFlushes = new FailedFlushes(parts.clock, () => report());
    this.failedFlushes = failedFlushes;
    this.ranges = new RangeTable({
      ...parts,
      failedFlushes,
      onUnsaved: ({ range, status }) => {
        const isLeaving = this.#stopTime.hasBegun || status.handOver !== undefined;
        if (isLeaving && this.participants.canFlush) failedFlushes.noteGivenUp(range, UNFLUSHED);
      },
      takePrepared: this.#incoming.handTo,
      probe: (entry) => this.health?.probe(entry),
      onReadiness: (rangeId) => {
        this.queue.wake();
        this.#reportsOf(rangeId)?.wake();
      },
    });
    this.ranges.add({ onGranted: () => failedFlushes.onGranted() });
    this.faults = new ServiceFaults({ ...parts, ranges: this.ranges, report });
    this.turns = new RestartTurns(report);
    this.#stopTime = new StopTime(parts.clock, this.ranges, parts.participants);
    this.queue = new NodeQueue({
      ...parts,
      preparingSinceMs: (id) => this.ranges.unsettled.get(id),
    });
    this.health =
      isHealthy &&
      new Health({
        ...parts,
        isHealthy,
        faults: this.faults,
        ranges: this.ranges,
        heardGroupOf: (rangeId) =>
          this.#reports.some(({ isHeard }) => isHeard)
            ? this.#reportsOf(rangeId)?.keeper.group
            : undefined,
      });
    this.health?.run().catch(warn);
  }

  /** Reports to one shard without waiting for the next turn, or to all. */
  readonly reportNow = (group?: number): void => {
    for (const { keeper, wake } of this.#reports)
      if ((group ?? keeper.group) === keeper.group) wake();
  };

  onFrame(frame: WatchFrame): void {
    this.#incoming.onFrame(frame);
  }

  onEvent(event: SeatEvent): void {
    this.#lapses.onEvent(event);
    for (const reports of this.#reports) reports.onEvent(event);
    if (event.kind === "stopped") this.ranges.stop();
    this.queue.wake();
  }

  async report(context: GroupContext, keeper: LeaseKeeper, summons: Summons): Promise<void> {
    const { failedFlushes, faults, ranges, turns } = this;
    const { keyspaces, warn } = this.#parts;
    const lapses = this.#lapses;
    const stopTime = this.#stopTime;
    const sources = { keyspaces, warn, faults, lapses, ranges, summons, turns, stopTime };
    const reports = new ReadinessReports(context, keeper, {
      ...sources,
      failedFlushes,
      failingAlarms: () => this.failingAlarms(),
      incoming: this.#incoming,
    });
    reports.isLeaving = stopTime.hasBegun;
    this.#reports = [...this.#reports, reports];
    await reports.run();
    this.#reports = this.#reports.filter((one) => one !== reports);
  }

  get isFlushing(): boolean {
    return this.ranges.pace.hasQueue;
  }

  get mustKeepRanges(): boolean {
    return this.faults.mayHaveSurvivors;
  }

  isUnusable(rangeId: string): boolean {
    const entry = this.ranges.inUse(rangeId);
    return entry?.status.sickness !== undefined || entry?.state.handOver?.isFinal === true;
  }

  /**
   * A `releasing` listener may still ask which keys to flush, so this holds until it returns. A
   * `lost` listener may ask which keys to drop, so it does not hold even if they have come back.
   */
  owns(keyspace: string, position: Bytes): boolean {
    const { caches, losing } = this.ranges;
    if (caches.has(keyspace) && losing.covers(keyspace, position)) return false;
    return this.#reports.some(({ keeper }) => {
      const hold = keeper.family.find(keyspace, position);
      if (hold === undefined || this.#parts.stopped.aborted) return false;
      const { state } = entryOf(hold);
      const isReleased = state.phase === "released" && state.handOver?.isFinal === true;
      return isInUse(state) && !isReleased && isHolding(hold, this.#parts.clock.nowMs());
    });
  }

  /** The node is about to be drained, so it listens for asks more closely. */
  onLeaving(timeoutMs: number, isStated: boolean): void {
    this.#stopTime.begin(timeoutMs, isStated);
    this.failedFlushes.onStopping();
    for (const reports of this.#reports) {
      reports.isLeaving = true;
      reports.wake();
    }
  }

  /**
   * Stops all of a leaving worker's calls, because the planner asks for a few hundred ranges at a
   * time, and each round would take a whole stop. If the worker prepares its ranges, its successors
   * probably do too, so it goes on working for as long as its stop may be paced.
   */
  async finishWork(): Promise<void> {
    const { participants, stopped, timers } = this.#parts;
    while (participants.canPrepare && this.#stopTime.report().canPaceStop && !stopped.aborted)
      await sleep(timers, STOP_LOOK_MS, stopped);
    await this.finishAll();
  }

  async finishAll(): Promise<void> {
    const { ranges } = this;
    const { participants, timers } = this.#parts;
    ranges.isClosing = true;
    // Ranges that are split, merged or prepared meanwhile take another round.
    for (;;) {
      const waits: Promise<unknown>[] = [];
      for (const entry of ranges.all()) {
        const { handOver: earlier, mayHaveState, phase } = entry.state;
        if (!participants.canFlush && !entry.isBusy) continue;
        // With another cause, such as a move, the hand-over may be too far along to wait.
        if (participants.canFlush && mayHaveState && phase === "released" && !earlier?.isFinal)
          ranges.callOff(entry, this);
        const handOver = ranges.handOver(entry, this, "required");
        if (handOver?.isDone === false && waits.push(handOver.done) % HAND_OVERS_PER_TURN === 0)
          await nextTurn(timers);
      }
      if (waits.length === 0) return;
      for (const done of waits) await done;
    }
  }

  /** For a move whose copy has caught up. False: it is put off. `signal` calls it off. */
  readonly vacate = async (
    rangeId: string,
    cause: string,
    signal: AbortSignal,
  ): Promise<boolean> => {
    const entry = this.ranges.inUse(rangeId);
    if (entry === undefined || signal.aborted) return true;
    // Operators' scripts expect an ordinary drain to show as the move's step "handOver".
    const isOrdinary = !this.participants.canFlush && this.#parts.drainMs <= DRAIN_MS;
    if (isOrdinary && (cause === "operator" || cause === "reverse")) return true;
    const isOptional = cause === "balance";
    const handOver = this.ranges.handOver(entry, signal, isOptional ? "optional" : "required");
    if (!isOptional) handOver?.drain.extend(COPIED_DRAIN_MS);
    onAbort(signal, () => this.ranges.callOff(entry, signal));
    await handOver?.done;
    return handOver?.outcome === "ready";
  };

  /** A merge raises the epoch of some keys, so an operation that ran across it would run again. */
  readonly decideBounds = async (wished: WishedBounds): Promise<BoundsDecision> => {
    const { decideBounds, stopped, timers } = this.#parts;
    const decision = (await decideBounds?.(wished)) ?? { kind: "agreed" };
    if (decision.kind === "refused" || wished.splitKey !== undefined) return decision;
    const { epoch, keyspace, rangeId, span } = wished.range;
    const right = span.endKey && this.#reportsOf(rangeId)?.keeper.find(keyspace, span.endKey);
    if (right === undefined) return decision;
    const sides = [rangeId, right.record.descriptor.rangeId].flatMap(
      (id) => this.ranges.inUse(id) ?? [],
    );
    const preparedCount = sides.filter(({ state }) => state.isPrepared).length;
    // The merged range could not be flushed until all of it was loaded.
    if (this.participants.canFlush && preparedCount === 1) {
      return { kind: "refused", why: "one of the ranges is still being prepared; try it again" };
    }
    if (right.epoch === epoch) return decision;
    const drain = new Drain({ ...this.#parts, polls: this.ranges.polls }, sides);
    drain.stallMs = Infinity;
    if (await drain.untilIdle(stopped)) {
      void sleep(timers, MERGE_MS, stopped).then(() => drain.end());
      return decision;
    }
    drain.end();
    return { kind: "refused", why: "its requests did not finish in time; try it again" };
  };

  #reportsOf(rangeId: string): ReadinessReports | undefined {
    return this.#reports.find(({ keeper }) => keeper.hold(rangeId) !== undefined);
  }
}
