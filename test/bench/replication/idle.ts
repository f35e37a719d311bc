/** The CPU time of idle replicated nodes with many ranges and with few, over the same seconds. */

import { there } from "../../kit/there.ts";
import { type Finding, findingOf, type Scenario, type Setting } from "../bench.ts";
import type { OurCluster } from "../clusters/our-cluster.ts";
import { coresBetween, readCpu } from "../load/load.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { atMost } from "../report/results.ts";
import { ReplicatedKeyspace } from "./replicated-keyspace.ts";
import { onOwnCluster } from "./own-cluster.ts";

export const replicatedIdle: Scenario = {
  name: "replicated-idle",
  rows: [
    {
      name: "replicated-idle",
      what: "CPU of three idle nodes with three replicas of 10,000 ranges",
      unit: "% of a core",
      against: "64 ranges",
      floor: atMost(2, "peer"),
      aim: atMost(1.1, "peer"),
    },
  ],
  runAlone: onOwnCluster(measure),
};

async function measure(setting: Setting, cluster: OurCluster): Promise<Finding[]> {
  const { profiles, say, sizes } = setting;
  const start = (keyspace: string, ranges: number): Promise<ReplicatedKeyspace> =>
    ReplicatedKeyspace.start(setting, cluster, { keyspace, ranges, nodes: 3, replicas: 3 });
  const few = await start("few", sizes.replicatedRanges);
  const ranges = Math.ceil(sizes.largeRanges / 100);
  const startedAtMs = performance.now();
  const many = await start("many", ranges);
  const seconds = (performance.now() - startedAtMs) / 1_000;
  // Linux counts CPU time in steps of 10 ms, so an idle process needs long rounds.
  const roundMs = 5 * sizes.measureMs;
  await delay(sizes.warmUpRounds * roundMs);
  const watched = { ours: Object.values(many.pids), peer: Object.values(few.pids) };
  const rounds = { ours: [] as number[], peer: [] as number[] };
  for (let round = 1; round <= sizes.rounds; round++) {
    const before = readCpu(watched);
    await (round === sizes.rounds
      ? profiles.during("replicated-idle", cluster, () => delay(roundMs), many.pids)
      : delay(roundMs));
    const cores = coresBetween(before, readCpu(watched));
    const [ours, peer] = [there(cores["ours"]), there(cores["peer"])];
    say(`replicated-idle: round ${round}: ${ours.toFixed(3)} against ${peer.toFixed(3)} cores`);
    rounds.ours.push(ours);
    rounds.peer.push(peer);
  }
  const note = `${ranges} ranges had all their copies after ${seconds.toFixed(0)} s`;
  return [findingOf(rounds, (cores) => 100 * cores, note)];
}
