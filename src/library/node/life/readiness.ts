/**
 * A node's conversation with the leader of one shard (laws 39 and 40). Each report says which
 * ranges the node cannot serve and how far its hand-overs have got, and each answer lists the
 * hand-overs that the planner asks for. Both hold the whole state, so a lost message or a new
 * leader is harmless.
 */

import { asCoordinationError } from "../../client/errors.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { sleep, Waker } from "../../client/wait.ts";
import type { GroupContext } from "../../fence/group/group-context.ts";
import type { LeaseKeeper } from "../../fence/leases/lease.ts";
import type { ReportReadinessAnswer, ReportReadinessRequest } from "../../../common/wire/api.ts";
import type { HandOver } from "../ranges/hand-over.ts";
import type { RangeTable } from "../ranges/range-table.ts";
import { type Lapses, LAPSING } from "./lapses.ts";
import type { ServiceFaults } from "./service-faults.ts";

const DEADLINE_MS = 2_000;
/** A node that is lapsing may need this long for a round trip. */
const LAPSING_LIMITS = { deadlineMs: 12_000, attemptMs: 12_000 };
/** Applies once a leader has answered. The longer delays are for a cluster that is too old. */
const HEARD_RETRY_MS_MAX = 500;
/** Changes that come together share a report. */
const GAP_MS = 10;
const LEAVING_MS = 50;
/** An ask that has gone may have become a grant, which the watch has yet to show. */
const CALL_OFF_MS = 1_000;
/** A range must not stay closed for an ask while the leader that made it cannot be reached. */
const ASK_LIFE_MS = 3_000;
const SLOW_PREPARATION_MS = 30_000;
const UNREADY_MAX = 256;
const LIST_MAX = 1_000;
const WHY_CHARS_MAX = 256;
const NO_RANGES: Report = { keyspaces: [], unready: [] };

type Report = Pick<ReportReadinessRequest, "keyspaces" | "unready">;
type Counts = { keyspace: string; ready: number; preparing: number; unready: number };

interface Sources {
  readonly ranges: RangeTable;
  readonly lapses: Lapses;
  readonly faults: ServiceFaults;
}

export class ReadinessReports {
  /** A leader has taken a report, so the cluster moves the ranges that this node cannot serve. */
  isHeard = false;
  isLeaving = false;
  readonly keeper: LeaseKeeper;
  readonly #with: GroupContext;
  readonly #ranges: RangeTable;
  readonly #lapses: Lapses;
  readonly #faults: ServiceFaults;
  readonly #waker = new Waker();
  /** By ask id. undefined: the application does not use the range. */
  readonly #asks = new Map<number, HandOver | undefined>();
  #sequence = 0;

  constructor(context: GroupContext, keeper: LeaseKeeper, { faults, lapses, ranges }: Sources) {
    this.#faults = faults;
    this.#lapses = lapses;
    this.#with = context;
    this.keeper = keeper;
    this.#ranges = ranges;
  }

  readonly wake = (): void => this.#waker.wake();

  /** Runs until the seat stops. */
  async run(): Promise<void> {
    const { clock, stopped, timers } = this.#with;
    const retry = new Retry(DELAYS.lasting, { timers }, stopped);
    let heardMs = clock.nowMs();
    while (!stopped.aborted) {
      // A follower that could not relay the report has told the client who leads.
      let answer = await this.#send();
      if (answer?.isLeader === false) answer = await this.#send();
      if (answer?.isLeader !== true) {
        if (clock.nowMs() - heardMs > ASK_LIFE_MS) this.#follow([]);
        await retry.wait(undefined, this.isHeard ? HEARD_RETRY_MS_MAX : undefined);
        continue;
      }
      [this.isHeard, heardMs] = [true, clock.nowMs()];
      retry.reset();
      this.#follow(answer.asks);
      // Counting must not take a noticeable share of the time of a node with very many ranges.
      const gapMs = (this.#asks.size > 0 ? 0 : GAP_MS) + this.#ranges.unsettled.size / 100;
      if (gapMs >= 1) await sleep(timers, Math.min(gapMs, answer.nextReportMs), stopped);
      await this.#waker.pause(timers, this.isLeaving ? LEAVING_MS : answer.nextReportMs, stopped);
    }
  }

  async #send(): Promise<ReportReadinessAnswer | undefined> {
    const { client, group, owner, stopped: signal } = this.#with;
    this.#waker.clear();
    const handOvers = [...this.#asks]
      .slice(0, LIST_MAX)
      .map(([askId, handOver]) => ({ askId, state: handOver?.outcome ?? "ready" }));
    const fault = this.#faults.faultFor(this.keeper);
    const serviceFault = fault && { ...fault, why: shortened(fault.why) };
    const counts = this.#faults.isReleasing(this.keeper) ? NO_RANGES : this.#count();
    const report = { owner, group, sequence: ++this.#sequence, handOvers, serviceFault, ...counts };
    const isLapsing = report.keyspaces.some(({ keyspace }) => this.#isLapsing(keyspace));
    const limits = isLapsing ? LAPSING_LIMITS : { deadlineMs: DEADLINE_MS };
    try {
      const answer = await client.ownership.reportReadiness(report, { ...limits, signal });
      if (answer.isLeader) this.#faults.onHeard(this.keeper, fault);
      return answer;
    } catch (error) {
      asCoordinationError(error);
      return undefined;
    }
  }

  #isLapsing(keyspace: string): boolean {
    return this.#lapses.isLapsing(this.#with.group, keyspace);
  }

  #follow(asks: ReportReadinessAnswer["asks"]): void {
    for (const { askId, epoch, isOptional, rangeId } of asks) {
      const entry = this.#ranges.inUse(rangeId);
      const [isKnown, known] = [this.#asks.has(askId), this.#asks.get(askId)];
      if (isOptional && known?.outcome === "putOff") continue;
      // This node's view may be behind. Until it has the range, it cannot promise to keep it idle.
      if (this.keeper.hold(rangeId)?.epoch !== epoch) continue;
      const handOver =
        entry && this.#ranges.handOver(entry, askId, isOptional ? "optional" : "required");
      if (handOver !== undefined) handOver.wasAsked = true;
      this.#asks.set(askId, handOver);
      handOver?.whenDone(this.wake);
      if (!isKnown && handOver?.isDone !== false) this.wake();
    }
    const standing = new Set(asks.map(({ askId }) => askId));
    for (const [askId, handOver] of this.#asks) {
      if (standing.has(askId)) continue;
      this.#asks.delete(askId);
      if (handOver === undefined || handOver.ending.signal.aborted) continue;
      const callOff = (): void => {
        if (!this.#asks.has(askId)) handOver.send({ kind: "calledOff", cause: askId });
      };
      if (handOver.isDone)
        void sleep(this.#with.timers, CALL_OFF_MS, handOver.ending.signal).then(callOff);
      else callOff();
    }
  }

  /** Costs as much as there are ranges that are not ready. */
  #count(): Report {
    const byKeyspace = new Map<string, Counts>();
    const unready: Report["unready"][number][] = [];
    for (const { keyspace, rangeIds } of this.keeper.leases) {
      const counts = byKeyspace.get(keyspace) ?? { keyspace, ready: 0, preparing: 0, unready: 0 };
      const isLapsing = this.#isLapsing(keyspace);
      counts[isLapsing ? "unready" : "ready"] += rangeIds.size;
      if (rangeIds.size > 0) byKeyspace.set(keyspace, counts);
      for (const rangeId of isLapsing ? rangeIds : []) {
        const epoch = this.keeper.hold(rangeId)?.epoch;
        if (epoch === undefined || unready.length === UNREADY_MAX) break;
        unready.push({ rangeId, epoch, why: LAPSING, isSlow: false });
      }
    }
    const nowMs = this.#with.clock.nowMs();
    let isLooping = false;
    for (const [rangeId, sinceMs] of this.#ranges.unsettled) {
      const hold = this.keeper.hold(rangeId);
      const counts = hold && byKeyspace.get(hold.record.descriptor.keyspace);
      if (hold === undefined || counts === undefined) continue;
      if (this.#isLapsing(counts.keyspace)) continue;
      const status = this.#ranges.inUse(rangeId)?.status;
      const failure = status?.sickness ?? status?.failure?.why;
      const isRunning = (status?.sickness ?? status?.failure) === undefined;
      const isSlow = isRunning && nowMs - sinceMs >= SLOW_PREPARATION_MS;
      // An `acquired` listener may be a loop that runs for as long as the range is owned. Once one
      // has looked like that, and none has ever returned, the later ones are not waited for.
      if (isRunning && status?.isWanted !== true && (isSlow || isLooping)) {
        isLooping = !this.#ranges.hasPrepared;
        continue;
      }
      const why = isSlow ? "requests are waiting for a listener that has not returned" : failure;
      counts.ready--;
      counts[why === undefined ? "preparing" : "unready"]++;
      if (why === undefined || unready.length === UNREADY_MAX) continue;
      unready.push({ rangeId, epoch: hold.epoch, why: shortened(why), isSlow });
    }
    return { keyspaces: [...byKeyspace.values()].slice(0, LIST_MAX), unready };
  }
}

/** An application's error can hold anything, and must never get the whole report refused. */
function shortened(why: string): string {
  return why.slice(0, WHY_CHARS_MAX).replace(/[\p{Cc}\p{Cs}]/gu, " ");
}
