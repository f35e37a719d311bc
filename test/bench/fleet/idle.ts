/**
 * The CPU time of idle clusters, over the same seconds: first of empty servers beside etcd, and
 * then of two clusters with real nodes, which have the same ranges in many keyspaces and in few.
 */

import { partitionBounds } from "../../../src/common/keys/partitions.ts";
import { LEASE_MS_DEFAULT, renewMsMax } from "../../../src/common/wire/limits.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { type Finding, findingOf, type Scenario, type Setting } from "../bench.ts";
import { EtcdCluster } from "../clusters/etcd-cluster.ts";
import { OurCluster } from "../clusters/our-cluster.ts";
import { coresBetween, readCpu } from "../load/load.ts";
import { onOwnCluster } from "../replication/own-cluster.ts";
import { atMost } from "../report/results.ts";
import { median } from "../statistics.ts";
import { prepareNodes, type RealNodes } from "./real-nodes.ts";

const FEW_KEYSPACES = 5;
const RANGES_PER_KEYSPACE = 4;

type Percents = Readonly<Record<string, number>>;

export const idle: Scenario = {
  name: "idle",
  rows: [
    {
      name: "idle",
      what: "CPU of 20 idle nodes and their servers, with 2,000 ranges in 500 keyspaces",
      unit: "% of a core",
      against: "5 keyspaces",
      floor: atMost(2, "peer"),
      aim: atMost(1.1, "peer"),
    },
    {
      name: "idle-server",
      what: "CPU of an idle server without nodes, the mean of three",
      unit: "% of a core",
      against: "etcd",
      floor: atMost(2.5, "peer"),
      aim: atMost(1, "peer"),
    },
  ],
  runAlone: onOwnCluster(async (setting, cluster) => {
    const empty = await measureServers(setting, cluster);
    return [await measureNodes(setting, cluster), empty];
  }),
};

async function measureServers(setting: Setting, cluster: OurCluster): Promise<Finding> {
  const etcd = setting.withPeer ? await EtcdCluster.start(setting.cleanups) : undefined;
  const watched = { ours: cluster.pids, peer: etcd?.pids ?? [] };
  const rounds = await idleRounds(setting, "idle-server", cluster, watched);
  await etcd?.stop();
  const each = (side: "ours" | "peer"): number[] =>
    watched[side].length === 0 ? [] : rounds.map((one) => there(one[side]) / watched[side].length);
  return findingOf({ ours: each("ours"), peer: each("peer") }, (percent) => percent);
}

async function measureNodes(setting: Setting, cluster: OurCluster): Promise<Finding> {
  const other = await OurCluster.start(setting.cleanups);
  const many = await populate(setting, cluster, setting.sizes.keyspaces);
  const few = await populate(setting, other, FEW_KEYSPACES);
  const watched = {
    servers: cluster.pids,
    nodes: Object.values(many.pids),
    fewServers: other.pids,
    fewNodes: Object.values(few.pids),
  };
  const rounds = await idleRounds(setting, "idle", cluster, watched, many.pids);
  const sums = (...names: string[]): number[] =>
    rounds.map((one) => names.reduce((sum, name) => sum + there(one[name]), 0));
  const part = (name: string): string => median(sums(name)).toFixed(1);
  const note =
    `servers ${part("servers")} against ${part("fewServers")} %, ` +
    `nodes ${part("nodes")} against ${part("fewNodes")} %`;
  const both = { ours: sums("servers", "nodes"), peer: sums("fewServers", "fewNodes") };
  return findingOf(both, (percent) => percent, note);
}

/** The nodes come first, so that no balancing is left to do. */
async function populate(
  setting: Setting,
  cluster: OurCluster,
  keyspaces: number,
): Promise<RealNodes> {
  const nodes = await prepareNodes(setting, cluster, setting.sizes.idleNodes);
  const [failure] = await nodes.join();
  if (failure !== undefined) throw new Error(`a join has failed: ${failure}`);
  const ranges = RANGES_PER_KEYSPACE * setting.sizes.keyspaces;
  for (let at = 0; at < keyspaces; at++) {
    await cluster.client.keyspaces.createKeyspace({
      name: `k${at}`,
      kind: "hash",
      hashFunction: "xxh64",
      dataKind: "none",
      placement: "auto",
      leaseDurationMs: LEASE_MS_DEFAULT,
      renewIntervalMs: renewMsMax(LEASE_MS_DEFAULT),
      splitKeys: partitionBounds("xxh64", ranges / keyspaces),
    });
  }
  await nodes.untilServed(ranges);
  return nodes;
}

/** For each round, the share of a core that each group of processes has used. */
async function idleRounds(
  { profiles, say, sizes }: Setting,
  name: string,
  cluster: OurCluster,
  watched: Readonly<Record<string, readonly number[]>>,
  profiled?: Readonly<Record<string, number>>,
): Promise<Percents[]> {
  // Linux counts CPU time in steps of 10 ms, so an idle process needs long rounds.
  const roundMs = 5 * sizes.measureMs;
  const measure = async (): Promise<Percents> => {
    const before = readCpu(watched);
    await delay(roundMs);
    const cores = coresBetween(before, readCpu(watched));
    return Object.fromEntries(Object.keys(watched).map((key) => [key, 100 * there(cores[key])]));
  };
  await delay(sizes.warmUpRounds * roundMs);
  const rounds: Percents[] = [];
  for (let round = 1; round <= sizes.rounds; round++) {
    const isLast = round === sizes.rounds;
    const percents = await (isLast ? profiles.during(name, cluster, measure, profiled) : measure());
    const shown = Object.entries(percents).map(([key, value]) => `${key} ${value.toFixed(1)} %`);
    say(`${name}: round ${round}: ${shown.join(", ")}`);
    rounds.push(percents);
  }
  return rounds;
}
