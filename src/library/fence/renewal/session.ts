/**
 * A seat's session in one group: opened, renewed, opened again when it has ended, and left when the
 * group has closed it because two processes are this incarnation (law 13). Waits for nothing but
 * the directory's answers and its own clock.
 *
 * One renewal is open at a time, and it is awaited for as long as its answer is of use (law 51).
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import { largest, smallest } from "../../../common/base/collections/extremes.ts";
import { leaseCall } from "../../client/calls/lease-call.ts";
import { noteRenewedElsewhere } from "../../client/client.ts";
import { asCoordinationError } from "../../client/errors.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { Waker } from "../../client/wait.ts";
import type { LeaseDuration, RangeRecord, RenewAnswer } from "../../../common/wire/api.ts";
import type { Reason } from "../../../common/wire/errors.ts";
import { SessionOpener } from "./session-opener.ts";
import type { EpochMemory } from "../epochs/epochs.ts";
import { RENEWAL_WAIT_SHARE } from "../../../common/wire/limits.ts";
import type { GroupContext, GroupSteps } from "../group/group-context.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import type { SentRenewal } from "../leases/lease-steps.ts";
import { type EventRange, refusedEvent } from "../seat-events.ts";
import {
  DirectSender,
  type FailedRenewal,
  type OnRenewed,
  type OpenSender,
  type RenewalSender,
} from "./renewal-sender.ts";
import { afterListening } from "../../client/calls/own-time.ts";

/** A session's base duration; a third of it is the longest interval. */
const SESSION_DURATION_MS = 10_000;
const CALL_DEADLINE_MS = 5_000;
/** With these no other attempt of this process can succeed. */
const FATAL: ReadonlySet<Reason> = new Set([
  "STALE_INCARNATION",
  "NODE_ID_TAKEN",
  "DENIED",
  "INVALID",
  "CLUSTER_MISMATCH",
]);

/** With these the directory has not judged the renewal: it is away (law 14). */
const AWAY: ReadonlySet<Reason> = new Set(["TRANSIENT", "UNCERTAIN", "OVERLOADED"]);

export interface SessionContext extends GroupContext {
  readonly epochs: EpochMemory;
  /** Fresh random numbers below 2^53; see {@link SeatOptions}. */
  readonly freshNonce: () => number;
  /** undefined: the client itself, in this thread. */
  readonly openSender: OpenSender | undefined;
  readonly isHealthy: ((range: EventRange) => boolean) | undefined;
  /**
   * Another process is this incarnation, said this group: aborts `stopped` in all groups. Resolves
   * when nothing is held in any of them.
   */
  readonly onCopied: (message: string) => Promise<void>;
}

/** See watch-repair.ts. */
interface ViewRepair {
  expect(revision: number): void;
  onRenewed(answer: RenewAnswer): void;
  restart(): void;
}

export class GroupSession {
  readonly #with: SessionContext;
  readonly #keeper: LeaseKeeper;
  readonly #on: GroupSteps;
  readonly #repair: ViewRepair;
  readonly #waker = new Waker();
  readonly #retry: Retry;
  readonly #opener: SessionOpener;
  readonly #asked: AskedRenewals;
  readonly #sender: RenewalSender;
  /** A renewal had no view to send, or one that was too old. */
  #awaitsView = false;
  #isRenewed = false;
  #isClusterAway = false;
  /** The process has asked for a renewal that has not begun yet: others who ask share it. */
  #isAskedFor = false;
  /** The last renewal succeeded, and nothing has asked for the next one. */
  #isRoutine = false;
  /** Another process is this incarnation, the group has said in these words. */
  #copied: string | undefined;
  /** The shard rejects a renewal with an older view than this. */
  #viewFloor = 0;
  /** The conditions of `wakeUnless` that await the renewal under way; undefined: there is none. */
  #afterRenewal: (() => boolean)[] | undefined;

  constructor(context: SessionContext, keeper: LeaseKeeper, steps: GroupSteps, repair: ViewRepair) {
    this.#with = context;
    this.#keeper = keeper;
    this.#on = steps;
    this.#repair = repair;
    this.#opener = new SessionOpener(context);
    this.#retry = new Retry(DELAYS.directory, context, context.stopped);
    this.#asked = new AskedRenewals(context);
    const onRenewed: OnRenewed = (...renewed) => this.#onRenewed(...renewed);
    const own = (): RenewalSender => new DirectSender(context, onRenewed);
    this.#sender = context.openSender?.(context, onRenewed) ?? own();
  }

  /**
   * A renewal of this process has been answered. Before that another process of this incarnation
   * may hold what this one has never had a deadline for, and must not lose it (law 13).
   */
  get isRenewed(): boolean {
    return this.#isRenewed;
  }

  /** The group was unavailable at the last attempt to open or renew the session. */
  get isClusterAway(): boolean {
    return this.#isClusterAway;
  }

  /** Learns what another thread has heard and this one was too busy to be told. */
  catchUp(): boolean {
    return this.#sender.catchUp();
  }

  /** Renews now, instead of when the interval is over. */
  wake(): void {
    this.#isRoutine = false;
    this.#waker.wake();
  }

  /** The same, unless `isNeedless` is true once the renewal under way has ended. */
  wakeUnless(isNeedless: () => boolean): void {
    if (this.#afterRenewal !== undefined) this.#afterRenewal.push(isNeedless);
    else if (!isNeedless()) this.wake();
  }

  /** Renews now, and says whether the range was extended; undefined: no answer within a lease. */
  renewNow(keyspace: string, rangeId: string): Promise<boolean | undefined> {
    if (!this.#isAskedFor) this.wake();
    this.#isAskedFor = true;
    return this.#asked.next(
      rangeId,
      this.#keeper.durations.get(keyspace)?.durationMs ?? SESSION_DURATION_MS,
    );
  }

  /** A renewal may be waiting for a first or a newer view. */
  onView(): void {
    if (this.#awaitsView) this.wake();
  }

  /** Until the first deadline; undefined: nothing is held. */
  remainingMs(): number | undefined {
    const rests = this.#rests();
    return rests.length === 0 ? undefined : smallest(rests);
  }

  /** Until the last deadline; 0: nothing is held. */
  longestRestMs(): number {
    return Math.max(0, largest(this.#rests()));
  }

  /** Runs until stopped; and if this group was the first to tell of a copy, until all runs out. */
  async run(parent?: GroupSession): Promise<void> {
    const { clock, emit, group, onCopied, stopped, timers } = this.#with;
    /** undefined: there is no open session. */
    let nextMs: number | undefined;
    // A session that a shard split has brought here is open. Only the parent knows the renewals
    // so far, and so can tell this process from a copy of it (law 13).
    if (parent !== undefined) {
      let answer: boolean | undefined;
      while (answer === undefined && !stopped.aborted) answer = await parent.renewNow("", "");
      nextMs = clock.nowMs();
    }
    while (!stopped.aborted && this.#copied === undefined) {
      const waitMs = (nextMs ?? 0) - clock.nowMs();
      if (nextMs !== undefined && waitMs > 0) {
        const stopLooking = this.#lookForPause(waitMs);
        await this.#waker.pause(timers, waitMs, stopped);
        stopLooking?.();
      }
      if (isAborted(stopped)) return;
      nextMs = await (nextMs === undefined ? this.#open() : this.#renew());
    }
    const message = this.#copied;
    if (message === undefined) return;
    emit({ kind: "sessionClosed", group, message, remainingMs: this.longestRestMs() });
    await onCopied(message);
  }

  /**
   * Renews early after a pause of this process, because more may follow. One timer near the middle
   * of the wait is enough: a pause that misses both it and the renewal's own is short.
   */
  #lookForPause(waitMs: number): (() => void) | undefined {
    const { clock, timers } = this.#with;
    const shortMs = this.#intervalMs() / 3;
    if (waitMs <= 1.5 * shortMs) return undefined;
    const lookMs = Math.max(shortMs, (waitMs - shortMs / 2) / 2);
    const lateAtMs = clock.nowMs() + lookMs + shortMs / 2;
    return timers.after(lookMs, () => clock.nowMs() > lateAtMs && this.#waker.wake());
  }

  /** One attempt. Answers when to renew; undefined: it has failed, and waited for the next. */
  async #open(): Promise<number | undefined> {
    const { group, lateness, stopped, emit, fail } = this.#with;
    lateness.onSent({ intervalMs: this.#intervalMs(), leaseMs: SESSION_DURATION_MS });
    try {
      const answer = await this.#opener.open(
        leaseCall({ deadlineMs: CALL_DEADLINE_MS, signal: stopped }),
      );
      lateness.onEnded();
      if (stopped.aborted) return undefined;
      this.#retry.reset();
      this.#isClusterAway = false;
      const { alreadyOpen, durations, header } = answer;
      const { revision } = header;
      emit({ kind: "sessionOpened", group, revision, alreadyOpen });
      // A second session knows no changes from before it, and would reject an older view.
      this.#viewFloor = this.#isRenewed && !alreadyOpen ? revision : 0;
      this.#on.step({ kind: "sessionOpened", durations });
      return this.#with.clock.nowMs();
    } catch (error) {
      lateness.onEnded();
      const failure = asCoordinationError(error);
      if (stopped.aborted) return undefined;
      emit(refusedEvent("openSession", failure, group));
      const { message, reason, refusal } = failure;
      this.#isClusterAway = AWAY.has(reason);
      if (reason === "SESSION_CLOSED") this.#copied = message;
      else if (FATAL.has(reason)) fail(reason, message);
      else await this.#retry.wait(refusal.retryAfterMs);
      return undefined;
    }
  }

  /** One renewal. Answers when to send the next; undefined: the session is over. */
  async #renew(): Promise<number | undefined> {
    const { clock, prng, stopped } = this.#with;
    const intervalMs = this.#intervalMs();
    this.#isAskedFor = false;
    const startMs = clock.nowMs();
    const sent = this.#freshRenewal(startMs);
    if (sent === undefined) return startMs + intervalMs;
    const conditions: (() => boolean)[] = (this.#afterRenewal = []);
    const failed = await this.#send(sent, intervalMs);
    this.#afterRenewal = undefined;
    for (const isNeedless of conditions) this.wakeUnless(isNeedless);
    if (stopped.aborted) return undefined;
    if (failed !== undefined) return this.#onRenewalFailed(failed);
    const jitter = 0.9 + prng.nextFraction() / 10;
    return startMs + this.#intervalMs() * jitter;
  }

  async #send(sent: SentRenewal, intervalMs: number): Promise<FailedRenewal | undefined> {
    const { lateness } = this.#with;
    const mayWaitMs = this.#isRoutine ? Math.floor(intervalMs * RENEWAL_WAIT_SHARE) : undefined;
    this.#isRoutine = true;
    const leaseMs = this.shortestLeaseMs();
    const attemptMs = intervalMs / 3;
    const limits = { deadlineMs: intervalMs, attemptMs, intervalMs, leaseMs, mayWaitMs };
    lateness.onSent(limits);
    const stopTelling = whileOverdue(this.#with, this.#sender, intervalMs, (message) =>
      this.#noteNotRenewed("UNCERTAIN", message),
    );
    // A process that hangs for longer than half a lease is renewed by nobody.
    const failed = await this.#sender.send(sent, { ...limits, patienceMs: leaseMs / 2 });
    stopTelling();
    lateness.onEnded();
    return failed;
  }

  #noteNotRenewed(reason: Reason, message: string): void {
    const { emit, group } = this.#with;
    emit({ kind: "renewalFailed", group, reason, message, remainingMs: this.remainingMs() });
    this.#isClusterAway = AWAY.has(reason);
    this.#on.step({ kind: "notRenewed", isAway: this.#isClusterAway });
  }

  #onRenewed(sent: SentRenewal, answer: RenewAnswer, heardMs: MonotonicMs | undefined): void {
    const { client, clock, emit, group, openSender, stopped } = this.#with;
    if (stopped.aborted) return;
    this.#isRenewed = true;
    this.#isClusterAway = false;
    const tookMs = Math.round((heardMs ?? clock.nowMs()) - sent.firstSentMs);
    if (openSender !== undefined) noteRenewedElsewhere(client, this.shortestLeaseMs(), tookMs);
    this.#retry.reset();
    const events = this.#on.step({ kind: "renewed", sent, answer }, heardMs);
    this.#repair.onRenewed(answer);
    const leases = events.find((event) => event.kind === "extended")?.leases ?? [];
    this.#asked.onRenewed(sent, (rangeId) => leases.some(({ rangeIds }) => rangeIds.has(rangeId)));
    emit({
      kind: "renewed",
      group,
      revision: answer.header.revision,
      rangeCount: leases.reduce((sum, { rangeIds }) => sum + rangeIds.size, 0),
      remainingMs: this.remainingMs(),
      tookMs,
    });
  }

  #onRenewalFailed({ failure, isCopied, sent }: FailedRenewal): number | undefined {
    const { clock, fail, lateness, lineage } = this.#with;
    const { reason, message } = failure;
    lineage?.onRefused(failure.refusal);
    this.#isRoutine = false;
    this.#noteNotRenewed(reason, message);
    if (reason === "NO_SESSION") {
      // Other servers cannot end the session. It may live on when the node's own are back.
      const isOwn = lineage?.isOwnRefusal(failure.refusal, sent.asOf) ?? true;
      if (isOwn) this.#on.step({ kind: "sessionEnded" });
      return undefined;
    }
    if (reason === "STALE_INCARNATION") fail(reason, message);
    // A shard that is behind this node's view has lost state. Opening the session tells it so.
    const isAhead = reason === "INVALID" && failure.refusal.field === "as_of";
    if (reason === "STALE_INCARNATION" || isAhead) return undefined;
    if (isCopied) this.#copied = message;
    if (reason === "VIEW_TOO_OLD") {
      this.#viewFloor = sent.asOf + 1;
      // A watch that has moved on meanwhile works, and the next server may not. From a server
      // that is behind, its next frame comes sooner than a new snapshot would.
      if (this.#keeper.asOf === sent.asOf && !lateness.isLate) this.#repair.restart();
      return clock.nowMs();
    }
    return clock.nowMs() + this.#retry.nextMs();
  }

  /** undefined while the view has to come, or to be refreshed. */
  #freshRenewal(firstSentMs: MonotonicMs): SentRenewal | undefined {
    const sent = this.#keeper.renewal(firstSentMs, unhealthyRanges(this.#with, this.#keeper));
    this.#awaitsView = sent === undefined || sent.asOf < this.#viewFloor;
    if (!this.#awaitsView) return sent;
    this.#repair.expect(Math.max(1, this.#viewFloor));
    return undefined;
  }

  /** Until each deadline; negative: since when it is over. */
  #rests(): number[] {
    const nowMs = this.#with.clock.nowMs();
    return [...this.#keeper.leases].flatMap(({ deadlineMs }) => {
      return deadlineMs === undefined ? [] : [deadlineMs - nowMs];
    });
  }

  /**
   * The smallest of the keyspaces that are held. While nothing is, that of any: where the watch has
   * died, a grant is first heard of by a renewal, and must not have lapsed by then.
   */
  #intervalMs(): number {
    const held = this.#durations();
    if (held.length > 0) return Math.min(...held.map(({ renewIntervalMs }) => renewIntervalMs));
    const any = [...this.#keeper.durations.values()].map(({ renewIntervalMs }) => renewIntervalMs);
    return Math.min(SESSION_DURATION_MS / 3, ...any);
  }

  /** Of the keyspaces that are held; the session's own while nothing is. */
  shortestLeaseMs(): number {
    const durations = this.#durations();
    if (durations.length === 0) return SESSION_DURATION_MS;
    return Math.min(...durations.map(({ durationMs }) => durationMs));
  }

  #durations(): readonly LeaseDuration[] {
    const keyspaces = new Set([...this.#keeper.leases].map(({ keyspace }) => keyspace));
    return [...keyspaces].flatMap((keyspace) => this.#keeper.durations.get(keyspace) ?? []);
  }
}

/** Read anew each time: it changes while others run. */
function isAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}

// Tells of a renewal that is still open after each interval. It is awaited for a whole lease, but
// the application must be warned before that, and the directory then counts as away (law 14).

/** Returns a function that ends it. */
function whileOverdue(
  context: Pick<GroupContext, "clock" | "stopped" | "timers">,
  sender: Pick<RenewalSender, "catchUp">,
  intervalMs: number,
  tell: (message: string) => void,
): () => void {
  let cancel: () => void;
  const look = (count: number): void => {
    if (context.stopped.aborted) return;
    // What another thread has heard may end the renewal, so it gets a turn for that.
    if (sender.catchUp()) return void (cancel = context.timers.after(1, () => look(count)));
    cancel = afterListening(context, intervalMs, () => look(count + 1));
    const what = `no server answered the renewal within ${Math.round(count * intervalMs)} ms`;
    tell(`${what}; check that the servers are running and reachable`);
  };
  // A renewal that every server refuses fails by itself at the end of the interval.
  cancel = afterListening(context, intervalMs + 1, () => look(1));
  return () => cancel();
}

// Runs the application's health probe before a renewal, which leaves out the ranges that fail it.

function unhealthyRanges(
  { isHealthy }: { readonly isHealthy: ((range: EventRange) => boolean) | undefined },
  keeper: LeaseKeeper,
): readonly RangeRecord[] {
  if (isHealthy === undefined) return [];
  const { group } = keeper;
  const records = keeper.holds().map(({ record }) => record);
  return records.filter(({ descriptor: { epoch, keyspace, rangeId, span } }) => {
    try {
      return !isHealthy({ group, keyspace, rangeId, span, epoch });
    } catch {
      // One range's trouble must not cost the others their leases.
      return true;
    }
  });
}

// Renewals that the process asks for, on behalf of one range. Each is the session's next renewal,
// sent early (law 8); what is the range's own is the answer. One that was under way at the asking
// does not count: its lease is counted from before (law 10).

type Context = Pick<GroupContext, "clock" | "stopped" | "timers">;

interface Asked {
  readonly atMs: MonotonicMs;
  readonly waker: Waker;
  readonly rangeId: string;
  isExtended?: boolean;
}

export class AskedRenewals {
  readonly #with: Context;
  readonly #waiting = new Set<Asked>();

  constructor(context: Context) {
    this.#with = context;
  }

  /** Whether the next renewal extends the range; undefined: none was answered in time. */
  async next(rangeId: string, withinMs: number): Promise<boolean | undefined> {
    const { clock, stopped, timers } = this.#with;
    const asked: Asked = { atMs: clock.nowMs(), waker: new Waker(), rangeId };
    this.#waiting.add(asked);
    await asked.waker.pause(timers, withinMs, stopped);
    this.#waiting.delete(asked);
    return asked.isExtended;
  }

  onRenewed(
    { firstSentMs, madeMs = firstSentMs }: SentRenewal,
    isExtended: (rangeId: string) => boolean,
  ): void {
    for (const asked of this.#waiting) {
      if (asked.atMs > madeMs) continue;
      asked.isExtended = isExtended(asked.rangeId);
      asked.waker.wake();
    }
  }
}
