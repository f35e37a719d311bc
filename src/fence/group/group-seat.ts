/**
 * A seat in one group: what is driven around its lease keeper. The session is kept (session.ts),
 * what is granted is taken over (take-over.ts), and what a successor was asked for is handed over
 * (hand-over.ts); none waits for the others or for the watch. After every await the world is looked
 * at anew.
 *
 * What an end means: from `stopped` on nothing here asks anything of the directory, from `ended` on
 * nothing is served either. Between them what is held is served to its deadlines.
 */

import type { MonotonicMs, Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { joinSpans, type Span, spanCovers } from "../../base/span.ts";
import { CoordinationError, localRefusal } from "../../client/errors.ts";
import { onAbort } from "../../client/wait.ts";
import type { Descriptor, WatchFrame } from "../../wire/api.ts";
import type { Reason } from "../../wire/errors.ts";
import type { EpochMemory } from "../epochs/epochs.ts";
import { HandOvers } from "./hand-over.ts";
import { type Hold, isHolding } from "../leases/hold.ts";
import { LeaseKeeper } from "../leases/lease.ts";
import type { LeaseEvent, TimelessLeaseInput } from "../leases/lease-steps.ts";
import { overtaken } from "./overtaken.ts";
import type { Reshaping } from "../leases/reshaping.ts";
import type { EventRange } from "../seat-events.ts";
import { GroupSession, type SessionContext } from "../renewal/session.ts";
import { RANGES_PER_CALL, TakeOver } from "./take-over.ts";
import { type DecideBounds, Wishes } from "./wishes.ts";
import { HoldWork } from "../leases/work.ts";

/**
 * How long a watch may lag behind a renewal's answer; a healthy one takes some ms. With the third
 * of a lease between renewals it leaves time to take over what was granted before that lapses.
 */
const WATCH_LAG_MS_MAX = 1_000;
const WATCH_LAG_OF_LEASE = 1 / 4;
/** For a server to send a snapshot. */
const WATCH_REFRESH_MS_MAX = 2_000;

/** The requests still in flight on ranges that are being drained. */
export interface DrainLeft {
  readonly requests: number;
  /** Time left for them to finish; 0: there are none. */
  readonly remainingMs: number;
}

/** A range that is given up, as this process knew it then (law 24). */
export interface KnownRange extends Descriptor {
  /** It was ours up to here: an epoch up to this one comes from a merge, not from a new grant. */
  readonly asOf: number;
}

export interface GroupSeatContext extends SessionContext {
  /** Nothing is served any more. */
  readonly ended: AbortSignal;
  readonly epochs: EpochMemory;
  readonly decideBounds: DecideBounds | undefined;
  /** How long what was admitted may take to end when a range is handed over. */
  readonly drainMs: number;
}

export class GroupSeat {
  readonly keeper: LeaseKeeper;
  readonly #with: GroupSeatContext;
  readonly #session: GroupSession;
  readonly #takeOver: TakeOver;
  readonly #handOvers: HandOvers;
  readonly #wishes: Wishes;
  #cancelClock: (() => void) | undefined;
  /** When time alone changes a hold next. */
  #nextChangeMs = Number.POSITIVE_INFINITY;
  #steppedMs = Number.NEGATIVE_INFINITY;
  #cancelMending: (() => void) | undefined;
  /** The view must come to show this. */
  #wantedRevision = 0;

  constructor(context: GroupSeatContext) {
    this.#with = context;
    this.keeper = new LeaseKeeper(context.owner, context.group);
    this.#session = new GroupSession(context, this.keeper, {
      step: (input, heardMs) => this.#step(input, heardMs),
      onOpened: () => this.#takeOver.wake(),
      onViewNeeded: (revision) => this.#mendWatch(revision),
    });
    this.#takeOver = new TakeOver(context, this.keeper, {
      step: (input) => void this.#step(input),
      onAccepted: () => this.#session.wake(),
      onNoSession: () => this.#session.wake(),
      mayGiveUp: () => this.#session.isRenewed,
    });
    this.#handOvers = new HandOvers(context, this.keeper, {
      step: (input) => void this.#step(input),
      onKept: () => this.#session.wake(),
      mayGiveUp: () => this.#session.isRenewed,
    });
    this.#wishes = new Wishes(context, this.keeper);
    onAbort(context.ended, () => {
      this.#cancelClock?.();
      this.#cancelMending?.();
    });
  }

  /** Runs until nothing is asked of the directory any more. Rejects only for a bug. */
  async run(): Promise<void> {
    const parts = [this.#session, this.#takeOver, this.#handOvers, this.#wishes];
    await Promise.all(parts.map((part) => part.run()));
  }

  /** Until the last deadline of what is held; 0: nothing is. */
  longestRestMs(): number {
    return this.#session.longestRestMs();
  }

  /** Of the keyspaces that are held. */
  shortestLeaseMs(): number {
    return this.#session.shortestLeaseMs();
  }

  /** Renews now, and answers the range's hold if it was extended. */
  async renew({ keyspace, rangeId }: Descriptor): Promise<Hold> {
    const extended = await this.#session.renewNow(keyspace);
    const hold = this.keeper.hold(rangeId);
    const isOurs = hold !== undefined && !this.#with.stopped.aborted;
    if (isOurs && extended?.has(rangeId) === true) return hold;
    throw isOurs && extended === undefined
      ? refusedHere("TRANSIENT", `no renewal of range ${rangeId} was answered`, "try it again")
      : refusedHere("LOST_AUTHORITY", `range ${rangeId} was not renewed`, "stop working on it");
  }

  /** Deadlines may have passed. */
  onTime(): void {
    this.#step({ kind: "clock" });
  }

  /** Whether another thread has heard something that this one has yet to be told. */
  catchUp(): boolean {
    return this.#session.catchUp();
  }

  onFrame(frame: WatchFrame): void {
    this.#step({ kind: "frame", frame });
    if ((this.keeper.asOf ?? 0) >= this.#wantedRevision) this.#endMending();
    this.#session.onView();
    // A range whose successor was taken back has missed some renewals, so that the next one could
    // come after its deadline.
    if (mayLiftSuccessor(frame)) this.#session.wake();
  }

  /** The directory has said this of the range of a key that requests are for. */
  onTold({ descriptorRevision, keyspace, owner }: Descriptor, key: Bytes): void {
    const isOurs = owner?.nodeId === this.#with.owner.nodeId;
    const wasOurs = this.keeper.find(keyspace, key) !== undefined;
    // Of other ranges the view shows nothing, however new it is.
    if (isOurs || wasOurs) this.#mendWatch(descriptorRevision);
  }

  /**
   * Admits nothing more to the ranges; answers those that were held here, for {@link giveUp}. Until
   * then what was admitted may end, as long as the leases last.
   */
  stopServing(rangeIds: readonly string[] | "all"): readonly KnownRange[] {
    const wanted = rangeIds === "all" ? undefined : new Set(rangeIds);
    const given = this.keeper.holds().flatMap(({ record, isGivenUp }) => {
      const { rangeId } = record.descriptor;
      // Whoever gives it up already tells the directory, and not before its own drain is over.
      const isMeant = !isGivenUp && (wanted === undefined || wanted.has(rangeId));
      const asOf = Math.max(this.keeper.asOf ?? 0, record.descriptor.descriptorRevision);
      return isMeant ? [{ ...record.descriptor, asOf }] : [];
    });
    this.#step({ kind: "givingUp", rangeIds: given.map((range) => range.rangeId) });
    return given;
  }

  /**
   * What is still under way under ranges that {@link stopServing} has answered, and until when it
   * may be. `onIdle` is called when one of them has nothing under way any more.
   */
  leftOf(ranges: readonly KnownRange[], onIdle: () => void): DrainLeft {
    const nowMs = this.#with.clock.nowMs();
    const busy = ranges
      .flatMap((range) => this.#heirsOf(range))
      .filter((hold) => hold.isGivenUp && isHolding(hold, nowMs) && hold.work.count > 0);
    let remainingMs = 0;
    for (const hold of busy) {
      remainingMs = Math.max(remainingMs, (hold.deadlineMs ?? nowMs) - nowMs);
      hold.work.whenIdle(onIdle);
    }
    return { requests: new HoldWork(busy.map(({ work }) => work)).count, remainingMs };
  }

  /**
   * Ends them here, then tells the directory, for as long as it may be told. What can't be told
   * runs out, because renewals except it.
   */
  async giveUp(given: readonly KnownRange[]): Promise<void> {
    const { client, ended, owner, group, stopped } = this.#with;
    const ranges = this.#endDrained(given);
    const kept = given.filter((range) => this.#heirsOf(range).length > 0);
    const reshaped = new Set(kept.map(({ rangeId }) => rangeId));
    for (let from = 0; from < ranges.length; from += RANGES_PER_CALL) {
      if (stopped.aborted && !ended.aborted) {
        throw refusedHere("SESSION_CLOSED", "another process is using this incarnation");
      }
      if (!this.#session.isRenewed) {
        throw refusedHere("TRANSIENT", "this process has not renewed yet");
      }
      const some = ranges.slice(from, from + RANGES_PER_CALL);
      const named = some.map(({ descriptorRevision, epoch, rangeId }) => {
        return { rangeId, epoch, descriptorRevision };
      });
      const told = { owner, group, ranges: named };
      const { outcomes } = await client.ownership.release(told, { signal: stopped });
      if (outcomes.some(({ refused }) => refused === "SESSION_CLOSED")) {
        throw refusedHere("SESSION_CLOSED", "another process is using this incarnation");
      }
      for (const { rangeId } of await overtaken(this.#with, some, outcomes)) reshaped.add(rangeId);
    }
    if (reshaped.size === 0) return;
    const why = `${[...reshaped].join(", ")}: split or merged in the meantime`;
    throw refusedHere(
      "TRANSIENT",
      why,
      "ranges merged with a kept range stay, and the other leases will expire",
    );
  }

  /** Its own hold, or those that splits and merges have made of it. */
  #heirsOf({ asOf, keyspace, span }: KnownRange): readonly Hold[] {
    return this.keeper.within(keyspace, span).filter(({ epoch }) => epoch <= asOf);
  }

  /** Ends the holds that consist of these ranges alone; answers what to tell the directory. */
  #endDrained(given: readonly KnownRange[]): readonly KnownRange[] {
    const parts = new Map<Hold, Span[]>();
    const drained = new Map<string, KnownRange>();
    const gone: KnownRange[] = [];
    for (const range of given) {
      const heirs = this.#heirsOf(range);
      if (heirs.length === 0) gone.push(range);
      for (const hold of heirs.filter(({ isGivenUp }) => isGivenUp)) {
        const { descriptor } = hold.record;
        const spans = [...(parts.get(hold) ?? []), range.span];
        parts.set(hold, spans);
        const isWhole = joinSpans(spans).some((span) => spanCovers(span, descriptor.span));
        if (isWhole) drained.set(descriptor.rangeId, { ...descriptor, asOf: range.asOf });
      }
    }
    this.#step({ kind: "released", rangeIds: [...drained.keys()] });
    return [...drained.values(), ...gone];
  }

  /**
   * A watch that does not come to show what a renewal has told of, or needs, is stuck, or its
   * server is. The silence that ends a stream is longer than most leases, and as long as a session
   * lasts: what is granted meanwhile would lapse. The next server may be as silent, or slow: each
   * gets twice the time of the one before, up to a limit.
   */
  #mendWatch(wanted: Revision): void {
    this.#wantedRevision = Math.max(this.#wantedRevision, wanted);
    if ((this.keeper.asOf ?? 0) >= this.#wantedRevision) return;
    if (this.#cancelMending === undefined) this.#armMending(this.#watchLagMs());
  }

  #armMending(withinMs: number): void {
    this.#cancelMending = this.#with.timers.after(withinMs, () => {
      if (this.#with.stopped.aborted) return;
      this.#with.refreshView();
      this.#armMending(Math.min(2 * withinMs, WATCH_REFRESH_MS_MAX));
    });
  }

  #endMending(): void {
    this.#cancelMending?.();
    this.#cancelMending = undefined;
  }

  #watchLagMs(): number {
    const leases = this.keeper.durations().map(({ durationMs }) => durationMs);
    return Math.min(WATCH_LAG_MS_MAX, ...leases.map((ms) => ms * WATCH_LAG_OF_LEASE));
  }

  // ---- Events and time

  /**
   * Before a hold is declared lost, all that was heard is told: this thread may have been busy
   * while another renewed. What was heard counts from when it was, though never from before the
   * last step.
   */
  #step(input: TimelessLeaseInput, heardMs?: MonotonicMs): readonly LeaseEvent[] {
    if (heardMs === undefined && this.#with.clock.nowMs() >= this.#nextChangeMs) this.catchUp();
    const nowMs = this.#with.clock.nowMs();
    const atMs = Math.min(nowMs, Math.max(heardMs ?? nowMs, this.#steppedMs)) as MonotonicMs;
    this.#steppedMs = atMs;
    const events = this.keeper.step({ ...input, nowMs: atMs });
    for (const event of events) this.#tell(event, nowMs);
    if (input.kind === "renewed") {
      this.#handOvers.wake();
      this.#takeOver.wake();
    }
    this.#armClock(nowMs);
    return events;
  }

  #tell(event: LeaseEvent, nowMs: MonotonicMs): void {
    const { emit } = this.#with;
    if (event.kind === "extended") return;
    if (event.kind === "reshaped") return this.#onReshaped(event);
    const { hold, kind } = event;
    const range = this.#eventRange(hold);
    const remainingMs = (hold.deadlineMs ?? nowMs) - nowMs;
    switch (kind) {
      case "granted":
        this.#takeOver.wake();
        return emit({ kind, ...range });
      case "accepted":
      case "affine":
      case "expired":
        return emit({ kind, ...range });
      case "handOverAsked":
        return this.#handOvers.wake();
      case "boundsWished":
        return this.#wishes.wake();
      case "draining": {
        if (hold.handOver === undefined) return;
        const { successorId } = hold.handOver;
        return emit({ kind: "handingOver", successorId, remainingMs, ...range });
      }
      case "held":
        this.#wishes.wake();
        return emit({ kind, again: event.again, remainingMs, ...range });
      case "suspect":
        return emit({ kind, remainingMs, ...range });
      case "ended":
        return emit({ kind, why: event.why, ...range });
    }
  }

  #onReshaped({ before, after }: Reshaping): void {
    this.#takeOver.wake();
    const rangesOf = (holds: readonly Hold[]): EventRange[] =>
      holds.map((hold) => this.#eventRange(hold));
    this.#with.emit({ kind: "reshaped", before: rangesOf(before), after: rangesOf(after) });
  }

  #eventRange({ epoch, record }: Hold): EventRange {
    const { keyspace, rangeId, span } = record.descriptor;
    const { epochFloor } = record;
    const range = { group: this.keeper.group, keyspace, rangeId, span, epoch };
    return epochFloor === undefined ? range : { ...range, epochFloor };
  }

  /** Expiry is decided here: when the next deadline has passed, with no message from anywhere. */
  #armClock(nowMs: MonotonicMs): void {
    this.#cancelClock?.();
    this.#cancelClock = undefined;
    const nextMs = this.keeper.nextChangeMs();
    this.#nextChangeMs = nextMs ?? Number.POSITIVE_INFINITY;
    if (nextMs === undefined || this.#with.ended.aborted) return;
    this.#cancelClock = this.#with.timers.after(Math.max(0, nextMs - nowMs), () => this.onTime());
  }
}

/** Of what the seat refuses by itself. */
export function refusedHere(
  reason: Reason,
  why: string,
  then = "the leases will expire",
): CoordinationError {
  const refusal = localRefusal(reason, `${why}; ${then}`);
  const failure = { refusal, outcome: "notApplied", attempts: [], requestId: undefined } as const;
  return new CoordinationError(failure);
}

function mayLiftSuccessor(frame: WatchFrame): boolean {
  if (frame.kind === "snapshot") return true;
  return (
    frame.kind === "changes" &&
    frame.revisions.some(({ changes }) => changes.some(({ cause }) => cause === "successorLifted"))
  );
}
