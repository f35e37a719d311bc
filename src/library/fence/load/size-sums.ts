/**
 * The sums of a node's measured sizes, by shard and keyspace. They are added up again only after a
 * size has changed, or while a shard split may be taking ranges to another group.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { GuardedGroup } from "../guard/admission.ts";
import type { OwnMeasures } from "./own-measures.ts";

type Sum = readonly [group: GroupId, keyspace: string, bytes: number];

const SLICE_RANGES = 4_000;
/** A new group has its ranges within so many reports. */
const SETTLING_REPORTS = 12;

export class SizeSums {
  #sums: readonly Sum[] = [];
  #changeCount = 0;
  #groupCount = 0;
  #unsettledReports = 0;

  /** The caller may pause wherever it yields. */
  *of(
    measures: OwnMeasures,
    groups: readonly GuardedGroup[],
  ): Generator<undefined, readonly Sum[]> {
    if (groups.length !== this.#groupCount) this.#unsettledReports = SETTLING_REPORTS;
    const isSettled = this.#unsettledReports-- <= 0;
    if (isSettled && measures.changeCount === this.#changeCount) return this.#sums;
    [this.#changeCount, this.#groupCount] = [measures.changeCount, groups.length];
    const all = groups.map(({ keeper }) => ({ keeper, sums: new Map<string, number>() }));
    let looks = 0;
    for (const [rangeId, { bytes, keyspace }] of measures.sizes) {
      if (++looks % SLICE_RANGES === 0) yield;
      const sums = all.find(({ keeper }) => keeper.hold(rangeId) !== undefined)?.sums;
      sums?.set(keyspace, (sums.get(keyspace) ?? 0) + bytes);
    }
    this.#sums = all.flatMap(({ keeper, sums }) =>
      [...sums].map(([keyspace, bytes]): Sum => [keeper.group, keyspace, bytes]),
    );
    return this.#sums;
  }
}
