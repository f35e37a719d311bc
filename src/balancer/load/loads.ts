/**
 * Measured load, as the planner and operators read it. It is soft state on a shard's leader: it is
 * not in the log, and a new leader starts without any.
 */

import type { Bytes } from "../../base/bytes.ts";
import type { Usage } from "../../base/usage.ts";

/** Loads are averages over this long. */
export const LOAD_WINDOW_MS = 60_000;

export interface HotKey {
  /** In a hash keyspace, the key's position. */
  readonly key: Bytes;
  /** Of the range's requests, from 0 to 1. */
  readonly share: number;
}

export interface RangeLoad {
  /** Per second, except for `storedBytes` and `compactionDebtBytes`, which are the latest level. */
  readonly rates: Usage;
  /** As `rates`, in the quietest sixth of the window, so that a spike does not raise them. */
  readonly floor: Usage;
  /** The range has been measured with its present bounds for a whole window. */
  readonly isFull: boolean;
  /** The hottest first. */
  readonly hotKeys: readonly HotKey[];
  /** Divides the requests most evenly. undefined: too few samples, or all are of one key. */
  readonly splitKey: Bytes | undefined;
  /** Ascending. They divide the requests into at most 32 about equal parts. */
  readonly splitKeys: readonly Bytes[];
  /** Nearly every request is for a key above all earlier ones, so a split would not help. */
  readonly isAppendOnly: boolean;
}

export interface NodeLoad {
  /** Over all its ranges, in every shard. */
  readonly requestsPerSecond: number;
  /** 0: not stated. */
  readonly maxRequestsPerSecond: number;
}

export interface Loads {
  /** This leader has collected reports for a whole window. */
  isWarm(): boolean;
  /** The ranges that may have a load. */
  rangeIds(): Iterable<string>;
  /** undefined: nothing was reported for the range, with its present bounds, in the window. */
  ofRange(rangeId: string): RangeLoad | undefined;
  /** undefined: the node does not report, so its ranges may be busy without showing it. */
  ofNode(nodeId: string): NodeLoad | undefined;
}
