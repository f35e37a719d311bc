// A seat whose renewals another thread sends: a busy process keeps its leases, and one that hangs
// loses them. "Busy" is a process clock that is paused: nothing comes to the seat meanwhile.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { Seat } from "../../../../src/library/fence/seat.ts";
import { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import { FakeDirectory, holding } from "../fake-directory.ts";
import { threadOf } from "../fake-thread.ts";
import { LEASE_MS } from "../service-model.ts";
import { epoch } from "../support.ts";

const KEY = utf8ToBytes("a");
/** Longer than a lease lasts here without a renewal, shorter than with those of the thread. */
const BUSY_MS = LEASE_MS + 500;

interface Busy {
  readonly directory: FakeDirectory;
  readonly own: ProcessClock;
  readonly seat: Seat;
  /** Has the process stand still right after a renewal. */
  readonly standStill: (ms: number) => Promise<void>;
}

async function seatWith(thread: "own thread" | "no thread"): Promise<Busy> {
  const directory = new FakeDirectory();
  const own = new ProcessClock(directory.clock);
  const openSender = thread === "own thread" ? threadOf(directory, own) : undefined;
  const seat = await directory.seat({ clock: own, timers: own, openSender });
  await directory.clock.settle();
  await directory.grant(0);
  await directory.pass(2_000);
  const standStill = async (ms: number): Promise<void> => {
    const count = directory.network.callsOf("renew").length;
    while (directory.network.callsOf("renew").length === count) await directory.clock.advance(10);
    // Of the watch nothing comes, either.
    directory.cut(directory.network.addressesOf("watch").slice(-1));
    own.pause();
    await directory.pass(ms);
    own.resume();
  };
  return { directory, own, seat, standStill };
}

function admit(seat: Seat): ReturnType<Seat["guard"]> {
  return seat.guard({ keyspace: "k", key: KEY, epoch: seat.holds()[0]?.epoch ?? epoch(0) });
}

test("a seat is renewed by the thread as it would be by itself", async () => {
  const { directory, seat } = await seatWith("own thread");
  const before = directory.network.callsOf("renew").length;
  await directory.pass(20_000);
  const renewals = directory.network.callsOf("renew").length - before;
  expect(renewals).toBeGreaterThanOrEqual(20);
  expect(renewals).toBeLessThanOrEqual(23);
  expect(admit(seat).ok).toBe(true);
  expect(directory.kinds()).not.toContain("suspect");
});

test("a busy process has lost nothing, and knows it before it is told", async () => {
  const { directory, seat, standStill } = await seatWith("own thread");
  const before = admit(seat);
  if (!before.ok) throw new Error("the range is held");
  await standStill(BUSY_MS);
  // What the thread has said still lies in the inbox.
  expect(before.value.assertStillHeld().ok).toBe(true);
  expect(admit(seat).ok).toBe(true);
  await directory.pass(5_000);
  expect(directory.kinds()).not.toContain("expired");
  expect(before.value.assertStillHeld().ok).toBe(true);
});

test("without the thread it has lost its leases", async () => {
  const { seat, standStill } = await seatWith("no thread");
  await standStill(BUSY_MS);
  expect(admit(seat).ok).toBe(false);
});

test("a process that hangs is renewed for half a lease, and then loses what it holds", async () => {
  const { directory, seat, standStill } = await seatWith("own thread");
  await standStill(LEASE_MS / 2 + LEASE_MS + 100);
  expect(directory.model.ranges[0]?.node).toBeUndefined();
  expect(admit(seat).ok).toBe(false);
});

test("the machine's suspension is no lease time, and breaks what was held (law 18)", async () => {
  const { directory, own, seat, standStill } = await seatWith("own thread");
  const before = admit(seat);
  if (!before.ok) throw new Error("the range is held");
  // The seat's clock has gone on while the common one stood still.
  const standing = standStill(500);
  own.jump(LEASE_MS);
  await standing;
  expect(before.value.assertStillHeld().ok).toBe(false);
  await directory.pass(3_000);
  expect(directory.kinds()).toContain("expired");
});

test("a seat warns of leases that are shorter than three pauses of its process", async () => {
  let pauseMs = 900;
  const { directory } = await holding({ longestPauseMs: () => pauseMs });
  await directory.pass(5_000);
  expect(directory.kinds()).not.toContain("pausesTooLong");
  pauseMs = 1_000;
  await directory.pass(5_000);
  const warnings = directory.events.filter(({ kind }) => kind === "pausesTooLong");
  expect(warnings).toMatchObject([{ longestPauseMs: 1_000, leaseMs: LEASE_MS }]);
});

test("and of every pause that has outlasted a lease", async () => {
  const pausesMs: number[] = [];
  const { directory } = await holding({ longestPauseMs: () => pausesMs.shift() ?? 0 });
  pausesMs.push(2 * LEASE_MS, LEASE_MS / 2, LEASE_MS);
  await directory.pass(5_000);
  const warnings = directory.events.filter(({ kind }) => kind === "pausesTooLong");
  expect(warnings).toMatchObject([{ longestPauseMs: 2 * LEASE_MS }, { longestPauseMs: LEASE_MS }]);
});
