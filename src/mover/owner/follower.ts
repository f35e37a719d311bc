/**
 * One copy of an owned range, as its owner drives it: a replica, or the destination of a move. The
 * follower builds the copy, keeps it level, and reports on it to the directory.
 *
 * Law 26 rests on two rules here. Requests wait for the copy from before it is reported as caught
 * up. And they go on waiting, even after it has failed, until the range's record no longer has it.
 */

import type { GroupId, Incarnation, Revision } from "../../base/brands.ts";
import { TokenBucket } from "../../base/token-bucket.ts";
import { CoordinationError } from "../../client/errors.ts";
import { linkAborts, type LinkedAbort, sleep, Waker } from "../../client/wait.ts";
import type { CopyReport, Descriptor, GetCopyAnswer, ReportCopiesAnswer } from "../../wire/api.ts";
import type { Holding } from "../holding.ts";
import { messageOf, type MoverContext } from "../ports.ts";
import { type DataRange, isRangeMover, type KeyRange } from "../range-mover.ts";
import { Diverged, type Feed, LogFeed, PositionFeed, type Progress } from "./feed.ts";
import { Session } from "./session.ts";

const BATCH_BYTES_MAX = 1024 * 1024;
const HEARTBEAT_MS = 1_000;
/** A copy's staleness is up to two heartbeats. */
const READERS_HEARTBEAT_MS = 100;
const REPORT_EVERY_MS = 1_000;
const POLL_MS = 10;
export const RETRY_MS = 100;
/** Nobody waits for a copy that is being built, so its node gets time to restart. */
const BUILD_PATIENCE_MS = 20_000;
const WHY_CHARS_MAX = 200;

export interface FollowedRange {
  readonly descriptor: Descriptor;
  readonly group: () => GroupId;
  readonly range: DataRange & KeyRange;
  readonly holdings: readonly Holding[];
  readonly isLeaseHeld: () => boolean;
  readonly ended: AbortSignal;
}

type Copy = Descriptor["replicas"][number];
type Report = Omit<CopyReport, "rangeId" | "nodeId" | "copyId" | "epoch">;

export class Follower {
  readonly nodeId: string;
  /** Requests wait for this copy. */
  isAwaited: boolean;
  readonly #with: MoverContext;
  readonly #of: FollowedRange;
  readonly #copyId: Revision;
  readonly #ending: LinkedAbort;
  readonly #waker = new Waker();
  readonly #progress: Progress = {
    totalBytes: 0,
    copiedBytes: 0,
    changedBytes: 0,
    appliedBytes: 0,
  };
  #waiters: (() => void)[] = [];
  #isForced = false;
  #hasFailed = false;
  #onFailed: (() => void) | undefined;
  /** What the copy last acknowledged, and which of its processes did. */
  #confirmed = { offset: 0, incarnation: 0 as Incarnation };
  #failingSinceMs: number | undefined;
  #triedAtMs = 0;
  #reportedAtMs = -Infinity;
  /** The directory knows, or is being told, that the copy has caught up. */
  #isAnnounced: boolean;

  constructor(context: MoverContext, range: FollowedRange, copy: Copy) {
    this.nodeId = copy.nodeId;
    this.isAwaited = copy.inSync;
    this.#isAnnounced = copy.inSync;
    this.#with = context;
    this.#of = range;
    this.#copyId = (copy.copyId ?? 0) as Revision;
    this.#ending = linkAborts(range.ended);
  }

  /** Resolves when the copy has everything that the store has now, or this follower has ended. */
  flush(): Promise<void> {
    if (this.#ending.signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waiters.push(resolve);
      this.#waker.wake();
    });
  }

  /** As `flush`, but always asks the other node. undefined: the copy has failed or was removed. */
  async confirm(): Promise<Pick<CopyReport, "position" | "incarnation"> | undefined> {
    this.#isForced = true;
    const failing = new Promise<void>((resolve) => (this.#onFailed = resolve));
    if (!this.#hasFailed) await Promise.race([this.flush(), failing]);
    if (this.#hasFailed || this.#ending.signal.aborted) return undefined;
    const { incarnation, offset } = this.#confirmed;
    return { position: { epoch: this.#of.descriptor.epoch, offset }, incarnation };
  }

  /** Asks the directory to remove the copy, which also aborts its move. */
  fail(why: string): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#onFailed?.();
    this.#waker.wake();
    void this.#reportUntilAnswered({ event: "failed", why: why.slice(0, WHY_CHARS_MAX) });
  }

  /** The record no longer lists the copy, or the range is no longer owned as it was. */
  end(): void {
    this.#ending.abort();
    this.#ending.release();
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  /** undefined: the directory did not answer. */
  async report(report: Report, signal: AbortSignal): Promise<ReportCopiesAnswer | undefined> {
    const { client, owner } = this.#with;
    const { epoch, rangeId } = this.#of.descriptor;
    const group = this.#of.group();
    const reports = [{ ...report, rangeId, epoch, nodeId: this.nodeId, copyId: this.#copyId }];
    return client.moves.reportCopies({ owner, group, reports }, { signal }).catch(ignoreRefusal);
  }

  async run(): Promise<void> {
    const { client, clock, timers } = this.#with;
    const { signal } = this.#ending;
    const name = { rangeId: this.#of.descriptor.rangeId, nodeId: this.nodeId };
    while (this.#isActive) {
      const copy = await client.moves
        .getCopy({ ...name, copyId: this.#copyId }, { signal })
        .catch(ignoreRefusal);
      this.#triedAtMs = clock.nowMs();
      try {
        // Without the directory nothing can be removed either, so this does not count as a failure.
        if (copy !== undefined) await this.#follow(copy);
      } catch (error) {
        this.#failingSinceMs ??= this.#triedAtMs;
        const isOver = clock.nowMs() - this.#failingSinceMs >= this.#patienceMs;
        if (this.#isActive && (isOver || error instanceof Diverged)) {
          this.fail(`the copy on ${this.nodeId} failed: ${messageOf(error)}`);
        }
      }
      await sleep(timers, RETRY_MS, signal);
    }
  }

  get #isActive(): boolean {
    return !this.#hasFailed && !this.#ending.signal.aborted;
  }

  get #patienceMs(): number {
    return this.isAwaited ? this.#with.copyTimeoutMs : BUILD_PATIENCE_MS;
  }

  async #follow(copy: GetCopyAnswer): Promise<void> {
    const { clock, timers } = this.#with;
    const { signal } = this.#ending;
    const { feed, session } = await this.#open(copy);
    const perSecond = copy.maxBytesPerSecond || Number.MAX_SAFE_INTEGER;
    const buildBytes = Math.min(BATCH_BYTES_MAX, Math.ceil(perSecond / 10));
    const rate = new TokenBucket({ perSecond, burst: buildBytes, nowMs: clock.nowMs() });
    const heartbeatMs = (): number => (session.hasReaders ? READERS_HEARTBEAT_MS : HEARTBEAT_MS);
    let sentAtMs = -Infinity;
    while (this.#isActive) {
      const { isAwaited } = this;
      const served = this.#waiters.length;
      const startMs = clock.nowMs();
      this.#triedAtMs = startMs;
      const isForced = this.#isForced || startMs - sentAtMs >= heartbeatMs();
      this.#isForced = false;
      const maxBytes = isAwaited ? BATCH_BYTES_MAX : buildBytes;
      const { isLeaseHeld } = this.#of;
      const step = await feed.step({ isForced, isAwaited, maxBytes, isLeaseHeld });
      if (step.sentBytes !== undefined) sentAtMs = startMs;
      if (!isAwaited) {
        if (step.sentBytes) this.#failingSinceMs = undefined;
        this.isAwaited = step.isLevel;
        this.#reportProgress(feed);
        const waitMs = step.sentBytes ? rate.take(step.sentBytes, clock.nowMs()) : POLL_MS;
        if (waitMs > 0 && !step.isLevel) await sleep(timers, waitMs, signal);
      } else if (step.isLevel) {
        this.#onLevel(feed, session, served);
        const restMs = Math.ceil(sentAtMs + heartbeatMs() - clock.nowMs());
        await this.#waker.pause(timers, Math.max(0, restMs), signal);
      } else if (feed instanceof PositionFeed) {
        this.#failingSinceMs ??= startMs;
        if (startMs - this.#failingSinceMs > this.#patienceMs) throw new Error("it lags too long");
        await sleep(timers, POLL_MS, signal);
      }
    }
  }

  async #open({ address, holder }: GetCopyAnswer): Promise<{ feed: Feed; session: Session }> {
    const { owner, store } = this.#with;
    const { descriptor, holdings, range } = this.#of;
    if (holder === undefined) {
      // After a failover, requests should not wait for the owner that has just died.
      const isPredecessor = holdings.some(({ since, version }) => {
        return since?.epoch === descriptor.epoch && version?.nodeId === this.nodeId;
      });
      throw new (isPredecessor && this.isAwaited ? Diverged : Error)("the node is down");
    }
    // Half, so that one lost frame does not cost the copy.
    const timeoutMs = (): number => Math.ceil(this.#patienceMs / 2);
    const peer = { nodeId: this.nodeId, address, timeoutMs, signal: this.#ending.signal };
    const { epoch, rangeId, span } = descriptor;
    const open = { rangeId, copyId: this.#copyId, ownerId: owner.nodeId, epoch, span, holdings };
    const session = await Session.open(this.#with, peer, { kind: "open", ...open });
    const parts = { session, range, progress: this.#progress };
    if (!isRangeMover(store)) return { session, feed: new PositionFeed(parts, store) };
    if (!this.isAwaited)
      this.#progress.totalBytes ||= Math.ceil((await store.sizeBytes?.(range)) ?? 0);
    return { session, feed: new LogFeed(parts, store, owner.nodeId, holdings) };
  }

  /** `served`: how many were waiting when the step began. Later ones may have written since. */
  #onLevel(feed: Feed, session: Session, served: number): void {
    this.#failingSinceMs = undefined;
    this.#confirmed = { offset: feed.position, incarnation: session.incarnation as Incarnation };
    for (const resolve of this.#waiters.splice(0, served)) resolve();
    if (this.#isAnnounced) return;
    this.#isAnnounced = true;
    void this.#reportUntilAnswered({ event: "caughtUp", progress: { ...this.#progress } });
  }

  #reportProgress({ isCopying, position: offset }: Feed): void {
    const nowMs = this.#with.clock.nowMs();
    if (nowMs - this.#reportedAtMs < REPORT_EVERY_MS || this.isAwaited) return;
    this.#reportedAtMs = nowMs;
    const position = { epoch: this.#of.descriptor.epoch, offset };
    const event = isCopying ? "copying" : "catchingUp";
    void this.report({ event, position, progress: { ...this.#progress } }, this.#ending.signal);
  }

  async #reportUntilAnswered(report: Report): Promise<void> {
    const { signal } = this.#ending;
    while (!signal.aborted && (report.event === "failed" || !this.#hasFailed)) {
      const answer = await this.report(report, signal);
      if (answer !== undefined && answer.refused[0] !== "WRONG_GROUP") return;
      await sleep(this.#with.timers, RETRY_MS, signal);
    }
  }
}

/** For calls to the directory that are simply made again. Anything else is a bug. */
export function ignoreRefusal(error: unknown): undefined {
  if (error instanceof CoordinationError) return undefined;
  throw error;
}
