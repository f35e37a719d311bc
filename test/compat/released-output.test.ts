// The same script runs against a cluster of each build. Today's must give the same exit codes and
// HTTP statuses, and every JSON field and metric that the last release gave. Each release passed
// this test against the one before it, so the last stands for all.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { type Build, LAST_RELEASE, releasedBuild, TODAY } from "../kit/processes/builds.ts";
import type { Finished, Running } from "../kit/processes/child.ts";
import { freshFolder } from "../kit/processes/cleanups.ts";
import { freeAddresses } from "../kit/processes/ports.ts";
import { until, WAIT_MS } from "../kit/processes/waiting.ts";
import { DevCluster } from "./dev-cluster.ts";
import { shapeOf, shapeOfText } from "./json-shape.ts";

/** RANGE stands for the first range of "fruit", MAP for a file to import, BACKUP for a new file. */
const VERBS = [
  "keyspace create ring --kind hash --partitions 2 --data none",
  "keyspace update ring --lease 1m",
  "grant --keyspace fruit --all --to n1 --dry-run",
  "grant --keyspace fruit --all --to n1",
  "demo put apple red --keyspace fruit",
  "demo get apple --keyspace fruit",
  "demo load --keyspace fruit --duration 200ms --clients 1",
  "data export fruit --to ARCHIVE",
  "keyspace list",
  "node list",
  "range list fruit",
  "range get RANGE",
  "route apple --keyspace fruit",
  "route apple --keyspace ring",
  "explain route apple --keyspace fruit",
  "explain range RANGE",
  "explain error STALE_EPOCH",
  "split apple --at c --keyspace fruit",
  "merge apple --keyspace fruit",
  "import MAP --keyspace imported --format jsonl",
  "import MAP --keyspace imported --format jsonl --apply",
  "keyspace create copies --replicas 3",
  "keyspace update copies --replicas 5",
  "keyspace delete copies --yes",
  "node update n1 --capacity 2",
  "range check",
  "range history apple --keyspace fruit",
  "move list",
  "shard list",
  "backup save BACKUP",
  "backup verify BACKUP",
  "backup status",
  "top watchers",
  "release --node n1 --all --yes",
  // No node has this label, so both builds list a problem. Others come and go with the timing.
  "keyspace create unserved --data none --placement auto --require-label absent=yes",
  "status",
  "version",
  "cluster members",
  "cluster remove 3 --dry-run",
  "route apple --keyspace absent",
  "route",
];
const ROUTES = ["/livez", "/readyz", "/readyz?verbose", "/v1/status", "/metrics", "/absent"];

/** By verb or route: the exit code or status, then what the output has. */
type Observed = Map<string, readonly string[]>;

test(
  "exit codes, JSON fields, HTTP routes and metrics are kept",
  { timeout: 600_000 },
  async () => {
    const build = await releasedBuild(LAST_RELEASE);
    const [released, today] = await Promise.all([observe(build), observe(TODAY)]);
    const missing = [...released].flatMap(([what, facts]) =>
      facts.filter((fact) => !today.get(what)?.includes(fact)).map((fact) => `${what}: ${fact}`),
    );
    expect(missing).toEqual([]);
    // The script itself works: nothing is equal only because it failed in both builds.
    const failing = VERBS.filter((verb) => !released.get(verb)?.includes("exit 0"));
    expect(failing).toEqual(["route apple --keyspace ring", ...VERBS.slice(-2)]);
    expect([...released].filter(([, facts]) => facts.length < 2)).toEqual([]);
    expect(released.get("status")).toContain(".problems[].keyspaces[]: string");
  },
);

async function observe(build: Build): Promise<Observed> {
  const folder = freshFolder();
  const cluster = await DevCluster.start(build, path.join(folder, "dev"));
  const [node, router, routerHttp] = await freeAddresses(3);
  await cluster.must("keyspace create fruit --split-at m --lease 5m --replicas 1");
  const map = path.join(folder, "map.jsonl");
  writeFileSync(map, '{"end": "k", "owner": "n2"}\n{"start": "k"}\n');
  const { ranges } = JSON.parse(await cluster.must("range list fruit -o json")) as {
    ranges: { rangeId: string }[];
  };
  const words: Record<string, string | undefined> = {
    RANGE: ranges[0]?.rangeId,
    MAP: map,
    ARCHIVE: path.join(folder, "archive"),
    BACKUP: path.join(folder, "backup"),
  };
  const streams = {
    watch: cluster.spawn("watch --keyspace fruit --full -o json"),
    node: cluster.spawn(
      `demo node n1 --keyspace fruit --listen ${node} -o json --data-dir`,
      `${folder}/n1`,
    ),
  };
  cluster.spawn(`router --listen ${router} --http ${routerHttp}`);
  await streams.watch.says("snapshot");
  await streams.node.says("sessionOpened");

  const observed: Observed = new Map([["cluster.json", shapeOf(cluster.file)]]);
  for (const verb of VERBS) {
    const given = verb.split(" ").map((word) => words[word] ?? word);
    const { exit, stderr, stdout } = await runVerb(cluster, given);
    observed.set(verb, [`exit ${exit}`, ...shapeOfText(stdout), ...failureShape(stderr)]);
  }
  for (const [name, running] of Object.entries(streams)) observed.set(name, eventsOf(running));
  const ports = { server: cluster.file.servers[0]?.http, router: routerHttp };
  for (const [name, address] of Object.entries(ports)) {
    const isReady = async (): Promise<boolean> => (await fetch(`http://${address}/readyz`)).ok;
    await until(isReady, `the ${name} is ready`, WAIT_MS);
    for (const route of ROUTES) {
      observed.set(`${name} ${route}`, await httpFacts(`http://${address}${route}`));
    }
  }
  return observed;
}

/** Under load the watch may be between two servers, so `top` is repeated until it shows. */
async function runVerb(cluster: DevCluster, words: readonly string[]): Promise<Finished> {
  let finished = await cluster.run("-o json", ...words);
  const isComplete = async (): Promise<boolean> => {
    if (words[0] !== "top" || finished.stdout.includes('"fruit"')) return true;
    finished = await cluster.run("-o json", ...words);
    return false;
  };
  await until(isComplete, "top lists the watch", WAIT_MS);
  return finished;
}

function failureShape(stderr: string): string[] {
  return shapeOfText(stderr).map((fact) => `stderr ${fact}`);
}

/** Events that timing alone causes may appear in one run and not in the other. */
function eventsOf(running: Running): string[] {
  const lines = running.output().split("\n").slice(0, -1);
  const certain = lines.filter(
    (line) => !/"(suspect|refused|renewed|renewalFailed|pausesTooLong|interrupted)"/.test(line),
  );
  return shapeOfText(certain.filter((line) => line.startsWith("{")).join("\n"));
}

async function httpFacts(url: string): Promise<string[]> {
  const answer = await fetch(url);
  const type = answer.headers.get("content-type") ?? "";
  const text = await answer.text();
  const facts = [`status ${answer.status}`, type];
  if (type.includes("json")) return [...facts, ...shapeOfText(text)];
  return [...facts, ...(text.match(/^# TYPE cadastre_.*|^\S+ ok$/gm) ?? [])];
}
