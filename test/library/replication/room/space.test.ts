// The reserve of a store, and what measuring it costs.
import { expect, test, vi } from "vitest";
import { MIB } from "../../../../src/common/base/room.ts";
import type { Holdings } from "../../../../src/library/replication/holdings/holdings.ts";
import { StoreSpace } from "../../../../src/library/replication/store/space.ts";
import { MemoryStore, VirtualClock } from "../../../../src/testing/index.ts";

const GB = 1e9;

/** The data is in two namespaces. */
async function measured(dataBytes: number, freeBytes: number) {
  const clock = new VirtualClock();
  const store = Object.assign(new MemoryStore(), {
    freeBytes: vi.fn<() => Promise<number>>(async () => freeBytes),
    sizeBytes: vi.fn<() => Promise<number>>(async () => dataBytes / 2),
  });
  const holdings = { namespaces: () => ["one", "two"] } as Holdings;
  const { signal: stopped } = new AbortController();
  const space = new StoreSpace(store, { clock, holdings, stopped, timers: clock });
  const measure = async (): Promise<void> => {
    void space.measureFree().then(() => space.measureData());
    await clock.advance(2_000);
  };
  await measure();
  return { measure, space, store };
}

test.each([
  [MIB, 64 * MIB],
  [420 * MIB, 64 * MIB],
  [440 * MIB, 66 * MIB],
  [800 * GB, 120 * GB],
])("the reserve for %i bytes of data is %i bytes", async (dataBytes, reserveBytes) => {
  const { space } = await measured(dataBytes, 2 * GB);
  expect(space.disk).toEqual({ freeBytes: 2 * GB, reserveBytes });
});

test("a copy leaves 15 % of the data that the store will have, or half of that", async () => {
  const { space } = await measured(800 * GB, 200 * GB);
  const shareAfter = (bytes: number): number => (200 * GB - bytes) / (800 * GB + bytes);
  expect(shareAfter(space.roomBytes(false))).toBeCloseTo(0.15, 9);
  expect(shareAfter(space.roomBytes(true))).toBeCloseTo(0.075, 9);
  space.noteReceived(100 * GB);
  expect(space.disk?.reserveBytes).toBe(135 * GB);
});

test("the data is added up again only when the free space has changed", async () => {
  const { measure, store } = await measured(GB, GB);
  await measure();
  expect(store.sizeBytes).toHaveBeenCalledTimes(2);
  store.freeBytes.mockResolvedValue(GB - 1);
  await measure();
  expect(store.sizeBytes).toHaveBeenCalledTimes(4);
});

test("a call that hangs is not repeated, and the store is asked again once it ends", async () => {
  const { measure, space, store } = await measured(GB, GB);
  let end = (_bytes: number): void => {};
  store.freeBytes.mockReturnValueOnce(new Promise((resolve) => (end = resolve)));
  await measure();
  await measure();
  expect([space.disk, store.freeBytes.mock.calls.length]).toEqual([undefined, 2]);
  end(1);
  await measure();
  await measure();
  expect(space.disk?.freeBytes).toBe(GB);
});
