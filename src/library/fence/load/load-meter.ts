/**
 * Counts a node's admitted requests by range and samples their keys. The guard pays an increment
 * and a decrement per request. A report costs time only for the ranges that were used, and
 * is made in slices.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { largest } from "../../../common/base/collections/largest.ts";
import type { Key } from "../../../common/base/key.ts";
import type { Prng } from "../../../common/base/prng.ts";
import { spansEqual } from "../../../common/base/span.ts";
import {
  AMOUNT_MAX,
  FLOWS,
  isAmount,
  largestShare,
  LEVELS,
  NO_USAGE,
  REPORT_RANGES_MAX,
  REPORT_REPLICA_RANGES_MAX,
  RESOURCES,
  type Usage,
} from "../../../common/base/usage.ts";
import type { ReportLoadRequest } from "../../../common/wire/api.ts";
import type { GuardedGroup } from "../guard/admission.ts";
import type { Hold } from "../leases/hold.ts";
import { KeySampler, listedKeys, type Sample } from "./key-sampler.ts";
import type { Flows, OwnMeasures, RangeSize } from "./own-measures.ts";
import type { SecretCheck } from "./secret-keys.ts";
import { SizeSums } from "./size-sums.ts";

/** What a store knows about a range's load. The library counts the requests. */
export type StoreUsage = Partial<Omit<Usage, "requests">>;

type Listing = Pick<ReportLoadRequest, "ranges" | "rests" | "replicaRanges">;

export interface Measured {
  readonly nodeRequests: number;
  /** Returns the hottest ranges of a group, and the sums of its other ranges. */
  listing(group: GroupId, rangesMax: number): Listing;
}

/** What the store has stated about one range. */
interface Stated {
  usage: Tally;
  /** Nothing of it has been reported since the store last added to it. */
  isNew: boolean;
  /** For each level, the number of the last report in which it counts. */
  readonly lastReports: number[];
  /** The number of the last report that has included the range. */
  countedIn: number;
}

/** What a report says about a range besides its usage. */
type Details = Omit<ReportLoadRequest["ranges"][number], "rangeId" | "usage">;

/** A level counts in so many reports, which is a minute. */
const LEVEL_REPORTS = 12;
const SLICE_RANGES = 4_000;

export class LoadMeter {
  readonly #sampler: KeySampler;
  #used: Hold[] = [];
  readonly #stated = new Map<string, Stated>();
  #reportCount = 0;
  readonly #measures: OwnMeasures | undefined;
  /** The resources that the application has stated. The library's own figures for them give way. */
  readonly #statedResources = new Set<keyof Usage>();
  readonly #sizeSums = new SizeSums();
  /** The keyspaces in which a key was a secret. A program may send the same keys in other ways. */
  readonly #secretKeyspaces = new Set<string>();

  constructor(prng: Prng, measures?: OwnMeasures) {
    this.#sampler = new KeySampler(prng);
    this.#measures = measures;
  }

  count(hold: Hold, key: Bytes, name?: Key, check?: SecretCheck): void {
    if (hold.work.unreported++ === 0) this.#used.push(hold);
    if (this.#sampler.isDue()) this.#sampler.add(hold.record.descriptor, key, name, check);
  }

  /** Throws a RangeError, and then adds nothing. */
  add(rangeId: string, usage: StoreUsage): void {
    const given: Partial<Usage> = { ...usage, requests: 0 };
    const bad = RESOURCES.find((resource) => !isAmount(given[resource] ?? 0));
    if (bad !== undefined) throw new RangeError(`${bad} is ${given[bad]}; give 0 to 1e15`);
    for (const resource of RESOURCES) if (given[resource]) this.#statedResources.add(resource);
    let stated = this.#stated.get(rangeId);
    if (stated === undefined) {
      stated = { usage: { ...NO_USAGE }, isNew: true, lastReports: [0, 0], countedIn: 0 };
      this.#stated.set(rangeId, stated);
    }
    stated.isNew = true;
    for (const flow of FLOWS) stated.usage[flow] += given[flow] ?? 0;
    for (const [at, level] of LEVELS.entries()) {
      if (!given[level]) continue;
      stated.usage[level] = given[level];
      stated.lastReports[at] = this.#reportCount + LEVEL_REPORTS;
    }
  }

  /** Returns what was measured since the last call. The caller may pause wherever it yields. */
  *take(groups: readonly GuardedGroup[]): Generator<undefined, Measured> {
    const used = this.#used;
    const samples = this.#sampler.take();
    const reads = this.#measures?.replicaReads.take();
    for (const sample of [...samples.values(), ...(reads?.samples.values() ?? [])].flat())
      if (sample.isSecret === true) this.#secretKeyspaces.add(sample.descriptor.keyspace);
    const { dueIds, flows } = this.#measures?.take() ?? {};
    const usageOf = (rangeId: string): Usage => {
      dueIds?.delete(rangeId);
      return this.#withOwn(rangeId, this.#takeStated(rangeId), flows?.get(rangeId));
    };
    this.#used = [];
    this.#reportCount++;
    const tallies = new Tallies(groups, (rangeId) =>
      listedKeys(this.#secretKeyspaces, reads?.samples.get(rangeId)),
    );
    let [nodeRequests, looks] = [0, 0];
    for (const [rangeId, { group, keyspace, requests }] of reads?.ranges ?? []) {
      if (++looks % SLICE_RANGES === 0) yield;
      nodeRequests += requests;
      const ownRequests = tallies.find(rangeId)?.hold.work.unreported ?? 0;
      const costs = this.#takeReadCosts(rangeId, requests / (requests + ownRequests), flows);
      tallies.of(group, keyspace)?.addReplicaReads({ rangeId, usage: { ...costs, requests } });
    }
    for (const { record, work } of used) {
      if (++looks % SLICE_RANGES === 0) yield;
      const [{ rangeId, span }, requests] = [record.descriptor, work.unreported];
      work.unreported = 0;
      nodeRequests += requests;
      const found = tallies.find(rangeId);
      if (found === undefined) continue;
      // Requests from before a split, a merge or a lapse count only for the node.
      const { hold, tally } = found;
      if (hold.work === work && spansEqual(hold.record.descriptor.span, span)) {
        tally.add({ rangeId, usage: { ...usageOf(rangeId), requests } });
      } else tally.total.requests += requests;
    }
    for (const [rangeId, stated] of this.#stated) {
      if (++looks % SLICE_RANGES === 0) yield;
      if (stated.countedIn === this.#reportCount) continue;
      const isNew = stated.isNew || dueIds?.has(rangeId) === true;
      const [usage, tally] = [usageOf(rangeId), tallies.find(rangeId)?.tally];
      if (tally === undefined) this.#stated.delete(rangeId);
      else if (isNew) tally.add({ rangeId, usage });
      else for (const level of LEVELS) tally.total[level] += usage[level];
    }
    for (const rangeId of dueIds ?? []) {
      if (++looks % SLICE_RANGES === 0) yield;
      const usage = usageOf(rangeId);
      if (RESOURCES.some((one) => usage[one] > 0))
        tallies.find(rangeId)?.tally.add({ rangeId, usage });
    }
    if (this.#measures !== undefined && !this.#statedResources.has("storedBytes")) {
      for (const [group, keyspace, bytes] of yield* this.#sizeSums.of(this.#measures, groups))
        tallies.setStoredBytes(group, keyspace, bytes);
    }
    const detailsOf = (rangeId: string): Details => this.#detailsOf(rangeId, samples.get(rangeId));
    return { nodeRequests, listing: (group, most) => tallies.listing(group, most, detailsOf) };
  }

  /** Bytes and CPU time are known only by range, so replica reads get their `share` of them. */
  #takeReadCosts(rangeId: string, share: number, flows?: ReadonlyMap<string, Flows>): Usage {
    const costs = { ...NO_USAGE };
    const stated = this.#stated.get(rangeId)?.usage;
    const network = this.#statedResources.has("networkBytes") ? stated : flows?.get(rangeId);
    if (stated !== undefined) {
      costs.readCpuMicros = Math.floor(share * stated.readCpuMicros);
      stated.readCpuMicros -= costs.readCpuMicros;
    }
    if (network !== undefined) {
      costs.networkBytes = Math.floor(share * network.networkBytes);
      network.networkBytes -= costs.networkBytes;
    }
    return costs;
  }

  #sizeOf(rangeId: string): RangeSize | undefined {
    return this.#statedResources.has("storedBytes")
      ? undefined
      : this.#measures?.sizes.get(rangeId);
  }

  #withOwn(rangeId: string, stated: Usage, flows: Flows | undefined): Usage {
    const usage = { ...stated, storedBytes: this.#sizeOf(rangeId)?.bytes ?? stated.storedBytes };
    for (const flow of ["logBytes", "networkBytes"] as const)
      if (!this.#statedResources.has(flow)) usage[flow] = flows?.[flow] ?? 0;
    return usage;
  }

  #detailsOf(rangeId: string, samples: readonly Sample[] = []): Details {
    const size = this.#sizeOf(rangeId);
    return {
      ...listedKeys(this.#secretKeyspaces, samples),
      ...(size && { findsMiddle: true, middleKey: size.middleKey }),
    };
  }

  #takeStated(rangeId: string): Usage {
    const stated = this.#stated.get(rangeId);
    if (stated === undefined) return NO_USAGE;
    const { lastReports, usage } = stated;
    [stated.usage, stated.isNew, stated.countedIn] = [{ ...NO_USAGE }, false, this.#reportCount];
    const lasting = LEVELS.filter((_, at) => (lastReports[at] ?? 0) > this.#reportCount);
    for (const level of lasting) stated.usage[level] = usage[level];
    if (lasting.length === 0) this.#stated.delete(rangeId);
    return usage;
  }
}

/** The tallies of one round of reports, by group and keyspace. */
class Tallies {
  readonly #groups: readonly {
    readonly keeper: GuardedGroup["keeper"];
    readonly byKeyspace: Map<string, KeyspaceTally>;
  }[];
  readonly #replicaKeysOf: (rangeId: string) => Details;

  constructor(groups: readonly GuardedGroup[], replicaKeysOf: (rangeId: string) => Details) {
    this.#replicaKeysOf = replicaKeysOf;
    this.#groups = groups.map(({ keeper }) => ({ keeper, byKeyspace: new Map() }));
  }

  /** Returns undefined if the node no longer holds the range. */
  find(rangeId: string): { readonly hold: Hold; readonly tally: KeyspaceTally } | undefined {
    for (const { byKeyspace, keeper } of this.#groups) {
      const hold = keeper.hold(rangeId);
      if (hold === undefined) continue;
      const { keyspace } = hold.record.descriptor;
      let tally = byKeyspace.get(keyspace);
      if (tally === undefined) byKeyspace.set(keyspace, (tally = new KeyspaceTally()));
      return { hold, tally };
    }
    return undefined;
  }

  /** Returns undefined if the node does not report to the group. */
  of(group: GroupId, keyspace: string): KeyspaceTally | undefined {
    const byKeyspace = this.#groups.find(({ keeper }) => keeper.group === group)?.byKeyspace;
    if (byKeyspace?.has(keyspace) === false) byKeyspace.set(keyspace, new KeyspaceTally());
    return byKeyspace?.get(keyspace);
  }

  /** The sum covers the ranges that the report does not list too. */
  setStoredBytes(group: GroupId, keyspace: string, bytes: number): void {
    const total = this.of(group, keyspace)?.total;
    if (total !== undefined) total.storedBytes = Math.max(total.storedBytes, bytes);
  }

  /** Keyspaces share the report equally, and the larger ones get what the smaller ones leave. */
  listing(group: GroupId, rangesMax: number, detailsOf: (rangeId: string) => Details): Listing {
    const own = this.#groups.find(({ keeper }) => keeper.group === group)?.byKeyspace ?? [];
    let room = rangesMax;
    const parts = [...own]
      .map(([keyspace, tally]) => ({ keyspace, tally, hottest: tally.hottest() }))
      .sort((a, b) => a.hottest.length - b.hottest.length)
      .map(({ hottest, keyspace, tally }, at, all) => {
        const listed = hottest.slice(0, Math.floor(room / (all.length - at)));
        room -= listed.length;
        const replicaReads = tally.replicaReads();
        const usage = tally.without(listed);
        return { listed, rest: { keyspace, usage, ...(replicaReads && { replicaReads }) } };
      });
    const ranges = parts
      .flatMap(({ listed }) => listed)
      .map(({ rangeId, usage }) => {
        return { rangeId, usage: rounded(usage), ...detailsOf(rangeId) };
      });
    const rests = parts.map(({ rest }) => rest);
    const read = [...own].flatMap(([, tally]) => tally.replicaRanges);
    if (read.length === 0) return { ranges, rests };
    const replicaRanges = largest(
      read,
      REPORT_REPLICA_RANGES_MAX,
      ({ usage }) => usage.requests,
    ).map(({ rangeId, usage }) => {
      return { rangeId, usage: rounded(usage), ...this.#replicaKeysOf(rangeId) };
    });
    return { ranges, rests, replicaRanges };
  }
}

// The tally of one keyspace for one load report: the sum over all used ranges, and the hottest of
// them. Its size depends only on the number of ranges that had replica reads.

type Tally = { -readonly [Resource in keyof Usage]: number };

interface Used {
  readonly rangeId: string;
  readonly usage: Usage;
}

class KeyspaceTally {
  readonly total: Tally = { ...NO_USAGE };
  readonly replicaRanges: Used[] = [];
  /** By resource: the ranges that use most of it, and the amount that another has to exceed. */
  readonly #leaders = RESOURCES.map((resource) => ({ resource, least: 0, ranges: [] as Used[] }));

  /** Adds reads that any copy may answer. They are part of the total, but of no listed range. */
  addReplicaReads(range: Used): void {
    this.replicaRanges.push(range);
    for (const one of RESOURCES) this.total[one] += range.usage[one];
  }

  /** Returns undefined if there were no such reads. */
  replicaReads(): Usage | undefined {
    if (this.replicaRanges.length === 0) return undefined;
    const sum = { ...NO_USAGE };
    for (const { usage } of this.replicaRanges) for (const one of RESOURCES) sum[one] += usage[one];
    return rounded(sum);
  }

  /** Adds a range that the report may list. */
  add(range: Used): void {
    for (const leaders of this.#leaders) {
      const { least, ranges, resource } = leaders;
      const amount = range.usage[resource];
      if (amount > 0) this.total[resource] += amount;
      if (amount <= least || ranges.push(range) < 2 * REPORT_RANGES_MAX) continue;
      leaders.ranges = largest(ranges, REPORT_RANGES_MAX, ({ usage }) => usage[resource]);
      leaders.least = leaders.ranges.at(-1)?.usage[resource] ?? 0;
    }
  }

  hottest(): Used[] {
    const all = new Set(this.#leaders.flatMap(({ ranges }) => ranges));
    return largest(all, REPORT_RANGES_MAX, ({ usage }) => largestShare(usage, this.total));
  }

  without(listed: readonly Used[]): Usage {
    const rest = { ...this.total };
    for (const { usage } of listed) for (const one of RESOURCES) rest[one] -= usage[one];
    return rounded(rest);
  }
}

/** Returns amounts that a report may contain. */
function rounded(usage: Usage): Usage {
  const whole = { ...usage };
  for (const one of RESOURCES)
    whole[one] = Math.min(AMOUNT_MAX, Math.max(0, Math.round(usage[one])));
  return whole;
}
