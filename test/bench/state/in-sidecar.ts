/**
 * What state costs in a sidecar: three sidecars with three replicas, beside three bare proxies that
 * make the same four exchanges and keep the rows in a Map. Each has a service of its own, and each
 * request goes straight to its key's owner.
 *
 * The sidecars sync every request on three disks before they answer, and the proxies store nothing.
 */

import { fileURLToPath } from "node:url";
import { connect } from "../../../src/index.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { Bench, cpuText, type Finding, findingOf, type Scenario } from "../bench.ts";
import { type Caller, type LoadReading, runCallers } from "../load/load.ts";
import { onOwnCluster } from "../replication/own-cluster.ts";
import { untilSettled } from "../replication/replicated-keyspace.ts";
import { atLeast } from "../report/results.ts";
import { openCaller } from "../sidecar/http-load.ts";
import { listen, type Listener, verb, WAIT_MS } from "../sidecar/scenario.ts";
import { Counters, WARM_UP_REQUESTS } from "./counters.ts";

const BARE = fileURLToPath(new URL("bare-state.mjs", import.meta.url));
const KEYSPACE = "sidecar-state";
const IDS = ["sidecar-1", "sidecar-2", "sidecar-3"];
const CALLERS = 64;
const POLL_MS = 250;
const EXPECTED = /^HTTP\/1.1 200 .*\r\n\r\n\d+$/s;

export const sidecarState: Scenario = {
  name: "sidecar-state",
  rows: [
    {
      name: "sidecar-state",
      what: `${CALLERS} callers of services that read and write one row in three sidecars' state`,
      unit: "requests/s",
      against: "bare proxies with undici that serve the row from a `Map`",
      floor: atLeast(0.5, "peer"),
      aim: atLeast(1, "peer"),
    },
  ],
  runAlone: onOwnCluster((setting, cluster) => measure(new Bench(setting, cluster, undefined))),
};

interface Fleet {
  /** In the order of `IDS`. */
  readonly proxies: readonly Listener[];
  readonly services: readonly Listener[];
  readonly counters: Counters;
}

/** The place of a key's owner in `IDS`. */
type OwnerOf = (key: string) => number;

async function measure(bench: Bench): Promise<Finding[]> {
  const { sidecars, ownerOf } = await startSidecars(bench);
  const bare = await startFleet(bench, (_, service) =>
    listen(bench, (port) => [BARE, `${port}`, `${service.port}`]),
  );
  if (bench.sizes.warmUpRounds > 0) {
    for (const fleet of [sidecars, bare]) await round(bench, fleet, ownerOf, WARM_UP_REQUESTS);
  }
  const { ours, beside } = await bench.takeTurns({
    what: "sidecar-state",
    show: (reading) => `${reading.perSecond.toFixed(0)} /s; CPU ${cpuText([reading])}`,
    profiled: Object.fromEntries(IDS.map((id, at) => [id, there(sidecars.proxies[at]).pid])),
    ours: () => round(bench, sidecars, ownerOf),
    peer: undefined,
    beside: { name: "bare", run: () => round(bench, bare, ownerOf) },
  });
  for (const [name, { counters, proxies }] of Object.entries({ sidecars, bare })) {
    await counters.verify(name, async (key) => {
      const { port } = there(proxies[ownerOf(key)]);
      return (await fetch(`http://127.0.0.1:${port}/tenants/${key}`)).text();
    });
  }
  const note = `CPU time per request: ${cpuText(ours)}; bare: ${cpuText(beside)}`;
  return [findingOf({ ours, peer: beside }, ({ perSecond }) => perSecond, note)];
}

async function startSidecars(bench: Bench): Promise<{ sidecars: Fleet; ownerOf: OwnerOf }> {
  const { cleanups, setting, sizes } = bench;
  const cadastre = connect(bench.ours.endpoints);
  cleanups.add(() => cadastre.close());
  const { client } = cadastre;
  const ranges = sizes.replicatedRanges;
  const shape = { partitions: ranges, replicas: 3, minInSync: 2, state: true };
  await cadastre.ensureKeyspace(KEYSPACE, shape);
  const startSidecar = (id: string, service: Listener): Promise<Listener> =>
    listen(bench, (port) => [
      ...verb(bench, `sidecar ${id} --keyspace ${KEYSPACE} --key-path /tenants/:key --state`),
      `--listen=127.0.0.1:${port}`,
      `--upstream=127.0.0.1:${service.port}`,
      `--data-dir=${temporaryFolder(id, cleanups)}`,
    ]);
  const sidecars = await startFleet(bench, startSidecar);
  await eventually("the ranges are spread over the sidecars", WAIT_MS, async () => {
    await delay(POLL_MS);
    const listed = (await client.directory.listRanges({ keyspace: KEYSPACE })).ranges;
    const owners = listed.map(({ descriptor }) => descriptor.owner?.nodeId);
    const counts = IDS.map((id) => owners.filter((owner) => owner === id).length);
    return Math.min(...counts) >= Math.floor(ranges / 4) || undefined;
  });
  await untilSettled(setting, client, { keyspace: KEYSPACE, ranges });
  const routes = await cadastre.routes(KEYSPACE);
  return { sidecars, ownerOf: (key) => IDS.indexOf(there(routes.peek(key)?.nodeId)) };
}

async function startFleet(
  bench: Bench,
  startProxy: (id: string, service: Listener) => Promise<Listener>,
): Promise<Fleet> {
  const services = await Promise.all(IDS.map(() => listen(bench, (port) => [BARE, `${port}`])));
  const proxies = await Promise.all(IDS.map((id, at) => startProxy(id, there(services[at]))));
  return { proxies, services, counters: new Counters() };
}

async function round(
  bench: Bench,
  fleet: Fleet,
  ownerOf: OwnerOf,
  count?: number,
): Promise<LoadReading> {
  const { counters, proxies, services } = fleet;
  const connections = Array.from({ length: CALLERS }, () =>
    proxies.map(({ port }) => openCaller({ port, expected: EXPECTED })),
  );
  const callers = connections.map((toProxies): Caller<string, string> => ({
    call: (key, done) => {
      const head = `POST /tenants/${key} HTTP/1.1\r\nhost: bench\r\ncontent-length: 0\r\n\r\n`;
      const connection = there(toProxies[ownerOf(key)]);
      connection.call(Buffer.from(head), (error) => done(error, key));
    },
  }));
  try {
    return await runCallers(callers, {
      ...counters.loop(bench.sizes, count),
      inFlight: CALLERS,
      onAnswer: (key) => counters.acknowledge(key),
      watched: { proxies: proxies.map(({ pid }) => pid), services: services.map(({ pid }) => pid) },
    });
  } finally {
    for (const connection of connections.flat()) connection.close();
  }
}
