/**
 * The lease keeper: what this incarnation holds in one group, and until when. Pure: frames, answers
 * and clock readings go in, events come out; no IO, no clock of its own, and no promise.
 *
 * Two things are kept apart. The *view* is what the watch has shown, exact as of `asOf`; a renewal
 * sends it. The *holds* are what is served: the view, less what some later answer has seen to end.
 *
 * What moves what (laws 6, 8, 10): a hold comes from the watch or from a grant that we asked for;
 * a deadline only from the answer to a renewal or to such a grant; an end from anyone.
 */

import { type Span, spanCovers } from "../../base/span.ts";
import type { GroupId, MonotonicMs, Revision } from "../../base/brands.ts";
import type {
  GrantAnswer,
  LeaseDuration,
  Owner,
  RangeRecord,
  RenewAnswer,
  WatchFrame,
} from "../../wire/api.ts";
import { GivenUpRanges, shownFrom } from "./given-up-ranges.ts";
import { grantedHold, type Hold, holdKindAt, type HoldRun, isHolding, withAsked } from "./hold.ts";
import { HoldTable } from "./hold-table.ts";
import { EndedEpochs } from "./ended-epochs.ts";
import type { AcceptedHold, EndCause, LeaseEvent, LeaseInput } from "./lease-steps.ts";
import { isOutdated, reshape } from "./reshaping.ts";
import { renewalEffect, type SentRenewal } from "./renewal.ts";
import { WatchView } from "./watch-view.ts";
import { HoldWork } from "./work.ts";

export class LeaseKeeper {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly #view: WatchView;
  readonly #holds = new HoldTable();
  /** Epochs that ended by a later answer than the view: never held again. Dropped with the view. */
  readonly #endedEpochs = new EndedEpochs();
  readonly #released = new GivenUpRanges();
  readonly #durations = new Map<string, LeaseDuration>();
  #lastNumber = 0;

  constructor(owner: Owner, group: GroupId) {
    this.owner = owner;
    this.group = group;
    this.#view = new WatchView(owner);
  }

  /** The view is complete up to here; undefined: nothing is known yet. */
  get asOf(): Revision | undefined {
    return this.#view.asOf;
  }

  /** In no particular order; ended holds are gone. */
  holds(): readonly Hold[] {
    return this.#holds.all();
  }

  hold(rangeId: string): Hold | undefined {
    return this.#holds.get(rangeId);
  }

  /** The hold of the range that contains the key, whatever its state. */
  find(keyspace: string, key: Uint8Array): Hold | undefined {
    return this.#holds.find(keyspace, key);
  }

  /** Those that overlap a span, in key order. */
  within(keyspace: string, span: Span): readonly Hold[] {
    return this.#holds.within(keyspace, span);
  }

  /** The same for a key that was in this hold: sooner while nothing has changed about its range. */
  findAgain({ record }: Hold, key: Uint8Array): Hold | undefined {
    const hold = this.#holds.get(record.descriptor.rangeId);
    return hold?.record === record ? hold : this.#holds.find(record.descriptor.keyspace, key);
  }

  /** Where a range went that was here, as far as the watch has shown it. */
  findDeparted(keyspace: string, key: Uint8Array): RangeRecord | undefined {
    return this.#view.findDeparted(keyspace, key);
  }

  /**
   * Of the newest hold. What is unbroken since a hold with this number, or a lower one, was held at
   * this moment, too.
   */
  get lastNumber(): number {
    return this.#lastNumber;
  }

  /** Lease terms last stated for a keyspace. */
  duration(keyspace: string): LeaseDuration | undefined {
    return this.#durations.get(keyspace);
  }

  /** Those of every keyspace that was told of, whether anything is held in it or not. */
  durations(): readonly LeaseDuration[] {
    return [...this.#durations.values()];
  }

  /** The renewal to send now; undefined while nothing is known of what we hold. */
  renewal(
    firstSentMs: MonotonicMs,
    unhealthy: readonly RangeRecord[] = [],
  ): SentRenewal | undefined {
    const { asOf } = this;
    if (asOf === undefined) return undefined;
    const except = this.#released.exceptions(unhealthy);
    return { firstSentMs, asOf, except, view: this.#view.copy() };
  }

  /** When time alone will next change a hold; undefined: never. */
  nextChangeMs(): MonotonicMs | undefined {
    return this.#holds.nextChangeMs();
  }

  step(input: LeaseInput): readonly LeaseEvent[] {
    const { nowMs } = input;
    const events: LeaseEvent[] = [];
    // Lapses are noticed before anything is extended: a deadline that has passed stays passed.
    this.#passTime(nowMs, events);
    switch (input.kind) {
      case "clock":
        break;
      case "frame":
        this.#onFrame(input.frame, events);
        break;
      case "sessionOpened":
        this.#noteDurations(input.durations);
        break;
      case "sessionEnded":
        for (const hold of this.#holds.all()) {
          this.#end(hold, "sessionEnded", shownFrom(hold.record), events);
        }
        break;
      case "accepted":
        for (const range of input.ranges) this.#onAccepted(range, events);
        break;
      case "distrusted":
        for (const { epoch, rangeId } of input.ranges) {
          const hold = this.#holds.get(rangeId);
          if (hold?.epoch === epoch) this.#holds.put({ ...hold, isUntrusted: true });
        }
        break;
      case "refused": {
        const hold = this.#holds.get(input.range.rangeId);
        if (hold?.epoch === input.range.epoch) this.#end(hold, "refused", input.revision, events);
        break;
      }
      case "renewed":
        this.#holds.noteDirectory(this.#durations, nowMs, false);
        this.#onRenewed(input.sent, input.answer, events);
        break;
      case "notRenewed":
        this.#holds.noteDirectory(this.#durations, nowMs, input.isAway);
        break;
      case "grantAnswered":
        this.#onGrantAnswered(input.firstSentMs, input.answer, events);
        break;
      case "givingUp":
        this.#onGivingUp(input.rangeIds, nowMs, events);
        break;
      case "released":
        this.#onReleased(input.rangeIds, events);
        break;
      case "drained":
        for (const hold of this.#holds.asked(input.ranges)) {
          this.#holds.put({ ...hold, handOver: { ...hold.handOver, isDrained: true } });
        }
        break;
      case "handedOver":
        for (const hold of this.#holds.asked(input.ranges)) {
          this.#end(hold, "handedOver", input.revision, events);
        }
        break;
      case "handOverRefused":
        for (const hold of this.#holds.asked(input.ranges)) {
          const handOversOver = hold.handOver.revision;
          this.#holds.put({ ...hold, handOver: undefined, handOversOver });
        }
        break;
    }
    this.#passTime(nowMs, events);
    return events;
  }

  /** Brings every hold's kind to this moment. */
  #passTime(nowMs: MonotonicMs, events: LeaseEvent[]): void {
    for (const hold of this.#holds.all()) {
      const kind = holdKindAt(hold, nowMs);
      if (kind === hold.kind) continue;
      const wasServed = hold.kind === "held" || hold.kind === "suspect";
      const isServed = kind === "held" || kind === "suspect";
      // It was not held in between, and what was admitted before must not count as held all along.
      const wasLost = hold.kind === "expired" || hold.kind === "closed";
      const isBroken = wasLost && (isServed || kind === "draining");
      const run = isBroken ? this.#newRun() : {};
      const changed: Hold = { ...hold, kind, ...run };
      this.#holds.put(changed);
      const again = hold.kind !== "granted";
      if (isServed && !wasServed) events.push({ kind: "held", hold: changed, again });
      if (kind === "expired" || kind === "suspect" || kind === "draining" || kind === "affine") {
        events.push({ kind, hold: changed });
      }
    }
  }

  #onFrame(frame: WatchFrame, events: LeaseEvent[]): void {
    for (const changes of this.#view.apply(frame)) {
      this.#reshape(
        changes.flatMap(({ record }) => record ?? []),
        events,
      );
      for (const { rangeId, record, asOf, cause } of changes) {
        const hold = this.#holds.get(rangeId);
        if (record !== undefined) this.#onOurs(record, asOf, events);
        else if (hold !== undefined && !this.#isAhead(hold)) {
          const isOurDoing = cause === "released" && hold.handOver?.isDrained === true;
          this.#end(hold, isOurDoing ? "handedOver" : cause, undefined, events);
        }
      }
    }
    if (frame.kind === "snapshot") this.#endWhatIsNotShown(events);
    this.#forgetEnded();
  }

  /** Of a grant that we asked for, or told by a renewal: the view can be older than this. */
  #isAhead({ record }: Hold): boolean {
    return record.descriptor.descriptorRevision > (this.#view.asOf ?? 0);
  }

  /** A snapshot also ends what no frame has ever shown, if that is older. */
  #endWhatIsNotShown(events: LeaseEvent[]): void {
    for (const hold of this.#holds.all()) {
      const isShown = this.#view.get(hold.record.descriptor.rangeId) !== undefined;
      if (!isShown && !this.#isAhead(hold)) this.#end(hold, "expired", undefined, events);
    }
  }

  /** Holds follow the splits and merges of one revision. */
  #reshape(records: readonly RangeRecord[], events: LeaseEvent[]): void {
    const news = records.filter(({ descriptor: { descriptorRevision, rangeId } }) => {
      return descriptorRevision > (this.hold(rangeId)?.record.descriptor.descriptorRevision ?? 0);
    });
    const ours = records.filter((record) => !this.#endedEpochs.has(record));
    const freshNumber = (): number => ++this.#lastNumber;
    const reshaping = reshape(this.#holds, ours, freshNumber);
    if (reshaping !== undefined) events.push({ kind: "reshaped", ...reshaping });
    for (const heir of this.#released.follow(news)) {
      const { epoch, rangeId, span } = heir.descriptor;
      const hold = this.#holds.get(rangeId);
      if (hold?.isGivenUp === true && spanCovers(hold.record.descriptor.span, span)) continue;
      // Some of it has been drained already, and must not be taken over anew.
      if (hold !== undefined) this.#end(hold, "released", undefined, events);
      this.#endedEpochs.note(rangeId, epoch, shownFrom(heir));
    }
  }

  /** The record says that the range is ours, as of this revision. */
  #onOurs(record: RangeRecord, asOf: Revision, events: LeaseEvent[]): void {
    const { rangeId, epoch, span } = record.descriptor;
    const isOver = this.#endedEpochs.has(record) && !this.#released.hasGrown(record);
    if (isOver || isOutdated(this.#holds, record)) return;
    const hold = this.#holds.get(rangeId);
    // With more keys than before, not all of them held: the epoch has yet to be stored for these.
    if (hold?.epoch === epoch && spanCovers(hold.record.descriptor.span, span)) {
      const { wish } = record;
      const isWish = wish?.refusal === undefined && wish?.revision !== hold.record.wish?.revision;
      if (isWish) events.push({ kind: "boundsWished", hold });
      this.#noteAsked({ ...hold, record }, record, asOf, events);
      return;
    }
    if (hold !== undefined) this.#end(hold, "expired", undefined, events);
    this.#released.delete(rangeId);
    this.#endedEpochs.delete(rangeId);
    const granted = grantedHold(record, this.#newRun());
    this.#holds.put(granted);
    events.push({ kind: "granted", hold: granted });
    this.#noteAsked(granted, record, asOf, events);
  }

  #noteAsked(hold: Hold, record: RangeRecord, asOf: Revision, events: LeaseEvent[]): void {
    const changed = withAsked(hold, record, asOf);
    this.#holds.put(changed);
    const isNews = changed.handOver?.revision !== hold.handOver?.revision;
    if (isNews && changed.handOver !== undefined) {
      events.push({ kind: "handOverAsked", hold: changed });
    }
  }

  #onAccepted({ epoch, number, rangeId }: AcceptedHold, events: LeaseEvent[]): void {
    const hold = this.#holds.get(rangeId);
    if (hold === undefined || hold.epoch !== epoch || hold.accepted) return;
    // It has grown by a merge meanwhile, and the epoch is not stored for all of it.
    if (number !== undefined && hold.number !== number) return;
    const accepted: Hold = { ...hold, accepted: true };
    this.#holds.put(accepted);
    events.push({ kind: "accepted", hold: accepted });
  }

  #onRenewed(sent: SentRenewal, answer: RenewAnswer, events: LeaseEvent[]): void {
    const effect = renewalEffect(sent, answer);
    if (effect === undefined) return;
    this.#noteDurations(answer.durations);
    for (const records of effect.reshaped) this.#reshape(records, events);
    this.#endedEpochs.noteRetired(answer.changes);
    for (const { rangeId, epoch, why } of effect.ended) {
      const hold = this.#holds.get(rangeId);
      if (hold?.epoch === epoch) this.#end(hold, why, answer.header.revision, events);
    }
    for (const { range, revision } of effect.successors) {
      const { rangeId, epoch } = range.descriptor;
      const hold = this.#holds.get(rangeId);
      if (hold?.epoch === epoch) this.#noteAsked(hold, range, revision, events);
    }
    const rangeIds: string[] = [];
    // What was split since is extended on both sides: at the renewal it was one.
    for (const { keyspace, span, epoch, durationMs, renewIntervalMs } of effect.extended) {
      for (const hold of this.#holds.within(keyspace, span)) {
        const { rangeId, span: held } = hold.record.descriptor;
        if (hold.epoch !== epoch || !spanCovers(span, held)) continue;
        this.#holds.extend(hold, { firstSentMs: sent.firstSentMs, durationMs, renewIntervalMs });
        rangeIds.push(rangeId);
      }
    }
    events.push({ kind: "extended", rangeIds });
  }

  #onGrantAnswered(firstSentMs: MonotonicMs, answer: GrantAnswer, events: LeaseEvent[]): void {
    for (const { kind, range, leaseDurationMs } of answer.outcomes) {
      const { epoch, keyspace, owner, rangeId } = range.descriptor;
      if (kind !== "granted" || owner === undefined || !this.#isOurs(owner)) continue;
      const isNewerThanView = this.#view.asOf === undefined || epoch > this.#view.asOf;
      if (isNewerThanView) this.#onOurs(range, answer.header.revision, events);
      const hold = this.#holds.get(rangeId);
      if (hold?.epoch !== epoch) continue;
      const renewIntervalMs = this.#durations.get(keyspace)?.renewIntervalMs ?? leaseDurationMs / 3;
      this.#holds.extend(hold, { firstSentMs, durationMs: leaseDurationMs, renewIntervalMs });
    }
  }

  /** Where nothing can be under way any more, nothing is waited for. */
  #onGivingUp(rangeIds: readonly string[], nowMs: MonotonicMs, events: LeaseEvent[]): void {
    for (const rangeId of rangeIds) {
      const hold = this.#holds.get(rangeId);
      if (hold === undefined) continue;
      if (!isHolding(hold, nowMs)) {
        this.#onReleased([rangeId], events);
        continue;
      }
      this.#released.note(hold.record);
      this.#holds.put({ ...hold, isGivenUp: true });
    }
  }

  #onReleased(rangeIds: readonly string[], events: LeaseEvent[]): void {
    for (const rangeId of rangeIds) {
      const hold = this.#holds.get(rangeId);
      if (hold === undefined) continue;
      this.#released.note(hold.record);
      this.#end(hold, "released", shownFrom(hold.record), events);
    }
  }

  /** `seenAt`: where the end was seen, if the view does not show it yet. */
  #end(hold: Hold, why: EndCause, seenAt: number | undefined, events: LeaseEvent[]): void {
    const { rangeId } = hold.record.descriptor;
    this.#holds.delete(rangeId);
    if (seenAt !== undefined) this.#endedEpochs.note(rangeId, hold.epoch, seenAt);
    const cause = hold.isUntrusted ? "untrusted" : why;
    events.push({ kind: "ended", hold: { ...hold, kind: "ended" }, why: cause });
  }

  #newRun(): HoldRun {
    const number = ++this.#lastNumber;
    return { number, unbrokenSince: number, work: new HoldWork() };
  }

  /** What the view no longer shows, and never will again, needs no memory. */
  #forgetEnded(): void {
    const { asOf } = this.#view;
    if (asOf === undefined) return;
    this.#endedEpochs.forget(this.#view, asOf);
    this.#released.forget(this.#view, asOf);
  }

  #noteDurations(durations: readonly LeaseDuration[]): void {
    for (const duration of durations) this.#durations.set(duration.keyspace, duration);
  }

  #isOurs(owner: Owner): boolean {
    return owner.nodeId === this.owner.nodeId && owner.incarnation === this.owner.incarnation;
  }
}
