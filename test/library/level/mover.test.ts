// The store as the library uses it: batches, the log, failures and the data of earlier releases.
import { cpSync, existsSync, rmSync } from "node:fs";
import path from "node:path";
import { Level } from "level";
import { expect, onTestFinished, test, vi } from "vitest";
import { compareStrings } from "../../../src/common/base/collections/ordered-map.ts";
import { type Change, ChangeLog } from "../../../src/index.ts";
import { checkRangeMover, type MoverUnderTest } from "../../../src/testing/index.ts";
import { DATA, KEYS } from "../../compat/stored-contents.ts";
import { testFolder } from "../../kit/folders.ts";
import { ALL, at, open } from "./stores.ts";

/** Calls `after` when LevelDB has written a batch, before the store hears of it. */
function onBatch(after: () => unknown): () => void {
  type Batch = { write: (options: object) => Promise<void> };
  const level = Level.prototype as unknown as { batch: () => Batch };
  const { batch: create } = level;
  const spy = vi.spyOn(level, "batch").mockImplementation(function (this: unknown) {
    const batch = create.call(this);
    const write = batch.write.bind(batch);
    batch.write = async (options) => {
      expect(options).toEqual({ sync: true });
      await write(options);
      await after();
    };
    return batch;
  });
  onTestFinished(() => spy.mockRestore());
  return () => spy.mockRestore();
}

function skipASecond(): void {
  const laterMs = performance.now() + 1_000;
  const spy = vi.spyOn(performance, "now").mockReturnValue(laterMs);
  onTestFinished(() => spy.mockRestore());
}

function set(key: string, bytes = 1): Change {
  return { namespace: "kv", entries: [{ key: Buffer.from(key), value: Buffer.alloc(bytes) }] };
}

function between(start: string, end: string): typeof ALL {
  return { ...ALL, span: { startKey: Buffer.from(start), endKey: Buffer.from(end) } };
}

async function underTest(folder: string): Promise<MoverUnderTest> {
  const store = await open(folder, { logBytes: 128 * 1024 });
  return {
    mover: store,
    write: (change) => store.write(change),
    reopen: () => store.close().then(() => underTest(folder)),
    close: () => store.close(),
  };
}

test("the store passes checkRangeMover", async () => {
  await expect(checkRangeMover(() => underTest(testFolder()))).resolves.toBeUndefined();
});

test("concurrent writes and applies share one synced batch of about 4 MiB at most", async () => {
  const store = await open();
  let batches = 0;
  onBatch(() => batches++);
  const keys = Array.from({ length: 128 }, (_, key) => String(key));
  await Promise.all(keys.flatMap((key) => [store.put(at(key), key), store.apply([set(key)])]));
  expect(batches).toBe(1);
  await Promise.all(keys.map((key) => store.apply([set(key, 128 * 1024)])));
  expect(batches).toBe(5);
});

test("a small write overtakes bulk applies, unless they share a key", async () => {
  const store = await open();
  const order: string[] = [];
  const apply = (key: string, bytes: number): Promise<unknown> =>
    store.apply([set(key, bytes)]).then(() => order.push(bytes > 1 ? key.toUpperCase() : key));
  await Promise.all([
    ...["a", "b", "c"].map((key) => apply(key, 1e6)),
    apply("x", 1),
    apply("c", 1),
  ]);
  expect(order.join("")).toBe("AxBCc");
});

test("changes does not wait for a batch in flight, but reads of its keys do", async () => {
  const store = await open();
  let release = (): void => {};
  const written = new Promise<void>((resolve) => {
    onBatch(() => (resolve(), new Promise<void>((done) => (release = done))));
  });
  const put = store.put(at("a"), "1");
  await written;
  const logged = async (): Promise<number> => (await store.changes(ALL, 0, 1)).changes.length;
  const snapshots = [ALL, between("a", "a\0")].map((range) => store.snapshot(range, 1));
  const seen = [store.get(at("a")), store.scan(at("a")), ...snapshots].map((one) =>
    one.then(logged),
  );
  expect([await logged(), await store.get(at("b"))]).toEqual([0, undefined]);
  // Reads that did not wait would end before these do.
  for (let count = 0; count < 10; count++) await store.snapshot(between("x", "y"), 1);
  release();
  await put;
  expect(await Promise.all(seen)).toEqual([1, 1, 1, 1]);
  for (const page of snapshots) expect((await page).entries).toHaveLength(1);
});

test("a failed batch that reached the disk is in the log after the recovery", async () => {
  const store = await open();
  const heal = onBatch(() => Promise.reject(new Error("sync failed")));
  await expect(store.put(at("a", { receiptId: "one" }), "1")).rejects.toMatchObject({
    refusal: { reason: "UNCERTAIN" },
  });
  heal();
  skipASecond();
  expect(await store.receipt("one")).toMatchObject({ id: "one" });
  await store.put(at("b"), "2");
  expect((await store.changes(ALL, 0, 1e6)).changes.map((one) => one.position)).toEqual([1, 2]);
});

test("a store whose files have vanished does not recover as an empty one", async () => {
  const folder = testFolder();
  const store = await open(folder);
  const heal = onBatch(() => Promise.reject(new Error("sync failed")));
  await expect(store.put(at("a"), "1")).rejects.toThrow("sync failed");
  heal();
  skipASecond();
  rmSync(path.join(folder, "CURRENT"));
  await expect(store.put(at("a"), "1")).rejects.toThrow("does not exist");
  await expect(store.get(at("a"))).rejects.toThrow("does not exist");
  expect(existsSync(path.join(folder, "CURRENT"))).toBe(false);
});

test("concurrent drops remove many pages and queued writes, and revive no receipt", async () => {
  const store = await open();
  const receipt = { id: "one", key: Buffer.from("z"), result: Buffer.of(1) };
  const entries = ["a", "b", "c", "z"].flatMap((key) => set(key).entries);
  await Promise.all([
    store.write({ namespace: "kv", entries, receipt }),
    store.apply([{ namespace: "kv", entries: [], receipt: { ...receipt, result: Buffer.of() } }]),
    store.apply(Array.from({ length: 4_500 }, (_, key) => set(`a${key}`))),
    ...["a", "b", "c"].map((key) => store.drop(between(key, `${key}~`))),
  ]);
  expect((await store.snapshot(ALL, 1e6)).entries).toEqual(set("z").entries);
  expect((await store.changes(ALL, 0, 1e6)).changes[0]?.entries).toHaveLength(1);
  expect((await store.receipt("one"))?.result).toHaveLength(0);
});

test("it opens the values and epochs of a demo node of 0.1.0", async () => {
  const folder = testFolder();
  cpSync(path.join(DATA, "demo/values"), folder, { recursive: true });
  const store = await open(folder);
  const { entries } = await store.scan(at("", { keyspace: "local" }));
  expect(entries.map(({ key, value }) => [key, value].join())).toEqual(
    KEYS.toSorted(compareStrings).map((key) => `${key},${key}-value`),
  );
  expect(store.epochs.highWater("local", ALL.span)).toBeGreaterThan(0);
});

test("records in the base64 of 0.2.0 stay readable beside new ones", async () => {
  const folder = testFolder();
  const db = new Level(folder);
  const receipt = { id: "old", key: Uint8Array.of(97), result: Uint8Array.of(1) };
  const { put } = new ChangeLog().append([set("a"), set("a"), { ...set("a"), receipt }]);
  for (const [position, record] of put.slice(1)) {
    await db.put(`log/000000000000000${position}`, Buffer.from(record).toString("base64"));
  }
  await db.put("value/#holdings/61", "AAE=");
  await db.put("value/kv/61", "");
  await db.close();
  const first = await open(folder);
  await Promise.all([first.put(at("b"), "AAE="), first.epochs.remember([at("b").fenceToken])]);
  await first.close();
  const store = await open(folder);
  expect((await store.scan(at(""))).entries.map(({ value }) => String(value))).toEqual([
    "",
    "AAE=",
  ]);
  expect(await store.get(at("a", { keyspace: "#holdings" }))).toEqual(Buffer.of(0, 1));
  const { changes, isTruncated } = await store.changes(ALL, 0, 1e6);
  expect([changes.map(({ position }) => position), isTruncated]).toEqual([[2, 3, 4], true]);
  expect([await store.receipt("old"), store.epochs.lowWater("kv", ALL.span)]).toEqual([receipt, 1]);
});
