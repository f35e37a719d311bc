// Joining, the events of a storage node, and stopping.
import { expect, test } from "vitest";
import { bytesToUtf8, EMPTY_BYTES } from "../../../../src/common/base/bytes.ts";
import {
  connect,
  type JoinOptions,
  type OwnedRange,
  type StorageNode,
} from "../../../../src/index.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { LEASE_MS, World } from "../../../kit/virtual/world.ts";

function spanText({ span }: OwnedRange): string {
  return `${bytesToUtf8(span.startKey)}..${bytesToUtf8(span.endKey ?? EMPTY_BYTES)}`;
}

function record(node: StorageNode): string[] {
  const events: string[] = [];
  node
    .on("acquired", (range) => events.push(`acquired ${spanText(range)}`))
    .on("lost", (range) => events.push(`lost ${spanText(range)}`))
    .on("reshaped", ({ after }) => events.push(`reshaped ${after.map(spanText).join(" ")}`))
    .on("stopped", (error) => events.push(`stopped ${error?.message ?? "cleanly"}`));
  return events;
}

/** A node that has its range, and has been told so. Its events are recorded from then on. */
async function serving() {
  const { world, node } = await World.withNode();
  const events = record(node);
  await world.until(() => node.ranges().length === 1);
  expect(events.splice(0)).toEqual(["acquired .."]);
  return { world, node, events };
}

test("a node hears once of each range that it gains and loses, also when it leaves", async () => {
  const world = new World();
  await world.keyspace({ splitAt: ["m"] });
  const [node, other] = [await world.join("a"), await world.join("b")];
  const events = record(node);
  await world.grant(node);
  await world.grant(other);
  await world.grant(node);
  await Promise.all([node.leave(), node.leave()]);
  const round = ["acquired ..m", "acquired m..", "lost ..m", "lost m.."];
  expect(events).toEqual([...round, ...round, "stopped cleanly"]);
  expect((await world.ranges()).map(({ owner }) => owner)).toEqual([undefined, undefined]);
});

test("a lease that lapses in a pause is lost, and acquired again when it is renewed", async () => {
  const { world, events } = await serving();
  world.clock.freeze(LEASE_MS);
  await world.until(() => events.length === 2);
  expect(events).toEqual(["lost ..", "acquired .."]);
});

test("a split and a merge lose nothing, and the new ranges are served", async () => {
  const { world, node, events } = await serving();
  await world.askSplit("m");
  await world.until(() => node.ranges().length === 2);
  expect(await node.run(await world.claim({ key: "x" }), () => 1)).toMatchObject({ ok: true });
  await world.merge();
  await world.until(() => node.ranges().length === 1);
  expect(events).toEqual(["reshaped ..m m..", "reshaped .."]);
});

test("requests wait for the acquired listeners, and these for the lost ones before", async () => {
  const { world, node, events } = await serving();
  const [dropping, loading] = [latch(), latch()];
  node.on("lost", (): unknown => dropping.opened).on("acquired", (): unknown => loading.opened);
  await world.grant(await world.join("b"));
  await world.ask(node);
  const reason = async (): Promise<unknown> => {
    await world.pass(500);
    const result = await node.run(await world.claim(), () => {});
    return result.ok || result.error.reason;
  };
  expect([await reason(), events]).toEqual(["TRANSIENT", ["lost .."]]);
  dropping.open();
  expect([await reason(), events]).toEqual(["TRANSIENT", ["lost ..", "acquired .."]]);
  loading.open();
  expect(await reason()).toBe(true);
});

test("an acquired listener that is added late loads the ranges that the node has", async () => {
  const { world, node } = await World.withNode();
  const [loading, loaded] = [latch(), [] as string[]];
  node.on("acquired", ({ rangeId }): unknown => loading.opened.then(() => loaded.push(rangeId)));
  const served = node.run(await world.claim(), () => loaded.length);
  await world.pass(100);
  loading.open();
  expect(await served).toEqual({ ok: true, value: 1 });
  node.on("acquired", () => {});
  await world.pass(100);
  expect(loaded).toHaveLength(1);
});

test("an acquired listener that fails is called again, and the range waits for it", async () => {
  const world = new World();
  await world.keyspace();
  const [node, warnings] = [await world.join("a"), [] as string[]];
  node.on("warning", ({ message }) => warnings.push(message));
  node.on("acquired", () => {
    if (warnings.length < 2) throw new Error("disk is busy");
  });
  await world.grant(node);
  expect(warnings).toEqual(["disk is busy", "disk is busy"]);
});

test("a node that asks for all keyspaces serves one that is created later", async () => {
  const world = new World();
  const node = await world.join("a", { keyspaces: "all", dataDir: "a" });
  node.http(({ key }) => ({ body: key }));
  await world.keyspace({ partitions: 4 });
  await world.grant(node);
  expect(await (await (await world.cadastre.routes("kv")).fetch("apple")).text()).toBe("apple");
});

test("local data come back to a restart on the same directory, and to no other", async () => {
  const keyspace = { kind: "range", data: "local" } as const;
  const { world, node } = await World.withNode({ dataDir: "disk" }, keyspace);
  await expect(world.join("b", { dataDir: "disk" })).rejects.toMatchObject({ code: "locked" });
  await node.abandon();
  const empty = world.join("a", { dataDir: "empty" });
  await expect(empty).rejects.toMatchObject({ reason: "NODE_ID_TAKEN" });
  const again = await world.join("a", { dataDir: "disk" });
  await world.until(() => again.ranges().length === 1);
  // The failed join has given its directory back.
  expect((await world.join("c", { dataDir: "empty" })).id).toBe("c");
});

test("a node whose high-water marks cannot be stored stops, and says why", async () => {
  const world = new World();
  await world.keyspace();
  const none = (): never => 0 as never;
  const remember = (): Promise<void> => Promise.reject(new Error("disk full"));
  const node = await world.join("a", { epochs: { remember, highWater: none, lowWater: none } });
  const events = record(node);
  await world.ask(node);
  await world.until(() => events.length > 0);
  expect(events).toEqual([expect.stringMatching(/^stopped storage node a stopped: .*disk full/)]);
});

test("closing a connection lets its nodes leave, and ends its use", async () => {
  const world = new World();
  await world.keyspace();
  const own = world.cluster.connect();
  await world.grant(await own.join({ id: "a", address: "a:80", keyspaces: ["kv"] }));
  await own.close();
  expect(await world.ranges()).toMatchObject([{ owner: undefined }]);
  await expect(own.routes("kv")).rejects.toThrow("call connect() again");
});

test.each<[Partial<JoinOptions>, string]>([
  [{ id: "a/b" }, 'id is "a/b"; use 1 to 64'],
  [{ address: "8001" }, "give host:port"],
  [{ keyspaces: "kv" as unknown as string[] }, "list those that this node serves"],
  [{ keyspaces: ["vk"] }, "there is no keyspace vk"],
  [{}, "keyspace kv has local data; give dataDir"],
  [{ keyspaces: "all" }, "this node may serve local data; give dataDir"],
  [{ deduplication: { maxBytes: 0 } }, "maxBytes is 0"],
])("joining with %o is rejected before anything is registered", async (options, message) => {
  const world = new World();
  await world.keyspace({ kind: "range", data: "local" });
  await expect(world.join("a", options)).rejects.toThrow(message);
  expect((await world.cadastre.client.directory.listNodes({})).nodes).toEqual([]);
});

test.each([[""], [[]], ["http://127.0.0.1:1"], ["127.0.0.1:1,other"]])(
  "connect rejects the endpoints %j",
  (endpoints) => {
    expect(() => connect(endpoints)).toThrow("give host:port");
  },
);

test("the client and the seat underneath take strings as keys too", async () => {
  const { world, node } = await World.withNode({}, { splitAt: ["m"] });
  const { directory } = world.cadastre.client;
  const [left, right] = await world.ranges();
  if (left === undefined || right === undefined) throw new Error("there are two ranges");
  const { route } = await directory.lookup({ keyspace: "kv", key: "pear" });
  const { routes } = await directory.lookupBatch({ keyspace: "kv", keys: ["apple", "pear"] });
  expect([route, ...routes].map(({ descriptor }) => descriptor)).toEqual([right, left, right]);
  const request = { keyspace: "kv", key: "pear", epoch: right.epoch };
  const admitted = { descriptor: { rangeId: right.rangeId } };
  expect(node.seat.guard(request)).toMatchObject({ value: admitted });
  expect(node.seat.guardAll([request])).toMatchObject({ value: { parts: [admitted] } });
  await node.seat.release([left.rangeId]);
  expect(["apple", "pear"].map((key) => node.seat.isHeld("kv", key))).toEqual([false, true]);
});
