/** Reads through routers before whole servers, by real clients, which hold them to law 19. */

import { expect, test } from "vitest";
import type { Client } from "../../../src/library/client/client.ts";
import type { Attempt } from "../../../src/library/client/errors.ts";
import { takeSeat } from "../../../src/library/fence/index.ts";
import { CONFIRM_MS, CUT_OFF_MS, MOMENT_MS } from "../../../src/directory/router/relay.ts";
import { routerSurface } from "../../../src/directory/router/surface.ts";
import type { ReadOptions } from "../../../src/common/wire/api.ts";
import { MemoryEpochs } from "../../library/fence/support.ts";
import {
  addHashKeyspace,
  addKeyspace,
  clusterWith,
  grant,
  join,
  LINEARIZABLE,
  list,
  LOCAL,
  register,
} from "../../kit/virtual/calls.ts";
import { routerOver, VirtualClients } from "../../kit/virtual/clients.ts";
import { SHARD, VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { pass } from "../../kit/virtual/time.ts";

const BATCH = { keyspace: "demo", keys: ["z", "a", "h", "b"].map((key) => Buffer.from(key)) };
const MAX_STALENESS_MS = 3_000;

async function routerOf(cluster: VirtualCluster, client = new VirtualClients(cluster).client("r")) {
  const { clock } = cluster;
  /** Each frame of its watch is so long on its way. */
  const link = { delayMs: 0 };
  const watch = client.watch.bind(client);
  client.watch = async function* (...args) {
    for await (const frame of watch(...args)) {
      await pass(clock, link.delayMs);
      yield frame;
    }
  };
  const { shards, signal, ...router } = routerOver(client, clock);
  const surface = routerSurface({ shards, maxStalenessMs: MAX_STALENESS_MS, signal });
  const failing = () => surface.readiness().flatMap(({ name, problem }) => (problem ? [name] : []));
  expect(failing()).toEqual(["has-map", "staleness"]);
  void shards.run();
  await cluster.until(() => failing().length === 0);
  const connect = () => router.connect({ defaultDeadlineMs: 1_000 });
  const lookUp = (read: ReadOptions, by = connect()) =>
    cluster.result(by.directory.lookupBatch({ ...BATCH, read }));
  return { connect, failing, link, lookUp, lookups: shards.lookups };
}

async function routed() {
  const cluster = await clusterWith(["g", "m"]);
  const leader = await cluster.leader(SHARD);
  const owner = await join(cluster, leader, "n1");
  await grant(cluster, leader, [1], owner);
  const change = async () => (await grant(cluster, leader, [2], owner)).header.revision;
  const crashAll = () => cluster.ids.forEach((id) => cluster.crash(id));
  const pass = (ms: number) => cluster.clock.advance(ms);
  return { cluster, leader, change, crashAll, pass, ...(await routerOf(cluster)) };
}

test("LOCAL is answered from the copy as a server would, and LINEARIZABLE by a server", async () => {
  const { cluster, connect, leader, lookUp, lookups } = await routed();
  const direct = cluster.at(leader).directory.lookupBatch({ ...BATCH, read: LOCAL }, WAIT);
  const { routes, routeOfKey } = await cluster.answer(direct);
  expect(await lookUp(LOCAL)).toMatchObject({ routes, routeOfKey });
  const one = connect().directory.lookup({ keyspace: "demo", key: Buffer.from("g"), read: LOCAL });
  expect((await cluster.result(one)).route.addresses).toEqual(["n1:1"]);
  expect(lookups).toEqual({ cache: 5, directory: 0 });
  expect((await lookUp(LINEARIZABLE)).staleness?.confirmedMsAgo).toBeLessThan(MOMENT_MS);
  expect(lookups).toEqual({ cache: 5, directory: 4 });
});

test.each([
  [MOMENT_MS / 2, { cache: 4, directory: 0 }],
  [MOMENT_MS * 2, { cache: 0, directory: 4 }],
])("AT_LEAST a revision that takes %i ms to come is answered by %o", async (delayMs, counts) => {
  const { change, link, lookUp, lookups } = await routed();
  link.delayMs = delayMs;
  const { routes } = await lookUp({ kind: "atLeast", revision: await change() });
  expect(routes[2]?.addresses).toEqual(["n1:1"]);
  expect(lookups).toEqual(counts);
});

test("a bound is met by the copy while all is well, and by a server when the watch lags", async () => {
  const { change, link, lookUp, lookups, pass } = await routed();
  const bounded = { kind: "local", maxStalenessMs: 1.5 * CONFIRM_MS } as const;
  await pass(2 * CONFIRM_MS);
  await lookUp(bounded);
  expect(lookups.directory).toBe(0);
  link.delayMs = 5_000;
  const revision = await change();
  await pass(bounded.maxStalenessMs + 1);
  expect((await lookUp(bounded)).header.revision).toBeGreaterThanOrEqual(revision);
});

test("a router that hears a lagging router all the time still tells its true age", async () => {
  const { change, cluster, connect, link, pass } = await routed();
  const second = await routerOf(cluster, connect());
  link.delayMs = 5_000;
  const revision = await change();
  await pass(MAX_STALENESS_MS + 1);
  const { header, staleness } = await second.lookUp(LOCAL);
  expect(header.revision).toBeLessThan(revision);
  expect(staleness?.confirmedMsAgo).toBeGreaterThan(MAX_STALENESS_MS);
  expect(staleness?.revisions).toBe(revision - header.revision);
  expect(second.failing()).toEqual(["staleness"]);
  link.delayMs = 0;
  await cluster.until(() => second.failing().length === 0);
});

test("a router that goes on hearing old news ends its watches, and takes none", async () => {
  const { change, cluster, connect, leader, link, pass } = await routed();
  const interruptions: string[] = [];
  const onInterrupted = ({ message }: Attempt): void => void interruptions.push(message);
  let toldTo = 0;
  void (async () => {
    for await (const { header } of connect().watch({}, { onInterrupted })) toldTo = header.revision;
  })();
  await cluster.until(() => toldTo > 0);
  // Never silent, but each frame waits behind the one before.
  link.delayMs = CUT_OFF_MS - 500;
  const revision = await change();
  for (let second = 0; second < 20; second++) {
    await join(cluster, leader, `late-${second}`);
    await pass(1_000);
  }
  expect(interruptions[0]).toContain("cut off");
  expect(interruptions[1]).toContain("cannot reach");
  link.delayMs = 0;
  await cluster.until(() => toldTo >= revision);
});

test("who has read linearizably is answered LOCAL, though the directory died right then", async () => {
  const { change, connect, crashAll, link, lookUp, lookups } = await routed();
  const client = connect();
  link.delayMs = MOMENT_MS / 2;
  await change();
  const { header } = await lookUp(LINEARIZABLE, client);
  crashAll();
  expect((await lookUp(LOCAL, client)).header.revision).toBe(header.revision);
  expect(lookups).toEqual({ cache: 4, directory: 4 });
});

test("while the copy is behind what was handed on, LOCAL is passed on, if anybody answers", async () => {
  const { change, connect, crashAll, link, lookUp } = await routed();
  const client = connect();
  link.delayMs = 60_000;
  const revision = await change();
  await lookUp(LINEARIZABLE, client);
  expect((await lookUp(LOCAL, client)).header.revision).toBe(revision);
  crashAll();
  expect((await lookUp(LOCAL)).header.revision).toBeLessThan(revision);
});

test("with the directory down a cold client starts through two routers, and is told the age", async () => {
  const { cluster, connect, crashAll, pass } = await routed();
  const second = await routerOf(cluster, connect());
  crashAll();
  for (const [downMs, waitMsMax] of [
    [0, MOMENT_MS + 5],
    [10_000, 5],
  ] as const) {
    await pass(downMs);
    const [client, startMs] = [second.connect(), cluster.clock.nowMs()];
    const listed = await cluster.result(client.keyspaces.listKeyspaces({}));
    const found = await second.lookUp(LOCAL, client);
    expect(cluster.clock.nowMs() - startMs).toBeLessThanOrEqual(waitMsMax);
    expect(listed.keyspaces).toMatchObject([{ name: "demo", leaseDurationMs: 6_000 }]);
    expect(found.routes[1]?.addresses).toEqual(["n1:1"]);
    for (const { staleness } of [listed, found])
      expect(staleness?.confirmedMsAgo).toBeGreaterThan(downMs);
  }
  for (const read of [LINEARIZABLE, { ...LOCAL, maxStalenessMs: 5_000 }]) {
    await expect(second.lookUp(read)).rejects.toMatchObject({ reason: "TRANSIENT" });
  }
});

test("who has listed the nodes still gets the keyspaces when the directory has died", async () => {
  const { cluster, connect, crashAll, leader } = await routed();
  const client = connect();
  await join(cluster, leader, "n2");
  await cluster.result(client.directory.listNodes({}));
  crashAll();
  expect((await cluster.result(client.keyspaces.listKeyspaces({}))).keyspaces).toHaveLength(1);
});

test("a router of an empty cluster is ready, and knows new keyspaces before its watch does", async () => {
  const cluster = new VirtualCluster();
  const { connect, link, lookUp } = await routerOf(cluster);
  await expect(lookUp(LOCAL)).rejects.toMatchObject({ reason: "NOT_FOUND" });
  link.delayMs = 5_000;
  for (const name of ["late", "demo"]) await addKeyspace(cluster, name);
  const page = (pageToken: string) =>
    cluster.result(connect().keyspaces.listKeyspaces({ pageSize: 1, pageToken }));
  const named = await cluster.result(connect().keyspaces.listKeyspaces({ names: ["late"] }));
  expect(named.keyspaces).toMatchObject([{ name: "late" }]);
  const first = await page("");
  expect(first).toMatchObject({ keyspaces: [{ name: "demo" }], staleness: undefined });
  expect(await page(first.nextPageToken)).toMatchObject({
    keyspaces: [{ name: "late" }],
    nextPageToken: "",
  });
  expect((await lookUp(LOCAL)).routes).toHaveLength(1);
});

test("a list goes on at the revision of its first page: from the copy, if that reaches back", async () => {
  const { change, cluster, connect, crashAll, leader, pass } = await routed();
  const { ranges } = await list(cluster, leader);
  const { header, nextPageToken: pageToken } = await list(cluster, leader, { pageSize: 1 });
  await change();
  await pass(2 * CONFIRM_MS);
  const rest = (client: Client) =>
    cluster.result(client.directory.listRanges({ keyspace: "demo", pageToken, read: LOCAL }));
  const expected = {
    header: { revision: header.revision },
    ranges: ranges.slice(1),
    staleness: { confirmedMsAgo: undefined },
  };
  expect(await rest((await routerOf(cluster)).connect())).toMatchObject(expected);
  crashAll();
  expect(await rest(connect())).toMatchObject(expected);
});

test("a seat's new addresses reach look-ups, watches and the root, and change no descriptor", async () => {
  const { cluster, connect, leader, lookUp } = await routed();
  const { clock } = cluster;
  const client = new VirtualClients(cluster).client("n2");
  const ports = { client, clock, timers: clock, epochs: new MemoryEpochs(), freshNonce: () => 1 };
  const seat = await cluster.result(
    takeSeat({
      keyspaces: "all",
      ...ports,
      nodeId: "n2",
      dataUuid: "0".repeat(32),
      addresses: ["n2:1"],
    }),
  );
  await clock.advance(MOMENT_MS);
  await grant(cluster, leader, [0], { nodeId: "n2" });
  await cluster.until(() => seat.isHeld("demo", Buffer.from("a")));
  const frames = connect().watch({ withAddresses: true })[Symbol.asyncIterator]();
  await cluster.result(frames.next());
  const [before] = (await lookUp(LOCAL)).routes;
  for (const addresses of [["n2:2"], ["n2:3", "n2:4"]]) {
    await cluster.result(seat.setAddresses(addresses));
    expect((await cluster.result(frames.next())).value).toMatchObject({
      kind: "progress",
      addresses: [{ addresses }],
    });
    for (const read of [LOCAL, LINEARIZABLE]) {
      expect((await lookUp(read)).routes[0]).toEqual({ ...before, addresses });
    }
    const { nodes } = await cluster.result(client.directory.listNodes({}));
    expect(nodes[1]).toMatchObject({ incarnation: seat.incarnation, addresses });
  }
  await register(cluster, leader, "n2");
  await expect(cluster.result(seat.setAddresses(["n2:5"]))).rejects.toMatchObject({
    reason: "STALE_INCARNATION",
  });
});

test.each([LOCAL, LINEARIZABLE])("a router hashes keys as a server does: %o", async (read) => {
  const cluster = await clusterWith();
  await addHashKeyspace(cluster, "ring", "xxh64");
  const { connect, lookups } = await routerOf(cluster);
  const { directory } = connect();
  const asked = { keyspace: "ring", key: Buffer.from("abc"), read };
  const position = Uint8Array.from(Buffer.from("c4bc2cf5ad770999", "hex"));
  const { route } = await cluster.result(
    directory.lookup({ ...asked, key: position, isPosition: true }),
  );
  const one = directory.lookup({ ...asked, hashKey: true });
  expect(await cluster.result(one)).toMatchObject({ route, position });
  const { key, ...shared } = asked;
  const many = directory.lookupBatch({ ...shared, keys: [key], hashKeys: true });
  expect(await cluster.result(many)).toMatchObject({ routes: [route], positions: [position] });
  expect(lookups[read === LOCAL ? "cache" : "directory"]).toBe(3);
  const unhashed = directory.lookup(asked).catch((error: unknown) => error);
  expect(await cluster.result(unhashed)).toMatchObject({ reason: "INVALID" });
});
