// Each entry point warns once of an unknown option and still runs. The layers below it stay quiet.
import { expect, test } from "vitest";
import { connect as connectClient } from "../../../src/library/client/grpc/index.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import { RequestQueue } from "../../../src/library/fence/index.ts";
import {
  type Cadastre,
  connect,
  type Logger,
  ok,
  type Routes,
  type StorageNode,
} from "../../../src/index.ts";
import { spansOf } from "../../../src/common/keys/index.ts";
import { createTestCluster, MemoryStore, VirtualClock } from "../../../src/testing/index.ts";
import { World } from "../../kit/virtual/world.ts";
import { processWarnings } from "../../kit/warnings.ts";

type Parts = {
  cadastre: Cadastre;
  client: Cadastre["client"];
  node: StorageNode;
  routes: Routes;
  logger: Logger;
};

const ODD: object = { odd: 1 };
const WARNED = [expect.stringContaining('ignores the unknown option "odd"')];
const KV = { keyspace: "kv" };
const SHARDING = { ...KV, key: "/:key", ...ODD };
const NODE = { id: "b", address: "b:80", keyspaces: ["kv"] };

const CALLS: Record<string, (parts: Parts) => unknown> = {
  connect: ({ logger }) => connect("127.0.0.1:1", { logger, ...ODD }).close(),
  tls: ({ logger }) =>
    expect(() => connect("127.0.0.1:1", { logger, tls: { ca: "no-such.pem", ...ODD } })).toThrow(
      "no-such.pem",
    ),
  ensureKeyspace: ({ cadastre }) => cadastre.ensureKeyspace("kv", { wait: true, ...ODD }),
  join: ({ cadastre }) => cadastre.join({ ...NODE, maxInFlight: 9, ...ODD }),
  deduplication: ({ cadastre }) => cadastre.join({ ...NODE, deduplication: ODD }),
  work: ({ cadastre }) => cadastre.work("kv", async () => {}, { id: "w", ...ODD }),
  routes: ({ cadastre }) => cadastre.routes("kv", { maxResponseBytes: 9, ...ODD }),
  lookupRate: ({ cadastre }) =>
    cadastre.routes("kv", { lookupRate: { perSecond: 1, burst: 1, ...ODD } }),
  gateway: ({ cadastre }) => cadastre.gateway(SHARDING),
  http: ({ node }) => node.http(() => ({}), ODD),
  fastify: ({ node }) => node.fastify(() => ({}), ODD),
  grpc: ({ node }) => node.grpc(() => ({}), ODD),
  middleware: ({ node }) => node.middleware({ ...SHARDING, memory: "keep" }),
  fastifyPlugin: ({ node }) => node.fastifyPlugin({ ...SHARDING, memory: "keep" }),
  proxy: ({ node }) => node.proxy({ memory: "keep", ...SHARDING, upstream: "127.0.0.1:1" }),
  run: ({ node, routes }) => routes.withOwner("k", (to) => node.run(to.claim, () => 1, ODD)),
  runAll: ({ node, routes }) =>
    routes.withOwner("k", (to) => node.runAll([to.claim], () => 1, ODD)),
  leave: ({ node }) => node.leave(ODD),
  "seat.release": ({ node }) => node.seat.release("all", ODD),
  "seat.leave": ({ node }) => node.seat.leave(ODD),
  "seat.close": ({ node }) => node.seat.close({ release: true, ...ODD }),
  "fetch and request": ({ routes }) =>
    Promise.all([routes.fetch("k", ODD), routes.request("k", ODD)]),
  withOwner: ({ routes }) => routes.withOwner("k", async () => ok(1), ODD),
  "a request": ({ client }) => client.directory.listNodes(ODD),
  "a call's limits": ({ client }) => client.directory.listNodes({}, ODD),
  read: ({ client }) => client.directory.listRanges({ ...KV, read: { kind: "local", ...ODD } }),
  span: ({ client }) =>
    client.directory.listRanges({ ...KV, span: { startKey: Buffer.of(), ...ODD } as never }),
  getStatus: ({ client }) => client.cluster.getStatus({}, ODD),
  "a watch's request": ({ client }) => client.watch(ODD),
  watch: ({ client }) => client.watch({}, ODD),
  watchShardMap: ({ client }) => client.watchShardMap(ODD),
  scan: ({ client }) => client.scan({ ...KV, ...ODD }),
  "client.routes": ({ client }) => client.routes({ ...KV, ...ODD }),
  "a route cache": async ({ client }) =>
    (await client.routes(KV)).withOwner("k", async () => ok(1), ODD),
};

test.each(Object.entries(CALLS))("%s warns the logger", async (_name, call) => {
  const [world, warnings, logged] = [new World(), processWarnings(), [] as unknown[]];
  const note = (fields: object, message: string): unknown =>
    message === "option ignored" && logged.push(Reflect.get(fields, "problem"));
  const logger = { debug: () => {}, info: () => {}, warn: note, error: () => {} };
  const cadastre = world.cluster.connect({ logger });
  await world.keyspace();
  const node = await cadastre.join({ ...NODE, id: "a", address: "a:80" });
  node.http(() => ({}));
  await world.grant(node);
  await call({
    cadastre,
    client: cadastre.client,
    node,
    routes: await cadastre.routes("kv"),
    logger,
  });
  expect({ logged, warnings }).toEqual({ logged: WARNED, warnings: [] });
});

const clock = new VirtualClock();

test.each<[string, () => unknown]>([
  ["connect", () => connect("127.0.0.1:1", ODD).close()],
  [
    "the client's connect",
    () => connectClient(["127.0.0.1:1"], { gathersLookups: true, ...ODD }).close(),
  ],
  ["grpcChannel", () => grpcChannel("127.0.0.1:1", ODD).close()],
  ["RequestQueue", () => new RequestQueue({ clock, timers: clock, ...ODD })],
  ["spansOf", () => spansOf({ tenant: "t", bucketCount: 1 }, ODD)],
  ["createTestCluster", () => createTestCluster({ clock, ...ODD }).close()],
  ["MemoryStore", () => new MemoryStore(ODD)],
])("%s warns the process, without a logger", async (_name, call) => {
  const warnings = processWarnings();
  await call();
  expect(warnings).toEqual(WARNED);
});

test("an option that is said to be ignored has no effect", async () => {
  const [world, warnings] = [new World(), processWarnings()];
  await world.keyspace({ partitions: 1, placement: "auto" });
  const used: string[] = [];
  const trap = (name: string): object => ({ [name]: () => used.push(name) });
  const mover = { mover: new MemoryStore(), maxRequestsPerSecond: -1 } as object;
  const worker = await world.cadastre.work("kv", async () => {}, { id: "w", ...mover });
  await world.until(() => worker.ranges().length === 1);
  await worker.leave();
  const node = await world.join("a", { registerDeadlineMs: -1, ...trap("onGone") } as object);
  await world.until(() => node.ranges().length === 1);
  const routes = await world.cadastre.routes("kv");
  await routes.withOwner("k", (to) => node.run(to.claim, () => 1, trap("isSecret")));
  expect(used).toEqual([]);
  expect(warnings).toHaveLength(5);
});
