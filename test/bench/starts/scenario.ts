/**
 * The CPU time of starting: an import, a verb and a server, each beside a Node that only loads the
 * packages that it cannot do without.
 *
 * A start that is not counted fills the code cache. The peer has none.
 */

import { fileURLToPath } from "node:url";
import { outputOf, type Running, start, startProgram } from "../../kit/processes/child.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { there } from "../../kit/there.ts";
import { type Bench, type Finding, findingOf, type Scenario } from "../bench.ts";
import { SUBJECT } from "../clusters/subject.ts";
import { atMost, type RowHead } from "../report/results.ts";

const HOOK = JSON.stringify(fileURLToPath(new URL("say-cpu.cjs", import.meta.url)));
/** Node reads extra certificates at every start, which would make all ratios look better. */
const ENV = { NODE_OPTIONS: `--require ${HOOK}`, NODE_EXTRA_CA_CERTS: "" };
const GRPC = ["@grpc/grpc-js"];
const SERVER_PACKAGES = [...GRPC, "fastify", "level", "pino"];
/** A start is short, so each round of the run gets several. */
const STARTS_PER_ROUND = 3;

function row(name: string, what: string, against: string, floor: number, aim: number): RowHead {
  return {
    name,
    what,
    unit: "ms",
    against,
    floor: atMost(floor, "peer"),
    aim: atMost(aim, "peer"),
  };
}

export const starts: Scenario = {
  name: "start",
  rows: [
    row("start", 'CPU time of `import "cadastre"`', "Node with grpc-js", 2, 1.3),
    row(
      "start-status",
      "CPU time of `cadastre status` on three servers",
      "Node with grpc-js",
      2,
      1.5,
    ),
    row(
      "start-server",
      "CPU time of a new server, until it leads",
      "Node with grpc-js, fastify, level and pino",
      3,
      2,
    ),
  ],
  run: measure,
};

async function measure(bench: Bench): Promise<readonly Finding[]> {
  const options = { env: ENV, cwd: SUBJECT.root, cleanups: bench.cleanups };
  const cpuMsOf = async (...args: string[]): Promise<number> =>
    cpuMsIn(await outputOf(startProgram(process.execPath, args, options)));
  const loading = (packages: readonly string[]): Promise<number> =>
    cpuMsOf("--eval", packages.map((name) => `require("${name}");`).join(""));
  const compare = async (
    what: string,
    ours: () => Promise<number>,
    packages: readonly string[],
  ): Promise<Finding> => {
    const rounds = await bench.takeTurns({
      what,
      rounds: bench.sizes.rounds * STARTS_PER_ROUND,
      warmUpRounds: Math.min(1, bench.sizes.warmUpRounds),
      show: (ms) => `${ms.toFixed(0)} ms`,
      ours,
      peer: undefined,
      beside: { name: "the packages alone", run: () => loading(packages) },
    });
    return findingOf({ ours: rounds.ours, peer: rounds.beside }, (ms) => ms);
  };
  const status = [SUBJECT.binary, "status", "--endpoints", bench.ours.endpoints.join()];
  const serve = async (): Promise<Running> => {
    const [grpc = "", peer = "", http = ""] = await freeAddresses(3);
    const flags = { id: 1, "data-dir": temporaryFolder("start", bench.cleanups), grpc, peer, http };
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    return start(SUBJECT.binary, ["serve", ...words], options);
  };
  return [
    await compare("start", () => cpuMsOf("--input-type=module", "-e", 'import "cadastre"'), GRPC),
    await compare("start-status", () => cpuMsOf(...status), GRPC),
    await compare("start-server", async () => cpuMsUntilLeader(await serve()), SERVER_PACKAGES),
  ];
}

async function cpuMsUntilLeader(server: Running): Promise<number> {
  for (const group of [0, 1]) await server.says(`"event":"becameLeader","group":${group}`);
  server.child.kill("SIGUSR2");
  await server.says(" us\n");
  await server.stop("SIGKILL");
  return cpuMsIn(server.stdout());
}

function cpuMsIn(output: string): number {
  return Number(there(/^cpu (\d+) us$/m.exec(output))[1]) / 1_000;
}
