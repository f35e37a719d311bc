/**
 * Load for the demo: clients that read and write keys of which some are far more popular than
 * others, and a record of every operation. No value is written twice, so that a checker can tell of
 * each read which write it has seen.
 */

import { setTimeout as delay } from "node:timers/promises";
import { type RouteAttempt, RouteError } from "../../library/client/index.ts";
import type { DemoClient } from "./client.ts";

export interface LoadOptions {
  /** Each has one operation under way at a time. */
  readonly clients: readonly DemoClient[];
  /** How many different ones. */
  readonly keys: number;
  /** Zipf's exponent: the key of rank r is used in proportion to 1/r^skew. 0: all alike. */
  readonly skew: number;
  /** Of all operations, from 0 to 1. */
  readonly writeShare: number;
  /** Of all clients together, at most; what a failure has cost is not made up for. */
  readonly perSecond: number;
  /** From 0 to below 1. */
  readonly random: () => number;
  readonly record: (entry: HistoryEntry) => void;
  /** No operation begins after it. */
  readonly signal: AbortSignal;
}

export interface HistoryEntry {
  readonly clientId: string;
  readonly kind: "get" | "put";
  readonly key: string;
  /** Written, or read; undefined: none was found, or the read has failed. */
  readonly value: string | undefined;
  /** By this process's monotonic clock. */
  readonly startMs: number;
  readonly endMs: number;
  readonly outcome: "done" | "notApplied" | "unknown";
  readonly servedBy: { readonly nodeId: string; readonly epoch: number } | undefined;
  readonly failures: readonly RouteAttempt[];
}

/** Resolves when the last operation has ended. */
export async function runLoad(options: LoadOptions): Promise<void> {
  const { clients, perSecond, random, record, signal, writeShare } = options;
  const rankOf = zipf(options.keys, options.skew);
  const everyMs = (1_000 * clients.length) / perSecond;
  const work = async (client: DemoClient): Promise<void> => {
    let nextMs = performance.now() + random() * everyMs;
    for (let count = 1; ; count++) {
      while (nextMs > performance.now() && !signal.aborted) {
        await delay(Math.min(100, nextMs - performance.now()));
      }
      if (signal.aborted) return;
      const value = random() < writeShare ? `${client.clientId}/${count}` : undefined;
      record(await recorded(client, keyOfRank(rankOf(random())), value));
      nextMs = Math.max(nextMs + everyMs, performance.now());
    }
  };
  await Promise.all(clients.map(work));
}

/** Writes the value, or without one reads. */
export async function recorded(
  client: DemoClient,
  key: string,
  value?: string,
): Promise<HistoryEntry> {
  const kind = value === undefined ? "get" : "put";
  const begun = {
    clientId: client.clientId,
    kind,
    key,
    value,
    startMs: performance.now(),
  } as const;
  try {
    const bytes = Buffer.from(key);
    const answer = await (value === undefined
      ? client.get(bytes)
      : client.put(bytes, Buffer.from(value)));
    const { failures, nodeId, route } = answer;
    const seen = answer.value instanceof Uint8Array ? Buffer.from(answer.value).toString() : value;
    const servedBy = { nodeId, epoch: route.epoch };
    return { ...begun, value: seen, endMs: performance.now(), outcome: "done", servedBy, failures };
  } catch (error) {
    if (!(error instanceof RouteError)) throw error;
    const { attempts: failures, outcome } = error;
    return { ...begun, endMs: performance.now(), outcome, servedBy: undefined, failures };
  }
}

/** Two letters that scatter the popular keys from "aa" to "zz", and the rank, from 0. */
export function keyOfRank(rank: number): string {
  const place = (rank * 419) % 26 ** 2;
  return `${String.fromCharCode(97 + Math.floor(place / 26), 97 + (place % 26))}-${rank}`;
}

/** From a fraction that is drawn evenly, a rank. */
export function zipf(count: number, skew: number): (fraction: number) => number {
  let sum = 0;
  const sums = Float64Array.from({ length: count }, (_, rank) => (sum += (rank + 1) ** -skew));
  return (fraction) => {
    let [low, high] = [0, count - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((sums[middle] as number) > fraction * sum) high = middle;
      else low = middle + 1;
    }
    return low;
  };
}
