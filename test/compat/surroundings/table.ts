/**
 * The surroundings in which a released program must work. To add one, add an entry. It needs a
 * file in `program` only if something else starts the application, and one in `tools` to preload.
 */

import { mkdirSync, symlinkSync } from "node:fs";
import path from "node:path";
import { type Release, ROOT } from "../../kit/processes/builds.ts";
import { outputOf } from "../../kit/processes/child.ts";
import { application, type CheckName, USUAL_CHECKS } from "./application-checks.ts";
import { closedTerminal, commands } from "./command-checks.ts";
import { type Installer, TOOLS } from "./projects.ts";
import type { Trial } from "./trial.ts";

export interface Surroundings {
  readonly name: string;
  /** Default: npm. */
  readonly installer?: Installer;
  /** A program and its arguments that run every command in their turn, `cadastre dev` included. */
  readonly by?: readonly string[];
  /** Every process gets these as NODE_OPTIONS. */
  readonly nodeOptions?: string;
  readonly steps: readonly ((trial: Trial) => Promise<unknown>)[];
  /** The checks that a release fails here, and how. It must pass all others. */
  readonly faults?: Readonly<Partial<Record<Release, Readonly<Record<string, RegExp>>>>>;
}

const WHILE_FAKED = ["reads", "write", "level", "forwarding", "late upload", "WebSocket"] as const;
const MAIN = ["node", "main.mjs"];
const VITEST = path.join(ROOT, "node_modules/vitest/vitest.mjs");
/** The first requests load the map and take the leases, for which the timers must run. */
const FAKED: readonly CheckName[] = [
  "request",
  "forwarding",
  "level",
  "fake timers",
  ...WHILE_FAKED,
];
/** Node itself may crash when a program without WebAssembly touches the global `Response`. */
const WITHOUT_RESPONSE: readonly CheckName[] = [
  "request",
  "forwarding",
  "late upload",
  "WebSocket",
];
const ALL_STOP = { serve: "stops", dev: "stops", sidecar: "stops" } as const;

export const SURROUNDINGS: readonly Surroundings[] = [
  { name: "npm", by: ["npm", "exec", "--no", "--"], steps: [application(), commands] },
  { name: "pnpm", installer: "pnpm", by: ["pnpm", "exec"], steps: [application(), commands] },
  {
    name: "Yarn with Plug'n'Play",
    installer: "yarn",
    by: ["yarn", "exec"],
    steps: [application(), commands],
  },
  {
    name: "node:test with fake timers",
    steps: [application(["node", "--test", "in-node-test.mjs"], FAKED)],
  },
  {
    name: "Vitest with fake timers",
    steps: [application(["node", VITEST, "run", "--config=vitest.config.cjs"], FAKED)],
  },
  {
    name: "Jest with fake timers",
    steps: [
      application(["jest", "--testRegex=in-jest.cjs", "--testTimeout=600000", "--no-cache"], FAKED),
    ],
  },
  {
    name: "nock for another host",
    steps: [application(["node", "--require", path.join(TOOLS, "nock.cjs"), "main.mjs"])],
  },
  {
    name: "OpenTelemetry",
    nodeOptions: preloading(
      path.join(ROOT, "test/integration/tracing/preload.cjs"),
      path.join(TOOLS, "opentelemetry.cjs"),
    ),
    steps: [application(MAIN, [...USUAL_CHECKS, "trace"]), commands],
  },
  { name: "a bundle by esbuild", steps: [bundled] },
  {
    name: "16 GB of address space, with the global fetch first",
    by: limitedTo("-v 16000000"),
    steps: [application(MAIN, ["global fetch", ...USUAL_CHECKS]), commands],
  },
  {
    name: "16 GB of address space, with the global fetch last",
    by: limitedTo("-v 16000000"),
    steps: [application(MAIN, ["global fetch after routes.fetch", ...USUAL_CHECKS])],
  },
  {
    name: "4 GB of address space",
    by: limitedTo("-v 4000000"),
    steps: [application(MAIN, WITHOUT_RESPONSE), commands],
  },
  {
    name: "a heap of 64 MB",
    nodeOptions: "--max-old-space-size=64",
    steps: [application(), commands],
  },
  {
    name: "no WebAssembly",
    nodeOptions: "--jitless",
    steps: [application(MAIN, WITHOUT_RESPONSE), commands],
  },
  { name: "256 descriptors", by: limitedTo("-n 256"), steps: [application(), commands] },
  { name: "a terminal that is closed", steps: [closedTerminal("COMMAND", ALL_STOP)] },
  {
    name: "a pipe in a terminal that is closed",
    steps: [closedTerminal("COMMAND 2>&1 | tee LOG", ALL_STOP)],
  },
  {
    name: "nohup in a terminal that is closed",
    steps: [
      closedTerminal("nohup COMMAND >LOG &", { serve: "keeps serving", sidecar: "keeps serving" }),
    ],
  },
];

function limitedTo(limit: string): string[] {
  return ["sh", "-c", `ulimit ${limit} && exec "$@"`, "sh"];
}

function preloading(...files: string[]): string {
  return files.map((file) => `--require ${JSON.stringify(file)}`).join(" ");
}

/** As the reference says to bundle. The file runs in a folder where only `level` is installed. */
async function bundled(trial: Trial): Promise<void> {
  const file = path.join(trial.folder, "bundle.mjs");
  const banner =
    'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';
  const flags = ["--bundle", "--minify", "--platform=node", "--format=esm", "--external:level"];
  await outputOf(
    trial.start(["esbuild", "main.mjs", ...flags, `--banner:js=${banner}`, `--outfile=${file}`]),
  );
  mkdirSync(path.join(trial.folder, "node_modules"));
  symlinkSync(path.join(ROOT, "node_modules/level"), path.join(trial.folder, "node_modules/level"));
  await application(["node", file])(trial);
}
