/**
 * Counts a node's ranges in one shard for its readiness report, and names those that it cannot
 * serve (laws 39 and 50). The node only says how long a range has waited, and for what. The shard's
 * leader decides what is overdue, because only it knows how long other nodes take.
 */

import type { ReportReadinessRequest } from "../../../common/wire/api.ts";
import { ITEMS_MAX, UNREADY_RANGES_MAX, WHY_CHARS_MAX } from "../../../common/wire/limits.ts";
import type { KeyspaceReadiness, RangeWait } from "../../../common/wire/rpcs/readiness.ts";
import type { Clock } from "../../client/ports.ts";
import type { Hold } from "../../fence/leases/hold.ts";
import type { LeaseKeeper } from "../../fence/leases/lease.ts";
import type { KnownKeyspaces } from "../known-keyspaces.ts";
import type { HandOver } from "../ranges/hand-over.ts";
import type { RangeEntry } from "../ranges/range-entry.ts";
import type { RangeTable } from "../ranges/range-table.ts";
import type { Lapses } from "./lapses.ts";
import { maskPasswords } from "../../../common/base/text/passwords.ts";
import { PHRASES } from "../../../common/base/text/faults.ts";

const SLOW_PREPARATION_MS = 30_000;
/** The application is warned of a wait that lasts so long, and at most this often. */
const WARN_MS = 60_000;
/** The waits that one report names in all its keyspaces. */
const WAITS_MAX = 2_000;
const CLOSED = "its requests or releasing listeners have not ended for a hand-over";
const UNACCEPTED = "its epoch has not been stored and accepted";
const UNRENEWED = "no renewal has begun its lease";

export type Census = Pick<ReportReadinessRequest, "keyspaces" | "unready">;

type Counts = { -readonly [Name in keyof KeyspaceReadiness]: KeyspaceReadiness[Name] } & {
  waits?: RangeWait[];
};

export interface CensusSources {
  readonly ranges: RangeTable;
  readonly lapses: Lapses;
  readonly keyspaces: Pick<KnownKeyspaces, "get">;
  readonly warn: (error: unknown) => void;
}

export class RangeCensus {
  readonly #clock: Clock;
  readonly #keeper: LeaseKeeper;
  readonly #sources: CensusSources;
  /** When each hand-over was first seen turning requests away. */
  readonly #closedAtMs = new WeakMap<HandOver, number>();
  #warnedAtMs = -Infinity;
  /** The rest is the draft of the present count. */
  #byKeyspace = new Map<string, Counts>();
  #unready: Census["unready"][number][] = [];
  #waitsLeft = 0;

  constructor(clock: Clock, keeper: LeaseKeeper, sources: CensusSources) {
    this.#clock = clock;
    this.#keeper = keeper;
    this.#sources = sources;
  }

  /** Costs as much as there are ranges that are not ready. `askedIds` are being handed over. */
  take(askedIds: Iterable<string>): Census {
    this.#byKeyspace = new Map();
    this.#unready = [];
    this.#waitsLeft = WAITS_MAX;
    this.#countLeases();
    this.#countUnsettled();
    for (const rangeId of askedIds) this.#noteClosed(rangeId);
    this.#addLoadTimes();
    const keyspaces = [...this.#byKeyspace.values()].slice(0, ITEMS_MAX);
    return { keyspaces, unready: this.#unready };
  }

  #countLeases(): void {
    const keeper = this.#keeper;
    for (const { keyspace, rangeIds } of keeper.leases) {
      if (rangeIds.size === 0) continue;
      const counts = this.#countsOf(keyspace);
      const isLapsing = this.#isLapsing(keyspace);
      counts[isLapsing ? "unready" : "ready"] += rangeIds.size;
      if (this.#sources.lapses.hearsNoRenewal(keeper.group, keyspace, this.#clock.nowMs()))
        counts.hearsNoRenewal = true;
      for (const rangeId of isLapsing ? rangeIds : []) {
        const epoch = keeper.hold(rangeId)?.epoch;
        if (epoch === undefined || this.#unready.length === UNREADY_RANGES_MAX) break;
        this.#unready.push({
          rangeId,
          epoch,
          why: PHRASES.lapsing,
          isSlow: false,
          fault: "lapsing",
        });
      }
    }
  }

  #countUnsettled(): void {
    const { ranges } = this.#sources;
    const nowMs = this.#clock.nowMs();
    let isLooping = false;
    for (const [rangeId, sinceMs] of ranges.unsettled) {
      const hold = this.#keeper.hold(rangeId);
      const counts = hold && this.#byKeyspace.get(hold.keyspace);
      if (hold === undefined || counts === undefined || this.#isLapsing(hold.keyspace)) continue;
      const entry = ranges.inUse(rangeId);
      const forMs = nowMs - sinceMs;
      if (entry === undefined && forMs >= SLOW_PREPARATION_MS) {
        const why = hold.accepted ? UNRENEWED : UNACCEPTED;
        this.#addWait(hold, { forMs, why, isHandOver: false });
        this.#warn(hold, why, forMs);
      }
      const { failure, isWanted, sickness } = entry?.status ?? {};
      const isLoading = entry !== undefined && (sickness ?? failure) === undefined;
      const isSlow = isLoading && forMs >= SLOW_PREPARATION_MS;
      // An `acquired` listener may be a loop that runs for as long as the range is owned. Once one
      // has looked like that, and none has ever returned, the later ones are not waited for.
      const mayBeLoop = isLoading && isWanted !== true && (isSlow || isLooping);
      const step = isSlow || mayBeLoop ? this.#stepOf(entry) : undefined;
      if (step !== undefined) {
        this.#addWait(hold, { forMs, why: step, isHandOver: false });
        if (!mayBeLoop || ranges.loads.longestMs.has(hold.keyspace)) this.#warn(hold, step, forMs);
      }
      if (mayBeLoop) {
        isLooping = ranges.loads.lastEndedMs === undefined;
        continue;
      }
      const why = step === undefined ? (sickness ?? failure?.why) : `requests wait, as ${step}`;
      counts.ready--;
      counts[why === undefined ? "preparing" : "unready"]++;
      if (why === undefined || this.#unready.length === UNREADY_RANGES_MAX) continue;
      this.#unready.push({ rangeId, epoch: hold.epoch, why: shortened(why), isSlow });
    }
  }

  #stepOf({ range, state }: RangeEntry): string {
    if (this.#sources.ranges.losing.overlapping(range).length > 0)
      return "an earlier acquired or lost listener for its keys has not returned";
    return `${state.mayHaveState ? "a reshaped" : "an acquired"} listener has not returned`;
  }

  #noteClosed(rangeId: string): void {
    const hold = this.#keeper.hold(rangeId);
    const { closedCount = 0, handOver } = this.#sources.ranges.inUse(rangeId)?.status ?? {};
    if (hold === undefined || handOver === undefined) return;
    if (closedCount === 0) return void this.#closedAtMs.delete(handOver);
    const nowMs = this.#clock.nowMs();
    const sinceMs = this.#closedAtMs.get(handOver) ?? nowMs;
    this.#closedAtMs.set(handOver, sinceMs);
    const forMs = nowMs - sinceMs;
    if (forMs >= SLOW_PREPARATION_MS) this.#addWait(hold, { forMs, why: CLOSED, isHandOver: true });
  }

  #addWait({ epoch, keyspace, rangeId }: Hold, wait: Omit<RangeWait, "epoch" | "rangeId">): void {
    const counts = this.#countsOf(keyspace);
    const waits = (counts.waits ??= []);
    counts.waitCount = (counts.waitCount ?? 0) + 1;
    // Each keyspace names one at least, so that the loops of another cannot hide it.
    if (waits.length === UNREADY_RANGES_MAX || (this.#waitsLeft-- <= 0 && waits.length > 0)) return;
    waits.push({ ...wait, rangeId, epoch, forMs: Math.floor(wait.forMs) });
  }

  /** A load that has finished is evidence for a new leader too, even after its range has left. */
  #addLoadTimes(): void {
    const { keyspaces, ranges } = this.#sources;
    const { lastEndedMs, longestMs } = ranges.loads;
    for (const [keyspace, ms] of longestMs) {
      if (keyspaces.get(keyspace) === undefined) longestMs.delete(keyspace);
      else this.#countsOf(keyspace).longestLoadMs = ms;
    }
    if (lastEndedMs === undefined) return;
    for (const counts of this.#byKeyspace.values())
      if (counts.waits) counts.loadedAgoMs = Math.floor(this.#clock.nowMs() - lastEndedMs);
  }

  /** A range is named while it is between one and two minutes old, so no warning repeats. */
  #warn({ keyspace, rangeId }: Hold, why: string, forMs: number): void {
    const nowMs = this.#clock.nowMs();
    if (forMs < WARN_MS || forMs >= 2 * WARN_MS || nowMs - this.#warnedAtMs < WARN_MS) return;
    this.#warnedAtMs = nowMs;
    const what = `range ${rangeId} of ${keyspace} has not been served for a minute`;
    this.#sources.warn(new Error(`${what}, because ${why}; find out what that waits for`));
  }

  #countsOf(keyspace: string): Counts {
    const counts = this.#byKeyspace.get(keyspace) ?? {
      keyspace,
      ready: 0,
      preparing: 0,
      unready: 0,
    };
    this.#byKeyspace.set(keyspace, counts);
    return counts;
  }

  #isLapsing(keyspace: string): boolean {
    return this.#sources.lapses.isLapsing(this.#keeper.group, keyspace);
  }
}

/** An application's error can hold anything, and must never get the whole report refused. */
export function shortened(why: string): string {
  return maskPasswords(why)
    .slice(0, WHY_CHARS_MAX)
    .replace(/[\p{Cc}\p{Cs}]/gu, " ");
}
