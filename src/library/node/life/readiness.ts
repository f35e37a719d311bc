/**
 * A node's conversation with the leader of one shard (laws 39 and 40). Each report says which
 * ranges the node cannot serve and how far its hand-overs have got, and each answer lists the
 * hand-overs that the planner asks for. Both hold the whole state, so a lost message or a new
 * leader is harmless. A node with nothing to say rests until it is summoned (decision 0090).
 */

import { asCoordinationError } from "../../client/errors.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { sleep, Waker } from "../../client/wait.ts";
import type { GroupContext } from "../../fence/group/group-context.ts";
import type { Summons } from "../../fence/group/summons.ts";
import type { LeaseKeeper } from "../../fence/leases/lease.ts";
import type { SeatEvent } from "../../fence/seat-events.ts";
import type {
  FailingAlarms,
  ReportReadinessAnswer,
  ReportReadinessRequest,
} from "../../../common/wire/api.ts";
import type { FailedFlushes } from "../ranges/failed-flushes.ts";
import type { HandOver } from "../ranges/hand-over.ts";
import type { RangeTable } from "../ranges/range-table.ts";
import type { Incoming } from "./incoming.ts";
import type { Lapses } from "./lapses.ts";
import { type Census, type CensusSources, RangeCensus, shortened } from "./range-census.ts";
import type { RestartTurns } from "./restart-turns.ts";
import type { ServiceFaults } from "./service-faults.ts";
import type { StopTime } from "./stop-time.ts";

/** A hand-over or a stop is waiting, so the report soon goes to another server. */
const URGENT_LIMITS = { deadlineMs: 2_000 };
/** Any other is awaited, also over the very slow links of a node that is lapsing (law 51). */
const LIMITS = { deadlineMs: 12_000, attemptMs: 12_000, hedgeMs: 2_000 };
/** Applies once a leader has answered. */
const HEARD_RETRY_MS_MAX = 500;
/** Changes that come together share a report. */
const GAP_MS = 10;
/** A change that is not urgent ends a rest after this time. */
const CHANGE_MS = 500;
/** A timer that is so late shows that the process has been paused. */
const PAUSE_MS = 2_000;
const LEAVING_MS = 50;
/** An ask that has gone may have become a grant, which the watch has yet to show. */
const CALL_OFF_MS = 1_000;
/** A range must not stay closed for an ask while the leader that made it cannot be reached. */
const ASK_LIFE_MS = 3_000;
const LIST_MAX = 1_000;
const NO_RANGES: Census = { keyspaces: [], unready: [] };

interface Sources extends CensusSources {
  readonly faults: ServiceFaults;
  readonly failedFlushes: FailedFlushes;
  readonly failingAlarms: () => readonly FailingAlarms[];
  readonly incoming: Incoming;
  readonly turns: RestartTurns;
  readonly stopTime: StopTime;
  readonly summons: Summons;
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
  readonly #failedFlushes: FailedFlushes;
  readonly #failingAlarms: Sources["failingAlarms"];
  readonly #incoming: Incoming;
  readonly #turns: RestartTurns;
  readonly #stopTime: StopTime;
  readonly #summons: Summons;
  readonly #census: RangeCensus;
  readonly #waker = new Waker();
  /** By ask id. undefined: the application does not use the range. */
  readonly #asks = new Map<number, HandOver | undefined>();
  /** The ranges of those asks. */
  #askedIds: readonly string[] = [];
  #sequence = 0;
  #sentAtMs = -Infinity;
  /** Something urgent has happened since the last report was made. */
  #isWoken = false;
  /** When anything first happened since then. */
  #changedAtMs = Infinity;
  /** The summons that was known then. */
  #obeyed: number | undefined;
  /** By how much the size of the fleet has lengthened the interval. undefined: not known yet. */
  #fleetMs: number | undefined;

  constructor(context: GroupContext, keeper: LeaseKeeper, sources: Sources) {
    const { faults, lapses, ranges, summons, turns } = sources;
    this.#turns = turns;
    this.#failedFlushes = sources.failedFlushes;
    this.#failingAlarms = sources.failingAlarms;
    this.#incoming = sources.incoming;
    this.#stopTime = sources.stopTime;
    this.#summons = summons;
    summons.onChange = () => this.#waker.wake();
    this.#faults = faults;
    this.#lapses = lapses;
    this.#with = context;
    this.keeper = keeper;
    this.#ranges = ranges;
    this.#census = new RangeCensus(context.clock, keeper, sources);
  }

  readonly wake = (): void => {
    this.#isWoken = true;
    this.#waker.wake();
  };

  /** Every event about this shard may change the report, except for ordinary renewals. */
  onEvent(event: SeatEvent): void {
    const { clock, group } = this.#with;
    if (this.#changedAtMs < Infinity) return;
    const subject = event.kind === "reshaped" ? event.after[0] : event;
    if (subject === undefined || !("group" in subject) || subject.group !== group) return;
    const isRenewal = event.kind === "renewed" || event.kind === "renewalFailed";
    if (isRenewal && !this.#lapses.isLate(group)) return;
    this.#changedAtMs = clock.nowMs();
    this.#waker.wake();
  }

  /** Runs until the seat stops. */
  async run(): Promise<void> {
    const { clock, group, lateness, stopped, timers } = this.#with;
    const retry = new Retry(DELAYS.lasting, { timers }, stopped);
    let heardMs = clock.nowMs();
    while (!stopped.aborted) {
      // In a large fleet, even the first report waits for the renewals.
      const sinceMs = this.#fleetMs ? clock.nowMs() : this.#sentAtMs;
      await lateness.untilTurn(sinceMs, stopped, () => this.#isUrgent);
      // A follower that could not relay the report has told the client who leads.
      let answer = await this.#send();
      if (answer?.isLeader === false && answer.header.leaderServerId !== undefined)
        answer = await this.#send();
      if (answer?.isLeader !== true) {
        if (clock.nowMs() - heardMs > ASK_LIFE_MS) {
          this.#follow([]);
          this.#incoming.follow(group, []);
          this.#turns.onOffer(group, undefined);
        }
        lateness.expect();
        await retry.wait(0, this.isHeard ? HEARD_RETRY_MS_MAX : undefined);
        continue;
      }
      [this.isHeard, heardMs] = [true, clock.nowMs()];
      this.#fleetMs = Math.max(0, answer.nextReportMs - CHANGE_MS);
      retry.reset();
      this.#follow(answer.asks);
      this.#incoming.follow(group, answer.incoming ?? []);
      this.#turns.onOffer(group, answer.turnTicket);
      // Counting must not take a noticeable share of the time of a node with very many ranges.
      const gapMs = (this.#asks.size > 0 ? 0 : GAP_MS) + this.#ranges.unsettled.size / 100;
      if (gapMs >= 1) await sleep(timers, Math.min(gapMs, answer.nextReportMs), stopped);
      await this.#untilDue(answer);
    }
    this.#incoming.follow(group, []);
    this.#turns.onOffer(group, undefined);
  }

  async #untilDue({ header, nextReportMs, restMs = 0 }: ReportReadinessAnswer): Promise<void> {
    const { clock, lateness, prng, stopped, timers } = this.#with;
    const [startMs, summons] = [clock.nowMs(), this.#summons];
    const routineMs = startMs + (this.isLeaving ? LEAVING_MS : nextReportMs);
    // A new leader summons all nodes at once. Those of a large fleet renew first, and then spread.
    const crowdMs = this.isLeaving || restMs === 0 ? 0 : (this.#fleetMs ?? 0);
    let turnMs: number | undefined;
    while (!stopped.aborted && !this.#isWoken) {
      const isSummoned = (summons.revision ?? 0) > header.revision;
      // A deposed leader may go on answering from before the summons, and must not be flooded.
      if (isSummoned && summons.revision !== this.#obeyed) {
        if (crowdMs === 0 || summons.term <= header.term) return;
        if (turnMs === undefined) lateness.expect();
        turnMs ??= summons.sinceMs + crowdMs * (1 + prng.nextFraction());
      }
      // A quiet watch may miss a summons, and may also be a sign that the servers are behind.
      const knownMs = Math.max(summons.knownUntilMs + crowdMs, startMs + lateness.shareMs);
      const ends = [startMs + restMs, knownMs, this.#changedAtMs + CHANGE_MS];
      const dueMs = turnMs ?? Math.max(routineMs, isSummoned ? 0 : Math.min(...ends));
      const leftMs = dueMs - clock.nowMs();
      if (leftMs < 1) return;
      await this.#waker.pause(timers, leftMs, stopped);
      // The process has been paused. Its renewal goes first, and may well change the report.
      const wasPaused = clock.nowMs() - dueMs > PAUSE_MS && !this.#isWoken && !this.#isUrgent;
      if (wasPaused) return sleep(timers, CHANGE_MS, stopped);
    }
  }

  async #send(): Promise<ReportReadinessAnswer | undefined> {
    const { client, clock, group, owner, stopped: signal } = this.#with;
    this.#sentAtMs = clock.nowMs();
    this.#waker.clear();
    [this.#isWoken, this.#changedAtMs, this.#obeyed] = [false, Infinity, this.#summons.revision];
    const handOvers = [...this.#asks]
      .slice(0, LIST_MAX)
      .map(([askId, handOver]) => ({ askId, state: handOver?.outcome ?? "ready" }));
    const fault = this.#faults.faultFor(this.keeper);
    const serviceFault = fault && { ...fault, why: shortened(fault.why) };
    const counts = this.#faults.isReleasing(this.keeper)
      ? NO_RANGES
      : this.#census.take(this.#askedIds);
    const stop = this.#stopTime.report();
    const state = { handOvers, serviceFault, restart: this.#turns.state, ...stop, ...counts };
    const failed = this.#failedFlushes.report().map((one) => ({ ...one, why: shortened(one.why) }));
    const failedFlushes = failed.length > 0 ? failed : undefined;
    // A range that is kept leaves the report after a time, without any event.
    const mayRest = (this.#mayRest(state) && failed.every((one) => one.isGivenUp)) || undefined;
    const alarms = this.#failingAlarms()
      .slice(0, LIST_MAX)
      .map((one) => ({ ...one, delayMs: Math.round(one.delayMs), why: shortened(one.why) }));
    const early = this.#incoming.report(group);
    const report = {
      owner,
      group,
      sequence: ++this.#sequence,
      mayRest,
      failedFlushes,
      failingAlarms: alarms.length > 0 ? alarms : undefined,
      ...state,
      ...early,
    };
    const isLapsing = report.keyspaces.some(({ keyspace }) => this.#isLapsing(keyspace));
    const limits = this.#isUrgent && !isLapsing ? URGENT_LIMITS : LIMITS;
    try {
      const answer = await client.ownership.reportReadiness(report, { ...limits, signal });
      if (answer.isLeader) this.#faults.onHeard(this.keeper, fault);
      return answer;
    } catch (error) {
      asCoordinationError(error);
      return undefined;
    }
  }

  #mayRest(state: Census & Pick<ReportReadinessRequest, "handOvers" | "serviceFault">): boolean {
    if (this.isLeaving || this.#summons.revision === undefined) return false;
    if (state.handOvers.length > 0 || state.serviceFault !== undefined) return false;
    if (this.#faults.isReleasing(this.keeper) || this.#turns.isQueued) return false;
    return state.keyspaces.every((one) => one.preparing + one.unready === 0 && !one.hearsNoRenewal);
  }

  get #isUrgent(): boolean {
    return this.isLeaving || this.#asks.size > 0;
  }

  #isLapsing(keyspace: string): boolean {
    return this.#lapses.isLapsing(this.#with.group, keyspace);
  }

  #follow(asks: ReportReadinessAnswer["asks"]): void {
    this.#askedIds = asks.map(({ rangeId }) => rangeId);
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
}
