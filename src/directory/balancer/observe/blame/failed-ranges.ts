/**
 * The recent failures of ranges that have changed owner since. They keep a range from going back to
 * a node that fails it, and slow down a range that fails everywhere.
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import { waitAfter } from "../../../../common/base/time/step-waits.ts";
import { READINESS_TUNING as TUNING, type Unready } from "../readiness/fitness.ts";
import { Setbacks } from "../setbacks.ts";

/** When there are more, the oldest are forgotten early. */
const RANGES_MAX = 10_000;
/** A range that its next owner has served for so long did not bring its failure with it. */
const SERVED_MS = 60_000;

interface History {
  readonly nodes: readonly { nodeId: string; wasServing: boolean; atMs: number }[];
  /** Owners in a row that have failed the range. */
  readonly count: number;
  /** The epoch of the owner after them, and when it took over. */
  readonly nextEpoch: Epoch;
  readonly atMs: number;
}

interface Tenure {
  readonly rangeId: string;
  readonly epoch: Epoch;
  /** When the range began to fail under that epoch. */
  readonly sinceMs: number;
}

export class FailedRanges {
  /** By range id: the epoch for whose load requests had to wait long. A move would repeat it. */
  readonly slowLoads: Setbacks<Epoch> = new Setbacks("loadMove");
  /** By range id, oldest first. */
  readonly #histories = new Map<string, History>();
  /** By range id, oldest first: the owners in a row at which it was overdue, and the next one. */
  readonly #overdue = new Map<string, Pick<History, "count" | "nextEpoch">>();

  note(
    failed: Tenure & Pick<Unready, "overdue"> & { readonly nextEpoch: Epoch },
    node: { readonly nodeId: string; readonly wasServing: boolean },
    atMs: number,
  ): void {
    const { nextEpoch, rangeId } = failed;
    const count = this.earlierCount(failed) + 1;
    const others = this.#histories.get(rangeId)?.nodes.filter((one) => one.nodeId !== node.nodeId);
    const nodes = [...(others ?? []), { ...node, atMs }];
    this.#histories.delete(rangeId);
    this.#histories.set(rangeId, { nodes, count, nextEpoch, atMs });
    const overdueCount = this.overdueCount(failed) + (failed.overdue === undefined ? 0 : 1);
    this.#overdue.delete(rangeId);
    if (overdueCount > 0) this.#overdue.set(rangeId, { count: overdueCount, nextEpoch });
    const [oldestId = ""] = this.#overdue.keys();
    if (this.#overdue.size > RANGES_MAX) this.#overdue.delete(oldestId);
  }

  /** The load is still running. Its whole cost counts at once, as for the oldest of rows. */
  noteSlowLoad({ epoch, rangeId }: Omit<Tenure, "sinceMs">, costMs: number, atMs: number): void {
    const row = { count: 1, costMs, ageMs: Infinity };
    const untilMs = atMs + waitAfter("loadMove", row);
    this.slowLoads.set(rangeId, { ...row, atMs, untilMs, facts: epoch });
  }

  /** Each of these doubles the time that the present owner gets, however long ago it was. */
  overdueCount({ epoch, rangeId }: Omit<Tenure, "sinceMs">): number {
    const tries = this.#overdue.get(rangeId);
    return tries?.nextEpoch === epoch ? tries.count : 0;
  }

  prune(nowMs: number): void {
    this.slowLoads.prune(nowMs);
    for (const [rangeId, { atMs }] of this.#histories) {
      if (nowMs - atMs < TUNING.memoryMs && this.#histories.size <= RANGES_MAX) return;
      this.#histories.delete(rangeId);
    }
  }

  earlierCount({ epoch, rangeId, sinceMs }: Tenure): number {
    const history = this.#histories.get(rangeId);
    return history?.nextEpoch === epoch && sinceMs - history.atMs < SERVED_MS ? history.count : 0;
  }

  /** See `RangeReadiness.failedOn`. */
  failedOn(rangeId: string, nowMs: number): ReadonlyMap<string, boolean> | undefined {
    const nodes = this.#histories.get(rangeId)?.nodes;
    const recent = nodes?.filter(({ atMs }) => nowMs - atMs < TUNING.memoryMs);
    return recent && new Map(recent.map(({ nodeId, wasServing }) => [nodeId, wasServing]));
  }
}
