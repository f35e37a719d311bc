// The store's memory does not grow with the entries of its writes, or with the pages that it reads.
import { Level } from "level";
import { expect, onTestFinished, test, vi } from "vitest";
import { ALL_BOUNDS } from "../../../src/library/level/layout.ts";
import { visitRows } from "../../../src/library/level/opening.ts";
import { ChangeLog } from "../../../src/library/replication/change-log.ts";
import { collectGarbage } from "../../kit/collect-garbage.ts";
import { testFolder } from "../../kit/folders.ts";

function usedBytes(): number {
  collectGarbage();
  const { arrayBuffers, heapUsed } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

test("writes of many small entries keep the log near its limit", () => {
  const maxBytes = 2 * 2 ** 20;
  const entries = Array.from({ length: 500 }, (_, index) => {
    return { key: Buffer.from(`key ${index}`), value: Buffer.alloc(8) };
  });
  const log = new ChangeLog({ maxBytes });
  const before = usedBytes();
  for (let count = 0; count < 100; count++) log.append([{ namespace: "kv", entries }]).commit();
  expect(usedBytes() - before).toBeLessThan(3 * maxBytes);
  expect(log.lastPosition).toBe(100);
});

// LevelDB's binding keeps a copy of the rows of an iterator's last read, which V8 does not see.
test("a visit that stops at a large row ends with an empty read", async () => {
  const db = new Level<string, Buffer>(testFolder(), { valueEncoding: "buffer" });
  onTestFinished(() => db.close());
  for (const name of ["a", "b"]) await db.put(name, Buffer.alloc(2 ** 20));
  const iterator = db.iterator({ ...ALL_BOUNDS, highWaterMarkBytes: 1 });
  const nextv = vi.spyOn(iterator, "nextv");
  vi.spyOn(db, "iterator").mockReturnValue(iterator);
  await visitRows(db, ALL_BOUNDS, () => false);
  const counts = nextv.mock.settledResults.map(({ value }) => (value as unknown[]).length);
  expect(counts).toEqual([1, 0]);
});
