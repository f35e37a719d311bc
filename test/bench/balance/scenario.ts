/**
 * The `balance` scenario: how even the load planner keeps the nodes, a row per workload.
 *
 * Each figure is the busiest node's load over the mean, in simulated time. The peer hashes each
 * key, so it gives up key order, and the keys that it moves are not counted. In the flash sale and
 * at the edge, one key alone is 1.8 times a node's share.
 */

import { there } from "../../kit/there.ts";
import { type Finding, findingOf, type Scenario } from "../bench.ts";
import { atMost } from "../report/results.ts";
import { CLUSTER_WORKLOADS } from "./cluster-workloads.ts";
import { compare, settledLevel, type Workload, workloads } from "./workloads.ts";

/** In these, one key alone is more than a node's share. */
const HOT_KEY_WORKLOADS = new Set(["flash sale", "sequential edge"]);

export const balance: Scenario = {
  name: "balance",
  rows: [
    ...workloads().map(({ name }, at) => ({
      name: at === 0 ? "balance" : `balance-${name.replaceAll(" ", "-")}`,
      what: `${name}, in simulated time: load of the busiest node`,
      unit: "x the mean",
      against: "consistent hashing",
      floor: HOT_KEY_WORKLOADS.has(name) ? atMost(1, "peer") : atMost(1.15),
    })),
    ...CLUSTER_WORKLOADS.map(({ name, what }) => ({
      name: `balance-${name}`,
      what: `${what}, in simulated time: load of the busiest node`,
      unit: "x the mean",
      against: "consistent hashing",
      floor: atMost(1.15),
    })),
  ],
  isOfSource: true,
  async runAlone() {
    const findings = workloads().map(measure);
    for (const workload of CLUSTER_WORKLOADS) {
      const { hashedLevel, level, moves } = await workload.run();
      findings.push(findingOf({ ours: [level], peer: [hashedLevel] }, Number, `${moves} moves`));
    }
    return findings;
  },
};

function measure(workload: Workload): Finding {
  const { results } = compare(workload);
  const note = results
    .map((one) => `${one.policy} ${settledLevel(one).toFixed(2)} with ${one.moves} moves`)
    .join("; ");
  return findingOf({ ours: [there(results[0])], peer: [there(results[1])] }, settledLevel, note);
}
