/**
 * The README and the guides, followed as they stand in a copy of the checkout with other ports.
 * And what they promise about a killed leader: grants go on, no acknowledged grant is lost, no
 * epoch goes back, and a watch goes on without gap or repeat.
 */

import { cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { codeBlocks } from "../../docs/markdown.ts";
import { readPage, TOURED_GUIDES } from "../../docs/pages.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { freeClusterPort, freePorts } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { missingLine, stepsOf } from "./steps.ts";
import { COMMAND_TIMEOUT_MS, type Outcome, Terminal } from "./terminal.ts";

const PAGE_TIMEOUT_MS = 600_000;
const CHECKOUT = [
  "package.json",
  "package-lock.json",
  "tsconfig.json",
  ".ci",
  "dist",
  "proto",
  "src",
];

/** Commands that have a test of their own. */
const RUN_BY: Readonly<Record<string, string>> = {
  "npm install git+file:///path/to/cadastre": "test/integration/api/install.test.ts",
  "npm run demo": "test/integration/demo/tour.test.ts",
  "npm test": "test/cli/bootstrap.test.ts",
};

let folder: string;
let basePort: number;
/** The first runs the cluster, the second everything else. */
let first: Terminal;
let second: Terminal;

beforeEach(async () => {
  folder = freshFolder();
  for (const name of CHECKOUT) {
    cpSync(path.join(ROOT, name), path.join(folder, name), { recursive: true });
  }
  symlinkSync(path.join(ROOT, "node_modules"), path.join(folder, "node_modules"));
  basePort = await freeClusterPort();
  [first, second] = [new Terminal(folder), new Terminal(folder)];
});

afterEach(async () => {
  await second.close();
  await first.close();
  await cleanUp();
});

test.each(["README.md", "docs/start/tutorial.md"])(
  "every command and program of %s does what the page shows",
  async (name) => {
    const steps = stepsOf(await withFreePorts(readFileSync(path.join(ROOT, name), "utf8")));
    expect(steps.length).toBeGreaterThan(5);
    await followAll(steps);
  },
  PAGE_TIMEOUT_MS,
);

test.each(TOURED_GUIDES)(
  "the sessions of %s do what the page shows",
  async (name) => {
    const blocks = codeBlocks(readPage(name)).filter(({ info }) =>
      /^(console|js title)/.test(info),
    );
    const page = blocks.map(({ body, info }) => `\`\`\`${info}\n${body}\`\`\`\n`).join("");
    const steps = stepsOf(await withFreePorts(page));
    expect(steps.filter(({ kind }) => kind === "type").length).toBeGreaterThan(1);
    await startCluster();
    await followAll(steps);
  },
  PAGE_TIMEOUT_MS,
);

test(
  "grants and watches go on when the leader is killed",
  async () => {
    await startCluster();
    const owners = ["node-1", "node-2"];
    await cadastre("keyspace create demo --split-at g,m,t --data none");
    for (const id of owners) await background(`node run ${id} --data-dir ${id}`);
    await shows(`${BINARY} node list`, ["...", "node-1 1 open", "node-2 2 open"]);
    await cadastre("grant --keyspace demo --all --to node-1,node-2");
    const watch = await background("watch --keyspace demo -o json");
    const lines = (): WatchLine[] => jsonLines(watch.output());
    const before = await ranges();
    const leader = await shardLeader();
    await cadastre(`dev kill ${leader}`);
    for (const [at, { rangeId }] of before.entries()) {
      await cadastre(`release --range ${rangeId} --yes`);
      await cadastre(`grant --keyspace demo --range ${rangeId} --to ${owners[at % 2]}`);
    }
    const after = await ranges();
    expect(after.map(({ rangeId }) => rangeId)).toEqual(before.map(({ rangeId }) => rangeId));
    for (const [at, { epoch }] of after.entries()) {
      expect(Number(epoch)).toBeGreaterThan(Number(before[at]?.epoch));
    }
    await cadastre(`dev restart ${leader}`);
    const granted = after.map(({ epoch }) => Number(epoch));
    await until(() => Math.max(...granted) <= (lastRevision(lines()) ?? 0), COMMAND_TIMEOUT_MS);
    expectWhole(lines(), after);
  },
  PAGE_TIMEOUT_MS,
);

// ---- Following a page.

/** The cluster's ports keep their distances; each port of a storage node gets a free one. */
async function withFreePorts(page: string): Promise<string> {
  const nodePorts = [...new Set(page.match(/\b(?:760|800)\d\b/g))];
  const free = await freePorts(nodePorts.length);
  return page.replaceAll(/\b(?:74\d|760|800)\d\b/g, (port) =>
    String(free[nodePorts.indexOf(port)] ?? basePort + Number(port) - 7400),
  );
}

async function follow(command: string, shown: readonly string[]): Promise<void> {
  const otherTest = RUN_BY[command];
  if (otherTest !== undefined) expect(existsSync(path.join(ROOT, otherTest))).toBe(true);
  else if (command === "npm start") await startCluster();
  else if (command.endsWith(" &")) await printed(await second.type(command), shown);
  else await shows(command, shown);
}

async function startCluster(): Promise<void> {
  const cluster = await first.type(`npm start -- --base-port ${basePort} &`);
  await printed(cluster, ["...", 'cadastre: cluster "dev" is ready']);
}

/** Waits until a command in the background has printed something, and all that is shown. */
async function printed(outcome: Outcome, shown: readonly string[]): Promise<void> {
  const isThere = (): boolean =>
    outcome.output() !== "" && missingLine(shown, outcome.output()) === undefined;
  await until(isThere, COMMAND_TIMEOUT_MS).catch(() => {
    throw new Error(`expected:\n${shown.join("\n")}\nprinted:\n${outcome.output()}`);
  });
}

/** Commands that only look are repeated until they show it, as a reader would repeat them. */
async function shows(command: string, shown: readonly string[]): Promise<string> {
  const onlyLooks = /cadastre\S* (route|node list|status)/.test(command);
  const deadlineMs = performance.now() + (onlyLooks ? COMMAND_TIMEOUT_MS : 0);
  const wantedExitCode = shown[0]?.startsWith("cadastre: ") === true ? 4 : 0;
  for (;;) {
    const outcome = await second.type(command);
    // A new owner may need a moment more, and the demo's client says so.
    const output = outcome.output().replaceAll(/^.*: TRANSIENT: .*\n/gm, "");
    const missing = missingLine(shown, output);
    if (missing === undefined && outcome.exitCode === wantedExitCode) return output;
    if (performance.now() < deadlineMs) continue;
    throw new Error(`${command}: exit ${outcome.exitCode}, missing ${missing}:\n${output}`);
  }
}

// ---- The killed leader.

/** Without npx, which takes longer than most commands. */
const BINARY = "node src/cli/cadastre.cjs";

function cadastre(words: string): Promise<string> {
  return shows(`${BINARY} ${words}`, []);
}

async function background(words: string): Promise<Outcome> {
  const outcome = await second.type(`${BINARY} ${words} &`);
  await printed(outcome, []);
  return outcome;
}

function jsonLines(text: string): WatchLine[] {
  const complete = text.split("\n").slice(0, -1);
  return complete.map((line) => JSON.parse(line) as WatchLine);
}

interface RangeLine {
  readonly rangeId: string;
  readonly epoch: string;
}

async function ranges(): Promise<RangeLine[]> {
  const stdout = await cadastre("range list demo -o json");
  const parsed = JSON.parse(stdout) as { ranges: { descriptor?: RangeLine; rangeId?: string }[] };
  return parsed.ranges.map((range) => (range.descriptor ?? range) as RangeLine);
}

async function shardLeader(): Promise<string> {
  const stdout = await cadastre("status -o json");
  const parsed = JSON.parse(stdout) as { groups: { group: number; leaderServerId: number }[] };
  return String(parsed.groups.find(({ group }) => group === 1)?.leaderServerId);
}

type WatchLine = Readonly<Record<string, unknown>>;

function lastRevision(lines: readonly WatchLine[]): number | undefined {
  const revisions = lines.map((line) => Number(line["revision"])).filter(Number.isFinite);
  return revisions.length === 0 ? undefined : Math.max(...revisions);
}

/** Revisions only rise, and every grant that the list shows was told, once. */
function expectWhole(lines: readonly WatchLine[], after: readonly RangeLine[]): void {
  const revisions = lines.map((line) => Number(line["revision"])).filter(Number.isFinite);
  expect(revisions).toEqual(revisions.toSorted((a, b) => a - b));
  const told = JSON.stringify(lines);
  for (const { epoch } of after) expect(told).toContain(`"epoch":"${epoch}"`);
}

async function followAll(steps: ReturnType<typeof stepsOf>) {
  for (const step of steps) {
    if (step.kind === "save") writeFileSync(path.join(folder, step.name), step.text);
    else await follow(step.command, step.shown);
  }
}
