/**
 * The tally of one keyspace for one load report: the sum over all used ranges, and the hottest of
 * them. Its size depends only on the number of ranges that had replica reads.
 */

import { largest } from "../../../common/base/collections/largest.ts";
import {
  AMOUNT_MAX,
  largestShare,
  NO_USAGE,
  REPORT_RANGES_MAX,
  RESOURCES,
  type Usage,
} from "../../../common/base/usage.ts";

export type Tally = { -readonly [Resource in keyof Usage]: number };

export interface Used {
  readonly rangeId: string;
  readonly usage: Usage;
}

export class KeyspaceTally {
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
export function rounded(usage: Usage): Usage {
  const whole = { ...usage };
  for (const one of RESOURCES)
    whole[one] = Math.min(AMOUNT_MAX, Math.max(0, Math.round(usage[one])));
  return whole;
}
