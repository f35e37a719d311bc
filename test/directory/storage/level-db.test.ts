import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { Level } from "level";
import { afterEach, expect, test, vi } from "vitest";
import { type KeyValueStore, openLevelDb } from "../../../src/directory/storage/level-db.ts";
import { hardStateOf, replicaOf, stepOf } from "../../kit/conformance/log-steps.ts";
import { testFolder, withTempDir } from "../../kit/folders.ts";
import { createStore, openStore, submitAndWait } from "./level-harness.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

test("every write of a store, from its creation on, asks for sync", async () => {
  const dir = testFolder();
  const write = await spyOnWrites(dir);
  await createStore(dir, [replicaOf(0)]);
  const { store } = await openStore(dir);
  await submitAndWait(store, stepOf({ hardState: hardStateOf(1) }));
  await submitAndWait(store, stepOf({ hardState: hardStateOf(2) }));
  await store.close();
  expect(write.mock.calls).toEqual([[{ sync: true }], [{ sync: true }], [{ sync: true }]]);
});

test.each([
  ["synced", "unsynced"],
  ["unsynced", "synced"],
] as const)("behind a rejected %s write no %s one reaches LevelDB", async (first, second) => {
  await withTempDir(async (dir) => {
    const write = await spyOnWrites(dir);
    const db = await openLevelDb(join(dir, "db"), "createNew");
    const writes = {
      synced: () => db.openBatch().write(),
      unsynced: () => db.deleteUnsynced([Uint8Array.of(1)]),
    };
    const reason = new Error("no space");
    write.mockRejectedValueOnce(reason);
    const rejected = { status: "rejected", reason };
    expect(await Promise.allSettled([writes[first](), writes[second]()])).toEqual([
      rejected,
      rejected,
    ]);
    await expect(writes[second]()).rejects.toBe(reason);
    expect(write).toHaveBeenCalledTimes(1);
    await db.close();
  });
});

test("a scan gives all records in key order, over many portions, as plain bytes", async () => {
  const dir = testFolder();
  const db = await openLevelDb(join(dir, "db"), "createNew");
  const batch = db.openBatch();
  for (let at = 2_499; at >= 0; at--) batch.put(Uint8Array.of(at >> 8, at), Uint8Array.of(at));
  batch.delete(Uint8Array.of(0, 3));
  await batch.write();
  const found = await scanned(db);
  expect(found.length).toBe(2_499);
  expect(found.slice(0, 4)).toEqual(["0,0=0", "0,1=1", "0,2=2", "0,4=4"]);
  expect(found.at(-1)).toBe("9,195=195");
  await db.close();
});

test("the space of deleted records is given back by a compaction of their keys", async () => {
  const dir = testFolder();
  const folder = join(dir, "db");
  const db = await openLevelDb(folder, "createNew");
  const keys = Array.from({ length: 100 }, (_, at) => Uint8Array.of(1, at));
  for (const key of keys) {
    const batch = db.openBatch();
    batch.put(key, new Uint8Array(2 ** 17).fill(key[1] ?? 0));
    await batch.write();
  }
  const [first, last] = [Uint8Array.of(1, 0), Uint8Array.of(1, 98)];
  await db.compact(first, last);
  await db.deleteUnsynced(keys.slice(0, 99));
  expect(bytesIn(folder)).toBeGreaterThan(12 * 2 ** 20);
  await db.compact(first, last);
  await db.close();
  expect(bytesIn(folder)).toBeLessThan(2 ** 20);
  const again = await openLevelDb(folder, "openExisting");
  expect((await scanned(again)).map((record) => record.split("=")[0])).toEqual(["1,99"]);
  await again.close();
});

test("a write buffer leaves memory for a table before it holds 10 MiB", async () => {
  const dir = testFolder();
  const db = await openLevelDb(dir, "createNew");
  // LevelDB begins a write-ahead file with each buffer.
  const walFiles = () => readdirSync(dir).filter((name) => name.endsWith(".log"));
  const first = walFiles();
  for (let key = 0; key < 10; key++) {
    const batch = db.openBatch();
    batch.put(Uint8Array.of(key), new Uint8Array(2 ** 20));
    await batch.write();
  }
  await db.close();
  expect(walFiles()).not.toEqual(first);
});

async function spyOnWrites(dir: string) {
  const probe = new Level(join(dir, "probe"));
  await probe.open();
  const batches = Object.getPrototypeOf(probe.batch()) as { write(options: object): unknown };
  await probe.close();
  return vi.spyOn(batches, "write");
}

function bytesIn(folder: string): number {
  return readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
}

async function scanned(db: KeyValueStore): Promise<string[]> {
  const found: string[] = [];
  for await (const portion of db.scan()) {
    for (const { key, value } of portion) {
      expect(Buffer.isBuffer(key) || Buffer.isBuffer(value)).toBe(false);
      found.push(`${key.join(",")}=${value.join(",")}`);
    }
  }
  return found;
}
