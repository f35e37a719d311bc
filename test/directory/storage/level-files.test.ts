import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openLevelDb } from "../../../src/directory/storage/level-db.ts";
import { checkFilesBeforeOpen } from "../../../src/common/disk/level/level-files.ts";
import { findTableDamage } from "../../../src/common/disk/level/table-check.ts";
import { withTempDir } from "../../kit/folders.ts";
import { storageErrorOf } from "./level-harness.ts";

/** A closed LevelDB whose one table has two blocks of data, and took the place of others. */
function withTable(
  run: (dir: string, table: string) => Promise<void>,
  keyBytes = 1,
): Promise<void> {
  return withTempDir(async (dir) => {
    const db = await openLevelDb(dir, "createNew");
    const [first, last] = [new Uint8Array(keyBytes).fill(1), new Uint8Array(keyBytes).fill(2)];
    for (let round = 0; round < 2; round++) {
      const batch = db.openBatch();
      batch.put(first, new Uint8Array(4_096).fill(7));
      batch.put(last, Uint8Array.of(round));
      await batch.write();
      await db.compact(first, last);
    }
    await db.close();
    await checkFilesBeforeOpen(dir);
    await run(dir, fileOf(dir, /\.ldb$/));
  });
}

test("a flipped bit in any byte of a table is found, and so is every cut", async () => {
  await withTable(async (_, table) => {
    const file = new Uint8Array(readFileSync(table));
    const missed = [...file.entries()].filter(
      ([at, byte]) =>
        findTableDamage(file.with(at, byte ^ (1 << (at % 8)))) === undefined ||
        findTableDamage(file.subarray(0, at)) === undefined,
    );
    expect(missed).toEqual([]);
  });
});

test.each<[string, (file: Buffer) => Buffer]>([
  ["zeros, on which LevelDB aborts,", (file) => file.fill(0, 0, 512)],
  ["a lost end, which LevelDB blames on the disk,", (file) => file.subarray(0, 100)],
])("a table with %s is damage before it is opened", async (_, change) => {
  await withTable(async (dir, table) => {
    writeFileSync(table, change(readFileSync(table)));
    const error = await storageErrorOf(checkFilesBeforeOpen(dir), "damaged");
    expect(error.message).toMatch(/\d+\.ldb/);
  });
});

test("a table is known from a record of the manifest that spans blocks", async () => {
  await withTable(async (dir, table) => {
    writeFileSync(table, readFileSync(table).fill(0, 0, 512));
    await storageErrorOf(checkFilesBeforeOpen(dir), "damaged");
  }, 40_000);
});

test("tables that a crash left unfinished or undeleted are no damage", async () => {
  await withTable(async (dir, table) => {
    for (let number = 1; number < 20; number++) {
      const path = join(dir, `${String(number).padStart(6, "0")}.ldb`);
      if (path !== table) writeFileSync(path, "half");
    }
    await checkFilesBeforeOpen(dir);
  });
});

test("a lost write-ahead file, which LevelDB does not miss, is damage", async () => {
  await withTable(async (dir) => {
    rmSync(fileOf(dir, /\.log$/));
    const error = await storageErrorOf(checkFilesBeforeOpen(dir), "damaged");
    expect(error.message).toMatch(/no write-ahead file/);
  });
});

test("a store in use is not damaged for changing its files while they are checked", async () => {
  await withTable(async (dir) => {
    const db = await openLevelDb(dir, "openExisting");
    const checks = { areDone: false };
    const checking = (async () => {
      for (let round = 0; round < 30; round++) await checkFilesBeforeOpen(dir);
    })().finally(() => (checks.areDone = true));
    const changing = (async () => {
      while (!checks.areDone) await db.compact(Uint8Array.of(1), Uint8Array.of(2));
      await db.close();
    })();
    await Promise.all([checking, changing]);
  });
});

function fileOf(dir: string, name: RegExp): string {
  return join(dir, readdirSync(dir).find((file) => name.test(file)) ?? expect.fail("no such file"));
}
