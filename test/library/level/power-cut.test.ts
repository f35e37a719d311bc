// A zeroed sector is a tear behind what the file WRITTEN counts, and damage within it (law 46).
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { WrittenFile } from "../../../src/library/level/written.ts";
import { NODE_STORES } from "../../chaos/disk/node-stores.ts";
import { testFolder } from "../../kit/folders.ts";
import { there } from "../../kit/there.ts";

const open = there(NODE_STORES["the ready store"]);

function fileOf(dir: string, pattern: RegExp): string {
  return join(dir, there(readdirSync(dir).find((name) => pattern.test(name))));
}

function warnings(): string[] {
  const seen: string[] = [];
  const spy = vi
    .spyOn(process, "emitWarning")
    .mockImplementation((one) => void seen.push(String(one)));
  onTestFinished(() => spy.mockRestore());
  return seen;
}

async function countIn(dir: string): Promise<number | string> {
  const store = await open(dir);
  const count = await store.count().catch(String);
  await store.close();
  return count;
}

/** Five writes, of which the second has lost a sector. The last lies in a later block. */
async function holed(counted: number): Promise<string> {
  const dir = testFolder();
  const store = await open(dir);
  for (let number = 0; number < 5; number++) await store.write(number);
  await store.close();
  const wal = fileOf(dir, /\.log$/);
  writeFileSync(wal, readFileSync(wal).fill(0, 2_048, 2_560));
  await (await WrittenFile.open(dir, counted)).close();
  return dir;
}

test("a tear takes the later writes with it, and is reported once", async () => {
  const [dir, seen] = [await holed(1), warnings()];
  expect([await countIn(dir), await countIn(dir)]).toEqual([1, 1]);
  expect(seen).toEqual([expect.stringMatching(/\d+\.log ended in an unfinished write/)]);
  expect(existsSync(join(dir, "TORN"))).toBe(false);
});

test("the same sector in a counted write is damage, and what was cut off is kept", async () => {
  const dir = await holed(2);
  warnings();
  expect(await countIn(dir)).toMatch(/damaged: newest writes that are missing/);
  expect(readFileSync(join(dir, "TORN")).length).toBeGreaterThan(70_000);
});

test.each<[string, (dir: string) => unknown]>([
  ["is counted", async (dir) => (await WrittenFile.open(dir, 5)).close()],
  ["cannot be judged without a count", (dir) => rmSync(join(dir, "WRITTEN"))],
  ["is in the next log", (dir) => cpSync(fileOf(dir, /\.log$/), join(dir, "000099.log"))],
])("nothing is cut if a later write %s", async (_, prepare) => {
  const [dir, seen] = [await holed(1), warnings()];
  await prepare(dir);
  expect([await countIn(dir), seen]).toEqual([expect.stringMatching(/wrong checksum/), []]);
});

test("a torn write to the manifest is cut off", async () => {
  const [dir, seen] = [testFolder(), warnings()];
  const store = await open(dir);
  await store.write(0);
  await store.close();
  const manifest = fileOf(dir, /^MANIFEST/);
  const whole = readFileSync(manifest);
  const torn = Buffer.concat([whole, Buffer.of(1, 2, 3, 4, 0, 3, 1), Buffer.alloc(768, 7)]);
  writeFileSync(manifest, torn.fill(0, 512));
  expect([await countIn(dir), seen]).toEqual([1, [expect.stringContaining("MANIFEST")]]);
});

test("the count follows the last write of an open store", async () => {
  const dir = testFolder();
  const store = await open(dir);
  for (let number = 0; number < 3; number++) await store.write(number);
  await expect.poll(() => WrittenFile.read(dir), { timeout: 10_000 }).toBe(3);
  await store.close();
});

test("a rotten table does not excuse counted writes that were cut off", async () => {
  const dir = testFolder();
  for (const numbers of [[0, 1, 2, 3], [4]]) {
    const store = await open(dir);
    for (const number of numbers) await store.write(number);
    await store.close();
  }
  const [table, wal] = [fileOf(dir, /\.ldb$/), fileOf(dir, /\.log$/)];
  // The table's first block has only the store's own records.
  writeFileSync(table, readFileSync(table).fill(7, 20, 30));
  writeFileSync(wal, readFileSync(wal).fill(0, 512, 1_024));
  warnings();
  expect(await countIn(dir)).toMatch(/damaged: newest writes that are missing/);
});
