// Route caches with real servers, a real storage node, a real file and a real DNS answer.
import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect, mapFile, resolveEndpoints } from "../../../src/library/client/grpc/index.ts";
import type { Client, RouteEvent } from "../../../src/library/client/index.ts";
import { DemoClient, NodeStubs } from "../../../src/cli/demo/client.ts";
import type { HistoryEntry } from "../../../src/cli/demo/load.ts";
import { type ReplicatedNode, startReplicatedNode } from "../../../src/cli/demo/replicated/node.ts";
import { type Cadastre, connect as connectNode } from "../../../src/index.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";

const KEY = Buffer.from("apple");

let cluster: RealCluster;
let directory: Client;
let connection: Cadastre;
let running: ReplicatedNode;
let address: string;

beforeAll(async () => {
  cluster = await RealCluster.start(1);
  directory = connect(cluster.endpoints);
  address = await freeAddress();
  await cluster.inProcessVerbs.must("keyspace create hashed --kind hash --lease 1m --replicas 1");
  connection = connectNode(cluster.endpoints);
  const options = {
    id: "n1",
    keyspaces: "all",
    address,
    dataDir: freshFolder(),
    leaveOnSignals: false,
  } as const;
  running = await startReplicatedNode(connection, options);
  await until(async () => (await directory.directory.listNodes({})).nodes[0]?.sessionOpen === true);
  await cluster.inProcessVerbs.must("grant --keyspace hashed --all --to n1");
});

afterAll(async () => {
  directory.close();
  await running.close();
  await connection.close();
});

function connected(endpoints: readonly string[] = cluster.endpoints): Client {
  const client = connect(endpoints);
  onTestFinished(() => client.close());
  return client;
}

test("the load generator writes and reads hashed keys, and keeps every operation", async () => {
  await cluster.inProcessVerbs.must("demo put apple red");
  const file = path.join(freshFolder(), "history.jsonl");
  const told = await cluster.inProcessVerbs.must(
    "demo load --duration 1s --keys 5 --clients 1 -o json --history",
    file,
  );
  const lines = readFileSync(file, "utf8").trim().split("\n");
  expect(JSON.parse(told)).toMatchObject({ done: lines.length, misroutes: 0, lookups: 0 });
  const values = new Map<string, unknown>();
  for (const { key, kind, value } of lines.map((line) => JSON.parse(line) as HistoryEntry)) {
    if (kind === "put") values.set(key, value);
    else expect(value).toBe(values.get(key) ?? null);
  }
});

test("timeouts and durations beyond 2^31 ms, and Infinity, do not end anything early", async () => {
  const options = { defaultDeadlineMs: Infinity, connectTimeoutMs: Infinity };
  const client = connect(cluster.endpoints, options);
  onTestFinished(() => client.close());
  const read = { kind: "local", maxStalenessMs: Infinity } as const;
  const asked = { keyspace: "hashed", key: KEY, hashKey: true, read };
  const { route } = await client.directory.lookup(asked, { attemptMs: 2 ** 32 });
  const routes = await client.routes({ keyspace: "hashed" });
  expect(routes.peek(KEY)?.descriptor.rangeId).toBe(route.descriptor.rangeId);

  const file = path.join(freshFolder(), "history.jsonl");
  const words = "demo load --duration 24d --timeout 24d --clients 1 --history".split(" ");
  const load = start(BINARY, [...words, file, "--endpoints", cluster.endpoints.join()]);
  await until(() => existsSync(file) && readFileSync(file, "utf8").split("\n").length > 20);
  load.child.kill("SIGINT");
  await load.ended;
  expect(load.output()).toMatch(/^operations +\d+ done/);
});

test("a node's new address reaches a cache by its watch, under the same descriptor", async () => {
  const events: RouteEvent[] = [];
  const onEvent = (event: RouteEvent): void => void events.push(event);
  const routes = await connected().routes({ keyspace: "hashed", onEvent });
  const descriptor = routes.peek(KEY)?.descriptor;
  const addresses = [address, "elsewhere:1"];
  await running.node.seat.setAddresses(addresses);
  await until(() => events.length > 0);
  expect(events).toEqual([{ kind: "addressChanged", nodeId: "n1", before: [address], addresses }]);
  expect(routes.peek(KEY)).toMatchObject({ addresses, descriptor });
});

test("a client begins with an SRV record, and a name without one is refused in a line", async () => {
  const port = Number(cluster.endpoints[0]?.split(":")[1]);
  const socket = createSocket("udp4", (query, from) => {
    socket.send(srvAnswer(query, port), from.port, from.address);
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  onTestFinished(() => void socket.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${socket.address().port}`]);
  const endpoints = await resolveEndpoints(["srv:_cadastre._tcp.test", "srv:none.test"], resolver);
  expect(endpoints).toEqual([`localhost:${port}`]);
  expect((await connected(endpoints).routes({ keyspace: "hashed" })).peek(KEY)?.nodeId).toBe("n1");
  await expect(resolveEndpoints(["srv:none.test"], resolver)).rejects.toThrow("names no server");
});

test("a cold client reads by the map in its file while no server runs", async () => {
  const folder = freshFolder();
  const abandoned = path.join(folder, "hashed.draft-1");
  writeFileSync(abandoned, "");
  utimesSync(abandoned, 0, 0);
  const options = { keyspace: "hashed", store: mapFile(path.join(folder, "hashed")) };
  await (await connected().routes(options)).close();
  expect(readdirSync(folder)).toEqual(["hashed"]);
  await cluster.kill(1);
  const nodes = new NodeStubs();
  onTestFinished(() => nodes.close());
  const client = new DemoClient({
    routes: await connected().routes(options),
    nodes,
    clientId: "c",
  });
  expect(await client.get(KEY)).toMatchObject({ value: Buffer.from("red"), failures: [] });
});

/** RFC 1035 section 4.1 and RFC 2782: localhost for our service, and no such name for others. */
function srvAnswer(query: Buffer, port: number): Buffer {
  const isOurs = query.includes("_cadastre");
  const head = [...query.subarray(0, 2), 0x81, isOurs ? 0x80 : 0x83, 0, 1, 0, +isOurs, 0, 0, 0, 0];
  const question = query.subarray(12, query.indexOf(0, 12) + 5);
  const data = [0, 0, 0, 0, port >> 8, port & 255, 9, ...Buffer.from("localhost"), 0];
  const record = [0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 60, 0, data.length, ...data];
  return Buffer.from([...head, ...question, ...(isOurs ? record : [])]);
}
