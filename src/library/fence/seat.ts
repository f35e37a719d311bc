/**
 * A storage node's seat in the directory: it registers this process, keeps a session in each
 * metadata shard, takes over what it is granted, renews, and knows at every moment what may be
 * served. The process asks its guard; the directory is not needed for an answer.
 */

import { crc32c } from "../../common/base/crc32c.ts";
import type { GroupId, Incarnation } from "../../common/base/brands.ts";
import { utf8ToBytes } from "../../common/base/bytes.ts";
import type { Key, WithKey } from "../../common/base/key.ts";
import { Prng } from "../../common/base/prng.ts";
import type { Result } from "../../common/base/result.ts";
import { asCoordinationError, CoordinationError } from "../client/errors.ts";
import { untilAvailable } from "../client/until-available.ts";
import { type LinkedAbort, linkAborts, sleep, Waker } from "../client/wait.ts";
import type { Owner, RangeRecord, Refusal, RegisterAnswer } from "../../common/wire/api.ts";
import type { Reason } from "../../common/wire/errors.ts";
import { forgetDeletedKeyspaces } from "./forgetting.ts";
import { type DrainLeft, tellAll, untilDrained } from "./group/giving-up.ts";
import { refusedHere } from "./group/group-context.ts";
import type { GroupSeat } from "./group/group-seat.ts";
import { SeatGroups } from "./seat-groups.ts";
import type { Admission, JointAdmission } from "./guard/admission.ts";
import { admit, admitAll, type GuardRequest, type GuardWorld } from "./guard/guard.ts";
import { KeyPositions } from "./guard/key-positions.ts";
import { holdKindAt, isServable } from "./leases/hold.ts";
import { withLineage } from "./lineage/admission.ts";
import { LoadMeter, type StoreUsage } from "./load/load-meter.ts";
import { reportLoads } from "./load/load-reporter.ts";
import { registerProcess } from "./registration.ts";
import { type SeatHold, toSeatHold } from "./seat-hold.ts";
import {
  refusedEvent,
  type SeatEvent,
  SeatEventQueue,
  type TimelessSeatEvent,
} from "./seat-events.ts";
import {
  type CloseOptions,
  type LeaveOptions,
  type ReleaseOptions,
  type SeatOptions,
  warnOfCloseOptions,
  warnOfLeaveOptions,
  warnOfReleaseOptions,
  warnOfSeatOptions,
} from "./seat-options.ts";
import { checkServed } from "./served-keyspaces.ts";
import { UnknownEpochs } from "./guard/unknown-epochs.ts";
import { GUARD_MS } from "../../common/base/time/lease-timing.ts";
import { DELAYS, Retry } from "../client/retry.ts";

/** Below the 30 s that Kubernetes and most service managers allow before SIGKILL. */
const LEAVE_MS = 20_000;
/** A cluster that does not answer within this is not waited for. */
const CALL_MS = 3_000;
/** Enough for one commit. Closing only saves the next process a wait, so it must be quick. */
const CLOSE_MS = 500;

export const DRAIN_MS = 5_000;

/**
 * Registers this process as a storage node and returns its handle, the seat. Resolves once it is
 * registered. Sessions, grants and renewals follow in the background and appear in {@link
 * Seat.events}.
 *
 * Throws a CoordinationError if the registration fails: NODE_ID_TAKEN (the node id is bound to
 * another data directory), DENIED, INVALID, CLUSTER_MISMATCH, or the cluster is still unavailable
 * after `registerDeadlineMs`. A retry is safe, because an unused incarnation owns nothing. If the
 * node's local data belongs to another cluster, it warns, and waits until its own answers.
 */
export async function takeSeat(options: SeatOptions): Promise<Seat> {
  warnOfSeatOptions(options, options.client.warningLog);
  checkServed(options.keyspaces);
  const admitted = await withLineage(options);
  return new Seat(admitted, await untilAvailable(() => registerProcess(admitted), admitted));
}

/**
 * A storage node's handle, returned by {@link takeSeat}. It renews the node's leases, and admits or
 * rejects requests.
 */
export class Seat {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  /** Whether `leave` has stopped it, and no other process has taken its place. */
  hasLeft = false;
  readonly #options: SeatOptions;
  readonly #groups: readonly GroupSeat[];
  readonly #queue = new SeatEventQueue();
  readonly #renewed = new Waker();
  readonly #stopping = new AbortController();
  /** Aborted with that, or when another process turns out to be this incarnation. */
  readonly #acting: LinkedAbort = linkAborts(this.#stopping.signal);
  readonly #guardWorld: GuardWorld;
  readonly #positions: KeyPositions;
  #affineCount = 0;
  #addressSequence = 0;
  readonly #prng: Prng;
  readonly #running: Promise<unknown>;
  readonly #judgePauses: () => void;

  constructor(options: SeatOptions, registered: RegisterAnswer) {
    const { clock, drainMs = DRAIN_MS, epochs, freshNonce, nodeId, timers, client } = options;
    this.#options = options;
    this.nodeId = nodeId;
    this.incarnation = registered.incarnation;
    this.#prng = options.prng ?? Prng.fromSeed(crc32c(utf8ToBytes(nodeId)));
    const owner: Owner = { nodeId, incarnation: registered.incarnation };
    const ended = this.#stopping.signal;
    const stopped = this.#acting.signal;
    const emit = (event: TimelessSeatEvent): void => this.#emit(event);
    const fail = (reason: Reason, message: string): void => this.#stop(reason, message);
    const onCopied = (message: string): Promise<void> => this.#runOut(message);
    const { copies, decideBounds, isHealthy, lineage, openSender, users } = options;
    const world = { client, clock, timers, prng: this.#prng, epochs, freshNonce, drainMs };
    const hooks = { copies, decideBounds, isHealthy, lineage, openSender, users };
    const seat = { owner, stopped, ended, emit, fail, onCopied };
    const groups = new SeatGroups({ ...world, ...hooks, ...seat }, registered.shardGroups);
    this.#groups = groups.all;
    this.#judgePauses = pauseJudge(options.longestPauseMs, groups.all, emit);
    if (users !== undefined) users.ranges.shards = groups.all;
    const unknown = new UnknownEpochs({
      client,
      clock,
      timers,
      prng: this.#prng.clone(),
      stopped,
      onTold: (range, key) => groups.get(range.group)?.onTold(range, key),
    });
    const meter =
      options.reportLoad === true ? new LoadMeter(this.#prng.clone(), options.measures) : undefined;
    this.#positions = new KeyPositions({ client, timers, stopped, groups: this.#groups });
    this.#guardWorld = {
      positions: this.#positions,
      meter,
      users,
      nodeId,
      client,
      clock,
      epochs,
      groups: this.#groups,
      isOpen: () => !ended.aborted,
      catchUp: () => this.#groups.filter((group) => group.session.catchUp()).length > 0,
      askDirectory: (question) => unknown.ask(question),
      onAffine: () => this.#affineCount++,
    };
    const { incarnation, predecessor, proven, shardGroups } = registered;
    const registration = { incarnation, predecessor, proven, groups: shardGroups };
    this.#emit({ kind: "registered", nodeId, ...registration });
    const forgetting = { ...world, ...seat, tables: this.#positions, onGone: options.onGone };
    const runs = [groups.run(), forgetDeletedKeyspaces(forgetting)];
    const reporting = { groups: this.#groups, owner, stopped, renewed: this.#renewed };
    if (meter) runs.push(reportLoads(options, { meter, ...reporting }));
    this.#running = Promise.all([unknown.run(), this.#positions.run(), ...runs]);
    const { signal } = options;
    if (signal?.aborted === true) this.#stopByProcess();
    else signal?.addEventListener("abort", () => this.#stopByProcess(), { once: true });
  }

  /** The seat's events since its registration. Supports one reader. */
  events(): AsyncIterable<SeatEvent> {
    return this.#queue;
  }

  /**
   * The number of requests admitted without a lease, in affinity mode while the cluster was
   * unavailable. Another owner may have served the same keys.
   */
  get affineCount(): number {
    return this.#affineCount;
  }

  /**
   * Changes this process's advertised addresses: 1 to 8 of "host:port". Epochs and leases are not
   * affected. If calls overlap, the last one wins. Throws a CoordinationError: INVALID,
   * STALE_INCARNATION, SESSION_CLOSED, or the cluster is still unavailable at the client's
   * deadline. The change may then be partly applied, so call it again.
   */
  async setAddresses(addresses: readonly string[]): Promise<void> {
    const owner = { nodeId: this.nodeId, incarnation: this.incarnation };
    const request = { owner, sequence: ++this.#addressSequence, addresses: [...addresses] };
    await this.#options.client.ownership.setAddresses(request, { signal: this.#acting.signal });
  }

  /** The ranges that this process currently owns, whether or not it is serving them. */
  holds(): readonly SeatHold[] {
    const nowMs = this.#options.clock.nowMs();
    const isStopped = this.#stopping.signal.aborted;
    const holds: SeatHold[] = [];
    for (const { keeper } of this.#groups) {
      for (const hold of keeper.holds()) {
        const kind = isStopped ? "ended" : holdKindAt(hold, nowMs);
        holds.push(toSeatHold(keeper.group, hold, kind, nowMs));
      }
    }
    return holds;
  }

  /** Adds a store's own measurements to the next load report. Throws a RangeError if absurd. */
  addLoad(rangeId: string, usage: StoreUsage): void {
    this.#guardWorld.meter?.add(rangeId, usage);
  }

  /** The newest record of a range that this process owns. */
  recordOf(rangeId: string): RangeRecord | undefined {
    return this.#groups.flatMap(({ keeper }) => keeper.hold(rangeId)?.record ?? [])[0];
  }

  /**
   * Whether this node may serve the key right now. Does not check the caller's epoch. In a hash
   * keyspace a string is hashed, and bytes are taken as a position.
   */
  isHeld(keyspace: string, key: Key): boolean {
    const position = this.#positions.of(keyspace, key);
    if (position === undefined) return false;
    const nowMs = this.#options.clock.nowMs();
    return (
      !this.#stopping.signal.aborted &&
      this.#groups.some(({ keeper }) => {
        const hold = keeper.find(keyspace, position);
        return hold !== undefined && isServable(hold, nowMs);
      })
    );
  }

  /**
   * Admits one request, or rejects it with WRONG_NODE, STALE_EPOCH, TRANSIENT, INVALID, NOT_OWNER,
   * LOST_AUTHORITY or UNTRUSTED. Never waits for the cluster. Takes a key as {@link isHeld} does.
   *
   * To avoid allocation, pass as `reuse` a finished admission that nothing else refers to: it
   * becomes the new admission. (V8 still allocates 16 bytes for each check's reading of the wall
   * clock.)
   */
  guard(request: WithKey<GuardRequest>, reuse?: Admission): Result<Admission, Refusal> {
    return admit(this.#guardWorld, request, reuse);
  }

  /**
   * Admits one request for several keys as a whole, in one range or many. Otherwise rejects it as
   * {@link guard} rejects the first key that cannot be served.
   */
  guardAll(requests: readonly WithKey<GuardRequest>[]): Result<JointAdmission, Refusal> {
    return admitAll(this.#guardWorld, requests);
  }

  /**
   * Renews now, and returns the range with a lease that starts no earlier than this call. Use it
   * before work that needs a full lease, or when a range becomes healthy again. The session's other
   * ranges are renewed too, and concurrent calls share one renewal. Safe to retry.
   *
   * Throws a CoordinationError. NOT_OWNER: the node does not own the range. LOST_AUTHORITY: the
   * lease was not extended, because the range has a successor, fails `isHealthy`, was released or
   * has ended, or the seat has closed; any time left on the lease still stands. TRANSIENT: no
   * renewal was answered within one lease duration.
   */
  async renew(rangeId: string): Promise<SeatHold> {
    for (const group of this.#groups) {
      const known = group.keeper.hold(rangeId);
      if (known === undefined) continue;
      const hold = await group.renew(known.record.descriptor);
      if (hold === "handedOn") continue;
      const nowMs = this.#options.clock.nowMs();
      return toSeatHold(group.keeper.group, hold, holdKindAt(hold, nowMs), nowMs);
    }
    throw refusedHere("NOT_OWNER", `range ${rangeId} is not held here`, "name one of holds()");
  }

  /**
   * Releases ranges. It stops admitting requests to them, awaits `drain` (in which you finish the
   * admitted requests) for as long as the leases last, and then tells the cluster. Ids that the
   * node does not own are ignored. Throws a CoordinationError if the cluster cannot be reached: the
   * node still stops serving the ranges, and their leases expire.
   */
  async release(rangeIds: readonly string[] | "all", options: ReleaseOptions = {}): Promise<void> {
    warnOfReleaseOptions(options, this.#options.client.warningLog);
    const given = this.#groups.map((group) => group.stopServing(rangeIds));
    for (const { stopping } of given) if (stopping !== undefined) await stopping;
    await options.drain?.();
    await tellAll(given);
  }

  /**
   * Releases ranges as {@link release} does, once all their admitted requests have finished,
   * `drainMs` has passed, or their leases have expired. `onProgress` is called with what is left,
   * at the start and on each change. Throws as {@link release} does.
   */
  async drain(
    rangeIds: readonly string[] | "all" = "all",
    onProgress: (left: DrainLeft) => void = () => {},
  ): Promise<void> {
    return this.#drain(rangeIds, onProgress, 0);
  }

  async #drain(
    rangeIds: readonly string[] | "all",
    onProgress: (left: DrainLeft) => void,
    spentMs: number,
  ): Promise<void> {
    const given = this.#groups.map((group) => group.stopServing(rangeIds));
    for (const { stopping } of given) if (stopping !== undefined) await stopping;
    const { clock, drainMs = DRAIN_MS, timers } = this.#options;
    const ended = this.#stopping.signal;
    await untilDrained(given, { clock, timers, drainMs: drainMs - spentMs, ended }, onProgress);
    await tellAll(given);
  }

  /**
   * Shuts down without an outage. The node keeps serving while the cluster hands its automatically
   * placed ranges over to other nodes, for at most `timeoutMs` (default 20,000). It then drains and
   * releases the rest, and closes the seat and its sessions. Does not throw if the cluster is
   * unavailable.
   */
  async leave(options: LeaveOptions = {}): Promise<void> {
    warnOfLeaveOptions(options, this.#options.client.warningLog);
    const owner = { nodeId: this.nodeId, incarnation: this.incarnation };
    const report = (error: unknown): void => {
      this.#emit(refusedEvent("release", asCoordinationError(error)));
    };
    await handRangesOver(this.#options, owner, options.timeoutMs, this.#acting.signal).catch(
      report,
    );
    const { clock, users } = this.#options;
    const startMs = clock.nowMs();
    if (users !== undefined) await users.finishAll();
    if (!this.#stopping.signal.aborted)
      await this.#drain("all", () => {}, clock.nowMs() - startMs).catch(report);
    // A seat that was abandoned, replaced or cloned tells the cluster nothing more.
    const mayClose = !this.#acting.signal.aborted;
    await this.close({ release: true });
    const groups = this.#groups.filter(({ session }) => !session.isClusterAway);
    const groupIds = groups.map(({ keeper }) => keeper.group);
    this.hasLeft = mayClose;
    if (mayClose) await closeSessions(this.#options, owner, groupIds);
  }

  /**
   * Closes the seat. With `release`, it first releases all ranges, so that other nodes need not
   * wait for the leases to expire. Without it, the cluster sees the same as a crash. Does not throw
   * if the cluster is unavailable. Resolves when all background work has stopped.
   */
  async close(options: CloseOptions): Promise<void> {
    warnOfCloseOptions(options, this.#options.client.warningLog);
    if (options.release && !this.#stopping.signal.aborted) {
      try {
        await this.release("all", { drain: options.drain });
      } catch (error) {
        if (!(error instanceof CoordinationError)) throw error;
        this.#emit(refusedEvent("release", error));
      }
    }
    this.#stopByProcess();
    await this.#running;
  }

  /**
   * Another process is this incarnation, one of the groups has said. In no group is anything asked
   * any more: what one process gives up the other may serve (law 13). What is held is served to its
   * deadlines, because the groups keep it for both until then; and then this process is of no more
   * use.
   */
  async #runOut(message: string): Promise<void> {
    if (this.#acting.signal.aborted) return;
    this.#acting.abort();
    const { timers, voidProof } = this.#options;
    const { signal } = this.#stopping;
    let whyNot = "";
    try {
      await voidProof?.();
    } catch (error) {
      whyNot =
        `; its restart proof is still valid (${String(error)}): let the leases expire before ` +
        "a restart";
    }
    for (;;) {
      const restMs = Math.max(0, ...this.#groups.map((group) => group.session.longestRestMs()));
      if (restMs === 0 || signal.aborted) break;
      await sleep(timers, restMs, signal);
    }
    for (const group of this.#groups) group.onTime();
    this.#stop("SESSION_CLOSED", message + whyNot);
  }

  #emit(event: TimelessSeatEvent): void {
    const timed = Object.assign(event, { atMs: this.#options.clock.nowMs() });
    if (event.kind === "granted") this.#positions.onGranted(event);
    if (event.kind === "held") this.#positions.onHeld(event);
    this.#queue.push(timed);
    this.#options.onEvent?.(timed);
    if (event.kind === "renewed") this.#judgePauses();
    if (event.kind === "renewed") this.#renewed.wake();
  }

  #stopByProcess(): void {
    this.#stop(undefined, "closed by its process");
  }

  #stop(reason: Reason | undefined, message: string): void {
    if (this.#stopping.signal.aborted) return;
    this.#stopping.abort();
    this.#emit({ kind: "stopped", reason, message });
    this.#queue.end();
  }
}

// Warns of leases that are too short for the pauses of this process. A lease must outlast three
// pauses: one at each end of a renewal, and one in the next.

/**
 * Returns the check to run after each renewal. It warns of every pause that has outlasted a lease,
 * and of a shorter one only if that is the longest that it has warned of.
 */
function pauseJudge(
  readLongestPauseMs: (() => number) | undefined,
  groups: readonly GroupSeat[],
  emit: (event: TimelessSeatEvent) => void,
): () => void {
  let recordMs = 0;
  let lastLeaseMs = Infinity;
  return () => {
    if (readLongestPauseMs === undefined) return;
    const longestPauseMs = readLongestPauseMs();
    const heldMs = Math.min(...groups.map((group) => group.session.shortestLeaseMs()));
    // The pause may have cost the node its ranges.
    const leaseMs = Math.min(heldMs, lastLeaseMs);
    lastLeaseMs = heldMs;
    if (leaseMs >= 3 * longestPauseMs + GUARD_MS) return;
    if (longestPauseMs <= recordMs && longestPauseMs < leaseMs) return;
    recordMs = Math.max(recordMs, longestPauseMs);
    emit({ kind: "pausesTooLong", longestPauseMs, leaseMs });
  };
}

// The first and last steps of a graceful shutdown. First the node asks to be drained, and waits
// while the planner hands its ranges to other nodes, by ordinary hand-overs (hand-over.ts). Last,
// when it has stopped serving and renewing, it closes its sessions.

/** Resolves when nothing more can be handed over, or the time is up. Throws a CoordinationError. */
async function handRangesOver(
  { client, clock, timers, users }: Pick<SeatOptions, "client" | "clock" | "timers" | "users">,
  owner: Owner,
  timeoutMs: number | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return;
  users?.onLeaving?.(timeoutMs ?? LEAVE_MS, timeoutMs !== undefined);
  let sinceMs = clock.nowMs();
  const limits = { deadlineMs: Math.min(CALL_MS, timeoutMs ?? CALL_MS), signal };
  await client.ownership.drainNode(owner, limits);
  // A shard that does not answer hands nothing over, so it is not waited for.
  const request = { nodeId: owner.nodeId, allowPartial: true };
  // Two looks in a row: a plan that was made before the drain may still grant this node a range.
  const retry = new Retry(DELAYS.urgent, { timers }, signal);
  let emptyLooks = 0;
  await retry.until(async () => {
    // The limit is for other nodes, so it starts again while this node's own flushes are queued.
    if (users?.isFlushing === true) sinceMs = clock.nowMs();
    if (clock.nowMs() >= sinceMs + (timeoutMs ?? LEAVE_MS)) return "timedOut";
    const node = await client.ownership.describeNode(request, limits);
    emptyLooks = node.rangesMovable === 0 ? emptyLooks + 1 : 0;
    return emptyLooks === 2 || node.incarnation !== owner.incarnation ? "left" : undefined;
  });
}

/**
 * Never throws: a session that is not closed expires. That happens in a shard that is down, and
 * after a grant that came too late to be released. Such a grant is left alone, because a clone of
 * this process may be serving it.
 */
async function closeSessions(
  { client }: Pick<SeatOptions, "client">,
  owner: Owner,
  groups: readonly GroupId[],
): Promise<void> {
  const limits = { deadlineMs: CLOSE_MS };
  await Promise.allSettled(
    groups.map((group) => client.ownership.closeSession({ owner, group }, limits)),
  );
}
