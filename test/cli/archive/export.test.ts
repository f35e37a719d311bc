// Exports of a keyspace's data, while it is written, reshaped and failing.
import { expect, test } from "vitest";
import { writeEntries } from "../../../src/cli/archive/blocks.ts";
import { exportData } from "../../../src/cli/archive/export.ts";
import { Overlay } from "../../../src/cli/archive/overlay.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type { KeyspaceOptions } from "../../../src/index.ts";
import { exchange } from "../../../src/library/replication/exchange.ts";
import { MoverWorld, SILENCE, textOf } from "../../library/replication/world.ts";
import {
  beforeEachRequest,
  brief,
  type Contents,
  contextOf,
  exportFrom,
  failOver,
  MemoryFolder,
  sample,
} from "./support.ts";

const REPLICATED: KeyspaceOptions = { replicas: 3, minInSync: 2 };
/** Four pages. */
const DATA = sample(40, 100_000);

async function filled(ids: string, keyspace?: KeyspaceOptions, logBytes?: number) {
  const world = await MoverWorld.start(ids, keyspace, logBytes);
  for (const [key, value] of Object.entries(DATA)) await world.append(key, value);
  return { world, folder: new MemoryFolder() };
}

/** One atomic write at node "a". undefined deletes. */
async function write(world: MoverWorld, values: Record<string, string | undefined>): Promise<void> {
  const entries = Object.entries(values).map(([key, value]) => {
    return { key: utf8ToBytes(key), value: value === undefined ? undefined : utf8ToBytes(value) };
  });
  const claim = await world.claim({ operationId: undefined });
  const result = await world
    .node("a")
    .run(claim, () => world.store("a").write({ namespace: "kv", entries }));
  expect(result.ok).toBe(true);
}

test.each([undefined, 1_000])("a busy range is taken at one point (log: %s)", async (logBytes) => {
  const { folder, world } = await filled("a", {}, logBytes);
  beforeEachRequest(world, "exportPage", async (count) => {
    await write(world, { k000: `${count}`, k020: `${count}`, k039: `${count}` });
    await write(world, { [`k00${count}`]: undefined, [`a${count}`]: "", [`z${count}`]: "new" });
    await write(world, { k008: "x".repeat(5_000 + count) });
  });
  await exportFrom(world, folder);
  expect(brief(await folder.contents())).toEqual(brief(world.contents("a")));
  expect(world.sent.filter(({ request }) => request.kind === "exportPage")).toHaveLength(4);
  expect([...folder.files.keys()]).toEqual(["part-000001.data", "manifest"]);
});

test("a write that lands while a page is being read is not torn", async () => {
  const { folder, world } = await filled("a");
  const store = world.store("a");
  const snapshot = store.snapshot.bind(store);
  let count = 0;
  store.snapshot = async (range, maxBytes) => {
    const page = await snapshot(range, maxBytes);
    const value = utf8ToBytes(`${++count}`);
    const entries = ["k000", "k015", "k039"].map((key) => ({ key: utf8ToBytes(key), value }));
    if (range.namespace === "kv") store.write({ namespace: "kv", entries });
    return page;
  };
  await exportFrom(world, folder);
  expect(brief(await folder.contents())).toEqual(brief(world.contents("a")));
});

test("writes that the log has lost unread make the range start over", async () => {
  const { folder, world } = await filled("a", {}, 1_000);
  beforeEachRequest(world, "exportPage", (count) => {
    for (const name of count === 2 ? ["k000", "k001", "k002", "k003"] : []) {
      const entries = [{ key: utf8ToBytes(name), value: undefined }];
      world.store("a").write({ namespace: "kv", entries });
    }
  });
  await exportFrom(world, folder);
  expect(brief(await folder.contents())).toEqual(brief(DATA).slice(4));
});

const EVENTS: Record<string, (world: MoverWorld) => Promise<unknown>> = {
  "a split": (world) => world.split("k015"),
  "a forced split": (world) => world.split("k015", true),
  "a merge": (world) => world.mergeFirstTwo(),
  "a move": (world) => world.move("d"),
  "a failover": failOver,
  "a restart": (world) => world.kill("a").then(() => world.start("a")),
};

test.each(Object.entries(EVENTS))("an export under load survives %s", async (_, event) => {
  const { folder, world } = await filled("abc", REPLICATED);
  await world.start("d");
  await world.split("k035");
  await world.inSync(3);
  const load = world.load(["a", "z"]);
  await world.pass(200);
  const before = world.contents("a");
  beforeEachRequest(world, "exportPage", (count) => count === 3 && event(world));
  await exportFrom(world, folder);
  await load.stop();
  const { a = "", z = "", ...rest } = await folder.contents();
  expect(brief(rest)).toEqual(brief(DATA));
  for (const [key, value] of Object.entries({ a, z })) {
    expect(value.startsWith(before[key] ?? "?")).toBe(true);
    expect((await world.read(key)).value.startsWith(value)).toBe(true);
  }
  expect([...folder.files.keys()].filter((file) => !file.endsWith(".data"))).toEqual(["manifest"]);
});

test("a write that a failover undoes is not exported", async () => {
  const world = await MoverWorld.start("abc", REPLICATED);
  await world.append("k", "kept");
  world.fault = ({ from }) => (from === "a" ? SILENCE : undefined);
  void world.appendAt(await world.claim({ key: "k", nodeId: "a" }), " and undone");
  await world.until(() => world.contents("a")["k"] === "kept and undone");
  const folder = new MemoryFolder();
  const exporting = exportFrom(world, folder);
  await world.pass(300);
  await failOver(world);
  await exporting;
  expect(await folder.contents()).toEqual({ k: "kept" });
});

test("a lost reply and a repeated request neither lose a page nor start the range over", async () => {
  const { folder, world } = await filled("a");
  let count = 0;
  world.fault = ({ deliver }) => {
    if (++count === 2) return deliver().then(() => Promise.reject(new Error("reset")));
    return count === 4 ? deliver().then(() => deliver()) : undefined;
  };
  await exportFrom(world, folder);
  expect(brief(await folder.contents())).toEqual(brief(DATA));
  expect(count).toBe(5);
});

const FAILURES: [string, (world: MoverWorld) => unknown, RegExp][] = [
  [
    "a store that cannot read a page",
    (world) => {
      const store = world.store("a");
      const snapshot = store.snapshot.bind(store);
      store.snapshot = (range, maxBytes) =>
        range.namespace === "kv" && textOf(range.span.startKey) > "k020"
          ? Promise.reject(new Error("bad checksum"))
          : snapshot(range, maxBytes);
    },
    /the keys .*k005.* are not available: node a .*bad checksum/,
  ],
  ["a range without an owner", (world) => world.kill("a"), /range \S+ has no owner/],
];

test.each(FAILURES)("%s fails the export by name, and leaves no file", async (_, spoil, why) => {
  const { folder, world } = await filled("a");
  await world.split("k005");
  await spoil(world);
  await expect(exportFrom(world, folder)).rejects.toThrow(why);
  expect(folder.files.size).toBe(0);
});

test("a node drops an export that writes outrun, and the range is taken again", async () => {
  const { folder, world } = await filled("a");
  const retries: string[] = [];
  beforeEachRequest(world, "exportPage", async (count) => {
    const big = "x".repeat(7 * 2 ** 20);
    for (const value of count === 2 ? [big, undefined] : [])
      for (const key of "abcde") await write(world, { [key]: value });
  });
  const context = await contextOf(world, folder);
  const onRetry = (why: string) => void retries.push(why);
  await exportData({ ...context, onRetry }, { id: "x", startedAt: new Date(0) });
  expect(retries).toEqual([expect.stringContaining("writes outrun the export")]);
  expect(brief(await folder.contents())).toEqual(brief(DATA));
});

test("an interrupted export leaves no file, and a used folder is refused", async () => {
  const { folder, world } = await filled("a");
  await world.split("k005");
  const interrupt = new AbortController();
  beforeEachRequest(world, "exportPage", (count) => count === 4 && interrupt.abort());
  await expect(exportFrom(world, folder, interrupt.signal)).rejects.toThrow("interrupted");
  expect(folder.files.size).toBe(0);
  await exportFrom(world, folder);
  await expect(exportFrom(world, folder)).rejects.toThrow("dir is not empty");
  expect(brief(await folder.contents())).toEqual(brief(DATA));
});

test("a store that replicates by itself, and a keyspace without local data, are refused", async () => {
  const world = new MoverWorld();
  await world.keyspace({ kind: "range", data: "local" });
  const mover = { position: async () => 0, hasReached: async () => true, drop: async () => {} };
  await world.grant(await world.join("a", { mover, dataDir: "a" }));
  await expect(exportFrom(world, new MemoryFolder())).rejects.toThrow("replicates by itself");
  const other = new MoverWorld();
  await other.keyspace({ kind: "range", data: "shared" });
  await expect(exportFrom(other, new MemoryFolder())).rejects.toThrow("has no local data");
});

test("a keyspace that is not local is exported from all its nodes, and the owner wins", async () => {
  const world = new MoverWorld();
  await world.keyspace({ kind: "range", data: "none", splitAt: ["k020"] });
  for (const id of "abc") await world.start(id);
  await world.grant(world.node("a"));
  for (const [key, value] of Object.entries(DATA)) await world.append(key, value);
  await world.grant(world.node("b"));
  await world.append("k001", "new");
  const folder = new MemoryFolder();
  await exportFrom(world, folder);
  expect(brief(await folder.contents())).toEqual(brief({ ...DATA, k001: "new" }));
  await world.kill("a");
  await world.pass(15_000);
  await expect(exportFrom(world, new MemoryFolder())).rejects.toThrow("node a is down");
});

test("a pass opens one keyspace at one node, for its purpose and for a minute", async () => {
  const world = await MoverWorld.start("ab");
  await world.append("k", "secret");
  const context = await contextOf(world, new MemoryFolder());
  const { epoch, group } = await world.rangeOf();
  const issue = (terms: object = {}) =>
    context.client.cluster.issueDataPass({
      group,
      nodeId: "a",
      keyspace: "kv",
      mayImport: false,
      ...terms,
    });
  const { address, pass: good } = await issue();
  const base = { keyspace: "kv", epoch, span: WHOLE_SPAN };
  const send = (request: Parameters<typeof exchange>[2]) =>
    exchange(context, { nodeId: "a", address }, request, 10_000);
  const read = (pass: string) =>
    send({ kind: "exportPage", ...base, pass, readerId: "r", cursor: undefined });
  expect(await read(good)).toMatchObject({ kind: "exported", entries: [{}] });
  await expect(read("")).rejects.toThrow("has no pass");
  await expect(read(`${group}.${"0".repeat(48)}`)).rejects.toThrow("the pass has expired");
  await expect(read((await issue({ nodeId: "b" })).pass)).rejects.toThrow("is not for node a");
  await expect(read((await issue({ keyspace: "other" })).pass)).rejects.toThrow("does not allow");
  await expect(send({ kind: "importBatch", ...base, pass: good, entries: [] })).rejects.toThrow(
    "does not allow",
  );
  await world.pass(60_000);
  await expect(read(good)).rejects.toThrow("the pass has expired");
});

test("writes that exceed the memory for them are merged on disk, and the latest wins", async () => {
  const [folder, prng] = [new MemoryFolder(), Prng.fromSeed(1)];
  const overlay = new Overlay(folder, "w");
  const expected: Contents = sample(50, 4);
  const toEntry = ([key, value]: [string, string | undefined]) => {
    return { key: utf8ToBytes(key), value: value === undefined ? undefined : utf8ToBytes(value) };
  };
  const pages = Object.entries(expected).map(toEntry);
  for (let count = 0; count < 400; count++) {
    const key = `k0${prng.nextInteger(0, 70)}`;
    const value = prng.chance(0.25) ? undefined : `${count}`.padEnd(100_000, ".");
    await overlay.add([toEntry([key, value])]);
    if (value === undefined) delete expected[key];
    else expected[key] = value;
  }
  expect(folder.files.size).toBeOneOf([1, 2, 3]);
  const found: [string, string][] = [];
  for await (const { key, value } of overlay.over(pages)) found.push([textOf(key), textOf(value)]);
  expect(found.map(([key]) => key)).toEqual(brief(expected).map((line) => line.split(" ")[0]));
  expect(brief(Object.fromEntries(found))).toEqual(brief(expected));
  await overlay.remove();
  expect(folder.files.size).toBe(0);
});

test("an entry that is too large to export is named by its key", async () => {
  const entry = { key: utf8ToBytes("video/7"), value: new Uint8Array(16 * 2 ** 20) };
  await expect(writeEntries(new MemoryFolder(), "part", [entry])).rejects.toThrow("video/7");
});
