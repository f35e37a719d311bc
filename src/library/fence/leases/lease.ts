/**
 * The lease keeper: what this incarnation holds in one group, and until when. Pure: frames, answers
 * and clock readings go in, events come out; no IO, no clock of its own, and no promise.
 *
 * Two things are kept apart. The *view* is what the watch has shown, exact as of `asOf`; a renewal
 * sends it. The *holds* are what is served: the view, less what some later answer has seen to end.
 *
 * What moves what (laws 6, 8, 10): a hold comes from the watch, a deadline only from the answer to
 * a renewal, and an end from anyone.
 *
 * A step costs what it changes. Large frames and mass expiries take several steps.
 */

import type { GroupId, MonotonicMs, Revision } from "../../../common/base/brands.ts";
import { compareEndKeys, spanCovers, spansEqual, spansOverlap } from "../../../common/base/span.ts";
import type * as api from "../../../common/wire/api.ts";
import { type CompactRecord, expandRecord } from "./compact-record.ts";
import { EndedEpochs } from "./ended-epochs.ts";
import { KeeperFamily } from "./family.ts";
import { GivenUpRanges, shownFrom } from "./given-up-ranges.ts";
import {
  type EndCause,
  hasOutlivedLease,
  Hold,
  holdKindAt,
  isHolding,
  type Reshaping,
  withAsked,
} from "./hold.ts";
import { type HoldQueue, HoldTable } from "./hold-table.ts";
import type { AcceptedHold, LeaseEvent, LeaseInput, SentRenewal } from "./lease-steps.ts";
import {
  changedTerms,
  extend,
  freshTerms,
  type LeaseTerms,
  noteDirectory,
  type SharedLease,
} from "./shared-lease.ts";
import { WatchView } from "./watch-view.ts";
import type { HoldChange, RangeRecord, RenewAnswer } from "../../../common/wire/api.ts";
import { compareBytes } from "../../../common/base/bytes.ts";
import { HoldWork } from "./work.ts";

/** The ranges that one step looks at: some milliseconds of work. */
const SLICE = 2_000;

export class LeaseKeeper {
  readonly owner: api.Owner;
  readonly group: GroupId;
  readonly family: KeeperFamily;
  readonly #view: WatchView;
  readonly #holds = new HoldTable();
  readonly #endedEpochs = new EndedEpochs();
  readonly #released = new GivenUpRanges();
  readonly #durations = new Map<string, api.LeaseDuration>();
  /** Of the present step. */
  #events: LeaseEvent[] = [];
  /** The rest of a large frame. */
  #reading: Generator<void> | undefined;

  constructor(owner: api.Owner, group: GroupId, parent?: LeaseKeeper) {
    this.owner = owner;
    this.group = group;
    this.family = parent?.family ?? new KeeperFamily();
    const member = { holds: this.#holds, ended: this.#endedEpochs, released: this.#released };
    this.family.members.set(group, member);
    this.#noteDurations([...(parent?.durations.values() ?? [])]);
    this.#view = new WatchView(owner, this.#holds, {
      onReshaped: (records) => this.#reshape(records),
      onOurs: (record, asOf) => this.#onOurs(record, asOf),
      onGone: (rangeId, cause) => this.#onGone(rangeId, cause),
    });
  }

  /** The view is complete up to here; undefined: nothing is known yet. */
  get asOf(): Revision | undefined {
    return this.#view.asOf;
  }

  /** The last frame needs more "clock" steps. */
  get isReading(): boolean {
    return this.#reading !== undefined;
  }

  /** The number of ranges in the view. */
  get size(): number {
    return this.#holds.shownCount;
  }

  /** The leases that the holds share. */
  get leases(): ReadonlySet<Readonly<SharedLease>> {
    return this.#holds.leases;
  }

  /** Copies all of them, in no particular order; ended holds are gone. */
  holds(): readonly Hold[] {
    return [...this.#holds.all()];
  }

  queued(queue: HoldQueue, limit: number = Infinity, skip?: (hold: Hold) => boolean): Hold[] {
    return this.#holds.queued(queue, limit, skip);
  }

  hold(rangeId: string): Hold | undefined {
    return this.#holds.get(rangeId);
  }

  /** The hold of the range that contains the key, whatever its state. */
  find(keyspace: string, key: Uint8Array): Hold | undefined {
    return this.#holds.find(keyspace, key);
  }

  /** The same for a key that was in this hold: sooner while its range has the same bounds. */
  findAgain(before: Hold, key: Uint8Array): Hold | undefined {
    const hold = this.#holds.get(before.rangeId);
    return hold?.span === before.span ? hold : this.family.find(before.keyspace, key);
  }

  /** Where a range went that was here, as far as the watch has shown it. */
  findDeparted(keyspace: string, key: Uint8Array): api.RangeRecord | undefined {
    return this.#view.findDeparted(keyspace, key);
  }

  /** Of the newest hold. What is unbroken since this number, or a lower one, is held now, too. */
  get lastNumber(): number {
    return this.family.lastNumber;
  }

  /** The lease terms last stated for each keyspace, whether anything is held in it or not. */
  get durations(): ReadonlyMap<string, api.LeaseDuration> {
    return this.#durations;
  }

  /** The renewal to send now; undefined while nothing is known of what we hold. */
  renewal(
    firstSentMs: MonotonicMs,
    unhealthy: readonly api.RangeRecord[] = [],
  ): SentRenewal | undefined {
    const { asOf } = this;
    if (asOf === undefined) return undefined;
    const records = (): [string, api.RangeRecord][] =>
      this.holds().map((hold) => [hold.rangeId, hold.record]);
    let view: SentRenewal["view"] | undefined;
    return {
      firstSentMs,
      asOf,
      except: this.#released.exceptions(unhealthy),
      // The library never reads it, so a renewal's cost does not grow with the ranges.
      get view() {
        return (view ??= new Map(records()));
      },
    };
  }

  /** When time alone will next change a hold; undefined: never. */
  nextChangeMs(): MonotonicMs | undefined {
    return this.#holds.nextChangeMs();
  }

  step(input: LeaseInput): readonly LeaseEvent[] {
    const events: LeaseEvent[] = [];
    this.#events = events;
    // Lapses are noticed before anything is extended: a deadline that has passed stays passed.
    this.#passTime(input.nowMs);
    this.#apply(input);
    this.#passTime(input.nowMs);
    return events;
  }

  #apply(input: LeaseInput): void {
    switch (input.kind) {
      case "clock":
        return this.#readOn(SLICE);
      case "frame":
        this.#readOn(Infinity);
        this.#reading = this.#read(input.frame);
        return this.#readOn(SLICE);
      case "sessionOpened":
        return this.#noteDurations(input.durations);
      case "sessionEnded":
        for (const lease of this.#holds.leases) {
          Object.assign(lease, { isOver: true, deadlineMs: undefined, waiting: undefined });
        }
        return;
      case "accepted":
        return input.ranges.forEach((range) => this.#onAccepted(range));
      case "distrusted":
        for (const hold of this.#holds.named(input.ranges))
          this.#holds.put(hold.withState({ isUntrusted: true }));
        return;
      case "refused":
        for (const hold of this.#holds.named([input.range]))
          this.#end(hold, "refused", input.revision);
        return;
      case "renewed":
        this.#onRenewed(input.sent, input.answer, input.nowMs);
        return this.#noteDirectory(input.nowMs, false, input.nowMs - input.sent.firstSentMs);
      case "notRenewed":
        return this.#noteDirectory(input.nowMs, input.isAway);
      case "givingUp":
      case "released":
        for (const hold of input.rangeIds.flatMap((rangeId) => this.hold(rangeId) ?? [])) {
          this.#released.add(hold.record);
          // Where nothing can be under way any more, nothing is waited for.
          const drains = input.kind === "givingUp" && isHolding(hold, input.nowMs);
          if (drains) this.#holds.put(hold.withState({ isGivenUp: true }));
          else this.#end(hold, "released", hold.descriptorRevision);
        }
        return;
      case "drained":
        for (const hold of this.#holds.asked(input.ranges)) {
          this.#holds.put(hold.withState({ handOver: { ...hold.handOver, isDrained: true } }));
        }
        return;
      case "handedOver":
        for (const hold of this.#holds.asked(input.ranges))
          this.#end(hold, input.kind, input.revision);
        return;
      case "handOverRefused":
        for (const hold of this.#holds.asked(input.ranges)) {
          this.#holds.put(
            hold.withState({ handOver: undefined, handOversOver: hold.handOver.revision }),
          );
        }
    }
  }

  /** Brings the holds' kinds to this moment. */
  #passTime(nowMs: MonotonicMs): void {
    this.#holds.passTime(nowMs, SLICE, (hold) => {
      const kind = holdKindAt(hold, nowMs);
      if (hasOutlivedLease(hold, kind, nowMs)) this.#events.push({ kind: "leaseOver", hold });
      if (kind === hold.kind) return;
      if (kind === "ended") return this.#end(hold, "sessionEnded", hold.descriptorRevision);
      const wasServed = hold.kind === "held" || hold.kind === "suspect";
      const isServed = kind === "held" || kind === "suspect";
      // It was not held in between, and what was admitted before must not count as held all along.
      const wasLost = hold.kind === "expired" || hold.kind === "closed";
      const run = wasLost && isHolding(hold, nowMs) ? this.family.newRun() : undefined;
      const changed = hold.withState({ kind }, run);
      this.#holds.put(changed);
      const again = hold.kind !== "granted";
      if (isServed && !wasServed) this.#events.push({ kind: "held", hold: changed, again });
      if (kind === "expired" || kind === "suspect" || kind === "draining" || kind === "affine") {
        this.#events.push({ kind, hold: changed });
      }
    });
  }

  *#read(frame: api.WatchFrame): Generator<void> {
    yield* this.#view.read(frame);
    yield* this.#endedEpochs.forget(this.#view);
    yield* this.#released.forget(this.#view);
  }

  #readOn(ranges: number): void {
    for (let count = 0; count < ranges && this.#reading !== undefined; count++) {
      if (this.#reading.next().done === true) this.#reading = undefined;
    }
  }

  /** Holds follow the splits and merges of one revision. */
  #reshape(records: readonly api.RangeRecord[]): void {
    const news = records.filter((record) => {
      const known = this.hold(record.descriptor.rangeId);
      return known === undefined || shownFrom(record) > known.descriptorRevision;
    });
    const ours = records.filter((record) => !this.#endedEpochs.has(record));
    const reshaping = reshape(this.#holds, ours, this.family);
    if (reshaping !== undefined) this.#events.push({ kind: "reshaped", ...reshaping });
    for (const heir of this.#released.follow(news)) {
      const { epoch, rangeId, span } = heir.descriptor;
      const hold = this.#holds.get(rangeId);
      if (hold?.isGivenUp === true && spanCovers(hold.span, span)) continue;
      // Some of it has been drained already, and must not be taken over anew.
      if (hold !== undefined) this.#end(hold, "released");
      this.#endedEpochs.note(rangeId, { epoch, seenAt: shownFrom(heir) });
    }
  }

  /** The record says that the range is ours, as of this revision. */
  #onOurs(record: api.RangeRecord, asOf: Revision): void {
    const { epoch, rangeId, span } = record.descriptor;
    this.#recheck(rangeId);
    const isOver = this.#endedEpochs.has(record) && !this.#released.hasGrown(record);
    if (isOver || isOutdated(this.#holds, record)) return;
    const hold = this.#holds.get(rangeId);
    const shownAt = this.#view.readingTo;
    // With more keys than before, not all of them held: the epoch has yet to be stored for these.
    if (hold?.epoch === epoch && spanCovers(hold.span, span)) {
      const { wish } = record;
      const isWish = wish?.refusal === undefined && wish?.revision !== hold.record.wish?.revision;
      if (isWish) this.#events.push({ kind: "boundsWished", hold });
      const terms = changedTerms(hold.lease, hold.record, record, shownAt);
      const lease = terms === undefined ? hold.lease : this.#holds.leaseWith(terms);
      const compact = this.#holds.compact(record, hold);
      const updated = this.#noteAsked(hold.with(lease, compact), record, asOf);
      if (shownFrom(record) > hold.descriptorRevision)
        this.#events.push({ kind: "updated", hold: updated });
      return;
    }
    if (hold !== undefined) this.#end(hold, "expired");
    this.#released.delete(rangeId);
    this.#endedEpochs.delete(rangeId);
    const lease = this.#holds.leaseWith(freshTerms(record, shownAt));
    const compact = this.#holds.compact(record, hold);
    const entry = this.family.newEntry?.(expandRecord(compact));
    const granted = new Hold(compact, this.family.newRun(), lease, entry);
    this.#events.push({ kind: "granted", hold: granted });
    this.#noteAsked(granted, record, asOf);
  }

  #onGone(rangeId: string, cause: EndCause): void {
    this.#recheck(rangeId);
    const hold = this.#holds.get(rangeId);
    // A renewal can tell of a split before the watch does.
    if (hold === undefined || hold.descriptorRevision > this.#view.readingTo) return;
    this.#end(hold, causeFor(hold, cause));
  }

  #recheck(rangeId: string): void {
    this.#endedEpochs.recheck(rangeId);
    this.#released.recheck(rangeId);
  }

  #noteAsked(hold: Hold, record: api.RangeRecord, asOf: Revision): Hold {
    const changed = withAsked(hold, record, asOf);
    this.#holds.put(changed);
    const isNews = changed.handOver?.revision !== hold.handOver?.revision;
    if (isNews && changed.handOver) this.#events.push({ kind: "handOverAsked", hold: changed });
    return changed;
  }

  #onAccepted({ epoch, number, rangeId }: AcceptedHold): void {
    const hold = this.#holds.get(rangeId);
    if (hold === undefined || hold.epoch !== epoch || hold.accepted) return;
    // It has grown by a merge meanwhile, and the epoch is not stored for all of it.
    if (number !== undefined && hold.number !== number) return;
    const accepted = hold.withState({ accepted: true });
    this.#holds.put(accepted);
    this.#events.push({ kind: "accepted", hold: accepted });
  }

  #onRenewed(sent: SentRenewal, answer: api.RenewAnswer, nowMs: MonotonicMs): void {
    if (!fitsRenewal(sent, answer)) return;
    const { changes, durations, header } = answer;
    this.#noteDurations(durations);
    const { reshaped, successors } = sortChanges(changes);
    for (const records of reshaped) this.#reshape(records);
    for (const { kind, range, revision } of changes) {
      const { epoch, rangeId } = range.descriptor;
      // An id that a merge has retired stays so, whatever becomes of the merged range (law 24).
      if (kind === "retired") this.#endedEpochs.note(rangeId, { epoch, seenAt: revision });
      if (kind !== "released" && kind !== "expired") continue;
      for (const hold of this.#holds.named([range.descriptor]))
        this.#end(hold, causeFor(hold, kind), header.revision);
    }
    for (const { range, revision } of successors) {
      for (const hold of this.#holds.named([range.descriptor]))
        this.#noteAsked(hold, range, revision);
    }
    const stated = new Map(durations.map((duration) => [duration.keyspace, duration]));
    const leases = [...renewedLeases(this.#holds, sent, changes)].filter((lease) => {
      const duration = lease.isOver ? undefined : stated.get(lease.keyspace);
      if (duration !== undefined) extend(lease, sent.firstSentMs, duration, nowMs);
      return duration !== undefined;
    });
    this.#events.push({ kind: "extended", leases });
  }

  /** `seenAt`: where the end was seen, if the view does not show it yet. */
  #end(hold: Hold, why: EndCause, seenAt?: number): void {
    const { rangeId } = hold;
    this.#holds.delete(rangeId);
    if (seenAt !== undefined) this.#endedEpochs.note(rangeId, { epoch: hold.epoch, seenAt });
    const cause = hold.isUntrusted ? "untrusted" : why;
    this.#events.push({ kind: "ended", hold: hold.withState({ kind: "ended" }), why: cause });
  }

  #noteDirectory(nowMs: MonotonicMs, isAway: boolean, tookMs = 0): void {
    for (const lease of this.#holds.leases) {
      const terms = this.#durations.get(lease.keyspace);
      // An answer that late may leave too little of the lease to notice that the next has failed.
      if (tookMs <= (terms?.renewIntervalMs ?? Infinity))
        noteDirectory(lease, terms, nowMs, isAway);
    }
  }

  keyspaces(): string[] {
    return [...this.#durations.keys(), ...this.#holds.keyspaces()];
  }

  /** Drops what is known of a deleted keyspace. False: it has a hold here. */
  forget(keyspace: string): boolean {
    if (!this.#holds.forget(keyspace)) return false;
    this.#durations.delete(keyspace);
    return true;
  }

  #noteDurations(durations: readonly api.LeaseDuration[]): void {
    for (const duration of durations) this.#durations.set(duration.keyspace, duration);
  }
}

/** The release of a hold that has drained for its successor is this node's own hand-over. */
function causeFor({ handOver }: Hold, cause: EndCause): EndCause {
  return cause === "released" && handOver?.isDrained === true ? "handedOver" : cause;
}

// What a renewal extends (law 8): every range that the view had at `asOf` with no successor, less
// the exceptions, as changed by the answer. The view is never copied. Each shared lease knows since
// which revision the view has shown its ranges unchanged, so only the ranges that the answer or an
// exception names are looked at. A later view may take away from the result, never add to it.

/** Whether the changes are in order and within (asOf, revision]. If not, nothing is extended. */
function fitsRenewal({ asOf }: SentRenewal, { changes, header }: RenewAnswer): boolean {
  let previous: number = asOf + 1;
  for (const { revision } of changes) {
    if (revision < previous || revision > header.revision) return false;
    previous = revision;
  }
  return header.revision >= asOf;
}

/** What splits and merges have made, by revision, and the last word on each successor. */
function sortChanges(changes: readonly HoldChange[]): {
  readonly reshaped: Iterable<readonly RangeRecord[]>;
  readonly successors: Iterable<HoldChange>;
} {
  const reshaped = new Map<Revision, RangeRecord[]>();
  const successors = new Map<string, HoldChange>();
  for (const change of changes) {
    const { kind, range, revision } = change;
    if (kind === "reshaped") reshaped.set(revision, [...(reshaped.get(revision) ?? []), range]);
    if (kind === "successorSet" || kind === "successorLifted") {
      successors.set(range.descriptor.rangeId, change);
    }
  }
  return { reshaped: reshaped.values(), successors: successors.values() };
}

/** The leases to extend. Holds that differ from the rest of their lease are moved out of it. */
function renewedLeases(
  holds: HoldTable,
  sent: SentRenewal,
  changes: readonly HoldChange[],
): Set<SharedLease> {
  holds.pack(sent.asOf);
  // An exception may touch the other half of a split range, and then leaves out the whole.
  const from = sent.except.length === 0 ? "inheritedFrom" : "renewableFrom";
  const renewed = new Set(
    [...holds.leases].filter(
      (lease) => lease[from] <= sent.asOf && sent.asOf < lease.renewableUntil,
    ),
  );
  const odd = new Map<SharedLease, string[]>();
  for (const [{ lease, rangeId }, isExtended] of verdicts(holds, sent, changes)) {
    if (isExtended === renewed.has(lease)) continue;
    const rangeIds = odd.get(lease) ?? [];
    odd.set(lease, rangeIds);
    rangeIds.push(rangeId);
  }
  for (const [lease, rangeIds] of odd) {
    const isExtended = !renewed.has(lease);
    const separated = holds.separate(lease, rangeIds);
    if (isExtended) renewed.add(separated);
    else renewed.delete(separated);
  }
  return renewed;
}

/** For each hold that a change or an exception touches, whether the service extended it. */
function verdicts(
  holds: HoldTable,
  { asOf, except }: SentRenewal,
  changes: readonly HoldChange[],
): ReadonlyMap<Hold, boolean> {
  const found = new Map<Hold, boolean>();
  for (const { kind, range } of lastChanges(changes)) {
    const { epoch, keyspace, span } = range.descriptor;
    const isFree =
      kind === "successorLifted" || (kind === "reshaped" && range.successor === undefined);
    const isExtended =
      isFree &&
      epoch <= asOf &&
      !except.some((one) => one.keyspace === keyspace && spansOverlap(one.span, span));
    for (const hold of holds.within(keyspace, span)) {
      if (hold.epoch > epoch) continue;
      // A range that was split since is extended on both sides: at the renewal it was one.
      const isPart = hold.epoch === epoch && spanCovers(span, hold.span);
      found.set(hold, isExtended && isPart && found.get(hold) !== false);
    }
  }
  for (const { keyspace, span } of except) {
    for (const hold of holds.within(keyspace, span)) found.set(hold, false);
  }
  return found;
}

/** The state of each changed range at the renewal's revision. */
function lastChanges(changes: readonly HoldChange[]): Iterable<HoldChange> {
  const last = new Map<string, HoldChange>();
  for (const change of changes) {
    const { rangeId } = change.range.descriptor;
    if (change.kind === "retired") last.delete(rangeId);
    else last.set(rangeId, change);
  }
  return last.values();
}

// How holds follow splits and merges, without a break in service (law 24). Nobody says which range
// came from which, because a stretch of revisions may have been left out. The records are enough: A
// key's epoch goes up with every change of owner, and a split or a merge makes none (law 3). So a
// range whose keys are all held here, under its own epoch at most, is made of these holds. What is
// made of parts that are being given up is given up, too. If only some of them are, they make
// nothing: the whole is then taken over anew.

/** Puts new holds in the place of those that the records of one revision are made of. */
function reshape(
  holds: HoldTable,
  records: readonly RangeRecord[],
  family: Pick<KeeperFamily, "lastNumber" | "newEntry">,
): Reshaping | undefined {
  const before = new Map<string, Hold>();
  const after: Hold[] = [];
  for (const record of records) {
    const { epoch, keyspace, rangeId, span } = record.descriptor;
    const present = holds.get(rangeId);
    const isAsBefore = present?.epoch === epoch && spansEqual(present.span, span);
    if (isAsBefore) continue;
    const parts = holds.within(keyspace, span);
    if (!areWhole(parts, record)) continue;
    for (const part of parts) before.set(part.rangeId, part);
    const lease = holds.leaseWith(joinedTerms(parts, record));
    after.push(join(parts, holds.compact(record, present), family, lease));
  }
  if (after.length === 0) return undefined;
  for (const rangeId of before.keys()) holds.delete(rangeId);
  for (const hold of after) holds.put(hold);
  return { before: [...before.values()], after };
}

/** Something that is held is newer than the record, which is of no use any more (law 4). */
function isOutdated(holds: HoldTable, { descriptor }: RangeRecord): boolean {
  return holds
    .within(descriptor.keyspace, descriptor.span)
    .some(({ descriptorRevision }) => descriptorRevision > descriptor.descriptorRevision);
}

function areWhole(parts: readonly Hold[], { descriptor }: RangeRecord): boolean {
  const { epoch, span, descriptorRevision } = descriptor;
  let end: Uint8Array | undefined = span.startKey;
  let newest = 0;
  for (const { descriptorRevision: known, epoch: partEpoch, state, lease, span: part } of parts) {
    const { isGivenUp, isUntrusted } = state;
    const meets = end !== undefined && compareBytes(part.startKey, end) <= 0;
    const isMixed = isGivenUp !== parts[0]?.isGivenUp;
    if (!meets || isMixed || isUntrusted || lease.isOver || known > descriptorRevision)
      return false;
    end = part.endKey;
    newest = Math.max(newest, partEpoch);
  }
  return parts.length > 0 && newest === epoch && compareEndKeys(end, span.endKey) >= 0;
}

/** The earlier deadline counts: each part is held for as long as its own (law 24). */
function joinedTerms(parts: readonly Hold[], record: RangeRecord): LeaseTerms {
  const leases = parts.map(({ lease }) => lease);
  const terms = freshTerms(record, record.descriptor.descriptorRevision);
  const [parent] = leases;
  const isSplit = leases.length === 1 && parent?.renewableUntil === Infinity;
  return {
    ...terms,
    inheritedFrom: Math.min(terms.inheritedFrom, isSplit ? parent.inheritedFrom : Infinity),
    deadlineMs: earliest(leases.map((lease) => lease.deadlineMs)),
    suspectAtMs: earliest(leases.map((lease) => lease.suspectAtMs)),
    affineUntilMs: earliest(leases.map((lease) => lease.affineUntilMs)),
  };
}

function join(
  parts: readonly Hold[],
  record: CompactRecord,
  family: Pick<KeeperFamily, "lastNumber" | "newEntry">,
  lease: SharedLease,
): Hold {
  const number = ++family.lastNumber;
  const { epoch } = record;
  const accepted = parts.every((part) => part.accepted && part.epoch === epoch);
  // A part that was lost comes first: it is a break for the whole, when that is served again.
  const unserved =
    parts.find(({ kind }) => kind === "expired" || kind === "closed") ??
    parts.find(({ kind }) => kind !== "held" && kind !== "suspect") ??
    parts[0];
  const running = new HoldWork(parts.map((part) => part.work));
  const work = running.count > 0 ? running : undefined;
  // What has to be accepted first is not served until then.
  const unbrokenSince = accepted ? Math.max(...parts.map((part) => part.unbrokenSince)) : number;
  const entry = family.newEntry?.(expandRecord(record));
  return new Hold(record, { number, unbrokenSince, work }, lease, entry).withState({
    kind: accepted && unserved !== undefined ? unserved.kind : "granted",
    accepted,
    // None of them may have a successor: whatever was asked before is over.
    handOversOver: Math.max(
      ...parts.map(({ state }) => state.handOver?.revision ?? state.handOversOver),
    ) as Revision,
    isGivenUp: parts.every((part) => part.isGivenUp),
    isKept: parts.every((part) => part.accepted || part.isKept),
  });
}

function earliest(times: readonly (MonotonicMs | undefined)[]): MonotonicMs | undefined {
  let first: MonotonicMs | undefined = times[0];
  for (const time of times) {
    if (time === undefined || first === undefined) return undefined;
    if (time < first) first = time;
  }
  return first;
}
