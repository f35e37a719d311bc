// Nodes that start on another store than their own: an empty one, or another node's (law 46).
import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { startCommand } from "../../../kit/virtual/cli.ts";
import { MoverWorld } from "../world.ts";

const SOON = { deadlineMs: 15_000 };

/** Node a owns "apple", and node b owns "plum". */
async function twoOwners(ids = "ab"): Promise<MoverWorld> {
  const world = await MoverWorld.start(ids, { splitAt: ["m"] });
  await world.move("b", "plum");
  await world.append("apple", "red");
  await world.append("plum", "blue");
  await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" });
  return world;
}

/** Restarts the nodes together, and returns their warnings. */
async function restartOn(world: MoverWorld, stores: Record<string, MemoryStore>): Promise<string> {
  const warnings: string[] = [];
  for (const id of Object.keys(stores)) await world.kill(id);
  for (const [id, store] of Object.entries(stores)) {
    world.stores.set(id, store);
    (await world.start(id)).on("warning", ({ message }) => warnings.push(`${id}: ${message}`));
  }
  await world.pass(5_000);
  return warnings.join("\n");
}

function cli({ clock, cluster }: MoverWorld, line: string) {
  return startCommand(line.split(" "), {
    clock,
    connect: () => ({ client: cluster.connect().client, close() {} }),
  });
}

async function storeProblems(world: MoverWorld): Promise<string[]> {
  const { problems } = await world.cadastre.client.directory.getVerdict({});
  return problems.flatMap(({ kind, subject }) =>
    kind.startsWith("store") ? `${kind} ${subject}` : [],
  );
}

async function owners(world: MoverWorld, keyspace: string): Promise<string> {
  const { ranges } = await world.cadastre.client.directory.listRanges({ keyspace });
  return ranges.map(({ descriptor }) => descriptor.owner?.nodeId ?? "-").join("");
}

test("swapped stores are neither served nor touched, and are whole when they are back", async () => {
  const world = await twoOwners();
  const [a, b] = [world.store("a"), world.store("b")];
  await world.pass(15_000);
  const changes = [a, b].flatMap((one) => [vi.spyOn(one, "apply"), vi.spyOn(one, "drop")]);
  expect(await restartOn(world, { a: b, b: a })).toMatch(/^a: .*belongs to .* node b/m);
  await expect(world.read("apple", SOON)).rejects.toThrow();
  await expect(world.append("plum", "?", SOON)).rejects.toThrow();
  expect(await storeProblems(world)).toEqual(["storeFails a", "storeFails b"]);
  expect((await cli(world, "node re-onboard a --yes")).stderr).toMatch(/belongs to .* node b/);
  const items = [{ ...expectedOf(await world.rangeOf()), nodeId: "a", incarnation: undefined }];
  const grant = world.cadastre.client.ownership.grant({
    group: 1,
    items,
    onlyUnowned: true,
    reOnboard: true,
  });
  await expect(grant).rejects.toMatchObject({ reason: "UNTRUSTED" });
  for (const change of changes) expect(change).not.toHaveBeenCalled();
  expect(await restartOn(world, { a, b })).not.toMatch(/store/);
  expect([await world.append("apple", "!"), await world.append("plum", "!")]).toEqual([
    "red!",
    "blue!",
  ]);
  expect(await storeProblems(world)).toEqual([]);
});

test("replicas on swapped stores get no writes, and catch up on their own stores", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3, minInSync: 1 });
  await world.append("apple", "red");
  const [a, b] = [world.store("a"), world.store("b")];
  await restartOn(world, { a: b, b: a });
  expect(await world.append("apple", "!", { deadlineMs: 60_000 })).toBe("red!");
  await world.pass(30_000);
  expect([await world.members(), world.contents("a")]).toEqual(["c", { apple: "red" }]);
  await restartOn(world, { a, b });
  await world.inSync(3);
  expect([world.contents("a"), world.contents("b")]).toEqual([
    { apple: "red!" },
    { apple: "red!" },
  ]);
});

test("a drain passes a node without its volume by, so mounting it loses nothing", async () => {
  const world = await twoOwners("abc");
  const volume = world.store("a");
  await restartOn(world, { a: new MemoryStore() });
  await world.cadastre.client.ownership.drainNode({ nodeId: "b" });
  await world.until(async () => (await owners(world, "kv")) === "-c");
  const { moves } = await world.cadastre.client.moves.listMoves({});
  expect(moves.filter(({ toNodeId }) => toNodeId === "a")).toEqual([]);
  await restartOn(world, { a: volume });
  expect(await storeProblems(world)).toEqual([]);
  expect([await world.append("apple", "!"), await world.append("plum", "!")]).toEqual([
    "red!",
    "blue!",
  ]);
});

test("an operator's move waits for the acceptance too, and both states outlast a restart", async () => {
  const world = await MoverWorld.start("ab");
  await world.append("apple", "red");
  const [old, blank] = [world.store("b"), new MemoryStore()];
  for (const b of [blank, blank]) expect(await restartOn(world, { b })).toMatch(/no sole copy/);
  const { reason } = await world.reached(await world.startMove("b"), "aborted");
  expect([reason, world.contents("b")]).toEqual([expect.stringMatching(/re-onboard b/), {}]);
  expect((await cli(world, "node re-onboard b")).stderr).toMatch(/Mount its volume.*--yes/);
  await world.pass(3_000);
  expect(await storeProblems(world)).toEqual(["storeReplaced b"]);
  expect((await cli(world, "node re-onboard b --yes")).stdout).toMatch(/new store is accepted/);
  expect(await restartOn(world, { b: blank }).then(() => storeProblems(world))).toEqual([]);
  await world.move("b");
  expect(await restartOn(world, { b: blank })).toBe("");
  await restartOn(world, { b: old });
  expect(await storeProblems(world)).toEqual(["storeReplaced b"]);
});

test("an acceptance does not pass to the next store", async () => {
  const world = await MoverWorld.start("ab");
  await restartOn(world, { b: new MemoryStore() });
  await world.cadastre.client.moves.acceptStore({ nodeId: "b" });
  await restartOn(world, { b: new MemoryStore() });
  expect(await storeProblems(world)).toEqual(["storeReplaced b"]);
});

test("an empty store is refilled from replicas, but does not become their last copy", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  const { directory, keyspaces, moves } = world.cadastre.client;
  await world.append("apple", "red");
  await restartOn(world, { b: new MemoryStore() });
  await world.until(() => world.contents("b")["apple"] === "red");
  await world.inSync(2);
  await world.move("b");
  expect((await directory.getVerdict({})).problems.map((one) => one.severity)).toEqual(["notice"]);
  await keyspaces.updateKeyspace({ keyspace: "kv", replicas: 1 });
  await world.pass(60_000);
  expect(await world.members()).toBe("ab");
  await moves.acceptStore({ nodeId: "b" });
  await world.until(async () => !(await world.members()).includes("a"));
});

test.each([
  [{}, "--"],
  [{ replicas: 3, minInSync: 1 }, "--"],
  [{ replicas: 3 }, "aa"],
  [{ data: "shared" }, "aa"],
] as const)("new ranges with %j have the owners %s until the acceptance", async (terms, first) => {
  const world = await MoverWorld.start("a");
  await world.kill("a");
  world.stores.set("a", new MemoryStore());
  (await world.start("a", { keyspaces: "all" })).on("warning", () => {});
  await world.pass(2_000);
  await world.cadastre.ensureKeyspace("new", { partitions: 2, data: "local", ...terms });
  await world.pass(10_000);
  expect(await owners(world, "new")).toBe(first);
  await world.cadastre.client.moves.acceptStore({ nodeId: "a" });
  await world.until(async () => (await owners(world, "new")) === "aa");
});

test("a node gives up a new range that an operator grants to its unaccepted store", async () => {
  const world = new MoverWorld();
  await world.keyspace({ kind: "range", data: "local" });
  await world.start("a");
  await restartOn(world, { a: new MemoryStore() });
  await world.ask(world.node("a"));
  await expect(world.append("apple", "?", SOON)).rejects.toThrow();
  await cli(world, "node re-onboard a --yes");
  expect(await world.append("apple", "red")).toBe("red");
});

test("a new data directory takes over the store of a lost one", async () => {
  const world = await twoOwners();
  await world.kill("a");
  await world.startFrom("c", world.store("a"));
  await world.until(async () => (await owners(world, "kv")) === "-b");
  await cli(world, `node re-onboard c --range ${(await world.rangeOf()).rangeId} --yes`);
  expect(await world.read("apple")).toEqual({ nodeId: "c", value: "red" });
  expect(await restartOn(world, { c: world.store("c") })).toBe("");
});

test("an image from before the store had an id is not taken for the present store", async () => {
  const world = await twoOwners();
  const image = world.imageOf("a");
  await image.apply([
    { namespace: "#serial", entries: [{ key: utf8ToBytes("id"), value: undefined }] },
  ]);
  await restartOn(world, { a: world.store("a") });
  await world.append("apple", "!");
  await restartOn(world, { a: image });
  await expect(world.read("apple", SOON)).rejects.toThrow();
});

test("a manual keyspace waits for the operator when the volume is back", async () => {
  const world = await MoverWorld.start("a");
  await world.append("apple", "red");
  for (const a of [new MemoryStore(), world.store("a")]) await restartOn(world, { a });
  expect((await cli(world, "node re-onboard a --yes")).stdout).toMatch(/with 1 range\.$/m);
  expect(await world.append("apple", "!")).toBe("red!");
});

test("a volume that lacks later writes is not served when it is back", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, placement: "auto" });
  await world.append("apple", "red");
  const volume = world.store("a");
  await restartOn(world, { a: new MemoryStore() });
  await world.until(() => world.contents("a")["apple"] === "red");
  await world.inSync(2);
  await world.kill("b");
  await world.append("apple", "!", { deadlineMs: 60_000 });
  await restartOn(world, { a: volume });
  await expect(world.read("apple", { deadlineMs: 60_000 })).rejects.toThrow();
});

function hideStores({ cadastre: { client } }: MoverWorld): void {
  const checkIn = client.moves.checkIn.bind(client.moves);
  vi.spyOn(client.moves, "checkIn").mockImplementation((request, call) =>
    checkIn({ ...request, unacceptedStoreId: undefined }, call),
  );
}

test("a planner that passes a new range between two empty stores accepts neither", async () => {
  const world = new MoverWorld();
  await world.keyspace({ kind: "range", data: "local" });
  hideStores(world);
  for (const id of "ab") await world.start(id);
  await restartOn(world, { a: new MemoryStore(), b: new MemoryStore() });
  await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" });
  await expect(world.append("apple", "?", SOON)).rejects.toThrow();
});

// Node c owns the range throughout, so the replicas on a and b stay at its one epoch.
test.each(["the volumes", "the empty stores again"])(
  "when only replicas are left and start on %s, which lack a write, they serve nothing",
  async (last) => {
    const world = await MoverWorld.start("abc", { replicas: 3, minInSync: 2 });
    await world.move("c");
    const volumes = { a: world.store("a"), b: world.store("b") };
    const blanks = { a: new MemoryStore(), b: new MemoryStore() };
    const turns = last === "the volumes" ? [blanks] : [blanks, volumes];
    let value = await world.append("apple", "red");
    for (const [id, store] of turns.flatMap((stores) => Object.entries(stores))) {
      await restartOn(world, { [id]: store });
      value = await world.append("apple", "!", SOON);
      await world.until(() => world.contents(id)["apple"] === value);
      await world.inSync(3);
    }
    await world.kill("c");
    await restartOn(world, last === "the volumes" ? volumes : blanks);
    await expect(world.read("apple", { deadlineMs: 60_000 })).rejects.toThrow();
    await world.start("c");
    expect((await world.read("apple", { deadlineMs: 60_000 })).value).toBe(value);
    await world.until(() => world.contents("a")["apple"] === value);
    expect(await world.findings()).toEqual([]);
  },
);

test("a store that hangs while its acceptance is recorded is still reported", async () => {
  const [world, b] = [await MoverWorld.start("ab"), new MemoryStore()];
  await restartOn(world, { b });
  vi.spyOn(b, "apply").mockImplementation(() => world.pass(30_000));
  await world.cadastre.client.moves.acceptStore({ nodeId: "b" });
  await world.pass(20_000);
  expect(await storeProblems(world)).toEqual(["storeFails b"]);
});
