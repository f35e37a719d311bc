// The free space and the reserve of a server's data directory, and the ready store's free space.
import { mkdirSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test, vi } from "vitest";
import { type DiskSpace, MIB } from "../../../src/common/base/room.ts";
import { freeBytesOf } from "../../../src/common/disk/free-space.ts";
import { DiskGauge, measureDataDir } from "../../../src/directory/storage/disk-gauge.ts";
import { VirtualClock } from "../../../src/testing/index.ts";
import { testFolder } from "../../kit/folders.ts";
import { open } from "../../library/level/stores.ts";

test.each([
  [256 * MIB - 1, 256 * MIB],
  [256 * MIB + 1, 256 * MIB + 1],
])("a data directory of %i bytes has a reserve of %i", async (bytes, reserveBytes) => {
  const dir = testFolder();
  const file = path.join(dir, "snapshots", "sparse");
  mkdirSync(path.dirname(file));
  writeFileSync(file, "");
  truncateSync(file, bytes);
  expect((await measureDataDir(dir)).reserveBytes).toBe(reserveBytes);
});

test("a server and the ready store state the free space of their file system", async () => {
  const dir = testFolder();
  const store = await open(dir);
  const { bavail, bsize } = statfsSync(dir);
  // Other processes write to the same disk.
  expect((await store.freeBytes()) / (bavail * bsize)).toBeCloseTo(1, 1);
  expect((await measureDataDir(dir)).freeBytes / (bavail * bsize)).toBeCloseTo(1, 1);
});

test.each([
  ["virtiofs", { bsize: MIB, frsize: 4096 }, 4096_000],
  ["a file system that states zeros", { blocks: 0, bavail: 0, frsize: 4096 }, undefined],
])("the free bytes of 1,000 blocks on %s", (_name, stated, bytes) => {
  expect(freeBytesOf({ bavail: 1000, blocks: 2000, ...stated } as never)).toBe(bytes);
});

test("the gauge has no figure after a failure, and measures until it is stopped", async () => {
  const clock = new VirtualClock();
  const space = { freeBytes: 1, reserveBytes: 2 };
  const measure = vi.fn<() => Promise<DiskSpace>>(async () => space);
  const gauge = new DiskGauge(measure, clock);
  await clock.advance(1);
  expect(gauge.space).toBe(space);
  measure.mockRejectedValueOnce(new Error("no statfs"));
  await clock.advance(5_000);
  expect(gauge.space).toBeUndefined();
  await clock.advance(5_000);
  expect(gauge.space).toBe(space);
  gauge.stop();
  await clock.advance(60_000);
  expect(measure).toHaveBeenCalledTimes(3);
});
