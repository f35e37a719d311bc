/**
 * A seat in one group: what is driven around its lease keeper. The session is kept (session.ts),
 * what is granted is taken over (take-over.ts), and what a successor was asked for is handed over
 * (hand-over.ts); none waits for the others or for the watch. After every await the world is looked
 * at anew.
 *
 * What an end means: from `stopped` on nothing here asks anything of the directory, from `ended` on
 * nothing is served either. Between them what is held is served to its deadlines.
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { spanCovers } from "../../../common/base/span.ts";
import { onAbort } from "../../client/wait.ts";
import type { Descriptor, HandedOn, WatchFrame } from "../../../common/wire/api.ts";
import type { EndCause, Hold, Reshaping } from "../leases/hold.ts";
import { LeaseKeeper } from "../leases/lease.ts";
import type { LeaseEvent, TimelessLeaseInput } from "../leases/lease-steps.ts";
import type { Lateness } from "../renewal/lateness.ts";
import { GroupSession, type SessionContext } from "../renewal/session.ts";
import type { EventRange } from "../seat-events.ts";
import { GivingUp } from "./giving-up.ts";
import { type GroupSteps, nextTurn, refusedHere } from "./group-context.ts";
import { type HandOverContext, HandOvers } from "./hand-over.ts";
import { Summons } from "./summons.ts";
import { TakeOver } from "./take-over.ts";
import { WatchRepair } from "./watch-repair.ts";
import { Wishes, type WishesContext } from "./wishes.ts";

export type GroupSeatContext = SessionContext & HandOverContext & WishesContext;

/** After these ends of a hold, another node probably has the range. */
const PASSED_ON: ReadonlySet<EndCause> = new Set(["released", "handedOver", "successor"]);

export class GroupSeat {
  readonly keeper: LeaseKeeper;
  readonly session: GroupSession;
  readonly repair: WatchRepair;
  readonly summons: Summons;
  readonly lateness: Lateness;
  readonly #with: GroupSeatContext;
  readonly #steps: GroupSteps = {
    step: (input, heardMs) => this.#step(input, heardMs),
    renewSoon: () => this.session.wake(),
    renewUnless: (isNeedless) => this.session.wakeUnless(isNeedless),
    mayGiveUp: () => this.session.isRenewed && this.#with.users?.mustKeepRanges !== true,
  };
  readonly #takeOver: TakeOver;
  readonly #handOvers: HandOvers;
  readonly #wishes: Wishes;
  readonly #parent: GroupSeat | undefined;
  /** The groups that this one has handed spans on to. */
  readonly #children: GroupSeat[] = [];
  #cancelClock: (() => void) | undefined;
  /** When time alone changes a hold next. */
  #nextChangeMs = Number.POSITIVE_INFINITY;
  #steppedMs = Number.NEGATIVE_INFINITY;

  /** `parent`: a split has made this group from that one, with this process's session. */
  constructor(context: GroupSeatContext, parent?: GroupSeat) {
    this.#parent = parent;
    this.#with = context;
    this.lateness = context.lateness;
    this.keeper = new LeaseKeeper(context.owner, context.group, parent?.keeper);
    this.keeper.family.newEntry = context.users?.ranges.newEntry;
    this.repair = new WatchRepair(context, this.keeper);
    this.summons = new Summons(context.clock);
    this.session = new GroupSession(context, this.keeper, this.#steps, this.repair);
    this.#takeOver = new TakeOver(context, this.keeper, this.#steps);
    this.#handOvers = new HandOvers(context, this.keeper, this.#steps);
    this.#wishes = new Wishes(context, this.keeper);
    onAbort(context.ended, () => {
      this.#cancelClock?.();
      this.repair.stop();
    });
  }

  /** Runs until nothing is asked of the directory any more. Rejects only for a bug. */
  async run(): Promise<void> {
    const parts = [this.#takeOver, this.#handOvers, this.#wishes];
    await Promise.all([
      this.session.run(this.#parent?.session),
      ...parts.map((part) => part.run()),
      this.#with.users?.report(this.#with, this.keeper, this.summons),
    ]);
  }

  /** Renews now, and answers the range's hold if it was extended. */
  async renew({ keyspace, rangeId }: Descriptor): Promise<Hold | "handedOn"> {
    const extended = await this.session.renewNow(keyspace, rangeId);
    const hold = this.keeper.hold(rangeId);
    if (hold === undefined && this.keeper.family.hold(rangeId) !== undefined) return "handedOn";
    const isOurs = hold !== undefined && !this.#with.stopped.aborted;
    if (isOurs && extended === true) return hold;
    throw isOurs && extended === undefined
      ? refusedHere("TRANSIENT", `no renewal of range ${rangeId} was answered`, "try it again")
      : refusedHere("LOST_AUTHORITY", `range ${rangeId} was not renewed`, "stop working on it");
  }

  /** Deadlines may have passed. */
  onTime(): void {
    this.#step({ kind: "clock" });
  }

  /** Resolves when the frame has been read, which takes several turns for a large one. */
  async onFrame(frame: WatchFrame): Promise<void> {
    this.#with.users?.onFrame?.(frame);
    this.#step({ kind: "frame", frame });
    while (this.keeper.isReading) {
      await nextTurn(this.#with.timers);
      if (this.#with.ended.aborted) return;
      this.onTime();
    }
    this.repair.onFrame(frame);
    this.summons.onFrame(frame);
    this.session.onView();
    // A range whose successor was taken back has missed some renewals, so that the next one could
    // come after its deadline.
    if (mayLiftSuccessor(frame)) this.session.wake();
  }

  /** Passes the holds of a span to the group that a split has given it to. */
  async handOn(child: GroupSeat, handedOn: HandedOn): Promise<void> {
    const { copies, ended, group, timers } = this.#with;
    this.#children.push(child);
    this.session.catchUp();
    while (!ended.aborted) {
      this.onTime();
      // Holds whose session has ended here must end here: it may live on in the child.
      if (![...this.keeper.leases].some(({ isOver }) => isOver)) {
        this.#endAcross(handedOn);
        const moved = this.keeper.family.handOn(group, handedOn);
        if (moved.length === 0) return;
        child.onTime();
        for (const { record } of moved) copies?.onRecord(record);
      }
      await nextTurn(timers);
    }
  }

  /**
   * A hold across the split key is of a range whose own split was missed. Neither group would keep
   * track of all its keys, so it ends, and its parts are taken over anew.
   */
  #endAcross({ keyspace, span }: HandedOn): void {
    const range = this.keeper.find(keyspace, span.startKey)?.record.descriptor;
    if (range !== undefined && !spanCovers(span, range.span))
      this.#step({ kind: "refused", range });
  }

  /** The directory has said this of the range of a key that requests are for. */
  onTold({ descriptorRevision, keyspace, owner }: Descriptor, key: Bytes): void {
    const isOurs = owner?.nodeId === this.#with.owner.nodeId;
    const wasOurs = this.keeper.find(keyspace, key) !== undefined;
    // Of other ranges the view shows nothing, however new it is.
    if (isOurs || wasOurs) this.repair.expect(descriptorRevision);
  }

  /** The group no longer exists. Many holds take several turns to end. */
  async endHolds(): Promise<void> {
    while (this.keeper.leases.size > 0 && !this.#with.ended.aborted) {
      this.#step({ kind: "sessionEnded" });
      await nextTurn(this.#with.timers);
    }
  }

  stopServing(rangeIds: readonly string[] | "all"): GivingUp {
    return new GivingUp(this.#with, this.keeper, this.#steps, rangeIds);
  }

  // ---- Events and time

  /**
   * Before a hold is declared lost, all that was heard is told: this thread may have been busy
   * while another renewed. What was heard counts from when it was, though never from before the
   * last step.
   */
  #step(input: TimelessLeaseInput, heardMs?: MonotonicMs): readonly LeaseEvent[] {
    if (heardMs === undefined && this.#with.clock.nowMs() >= this.#nextChangeMs)
      this.session.catchUp();
    const nowMs = this.#with.clock.nowMs();
    const atMs = Math.min(nowMs, Math.max(heardMs ?? nowMs, this.#steppedMs)) as MonotonicMs;
    this.#steppedMs = atMs;
    const events = this.keeper.step({ ...input, nowMs: atMs });
    for (const event of events) this.#tell(event, nowMs);
    if (input.kind === "renewed") {
      this.#handOvers.wake();
      this.summons.onRenewed(input.answer);
    }
    if (input.kind === "renewed" || input.kind === "sessionOpened") this.#takeOver.wake();
    this.#armClock(nowMs);
    // A release that began here may name ranges that have been handed on since.
    if (input.kind === "givingUp" || input.kind === "released") {
      for (const child of this.#children) child.#step(input);
    }
    return events;
  }

  #tell(event: LeaseEvent, nowMs: MonotonicMs): void {
    const { emit, users } = this.#with;
    users?.ranges.onLeaseEvent(event);
    if (event.kind === "extended" || event.kind === "leaseOver") return;
    if (event.kind === "reshaped") return this.#onReshaped(event);
    const { hold, kind } = event;
    const range = this.#eventRange(hold);
    const remainingMs = (hold.lease.deadlineMs ?? nowMs) - nowMs;
    switch (kind) {
      case "granted":
        this.#takeOver.wake();
        return emit(Object.assign(range, { kind }));
      case "accepted":
      case "affine":
      case "expired":
        return emit(Object.assign(range, { kind }));
      case "updated":
        return this.#with.copies?.onRecord(hold.record);
      case "handOverAsked":
        return this.#handOvers.wake();
      case "boundsWished":
        return this.#wishes.wake();
      case "draining": {
        if (hold.handOver === undefined) return;
        const { successorId } = hold.handOver;
        return emit(
          Object.assign(range, { kind: "handingOver", successorId, remainingMs } as const),
        );
      }
      case "held":
        this.#wishes.wake();
        return emit(Object.assign(range, { kind, again: event.again, remainingMs }));
      case "suspect":
        return emit(Object.assign(range, { kind, remainingMs }));
      case "ended":
        if (PASSED_ON.has(event.why)) this.#with.lineage?.onEnded(range);
        return emit(Object.assign(range, { kind, why: event.why }));
    }
  }

  #onReshaped({ before, after }: Reshaping): void {
    this.#takeOver.wake();
    const rangesOf = (holds: readonly Hold[]): EventRange[] =>
      holds.map((hold) => this.#eventRange(hold));
    this.#with.emit({ kind: "reshaped", before: rangesOf(before), after: rangesOf(after) });
  }

  #eventRange({ epoch, keyspace, rangeId, span, template }: Hold): EventRange {
    const { epochFloor } = template;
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

function mayLiftSuccessor(frame: WatchFrame): boolean {
  if (frame.kind === "snapshot") return true;
  return (
    frame.kind === "changes" &&
    frame.revisions.some(({ changes }) => changes.some(({ cause }) => cause === "successorLifted"))
  );
}
