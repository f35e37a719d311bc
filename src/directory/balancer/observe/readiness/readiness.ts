/**
 * What a server knows about the readiness of one shard's nodes (law 39). Reports and asks last for
 * one term of its leadership. The sickness of nodes that make no reports shows in the log, so every
 * server keeps track of that, and it survives a change of leader.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import { balancingOf, pausedUntilMs } from "../../../machine/root/balancing.ts";
import { nodeProfile, reportsReadiness } from "../../../machine/root/state.ts";
import type { ShardEvent } from "../../../machine/shard/events.ts";
import type { Keyspace, Session } from "../../../machine/shard/state.ts";
import type { Owner, RangeRecord } from "../../../machine/shard/types.ts";
import { Condition } from "../blame/condition.ts";
import { isUnchanged } from "../processes.ts";
import { Acceptances } from "./acceptances.ts";
import { Asks } from "./asks.ts";
import { failingNow, noteUnready, UNREADY_LIFE_MS, type UnreadyList } from "./failing.ts";
import { freeIncomingSlots } from "./incoming.ts";
import { isLapsing, Lateness } from "./lateness.ts";
import { lossesIn } from "./losses.ts";
import { ReportedWaits } from "./reported-waits.ts";
import { forTerminals, heldCount, ownedRecord, type Source } from "./source.ts";
import { Turns } from "./turns.ts";
import {
  type Counts,
  type Fitness,
  muteAfterMs,
  type RangeReadiness,
  READINESS_TUNING as TUNING,
  type Report,
  type ServiceFault,
} from "./fitness.ts";
import { crc32c } from "../../../../common/base/crc32c.ts";
import { utf8ToBytes } from "../../../../common/base/bytes.ts";

const ALL_READY: UnreadyList = { ranges: [], isCutShort: false };
const NO_RANGES = { ready: 0, preparing: 0, unready: 0 };
/** Stands for a node that has never had a range of the keyspace. It is never changed. */
const UNUSED = new Condition();

interface Process {
  readonly incarnation: Incarnation;
  /** By keyspace id. */
  readonly conditions: Map<number, Condition>;
  /** The stamp at which it was last followed, unless it has a trial or a failing range. */
  calmAt?: number | undefined;
  lastReport?: Pick<Report, "sequence" | "isOutOfTime" | "canPaceStop" | "incomingMax"> & {
    /** By keyspace name. */
    readonly counts: ReadonlyMap<string, Counts>;
    readonly failedFlushes: Report["failedFlushes"];
    readonly failingAlarms: Report["failingAlarms"];
    readonly atMs: number;
  };
  /** The unready ranges that a node on Heartbeat has named are forgotten at this time. */
  unreadyUntilMs?: number | undefined;
  /** No report is expected before this time. */
  restsUntilMs?: number | undefined;
  /** Its last report named lapses that are not held against it. */
  isExcused?: boolean;
  fault?: (ServiceFault & { readonly sinceMs: number }) | undefined;
}

export class Readiness {
  /** By node id. */
  readonly processes: Map<string, Process> = new Map();
  readonly lateness: Lateness = new Lateness();
  readonly acceptances: Acceptances = new Acceptances(this.lateness);
  asks: Asks = new Asks(0);
  turns: Turns = new Turns();
  /** The resting nodes that are wanted, and that no entry has summoned yet. */
  readonly toSummon: Set<string> = new Set();
  readonly #onNews: (hasAnswers: boolean) => void;
  readonly #waits = new ReportedWaits(
    this.lateness,
    (nodeId) => this.processes.get(nodeId)?.lastReport?.counts,
  );
  #term: number | undefined;
  #ledSinceMs = 0;
  /** A range has begun to fail, and only later reports show who could take it. */
  #alertUntilMs = -Infinity;

  /** `onNews` is called when a report calls for a new plan. */
  constructor(onNews: (hasAnswers: boolean) => void) {
    this.#onNews = onNews;
  }

  /** `term` is the one in which this server leads; undefined: it does not. */
  noteTerm(source: Source, term: number | undefined): void {
    if (term === this.#term) return;
    [this.#term, this.#ledSinceMs, this.asks] = [term, source.nowMs, new Asks(term ?? 0)];
    this.turns = new Turns();
    this.toSummon.clear();
    for (const nodeId of this.processes.keys()) {
      if (this.isReporter(source, nodeId)) this.#forget(nodeId);
    }
    if (term === undefined) return;
    for (const session of source.shard.sessions.values()) this.#suspectIfEmpty(source, session);
  }

  /**
   * A node that should have ranges by now and has none may have been emptied by the last leader.
   */
  #suspectIfEmpty(source: Source, session: Session): void {
    const { nowMs, observations, root, shard } = source;
    const { isDrained, keyspaces } = nodeProfile(root, session.nodeId);
    const isNew = observations.ageMs(session.openedRevision, nowMs) < TUNING.emptyMs;
    if (isNew || isDrained || !this.isReporter(source, session.nodeId)) return;
    for (const { ranges, terms, unownedCount } of shard.keyspaces.values()) {
      const isServed = keyspaces.length === 0 || keyspaces.includes(terms.name);
      const hasEnough = ranges.size - unownedCount >= shard.sessions.size;
      const { adviseOnly, balanceBy } = balancingOf(root, terms.keyspaceId);
      const isEvened = balanceBy === "count" && !adviseOnly && pausedUntilMs(root) === undefined;
      if (isServed && hasEnough && isEvened && heldCount(session, terms.keyspaceId) === 0) {
        this.#condition(session, terms.keyspaceId).suspect(nowMs);
      }
    }
  }

  /** A node that registered before cluster version 4 reports without having said so. */
  isReporter({ root }: Source, nodeId: string): boolean {
    return reportsReadiness(root, nodeId) || this.processes.get(nodeId)?.lastReport !== undefined;
  }

  /** Whether the node reports, and its reports have not stopped arriving. */
  isListening(source: Source, nodeId: string): boolean {
    const limitMs = muteAfterMs(source.shard.sessions.size);
    return this.isReporter(source, nodeId) && this.#unheardMs(source, nodeId) < limitMs;
  }

  #unheardMs({ nowMs, observations, shard }: Source, nodeId: string): number {
    const session = shard.sessions.get(nodeId);
    const upMs = session ? observations.ageMs(session.openedRevision, nowMs) : Infinity;
    const process = this.processes.get(nodeId);
    const heardMs = process?.restsUntilMs ?? process?.lastReport?.atMs ?? this.#ledSinceMs;
    return Math.min(upMs, nowMs - heardMs);
  }

  /** Returns how long the node may go without a report; undefined: more reports are needed. */
  grantRest({ nowMs, shard }: Source, nodeId: string): number | undefined {
    const process = this.processes.get(nodeId);
    if (process === undefined || nowMs < this.#alertUntilMs) return undefined;
    for (const condition of process.conditions.values()) if (!condition.isSettled) return undefined;
    // Nodes that were granted their ranges together would otherwise report together for ever.
    const isLarge = shard.sessions.size > TUNING.unspreadSessionsMax;
    const spread = isLarge ? (crc32c(utf8ToBytes(nodeId)) / 2 ** 32) * TUNING.restSpreadMs : 0;
    const restMs = TUNING.restMs - Math.floor(spread);
    process.restsUntilMs = nowMs + restMs;
    return restMs;
  }

  /** Ends the node's rest, if it has one. Its silence counts from now. */
  summon(nodeId: string, nowMs: number): void {
    const process = this.processes.get(nodeId);
    if (process?.restsUntilMs === undefined || process.restsUntilMs <= nowMs) return;
    process.restsUntilMs = nowMs;
    this.toSummon.add(nodeId);
  }

  #alert({ failing }: Condition, nowMs: number): void {
    const beforeMs = this.#alertUntilMs;
    for (const { sinceMs } of failing.values())
      this.#alertUntilMs = Math.max(this.#alertUntilMs, sinceMs + TUNING.spreadMs);
    // A failure that has returned counts from earlier, so its alert may already be over.
    if (nowMs < beforeMs || this.#alertUntilMs === beforeMs) return;
    for (const nodeId of this.processes.keys()) this.summon(nodeId, nowMs);
  }

  /** `isCutShort`: the report names as many unready ranges as it may, so there can be more. */
  take(source: Source, report: Report, isCutShort: boolean): void {
    const { nowMs, shard } = source;
    const session = shard.sessions.get(report.owner.nodeId);
    if (session?.incarnation !== report.owner.incarnation) return;
    const process = this.#process(session);
    if (report.sequence <= (process.lastReport?.sequence ?? -1)) return;
    const isFirst = process.lastReport === undefined;
    const hasStoppedWaiting = process.lastReport?.canPaceStop === true && !report.canPaceStop;
    // The window was earned by ranges that had been loaded before they came.
    const hasStoppedPreparing = Boolean(process.lastReport?.incomingMax) && !report.incomingMax;
    const counts = new Map(report.keyspaces.map((one) => [one.keyspace, one]));
    process.lastReport = {
      sequence: report.sequence,
      isOutOfTime: report.isOutOfTime,
      canPaceStop: report.canPaceStop,
      incomingMax: report.incomingMax,
      counts,
      failedFlushes: report.failedFlushes,
      failingAlarms: report.failingAlarms,
      atMs: nowMs,
    };
    [process.restsUntilMs, process.isExcused] = [undefined, false];
    const unready = report.unready.map((one) => ({
      one: { ...one, why: forTerminals(one.why) },
      record: ownedRecord(shard, session, one),
    }));
    let hasNews = this.#noteFault(source, process, report) || isFirst || hasStoppedWaiting;
    hasNews = this.turns.noteReport(session.nodeId, report.restart, nowMs) || hasNews;
    this.#follow(source, session);
    this.#waits.noteLoads(source, report.keyspaces);
    this.lateness.noteReport(source, report);
    for (const [keyspaceId, condition] of process.conditions) {
      const terms = shard.keyspaces.get(keyspaceId)?.terms;
      if (terms === undefined) continue;
      let named = unready.flatMap(({ one, record }) =>
        record?.keyspaceId === keyspaceId ? one : [],
      );
      let own = counts.get(terms.name) ?? NO_RANGES;
      const claim = { session, terms, condition };
      if (named.some(isLapsing) && this.lateness.excusesLapses(source, claim)) {
        process.isExcused = true;
        named = named.filter((one) => !isLapsing(one));
        own = { ...own, ready: own.ready + own.unready - named.length, unready: named.length };
      }
      const reported = { ...claim, counts: own, named };
      named.push(...this.#waits.judge(source, reported));
      const failing = failingNow(shard, { session, condition, asks: this.asks }, named);
      const hasFailed = failing.length > condition.failing.size;
      // The next plan asks for a failed trial back, and the node should hear of that soon.
      if (hasFailed && condition.sickness?.trial) this.asks.expect(session.nodeId, nowMs);
      hasNews ||= hasFailed || own.ready > condition.readyCount;
      condition.noteReport(own, failing, isCutShort, nowMs);
      if (process.fault?.isCrash === true) condition.noteServiceCrash();
      if (isFirst || hasStoppedPreparing) condition.restartPace();
      this.#alert(condition, nowMs);
      if (!condition.isCalm) process.calmAt = undefined;
    }
    const hasAnswers = this.asks.noteReport(report, nowMs) || this.toSummon.size > 0;
    if (hasNews || hasAnswers) this.#onNews(hasAnswers);
  }

  /** A node on Heartbeat names only its unready ranges. It is neither paced nor asked. */
  takeUnready(source: Source, owner: Owner, list: UnreadyList): void {
    const session = source.shard.sessions.get(owner.nodeId);
    if (session?.incarnation !== owner.incarnation) return;
    const process = this.#process(session);
    process.unreadyUntilMs = list.ranges.length === 0 ? undefined : source.nowMs + UNREADY_LIFE_MS;
    this.#follow(source, session);
    for (const [keyspaceId, condition] of process.conditions) {
      noteUnready(source, { session, keyspaceId, condition, asks: this.asks }, list);
      this.#alert(condition, source.nowMs);
    }
    process.calmAt = undefined;
    this.#onNews(false);
  }

  /** Returns whether the service has crashed or come back. */
  #noteFault({ nowMs, observations, shard }: Source, process: Process, report: Report): boolean {
    const [before, fault] = [process.fault, report.serviceFault];
    const sinceMs = before?.sinceMs ?? nowMs;
    process.fault = fault && { ...fault, why: forTerminals(fault.why), sinceMs };
    const isDown = fault?.isCrash === true;
    const forMs = isDown ? muteAfterMs(shard.sessions.size) : undefined;
    observations.processes.noteService(report.owner, forMs, nowMs);
    return isDown !== (before?.isCrash === true);
  }

  /** Brings everything up to date with the shard's state. */
  observe(source: Source): void {
    const { nowMs, shard } = source;
    this.lateness.observe(source);
    for (const [nodeId, { incarnation, unreadyUntilMs = Infinity }] of this.processes) {
      const session = shard.sessions.get(nodeId);
      if (unreadyUntilMs <= nowMs) this.takeUnready(source, { nodeId, incarnation }, ALL_READY);
      if (session?.incarnation === incarnation) this.#follow(source, session);
      else this.#forget(nodeId);
    }
    for (const session of this.acceptances.review(source)) this.#noteOrders(source, session);
    this.asks.prune(nowMs);
  }

  #noteOrders(source: Source, session: Session): void {
    const { nowMs } = source;
    const process = this.#process(session);
    process.calmAt = undefined;
    this.#follow(source, session);
    for (const [keyspaceId, condition] of process.conditions) {
      condition.noteOrders(this.acceptances.of(session.nodeId, keyspaceId), nowMs);
      this.#alert(condition, nowMs);
      if (!condition.isCalm) process.calmAt = undefined;
    }
  }

  /** The keyspaces in which a node has reported a range that it cannot serve. */
  *failingKeyspaceIds(): Generator<number> {
    for (const { calmAt, conditions } of this.processes.values()) {
      if (calmAt !== undefined) continue;
      for (const [keyspaceId, { failing }] of conditions) if (failing.size > 0) yield keyspaceId;
    }
  }

  #follow(source: Source, session: Session): void {
    const { nowMs, shard } = source;
    const { nodeId } = session;
    const process = this.#process(session);
    if (isUnchanged(source, process.calmAt)) return;
    process.calmAt = source.stamp;
    const { conditions } = process;
    const isReporter = this.isReporter(source, nodeId);
    for (const keyspaceId of session.held.keys()) this.#condition(session, keyspaceId);
    for (const [keyspaceId, condition] of conditions) {
      const terms = shard.keyspaces.get(keyspaceId)?.terms;
      if (terms === undefined) {
        conditions.delete(keyspaceId);
        continue;
      }
      for (const failing of condition.failing.values()) {
        if (ownedRecord(shard, session, failing) !== undefined) continue;
        condition.noteTaken(failing.rangeId, nowMs);
        const nextEpoch = shard.rangesById.get(failing.rangeId)?.status.epoch;
        if (nextEpoch === undefined || failing.isSlow) continue;
        const node = { nodeId, wasServing: failing.isAmongReady };
        source.observations.blame.failures.note({ ...failing, nextEpoch }, node, nowMs);
      }
      condition.noteHeld(heldCount(session, keyspaceId), isReporter, nowMs);
      condition.reviewTrial(isReporter ? 0 : terms.leaseDurationMs, nowMs);
      if (!condition.isCalm) process.calmAt = undefined;
    }
  }

  noteEvent(source: Source, event: ShardEvent): void {
    const { nowMs, observations } = source;
    this.acceptances.noteEvent(source, event);
    for (const { costMs, isRefusal, range, session, why } of lossesIn(source, event)) {
      if (!isRefusal && this.isReporter(source, session.nodeId)) continue;
      const count = heldCount(session, event.keyspaceId);
      const failedIds = observations.blame.failures.failedOn(range.rangeId, nowMs)?.keys() ?? [];
      // A range that others fail too says nothing against a node that has other ranges.
      const isExcused =
        isRefusal && count > 0 && [...failedIds].some((id) => id !== session.nodeId);
      if (!isExcused)
        this.#condition(session, event.keyspaceId).noteLoss({ why, costMs }, count, nowMs);
      const node = { nodeId: session.nodeId, wasServing: count > 0 };
      const failed = { ...range, sinceMs: nowMs, nextEpoch: range.epoch };
      observations.blame.failures.note(failed, node, nowMs);
    }
  }

  fitness(source: Source, { terms }: Keyspace, nodeId: string, incomingCount: number): Fitness {
    const process = this.processes.get(nodeId);
    const isListening = this.isListening(source, nodeId);
    const condition = process?.conditions.get(terms.keyspaceId) ?? UNUSED;
    const isReporter = isListening || this.isReporter(source, nodeId);
    const reportAgeMs = isReporter ? source.nowMs - (process?.lastReport?.atMs ?? -Infinity) : 0;
    const slots = isListening ? freeIncomingSlots(this, terms, nodeId) : undefined;
    const fitness = condition.fitness(incomingCount, isListening, source.nowMs, reportAgeMs, slots);
    if (!isReporter) {
      const session = source.shard.sessions.get(nodeId);
      if (session === undefined || this.acceptances.hasAccepted(session)) return fitness;
      // Reports pace the other nodes. This one gets a single range until it has accepted one.
      const room = Math.min(fitness.room, 1 - heldCount(session, terms.keyspaceId) - incomingCount);
      return Object.assign(fitness, { room });
    }
    const fault = process?.fault;
    if (fault !== undefined && (fault.isCrash || fitness.state !== "sick")) {
      const state = fault.isCrash ? "sick" : "slow";
      return { state, room: 0, isServing: false, reportAgeMs, why: fault.why };
    }
    if (!isListening || reportAgeMs < Infinity) return fitness;
    const state = fitness.state === "ready" ? "unheard" : fitness.state;
    return Object.assign(fitness, { state, room: 0 });
  }

  ofRange({ nowMs, observations }: Source, record: RangeRecord): RangeReadiness {
    const { failures } = observations.blame;
    const { epoch, keyspaceId, owner, rangeId, successor } = record;
    const condition = owner && this.processes.get(owner.nodeId)?.conditions.get(keyspaceId);
    const failing = condition?.failing.get(rangeId);
    const ask = this.asks.standing.get(rangeId);
    return {
      askedForId: ask?.epoch === epoch && successor === undefined ? ask.to?.nodeId : undefined,
      preparingMs: ask?.state === "preparing" ? nowMs - (ask.preparation?.sinceMs ?? 0) : undefined,
      needsTarget: ask?.epoch === epoch && ask.to === undefined,
      putOffMs: this.asks.putOffMs(record, nowMs),
      failure: failing && {
        ...failing,
        forMs: nowMs - failing.sinceMs,
        earlierCount: failures.earlierCount(failing),
        overdueCount: failures.overdueCount(failing),
      },
      failedOn: failures.failedOn(rangeId, nowMs),
    };
  }

  #process({ incarnation, nodeId }: Session): Process {
    const known = this.processes.get(nodeId);
    if (known?.incarnation === incarnation) return known;
    const fresh = { incarnation, conditions: new Map() };
    this.#forget(nodeId);
    this.processes.set(nodeId, fresh);
    return fresh;
  }

  #forget(nodeId: string): void {
    this.processes.delete(nodeId);
    this.turns.forget(nodeId);
    this.lateness.forget(nodeId);
  }

  #condition(session: Session, keyspaceId: number): Condition {
    const { conditions } = this.#process(session);
    const condition = conditions.get(keyspaceId) ?? new Condition();
    conditions.set(keyspaceId, condition);
    return condition;
  }
}
