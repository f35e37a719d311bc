// What an owner's guard makes of clocks that stop or are set (law 18).
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { OwnerClock } from "../../../src/library/fence/process/owner-clock.ts";
import type { Seat } from "../../../src/library/fence/seat.ts";
import { FakeDirectory } from "./fake-directory.ts";
import { LEASE_MS } from "./service-model.ts";
import { epoch } from "./support.ts";

const HOUR_MS = 3_600_000;

/** A seat that holds a range, on a machine whose wall clock can be set. */
async function machine(): Promise<{
  readonly directory: FakeDirectory;
  readonly seat: Seat;
  readonly wall: { stepMs: number };
  readonly isAdmitted: () => boolean;
}> {
  const directory = new FakeDirectory();
  const wall = { stepMs: 0 };
  const monotonicMs = (): number => directory.clock.nowMs();
  const clock = new OwnerClock({
    monotonicMs,
    wallMs: () => monotonicMs() + wall.stepMs,
    uptimeMs: monotonicMs,
  });
  const seat = await directory.seat({ clock });
  await directory.clock.settle();
  await directory.grant(0);
  const held = seat.holds()[0]?.epoch ?? epoch(0);
  const isAdmitted = (): boolean => {
    const admitted = seat.guard({ keyspace: "k", key: utf8ToBytes("a"), epoch: held });
    if (admitted.ok) admitted.value.finish();
    return admitted.ok;
  };
  expect(isAdmitted()).toBe(true);
  return { directory, seat, wall, isAdmitted };
}

test("the first write after a suspension that outlasted the lease is refused", async () => {
  const { directory, isAdmitted, wall } = await machine();
  // The monotonic clock stood still, and so did every timer.
  wall.stepMs += 10_000;
  expect(isAdmitted()).toBe(false);
  await directory.pass(2_000);
  expect(isAdmitted()).toBe(true);
});

test("a wall clock that is set back or forward never makes a lease longer", async () => {
  for (const stepMs of [-HOUR_MS, HOUR_MS]) {
    const { directory, isAdmitted, seat, wall } = await machine();
    const before = seat.holds()[0]?.remainingMs ?? 0;
    wall.stepMs += stepMs;
    expect(seat.holds()[0]?.remainingMs).toBeLessThanOrEqual(before);
    await directory.pass(3_000);
    expect(seat.holds()[0]?.remainingMs).toBeLessThanOrEqual(LEASE_MS);
    expect(isAdmitted()).toBe(true);
  }
});
