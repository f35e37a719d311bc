/** Every verb of the CLI against a dead shard and against a frozen holder (law 41). */

import { Command } from "commander";
import { expect, test } from "vitest";
import type { ServerId } from "../../../../../src/common/base/brands.ts";
import { loadCommands } from "../../../../../src/cli/command-loaders.ts";
import type { CliContext } from "../../../../../src/cli/context.ts";
import type { CliRun } from "../../../../cli/run-cli.ts";
import { startCommand } from "../../../../kit/virtual/cli.ts";
import { testFolder } from "../../../../kit/folders.ts";
import { DEAD, FAULTS, NAMES_DEAD_SHARD, Outage } from "./outage.ts";

interface Expected {
  /** The exit code in a healthy cluster. */
  readonly exit?: number;
  /** The exit code with a dead shard, which the output must then name. */
  readonly dead?: number;
  /** The verb retries until its timeout, because it needs the dead shard. */
  readonly needsAll?: true;
  /** What the verb takes in a healthy cluster. */
  readonly waitsMs?: number;
}

const PARTIAL = { dead: 5 };
const ALL = { dead: 5, needsAll: true } as const;
const NOT_FOUND = { exit: 3 };
const CONFLICT = { exit: 4 };
const WATCH_MS = 2_900;

/** These verbs call no cluster. */
const OFFLINE =
  /^(dev|serve|certs|completion|backup (verify|restore)|move estimate|explain error|\w+ rebuild)\b/;
/** These open ports or files around a node, routes or a router. See libraries.test.ts. */
const PROCESSES =
  /^(data \w+|router|sidecar|gateway|node run|demo (tour|node|http-node|store|put|get|load))$/;

/** The rows run in this order, on one cluster. RANGE is in "map", and SPLIT_OFF in shard 3. */
const ROWS: readonly (readonly [string, Expected?])[] = [
  ["version"],
  ["status", { dead: 7 }],
  ["cluster members"],
  ["shard list"],
  ["keyspace list", PARTIAL],
  ["keyspace show kv"],
  ["keyspace show lost", PARTIAL],
  ["node list", PARTIAL],
  ["node show a", PARTIAL],
  ["route x --keyspace kv"],
  ["route x --keyspace wide", CONFLICT],
  ["route x --keyspace lost", { ...ALL, ...CONFLICT }],
  ["keyspace create map --if-not-exists"],
  ["range list map"],
  ["range get RANGE"],
  ["range get SPLIT_OFF"],
  ["range history RANGE"],
  // No node has a mover, so none is checked.
  ["range check", { ...ALL, exit: 7 }],
  ["explain route x --keyspace kv"],
  ["explain range SPLIT_OFF"],
  ["watch --keyspace map", { waitsMs: WATCH_MS }],
  ["top watchers"],
  ...["ranges", "keys", "tenants", "nodes"].map((what) => [`top ${what} --keyspace map`] as const),
  ["keyspace create new --split-at m"],
  ["keyspace update map --lease 30s"],
  ["keyspace delete new --yes"],
  ["import map.jsonl --keyspace imported --apply"],
  ["split RANGE --at c"],
  ["merge RANGE"],
  ["grant --range RANGE --to a"],
  ["grant --range SPLIT_OFF --to a"],
  ["move start RANGE --to b"],
  ["move list", PARTIAL],
  ["move list --keyspace map"],
  ["move get 1", { ...NOT_FOUND, ...PARTIAL }],
  ...["get", "abort", "reverse"].map((verb) => [`move ${verb} 1 --shard 2`, NOT_FOUND] as const),
  ["release --range RANGE --yes"],
  ["balancer status --keyspace kv"],
  ["balancer plan --keyspace kv"],
  ["balancer pause --for 1m"],
  ["balancer resume"],
  ["balancer spread --keyspace map --span g..t --to a,b"],
  ["node update a --capacity 2"],
  ["node re-onboard a --yes", PARTIAL],
  ["cluster raise-fleet-version --yes", ALL],
  ["node adopt a --yes", { ...ALL, ...NOT_FOUND }],
  ["node can-stop gone", ALL],
  ["node drain b", PARTIAL],
  ["node undrain b"],
  ["node remove gone", ALL],
  // Virtual time runs on while the file is written.
  ["backup save saved", { ...ALL, waitsMs: Infinity }],
  ["backup status", ALL],
  ["backup resume --owners-stopped", ALL],
  ["cluster transfer-leader --group 0 --to 7", CONFLICT],
  ["cluster recover", { ...CONFLICT, dead: 0, waitsMs: 2_000 }],
  ["cluster add server-8:1", { ...ALL, ...CONFLICT }],
  ["cluster promote 8", { ...ALL, ...NOT_FOUND }],
  ["cluster remove 8", { ...ALL, ...NOT_FOUND }],
  ["cluster replace 7 server-9:1 --dry-run", { ...ALL, ...CONFLICT }],
  ["shard enable --yes"],
  ["shard move --group 2 --to 1,2,3"],
  ["shard abandon", NOT_FOUND],
  ["shard split --keyspace map --at t --wait", { waitsMs: 1_000 }],
];

function verbsOf({ commands }: Command): string[] {
  return commands.flatMap((one) =>
    one.commands.length === 0 ? one.name() : verbsOf(one).map((verb) => `${one.name()} ${verb}`),
  );
}

test("every verb that calls a cluster has a row", async () => {
  const program = new Command();
  for (const command of await loadCommands([])) command.register(program, {} as CliContext);
  const verbs = verbsOf(program).filter((verb) => !OFFLINE.test(verb) && !PROCESSES.test(verb));
  expect(verbs).toContain("shard list");
  expect(verbs.filter((verb) => !ROWS.some(([line]) => `${line} `.startsWith(`${verb} `)))).toEqual(
    [],
  );
});

test.each(FAULTS)("every verb with $name", { timeout: 120_000 }, async (fault) => {
  const outage = await Outage.start(fault, async ({ placed }) => {
    await placed.join("gone", { keyspaces: ["map"] });
    await placed.kill("gone");
    await placed.pass(20_000);
  });
  for (const id of [8, 9]) outage.cluster.join(id as ServerId);
  const cli = cliOf(outage);
  const [range, splitOff] = [await outage.range("map", "a"), await outage.range("wide", "x")];
  const wrong: string[] = [];
  for (const [line, { dead, exit = 0, needsAll, waitsMs = 0 } = {}] of ROWS) {
    const typed = line.replace("RANGE", range.rangeId).replace("SPLIT_OFF", splitOff.rangeId);
    const { tookMs, value } = await outage.timed(() => cli(typed));
    const output = value.stderr + value.stdout;
    const isHit = fault.isDead && dead !== undefined;
    const isRight = isHit
      ? value.exitCode === dead && NAMES_DEAD_SHARD.test(output)
      : value.exitCode === exit && output !== "";
    const isPrompt = (isHit && needsAll === true) || tookMs <= fault.limitMs + waitsMs;
    if (!isRight || !isPrompt)
      wrong.push(
        `${line}: exit ${value.exitCode} after ${Math.round(tookMs)} ms: ${JSON.stringify(output)}`,
      );
  }
  expect(wrong).toEqual([]);
});

test("counts that are unknown are not shown as zeros", async () => {
  const outage = await Outage.start(DEAD);
  outage.cluster.crash(4 as ServerId);
  const cli = cliOf(outage);
  const text = async (line: string) => (await outage.timed(() => cli(line))).value.stdout;
  const json = async (line: string): Promise<unknown> => JSON.parse(await text(`${line} -o json`));
  const keyspaces = ["12", null, "4", null].map((rangeCount) => ({ rangeCount }));
  expect(await json("shard list")).toMatchObject({
    shards: [{ ranges: null }, { ranges: 16 }, { ranges: 2 }],
  });
  expect(await json("keyspace list")).toMatchObject({ keyspaces, unavailableGroups: [1] });
  expect(await json("status")).toMatchObject({ keyspaces, rangesUntrusted: null });
  expect(await json("node list")).toMatchObject({ nodes: [{ rangesOwned: null }, {}] });
  expect(await text("keyspace list")).toMatch(/lost +range +\? +\?/);
  expect(await text("status")).toMatch(/lost +\? +\?/);
  expect(await text("status")).toContain("; only the shards with a quorum work");
  expect((await outage.timed(() => cli("cluster recover --yes"))).value.stderr).toContain(
    "no surviving server has a copy of group 1",
  );
  expect(await text("node drain a --wait")).toBe("a is draining in the shards that answer.\n");
});

test("a node's ranges in healthy shards are released, also in half of a keyspace", async () => {
  const outage = await Outage.start(DEAD);
  const cli = cliOf(outage);
  const { rangeId } = await outage.range("wide", "x");
  await outage.timed(() => cli(`grant --range ${rangeId} --to a`));
  await outage.placed.kill("a");
  const { value } = await outage.timed(() => cli("release --node a --all --yes -o json"));
  expect(value.stdout).toContain(rangeId);
  expect(JSON.parse(value.stdout)).toMatchObject({
    outcomes: Array.from({ length: 7 }, () => ({ refused: null })),
    unavailableGroups: [1],
  });
  expect(value.exitCode).toBe(5);
});

function cliOf(outage: Outage): (line: string) => Promise<CliRun> {
  const cwd = testFolder();
  return (line) =>
    startCommand(line.split(" "), {
      clock: outage.cluster.clock,
      connect: () => ({
        client: outage.client(),
        endpoints: [`server-${outage.fault.entry}:1`],
        channels: (address) => outage.clients.channel(address),
      }),
      cwd,
      interruptMs: line.startsWith("watch") ? WATCH_MS : 60_000,
    });
}
