/**
 * One copy of an owned range, as its owner drives it: a replica, or the destination of a move. The
 * follower opens a session and brings the copy level. From then on the copy is live: the tail hands
 * the follower each write, and the link sends it.
 *
 * Law 26 rests on two rules here. Requests wait for the copy from before it is reported as caught
 * up. And none is acknowledged without it, even after it has failed, while the record lists it.
 */

import type { GroupId, Incarnation } from "../../../../common/base/brands.ts";
import { CoordinationError } from "../../../client/errors.ts";
import { DELAYS, Retry } from "../../../client/retry.ts";
import { limited, sleep, Waker } from "../../../client/wait.ts";
import type { CopyRef, CopyReport, GetCopyAnswer } from "../../../../common/wire/api.ts";
import { expectReply } from "../../exchange.ts";
import type { Batch, Reply, Request } from "../../messages.ts";
import { messageOf, NoRoom } from "../../ports.ts";
import {
  bytesOf,
  changeBytes,
  isRangeMover,
  type LoggedChange,
  type SelfReplicatingStore,
} from "../../range-mover.ts";
import type { Tail } from "../../store/tail.ts";
import { StoreError } from "../../store/watched-store.ts";
import type { Claim } from "../claim.ts";
import type { OwnerContext, Report } from "../context.ts";
import { Diverged, Feed, type Progress } from "./feed.ts";
import type { FollowedRange } from "./followed-range.ts";
import { type Link, type Parcel, type LinkedCopy, TICK_MS } from "../link.ts";
import { Session } from "../session.ts";
import { isOutgrown, OUTGROWN, Throttle } from "./throttle.ts";

/** Well below the time after which the shard aborts a move that makes no progress. */
const WAITING_EVERY_MS = 4_000;
const ASK_AGAIN_MS = 2_000;
/** A waiting move keeps other moves of its range and its nodes from starting. */
const PUT_OFF_MS_MAX = 120_000;

const REPORT_EVERY_MS = 1_000;
const POLL_MS = 10;
/** Nobody waits for a copy that is being built, so its node gets time to restart. */
const BUILD_PATIENCE_MS = 20_000;

interface Live {
  readonly session: Session;
  readonly outbox: Outbox;
  readonly end: (error: Error) => void;
}

export class Follower implements LinkedCopy {
  readonly name: CopyRef;
  readonly link: Link;
  /** The range's record lists the copy as in sync. */
  isMember = false;
  /** Requests were turned away because of this copy, and it has not recovered since. */
  isStalled = false;
  /** How far the copy has acknowledged the owner's log, and which of its processes did. */
  acknowledged = -1;
  incarnation = 0 as Incarnation;
  /** The other node's last error, until the copy makes progress again. */
  error: unknown;
  readonly #with: OwnerContext;
  readonly #of: FollowedRange<Follower>;
  readonly #throttle: Throttle;
  readonly #ending = new AbortController();
  readonly #waker = new Waker();
  readonly #progress: Progress = {
    totalBytes: 0,
    copiedBytes: 0,
    changedBytes: 0,
    appliedBytes: 0,
  };
  #waiters: { readonly position: number; readonly resolve: (hasIt: boolean) => void }[] = [];
  #onConfirmed: (() => void) | undefined;
  #outbox: Outbox | undefined;
  #live: Live | undefined;
  /** The copy has every acknowledged write once it has this position. undefined: not level yet. */
  #caughtUpAt: number | undefined;
  #copy: GetCopyAnswer | undefined;
  #isAnnounced = false;
  #isVouchedFor = false;
  #isCalling = false;
  #silentMs = 0;
  #reportedAtMs = -Infinity;

  constructor(context: OwnerContext, range: FollowedRange<Follower>, name: CopyRef) {
    this.name = name;
    this.link = context.links.to(name.nodeId);
    this.#with = context;
    this.#of = range;
    this.#throttle = new Throttle(context, range, this.link, this.#progress);
    this.link.add(this);
  }

  /** Requests wait for this copy. */
  get isAwaited(): boolean {
    return this.isMember || this.#caughtUpAt !== undefined;
  }

  get group(): GroupId {
    return this.#of.descriptor.group;
  }

  get hasEnded(): boolean {
    return this.#ending.signal.aborted;
  }

  get hasWaiters(): boolean {
    return this.#waiters.length > 0;
  }

  get liveSession(): Session | undefined {
    return this.#live?.session;
  }

  /**
   * True when the copy has the log up to there, or this follower has ended. False: it is stalled.
   */
  reach(position: number): Promise<boolean> {
    if (this.acknowledged >= position || this.hasEnded) return Promise.resolve(true);
    if (this.#waiters.length === 0 && this.#live === undefined) {
      this.link.hurry(this);
      this.#waker.wake();
    }
    this.#with.links.watched.add(this);
    return new Promise((resolve) => this.#waiters.push({ position, resolve }));
  }

  /** Resolves when the other node has said anew that it has every write, which may be never. */
  confirm(): Promise<void> {
    this.link.hurry(this);
    this.link.offer(this);
    this.#waker.wake();
    return new Promise((resolve) => (this.#onConfirmed = resolve));
  }

  /** Turns the waiting requests away. The copy stays overdue until it has recovered. */
  stall(): void {
    this.isStalled = true;
    this.#with.links.watched.add(this);
    this.dismiss();
  }

  dismiss(): void {
    for (const { resolve } of this.#waiters.splice(0)) resolve(false);
  }

  /** The record no longer lists the copy, or the range is no longer owned as it was. */
  end(): void {
    this.#ending.abort();
    this.#detach(new Error("the copy is no longer fed"));
    this.link.remove(this);
    this.#with.links.watched.delete(this);
    for (const { resolve } of this.#waiters.splice(0)) resolve(true);
    this.#onConfirmed?.();
  }

  onChange(change: LoggedChange | undefined): void {
    if (change !== undefined) this.#outbox?.push(change);
    if (change === undefined || (!this.isAwaited && this.#outbox?.isFull === true)) {
      this.#detach(new StoreError("writes have overrun the store's change log"));
    } else if (this.#live !== undefined) this.link.offer(this);
  }

  /** Tells the link whether its heartbeats may say that the copy has every acknowledged write. */
  updateVouch(): void {
    const isCurrent = this.#isAnnounced && this.#of.hasLease;
    if (this.#live === undefined || isCurrent === this.#isVouchedFor) return;
    this.#isVouchedFor = isCurrent;
    this.link.vouch(this.#live.session.id, isCurrent);
  }

  onProcess(incarnation: number): void {
    if (this.#live !== undefined && this.#live.session.incarnation !== incarnation) {
      this.#detach(new Error("its node has restarted"));
    } else if (this.#with.tail === undefined && !this.#onConfirmed) void this.confirm();
  }

  take(maxBytes: number): Parcel | undefined {
    const live = this.#live;
    if (live === undefined) return undefined;
    const { outbox, session } = live;
    const { namespace, span } = this.#of.range;
    const taken = outbox.take(maxBytes, this.#with.tail?.position(namespace) ?? 0);
    const state = { span, nextKey: undefined, isComplete: true, isCurrent: false, ...taken };
    return {
      batch: { kind: "batch", session: session.id, sequence: session.nextSequence(), ...state },
      settle: (refusal) => {
        if (this.#live !== live) return;
        if (refusal !== undefined) return this.#detach(new Error(refusal));
        this.#onAcknowledged(taken.to, session);
        if (!outbox.isEmpty) this.link.offer(this);
      },
    };
  }

  /** Only the time that the other node takes counts, and not that of this node's own store. */
  tick(): void {
    const { link } = this;
    const isLive = this.#live !== undefined || (this.#with.tail === undefined && !this.error);
    if (isLive && !link.isLost && this.acknowledged >= this.#of.wroteAt) this.isStalled = false;
    if (this.#waiters.length === 0 && !this.isStalled && (this.isMember || this.#isAnnounced)) {
      this.#silentMs = 0;
      this.#with.links.watched.delete(this);
      return;
    }
    // A live copy that only waits its turn on a busy link is not silent.
    if (this.#live !== undefined) this.#silentMs = Math.min(this.#silentMs + TICK_MS, link.quietMs);
    else if (this.#isCalling || this.error || link.downMs !== undefined) this.#silentMs += TICK_MS;
    const isHopeless = this.isStalled || (this.isAwaited && link.isLost);
    if (isHopeless || this.#silentMs > this.#patienceMs) this.#of.onOverdue(this);
  }

  async run(): Promise<void> {
    const { links, store, tail, timers } = this.#with;
    if (!this.isMember) links.watched.add(this);
    const retry = new Retry(DELAYS.copy, this.#with);
    for (let delayMs = 0; !this.hasEnded;) {
      try {
        await this.link.openings.enter(this, this.hasWaiters);
        const session = await this.#open().finally(() => this.link.openings.leave(this));
        const claim = await this.#of.onOpened(this, session.holdings);
        if (!isRangeMover(store)) await this.#poll(store, session);
        else if (tail !== undefined) await this.#feed(tail, claim, session);
      } catch (error) {
        const isOurs = error instanceof StoreError || error instanceof CoordinationError;
        if (!isOurs && this.error === undefined) retry.reset();
        this.error = isOurs ? undefined : error;
        this.#outbox = undefined;
        this.link.scans.leave(this);
        delayMs = Math.min(retry.nextMs(), this.hasWaiters ? DELAYS.urgent.maxMs : Infinity);
        const hasDiverged = error instanceof Diverged && !this.#throttle.stopYielding();
        if (hasDiverged || error instanceof NoRoom) await this.#of.report(this, this.failure());
      }
      await this.#waker.pause(timers, delayMs, this.#ending.signal);
    }
  }

  /** The report that asks the directory to remove the copy, which also aborts its move. */
  failure(): Report {
    const cause = this.error && !this.link.isLost ? messageOf(this.error) : this.link.why;
    const fault = this.error instanceof NoRoom && !this.link.isLost ? "noRoom" : undefined;
    return { event: "failed", why: `the copy on ${this.name.nodeId} failed: ${cause}`, fault };
  }

  get #patienceMs(): number {
    return this.isAwaited ? this.#with.delays.patienceMs : BUILD_PATIENCE_MS;
  }

  async #call(request: Request): Promise<Reply> {
    this.#ending.signal.throwIfAborted();
    this.#isCalling = true;
    try {
      const isBulk = request.kind === "batch" && !(this.isAwaited && request.isComplete);
      return await this.link.call(request, this.#patienceMs, isBulk);
    } finally {
      this.#isCalling = false;
    }
  }

  async #open(): Promise<Session> {
    await this.#with.lineage?.history.notePartners([this.name.nodeId]);
    const { descriptor, parts: holdings, range } = this.#of;
    const { epoch, span } = descriptor;
    const sender = {
      ownerId: this.#with.owner.nodeId,
      serial: ++this.#with.links.openCount,
      group: descriptor.group,
    };
    const open = { kind: "open", ...this.name, ...sender, epoch, span, holdings } as const;
    const opened = expectReply("opened", await this.#call(open));
    const theirs = opened.holdings.filter(({ namespace }) => namespace === range.namespace);
    // The new process may have started from an old image, so reads must wait until it is level.
    if (opened.incarnation !== this.incarnation) this.acknowledged = -1;
    return new Session({ ...opened, holdings: theirs }, (request) => this.#call(request));
  }

  async #readCopy(): Promise<GetCopyAnswer> {
    const request = { ...this.name, group: this.group };
    const { signal } = this.#ending;
    return (this.#copy = await this.#with.client.moves.getCopy(request, { signal }));
  }

  /** Brings the copy level, and stays until its session has failed. */
  async #feed(tail: Tail, claim: Claim, session: Session): Promise<void> {
    const { owner, timers } = this.#with;
    const [{ signal }, { range }, progress] = [this.#ending, this.#of, this.#progress];
    const copy = this.isAwaited ? undefined : await this.#readCopy();
    if (copy) progress.totalBytes ||= Math.ceil((await tail.store.sizeBytes?.(range)) ?? 0);
    this.#throttle.begin(copy);
    const parts = { tail, nodeId: owner.nodeId, range, claim, session, progress };
    const feed = new Feed({
      ...parts,
      limits: this.#with.limits,
      skipQuiet: (position) => this.#of.skipQuiet(this.name.nodeId, position),
      beforeScan: async () => {
        if (!this.isMember) return;
        this.error = new Error("its data has to be compared or copied");
        await this.link.scans.enter(this, this.hasWaiters);
        signal.throwIfAborted();
      },
      isAwaited: () => this.isAwaited,
      isLeaseHeld: () => this.#of.isLeaseHeld(),
    });
    await feed.start();
    for (;;) {
      // What is written while the last step is on its way becomes the first live batch.
      const outbox = (this.#outbox = new Outbox(this.#with.limits.outboxBytes));
      const step = await this.#throttle.step(feed);
      signal.throwIfAborted();
      if (step.isLevel && this.#outbox === outbox) {
        this.link.scans.leave(this);
        outbox.startAfter(feed.wroteAt ?? claim.position, feed.position);
        return new Promise((_, end) => {
          this.#live = { session, outbox, end };
          this.#onAcknowledged(feed.position, session);
          if (!outbox.isEmpty) this.link.offer(this);
        });
      }
      if (this.isAwaited) continue;
      [this.#silentMs, this.error] = [0, undefined];
      if (copy?.isOfEmptyRange !== true) {
        this.#reportProgress(feed.isCopying ? "copying" : "catchingUp", feed.position);
      } else if (isOutgrown(progress)) return void (await this.#of.report(this, OUTGROWN, true));
      if (step.waitMs > 0) await sleep(timers, step.waitMs, signal);
    }
  }

  /** For a store that replicates by itself, only its position is sent. */
  async #poll(store: SelfReplicatingStore, session: Session): Promise<void> {
    const { signal } = this.#ending;
    const { keyspace, span } = this.#of.range;
    if (!this.isAwaited) await this.#readCopy();
    let confirmed: number | undefined;
    while (!signal.aborted) {
      const { wroteAt } = this.#of;
      const position = await store.position({ keyspace, span }).catch((cause: unknown) => {
        throw new StoreError(messageOf(cause));
      });
      const isKnown = position === confirmed && this.#onConfirmed === undefined;
      if (isKnown || (await session.send({ kind: "confirm", position }))) {
        confirmed = position;
        this.#onAcknowledged(wroteAt, session);
        if (wroteAt === this.#of.wroteAt)
          await this.#waker.pause(this.#with.timers, undefined, signal);
        continue;
      }
      this.error = new Error("it lags too long");
      if (!this.isAwaited) {
        this.#silentMs = 0;
        this.#reportProgress("catchingUp", position);
      }
      await sleep(this.#with.timers, POLL_MS, signal);
    }
  }

  #onAcknowledged(position: number, session: Session): void {
    const { wroteAt } = this.#of;
    this.acknowledged = position;
    this.incarnation = session.incarnation as Incarnation;
    [this.#silentMs, this.error] = [0, undefined];
    for (const waiter of this.#waiters) if (waiter.position <= position) waiter.resolve(true);
    this.#waiters = this.#waiters.filter((waiter) => waiter.position > position);
    if (position >= wroteAt) {
      this.#onConfirmed?.();
      this.#onConfirmed = undefined;
    }
    this.#caughtUpAt ??= wroteAt;
    if (!this.#isAnnounced && position >= this.#caughtUpAt) {
      this.#isAnnounced = true;
      if (!this.isMember) this.#announce();
    }
    this.updateVouch();
  }

  #announce(): void {
    reportCaughtUp(this.#with, {
      rangeId: this.name.rangeId,
      copy: this.#copy,
      progress: { ...this.#progress },
      signal: this.#ending.signal,
      report: (report, isRepeated) => this.#of.report(this, report, isRepeated),
    }).catch(this.#with.warn);
  }

  #detach(error: Error): void {
    const live = this.#live;
    if (live !== undefined && this.#isVouchedFor) this.link.vouch(live.session.id, false);
    [this.#live, this.#outbox, this.#isVouchedFor] = [undefined, undefined, false];
    live?.end(error);
  }

  #reportProgress(event: "copying" | "catchingUp", offset: number): void {
    const nowMs = this.#with.clock.nowMs();
    // A small range is level after its first page, and needs no entry in the log before that.
    const isSmall = this.#with.tail && event === "catchingUp" && this.#progress.copiedBytes === 0;
    if (isSmall === true && this.#reportedAtMs === -Infinity) this.#reportedAtMs = nowMs;
    if (nowMs - this.#reportedAtMs < REPORT_EVERY_MS) return;
    this.#reportedAtMs = nowMs;
    const position = { epoch: this.#of.descriptor.epoch, offset };
    void this.#of.report(this, { event, position, progress: { ...this.#progress } });
  }
}

// Reports that a new copy has caught up. For the destination of a move that report records a
// successor, and the lease is no longer renewed. So the application finishes with the range first,
// and a move for balance waits for a moment without running requests (law 40).

interface LevelCopy {
  readonly rangeId: string;
  /** Without `handOverCause` the owner stays, or the cluster cannot wait for it. */
  readonly copy: GetCopyAnswer | undefined;
  readonly progress: CopyReport["progress"];
  /** Aborts when the copy is no longer fed. */
  readonly signal: AbortSignal;
  readonly report: (report: Report, isRepeated: boolean) => Promise<unknown>;
}

async function reportCaughtUp(
  { clock, reports, timers, vacate }: OwnerContext,
  { copy, progress, rangeId, report, signal }: LevelCopy,
): Promise<unknown> {
  if (copy?.isOfEmptyRange === true) await reports.gather();
  const cause = copy?.handOverCause;
  const startMs = clock.nowMs();
  let [isVacant, reportedMs] = [false, startMs];
  let vacating: Promise<boolean> | undefined;
  while (cause !== undefined) {
    if (vacating === undefined && clock.nowMs() - startMs > PUT_OFF_MS_MAX) {
      const why =
        "it was put off, because requests at the owner outlast drainMs or its flush fails";
      return report({ event: "withdrawn", why }, true);
    }
    vacating ??= vacate(rangeId, cause, signal);
    const ended = await limited(vacating, timers, WAITING_EVERY_MS, signal);
    if (signal.aborted) return undefined;
    if (ended.kind === "answered") [isVacant, vacating] = [ended.value, undefined];
    if (isVacant) break;
    if (clock.nowMs() - reportedMs >= WAITING_EVERY_MS / 2) {
      reportedMs = clock.nowMs();
      void report({ event: "waiting", progress }, false);
    }
    if (vacating === undefined) await sleep(timers, ASK_AGAIN_MS, signal);
  }
  return report({ event: "caughtUp", progress }, true);
}

// The writes that a live copy has yet to be sent, in the order of the owner's log.

class Outbox {
  readonly #maxBytes: number;
  #changes: LoggedChange[] = [];
  #bytes = 0;
  /** The copy's version after the last batch. */
  #from = 0;
  #to = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get isEmpty(): boolean {
    return this.#changes.length === 0;
  }

  /** This matters only while no request waits for the copy. Waiting requests bound it otherwise. */
  get isFull(): boolean {
    return this.#bytes > this.#maxBytes;
  }

  /** The catch-up reads the log by itself, so it may be ahead of the tail. */
  push(change: LoggedChange): void {
    if (change.position <= this.#to) return;
    this.#changes.push(change);
    this.#bytes += changeBytes(change);
  }

  startAfter(from: number, to: number): void {
    [this.#from, this.#to] = [from, to];
    this.#changes = this.#changes.filter(({ position }) => position > to);
    this.#bytes = bytesOf(this.#changes);
  }

  /** `readTo`: every change up to this position has been pushed. */
  take(maxBytes: number, readTo: number): Pick<Batch, "changes" | "from" | "to"> {
    let [count, bytes] = [0, 0];
    for (const change of this.#changes) {
      if (bytes >= maxBytes) break;
      bytes += changeBytes(change);
      this.#from = change.position;
      count++;
    }
    const changes = this.#changes.splice(0, count);
    this.#bytes -= bytes;
    this.#to = Math.max(this.#to, this.#from, this.isEmpty ? readTo : 0);
    return { changes, from: this.#from, to: this.#to };
  }
}
