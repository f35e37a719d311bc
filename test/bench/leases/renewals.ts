/**
 * What it costs the leader to keep many leases alive: its processor time while every node renews in
 * every interval, above its time while nobody does. etcd gets one lease and one keep-alive for each
 * node, to which the node's keys would be attached.
 *
 * The nodes are simulated. etcd does not replicate a keep-alive, while a renewal is a log entry.
 */

import type { GroupId } from "../../../src/common/base/brands.ts";
import { CONFIG_DEFAULTS } from "../../../src/directory/server/config/schema.ts";
import { LEASE_MS_MAX } from "../../../src/common/wire/limits.ts";
import {
  type BackgroundLoad,
  type Bench,
  type Finding,
  findingOf,
  type Scenario,
} from "../bench.ts";
import { KeepAlives } from "./keep-alives.ts";
import { cpuMsOf } from "../../kit/processes/usage.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { RenewalLoad } from "./renewal-load.ts";
import { atMost } from "../report/results.ts";
import { median } from "../statistics.ts";

const ENTRIES_PER_SECOND_MAX = 1_000 / CONFIG_DEFAULTS.raft.tickMs;

const COST = { unit: "% of a core", against: "etcd, one keep-alive a node" };
/** Each round takes almost two intervals for each contestant. */
const ROUNDS_MAX = 3;

export const renewals: Scenario = {
  name: "renewals",
  rows: [
    {
      name: "renewals",
      what: "1,000 nodes renew 100,000 leases every 3 s: leader's CPU above idle",
      ...COST,
      floor: atMost(1.2, "peer"),
    },
    { name: "renewals-per-node", what: "the same, under its former name", ...COST },
    {
      name: "renewals-entries",
      what: "log entries of the busiest group meanwhile",
      unit: "entries/s",
      floor: atMost(ENTRIES_PER_SECOND_MAX),
    },
  ],
  run: async (bench) => {
    const { cost, entries } = await measure(bench, bench.sizes.rangesPerNode, ROUNDS_MAX);
    return [cost, { ...cost, note: "" }, entries];
  },
};

export const renewalsMillion: Scenario = {
  name: "renewals-million",
  rows: [
    {
      name: "renewals-million",
      what: "1,000 nodes renew 1,000,000 leases every 3 s: leader's CPU above idle",
      ...COST,
      aim: atMost(0.5, "peer"),
    },
  ],
  run: async (bench) => {
    const { largeRanges, nodes } = bench.sizes;
    return [(await measure(bench, Math.ceil(largeRanges / nodes), 1)).cost];
  },
};

interface Reading {
  readonly idlePercent: number;
  readonly loadedPercent: number;
  readonly callsPerSecond: number;
  /** Of the busiest group; only of ours. */
  readonly entriesPerSecond: number;
}

async function measure(
  bench: Bench,
  rangesPerNode: number,
  roundsMax: number,
): Promise<Record<"cost" | "entries", Finding>> {
  const { nodes, renewIntervalMs } = bench.sizes;
  bench.say(`renewals: granting ${nodes * rangesPerNode} ranges to ${nodes} nodes`);
  const leader = await bench.ours.leader();
  const name = `renewals-${rangesPerNode}-${roundsMax}`;
  const lease = { renewIntervalMs, leaseDurationMs: LEASE_MS_MAX };
  const load = new RenewalLoad(bench.ours, leader.grpc, { name, nodes, rangesPerNode, ...lease });
  bench.cleanups.add(() => load.close());
  await load.acquire();
  const etcd = await bench.peer?.leader();
  const keepAlives = etcd && (await KeepAlives.make(etcd.address, nodes, renewIntervalMs));
  bench.cleanups.add(() => keepAlives?.close());
  const turns = await bench.takeTurns<Reading>({
    what: "renewals",
    rounds: Math.min(roundsMax, bench.sizes.rounds),
    warmUpRounds: Math.min(1, bench.sizes.warmUpRounds),
    ours: () => read(leader.pid, load, renewIntervalMs, () => bench.ours.committedEntries(leader)),
    peer: keepAlives && (() => read(etcd.process.pid, keepAlives, renewIntervalMs)),
    show: (reading) => `${above(reading).toFixed(1)} % above ${reading.idlePercent.toFixed(1)} %`,
  });
  const words = (readings: readonly Reading[]): string => {
    const idle = median(readings.map(({ idlePercent }) => idlePercent));
    const rate = median(readings.map(({ callsPerSecond }) => callsPerSecond));
    return `${rate.toFixed(0)} calls/s answered, idle ${idle.toFixed(1)} %`;
  };
  const sizes = `${nodes} nodes x ${rangesPerNode} ranges every ${renewIntervalMs} ms`;
  const theirs = turns.peer.length === 0 ? "" : `; etcd: ${words(turns.peer)}`;
  return {
    cost: findingOf(turns, above, `${sizes}; ${words(turns.ours)}${theirs}`),
    entries: findingOf({ ...turns, peer: [] }, ({ entriesPerSecond }) => entriesPerSecond),
  };
}

function above({ loadedPercent, idlePercent }: Reading): number {
  return loadedPercent - idlePercent;
}

/** Half an interval of rest, a moment to get going, and one interval of load. */
async function read(
  pid: number,
  load: BackgroundLoad,
  intervalMs: number,
  count: () => Promise<ReadonlyMap<GroupId, number>> = noEntries,
): Promise<Reading> {
  const idlePercent = await cpuPercent(pid, intervalMs / 2);
  load.start();
  await delay(intervalMs / 6);
  const [before, startedAtMs] = [await count(), performance.now()];
  const loadedPercent = await cpuPercent(pid, intervalMs);
  const [after, endedAtMs] = [await count(), performance.now()];
  const callsPerSecond = await load.stop();
  const added = [...after].map(([group, entries]) => entries - (before.get(group) ?? 0));
  const entriesPerSecond = (1_000 * Math.max(0, ...added)) / (endedAtMs - startedAtMs);
  return { idlePercent, loadedPercent, callsPerSecond, entriesPerSecond };
}

function noEntries(): Promise<ReadonlyMap<GroupId, number>> {
  return Promise.resolve(new Map());
}

async function cpuPercent(pid: number, ms: number): Promise<number> {
  const startedAtMs = performance.now();
  const before = cpuMsOf([pid]);
  await delay(ms);
  const after = cpuMsOf([pid]);
  if (before === undefined || after === undefined) {
    throw new Error(`the processor time of process ${pid} cannot be read (is there a /proc?)`);
  }
  return (100 * (after - before)) / (performance.now() - startedAtMs);
}
