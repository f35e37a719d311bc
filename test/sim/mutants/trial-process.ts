/** The process of one trial: plants the mutant, then runs ordinary seeds until one fails. */

import { plant } from "./mutant.ts";
import type { Finding, Trial } from "./trial.ts";

const { mutant, simulation, first, last } = JSON.parse(process.argv[2] ?? "") as Trial;
if (mutant !== undefined) plant(mutant);
const run = await load();

for (let seed = first; seed <= last; seed++) {
  const finding = await findingOf(seed);
  const sendError = await new Promise((resolve) => process.send?.(finding, resolve));
  if (finding.kind !== "passed" || sendError !== null) break;
}
process.exit();

async function load(): Promise<(seed: number) => unknown> {
  if (simulation === "cores") return (await import("../raft/raft-simulation.ts")).runRaftSeed;
  if (simulation === "whole") return (await import("../run-seed.ts")).runSeed;
  const { runChosen } = await import("../runner/workers.ts");
  return (seed) => runChosen(seed, { profile: simulation });
}

async function findingOf(seed: number): Promise<Finding> {
  try {
    await run(seed);
    return { kind: "passed", seed, what: "", log: "" };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const { name, message } = error.cause instanceof Error ? error.cause : error;
    // Property 0 is about the run, not about the product.
    const isProperty = name === "BrokenProperty" && !message.startsWith("property 0:");
    const kind = isProperty || name === "InvariantError" ? "accused" : "broke";
    return { kind, seed, what: message.split("\n")[0] ?? "", log: error.message };
  }
}
