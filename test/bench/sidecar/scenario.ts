/**
 * What a sidecar costs: small requests through `cadastre sidecar` to a service, beside the same
 * requests through as many bare proxies to the same service. A sidecar's client is undici, so that
 * is the peer with the floor. A proxy on node:http alone is what most Node users would write.
 */

import { fileURLToPath } from "node:url";
import { connect } from "../../../src/index.ts";
import { type Bench, cpuText, type Finding, findingOf, type Scenario } from "../bench.ts";
import { SUBJECT } from "../clusters/subject.ts";
import { outputOf, type Running, startProgram } from "../../kit/processes/child.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";
import { eventually } from "../../kit/processes/waiting.ts";
import { atLeast } from "../report/results.ts";
import { runHttpLoad } from "./http-load.ts";

export const BARE = fileURLToPath(new URL("bare-http.mjs", import.meta.url));
const KEYSPACE = "sidecar";
const CONNECTIONS = 64;
export const WAIT_MS = 60_000;
const FROM_SERVICE = /^HTTP\/1.1 200 .*\{"ok":true\}$/s;
const FROM_OWNER = /^HTTP\/1.1 200 .*cadastre-owner: sidecar-owner\r.*\{"ok":true\}$/s;

export const sidecar: Scenario = {
  name: "sidecar",
  rows: [
    {
      name: "sidecar",
      what: `small GETs on ${CONNECTIONS} connections, through a sidecar to its own service`,
      unit: "requests/s",
      against: "a bare proxy with undici's `dispatch`",
      floor: atLeast(0.8, "peer"),
      aim: atLeast(1.2, "peer"),
    },
    {
      name: "sidecar-node-http",
      what: "small GETs through a sidecar to its own service",
      unit: "requests/s",
      against: "a bare proxy with the client of `node:http`",
    },
    {
      name: "sidecar-forwarded",
      what: "small GETs through a sidecar that forwards them to the owner",
      unit: "requests/s",
      against: "two bare proxies with undici in a row",
    },
  ],
  run: measure,
};

export interface Listener extends Running {
  readonly port: number;
}

/** The processes that a request passes. */
type Chain = Readonly<{ front?: Listener; proxy: Listener; service: Listener }>;

async function measure(bench: Bench): Promise<readonly Finding[]> {
  const cadastre = connect(bench.ours.endpoints);
  const close = bench.cleanups.add(() => cadastre.close());
  await cadastre.ensureKeyspace(KEYSPACE, { partitions: 64, data: "none" });
  await close();

  const service = await listen(bench, (port) => [BARE, `${port}`]);
  const startBare = (to: Listener, client: string): Promise<Listener> =>
    listen(bench, (port) => [BARE, `${port}`, `${to.port}`, client]);
  const bare = await startBare(service, "undici");
  const bareFront = await startBare(bare, "undici");
  const bareNode = await startBare(service, "node:http");
  const owner = await startSidecar(bench, "sidecar-owner", service);
  const [ours, theirs] = [
    { proxy: owner, service },
    { proxy: bare, service },
  ];
  const local = await compare(bench, "sidecar", { ours, theirs });
  const besideNode = await compare(bench, "sidecar-node-http", {
    ours,
    theirs: { proxy: bareNode, service },
  });

  // A drained sidecar is given no range, so it forwards every request.
  const front = await startSidecar(bench, "sidecar-front", service);
  await outputOf(startProgram(process.execPath, verb(bench, "node drain sidecar-front --wait")));
  const forwarded = await compare(bench, "sidecar-forwarded", {
    ours: { front, ...ours },
    theirs: { front: bareFront, ...theirs },
  });
  for (const one of [front, owner, bareFront, bare, bareNode, service]) await one.stop("SIGTERM");
  return [local, besideNode, forwarded];
}

async function compare(
  bench: Bench,
  what: string,
  chains: Readonly<Record<"ours" | "theirs", Chain>>,
): Promise<Finding> {
  const paths = Array.from({ length: 1_000 }, (_, at) => `/tenants/tenant-${at}/profile`);
  const roundOf = (chain: Chain, expected: RegExp) => () => {
    const { port } = chain.front ?? chain.proxy;
    const watched = Object.fromEntries(pidsOf(chain).map(([name, pid]) => [name, [pid]]));
    return runHttpLoad({ ...bench.sizes, inFlight: CONNECTIONS, port, paths, expected, watched });
  };
  const bareRound = roundOf(chains.theirs, FROM_SERVICE);
  const { ours, beside } = await bench.takeTurns({
    what,
    show: (reading) => `${reading.perSecond.toFixed(0)} /s; CPU ${cpuText([reading])}`,
    profiled: Object.fromEntries(pidsOf(chains.ours)),
    ours: roundOf(chains.ours, FROM_OWNER),
    peer: undefined,
    beside: { name: "bare", run: bareRound },
  });
  const note = `CPU time per request: ${cpuText(ours)}; bare: ${cpuText(beside)}`;
  return findingOf({ ours, peer: beside }, ({ perSecond }) => perSecond, note);
}

function pidsOf(chain: Chain): [string, number][] {
  return Object.entries(chain).map(([name, { pid }]) => [name, pid]);
}

function startSidecar(bench: Bench, id: string, service: Listener): Promise<Listener> {
  return listen(bench, (port) => [
    ...verb(bench, `sidecar ${id} --keyspace ${KEYSPACE} --key-path /tenants/:key`),
    `--listen=127.0.0.1:${port}`,
    `--upstream=127.0.0.1:${service.port}`,
    "--memory=keep",
    `--data-dir=${temporaryFolder(id, bench.cleanups)}`,
  ]);
}

export function verb({ ours }: Bench, line: string): string[] {
  return [SUBJECT.binary, ...line.split(" "), `--endpoints=${ours.endpoints.join()}`];
}

/** Starts a Node program on a free port, and waits until a request through it succeeds. */
export async function listen(bench: Bench, argsOf: (port: number) => string[]): Promise<Listener> {
  const { cleanups, profiles } = bench;
  const port = await freeBasePort([0]);
  const args = argsOf(port);
  const env = { NODE_OPTIONS: profiles.nodeOptions.join(" ") };
  const started = startProgram(process.execPath, args, {
    cleanups,
    env,
    ipc: true,
    keepsTail: true,
  });
  await eventually(`${args.join(" ")} answers`, WAIT_MS, async () => {
    if (!started.isRunning()) throw new Error(`${args.join(" ")} ended: ${started.output()}`);
    const response = await fetch(`http://127.0.0.1:${port}/tenants/first`).catch(() => undefined);
    await response?.arrayBuffer();
    return response?.ok === true ? true : undefined;
  });
  return { ...started, port };
}
