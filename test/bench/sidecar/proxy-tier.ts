/**
 * What a routing tier costs: HAProxy and nginx with the recipes of deploy/, beside `cadastre
 * gateway`, in front of the same three sidecars. nginx asks the gateway for owners, so that the
 * cost of its lookups can be told from the sidecars' own work.
 *
 * Only the tier's CPU time counts, and that of nginx includes the gateway's time for its lookups.
 */

import { connect } from "../../../src/index.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { pace, until } from "../../kit/processes/waiting.ts";
import {
  type Bench,
  cpuText,
  type Finding,
  findingOf,
  type Rate,
  type Scenario,
} from "../bench.ts";
import { atMost } from "../report/results.ts";
import { runHttpLoad } from "./http-load.ts";
import { BARE, listen, verb, WAIT_MS } from "./scenario.ts";
import { forwardedCount, requestCount, startStockProxy } from "./stock-proxies.ts";

const KEYSPACE = "proxy-tier";
const IDS = ["a", "b", "c"];
const PARTITIONS = 63;
const PATHS = Array.from({ length: 1_000 }, (_, at) => `/tenants/user%40${at}/profile`);
const LOAD = { inFlight: 32, paths: PATHS, expected: /^HTTP\/1.1 200 .*\{"ok":true\}$/s };
const CPU_ROW = {
  unit: "us",
  against: "`cadastre gateway`",
  floor: atMost(0.5, "peer"),
  aim: atMost(0.15, "peer"),
};

export const proxyTier: Scenario = {
  name: "proxy-tier",
  rows: [
    { ...CPU_ROW, name: "proxy-tier", what: "CPU time of HAProxy for a small GET to a sidecar" },
    {
      ...CPU_ROW,
      name: "proxy-tier-nginx",
      what: "CPU time of nginx and its lookup for a small GET to a sidecar",
    },
    {
      name: "proxy-tier-forwarded",
      what: "requests that a sidecar still forwards, behind the worse of the two",
      unit: "%",
      floor: atMost(1),
    },
  ],
  run: measure,
};

async function measure(bench: Bench): Promise<readonly Finding[]> {
  const { service, sidecars } = await startSidecars(bench);
  const gateway = await startFront(bench, "gateway");
  const ports = {
    listen: sidecars.map(({ port }) => port),
    http: sidecars.map(({ http }) => http),
  };
  const haproxy = await startStockProxy("haproxy", ports, bench.cleanups);
  const nginx = await startStockProxy(
    "nginx",
    { ...ports, http: IDS.map(() => gateway.http) },
    bench.cleanups,
  );
  const roundOf = (port: number, watched: Record<string, number[]>) => async () => {
    const before = await forwardedCount(ports.http);
    const servedBefore = await requestCount(ports.http, "local");
    const reading = await runHttpLoad({ ...bench.sizes, ...LOAD, port, watched });
    const forwarded = (await forwardedCount(ports.http)) - before;
    // Unlike the reading, both counts include the warm-up.
    const served = (await requestCount(ports.http, "local")) - servedBefore;
    return { ...reading, percent: (100 * forwarded) / Math.max(1, served) };
  };
  const [costs, shares]: [Finding[], Finding[]] = [[], []];
  for (const [what, run] of Object.entries({
    "proxy-tier": roundOf(haproxy.port, { haproxy: [haproxy.pid] }),
    "proxy-tier-nginx": roundOf(nginx.port, { nginx: [nginx.pid], lookup: [gateway.pid] }),
  })) {
    const { ours, beside } = await bench.takeTurns({
      what,
      show: (reading) => `${reading.perSecond.toFixed(0)} /s; CPU ${cpuText([reading])}`,
      ours: run,
      peer: undefined,
      beside: { name: "gateway", run: roundOf(gateway.port, { gateway: [gateway.pid] }) },
    });
    costs.push(findingOf({ ours, peer: beside }, tierUs, `CPU time per request: ${cpuText(ours)}`));
    shares.push(findingOf({ ours, peer: [] }, ({ percent }) => percent));
  }
  for (const one of [nginx, haproxy, gateway, ...sidecars, service]) await one.stop("SIGKILL");
  return [...costs, shares.reduce((a, b) => (b.ours.value > a.ours.value ? b : a))];
}

function tierUs({ cores, perSecond }: Rate): number {
  const all = Object.values(cores).reduce((sum, one) => sum + one, 0);
  return (1e6 * (all - (cores["generator"] ?? 0))) / Math.max(1, perSecond);
}

async function startSidecars(bench: Bench) {
  const cadastre = connect(bench.ours.endpoints);
  const close = bench.cleanups.add(() => cadastre.close());
  await cadastre.ensureKeyspace(KEYSPACE, { partitions: PARTITIONS, data: "none" });
  const service = await listen(bench, (port) => [BARE, `${port}`]);
  const sidecars = [];
  for (const id of IDS) {
    const line = `sidecar ${id} --memory=keep --upstream=127.0.0.1:${service.port}`;
    sidecars.push(
      await startFront(bench, line, `--data-dir=${temporaryFolder(id, bench.cleanups)}`),
    );
  }
  const isBalanced = async (): Promise<boolean> => {
    await pace(200);
    const { ranges } = await cadastre.client.directory.listRanges({ keyspace: KEYSPACE });
    const owners = ranges.map(({ descriptor }) => descriptor.owner?.nodeId);
    return IDS.every((id) => owners.filter((one) => one === id).length === PARTITIONS / IDS.length);
  };
  await until(isBalanced, "the ranges are balanced", WAIT_MS);
  await close();
  return { service, sidecars };
}

async function startFront(bench: Bench, line: string, ...flags: string[]) {
  const http = await freeBasePort([0]);
  const front = await listen(bench, (port) => [
    ...verb(bench, `${line} --keyspace ${KEYSPACE} --key-path /tenants/:key`),
    `--listen=127.0.0.1:${port}`,
    `--http=127.0.0.1:${http}`,
    ...flags,
  ]);
  return { ...front, http };
}
