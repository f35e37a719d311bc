import { expect, test } from "vitest";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import { freshId } from "../../../kit/virtual/calls.ts";
import { ROOT, SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { byCode, LEASE_MS, VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

/** A session outlasts the node's leases. */
const SESSION_MS = 11_000;

async function nodeIds(placed: VirtualNodes): Promise<string[]> {
  const { nodes } = await placed.run(placed.client.directory.listNodes({}));
  return nodes.map(({ nodeId }) => nodeId);
}

test("a drain lasts across restarts until undrain, and the last node is not drained", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  const { ownership } = placed.client;
  await placed.run(ownership.drainNode({ nodeId: "a" }));
  await placed.until({ b: 12 }, 1_000);
  expect((await placed.error(ownership.drainNode({ nodeId: "b" }))).message).toMatch(
    /^draining b would leave keyspace kv without a node.*a is draining.*start a storage node/,
  );
  await placed.kill("a");
  await placed.join("a");
  await placed.pass(10_000);
  expect(placed.counts()).toEqual({ b: 12 });
  await placed.run(ownership.drainNode({ nodeId: "a", undrain: true }));
  await placed.until({ a: 6, b: 6 }, 1_000);
});

test("ranges that balancing takes from a node after its undrain do not return to it", async () => {
  const placed = await VirtualNodes.with(["a", "b", "c", "d"]);
  const { ownership } = placed.client;
  await placed.run(ownership.drainNode({ nodeId: "a" }));
  await placed.until({ b: 4, c: 4, d: 4 }, 1_000);
  await placed.run(ownership.drainNode({ nodeId: "a", undrain: true }));
  await placed.until({ a: 3, b: 3, c: 3, d: 3 });
  await placed.pass(1_000);
  placed.events.length = 0;
  await placed.join("e");
  await placed.pass(30_000);
  expect(placed.events.toSorted(byCode)).toEqual(["a-", "b-", "e+", "e+"]);
});

test("a node that leaves hands over at once, and gets ranges again after its restart", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  await placed.run(there(placed.nodes.get("a")).leave());
  await placed.until({ b: 12 }, 200);
  await placed.join("a");
  await placed.until({ a: 6, b: 6 });
});

test("removal waits for the session and the data, then frees the id and fences the old process", async () => {
  const placed = await VirtualNodes.with(["a", "b"], { data: "local" });
  const { ownership } = placed.client;
  const owners = (await placed.ranges()).map(({ descriptor }) => descriptor.owner);
  const owner = there(owners.find((one) => one?.nodeId === "a"));
  const remove = (acceptDataLoss: boolean): Promise<unknown> =>
    ownership.removeNode({ nodeId: "a", acceptDataLoss });
  expect((await placed.error(remove(true))).message).toMatch(/still has a session/);
  await placed.kill("a");
  await placed.pass(SESSION_MS);
  expect((await placed.error(remove(false))).message).toMatch(/only data.*--accept-data-loss/);
  await expect(placed.join("a", { dataDir: "empty" })).rejects.toThrow(/data/);
  await placed.run(remove(true));
  expect(await nodeIds(placed)).toEqual(["b"]);
  await placed.until({ b: 12 }, 1_000);
  await placed.error(ownership.openSession({ owner, group: SHARD }));
  await placed.join("a", { dataDir: "empty" });
  await placed.error(ownership.openSession({ owner, group: SHARD }));
  expect(await nodeIds(placed)).toEqual(["a", "b"]);
});

test("dead registrations expire only if configured, and never with local data", async () => {
  for (const expireAfterMs of [0, 5_000]) {
    const placed = await VirtualNodes.with(
      ["data"],
      { data: "local" },
      { nodes: { expireAfterMs } },
    );
    for (const id of ["dead", "live"]) await placed.join(id);
    for (const id of ["data", "dead"]) await placed.kill(id);
    await placed.pass(SESSION_MS + 8_000);
    expect(await nodeIds(placed)).toEqual(["data", ...(expireAfterMs ? [] : ["dead"]), "live"]);
  }
});

test("the registry is bounded", async () => {
  const { cluster } = await VirtualNodes.with([]);
  const { ownership } = cluster.at(await cluster.leader(ROOT));
  const labels = Object.fromEntries(
    Array.from({ length: 32 }, (_, at) => [`l${at}`, "x".repeat(256)]),
  );
  const register = (at: number): ReturnType<typeof ownership.register> => {
    const node = { nodeId: `n${at}`, dataUuid: "0".repeat(32), addresses: ["n:1"], zone: "" };
    return ownership.register(
      { ...node, requestId: freshId(), labels, capacity: 0, start: undefined },
      WAIT,
    );
  };
  const answers = [];
  for (let from = 0; from < 1_700; from += 100) {
    const batch = Array.from({ length: 100 }, (_, at) => register(from + at));
    answers.push(...(await cluster.result(Promise.all(batch))));
  }
  expect(answers.findIndex(({ ok }) => !ok)).toBeGreaterThan(1_500);
  expect(JSON.stringify(answers.at(-1))).toMatch(/registry.*remove/);
  expect((await cluster.result(register(0))).ok).toBe(true);
}, 60_000);

async function deleteKv(placed: VirtualNodes): Promise<void> {
  const request = { keyspace: "kv", force: true };
  while (!(await placed.run(placed.client.keyspaces.deleteKeyspace(request))).deleted);
}

test("deletion waits for the leases, and the name starts again above the old epochs", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const node = there(placed.nodes.get("a"));
  await placed.create({ partitions: 1 }, "other");
  await placed.until({ a: 13 });
  const oldEpoch = Math.max(...(await placed.ranges()).map(({ descriptor }) => descriptor.epoch));
  const inUse = await placed.error(placed.client.keyspaces.deleteKeyspace({ keyspace: "kv" }));
  expect(inUse.message).toMatch(/kv is in use: 12 of its ranges are owned by a; stop/);
  const startMs = placed.cluster.clock.nowMs();
  await deleteKv(placed);
  expect(placed.cluster.clock.nowMs() - startMs).toBeGreaterThan(LEASE_MS / 2);
  expect(node.ranges().map(({ keyspace }) => keyspace)).toEqual(["other"]);
  await placed.create({ partitions: 2, data: "local" });
  await placed.until({ a: 3 }, 2_000);
  for (const { epoch, epochFloor } of node.ranges().filter(({ keyspace }) => keyspace === "kv")) {
    expect(epochFloor).toBeGreaterThanOrEqual(oldEpoch);
    expect(epoch).toBeGreaterThan(epochFloor);
  }
  expect(placed.events.filter((event) => event === "a-")).toHaveLength(12);
});

test("a deletion goes on without its caller and its leaders, and ends watches", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const { client, cluster } = placed;
  const watching = (async () => {
    for await (const frame of client.watch({ keyspace: "kv", span: WHOLE_SPAN })) void frame;
  })().catch((error: unknown) => error);
  await placed.run(client.keyspaces.deleteKeyspace({ keyspace: "kv", force: true }));
  cluster.crash(await cluster.leader(ROOT));
  expect(await placed.run(watching)).toMatchObject({ reason: "NOT_FOUND" });
  await placed.pass(2_000);
  expect((await placed.run(client.keyspaces.listKeyspaces({}))).keyspaces).toEqual([]);
});

test("a deletion ends even if the root's leader stops hearing the shard", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const { client, cluster } = placed;
  const root = await cluster.leader(ROOT);
  const { access } = there(cluster.core(root).groups.shards.get(SHARD));
  if (access.isLeader) await placed.run(access.replica.transferLeadership());
  await placed.run(client.keyspaces.deleteKeyspace({ keyspace: "kv", force: true }));
  cluster.stall(root, SHARD);
  await cluster.until(() => cluster.core(root).groups.rootState.keyspaces.size === 0, 3 * LEASE_MS);
  expect(placed.counts()).toEqual({});
});

test("a route cache follows a name that is used again with another hash function", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const old = await placed.run(placed.client.routes({ keyspace: "kv" }));
  await deleteKv(placed);
  await placed.create({ hashFunction: "crc16-redis" });
  const fresh = await placed.run(placed.client.routes({ keyspace: "kv" }));
  await placed.pass(14_000);
  for (const key of ["apple", "pear", "kiwi", "plum"]) {
    expect(old.peek(key)?.descriptor.rangeId).toBe(there(fresh.peek(key)).descriptor.rangeId);
  }
});

test("a call that names the keyspace's id is never told NOT_FOUND while it is deleted", async () => {
  const placed = await VirtualNodes.with([], {}, { peerDelayMs: 3 });
  const { client, cluster } = placed;
  const { keyspaceId } = there((await placed.run(client.keyspaces.listKeyspaces({}))).keyspaces[0]);
  const calls = [];
  for (let ms = 0; ms < 300; ms++) {
    for (const id of cluster.ids) {
      calls.push(cluster.at(id).keyspaces.deleteKeyspace({ keyspace: "kv", keyspaceId }, WAIT));
    }
    await placed.pass(1);
  }
  const answers = await cluster.result(Promise.all(calls));
  expect(answers.map((one) => one.ok || one.error.reason)).not.toContain("NOT_FOUND");
  expect(answers.at(-1)).toMatchObject({ value: { deleted: true } });
});
