// The three measures that the console graphs. Each is a total of the whole cluster, so it is
// unknown as soon as one of its parts is: a sum of the rest would look like a fall.
// All come from counters that the servers keep anyway, and none reads a range.
import type { KeyspaceList, NodeHealth, Status, StorageNode } from "../records.tsx";
import { SILENCE_MS_MAX } from "./series.tsx";

/** The time of a count is known only to within the round that fetched it. */
const ROUND_MS_MAX = 2_000;

export interface Measure {
  readonly value?: number | undefined;
  /** Says why there is no value. */
  readonly why?: string;
}

export interface GrantReading {
  readonly atMs: number;
  readonly count: number;
  /** Names the shards and the starts of their counts. */
  readonly basis: string;
}

/** `nodes` may be incomplete. A node that it lacks is taken to own ranges. */
export function requestRate(
  healths: readonly NodeHealth[] | undefined,
  nodes: readonly Pick<StorageNode, "nodeId" | "rangesOwned">[],
): Measure {
  if (healths === undefined) return { why: "no answer" };
  if (healths.some(({ state }) => state === "unknown")) return { why: "a shard does not answer" };
  const idle = new Set(nodes.flatMap((one) => (one.rangesOwned === "0" ? [one.nodeId] : [])));
  const running = healths.filter(({ state }) => state !== "down" && state !== "left");
  const rates = running.flatMap(({ requestsPerSecond }) => requestsPerSecond ?? []);
  if (rates.length === 0) return { why: "no node reports load" };
  const missing = running.filter(
    ({ nodeId, requestsPerSecond }) => requestsPerSecond === undefined && !idle.has(nodeId),
  ).length;
  if (missing > 0) return { why: `no report from ${missing} node${missing === 1 ? "" : "s"}` };
  return { value: sum(rates) };
}

export function unownedRanges(list: KeyspaceList | undefined): Measure {
  if (list === undefined) return { why: "no answer" };
  if (list.nextPageToken !== "") return { why: "too many keyspaces" };
  if (list.unavailableGroups.length > 0 || list.keyspaces.some(({ uncounted }) => uncounted)) {
    return { why: "a shard does not answer" };
  }
  return { value: sum(list.keyspaces.map(({ unownedCount }) => unownedCount)) };
}

/** `answers` has a status for each of `shards`, from a server that has caught up with it. */
export function grantReading(
  shards: readonly string[],
  answers: readonly Status[],
  round: { readonly startMs: number; readonly endMs: number },
): GrantReading | undefined {
  const parts = shards.flatMap((shard, at) => {
    const view = answers[at]?.groups.find(({ group }) => String(group) === shard);
    return view?.grants === undefined ? [] : [{ shard, ...view.grants }];
  });
  if (parts.length < shards.length || round.endMs - round.startMs > ROUND_MS_MAX) return undefined;
  return {
    atMs: (round.startMs + round.endMs) / 2,
    count: sum(parts.map(({ count }) => count)),
    basis: parts.map(({ shard, sinceRevision }) => [shard, sinceRevision]).join(" "),
  };
}

/** Returns the grants per second between two successive readings. */
export function grantRate(
  before: GrantReading | undefined,
  now: GrantReading | undefined,
): Measure {
  if (now === undefined) return { why: "not every shard gives a count" };
  if (before?.basis !== now.basis || now.count < before.count) return { why: "measuring" };
  const elapsedMs = now.atMs - before.atMs;
  if (elapsedMs <= 0 || elapsedMs > SILENCE_MS_MAX) return { why: "measuring" };
  return { value: (1_000 * (now.count - before.count)) / elapsedMs };
}

function sum(numbers: readonly string[]): number {
  return numbers.reduce((total, number) => total + Number(number), 0);
}
