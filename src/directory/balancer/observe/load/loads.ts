/**
 * Measured load, as the planner and operators read it. It is soft state on a shard's leader: it is
 * not in the log, and a new leader starts without any.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import { NO_USAGE, RESOURCES, type Usage } from "../../../../common/base/usage.ts";

/** Loads are averages over this long. */
export const LOAD_WINDOW_MS = 60_000;

export interface HotKey {
  /** In a hash keyspace, the key's position. */
  readonly key: Bytes;
  /** In a hash keyspace, the key itself, if it is known. */
  readonly name?: Bytes | undefined;
  /** Of the range's requests, from 0 to 1. */
  readonly share: number;
}

export interface KeyFacts {
  /** The hottest first. */
  readonly hotKeys: readonly HotKey[];
  /** Divides the requests most evenly. undefined: too few samples, or all are of one key. */
  readonly splitKey: Bytes | undefined;
  /** Ascending. They divide the requests into at most 32 about equal parts. */
  readonly splitKeys: readonly Bytes[];
  /** The requests keep moving on to new keys at one end, so a split would not help. */
  readonly isAppendOnly: boolean;
}

export interface NodeLoad {
  /** Over all its ranges, in every shard. */
  readonly requestsPerSecond: number;
  /** 0: not stated. */
  readonly maxRequestsPerSecond: number;
}

/** One number for each resource, in the order of `RESOURCES`. The first is requests. */
export type Vector = readonly number[];

/** The load of all ranges of one node in one keyspace. */
export interface Sums {
  /** The average over the whole window. */
  readonly mean: Vector;
  /** The average over the quietest sixth of the window. A spike does not raise it. */
  readonly floor: Vector;
}

export const ZERO: Vector = vectorOf(NO_USAGE);

export function vectorOf(usage: Usage): Vector {
  return [
    usage.requests,
    usage.readCpuMicros,
    usage.writeCpuMicros,
    usage.logBytes,
    usage.networkBytes,
    usage.storedBytes,
    usage.compactionDebtBytes,
  ];
}

export function usageOf(vector: Vector): Usage {
  const usage = { ...NO_USAGE };
  for (const [at, resource] of RESOURCES.entries()) usage[resource] = vector[at] ?? 0;
  return usage;
}

export function plus(a: Vector, b: Vector, times = 1): Vector {
  const sum = a.slice();
  for (let at = 0; at < sum.length; at++) sum[at] = (a[at] ?? 0) + times * (b[at] ?? 0);
  return sum;
}
