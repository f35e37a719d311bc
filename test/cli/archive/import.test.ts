// Imports of an export: replication, repetition, and what is refused before the first write.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { bytesToHex, concatBytes, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { KeyspaceOptions } from "../../../src/index.ts";
import { positionOf } from "../../../src/common/keys/position.ts";
import type { MemoryStore } from "../../../src/testing/index.ts";
import { MoverWorld, SILENCE, textOf } from "../../library/replication/world.ts";
import { there } from "../../kit/there.ts";
import {
  beforeEachRequest,
  brief,
  exportFrom,
  failOver,
  importInto,
  MemoryFolder,
  sample,
} from "./support.ts";

const REPLICATED: KeyspaceOptions = { replicas: 3, minInSync: 2 };
/** Four batches. */
const DATA = { ...sample(40, 100_000), empty: "" };

function batchCount(world: MoverWorld): number {
  return world.sent.filter(({ request }) => request.kind === "importBatch").length;
}

test.each([undefined, 1_000])(
  "every copy has an import when it ends, with other boundaries (log: %s)",
  async (logBytes) => {
    const world = await MoverWorld.start("abc", REPLICATED, logBytes);
    for (const key of ["k007", "k0071", "k033"]) await world.split(key);
    await world.inSync(3);
    const imported = await importInto(world, await MemoryFolder.of(DATA, 15));
    expect(imported).toMatchObject({ foundEntries: 0, missingCopies: 0 });
    for (const id of "abc") expect(brief(world.contents(id))).toEqual(brief(DATA));
    await failOver(world);
    expect((await world.read("k039")).value).toBe(sample(40, 100_000)["k039"]);
    const again = new MemoryFolder();
    await exportFrom(world, again);
    expect(brief(await again.contents())).toEqual(brief(DATA));
  },
);

const EVENTS: Record<string, (world: MoverWorld) => Promise<unknown>> = {
  "a split": (world) => world.split("k015"),
  "a forced split": (world) => world.split("k015", true),
  "a move": (world) => world.move("d"),
  "a failover": failOver,
  "a restart": (world) => world.kill("a").then(() => world.start("a")),
};

test.each(Object.entries(EVENTS))("an import survives %s", async (_, event) => {
  const world = await MoverWorld.start("abc", REPLICATED);
  await world.start("d");
  beforeEachRequest(world, "importBatch", (count) => count === 2 && event(world));
  await importInto(world, await MemoryFolder.of(DATA));
  const copies = (await world.rangeOf()).replicas.filter(({ inSync }) => inSync);
  const running = copies.filter(({ nodeId }) => world.nodes.has(nodeId));
  expect(running.length).toBeGreaterThan(1);
  for (const { nodeId } of running) expect(brief(world.contents(nodeId))).toEqual(brief(DATA));
});

test.each(["a restart", "a forced split", "a failover"])(
  "a batch that only the owner has stored reaches every copy after %s",
  async (name) => {
    const world = await MoverWorld.start("abc", REPLICATED);
    const data = sample(30, 10);
    world.fault = ({ from }) => (from === "a" ? SILENCE : undefined);
    let hasEnded = false;
    const importing = importInto(world, await MemoryFolder.of(data)).then(() => (hasEnded = true));
    await world.until(() => "k000" in world.contents("a"));
    await world.pass(100);
    expect([hasEnded, world.contents("b")]).toEqual([false, {}]);
    const happening = there(EVENTS[name])(world);
    world.fault = () => undefined;
    await Promise.all([happening, importing]);
    if (!world.nodes.has("a")) await world.start("a");
    await world.inSync(3);
    await world.pass(2_000);
    for (const id of "abc") expect(world.contents(id)).toEqual(data);
  },
);

test("an interrupted import is completed by the next, and a complete one is not repeated", async () => {
  const world = await MoverWorld.start("abc", REPLICATED);
  const [folder, interrupt] = [await MemoryFolder.of(DATA), new AbortController()];
  beforeEachRequest(world, "importBatch", (count) => count === 2 && interrupt.abort());
  await expect(importInto(world, folder, interrupt.signal)).rejects.toThrow("interrupted");
  const { foundEntries } = await importInto(world, folder);
  expect(foundEntries).toBeGreaterThan(0);
  for (const id of "abc") expect(brief(world.contents(id))).toEqual(brief(DATA));
  await expect(importInto(world, folder)).rejects.toThrow("not empty: it has all of this export");
});

test.each(["a", "k010", "k0105", "z"])("a keyspace with its own key %s is refused", async (key) => {
  const world = await MoverWorld.start("a");
  await world.split("k005");
  await world.append(key, "mine");
  const importing = importInto(world, await MemoryFolder.of(sample(20, 10)));
  await expect(importing).rejects.toThrow("keyspace kv is not empty");
  expect(world.contents("a")).toEqual({ [key]: "mine" });
});

test("no owner serves a part of an export, from the first batch until the import is whole", async () => {
  const world = await MoverWorld.start("ab");
  await world.split("z");
  await world.move("b", "z");
  const [folder, interrupt] = [await MemoryFolder.of(DATA), new AbortController()];
  beforeEachRequest(world, "importBatch", (count) => count === 2 && interrupt.abort());
  await expect(importInto(world, folder, interrupt.signal)).rejects.toThrow("interrupted");
  for (const key of ["k039", "z"]) {
    await expect(world.append(key, "mine", { deadlineMs: 3_000 })).rejects.toThrow(
      "keyspace kv is being imported",
    );
  }
  const { problems } = await world.cadastre.client.directory.getVerdict({});
  expect(problems).toMatchObject([{ kind: "importUnfinished", subject: "kv" }]);
  await importInto(world, folder);
  await world.append("empty", "mine");
  expect(brief(world.contents("a"))).toEqual(brief({ ...DATA, empty: "mine" }));
});

test("an import never replaces what a listener writes meanwhile", async () => {
  const world = await MoverWorld.start("a");
  const entries = [{ key: utf8ToBytes("k010"), value: utf8ToBytes("mine") }];
  beforeEachRequest(world, "importBatch", () =>
    world.store("a").write({ namespace: "kv", entries }),
  );
  const importing = importInto(world, await MemoryFolder.of(sample(20, 10)));
  await expect(importing).rejects.toThrow("keyspace kv is not empty");
  expect(world.contents("a")).toEqual({ k010: "mine" });
});

test("a hash keyspace is imported into other partitions, with keys of the greatest length", async () => {
  const names = [...Object.keys(sample(30, 0)), "long".padEnd(4_096, ".")];
  const source = await MoverWorld.start("a", { kind: "hash", partitions: 40 });
  for (const name of names) {
    const key = concatBytes(positionOf("xxh64", name), utf8ToBytes(name));
    source.store("a").write({ namespace: "kv", entries: [{ key, value: utf8ToBytes(name) }] });
  }
  const folder = new MemoryFolder();
  await exportFrom(source, folder);
  const world = await MoverWorld.start("abc", { ...REPLICATED, kind: "hash", partitions: 7 });
  await importInto(world, folder);
  const listOf = (store: MemoryStore): string[] =>
    Array.from(store.entries("kv"), ({ key, value }) => `${bytesToHex(key)} ${textOf(value)}`);
  expect(listOf(source.store("a"))).toHaveLength(names.length);
  for (const id of "abc") expect(listOf(world.store(id))).toEqual(listOf(source.store("a")));
});

test("a key that is longer than any boundary is imported", async () => {
  const world = await MoverWorld.start("a");
  const data = { ["k".repeat(5_000)]: "v" };
  await importInto(world, await MemoryFolder.of(data));
  expect(world.contents("a")).toEqual(data);
});

test("a keyspace of another kind or hash function is refused", async () => {
  const hashed = await MoverWorld.start("a", { kind: "hash", partitions: 2 });
  await expect(importInto(hashed, await MemoryFolder.of({ k: "v" }))).rejects.toThrow(
    "keyspace kv has the hash function xxh64, the export the kind range",
  );
  const folder = new MemoryFolder();
  await exportFrom(hashed, folder);
  const other = await MoverWorld.start("a", {
    kind: "hash",
    hashFunction: "crc16-redis",
    partitions: 2,
  });
  await expect(importInto(other, folder)).rejects.toThrow("crc16-redis, the export the hash");
});

test("any damage to any file is refused before the first write", async () => {
  const world = await MoverWorld.start("a");
  const folder = await MemoryFolder.of(sample(4, 5), 2);
  const refuses = async (file: string, bytes: Buffer | undefined): Promise<void> => {
    const sound = there(folder.files.get(file));
    if (bytes === undefined) folder.files.delete(file);
    else folder.files.set(file, bytes);
    await expect(importInto(world, folder)).rejects.toMatchObject({
      fault: "damaged",
      message: expect.stringContaining(file) as string,
    });
    folder.files.set(file, sound);
  };
  for (const [file, sound] of Array.from(folder.files)) {
    for (let at = 0; at < sound.length; at += file === "manifest" ? 7 : 1) {
      await refuses(file, Buffer.from(sound.map((byte, i) => (i === at ? byte ^ 1 : byte))));
      await refuses(file, sound.subarray(0, at));
    }
    await refuses(file, Buffer.concat([sound, Buffer.of(0)]));
    await refuses(file, undefined);
  }
  await refuses("part-000002.data", folder.files.get("part-000001.data"));
  expect(batchCount(world)).toBe(0);
  await importInto(world, folder);
  expect(world.contents("a")).toEqual(sample(4, 5));
});

test.each([
  ['"version": 1', '"version": 3', "has an export of format 3"],
  ["part-000001.data", "../part-000001.data", "is not the manifest of an export"],
  ['"startKey": "6b303030"', '"startKey": "6b303031"', "has an entry that is out of place"],
])("a manifest with %s changed to %s is refused", async (from, to, why) => {
  const world = await MoverWorld.start("a");
  const folder = await MemoryFolder.of(sample(4, 5));
  const json = there(folder.files.get("manifest")).subarray(65).toString().replace(from, to);
  const sum = createHash("sha256").update(json).digest("hex");
  folder.files.set("manifest", Buffer.from(`${sum}\n${json}`));
  await expect(importInto(world, folder)).rejects.toThrow(why);
  expect(batchCount(world)).toBe(0);
});

test("the files of format 1 keep their bytes", async () => {
  const { files } = await MemoryFolder.of({ k: "vv" });
  expect(files.get("part-000001.data")?.toString("hex")).toMatchInlineSnapshot(
    `"0000000b297b5b7500000001000000026b7676"`,
  );
  expect(files.get("manifest")?.toString()).toMatchInlineSnapshot(`
    "d742c6bb7accf79c038712c2bb58530209a768977dfe50e327cbc701a14f60ac
    {
     "format": "cadastre-data",
     "version": 1,
     "clusterId": "c",
     "keyspace": "kv",
     "kind": "range",
     "startedAt": "",
     "parts": [
      {
       "file": "part-000001.data",
       "entries": 1,
       "bytes": 19,
       "sha256": "18ce1142752a327aa3b8461cfb7a768e43b3b543ce0f7321e3807154af0aabcf",
       "startKey": "6b"
      }
     ]
    }
    "
  `);
});
