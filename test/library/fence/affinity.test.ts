// Mode affinity: while the directory is away, owners go on serving on the last map, and say so (law
// 14). Whoever hears from the directory, or has not asked it for a while, stops as everybody does.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { slowWays } from "../client/slow-ways.ts";
import { ADDRESSES, FakeDirectory, type SeatedWorld } from "./fake-directory.ts";
import { LEASE_MS } from "./service-model.ts";

const KEY = utf8ToBytes("a");

async function holding(servesOn: boolean): Promise<SeatedWorld> {
  const directory = new FakeDirectory();
  directory.model.servesOn = servesOn;
  const seat = await directory.seat();
  await directory.grant(0);
  expect(seat.isHeld("k", KEY)).toBe(true);
  return { directory, seat };
}

function admits({ seat }: SeatedWorld): boolean {
  const [hold] = seat.holds();
  return hold !== undefined && seat.guard({ keyspace: "k", key: KEY, epoch: hold.epoch }).ok;
}

test("an owner serves on beyond its lease while nobody answers it, and counts what it admits", async () => {
  const world = await holding(true);
  const { directory, seat } = world;
  directory.cut(ADDRESSES);
  await directory.clock.advance(LEASE_MS - 400);
  expect([admits(world), seat.affineCount]).toEqual([true, 0]);
  for (let lease = 0; lease < 4; lease++) {
    await directory.clock.advance(LEASE_MS);
    expect(seat.holds()).toMatchObject([{ kind: "affine" }]);
    expect(admits(world)).toBe(true);
  }
  expect(seat.affineCount).toBe(4);
  expect(directory.kinds().filter((kind) => kind === "affine")).toHaveLength(1);
  expect(directory.kinds()).not.toContain("expired");
});

test.each([0.65, 0.8])("an answer after %d of the lease does not end that", async (share) => {
  const directory = new FakeDirectory();
  Object.assign(directory.model, { servesOn: true, leaseMs: 10_000 });
  let wayMs = 2;
  slowWays(directory.network, () => wayMs);
  const [seat] = await Promise.all([directory.seat(), directory.pass(300)]);
  await directory.grant(0);
  await directory.pass(1_000);
  wayMs = share * 10_000;
  const before = directory.network.callsOf("renew").length;
  while (directory.network.callsOf("renew").length === before) await directory.pass(50);
  wayMs = Infinity;
  await directory.clock.advance(60_000);
  expect(directory.kinds()).not.toContain("expired");
  expect(admits({ directory, seat })).toBe(true);
});

test("in an exclusive keyspace it stops", async () => {
  const world = await holding(false);
  world.directory.cut(ADDRESSES);
  await world.directory.clock.advance(LEASE_MS);
  expect([admits(world), world.seat.affineCount]).toEqual([false, 0]);
});

test("the directory's first word is what counts: here that its leases have ended", async () => {
  const world = await holding(true);
  const { directory, seat } = world;
  directory.cut(ADDRESSES);
  await directory.clock.advance(2 * LEASE_MS);
  expect(admits(world)).toBe(true);
  directory.isSessionOpen = false;
  directory.heal();
  await directory.clock.advance(LEASE_MS);
  expect(directory.kinds()).toContain("ended");
  expect(seat.isHeld("k", KEY)).toBe(false);
});

test("a process that slept through its lease stops first, and does not begin again", async () => {
  const directory = new FakeDirectory();
  directory.model.servesOn = true;
  let sleptMs = 0;
  const clock = { nowMs: () => (directory.clock.nowMs() + sleptMs) as never };
  const seat = await directory.seat({ clock });
  await directory.grant(0);
  expect(seat.isHeld("k", KEY)).toBe(true);
  sleptMs = 60_000;
  expect(seat.isHeld("k", KEY)).toBe(false);
  directory.cut(ADDRESSES);
  await directory.clock.advance(3 * LEASE_MS);
  expect(seat.isHeld("k", KEY)).toBe(false);
  expect(directory.kinds()).not.toContain("affine");
});
