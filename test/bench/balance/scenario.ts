/** The `balance` scenario: how even the load planner keeps nine nodes, a row per workload. */

import { there } from "../../there.ts";
import { type Finding, findingOf, type Scenario } from "../bench.ts";
import { atMost } from "../report/results.ts";
import { compare, settledLevel, type Workload, workloads } from "./workloads.ts";

/** In these, one key alone is more than a node's share. */
const HOT_KEY_WORKLOADS = new Set(["flash sale", "sequential edge"]);

export const balance: Scenario = {
  name: "balance",
  rows: workloads().map(({ name }, at) => ({
    name: at === 0 ? "balance" : `balance-${name.replaceAll(" ", "-")}`,
    what: `${name}, in simulated time: load of the busiest node`,
    unit: "x the mean",
    against: "consistent hashing",
    floor: HOT_KEY_WORKLOADS.has(name) ? atMost(1, "peer") : atMost(1.15),
  })),
  isOfSource: true,
  runAlone: () => Promise.resolve(workloads().map(measure)),
};

function measure(workload: Workload): Finding {
  const { results } = compare(workload);
  const note = results
    .map((one) => `${one.policy} ${settledLevel(one).toFixed(2)} with ${one.moves} moves`)
    .join("; ");
  return findingOf({ ours: [there(results[0])], peer: [there(results[1])] }, settledLevel, note);
}
