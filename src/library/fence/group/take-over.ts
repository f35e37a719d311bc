/**
 * Taking over what was granted in one group: the epoch is made durable beside the data, then
 * reported with Accept. Only a renewal sets a deadline, so one is sent meanwhile. The range is
 * served when both have been answered, in either order (law 6).
 *
 * Before it, the node's memory is compared with the grant (law 17). A range whose data must be here
 * and are not, or are older than what was served elsewhere, is given up as untrusted; and so is one
 * whose epoch is below what was used here, because the node's own memory outranks the directory.
 */

import { commandLine } from "../../../common/base/text/command-line.ts";
import { type Revision, REVISION_INDEX_LIMIT } from "../../../common/base/brands.ts";
import { leaseCall } from "../../client/calls/lease-call.ts";
import { asCoordinationError, CoordinationError } from "../../client/errors.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { Waker } from "../../client/wait.ts";
import type { ItemOutcome, RangeEpoch } from "../../../common/wire/api.ts";
import type { Reason } from "../../../common/wire/errors.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import { dropForeignMarks, replaceableKeyspaces } from "./foreign-marks.ts";
import type { GroupSteps } from "./group-context.ts";
import type { HandOverContext } from "./hand-over.ts";
import { type Hold, isServable } from "../leases/hold.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import type { AcceptedHold } from "../leases/lease-steps.ts";
import { type EventRange, refusedEvent } from "../seat-events.ts";

const ACCEPT_DEADLINE_MS = 5_000;

export class TakeOver {
  readonly #with: HandOverContext;
  readonly #keeper: LeaseKeeper;
  readonly #on: GroupSteps;
  readonly #waker = new Waker();

  constructor(context: HandOverContext, keeper: LeaseKeeper, events: GroupSteps) {
    this.#with = context;
    this.#keeper = keeper;
    this.#on = events;
  }

  /** Something was granted, or may now be accepted. */
  wake(): void {
    this.#waker.wake();
  }

  /** Runs until stopped. */
  async run(): Promise<void> {
    const retry = new Retry(DELAYS.directory, this.#with, this.#with.stopped, this.#waker);
    await retry.whenWoken(async () => {
      const queued = this.#keeper.queued("unaccepted", ITEMS_MAX);
      const foreign = this.#foreignAmong(queued);
      const fresh = foreign.length === 0 ? queued : await this.#dropMarks(foreign, queued);
      if (fresh === undefined) return "failed";
      const proven = this.#judge(fresh, (hold) => this.#flawOf(hold));
      const { copies, group, lineage } = this.#with;
      const needsRecord = proven.length > 0 && lineage?.needsPreparing(proven.map(toGrant));
      const own = needsRecord ? await this.#heed(this.#recordLineage(proven), proven) : proven;
      if (own === undefined) return "failed";
      const objections = copies?.objectTo?.(
        group,
        own.flatMap((hold) => (hold.isKept ? [] : hold.record)),
      );
      const trusted = objections ? await this.#heed(objections, own) : own;
      if (trusted === undefined) return "failed";
      const untrusted = this.#on.mayGiveUp() ? this.#keeper.queued("untrusted", ITEMS_MAX) : [];
      if (queued.length + untrusted.length === 0) return "idle";
      // A full batch is part of a large grant, whose pace the renewals after each Accept set.
      const isEarly = retry.failures === 0 && trusted.length > 0 && fresh.length < ITEMS_MAX;
      if (isEarly) this.#on.renewSoon();
      const isTaken = trusted.length === 0 || (await this.#takeOver(trusted));
      const isReported = untrusted.length === 0 || (await this.#report(untrusted));
      return isTaken && isReported ? "done" : "failed";
    });
  }

  /** The keyspaces of these ranges whose marks are from another cluster. */
  #foreignAmong(holds: readonly Hold[]): readonly string[] {
    if (holds.length === 0) return [];
    const { client, epochs, owner } = this.#with;
    const foreign = replaceableKeyspaces(epochs, client, owner.incarnation);
    return foreign.filter((name) => holds.some(({ keyspace }) => keyspace === name));
  }

  /** Returns the ranges of these keyspaces that still wait. undefined: try again after a while. */
  async #dropMarks(
    foreign: readonly string[],
    holds: readonly Hold[],
  ): Promise<readonly Hold[] | undefined> {
    const { client, emit, epochs, fail, group, stopped } = this.#with;
    try {
      await dropForeignMarks(epochs, client, foreign, { signal: stopped });
    } catch (error) {
      if (!(error instanceof CoordinationError)) fail("INTERNAL", storeFailure(error));
      else if (!stopped.aborted) emit(refusedEvent("accept", error, group));
      return undefined;
    }
    const checked = new Set(holds.map(({ keyspace }) => keyspace));
    const queued = this.#keeper.queued("unaccepted", ITEMS_MAX);
    return queued.filter(({ keyspace }) => checked.has(keyspace));
  }

  /** Returns the objections by range id. If the node's directory fails, the seat stops. */
  async #recordLineage(holds: readonly Hold[]): Promise<ReadonlyMap<string, string>> {
    const { fail, lineage, stopped } = this.#with;
    const granted = holds.map(toGrant);
    const byKeyspace = await lineage?.prepare(granted, stopped).catch((error: unknown) => {
      if (error instanceof CoordinationError) throw error;
      fail("INTERNAL", storeFailure(error));
    });
    const objections = new Map<string, string>();
    for (const { keyspace, rangeId } of holds) {
      const why = byKeyspace?.get(keyspace);
      if (why !== undefined) objections.set(rangeId, why);
    }
    return objections;
  }

  /** Returns those that still wait and meet no objection. undefined: try again after a while. */
  async #heed(
    objections: Promise<ReadonlyMap<string, string>>,
    holds: readonly Hold[],
  ): Promise<readonly Hold[] | undefined> {
    const { emit, group, stopped } = this.#with;
    const reasons = await objections.catch(asCoordinationError);
    if (stopped.aborted) return undefined;
    if (reasons instanceof CoordinationError) {
      emit(refusedEvent("accept", reasons, group));
      return undefined;
    }
    const same = holds.filter((hold) => this.#keeper.hold(hold.rangeId)?.number === hold.number);
    return this.#judge(same, ({ rangeId }) => reasons.get(rangeId));
  }

  /** Answers those that may be taken over. */
  #judge(holds: readonly Hold[], flawOf: (hold: Hold) => string | undefined): readonly Hold[] {
    const untrusted: Hold[] = [];
    const trusted = holds.filter((hold) => {
      const flaw = flawOf(hold);
      if (flaw === undefined) return true;
      untrusted.push(hold);
      this.#refused(hold.rangeId, "UNTRUSTED", flaw);
      return false;
    });
    if (untrusted.length > 0) this.#on.step({ kind: "distrusted", ranges: untrusted.map(toNamed) });
    return trusted;
  }

  /** What is wrong with this node's memory of a range; undefined: nothing. */
  #flawOf(hold: Hold): string | undefined {
    const { copies, epochs, owner } = this.#with;
    const { epoch, isKept, keyspace, rangeId, span } = hold;
    const highest = epochs.highWater(keyspace, span);
    if (highest > epoch) {
      const generation = Math.floor(highest / REVISION_INDEX_LIMIT);
      return (
        `range ${rangeId} was granted under epoch ${epoch}, but epoch ${highest} was used ` +
        "here before: the cluster has lost state, or this data belongs to another cluster; " +
        "keep the data directory, and check it and the endpoints; after a trial restore, see " +
        "docs/reference/recovery.md#trial-restores; if this cluster was restored, restore it " +
        `again with a --generation above ${generation}; ` +
        "if its state is lost, restore a backup or run `cadastre cluster rebuild`; only if this " +
        "data is not needed, start this node with an empty data directory"
      );
    }
    if (isKept || hold.template.mustHoldEpoch === 0) return undefined;
    const { record } = hold;
    const lowest = copies?.provenEpoch?.(record) ?? epochs.lowWater(keyspace, span);
    if (lowest >= record.mustHoldEpoch) return undefined;
    const known = lowest === 0 ? "lacks its data" : `knows it up to epoch ${lowest} only`;
    const hasReplica = record.descriptor.replicas.filter(({ inSync }) => inSync).length > 1;
    const remedy = hasReplica
      ? "an in-sync replica takes it over as soon as one is running"
      : "check this node's data directory and volume, or grant it to a node that has its data, " +
        "or accept the loss with " +
        `\`${commandLine("node re-onboard", [owner.nodeId])}\``;
    return (
      `range ${rangeId} was served under epoch ${record.mustHoldEpoch} before, and this node ` +
      `${known}: ${remedy}`
    );
  }

  /** Gives up what is untrusted. False: try again after a while. */
  async #report(untrusted: readonly Hold[]): Promise<boolean> {
    const { client, emit, group, owner, stopped } = this.#with;
    const ranges = untrusted.map(toNamed);
    try {
      const { header } = await client.ownership.release(
        { owner, group, ranges, untrusted: true },
        leaseCall({ deadlineMs: ACCEPT_DEADLINE_MS, signal: stopped }),
      );
      if (stopped.aborted) return false;
      const { revision } = header;
      for (const range of ranges) this.#on.step({ kind: "refused", range, revision });
      return true;
    } catch (error) {
      const failure = asCoordinationError(error);
      if (!stopped.aborted) emit(refusedEvent("release", failure, group));
      return false;
    }
  }

  /** False: try again after a while. */
  async #takeOver(due: readonly Hold[]): Promise<boolean> {
    const { client, copies, emit, epochs, fail, group, lineage, owner, stopped } = this.#with;
    try {
      const keyspaces = [...new Set(due.map(({ keyspace }) => keyspace))];
      if (epochs.origins && client.clusterId)
        await epochs.origins.note(keyspaces, client.clusterId);
      const marks = due.map(({ epoch, keyspace, span }) => ({ keyspace, span, epoch }));
      const stored = epochs.remember(marks);
      lineage?.onStoring(group, due.map(toGrant));
      await stored;
    } catch (error) {
      fail("INTERNAL", storeFailure(error));
      return false;
    }
    const ranges = due.flatMap(({ descriptorRevision, epoch, number, rangeId }) => {
      const isSame = this.#keeper.hold(rangeId)?.number === number;
      return isSame ? [{ rangeId, epoch, descriptorRevision, number }] : [];
    });
    if (stopped.aborted || ranges.length === 0) return true;
    try {
      const hasReplicas = due.some(({ template }) => template.descriptor.replicas.length > 1);
      if (hasReplicas) await copies?.announce(group);
      if (copies?.prepare)
        await copies.prepare(
          group,
          due.map(({ record }) => record),
        );
      const answer = await client.ownership.accept(
        {
          owner,
          group,
          ranges: ranges.map(({ descriptorRevision, epoch, rangeId }) => ({
            rangeId,
            epoch,
            descriptorRevision,
          })),
        },
        leaseCall({ deadlineMs: ACCEPT_DEADLINE_MS, signal: stopped }),
      );
      if (stopped.aborted) return false;
      return this.#onAnswer(ranges, answer.outcomes, answer.header.revision);
    } catch (error) {
      const failure = asCoordinationError(error);
      if (stopped.aborted) return false;
      emit(refusedEvent("accept", failure, group));
      if (failure.reason === "NO_SESSION") this.#on.renewSoon();
      return false;
    }
  }

  /** Whether every range is settled. */
  #onAnswer(
    ranges: readonly AcceptedHold[],
    outcomes: readonly ItemOutcome[],
    revision: Revision,
  ): boolean {
    const outcomeOf = new Map(outcomes.map((outcome) => [outcome.rangeId, outcome]));
    for (const { epoch, rangeId } of ranges) {
      const outcome = outcomeOf.get(rangeId);
      // It is still ours, and has grown by a merge: it is accepted again when that is known here.
      const hasGrown = outcome?.refused === "STALE_EPOCH" && outcome.currentEpoch === epoch;
      // The same if a shard split has taken it.
      if (hasGrown || outcome?.mayBeElsewhere === true) outcomeOf.delete(rangeId);
    }
    const accepted = ranges.filter(({ rangeId }) => {
      const outcome = outcomeOf.get(rangeId);
      return outcome !== undefined && outcome.refused === undefined;
    });
    this.#on.step({ kind: "accepted", ranges: accepted });
    for (const range of ranges) {
      const reason = outcomeOf.get(range.rangeId)?.refused;
      if (reason === undefined) continue;
      const what = `this node no longer owns range ${range.rangeId} under epoch ${range.epoch}`;
      this.#refused(
        range.rangeId,
        reason === "unknown" ? "NOT_OWNER" : reason,
        `${what}; nothing is served under it`,
      );
      this.#on.step({ kind: "refused", range, revision });
    }
    if (ranges.length === ITEMS_MAX) this.#on.renewSoon();
    else this.#on.renewUnless(() => accepted.every(({ rangeId }) => this.#isServed(rangeId)));
    return ranges.every(({ rangeId }) => outcomeOf.has(rangeId));
  }

  #isServed(rangeId: string): boolean {
    const hold = this.#keeper.hold(rangeId);
    return hold !== undefined && isServable(hold, this.#with.clock.nowMs());
  }

  #refused(rangeId: string, reason: Reason, message: string): void {
    const { emit, group } = this.#with;
    const what = "accept";
    emit({ kind: "refused", what, group, rangeId, reason, message, retryAfterMs: undefined });
  }
}

function storeFailure(error: unknown): string {
  return `the epoch store failed, so this node has stopped serving: ${String(error)}`;
}

function toNamed({ epoch, rangeId }: Hold): RangeEpoch {
  return { rangeId, epoch };
}

function toGrant(hold: Hold): Pick<EventRange, "epoch" | "epochFloor" | "keyspace" | "span"> {
  const { epoch, keyspace, span, template } = hold;
  return { epoch, epochFloor: template.epochFloor, keyspace, span };
}
