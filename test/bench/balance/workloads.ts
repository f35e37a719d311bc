// The workloads of the `balance` benchmark. Each runs in simulated time under the load planner,
// consistent hashing and a greedy balancer.
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import {
  cells,
  dealt,
  type Demand,
  LoadModel,
  nodesOf,
  type Policy,
  sum,
} from "../../directory/balancer/by-load/load-model.ts";
import { there } from "../../kit/there.ts";

const NODES = nodesOf(9);
const CHANGE_S = 70;
const RUN_S = 900;
const POINTS_PER_NODE = 100;

interface Row {
  readonly workload: string;
  readonly results: readonly {
    readonly policy: string;
    /** The busiest node's load over the mean, for each second. */
    readonly levels: readonly number[];
    readonly moves: number;
  }[];
}

export interface Workload {
  readonly name: string;
  readonly demand: Demand;
  readonly lost?: readonly string[];
  readonly edge?: number;
}

const hash = (text: string): number => createHash("sha256").update(text).digest().readUInt32BE();
const even = cells(() => 5);
const zipf = cells((cell) => 4_000 / (1 + ((cell * 733) % 2_000)) ** 0.7);
const stepTo =
  (later: readonly number[]): Demand =>
  (second) =>
    second < CHANGE_S ? even : later;

export function workloads(): Workload[] {
  const wave = (second: number, region: number): number =>
    5 + 4 * Math.sin(2 * Math.PI * (second / RUN_S + region / 3));
  const atEdge = (second: number, cell: number): boolean =>
    cell === 1_900 + Math.floor(second / 10);
  return [
    { name: "40 % tenant", demand: stepTo(cells((at) => (at >= 100 && at < 150 ? 130 : 5))) },
    { name: "daily peaks", demand: (second) => cells((at) => wave(second, Math.floor(at / 667))) },
    { name: "flash sale", demand: stepTo(cells((at) => (at === 777 ? 2_500 : 5))) },
    {
      name: "sequential edge",
      demand: (s) => cells((at) => (atEdge(s, at) ? 2_500 : 5)),
      edge: 1_900,
    },
    { name: "node lost", demand: () => zipf, lost: ["n0"] },
    { name: "zone lost", demand: () => zipf, lost: ["n0", "n3", "n6"] },
  ];
}

/** Key counts of real traces, from `load/` in or beside the folder of sample maps. */
export function traces(): Workload[] {
  const folder = process.env["CADASTRE_SAMPLE_MAPS"] ?? "";
  return ["web07", "web12"].flatMap((name) => {
    const paths = ["load", "../load"].map((at) => join(folder, at, `${name}-key-counts.csv`));
    const path = folder === "" ? undefined : paths.find((one) => existsSync(one));
    if (path === undefined) return [];
    const lines = readFileSync(path, "utf8").trim().split("\n").slice(1);
    const counts = lines
      .toSorted((a, b) => Number(a > b) - Number(a < b))
      .map((line) => Number(line.split(",")[1]));
    const width = Math.ceil(counts.length / even.length);
    const rates = cells((at) => sum(counts.slice(at * width, (at + 1) * width)));
    return [{ name: `trace ${name}`, demand: stepTo(rates) }];
  });
}

/** Moves the busiest node's hottest range to the idlest node whenever they differ by 10 %. */
const greedy: Policy = ({ nodes, ranges }) => {
  const rate = (range: (typeof ranges)[number]): number => range.load?.mean[0] ?? 0;
  const loads = nodes.map(({ nodeId }) => {
    const own = ranges.filter((range) => range.nodeId === nodeId);
    return { nodeId, own, load: sum(own.map(rate)) };
  });
  loads.sort((a, b) => b.load - a.load);
  const [from, to] = [there(loads[0]), there(loads.at(-1))];
  const [range] = from.own.filter(({ isBusy }) => !isBusy).toSorted((a, b) => rate(b) - rate(a));
  if (!range || from.load <= 1.1 * to.load) return [];
  const { nodeId: fromNodeId, rangeId } = range;
  return [{ kind: "handOver", reason: "load", rangeId, fromNodeId, toNodeId: to.nodeId }];
};

/** Consistent hashing. Returns the owner of a key. */
export function ringOf(nodeIds: readonly string[]): (key: string) => string {
  const ring = nodeIds
    .flatMap((id) => cells((at) => hash(`${id} ${at}`), POINTS_PER_NODE).map((at) => ({ id, at })))
    .toSorted((a, b) => a.at - b.at);
  return (key) => {
    const position = hash(key);
    return there(ring.find(({ at }) => at >= position) ?? ring[0]).id;
  };
}

function hashed({ demand, lost = [] }: Workload): Row["results"][number] {
  const nodeIds = NODES.filter((id) => !lost.includes(id));
  const owners = cells((cell) => cell)
    .map(String)
    .map(ringOf(nodeIds));
  const levels = cells((at) => {
    const rates = demand(CHANGE_S + at);
    const loads = nodeIds.map((id) => sum(rates.filter((_, cell) => owners[cell] === id)));
    return (Math.max(...loads) * loads.length) / sum(loads);
  }, RUN_S);
  return { policy: "consistent hashing", levels, moves: 0 };
}

function simulated(workload: Workload, name: string, policy?: Policy): Row["results"][number] {
  const world = new LoadModel([...NODES], dealt(NODES, 8), workload.demand, policy);
  world.edge = workload.edge ?? Infinity;
  world.run(CHANGE_S);
  world.lose(...(workload.lost ?? []));
  const levels = cells(() => {
    world.run(1);
    return world.imbalance();
  }, RUN_S);
  return { policy: name, levels, moves: world.moves.length };
}

export function compare(workload: Workload): Row {
  const results = [
    simulated(workload, "Cadastre"),
    hashed(workload),
    simulated(workload, "greedy", greedy),
  ];
  return { workload: workload.name, results };
}

/** The busiest node's load over the mean, averaged from three minutes after the change. */
export function settledLevel({ levels }: Row["results"][number]): number {
  const late = levels.slice(180);
  return sum(late) / late.length;
}
