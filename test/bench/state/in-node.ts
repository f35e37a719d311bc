/**
 * What `context.state` costs: a counter that uses it, beside the same counter on `store.update`.
 * Each has three nodes of its own, and three replicas.
 */

import { Bench, cpuText, type Finding, findingOf, type Scenario, type Setting } from "../bench.ts";
import type { OurCluster } from "../clusters/our-cluster.ts";
import { type LoadReading, runCalls } from "../load/load.ts";
import { onOwnCluster } from "../replication/own-cluster.ts";
import { ReplicatedKeyspace } from "../replication/replicated-keyspace.ts";
import { atLeast } from "../report/results.ts";
import { Counters, WARM_UP_REQUESTS } from "./counters.ts";

const PROGRAM = new URL("node-program.ts", import.meta.url);
const WRITERS = 256;

export const state: Scenario = {
  name: "state",
  rows: [
    {
      name: "state",
      what: `${WRITERS} callers read and write one row of \`context.state\`, on three replicas`,
      unit: "requests/s",
      against: "the same counter on `store.update`",
      floor: atLeast(0.8, "peer"),
      aim: atLeast(1, "peer"),
    },
  ],
  runAlone: onOwnCluster(measure),
};

interface Contestant {
  readonly pids: Readonly<Record<string, number>>;
  /** One timed round, or with `count` so many requests. */
  readonly round: (count?: number) => Promise<LoadReading>;
  readonly verify: () => Promise<void>;
}

async function measure(setting: Setting, cluster: OurCluster): Promise<Finding[]> {
  const withState = await startContestant(setting, cluster, "state");
  const withUpdate = await startContestant(setting, cluster, "update");
  if (setting.sizes.warmUpRounds > 0) {
    for (const one of [withState, withUpdate]) await one.round(WARM_UP_REQUESTS);
  }
  const { ours, beside } = await new Bench(setting, cluster, undefined).takeTurns({
    what: "state",
    show: (reading) => `${reading.perSecond.toFixed(0)} /s; CPU ${cpuText([reading])}`,
    profiled: withState.pids,
    ours: () => withState.round(),
    peer: undefined,
    beside: { name: "store.update", run: () => withUpdate.round() },
  });
  for (const one of [withState, withUpdate]) await one.verify();
  const note = `CPU time per request: ${cpuText(ours)}; with \`store.update\`: ${cpuText(beside)}`;
  return [findingOf({ ours, peer: beside }, ({ perSecond }) => perSecond, note)];
}

async function startContestant(
  setting: Setting,
  cluster: OurCluster,
  keyspace: "state" | "update",
): Promise<Contestant> {
  const { pids, routes } = await ReplicatedKeyspace.start(setting, cluster, {
    keyspace,
    nodes: 3,
    ranges: setting.sizes.replicatedRanges,
    replicas: 3,
    hasState: keyspace === "state",
    program: PROGRAM,
  });
  const counters = new Counters();
  const send = async (key: string, method: string): Promise<string> => {
    const { body, status } = await routes.request(key, { method });
    if (status !== 200) throw new Error(`the answer was ${status}: ${body.toString()}`);
    return body.toString();
  };
  const increment = (key: string): Promise<void> =>
    send(key, "POST").then(() => counters.acknowledge(key));
  return {
    pids,
    round: (count) =>
      runCalls(increment, {
        ...counters.loop(setting.sizes, count),
        inFlight: WRITERS,
        watched: { nodes: Object.values(pids), servers: cluster.pids },
      }),
    verify: () => counters.verify(keyspace, (key) => send(key, "GET")),
  };
}
