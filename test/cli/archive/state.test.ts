// Exports and imports of keyspaces with state, and the mark of an unfinished import.
import { expect, test, vi } from "vitest";
import { writeEntries } from "../../../src/cli/archive/blocks.ts";
import { importData } from "../../../src/cli/archive/import.ts";
import { partFile, writeManifest } from "../../../src/cli/archive/manifest.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { WriteFence } from "../../../src/library/node/moving/write-fence.ts";
import { keepState } from "../../directory/server/state/keepers.ts";
import { there } from "../../kit/there.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { MoverWorld, textOf } from "../../library/replication/world.ts";
import {
  beforeEachRequest,
  brief,
  contextOf,
  exportFrom,
  importInto,
  MemoryFolder,
} from "./support.ts";

/** The rows of key "k" at one position, which take several batches and pages. */
const ROWS = Array.from({ length: 40 }, (_, at) => `position\0\u0001kr${100 + at}`);
const rowsOf = (mark: string) =>
  ROWS.map((key) => ({ key: utf8ToBytes(key), value: utf8ToBytes(mark.repeat(100_000)) }));

async function start(state = true, partitions = 1) {
  const world = new MoverWorld();
  world.cluster.transfers.intercept = (delivery) => world.fault(delivery) ?? delivery.deliver();
  const { directory, keyspaces } = keepState(world.cadastre.client);
  await world.keyspace({ state, data: "local", partitions, replicas: 1 });
  await world.grant(await world.start("a"));
  return {
    world,
    isMarked: async () => (await keyspaces.listKeyspaces({})).keyspaces[0]?.isImporting === true,
    mark: (isImporting: boolean) => keyspaces.updateKeyspace({ keyspace: "kv", isImporting }),
    problems: async () =>
      (await directory.getVerdict({})).problems.filter(({ kind }) => kind !== "replicasLow"),
  };
}

async function exportOf(hasState: true | undefined): Promise<MemoryFolder> {
  const folder = new MemoryFolder();
  const file = partFile(1);
  const parts = [{ file, span: WHOLE_SPAN, ...(await writeEntries(folder, file, rowsOf("x"))) }];
  const source = { clusterId: "c", keyspace: "kv", kind: "hash", hashFunction: "xxh64", hasState };
  await writeManifest(folder, { ...source, startedAt: "", parts });
  return folder;
}

test.each([true, false])(
  "an export records state %s, and only such a keyspace takes it",
  async (state) => {
    const folder = new MemoryFolder();
    await exportFrom((await start(state)).world, folder);
    const text = there(folder.files.get("manifest")).toString();
    expect(text).toContain(`"version": ${state ? 2 : 1},`);
    expect(text.includes("hasState")).toBe(state);
    const other = await start(!state);
    await expect(importInto(other.world, folder)).rejects.toThrow(
      state ? "the export has state, and keyspace kv has none" : "and the export has none",
    );
    expect(await other.isMarked()).toBe(false);
  },
);

test("the mark lasts from before the first write until an interrupted import is repeated", async () => {
  const { isMarked, problems, world } = await start();
  const folder = await exportOf(true);
  const stop = new AbortController();
  const marks: boolean[] = [];
  beforeEachRequest(world, "importBatch", async (count) => {
    marks.push(await isMarked());
    if (count === 2) stop.abort();
  });
  await expect(importInto(world, folder, stop.signal)).rejects.toThrow("interrupted");
  expect(await problems()).toMatchObject([{ kind: "importUnfinished", subject: "kv" }]);
  expect((await problems())[0]?.remedy).toContain("`cadastre data abandon kv`");
  await expect(exportFrom(world, new MemoryFolder())).rejects.toThrow("an unfinished import");
  await importInto(world, folder);
  expect([new Set(marks), await isMarked(), await problems()]).toEqual([
    new Set([true]),
    false,
    [],
  ]);
  expect(brief(world.contents("a"))).toEqual(brief(await folder.contents()));
});

test("a repeat that finds everything there ends the mark, and the next one is refused", async () => {
  const { isMarked, mark, world } = await start();
  const folder = await exportOf(true);
  await importInto(world, folder);
  await mark(true);
  expect(await importInto(world, folder)).toMatchObject({ foundEntries: ROWS.length });
  await expect(importInto(world, folder)).rejects.toThrow("has all of this export already");
  expect(await isMarked()).toBe(false);
});

test("an owner that gets no batch turns requests away too", async () => {
  const { world } = await start(true, 2);
  const other = await world.start("b");
  const range = there((await world.ranges()).at(-1));
  await world.reached(await world.startMove("b", { key: range.span.startKey }), "done");
  const stop = new AbortController();
  beforeEachRequest(world, "importBatch", () => stop.abort());
  await expect(importInto(world, await exportOf(true), stop.signal)).rejects.toThrow("interrupted");
  const routes = await world.cadastre.routes("kv");
  const key = there(["a", "b", "c", "d"].find((one) => routes.peek(one)?.nodeId === "b"));
  const claim = { keyspace: "kv", key, epoch: there(routes.peek(key)).epoch };
  expect(await other.run(claim, ({ state }) => state.put("a", "1"))).toMatchObject({
    error: { message: expect.stringContaining("is being imported") as string },
  });
});

test("a write just before the mark stops the import, which leaves no mark", async () => {
  const { isMarked, world } = await start();
  const { keyspaces } = world.cadastre.client;
  const update = keyspaces.updateKeyspace.bind(keyspaces);
  vi.spyOn(keyspaces, "updateKeyspace").mockImplementationOnce(async (...given) => {
    await world.node("a").run(await world.claim(), ({ state }) => state.put("a", "1"));
    return update(...given);
  });
  await expect(importInto(world, await exportOf(true))).rejects.toThrow("is not empty");
  expect([await isMarked(), [...world.store("a").entries("kv")].length]).toEqual([false, 2]);
});

test("a node writes no batch without the mark", async () => {
  const { world } = await start();
  const context = await contextOf(world, await exportOf(true));
  const keyspace = { ...context.keyspace, isImporting: true };
  const importing = importData({ ...context, keyspace }, { id: "x", onWriting: () => {} });
  await expect(importing).rejects.toThrow("keyspace kv is not marked as being imported");
  expect(world.contents("a")).toEqual({});
});

test("a CLI that does not know state gets no pass", async () => {
  const { world } = await start();
  const { group } = await world.rangeOf();
  const request = { group, nodeId: "a", keyspace: "kv", mayImport: false };
  await expect(world.cadastre.client.cluster.issueDataPass(request)).rejects.toThrow("has state");
});

test("an export during which an import begins leaves nothing", async () => {
  const { mark, world } = await start();
  beforeEachRequest(world, "exportPage", () => mark(true));
  const folder = new MemoryFolder();
  await expect(exportFrom(world, folder)).rejects.toThrow("an unfinished import");
  expect(folder.files.size).toBe(0);
});

test("the rows of a key are exported as of one write, although they span pages", async () => {
  const { world } = await start();
  await importInto(world, await exportOf(true));
  const [first, last] = [0, -1].map((at) => utf8ToBytes(there(ROWS.at(at))));
  let pages = 0;
  beforeEachRequest(world, "exportPage", (count) => {
    pages = count;
    const entries = [first, last].map((key) => ({
      key: there(key),
      value: utf8ToBytes(`${count}`),
    }));
    // The store refuses its own calls in a keyspace with state.
    const spy = vi.spyOn(WriteFence.prototype, "keyspaces", "get");
    spy.mockReturnValueOnce({ get: () => undefined });
    world.store("a").write({ namespace: "kv", entries });
    spy.mockRestore();
  });
  const folder = new MemoryFolder();
  await exportFrom(world, folder);
  const contents = await folder.contents();
  expect(pages).toBeGreaterThan(2);
  expect([first, last].map((key) => contents[textOf(key)])).toEqual([`${pages}`, `${pages}`]);
});

test("`data abandon` ends the mark once it is confirmed, and only local data has one", async () => {
  const placed = new VirtualNodes({ count: 1 });
  await placed.create({ state: true, data: "local" });
  await placed.create({ data: "none" }, "plain");
  const mark = (keyspace: string) =>
    placed.run(placed.client.keyspaces.updateKeyspace({ keyspace, isImporting: true }));
  await expect(mark("plain")).rejects.toThrow("keyspace plain has no local data");
  await mark("kv");
  expect((await placed.cli("data abandon kv")).stderr).toContain("add --yes");
  expect((await placed.cli("keyspace show kv")).stdout).toMatch(/state +importing/);
  expect((await placed.cli("data abandon kv --yes")).stdout).toContain("Gave up the import");
  expect((await placed.cli("data abandon kv")).stdout).toContain("nothing was changed");
});
