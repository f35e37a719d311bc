/**
 * What nodes report about their readiness, and the times and limits by which it is judged (law 39).
 */

import type { Epoch } from "../../base/brands.ts";
import type { Owner } from "../../machine/shard/types.ts";

export interface Counts {
  readonly keyspace: string;
  readonly ready: number;
  readonly preparing: number;
  readonly unready: number;
}

export interface Unready {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly why: string;
  readonly isSlow: boolean;
}

/** A node's whole state in one shard. */
export interface Report {
  readonly owner: Owner;
  readonly sequence: number;
  readonly keyspaces: readonly Counts[];
  readonly unready: readonly Unready[];
  readonly handOvers: readonly {
    readonly askId: number;
    readonly state: "waiting" | "ready" | "putOff";
  }[];
}

/** The interval of a node's routine reports, which keeps a shard at 200 reports a second. */
export function reportEveryMs(nodeCount: number): number {
  return Math.max(1_000, 5 * nodeCount);
}
