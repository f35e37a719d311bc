// The sizes and bytes that a node measures by itself, and the splits that follow from them.
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { compareBytes, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { middleKey } from "../../../src/library/replication/store/middle.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import type { BusyRange } from "../../../src/common/wire/api.ts";
import { there } from "../../kit/there.ts";
import { MoverWorld, textOf } from "./world.ts";

async function loadOf({ cadastre }: MoverWorld): Promise<readonly BusyRange[]> {
  return (await cadastre.client.ownership.getLoad({ keyspace: "kv", limit: 200 })).ranges;
}

async function splitAbove({ cadastre }: MoverWorld, splitBytes: number): Promise<void> {
  const { keyspaces } = cadastre.client;
  await keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" });
  await keyspaces.updateBalancing({ keyspace: "kv", balanceBy: "load", splitBytes });
}

test("an idle range is split at the middle of its data until every part is small enough", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3 });
  await world.fill(100);
  await world.pass(130_000);
  await splitAbove(world, 30_000);
  await world.until(async () => (await world.ranges()).length === 4);
  await world.pass(70_000);
  const sizes = (await loadOf(world)).map(({ rates }) => Math.round(rates.storedBytes / 1_015));
  expect(sizes).toHaveLength(4);
  for (const size of sizes) expect(Math.abs(size - 25)).toBeLessThanOrEqual(3);
});

test("requests at one end do not draw a split by size away from the middle", async () => {
  const world = await MoverWorld.start("a");
  await splitAbove(world, 80_000);
  const load = world.load(["a1", "a2", "a3", "a4"], 500);
  await world.pass(70_000);
  await world.fill(100);
  await world.until(async () => (await world.ranges()).length === 2);
  await load.stop();
  expect(textOf(there((await world.ranges())[1]).span.startKey)).toMatch(/^big[45]/);
});

test("idle ranges are not measured again, and each report lists only a few of them", async () => {
  const splitAt = Array.from({ length: 99 }, (_, at) => `k${100 + at}`);
  const world = await MoverWorld.start("a", { splitAt });
  await world.fill(3);
  await world.pass(70_000);
  const measured = vi.spyOn(world.store("a"), "sizeBytes");
  const reported = vi.spyOn(world.cadastre.client.ownership, "reportLoad");
  await world.pass(70_000);
  expect(measured).not.toHaveBeenCalled();
  const reports = reported.mock.calls.map(([report]) => report);
  expect(Math.max(...reports.map(({ ranges }) => ranges.length))).toBe(40);
  const totals = reports.map(({ ranges, rests = [] }) =>
    [...ranges, ...rests].reduce((sum, { usage }) => sum + usage.storedBytes, 0),
  );
  expect(new Set(totals)).toEqual(new Set([3 * 1_012 + 99]));
  expect(await loadOf(world)).toHaveLength(100);
  await world.fill(1);
  await world.pass(11_000);
  expect(measured).toHaveBeenCalledTimes(1);
});

test("the node counts logged and HTTP bytes, and gives way to an application's figures", async () => {
  const world = await MoverWorld.start("a");
  world.node("a").http((context) => world.write("a", [context], "x".repeat(3_000)).slice(-1_000));
  const routes = await world.cadastre.routes("kv");
  const ratesAfterWrites = async (usage: object): Promise<BusyRange["rates"]> => {
    for (let at = 0; at < 70; at++) {
      await routes.request(`k${at}`, { method: "PUT", body: "y".repeat(9_000) });
      world.node("a").seat.addLoad((await world.rangeOf()).rangeId, usage);
      await world.pass(1_000);
    }
    return there((await loadOf(world))[0]).rates;
  };
  const own = await ratesAfterWrites({});
  expect(own.networkBytes / 10_000).toBeCloseTo(1, 0);
  expect(own.logBytes).toBeGreaterThan(3_000);
  expect(own.storedBytes).toBeGreaterThan(150_000);
  const stated = await ratesAfterWrites({ storedBytes: 7, networkBytes: 5 });
  expect(stated).toMatchObject({ storedBytes: 7, networkBytes: 5 });
  expect(stated.logBytes).toBeGreaterThan(3_000);
});

test("a store whose estimate fails is served all the same, and measured later", async () => {
  const world = await MoverWorld.start("a");
  const measured = vi.spyOn(world.store("a"), "sizeBytes").mockRejectedValue(new Error("no"));
  await world.fill(2);
  await world.pass(20_000);
  expect(await world.append("apple", "1")).toBe("1");
  measured.mockRestore();
  await world.pass(75_000);
  expect(there((await loadOf(world))[0]).rates.storedBytes).toBeGreaterThan(2_000);
});

test("the middle has data on both sides, keeps a position whole, and is near the half", async () => {
  const keyBytes = fc.array(fc.constantFrom(0, 1, 97, 255), { minLength: 2, maxLength: 5 });
  const rows = fc.array(fc.tuple(keyBytes, fc.integer({ min: 0, max: 300 })), { maxLength: 60 });
  const property = fc.property(rows, fc.constantFrom(2, 512), async (all, lengthMax) => {
    const store = new MemoryStore();
    const prefix = lengthMax === 2 ? [] : utf8ToBytes("a/long/common/prefix/");
    const entries = all.map(([key, size]) => {
      return { key: Uint8Array.of(...prefix, ...key), value: new Uint8Array(size) };
    });
    store.write({ namespace: "n", entries });
    const sizes = new Map<string, number>();
    for (const { key, value } of store.entries("n")) {
      const name = key.subarray(0, lengthMax).join();
      sizes.set(name, (sizes.get(name) ?? 0) + 8 + key.length + there(value).length);
    }
    const range = { namespace: "n", span: WHOLE_SPAN };
    const middle = await middleKey(store, range, lengthMax);
    expect(middle !== undefined).toBe(sizes.size > 1);
    if (middle === undefined) return;
    expect(sizes.has(middle.join())).toBe(true);
    expect(entries.some(({ key }) => compareBytes(key, middle) < 0)).toBe(true);
    const total = await store.sizeBytes(range);
    const below = await store.sizeBytes({ ...range, span: { ...WHOLE_SPAN, endKey: middle } });
    expect(Math.abs(below - total / 2)).toBeLessThan(0.03 * total + Math.max(...sizes.values()));
  });
  await fc.assert(property, { numRuns: 300, seed: 1 });
});

test.each([
  ["stay where they are while a node measures nothing", true],
  ["are evened out once every node measures its own", false],
])("large idle ranges %s", async (_, isOld) => {
  const world = await MoverWorld.start("a", { splitAt: ["b", "c", "d", "e", "f", "g", "h"] });
  world.store("a").sizeBytes = async () => 2 ** 29;
  const store = Object.assign(new MemoryStore(), { sizeBytes: async () => (isOld ? 0 : 2 ** 29) });
  await world.startFrom("b", store);
  const { ownership } = world.cadastre.client;
  const report = ownership.reportLoad.bind(ownership);
  const asOld = (request: Parameters<typeof report>[0]) => ({
    ...request,
    ranges: [],
    rests: undefined,
    measuresBytes: undefined,
  });
  const spy = vi
    .spyOn(ownership, "reportLoad")
    .mockImplementation((request, options) =>
      report(isOld && request.owner.nodeId === "b" ? asOld(request) : request, options),
    );
  await world.move("b", "h");
  await world.kill("a");
  await world.start("a");
  await splitAbove(world, 0);
  await world.pass(300_000);
  spy.mockRestore();
  const ofB = (await world.ranges()).filter(({ owner }) => owner?.nodeId === "b");
  expect(ofB).toHaveLength(isOld ? 1 : 4);
});
