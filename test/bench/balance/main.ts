// Prints the results of all workloads and traces, and writes the plot of
// docs/reference/performance.md to the path given as the argument.
import { writeFileSync } from "node:fs";
import { plot } from "./plot.ts";
import { compare, settledLevel, traces, workloads } from "./workloads.ts";

const rows = [...workloads(), ...traces()].map(compare);
const lines = rows.map(({ results, workload }) => {
  const shown = results.map((result) => `${settledLevel(result).toFixed(2)} (${result.moves})`);
  return `| ${[workload, ...shown].join(" | ")} |\n`;
});
process.stdout.write("| workload | Cadastre | consistent hashing | greedy |\n");
process.stdout.write(`| --- | --- | --- | --- |\n${lines.join("")}`);
if (process.argv[2] !== undefined) writeFileSync(process.argv[2], plot(rows));
