// The receipt table: receipts last by time, whatever else is written.
import { expect, onTestFinished, test, vi } from "vitest";
import { Database } from "../../../src/library/level/database.ts";
import { Batch } from "../../../src/library/level/group-commit.ts";
import type { LevelStore } from "../../../src/library/level/index.ts";
import { findReceipt } from "../../../src/library/replication/store/reading.ts";
import { testFolder } from "../../kit/folders.ts";
import { ALL, at, open } from "./stores.ts";

const OPTIONS = { logBytes: 64 * 1024 };
const MINUTE_MS = 60_000;
const key = Buffer.from("a");

/** Returns a function that moves the stores' clock on. */
function controlTime() {
  let nowMs = performance.now();
  const spy = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => spy.mockRestore());
  return (ms: number) => (nowMs += ms);
}

async function overrunLog(store: LevelStore) {
  for (let count = 0; count < 3; count++) await store.put(at("other"), Buffer.alloc(64 * 1024));
}

function receive(store: LevelStore, ids: string[], ageMs?: number, result = Buffer.of(1)) {
  return store.apply(
    ids.map((id) => ({ namespace: "kv", entries: [], receipt: { id, key, result, ageMs } })),
  );
}

/** Writes, because receipts expire with a write, and then lists the table. */
async function idsIn(store: LevelStore) {
  await store.put(at("other"), "");
  return (await store.receiptTable.page(ALL, undefined, Infinity)).map(({ id }) => id);
}

test("a receipt lasts five minutes of the store's time, and the reach tells what has expired", async () => {
  const [pass, folder] = [controlTime(), testFolder()];
  let store = await open(folder, OPTIONS);
  const reopen = async (afterMs: number, retentionMs?: number) => {
    await store.put(at("other"), "");
    await store.close();
    pass(afterMs);
    store = await open(folder, { ...OPTIONS, retentionMs });
  };
  await store.put(at("a", { receiptId: "young" }), "1");
  await overrunLog(store);
  // These take several pages of a sweep, and keep the age that they had at another node.
  await receive(
    store,
    Array.from({ length: 4_500 }, (_, id) => `z${id}`),
    10_000,
  );
  expect(await store.receipt("young")).toBeUndefined();
  await reopen(600 * MINUTE_MS);
  pass(5 * MINUTE_MS);
  const deleted = vi.spyOn(Batch.prototype, "set");
  onTestFinished(() => deleted.mockRestore());
  expect(await idsIn(store)).toEqual(["young"]);
  const sweptCount = () =>
    deleted.mock.calls.filter(([name, row]) => name.startsWith("receipt/") && !row).length;
  await expect.poll(sweptCount, { timeout: 15_000 }).toBe(4_500);
  pass(3_000);
  expect(await idsIn(store)).toEqual([]);
  // A longer retention brings nothing back, and does not claim to.
  await reopen(0, 60 * MINUTE_MS);
  expect(await idsIn(store)).toEqual([]);
  expect(await store.receiptTable.get("kv", { id: "young", key })).toBeUndefined();
  expect(store.receiptTable.reachMs()).toBeCloseTo(5 * MINUTE_MS + 2_000, -1);
});

test("the receipts of another table do not push changes out of the log", async () => {
  const store = await open(testFolder(), OPTIONS);
  await store.put(at("a"), "1");
  await receive(
    store,
    Array.from({ length: 1_000 }, (_, id) => `r/${id}`),
    0,
  );
  expect(await idsIn(store)).toContain("r/999");
  expect(await store.changes(ALL, 0, 1e6)).toMatchObject({ isTruncated: false, position: 2 });
});

test.each([
  [undefined, undefined],
  [undefined, 0],
  [0, undefined],
  [0, 0],
])("the later receipt of an id counts, with ages %s and then %s", async (first, second) => {
  const store = await open(testFolder(), OPTIONS);
  await receive(store, ["voided"], first);
  await receive(store, ["voided"], second, Buffer.of());
  await receive(store, ["redone"], first, Buffer.of());
  await receive(store, ["redone"], second);
  const lengthOf = async (id: string) =>
    (await findReceipt(store, id, [{ namespace: "kv", key }]))?.result.length ?? 0;
  for (let round = 0; round < 2; round++) {
    expect([await lengthOf("voided"), await lengthOf("redone")]).toEqual([0, 1]);
    const listed = await store.receiptTable.page(ALL, undefined, Infinity);
    expect(listed.filter(({ id, result }) => id === "voided" && result.length > 0)).toEqual([]);
    await overrunLog(store);
  }
});

test("an id that is not in the table costs no read, and none that is there is missed", async () => {
  const folder = testFolder();
  const before = await open(folder, OPTIONS);
  await receive(before, ["old"], 0);
  await before.close();
  const store = await open(folder, OPTIONS);
  const has = async (id: string) => (await store.receiptTable.get("kv", { id, key })) !== undefined;
  const reads = vi.spyOn(Database.prototype, "get");
  onTestFinished(() => reads.mockRestore());
  expect(await has("old")).toBe(true);
  // The first of these starts the sweep that reads the table, and the others come in beside it.
  const ids: string[] = [];
  do {
    await receive(store, [`new${ids.length}`], 0);
    ids.push(`new${ids.length}`);
    reads.mockClear();
    expect([await has("absent"), ids.length < 1_000]).toEqual([false, true]);
  } while (reads.mock.calls.length > 0);
  await receive(store, ["last"], 0);
  for (const id of ["old", ...ids, "last"]) expect(await has(id), id).toBe(true);
});
