/**
 * Ranges that the process releases by its own choice: nothing more is admitted to them, what was
 * admitted may end, and then the directory is told. Many ranges are handled a slice at a time.
 */

import { joinSpans, type Span, spanCovers } from "../../../common/base/span.ts";
import { Waker } from "../../client/wait.ts";
import type { Descriptor, ItemOutcome } from "../../../common/wire/api.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import { type Hold, isHolding } from "../leases/hold.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import { HoldWork } from "../leases/work.ts";
import { type GroupContext, type GroupSteps, nextTurn, refusedHere } from "./group-context.ts";
import { leaseCall } from "../../client/calls/lease-call.ts";
import type { GroupId } from "../../../common/base/brands.ts";

/** The longest keys fit into one request, and their routes into its answer. */
const KEYS_PER_LOOKUP = 100;

/** How often somebody who drains is told how much is left. */
const PROGRESS_MS = 500;

/** The requests still in flight on ranges that are being drained. */
export interface DrainLeft {
  readonly requests: number;
  /** Time left for them to finish; 0: there are none. */
  readonly remainingMs: number;
}

/** A range that is given up, as this process knew it then (law 24). */
interface KnownRange extends Descriptor {
  /** It was ours up to here: an epoch up to this one comes from a merge, not from a new grant. */
  readonly asOf: number;
}

/** One release in one group. */
export class GivingUp {
  readonly #with: GroupContext;
  readonly #keeper: LeaseKeeper;
  readonly #on: GroupSteps;
  readonly #given: KnownRange[] = [];
  /** Those that had requests in flight. The others can get none any more. */
  readonly #busy: KnownRange[] = [];
  /** Resolves when the last slice admits nothing more; undefined: that was so at once. */
  readonly stopping: Promise<void> | undefined;

  /** Admits nothing more to the ranges. What was admitted may end, as long as the leases last. */
  constructor(
    context: GroupContext,
    keeper: LeaseKeeper,
    steps: GroupSteps,
    wanted: readonly string[] | "all",
  ) {
    this.#with = context;
    this.#keeper = keeper;
    this.#on = steps;
    const all = (): string[] => keeper.holds().map(({ record }) => record.descriptor.rangeId);
    const rangeIds =
      wanted === "all" ? all() : [...new Set(wanted)].filter((id) => keeper.hold(id) !== undefined);
    const { family } = keeper;
    const stopping = this.#inSlices(rangeIds, (some) => {
      // Whoever gives it up already tells the directory, and not before its own drain is over.
      const meant = some.filter((rangeId) => family.hold(rangeId)?.isGivenUp === false);
      for (const { record, work } of meant.flatMap((rangeId) => family.hold(rangeId) ?? [])) {
        const asOf = Math.max(keeper.asOf ?? 0, record.descriptor.descriptorRevision);
        const range = { ...record.descriptor, asOf };
        this.#given.push(range);
        if (work.count > 0) this.#busy.push(range);
      }
      this.#on.step({ kind: "givingUp", rangeIds: meant });
    });
    this.stopping = rangeIds.length > ITEMS_MAX ? stopping : undefined;
  }

  /** What is still in flight. `onIdle` is called when one of the ranges has nothing any more. */
  left(onIdle: () => void): DrainLeft {
    const nowMs = this.#with.clock.nowMs();
    const busy = this.#busy
      .flatMap((range) => this.#heirsOf(range))
      .filter((hold) => hold.isGivenUp && isHolding(hold, nowMs) && hold.work.count > 0);
    let remainingMs = 0;
    for (const { lease, work } of busy) {
      remainingMs = Math.max(remainingMs, (lease.deadlineMs ?? nowMs) - nowMs);
      work.whenIdle(onIdle);
    }
    return { requests: new HoldWork(busy.map(({ work }) => work)).count, remainingMs };
  }

  /**
   * Ends the ranges here, then tells the directory, for as long as it may be told. What can't be
   * told runs out, because renewals except it.
   */
  async tell(): Promise<void> {
    const { ended, group, stopped } = this.#with;
    const { kept, told } = await this.#endDrained();
    const reshaped = new Set(kept.map(({ rangeId }) => rangeId));
    for (let from = 0; from < told.length; from += ITEMS_MAX) {
      if (stopped.aborted && !ended.aborted) {
        throw refusedHere("SESSION_CLOSED", "another process is using this incarnation");
      }
      if (!this.#on.mayGiveUp()) throw refusedHere("TRANSIENT", "this process has not renewed yet");
      const some = told.slice(from, from + ITEMS_MAX);
      const outcomes = await releaseAnywhere(this.#with, group, some);
      if (outcomes.some(({ refused }) => refused === "SESSION_CLOSED")) {
        throw refusedHere("SESSION_CLOSED", "another process is using this incarnation");
      }
      if (outcomes.some(({ refused }) => refused === "unknown")) {
        const cause = "giving up a range was rejected for a reason that only a later release knows";
        throw refusedHere("INTERNAL", cause, "the leases will expire; upgrade this program");
      }
      for (const { rangeId } of await overtaken(this.#with, some, outcomes)) reshaped.add(rangeId);
    }
    if (reshaped.size === 0) return;
    throw refusedHere(
      "TRANSIENT",
      `${[...reshaped].join(", ")}: split or merged in the meantime`,
      "ranges merged with a kept range stay, and the other leases will expire",
    );
  }

  /** Its own hold, or those that splits and merges have made of it. */
  #heirsOf({ asOf, keyspace, span }: KnownRange): readonly Hold[] {
    return this.#keeper.family.within(keyspace, span).filter(({ epoch }) => epoch <= asOf);
  }

  /** Ends the holds that consist of these ranges alone. `kept`: merged with one that stays. */
  async #endDrained(): Promise<Record<"told" | "kept", readonly KnownRange[]>> {
    const parts = new Map<string, readonly Span[]>();
    const told: KnownRange[] = [];
    const unsure: KnownRange[] = [];
    await this.#inSlices(this.#given, (some) => {
      const drained = new Map<string, KnownRange>();
      for (const range of some) {
        const heirs = this.#heirsOf(range);
        if (heirs.length === 0) told.push(range);
        for (const { isGivenUp, record } of heirs) {
          const { rangeId, span } = record.descriptor;
          const spans = joinSpans([...(parts.get(rangeId) ?? []), range.span]);
          if (isGivenUp && spans.some((joined) => spanCovers(joined, span))) {
            drained.set(rangeId, { ...record.descriptor, asOf: range.asOf });
            continue;
          }
          parts.set(rangeId, spans);
          unsure.push(range);
        }
      }
      this.#on.step({ kind: "released", rangeIds: [...drained.keys()] });
      for (const range of drained.values()) told.push(range);
    });
    return { told, kept: unsure.filter((range) => this.#heirsOf(range).length > 0) };
  }

  async #inSlices<T>(items: readonly T[], handle: (some: readonly T[]) => void): Promise<void> {
    for (let from = 0; from < items.length; from += ITEMS_MAX) {
      if (from > 0) await nextTurn(this.#with.timers);
      handle(items.slice(from, from + ITEMS_MAX));
    }
  }
}

/** Until all that was admitted is finished, or the time for it is up. */
export async function untilDrained(
  given: readonly GivingUp[],
  { clock, drainMs, ended, timers }: Pick<GroupContext, "clock" | "drainMs" | "ended" | "timers">,
  onProgress: (left: DrainLeft) => void,
): Promise<void> {
  const endMs = clock.nowMs() + drainMs;
  const waker = new Waker();
  const onIdle = (): void => waker.wake();
  for (;;) {
    const lefts = given.map((one) => one.left(onIdle));
    const requests = lefts.reduce((sum, left) => sum + left.requests, 0);
    const leaseMs = Math.max(...lefts.map((left) => left.remainingMs));
    const remainingMs = Math.max(0, Math.min(leaseMs, endMs - clock.nowMs()));
    onProgress({ requests, remainingMs });
    if (remainingMs === 0 || ended.aborted) return;
    await waker.pause(timers, Math.min(remainingMs, PROGRESS_MS), ended);
  }
}

/** The seat may stop when this returns, so every group is told before an error is thrown. */
export async function tellAll(given: readonly GivingUp[]): Promise<void> {
  const told = await Promise.allSettled(given.map((one) => one.tell()));
  for (const one of told) if (one.status === "rejected") throw one.reason;
}

// Finds the releases that a split or a merge has overtaken, so that this node may still own their
// keys. A newer epoch in a rejection can come from a new grant, or from a merge with a range that
// was granted during the drain. The watch may not show either yet, so the directory is asked.

/** `asOf` is the revision up to which the range is known to have been this node's. */
async function overtaken<Told extends Descriptor & { readonly asOf: number }>(
  { client, owner, stopped }: Pick<GroupContext, "client" | "owner" | "stopped">,
  told: readonly Told[],
  outcomes: readonly ItemOutcome[],
): Promise<Told[]> {
  const found: Told[] = [];
  const unclear = new Map<string, Told[]>();
  for (const [at, range] of told.entries()) {
    const outcome = outcomes[at];
    if (outcome?.refused === "NOT_FOUND") found.push(range);
    if (outcome?.refused !== "STALE_EPOCH") continue;
    if (outcome.currentEpoch <= range.asOf) found.push(range);
    else unclear.set(range.keyspace, [...(unclear.get(range.keyspace) ?? []), range]);
  }
  for (const [keyspace, ranges] of unclear) {
    for (let from = 0; from < ranges.length; from += KEYS_PER_LOOKUP) {
      const some = ranges.slice(from, from + KEYS_PER_LOOKUP);
      const request = { keyspace, keys: some.map(({ span }) => span.startKey), isPosition: true };
      const { routeOfKey, routes } = await client.directory.lookupBatch(request, {
        signal: stopped,
      });
      const isStillOurs = routes.map(({ descriptor: now }) => {
        const isOurs =
          now.owner?.nodeId === owner.nodeId && now.owner.incarnation === owner.incarnation;
        // A grant sets both to its own revision; only a later split or merge makes them differ.
        return isOurs && now.descriptorRevision > now.epoch;
      });
      found.push(...some.filter((_, at) => isStillOurs[routeOfKey[at] ?? -1] === true));
    }
  }
  return found;
}

// Releases ranges in their shard, and follows those that a shard split has taken elsewhere. The
// watch may not show the split yet, so the directory is asked where each range is.

/** One outcome for each range, in order. */
async function releaseAnywhere(
  context: Pick<GroupContext, "client" | "owner" | "stopped">,
  group: GroupId,
  released: readonly Descriptor[],
): Promise<readonly ItemOutcome[]> {
  const { client, owner, stopped: signal } = context;
  const ranges = released.map(({ descriptorRevision, epoch, rangeId }) => {
    return { rangeId, epoch, descriptorRevision };
  });
  const { outcomes } = await client.ownership.release(
    { owner, group, ranges },
    leaseCall({ signal }),
  );
  const missing = released.filter((_, at) => outcomes[at]?.mayBeElsewhere === true);
  if (missing.length === 0) return outcomes;
  const groups = await Promise.all(
    missing.map(async ({ keyspace, span }) => {
      const { route } = await client.directory.lookup(
        { keyspace, key: span.startKey, isPosition: true },
        { signal },
      );
      return route.descriptor.group;
    }),
  );
  const found = new Map<string, ItemOutcome>();
  // A span only ever goes to a higher group.
  for (const next of new Set(groups.filter((one) => one > group))) {
    const there = missing.filter((_, at) => groups[at] === next);
    for (const outcome of await releaseAnywhere(context, next, there))
      found.set(outcome.rangeId, outcome);
  }
  return outcomes.map((outcome) => found.get(outcome.rangeId) ?? outcome);
}
