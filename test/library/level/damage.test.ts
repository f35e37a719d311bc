// Real files are damaged. Whatever happens to them, a read is right or is refused.
import { createHash } from "node:crypto";
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { Level } from "level";
import { expect, onTestFinished, test, vi } from "vitest";
import { compareStrings } from "../../../src/common/base/collections/ordered-map.ts";
import { inspectLogs } from "../../../src/common/disk/level/torn-logs.ts";
import { Database } from "../../../src/library/level/database.ts";
import { inspectFiles } from "../../../src/library/level/integrity/files.ts";
import { acceptLoss, type LevelStore, openLevelStore } from "../../../src/library/level/index.ts";
import { valueName } from "../../../src/library/level/layout.ts";
import { scrub } from "../../../src/library/level/integrity/scrubber.ts";
import { there } from "../../kit/there.ts";
import { testFolder } from "../../kit/folders.ts";
import { ALL, at, open } from "./stores.ts";

const KEYS = Array.from({ length: 300 }, (_, key) => `k${1_000 + key}`);
const REFUSED = "refused";

function valueOf(key: string, round: number): string {
  return createHash("shake128", { outputLength: 150 }).update(`${key}/${round}`).digest("base64");
}

/** Three rounds of writes and deletions. Two end up in tables, and the last in the log. */
async function filled(rounds = 3): Promise<{ folder: string; model: Map<string, string> }> {
  const [folder, model] = [testFolder(), new Map<string, string>()];
  for (let round = 1; round <= rounds; round++) {
    const store = await openLevelStore(folder, { logBytes: 64 * 1024 });
    const keys = KEYS.filter((_, index) => index % round === 0);
    for (let first = 0; first < keys.length; first += 10) {
      const writes = keys.slice(first, first + 10).map((key, index) => {
        if (index === round) return (model.delete(key), store.delete(at(key)));
        model.set(key, valueOf(key, round));
        return store.put(at(key), valueOf(key, round));
      });
      await Promise.all(writes);
    }
    await store.close();
  }
  return { folder, model };
}

function filesOf(folder: string, pattern: RegExp): string[] {
  const names = readdirSync(folder).filter((name) => pattern.test(name));
  return names.toSorted(compareStrings).map((name) => path.join(folder, name));
}

/** In place, so that a store that has the file open sees it. */
function flip(file: string, where: (bytes: Buffer) => number): void {
  const bytes = readFileSync(file);
  const index = where(bytes);
  bytes[index] = there(bytes[index]) ^ 1;
  writeFileSync(file, bytes, { flag: "r+" });
}

function inValue(key: string, round: number): (bytes: Buffer) => number {
  return (bytes) => {
    const index = bytes.lastIndexOf(valueOf(key, round).slice(50, 70));
    expect(index).toBeGreaterThan(0);
    return index;
  };
}

function read(store: LevelStore, key: string): Promise<string | undefined> {
  return store.get(at(key)).then(
    (value) => value?.toString(),
    (error: unknown) => {
      expect(error).toMatchObject({ refusal: { reason: "UNCERTAIN" } });
      return REFUSED;
    },
  );
}

/** Checks that every read is right or refused, and returns the refused keys. */
async function refusedKeys(store: LevelStore, model: Map<string, string>): Promise<string[]> {
  const refused: string[] = [];
  for (const key of KEYS) {
    const value = await read(store, key);
    if (value === REFUSED) refused.push(key);
    else expect(value, key).toBe(model.get(key));
  }
  const page = await store.snapshot(ALL, 1e9).catch(() => undefined);
  const copied = page?.entries.map(({ key, value }) => [String(key), String(value)] as const);
  if (copied !== undefined) expect(new Map(copied)).toEqual(model);
  if (refused.length > 0) expect([page, store.damage.in(ALL)?.isLost]).toEqual([undefined, true]);
  return refused;
}

const HARMS: Record<string, (bytes: Buffer, index: number) => Buffer | undefined> = {
  "a flipped bit": (bytes, index) => (
    (bytes[index] = there(bytes[index]) ^ (1 << (index % 8))),
    bytes
  ),
  "a zeroed sector": (bytes, index) => bytes.fill(0, index, Math.min(index + 512, bytes.length)),
  "a missing end": (bytes, index) => bytes.subarray(0, index),
  "a missing file": () => undefined,
};

test.each(Object.entries(HARMS))(
  "after %s anywhere, no read is wrong",
  async (name, harm) => {
    const { folder, model } = await filled();
    const files = filesOf(folder, /\.ldb$|\.log$|^MANIFEST|^CURRENT$/);
    expect(files).toHaveLength(5);
    let noticed = 0;
    for (const file of files) {
      // The last shares fall into a table's filter, index and footer.
      for (const share of name === "a missing file"
        ? [0]
        : [0, 0.2, 0.5, 0.8, 0.985, 0.997, 0.9999]) {
        const copy = testFolder();
        cpSync(folder, copy, { recursive: true });
        const [target, bytes] = [path.join(copy, path.basename(file)), readFileSync(file)];
        const harmed = harm(bytes, Math.floor(share * bytes.length));
        if (harmed === undefined) rmSync(target);
        else writeFileSync(target, harmed);
        const store = await openLevelStore(copy);
        const refused = await refusedKeys(store, model);
        if (store.damage.in(ALL) !== undefined) noticed++;
        await store.close();
        expect(
          (await inspectFiles(copy, Infinity, (await inspectLogs(copy)).damaged)).damage,
        ).toBeUndefined();
        // LevelDB has rewritten the files by now, and only the store's own record tells.
        const again = await openLevelStore(copy);
        const later = await Promise.all(KEYS.map((key) => read(again, key)));
        expect(KEYS.filter((_, index) => later[index] === REFUSED)).toEqual(refused);
        await again.close();
      }
    }
    expect(noticed).toBeGreaterThanOrEqual(files.length);
  },
  120_000,
);

test("a sound store is never taken for a damaged one, also after a write that was cut off", async () => {
  const { folder, model } = await filled();
  const log = there(filesOf(folder, /\.log$/)[0]);
  writeFileSync(log, Buffer.of(1, 2, 3, 4, 200, 0, 1, 9, 9), { flag: "a" });
  const store = await open(folder);
  expect([await refusedKeys(store, model), store.damage.in(ALL)]).toEqual([[], undefined]);
  expect(await scrub(folder, async () => {})).toBeUndefined();
});

test("a rotten block costs only its own keys, which can be written again", async () => {
  const { folder, model } = await filled();
  flip(there(filesOf(folder, /\.ldb$/)[0]), inValue("k1145", 1));
  const store = await open(folder);
  const refused = await refusedKeys(store, model);
  expect(refused).toContain("k1145");
  expect(refused.length).toBeLessThan(30);
  expect(readdirSync(path.join(folder, "damaged"))).toHaveLength(1);
  const [written, deleted, untouched] = refused.map((key) => at(key));
  const append = (old: Buffer | undefined) => ({ value: `${String(old)}!` });
  const updates = [there(untouched), at("k1001")].map((one) => store.update(one, append));
  expect((await Promise.allSettled(updates)).map(({ status }) => status)).toEqual([
    "rejected",
    "fulfilled",
  ]);
  await Promise.all([store.put(there(written), "new"), store.delete(there(deleted))]);
  await store.close();
  const again = await open(folder);
  const values = await Promise.all(refused.slice(0, 3).map((key) => read(again, key)));
  expect(values).toEqual(["new", undefined, REFUSED]);
  expect((await again.scan(at(""), { limit: 50 })).entries).toHaveLength(50);
});

test("after a rotten write, only the keys that were written later are served", async () => {
  const { folder, model } = await filled(1);
  flip(there(filesOf(folder, /\.log$/)[0]), inValue("k1100", 1));
  const store = await open(folder);
  const refused = await refusedKeys(store, model);
  expect([refused.includes("k1000"), refused.includes("k1299")]).toEqual([true, false]);
  expect((await store.changes(ALL, 290, 1e6)).isTruncated).toBe(true);
  expect(store.receiptTable.reachMs()).toBeLessThan(20_000);
});

test("a gap in the log shows a loss that an earlier release has passed over", async () => {
  const { folder, model } = await filled(1);
  const db = new Level(folder);
  await db.del("log/0000000000000280");
  await db.close();
  const store = await open(folder);
  expect(await refusedKeys(store, model)).toEqual(KEYS);
  expect(store.damage.in(ALL)?.what).toBe("a gap in its log after position 279");
});

test("a rotten row in a sound block is refused, and the rest is served", async () => {
  const { folder, model } = await filled();
  const db = new Level<string, Buffer>(folder, { valueEncoding: "buffer" });
  const name = `value/kv/${Buffer.from("k1145").toString("hex")}`;
  await db.put(name, there(await db.get(name)).fill("?", 20, 21));
  await db.close();
  const store = await open(folder);
  expect(await refusedKeys(store, model)).toEqual(["k1145"]);
  await store.damage.forget(ALL, false);
  model.delete("k1145");
  expect([await refusedKeys(store, model), store.damage.in(ALL)]).toEqual([[], undefined]);
});

test.each([
  ["has vanished", "k1145"],
  ["has vanished at the end", "k1299"],
  ["is an older one", "k1146"],
  ["has come back from its deletion", "k1004"],
])("a value that %s in sound files is refused", async (_, key) => {
  const nameOf = valueName("kv", Buffer.from(key));
  const early = new Level<string, Buffer>((await filled(1)).folder, { valueEncoding: "buffer" });
  const older = key === "k1146" || key === "k1004" ? await early.get(nameOf) : undefined;
  await early.close();
  for (const isScannedFirst of [false, true]) {
    const { folder, model } = await filled();
    const db = new Level<string, Buffer>(folder, { valueEncoding: "buffer" });
    await (older === undefined ? db.del(nameOf) : db.put(nameOf, older));
    await db.close();
    const store = await open(folder);
    if (isScannedFirst) await expect(store.snapshot(ALL, 1e9)).rejects.toThrow("has lost");
    expect(await refusedKeys(store, model)).toEqual([key]);
    await store.damage.forget(ALL, false);
    if (older === undefined) model.delete(key);
    else model.set(key, valueOf(key, 1));
    expect([await refusedKeys(store, model), store.damage.in(ALL)]).toEqual([[], undefined]);
  }
});

test("a rotten block of witnesses costs no value", async () => {
  const { folder, model } = await filled();
  flip(there(filesOf(folder, /\.ldb$/)[0]), (bytes) => bytes.length - 3_000);
  const store = await open(folder);
  expect([await refusedKeys(store, model), store.damage.in(ALL)?.isLost]).toEqual([[], false]);
  await store.damage.forget(ALL, false);
  expect([await refusedKeys(store, model), store.damage.in(ALL)]).toEqual([[], undefined]);
});

test("damage to an open store is found by a read, and by the scrubber", async () => {
  const { folder, model } = await filled();
  const store = await open(folder);
  flip(there(filesOf(folder, /\.ldb$/)[0]), inValue("k1145", 1));
  expect(await scrub(folder, async () => {})).toMatch(/wrong checksum/);
  expect(await refusedKeys(store, model)).toContain("k1145");
  expect(await scrub(folder, async () => {})).toBeUndefined();
  await store.put(at("k1145"), "new");
  expect(await read(store, "k1145")).toBe("new");
});

test("the files of a store that is open elsewhere are left alone", async () => {
  const { folder } = await filled();
  await open(folder);
  flip(there(filesOf(folder, /\.ldb$/)[0]), inValue("k1145", 1));
  await expect(openLevelStore(folder)).rejects.toThrow("no other store has open");
  expect(filesOf(folder, /^damage/i)).toEqual([]);
});

test("an accepted loss ends the refusals, and a drop ends the damage", async () => {
  const { folder, model } = await filled();
  expect(await acceptLoss(folder)).toBeUndefined();
  await expect(acceptLoss(testFolder())).rejects.toThrow("there is no store");
  flip(there(filesOf(folder, /\.ldb$/)[0]), inValue("k1145", 1));
  expect(await acceptLoss(folder)).toMatch(/wrong checksum/);
  const store = await open(folder);
  expect([await read(store, "k1145"), await read(store, "k1001")]).toEqual([
    undefined,
    model.get("k1001"),
  ]);
  await store.damage.forget(ALL, true);
  expect(store.damage.in(ALL)).toMatchObject({ isLost: false });
  await store.drop(ALL);
  expect(store.damage.in(ALL)).toBeUndefined();
});

/** Six tables or so, of which all but the first have only values. One has a rotten key. */
async function large(): Promise<{ folder: string; names: string[]; rotten: string }> {
  const folder = testFolder();
  const entries = Array.from({ length: 2_000 }, (_, index) => {
    const key = createHash("sha1").update(String(index)).digest();
    return { key, value: createHash("shake128", { outputLength: 5_000 }).update(key).digest() };
  });
  const names = entries.map(({ key }) => valueName("kv", key)).toSorted(compareStrings);
  // LevelDB cuts tables to size only when it merges two.
  for (const _ of "12") {
    const store = await openLevelStore(folder);
    await store.apply([{ namespace: "kv", entries }]);
    await store.close();
  }
  const db = new Level(folder) as Level & { compactRange(from: string, to: string): Promise<void> };
  await db.open();
  await db.compactRange("", "~");
  await db.close();
  const rotten = there(names.at(-10));
  flip(there(filesOf(folder, /\.ldb$/).at(-1)), (bytes) => bytes.indexOf(rotten.slice(-20)));
  return { folder, names, rotten };
}

test("a large store opens before it is checked, and a read waits for its tables", async () => {
  const { folder, names, rotten } = await large();
  const database = await Database.open(folder, 1e6, 0);
  onTestFinished(() => database.close());
  expect(database.damage.isEmpty).toBe(true);
  const scan = database.each({ gte: there(names.at(-20)), lt: "~" }, () => true);
  const reads = [database.get(rotten), database.getMany([rotten]), scan];
  const statuses = (await Promise.allSettled(reads)).map(({ status }) => status);
  expect(statuses).toEqual(["rejected", "rejected", "rejected"]);
  await expect(database.get(rotten)).rejects.toThrow("has lost this data");
  expect(await database.get(there(names[1_000]))).toHaveLength(5_001);
});

test("damage that a compaction has hidden before its check is found at the next opening", async () => {
  const { folder, rotten } = await large();
  await (await Database.open(folder, 1e6, 0)).close();
  const db = new Level(folder) as Level & { compactRange(from: string, to: string): Promise<void> };
  await db.batch([rotten.slice(0, -8), `${rotten}0`].map((key) => ({ type: "del", key })));
  await db.compactRange("", "~");
  await db.close();
  expect(await scrub(folder, async () => {})).toBeUndefined();
  const database = await Database.open(folder, 1e6, 0);
  onTestFinished(() => database.close());
  await expect(database.get(rotten)).rejects.toThrow("has lost this data");
});

test("a log that was cut short is noticed, also if the store's first batch was empty", async () => {
  const folder = testFolder();
  const before = await openLevelStore(folder);
  await before.drop({ ...ALL, namespace: "other" });
  await before.put(at("k1000"), "value");
  await before.close();
  writeFileSync(there(filesOf(folder, /\.log$/)[0]), "");
  expect(await read(await open(folder), "k1000")).toBe(REFUSED);
});

test("a lost key that is written during its read is not taken for an absent one", async () => {
  const { folder } = await filled();
  flip(there(filesOf(folder, /\.ldb$/)[0]), inValue("k1145", 1));
  const store = await open(folder);
  type Reads = { getMany: (names: string[]) => Promise<unknown> };
  const level = Level.prototype as unknown as Reads;
  const { getMany } = level;
  const spy = vi.spyOn(level, "getMany").mockImplementationOnce(async function (
    this: Reads,
    names,
  ) {
    const values = await getMany.call(this, names);
    await store.put(at("k1145"), "new");
    return values;
  });
  onTestFinished(() => spy.mockRestore());
  expect(await read(store, "k1145")).toBe(REFUSED);
  expect(await read(store, "k1145")).toBe("new");
});
