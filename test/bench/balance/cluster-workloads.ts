// The workloads of the `balance` benchmark that need the whole planner: a failover, several
// keyspaces and a quiet one. They run real servers and storage nodes in simulated time.
import { nodesOf, sum } from "../../directory/balancer/by-load/load-model.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { evenRates, type Rates, skewedRates, Traffic } from "../../kit/virtual/traffic.ts";
import { there } from "../../kit/there.ts";
import { ringOf } from "./workloads.ts";

const NODES = nodesOf(8);
/** Long enough for the first window, and for the moves and splits that follow it. */
const SETTLE_S = 300;
const MINUTE_S = 60;

export interface ClusterResult {
  /** The busiest node's load over the mean, averaged over a minute. */
  readonly level: number;
  readonly hashedLevel: number;
  readonly moves: number;
}

export interface ClusterWorkload {
  readonly name: string;
  readonly what: string;
  run(): Promise<ClusterResult>;
}

type Departure = (placed: VirtualNodes, nodeId: string) => Promise<unknown>;

const DEPARTURES: readonly Departure[] = [
  (placed, nodeId) => placed.kill(nodeId),
  (placed, nodeId) => placed.run(placed.client.ownership.drainNode({ nodeId })),
  (placed, nodeId) => placed.run(there(placed.nodes.get(nodeId)).leave()),
];

export const CLUSTER_WORKLOADS: readonly ClusterWorkload[] = [
  {
    name: "failover",
    what: "the minute after a crash, a drain or a stop under skewed load, whichever is worst",
    async run() {
      const results = [];
      for (const departure of DEPARTURES) results.push(await loseNode(departure));
      return there(results.toSorted((a, b) => b.level - a.level)[0]);
    },
  },
  { name: "keyspaces", what: "one tenant that is busy in four keyspaces", run: shareTenant },
  {
    name: "scale-out",
    what: "the first minute of a peak, for which two nodes became eight",
    run: scaleOut,
  },
];

async function loseNode(departure: Departure): Promise<ClusterResult> {
  const [traffic, rates] = [await start(NODES, ["kv"]), skewedRates(1_000, 2_000)];
  traffic.offer("kv", rates);
  await traffic.run(SETTLE_S);
  const counts = traffic.counts("kv");
  const nodeId = there(NODES.toSorted((a, b) => there(counts[b]) - there(counts[a]))[0]);
  traffic.takeMoves();
  await departure(traffic.placed, nodeId);
  const isOwner = (key: string): boolean => (traffic.ownerOf("kv", key) ?? nodeId) === nodeId;
  for (let left = MINUTE_S; [...rates.keys()].some(isOwner); left--) {
    if (left === 0) throw new Error(`the ranges of ${nodeId} got no new owner`);
    await traffic.run(1);
  }
  traffic.placed.nodes.delete(nodeId);
  return measure(traffic, rates);
}

async function shareTenant(): Promise<ClusterResult> {
  const names = ["orders", "carts", "search", "billing"];
  const [traffic, rates] = [await start(NODES, names), evenRates(400, 200).set("tenant", 100)];
  for (const name of names) traffic.offer(name, rates);
  await traffic.run(SETTLE_S);
  return measure(traffic, rates);
}

async function scaleOut(): Promise<ClusterResult> {
  const [traffic, peak] = [await start(NODES.slice(0, 2), ["kv"]), evenRates(10_000, 2_000)];
  traffic.offer("kv", evenRates(100, 5));
  await traffic.run(2 * MINUTE_S);
  traffic.takeMoves();
  for (const nodeId of NODES.slice(2)) await traffic.placed.join(nodeId);
  await traffic.run(MINUTE_S);
  traffic.offer("kv", peak);
  return measure(traffic, peak);
}

async function start(nodeIds: readonly string[], names: readonly string[]): Promise<Traffic> {
  const traffic = new Traffic(new VirtualNodes());
  for (const nodeId of nodeIds) await traffic.placed.join(nodeId);
  for (const name of names) await traffic.create(name);
  await traffic.run(10);
  traffic.takeMoves();
  return traffic;
}

async function measure(traffic: Traffic, rates: Rates): Promise<ClusterResult> {
  const level = sum(await traffic.run(MINUTE_S)) / MINUTE_S;
  const nodeIds = [...traffic.placed.nodes.keys()];
  const [ownerOf, loads] = [ringOf(nodeIds), new Map<string, number>()];
  for (const [key, rate] of rates) loads.set(ownerOf(key), (loads.get(ownerOf(key)) ?? 0) + rate);
  const hashedLevel = (Math.max(...loads.values()) * nodeIds.length) / sum([...rates.values()]);
  return { level, hashedLevel, moves: traffic.takeMoves() };
}
