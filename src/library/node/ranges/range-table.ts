/**
 * A node's view of the seat's table of ranges. It turns the seat's events into inputs of each
 * range's state machine (lifecycle.ts), and carries out the effects. The participants' calls for
 * the same keys run in the order of their events.
 */

import { gapsIn, joinSpans } from "../../../common/base/span.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { onAbort, sleep } from "../../client/wait.ts";
import { nextTurn } from "../../fence/group/group-context.ts";
import type { RangeEntries } from "../../fence/group/range-users.ts";
import type { Hold, Reshaping } from "../../fence/leases/hold.ts";
import type { LeaseEvent } from "../../fence/leases/lease-steps.ts";
import type { RangeParticipant } from "../../fence/participant.ts";
import type { RangeRecord } from "../../../common/wire/api.ts";
import type { KnownKeyspaces } from "../known-keyspaces.ts";
import { Caches } from "./caches.ts";
import type { PollMemory } from "./drain.ts";
import { FlushPace } from "./flush-pace.ts";
import { HandOver, type HandOverParts } from "./hand-over.ts";
import { LeasedRange } from "./leased-range.ts";
import {
  hasSuccessor,
  inherit,
  isInUse,
  type RangeEffect,
  type RangeInput,
  step,
  type Urgency,
} from "./lifecycle.ts";
import { PendingLosses } from "./pending-losses.ts";
import { type Preparation, RangeEntry, type RangeStatus } from "./range-entry.ts";
import { entryOf, overlapping, RangeIndex, rangeOf } from "./range-index.ts";
import type { Participants } from "./participants.ts";

const RELOAD_AGAIN_MS = 2_000;
const HUNG_BEFORE = { why: "an earlier acquired or lost listener for its keys has not returned" };
const NO_LOST_LISTENER =
  'the application has a cache (memory "lazy") and no lost listener any more; keep the listener';
/** The ranges that a stopping node reports as lost in one turn of the event loop. */
const LOSSES_PER_TURN = 2_000;

export interface RangeTableParts extends Omit<HandOverParts, "pace" | "polls"> {
  /** How long `releasing` listeners get. */
  readonly releaseMs: number;
  readonly flushConcurrency?: number | undefined;
  readonly client: { readonly clusterId: string | undefined };
  readonly keyspaces: Pick<KnownKeyspaces, "onGranted" | "whenFresh">;
  /** Runs the application's health check. */
  readonly probe: (entry: RangeEntry) => void;
  /** A range has become ready, or unready. */
  readonly onReadiness: (rangeId: string) => void;
  readonly onUnsaved: (entry: RangeEntry) => void;
  /** Gives the range what `incoming` has loaded for it, and returns how long that took. */
  readonly takePrepared: (range: LeasedRange) => number;
}

export class RangeTable extends RangeIndex implements RangeEntries {
  readonly pace: FlushPace;
  readonly polls: PollMemory = { heldUpAtMs: -Infinity };
  /** The ids of the granted ranges that are not ready or have failed, each with the time since. */
  readonly unsettled: Map<string, number> = new Map();
  /** The node is releasing its last ranges, and acquires no new ones. */
  isClosing = false;
  readonly loads: LoadTimes = new LoadTimes();
  readonly losing: PendingLosses = new PendingLosses();
  readonly caches: Caches = new Caches({
    rangeInUse: (keyspace, position) => {
      const entry = this.at(keyspace, position);
      return entry !== undefined && isInUse(entry.state) ? entry.range : undefined;
    },
    reload: (range) => this.#reloadLater(range),
  });
  readonly #parts: RangeTableParts;
  readonly #handOverParts: HandOverParts;
  #stopping: Promise<void> | undefined;

  constructor(parts: RangeTableParts) {
    super();
    this.#parts = parts;
    this.pace = new FlushPace(parts, parts.releaseMs);
    this.pace.atOnce = parts.flushConcurrency;
    this.#handOverParts = { ...parts, pace: this.pace, polls: this.polls };
  }

  add(participant: RangeParticipant): void {
    this.#parts.participants.all.push(participant);
    Object.assign(this.pace, participant.flushes);
  }

  // ---- The seat's side. It runs inside the seat's steps, so listeners are only ever called later.

  readonly newEntry = (record: RangeRecord): RangeEntry => new RangeEntry(this.#rangeOf(record));

  onLeaseEvent(event: LeaseEvent): void {
    if (event.kind === "extended" || this.#stopping !== undefined) return;
    if (event.kind === "reshaped") return this.#reshape(event);
    const { hold, kind } = event;
    const [entry, isAsked] = [entryOf(hold), kind === "draining" && hold.handOver !== undefined];
    if (kind === "granted") {
      const { epoch, keyspace, template } = hold;
      this.#parts.keyspaces.onGranted({ epoch, keyspace, epochFloor: template.epochFloor });
      this.#unsettle(entry);
    } else if (kind === "held") {
      // The record may have changed since the grant.
      if (!isInUse(entry.state)) entry.range = this.#rangeOf(hold.record);
      this.#input(entry, { kind, isUnbroken: LeasedRange.regain(entry.range) });
    } else if (isAsked) this.#input(entry, { kind: "successorRecorded" });
    else if (kind === "expired" || kind === "leaseOver" || kind === "ended") this.#endLease(entry);
    for (const participant of this.#parts.participants.all) {
      if (kind === "granted") participant.onGranted?.(hold.record);
      else if (kind === "accepted" || kind === "held") participant.onLease?.(entry, kind);
      else if (kind === "ended") participant.onEnded?.(entry);
      else if (kind === "expired" || kind === "affine" || isAsked)
        participant.onLease?.(entry, "lapsed");
    }
  }

  handOverOf(hold: Hold): HandOver | undefined {
    return entryOf(hold).status.handOver;
  }

  onClosed(hold: Hold): void {
    this.#abortSignals(entryOf(hold));
  }

  /** The seat has stopped. Every signal aborts now, and the listeners follow in slices. */
  stop(): void {
    const entries = this.all();
    for (const entry of entries) {
      if (isInUse(entry.state)) entry.loseLease();
      for (const participant of this.#parts.participants.all) participant.onEnded?.(entry);
    }
    this.shards = [];
    this.#stopping = (async () => {
      for (const [at, entry] of entries.entries()) {
        this.#endLease(entry);
        if ((at + 1) % LOSSES_PER_TURN === 0) await nextTurn(this.#parts.timers);
      }
    })();
  }

  /** Resolves when the `lost` listeners for all events so far have finished. */
  async whenIdle(): Promise<void> {
    await this.#stopping;
    await this.losing.all();
  }

  // ---- The side of the planner, the mover and the health checks

  /** Starts the hand-over of a range in use, or joins it. `cause` is any token for `callOff`. */
  handOver(entry: RangeEntry, cause: unknown, urgency: Urgency): HandOver | undefined {
    this.#input(entry, { kind: "wanted", cause, urgency });
    return entry.status.handOver;
  }

  callOff(entry: RangeEntry, cause: unknown): void {
    this.#input(entry, { kind: "calledOff", cause });
  }

  onListenerAdded(): void {
    for (const entry of this.all()) this.#input(entry, { kind: "listenerAdded" });
  }

  /** Whether new operations are turned away. A range always serves until its turn to flush. */
  isClosed({ status }: RangeEntry): boolean {
    return status.closedCount > 0 || (this.isClosing && !this.pace.isWaiting(status.handOver));
  }

  /** To be called when the range's readiness, failure or sickness has changed. */
  review(entry: RangeEntry): void {
    if (!this.#isCurrent(entry)) return;
    const { range, state, status } = entry;
    if (state.isPrepared && (status.failure ?? status.sickness) === undefined)
      this.unsettled.delete(range.rangeId);
    else if (!this.unsettled.has(range.rangeId)) this.#unsettle(entry);
    this.#parts.onReadiness(range.rangeId);
  }

  // ---- The state machine's effects

  #input(entry: RangeEntry, input: RangeInput): void {
    const { effects, state } = step(entry.state, input);
    entry.state = state;
    for (const effect of effects) this.#perform(entry, effect);
  }

  #perform(entry: RangeEntry, effect: RangeEffect, earlier?: Promise<unknown>): void {
    const { handOver } = entry.status;
    switch (effect) {
      case "prepare":
        return this.#acquire(entry);
      case "prepareAgain":
        return this.#beginPreparation(entry, this.#prepare.bind(this, entry, entry.range));
      case "open":
        return this.#open(entry);
      case "drain":
        return this.#beginHandOver(entry, earlier);
      case "hurry":
        return handOver?.hurry();
      case "warnOfRequests":
        return handOver?.warnOfRequests();
      case "cutStreams":
        return entry.cutStreams();
      case "flush":
        return void handOver?.startFlush();
      case "release":
        return handOver?.settle("ready");
      case "resume":
        return void handOver?.resume();
      case "noteUnsaved":
        return this.#parts.onUnsaved(entry);
      case "endHandOver":
        this.#awaitFlush(entry);
        entry.update({ handOver: undefined });
        return handOver?.end();
      case "lose":
        return this.#lose(entry, entry.range);
    }
  }

  #acquire(entry: RangeEntry): void {
    const { client, clock, keyspaces, stopped } = this.#parts;
    const range = new LeasedRange(entry.range, client);
    entry.range = range;
    const earlier = [keyspaces.whenFresh(), ...this.losing.overlapping(range)];
    this.#beginPreparation(entry, async () => {
      const isBlocked = this.losing.isHung(range, clock.nowMs());
      if (isBlocked) this.#setFailure(entry, range, HUNG_BEFORE);
      for (const one of earlier) await one;
      if (isBlocked) this.#setFailure(entry, range, undefined);
      // A load for a lease that has ended meanwhile would only hold up the next one.
      if (earlier.length > 1 && this.losing.has(range)) return "skipped";
      return stopped.aborted || this.isClosing ? "skipped" : this.#prepare(entry, range);
    });
  }

  #beginPreparation(entry: RangeEntry, run: () => Promise<Preparation>): void {
    const preparation = Promise.resolve().then(run);
    entry.update({ preparation, failure: undefined, sickness: undefined, isWanted: false });
    this.#unsettle(entry);
  }

  /** Calls `acquired` until it succeeds. After a split or merge, the new ranges take that over. */
  async #prepare(entry: RangeEntry, range: LeasedRange): Promise<Preparation> {
    const { clock, participants, stopped } = this.#parts;
    const retry = new Retry(DELAYS.patient, this.#parts, stopped);
    do {
      const startMs = clock.nowMs() - this.#parts.takePrepared(range);
      const undropped = this.caches.takeSuspicion(range)
        ? await this.#dropAgain(entry, range)
        : undefined;
      const error =
        undropped ?? (await participants.call({ name: "acquired", subject: range, entry }));
      const isCurrent = this.#isCurrent(entry, range);
      // A worker may have reported a failure of its own by now.
      if (isCurrent && retry.failures > 0) entry.update({ failure: undefined });
      // A listener that is a loop returns when its range is leaving, and has timed no load.
      const isLoad = isCurrent && !entry.state.handOver && !LeasedRange.isOrphan(range);
      if (isLoad && error === undefined) this.loads.note(range.keyspace, startMs, clock.nowMs());
      if (error === undefined) return this.#prepared(entry, range);
      const what = undropped === undefined ? "an acquired listener threw" : "its cache is stale";
      this.#setFailure(entry, range, { why: `${what}: ${error.message}` });
    } while ((await retry.wait()) && this.#isCurrent(entry, range));
    return "failed";
  }

  /** The range has come back, and the application's cache may still hold some of its keys. */
  #dropAgain(entry: RangeEntry, range: LeasedRange): Promise<Error | undefined> {
    const part = LeasedRange.part(range, range.span);
    // The listeners may ask `owns`, so the loss must be pending before they run.
    const dropped = Promise.resolve().then(() => this.#callLost(entry, part));
    this.losing.add(part, dropped, this.#parts.clock.nowMs());
    return dropped;
  }

  async #callLost(entry: RangeEntry, range: LeasedRange): Promise<Error | undefined> {
    const { participants, warn } = this.#parts;
    const isUnheard = this.caches.has(range.keyspace) && !participants.canDrop;
    const thrown = await participants.call({ name: "lost", subject: range, entry });
    const error = isUnheard ? new Error(NO_LOST_LISTENER) : thrown;
    if (isUnheard) warn(error);
    if (error !== undefined) this.caches.suspect(range);
    return error;
  }

  #setFailure(entry: RangeEntry, range: LeasedRange, failure: RangeStatus["failure"]): void {
    if (this.#isCurrent(entry, range)) entry.update({ failure });
    this.review(entry);
  }

  /** An orphan's listeners may have given up their load, so it is not served until its reload. */
  #prepared(entry: RangeEntry, range: LeasedRange): "prepared" {
    const isUsable = this.#isCurrent(entry, range) && !LeasedRange.isOrphan(range);
    if (isUsable) this.#input(entry, { kind: "prepared" });
    return "prepared";
  }

  #open(entry: RangeEntry): void {
    entry.update({ preparation: undefined, isWanted: false });
    this.#parts.probe(entry);
    this.review(entry);
  }

  #beginHandOver(entry: RangeEntry, earlier?: Promise<unknown>): void {
    const handOver = new HandOver(this.#handOverParts, entry, (input) => this.#input(entry, input));
    entry.update({ handOver });
    handOver.begin(earlier);
  }

  /** If the range comes back, it must not be loaded while this node's own flush is running. */
  #awaitFlush({ range, status }: RangeEntry): void {
    const flush = status.handOver?.runningFlush();
    if (flush !== undefined) this.losing.add(range, flush);
  }

  #endLease(entry: RangeEntry): void {
    this.#input(entry, { kind: "leaseEnded" });
    this.unsettled.delete(entry.range.rangeId);
  }

  /** `range` is the entry's, or the part of it that no new range continues. */
  #lose(entry: RangeEntry, range: LeasedRange): void {
    const { failure, isWanted, preparation } = entry.status;
    // A listener that may be a loop has not hung for as long as it has run.
    const isLoad =
      preparation && !failure && (isWanted || this.loads.longestMs.has(range.keyspace));
    const loadingSinceMs = isLoad ? this.unsettled.get(range.rangeId) : undefined;
    this.unsettled.delete(range.rangeId);
    this.#abortSignals(entry);
    this.caches.onLoss(range);
    const call = async (): Promise<void> => {
      if ((await preparation) === "skipped") return;
      await this.#callLost(entry, range);
    };
    this.losing.add(range, call(), loadingSinceMs ?? this.#parts.clock.nowMs());
  }

  #abortSignals(entry: RangeEntry): void {
    entry.loseLease();
    LeasedRange.leaseOf(entry.range).takeOrphans().forEach(this.#reloadLater);
  }

  readonly #reloadLater = (range: LeasedRange): void => void this.#reload(range);

  /** Releases a range and acquires it again, at a moment when that interrupts no request. */
  async #reload(range: LeasedRange): Promise<void> {
    const { stopped, timers } = this.#parts;
    for (let delayMs = 0; ; delayMs = RELOAD_AGAIN_MS) {
      await sleep(timers, delayMs, stopped);
      const entry = this.get(range.rangeId);
      if (entry === undefined || !this.#isCurrent(entry, range)) return;
      const handOver = this.handOver(entry, range, "optional");
      if (handOver === undefined) return;
      // The application has stopped its work on the range, so this is worth a longer stall.
      handOver.drain.stallMs = Infinity;
      await handOver.done;
      if (handOver.outcome !== "ready") continue;
      return this.#input(entry, { kind: "calledOff", cause: range, mustReload: true });
    }
  }

  /**
   * A new range continues the old ones only if all its parts were in use. Any other new range is
   * acquired when the seat holds it, so the keys that went into it count as lost until then.
   */
  #reshape({ after, before }: Reshaping): void {
    const entries = { before: before.map(entryOf), after: after.map(entryOf) };
    // Otherwise each split would give a hung load its whole time again.
    const loading = entries.before.filter(({ state }) => state.phase === "preparing");
    const sinceMs = Math.min(
      ...loading.flatMap(({ range }) => this.unsettled.get(range.rangeId) ?? []),
    );
    for (const entry of entries.before) {
      if (hasSuccessor(entry.state)) this.#endLease(entry);
      this.unsettled.delete(entry.range.rangeId);
    }
    const parts = entries.before.filter(({ state }) => isInUse(state));
    const flushes = parts.flatMap(({ state, status }) =>
      state.handOver?.isFinal === true ? (status.handOver ?? []) : [],
    );
    const steps = after.flatMap((hold) => {
      const entry = entryOf(hold);
      const ownParts = overlapping(entries.before, entry);
      const states = ownParts.map(({ state }) => state);
      if (!states.every(isInUse)) return [];
      entry.adopt(ownParts);
      if (LeasedRange.isOrphan(entry.range)) this.#reloadLater(entry.range);
      return { entry, ...inherit(states, hold.accepted, flushes.length > 0) };
    });
    const continued = steps.map(({ entry }) => entry);
    for (const part of parts) {
      const heirs = overlapping(continued, part).map(rangeOf);
      LeasedRange.noteReplacement(part.range, { heirs, reload: this.#reloadLater });
      const spans = heirs.map(({ span }) => span);
      for (const span of gapsIn(part.range.span, joinSpans(spans))) {
        this.#awaitFlush(part);
        this.#lose(part, LeasedRange.part(part.range, span));
      }
      this.#input(part, { kind: "replaced" });
    }
    for (const { done, ending } of flushes)
      void done.then(onAbort(this.#parts.stopped, () => ending.abort()));
    const flushed = Promise.all(flushes.map(({ done }) => done));
    const kept = parts.filter((part) => overlapping(continued, part).length > 0);
    const { participants } = this.#parts;
    const announced = continued.length > 0 ? announce(participants, kept, continued) : undefined;
    for (const { effects, entry, state } of steps) {
      const { range } = entry;
      entry.state = state;
      this.#beginPreparation(entry, async () => {
        const outcome = await announced;
        if (outcome === "prepared") return this.#prepared(entry, range);
        if (outcome === "skipped") return outcome;
        return this.#isCurrent(entry, range) ? this.#prepare(entry, range) : "failed";
      });
      if (sinceMs < Infinity) this.unsettled.set(range.rangeId, sinceMs);
      for (const effect of effects) this.#perform(entry, effect, flushed);
    }
    for (const participant of participants.all) participant.onReshaped?.(entries);
  }

  #isCurrent(entry: RangeEntry, range: LeasedRange = entry.range): boolean {
    return entry.range === range && isInUse(entry.state) && !this.#parts.stopped.aborted;
  }

  #unsettle({ range }: RangeEntry): void {
    this.unsettled.set(range.rangeId, this.#parts.clock.nowMs());
  }

  #rangeOf(record: RangeRecord): LeasedRange {
    return LeasedRange.of(record, this.#parts.client);
  }
}

// The `reshaped` event of a split or merge, which follows the earlier events for its keys.

/** Calls `reshaped` when the parts' listeners have ended, and returns how those ended. */
async function announce(
  participants: Participants,
  before: RangeEntry[],
  after: RangeEntry[],
): Promise<Preparation> {
  const subject = { before: before.map(rangeOf), after: after.map(rangeOf) };
  const outcomes = await Promise.all(before.map(async ({ status }) => status.preparation));
  if (outcomes.includes("skipped")) return "skipped";
  await participants.call({ name: "reshaped", subject, entry: { before, after } });
  return outcomes.includes("failed") ? "failed" : "prepared";
}

// How long this process's `acquired` listeners have taken. A shard's leader tells a hung load from
// a slow one by those that have finished (law 50).

class LoadTimes {
  /** By keyspace name. */
  readonly longestMs: Map<string, number> = new Map();
  /** undefined: no load has finished. */
  lastEndedMs: number | undefined;

  note(keyspace: string, startMs: number, nowMs: number): void {
    const tookMs = Math.ceil(nowMs - startMs);
    this.longestMs.set(keyspace, Math.max(tookMs, this.longestMs.get(keyspace) ?? 0));
    this.lastEndedMs = nowMs;
  }
}
