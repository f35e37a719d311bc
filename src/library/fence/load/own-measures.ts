/**
 * What the library measures besides requests: the bytes that pass through a node, and the sizes of
 * its ranges. A size stands until it is set again, so a report lists only those that have changed
 * and a few others in turn. An idle node's report then costs the same for any number of ranges.
 */

import { type Bytes, compareBytes } from "../../../common/base/bytes.ts";
import { ReplicaReadCounts } from "./replica-read-counts.ts";

export interface RangeSize {
  readonly keyspace: string;
  readonly startKey: Bytes;
  /** At least 1, because 0 means unknown in a report. */
  readonly bytes: number;
  /** Divides the range's data about evenly. It is found only when a shard asks for it. */
  readonly middleKey?: Bytes | undefined;
}

export interface Flows {
  logBytes: number;
  networkBytes: number;
}

/** A leader remembers a size for 12 reports, so it knows all of a node with up to 400 ranges. */
const LISTED_IN_TURN = 40;

export class OwnMeasures {
  /** Called after each report, so that the next one has fresh sizes. */
  onReported: () => void = () => {};
  onMiddleWanted: (rangeId: string) => void = () => {};
  /** Grows whenever a size is set or deleted. */
  changeCount = 0;
  readonly replicaReads: ReplicaReadCounts = new ReplicaReadCounts();
  readonly #sizes = new Map<string, RangeSize>();
  #flows = new Map<string, Flows>();
  #changedIds = new Set<string>();
  /** The ranges that this round has yet to list, the next one last. */
  #turns: string[] = [];

  get sizes(): ReadonlyMap<string, RangeSize> {
    return this.#sizes;
  }

  add(rangeId: string, flow: keyof Flows, amount: number): void {
    let flows = this.#flows.get(rangeId);
    if (flows === undefined) this.#flows.set(rangeId, (flows = { logBytes: 0, networkBytes: 0 }));
    flows[flow] += amount;
  }

  setSize(rangeId: string, size: RangeSize): void {
    this.#sizes.set(rangeId, size);
    this.#changedIds.add(rangeId);
    this.changeCount++;
  }

  deleteSize(rangeId: string): void {
    if (this.#sizes.delete(rangeId)) this.changeCount++;
  }

  /** Returns the flows since the last call, and the ranges that the next report should list. */
  take(): { readonly flows: ReadonlyMap<string, Flows>; readonly dueIds: Set<string> } {
    const [flows, dueIds] = [this.#flows, this.#changedIds];
    [this.#flows, this.#changedIds] = [new Map<string, Flows>(), new Set()];
    if (this.#turns.length === 0) {
      // In key order, because a merge needs the sizes of two neighbours at the same time.
      this.#turns = [...this.#sizes]
        .sort(([, a], [, b]) => compareBytes(b.startKey, a.startKey))
        .map(([rangeId]) => rangeId);
    }
    for (const rangeId of [...this.#turns.splice(-LISTED_IN_TURN), ...flows.keys()])
      dueIds.add(rangeId);
    return { flows, dueIds };
  }
}
