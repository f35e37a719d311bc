// Prints the results of all workloads beside both other balancers. The traces are applied as their
// total key counts, and only where CADASTRE_SAMPLE_MAPS provides them.
import { compare, settledLevel, traces, workloads } from "./workloads.ts";

const rows = [...workloads(), ...traces()].map(compare);
const lines = rows.map(({ results, workload }) => {
  const shown = results.map((result) => `${settledLevel(result).toFixed(2)} (${result.moves})`);
  return `| ${[workload, ...shown].join(" | ")} |\n`;
});
process.stdout.write("| workload | Cadastre | consistent hashing | greedy |\n");
process.stdout.write(`| --- | --- | --- | --- |\n${lines.join("")}`);
