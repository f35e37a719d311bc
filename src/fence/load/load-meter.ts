/**
 * Counts a node's admitted requests by range and samples their keys. The guard pays an increment
 * and a decrement per request. A report costs time only for the ranges that were used.
 */

import type { Bytes } from "../../base/bytes.ts";
import type { Prng } from "../../base/prng.ts";
import { spansEqual } from "../../base/span.ts";
import {
  FLOWS,
  isAmount,
  LEVELS,
  NO_USAGE,
  REPORT_KEYS_MAX,
  REPORT_RANGES_MAX,
  RESOURCES,
  SAMPLED_KEY_BYTES_MAX,
  type Usage,
} from "../../base/usage.ts";
import type { RangeUsage } from "../../wire/api.ts";
import type { GuardedGroup } from "../guard/admission.ts";
import type { Hold } from "../leases/hold.ts";

/** What a store knows about a range's load. The library counts the requests. */
export type StoreUsage = Partial<Omit<Usage, "requests">>;

type Tally = { -readonly [Resource in keyof Usage]: number };

export interface Measured {
  readonly nodeRequests: number;
  /** The busiest ranges of each group, in the order of the groups. */
  readonly byGroup: readonly (readonly RangeUsage[])[];
}

export class LoadMeter {
  readonly #prng: Prng;
  #used: Hold[] = [];
  #added = new Map<string, Tally>();
  #samples: { readonly hold: Hold; readonly key: Bytes }[] = [];
  /** On average, one request in this many is sampled. */
  #stride = 1;
  #untilSample = 1;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  count(hold: Hold, key: Bytes): void {
    if (hold.work.unreported++ === 0) this.#used.push(hold);
    if (--this.#untilSample === 0) this.#sample(hold, key);
  }

  /** Throws a RangeError, and then adds nothing. */
  add(rangeId: string, usage: StoreUsage): void {
    const given: Partial<Usage> = { ...usage, requests: 0 };
    const bad = RESOURCES.find((resource) => !isAmount(given[resource] ?? 0));
    if (bad !== undefined) throw new RangeError(`${bad} is ${given[bad]}; give 0 to 1e15`);
    const tally = this.#tallyOf(rangeId);
    for (const flow of FLOWS) tally[flow] += given[flow] ?? 0;
    for (const level of LEVELS) tally[level] = given[level] ?? tally[level];
  }

  /** Returns what was measured since the last call. */
  take(groups: readonly GuardedGroup[]): Measured {
    const isCurrent = ({ record: { descriptor } }: Hold): boolean =>
      groups.some(({ keeper }) => {
        const span = keeper.hold(descriptor.rangeId)?.record.descriptor.span;
        return span !== undefined && spansEqual(span, descriptor.span);
      });
    // Only the busiest holds are looked up, because a node may have used very many.
    let room = REPORT_RANGES_MAX * groups.length;
    const counts = new Float64Array(this.#used.map(({ work }) => work.unreported)).sort();
    const threshold = counts.at(-room) ?? 0;
    room -= counts.filter((count) => count > threshold).length;
    let nodeRequests = 0;
    for (const hold of this.#used) {
      const { record, work } = hold;
      nodeRequests += work.unreported;
      const isBusy = work.unreported > threshold || (work.unreported === threshold && room-- > 0);
      // Requests from before a split or merge were for other keys than the range has now.
      if (isBusy && isCurrent(hold))
        this.#tallyOf(record.descriptor.rangeId).requests += work.unreported;
      work.unreported = 0;
    }
    const samples = new Map<string, Bytes[]>();
    for (const { hold, key } of this.#samples) {
      const { rangeId } = hold.record.descriptor;
      samples.set(rangeId, [...(samples.get(rangeId) ?? []), key]);
    }
    const busiest = [...this.#added].toSorted(
      ([, a], [, b]) => b.requests - a.requests || b.storedBytes - a.storedBytes,
    );
    const byGroup = groups.map(({ keeper }) =>
      busiest
        .filter(([rangeId]) => keeper.hold(rangeId) !== undefined)
        .slice(0, REPORT_RANGES_MAX)
        .map(([rangeId, usage]) => {
          for (const resource of RESOURCES) usage[resource] = Math.round(usage[resource]);
          return { rangeId, usage, keys: samples.get(rangeId) ?? [] };
        }),
    );
    [this.#used, this.#added, this.#samples] = [[], new Map<string, Tally>(), []];
    this.#stride = this.#untilSample = 1;
    return { nodeRequests, byGroup };
  }

  #tallyOf(rangeId: string): Tally {
    const tally = this.#added.get(rangeId) ?? { ...NO_USAGE };
    this.#added.set(rangeId, tally);
    return tally;
  }

  /** Gaps and thinning are random, so that a periodic workload cannot hide a key. */
  #sample(hold: Hold, key: Bytes): void {
    // The caller may reuse its buffer.
    if (key.length <= SAMPLED_KEY_BYTES_MAX) {
      this.#samples.push({ hold, key: new Uint8Array(key) });
    }
    while (this.#samples.length >= REPORT_KEYS_MAX) {
      this.#samples = this.#samples.filter(() => this.#prng.chance(0.5));
      this.#stride *= 2;
    }
    this.#untilSample = this.#prng.nextInteger(1, 2 * this.#stride - 1);
  }
}
