/**
 * One range while this node owns it with the same bounds and epoch. It makes sure that the node's
 * data is fit to serve, claims it, passes its writes to the followers, and hands it over.
 */

import type { Revision } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { type Span, spanContains, spanCovers } from "../../../common/base/span.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { limited } from "../../client/wait.ts";
import type { RangeCopies } from "../../fence/group/hand-over.ts";
import type { ParticipantEntry } from "../../fence/participant.ts";
import type { Descriptor, RangeRecord } from "../../../common/wire/api.ts";
import type { HeldRange, Holding, SharedHolding } from "../holdings/holding.ts";
import {
  isRangeMover,
  type KeyRange,
  type LoggedChange,
  namespaceOf,
  voidReceipt,
} from "../range-mover.ts";
import { damageIn } from "../store/damage.ts";
import type { Quiet } from "../store/trail.ts";
import { StoreError } from "../store/watched-store.ts";
import { type Claim, claimRange, ownParts } from "./claim.ts";
import { standingOf } from "./comparison.ts";
import type { OwnerContext, Report } from "./context.ts";
import type { FollowedRange } from "./copies/followed-range.ts";
import { Follower } from "./copies/follower.ts";
import { Members } from "./members.ts";
import { Verification } from "./verification.ts";

export type HandOverAsk = Parameters<RangeCopies["handOver"]>[1];
export type HandOverEnd = Awaited<ReturnType<RangeCopies["handOver"]>>;

export const KEPT: HandOverEnd = { became: "kept", revision: 0 as Revision };

/** A split that the unsplit range has yet to follow (splits.ts). */
export interface DelayedSplit {
  /** They tile the range, and it is the `replication` of each. */
  parts: readonly ParticipantEntry[];
  /** The last write across the parts has been made. */
  isSealed: boolean;
}

/** What is kept while the range is being measured (sizes.ts). */
export interface Sizing {
  writtenBytes: number;
  measuredAtMs: number;
  /** The search for its middle has been made since the last write. */
  isSearched: boolean;
  /** The last middle that was found, and the size that the range had then. */
  middle?: { readonly key: Bytes | undefined; readonly bytes: number };
}

export class ReplicatedRange implements FollowedRange<Follower> {
  descriptor: Descriptor;
  readonly range: HeldRange;
  readonly span: Span;
  readonly members: Members;
  readonly isLeaseHeld: () => boolean;
  parts: readonly Holding[] = [];
  hasLease: boolean;
  /** Writes wait while this is true. */
  isSplitting: () => boolean = () => false;
  split: DelayedSplit | undefined;
  sizing: Sizing | undefined;
  /** These see every write to the range. */
  readonly observers: Set<(change: LoggedChange | undefined) => void> = new Set();
  readonly #with: OwnerContext;
  readonly #ending = new AbortController();
  readonly #verification: Verification;
  /**
   * Stretches of the log without a write to the range: by node, the one that followed the last
   * position at which its copy was level, and under "" the one that followed the claim. They let a
   * copy of a range that was idle for long go on although the log has been truncated meanwhile.
   */
  readonly #quiet = new Map<string, Quiet>();
  #claim: Claim | undefined;
  #started: Promise<void> = Promise.resolve();
  #isStarted = false;
  #needsNoData = false;
  /** A store that replicates by itself has no log, so every request counts as a write. */
  #requestCount = 0;

  constructor(context: OwnerContext, record: RangeRecord, isLeaseHeld: () => boolean) {
    const { descriptor, epochFloor } = record;
    const { keyspace, span } = descriptor;
    this.descriptor = descriptor;
    this.span = span;
    this.range = { keyspace, span, namespace: namespaceOf({ keyspace, epochFloor }) };
    this.members = new Members(context, descriptor);
    this.isLeaseHeld = isLeaseHeld;
    this.hasLease = isLeaseHeld();
    this.#with = context;
    this.#verification = new Verification(context, this);
  }

  get hasEnded(): boolean {
    return this.#ending.signal.aborted;
  }

  get isReady(): boolean {
    return this.#isStarted && !this.hasEnded;
  }

  /** Resolves when the range is ready, or has ended. */
  get started(): Promise<void> {
    return this.#started;
  }

  get wroteAt(): number {
    return this.#requestCount + (this.#claim?.holding.wroteAt ?? this.#claim?.position ?? 0);
  }

  /**
   * Only ranges with local data have holdings and copies. `needsNoData`: the grant asked for none,
   * because the range is new or an operator has accepted a loss.
   */
  start(isLocal: Promise<boolean>, needsNoData: boolean): Promise<void> {
    this.#needsNoData = needsNoData;
    this.#started = isLocal.then(async (hasData) => {
      if (hasData) await this.#start(needsNoData);
      this.#isStarted = true;
    });
    return this.#started;
  }

  /** Follows the copies of a newer record. */
  update(descriptor: Descriptor): void {
    this.descriptor = descriptor;
    this.members.group = descriptor.group;
    if (this.parts.length === 0 || this.hasEnded) return;
    if (this.#claim !== undefined) this.#claim.holding.verifiedAt = descriptor.descriptorRevision;
    this.members.update(descriptor.replicas, (name) => new Follower(this.#with, this, name));
  }

  onLease(hasLease: boolean): void {
    this.hasLease = hasLease;
    for (const follower of this.members.followers) follower.updateVouch();
  }

  /** Whether a request may start now. */
  admits(isWrite: boolean): boolean {
    return this.isReady && !(isWrite && this.isSplitting());
  }

  /** The keys around `key` that a new write may span. */
  writableAround(key: Bytes): KeyRange {
    const parts = this.split?.isSealed === true ? this.split.parts : [];
    return parts.find(({ range }) => spanContains(range.span, key))?.range ?? this.range;
  }

  /** Completes "range R ...", with a fault that keeps the handler from running, if there is one. */
  obstacle(isWrite: boolean): string | undefined {
    const { fellows } = this.members;
    if (fellows.length > 0 && this.#with.storeError() !== undefined && isWrite) {
      return "cannot be written, because its owner's store fails";
    }
    if (fellows.length > 0 && isWrite && damageIn(this.#with, this.range) !== undefined) {
      return "cannot be written, because its owner's copy is damaged";
    }
    if (this.isReady) return isWrite ? this.members.obstacleToWrites() : undefined;
    for (const follower of fellows) follower.link.hurry(follower);
    if (this.hasEnded || !fellows.some(({ link }) => link.isLost)) return undefined;
    const names = fellows.map(({ name }) => name.nodeId).join(" or ");
    return `waits to compare its data with ${names}, because its owner has restarted`;
  }

  /** Whether every copy that may become the owner has all writes so far, or all to `readKeys`. */
  async replicate(isWrite: boolean, readKeys?: readonly Bytes[]): Promise<boolean> {
    const { members } = this;
    if (!this.#isStarted) await this.#started;
    if ((isWrite || members.followers.length > 0) && !(await this.#pull())) return false;
    if (isWrite && this.#isUnraised && !(await this.#pull(true))) return false;
    const { wroteAt } = this;
    const written = isWrite ? undefined : this.#claim?.holding.written;
    const waits: Promise<boolean>[] = [];
    for (const one of members.followers) {
      if (!one.isAwaited || one.acknowledged >= wroteAt) continue;
      const needed = (readKeys && written?.lastWriteTo(readKeys, one.acknowledged)) ?? wroteAt;
      if (one.acknowledged >= needed) continue;
      members.onAwaited(one);
      waits.push(one.reach(needed));
    }
    const reached = waits.length === 0 ? [] : await Promise.all(waits);
    return reached.every(Boolean) && this.isReady && (!isWrite || members.spareCount >= 0);
  }

  async onOpened(follower: Follower, theirs: readonly SharedHolding[]): Promise<Claim> {
    const standing = standingOf(this.span, this.parts, theirs, this.#needsNoData);
    const isLate = this.#isStarted;
    if (!isLate) this.#verification.note(follower, standing);
    await this.#started;
    const claim = this.#claim;
    if (claim === undefined) throw new Error("the range is no longer owned here");
    // An owner that stopped waiting still gives way to newer data, as long as it has written
    // nothing.
    const isEarlier = theirs.every(({ epoch }) => epoch < this.descriptor.epoch);
    const isBetter = isLate && follower.isMember && standing.kind === "ahead" && isEarlier;
    if (isBetter && claim.holding.wroteAt === undefined) {
      const hasHeir = await this.#verification.stepDownTo(follower);
      if (hasHeir !== false) throw new StoreError("the owner's store has older data");
    }
    return claim;
  }

  onOverdue(follower: Follower): void {
    this.members.onOverdue(follower);
  }

  report(follower: Follower, report: Report, isRepeated?: boolean): Promise<unknown> {
    return this.members.report(follower, report, isRepeated);
  }

  skipQuiet(nodeId: string, position: number): number {
    const current = {
      from: this.wroteAt,
      to: this.#with.tail?.position(this.range.namespace) ?? 0,
    };
    return [this.#quiet.get(""), this.#quiet.get(nodeId), current].reduce(
      (at, quiet) => (quiet !== undefined && quiet.from <= at ? Math.max(at, quiet.to) : at),
      position,
    );
  }

  /** Gives the range to an in-sync copy, preferably to one that is known to work. */
  async stepDown(why: string): Promise<void> {
    const heirs = this.members.fellows.toSorted(
      (a, b) => Number(a.link.isLost) - Number(b.link.isLost),
    );
    if (!this.hasEnded) await this.members.stepDown(heirs, { event: "stepDown", why });
  }

  /**
   * The guard has closed. The successor confirms that it has everything, and one entry in the log
   * then moves the range. Once that was requested, only its outcome can reopen the range here.
   */
  async handOver(record: RangeRecord, ask: HandOverAsk): Promise<HandOverEnd> {
    const { reports, stopped } = this.#with;
    const { members } = this;
    // After a shard split the seat starts over in the new group, and ignores this attempt.
    const { group } = members;
    const { epoch, rangeId, replicas } = record.descriptor;
    const { revision, successorId: nodeId } = ask;
    const { copyId, inSync } = replicas.find((copy) => copy.nodeId === nodeId) ?? {};
    // A member has every acknowledged write, so an owner that cannot serve need not ask it.
    const isUnfit =
      !this.isReady || members.heirId === nodeId || this.#with.storeError() !== undefined;
    const confirmed =
      inSync === true && isUnfit
        ? { incarnation: record.successor?.incarnation, position: { epoch, offset: 0 } }
        : await this.#confirm(ask);
    members.heirId = undefined;
    if (confirmed?.incarnation === undefined || copyId === undefined) return KEPT;
    const names = { rangeId, epoch, nodeId, copyId, handOverRevision: revision };
    const retry = new Retry(DELAYS.urgent, this.#with, stopped);
    while (!stopped.aborted && group === members.group) {
      const outcome = await reports.send(group, { event: "confirmed", ...names, ...confirmed });
      const refused = outcome?.refused;
      if (refused === "WRONG_GROUP" && this.hasEnded) break;
      if (outcome !== undefined && refused !== "SESSION_CLOSED" && refused !== "WRONG_GROUP") {
        if (refused === "NO_SUCCESSOR" || refused === "NOT_FOUND") return KEPT;
        return { became: refused ? "over" : "handedOver", revision: outcome.revision };
      }
      await retry.wait();
    }
    return { became: "over", revision };
  }

  end(): void {
    this.#ending.abort();
    for (const follower of this.members.followers) follower.end();
  }

  /** undefined: the hand-over is called off. */
  async #confirm({
    isIdle,
    revision,
    successorId,
    wasAsked,
  }: HandOverAsk): Promise<Pick<Report, "position" | "incarnation"> | undefined> {
    const { copyTimeoutMs, isBusy, store, timers } = this.#with;
    const successor = this.members.followers.find(({ name }) => name.nodeId === successorId);
    if (successor === undefined) return undefined;
    let why = "requests at the owner did not finish in time, and could still write";
    // A request that is still running is never acknowledged. With an in-sync successor this node
    // stays a replica, and a late write is undone as after a failover.
    const mayCutOff = wasAsked === true && successor.isMember && isRangeMover(store);
    if (mayCutOff || (isIdle && !isBusy(this.range))) {
      const confirming = async (): Promise<number | undefined> => {
        if (successor.link.isLost || !(await this.#pull())) return undefined;
        await successor.confirm();
        const { keyspace, span } = this.range;
        return isRangeMover(store) ? successor.acknowledged : store.position({ keyspace, span });
      };
      const ended = await limited(
        confirming().catch(() => undefined),
        timers,
        copyTimeoutMs,
      );
      if (successor.hasEnded) return undefined;
      if (ended.kind === "answered" && ended.value !== undefined) {
        const position = { epoch: this.descriptor.epoch, offset: ended.value };
        return { position, incarnation: successor.incarnation };
      }
      why = `${successorId} did not confirm that it has every write`;
    }
    const report = { event: "withdrawn", why, handOverRevision: revision } as const;
    void this.members.report(successor, report, true);
    return undefined;
  }

  /** The data still has an earlier owner's version, because this one is unproven (SPEC.md). */
  get #isUnraised(): boolean {
    const { epoch = 0, version, wroteAt } = this.#claim?.holding ?? {};
    return (
      this.isReady &&
      wroteAt === undefined &&
      version !== undefined &&
      version.epoch > 0 &&
      version.epoch < epoch
    );
  }

  /**
   * Brings `wroteAt` up to date. `mustWrite`: an empty write goes first, because a retry is about
   * to be acknowledged from its receipt. False: the store has failed.
   */
  async #pull(mustWrite = false): Promise<boolean> {
    const { tail } = this.#with;
    if (tail === undefined) this.#requestCount++;
    try {
      if (mustWrite) {
        const { epoch, rangeId, span } = this.descriptor;
        const receipt = voidReceipt({ id: `#${epoch}/${rangeId}`, key: span.startKey });
        await tail?.store.apply([{ namespace: this.range.namespace, entries: [], receipt }]);
      }
      await tail?.pull();
      return true;
    } catch {
      return false;
    }
  }

  async #start(needsNoData: boolean): Promise<void> {
    const { holdings, tail, warn } = this.#with;
    const { signal: ended } = this.#ending;
    const { range } = this;
    // The lock waits for the last owner's batches, and none is stored after them.
    this.parts = await holdings.locked(range, async () => ownParts(this.#with, range));
    const isOfLargerRange = holdings
      .overlapping(range)
      .some((one) => one.role === "copy" && (one.wasCut ?? !spanCovers(range.span, one.span)));
    this.update(this.descriptor);
    const isVerified = tail === undefined || this.parts.every((part) => this.#isVerified(part));
    const isProven = (isVerified || (await this.#verification.run(ended))) && !needsNoData;
    // The other half may go to a member that has one more write to both. This half needs it too.
    if (isVerified && isOfLargerRange) {
      await this.#verification.run(ended, true);
    }
    const retry = new Retry(DELAYS.store, this.#with, ended);
    while (this.#claim === undefined && !ended.aborted) {
      const isAlone = this.members.fellows.length === 0;
      try {
        const terms = { epoch: this.descriptor.epoch, isProven, isAlone, needsNoData, ended };
        this.#claim = await claimRange(this.#with, range, terms);
        if (this.#claim === undefined) return this.end();
        tail?.listen(this.#claim.holding, (change) => this.#onChange(change));
      } catch (error) {
        // The probe of the store warns once for all ranges.
        if (!(error instanceof StoreError)) warn(error);
        await retry.wait();
      }
    }
    this.update(this.descriptor);
  }

  /** Whether this process has seen the part level, and the copy has stayed in sync ever since. */
  #isVerified({ epoch, verifiedAt }: Holding): boolean {
    const own = this.descriptor.replicas.find(({ nodeId }) => nodeId === this.#with.owner.nodeId);
    if (verifiedAt === undefined) return false;
    return epoch === this.descriptor.epoch || verifiedAt >= (own?.copyId ?? Infinity);
  }

  #onChange(change: LoggedChange | undefined): void {
    const quiet = change && { from: this.wroteAt, to: change.position - 1 };
    if (quiet && quiet.from === this.#claim?.position) this.#quiet.set("", quiet);
    for (const follower of this.members.followers) {
      if (quiet && follower.acknowledged >= quiet.from)
        this.#quiet.set(follower.name.nodeId, quiet);
      follower.onChange(change);
    }
    for (const observe of this.observers) observe(change);
  }
}
