/**
 * The planner alone, after a tenth of the nodes has joined empty: the time of all its plans until
 * the ranges are even, for a large map against one with a tenth of the ranges and nodes. One plan
 * is one slice of the server's event loop. Moves take effect at once and are not timed.
 * The rows by load do the same for a tenth of the nodes whose ranges are all somewhat busier.
 */

import type { RangeView } from "../../../src/directory/balancer/view/cluster.ts";
import { sum, WINDOW_S } from "../../directory/balancer/by-load/load-model.ts";
import { PlannedShard } from "../../directory/balancer/by-load/planned-shard.ts";
import { grantsOf, Model } from "../../directory/balancer/model.ts";
import { there } from "../../kit/there.ts";
import { type Finding, findingOf, type Scenario, type Setting } from "../bench.ts";
import { atMost } from "../report/results.ts";

const RANGES_PER_NODE = 1_000;
const NODES_MIN = 10;
const ROUNDS_MAX = 3;
const SECONDS_MAX = 600;
const AGAINST = "100,000 on 100";

export const rebalancePlan: Scenario = {
  name: "rebalance-plan",
  rows: [
    {
      name: "rebalance-plan",
      what: "1,000,000 ranges on 1,000 nodes, 100 of them new: all plans until they are even",
      unit: "s",
      against: AGAINST,
      floor: atMost(15, "peer"),
      aim: atMost(2),
    },
    {
      name: "rebalance-plan-slice",
      what: "the longest of those plans",
      unit: "ms",
      against: AGAINST,
      floor: atMost(50),
    },
    {
      name: "rebalance-plan-load",
      what: "1,000,000 ranges on 1,000 nodes, 100 of them 50 % busier: all plans by load",
      unit: "s",
      against: AGAINST,
      floor: atMost(15, "peer"),
      aim: atMost(2),
    },
    {
      name: "rebalance-plan-load-slice",
      what: "the longest of those plans by load",
      unit: "ms",
      against: AGAINST,
      floor: atMost(50),
    },
  ],
  isOfSource: true,
  runAlone: (setting) =>
    Promise.resolve([
      ...measure(setting, rebalance, ROUNDS_MAX),
      ...measure(setting, rebalanceLoad, 1),
    ]),
};

interface Reading {
  readonly totalMs: number;
  readonly longestMs: number;
  readonly moves: number;
}

function measure(
  { sizes, say }: Setting,
  run: (ranges: number) => Reading,
  roundsMax: number,
): readonly Finding[] {
  const small = Math.ceil(sizes.largeRanges / 10);
  const turns = { ours: [] as Reading[], peer: [] as Reading[] };
  run(small);
  for (let round = 1; round <= Math.min(roundsMax, sizes.rounds); round++) {
    const [ours, peer] = [run(sizes.largeRanges), run(small)];
    say(`rebalance-plan: ${ours.totalMs.toFixed(0)} ms, a tenth ${peer.totalMs.toFixed(0)} ms`);
    turns.ours.push(ours);
    turns.peer.push(peer);
  }
  const note = `${sizes.largeRanges} ranges, ${turns.ours[0]?.moves} moves`;
  return [
    findingOf(turns, ({ totalMs }) => totalMs / 1_000, note),
    findingOf(turns, ({ longestMs }) => longestMs),
  ];
}

/** Only counts are kept. The planner reads ranges one at a time, as it does on a server. */
function rebalance(ranges: number): Reading {
  const nodeCount = Math.max(NODES_MIN, Math.round(ranges / RANGES_PER_NODE));
  const nodeIds = Array.from({ length: nodeCount }, (_, at) => `node-${10_000 + at}`);
  const oldCount = Math.floor(nodeCount * 0.9);
  const shareOf = (at: number): number =>
    at < oldCount ? Math.floor((ranges + at) / oldCount) : 0;
  const counts = new Map(nodeIds.map((nodeId, at) => [nodeId, shareOf(at)]));
  const model = new Model(...nodeIds);
  const range = there(model.keyspace("large", 1).ranges[0]);
  function* rangesOf(ownerId: string): Generator<RangeView> {
    for (let at = counts.get(ownerId) ?? 0; at > 0; at--) {
      yield { ...range, rangeId: `${ownerId}.${at}`, ownerId, isAccepted: true };
    }
  }
  const view = model.view();
  const keyspace = { ...there(view.keyspaces[0]), counts, unowned: [], unownedCount: 0, rangesOf };
  const reading = { totalMs: 0, longestMs: 0, moves: 0 };
  for (let round = 0; ; round++) {
    const startedAtMs = performance.now();
    const moves = grantsOf({ ...view, keyspaces: [keyspace] }, round);
    const tookMs = performance.now() - startedAtMs;
    reading.totalMs += tookMs;
    reading.longestMs = Math.max(reading.longestMs, tookMs);
    reading.moves += moves.length;
    if (moves.length === 0) break;
    for (const { fromNodeId, toNodeId } of moves) {
      const from = there(fromNodeId);
      counts.set(from, there(counts.get(from)) - 1);
      counts.set(toNodeId, there(counts.get(toNodeId)) + 1);
    }
  }
  const least = Math.min(...counts.values());
  if (least < (0.8 * ranges) / nodeCount) throw new Error(`a node was left with ${least} ranges`);
  return reading;
}

/** No range is hot, so each busy node has to shed hundreds, of which few are tracked at a time. */
function rebalanceLoad(rangeCount: number): Reading {
  const nodeCount = Math.max(NODES_MIN, Math.round(rangeCount / RANGES_PER_NODE));
  const demand = (range: number): number => (range < rangeCount / 10 ? 30 : 20);
  const fleet = new PlannedShard({ rangeCount, nodeCount, demand });
  fleet.run(WINDOW_S);
  for (let moves = -1; moves < fleet.steps.length && fleet.second < SECONDS_MAX; fleet.run(5)) {
    moves = fleet.steps.length;
  }
  const [level, plansMs] = [fleet.imbalance(), fleet.plansMs.slice(WINDOW_S)];
  if (level > 1.15) throw new Error(`a node was left with ${level} times its share`);
  return { totalMs: sum(plansMs), longestMs: Math.max(...plansMs), moves: fleet.steps.length };
}
