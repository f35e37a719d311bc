// What an owner's leases are counted by when its machine was suspended (law 18).
import { expect, test } from "vitest";
import { GUARD_MS } from "../../../../src/common/base/time/lease-timing.ts";
import { OwnerClock } from "../../../../src/library/fence/process/owner-clock.ts";
import { ms } from "../support.ts";

/** Three clocks of one machine, in step until something happens to them. */
class Machine {
  monotonic = 1_000;
  wall = 1_700_000_000_000;
  uptime = 50_000;
  /** The process is held up for so long before each reading. */
  pauseMs: number;
  readonly clock: OwnerClock;

  constructor({ pauseMs = 0 } = {}) {
    this.pauseMs = pauseMs;
    this.clock = new OwnerClock({
      monotonicMs: () => this.#read("monotonic"),
      wallMs: () => this.#read("wall"),
      uptimeMs: () => this.#read("uptime"),
    });
  }

  pass(ms: number): void {
    this.monotonic += ms;
    this.wall += ms;
    this.uptime += ms;
  }

  #read(source: "monotonic" | "wall" | "uptime"): number {
    this.pass(this.pauseMs);
    return this[source];
  }
}

test("while the machine runs, an owner's clock is the monotonic one", () => {
  const machine = new Machine();
  for (let at = 0; at < 100; at++) {
    machine.pass(7);
    expect(machine.clock.nowMs()).toBe(machine.monotonic);
  }
});

test("a suspend has passed at the first reading after it, once", () => {
  const machine = new Machine();
  const before = machine.clock.nowMs();
  machine.wall += 30_000;
  machine.uptime += 30_000;
  expect(machine.clock.nowMs() - before).toBe(30_000);
  machine.pass(GUARD_MS);
  expect(machine.clock.nowMs() - before).toBe(30_000 + GUARD_MS);
});

test("a suspend that the wall clock does not show is found within a quarter of the guard time", () => {
  const machine = new Machine();
  const before = machine.clock.nowMs();
  machine.uptime += 30_000;
  machine.pass(GUARD_MS / 4);
  expect(machine.clock.nowMs() - before).toBe(30_000 + GUARD_MS / 4);
});

test("a wall clock that is set forward is taken for a suspend, one that is set back for nothing", () => {
  const machine = new Machine();
  const before = machine.clock.nowMs();
  machine.wall -= 5_000;
  expect(machine.clock.nowMs()).toBe(before);
  machine.wall += 8_000;
  expect(machine.clock.nowMs() - before).toBe(8_000);
});

test("a process that is held up between two readings has missed nothing", () => {
  const machine = new Machine();
  for (let at = 0; at < 100; at++) {
    machine.pauseMs = at % 2 === 0 ? 40 : 0;
    expect(machine.clock.nowMs()).toBeLessThanOrEqual(machine.monotonic);
  }
});

test("a process that is held up when it makes its clock still counts all of a suspend", () => {
  const machine = new Machine({ pauseMs: 2 * GUARD_MS });
  machine.pauseMs = 0;
  const before = machine.clock.nowMs();
  machine.uptime += 30_000;
  machine.pass(GUARD_MS / 4);
  expect(machine.clock.nowMs() - before).toBeGreaterThanOrEqual(30_000 + GUARD_MS / 4);
});

test.each([
  ["only the wall clock shows", 0],
  ["both clocks show", 5_000],
])("a suspend that %s counts in full, though the process wakes up slowly", (_, uptimeMs) => {
  const machine = new Machine();
  const before = machine.clock.nowMs();
  const ranFrom = machine.monotonic;
  machine.wall += 5_000;
  machine.uptime += uptimeMs;
  machine.pauseMs = 2 * GUARD_MS;
  machine.clock.nowMs();
  machine.pauseMs = 0;
  const passedMs = 5_000 + machine.monotonic - ranFrom;
  expect(machine.clock.nowMs() - before).toBe(passedMs);
  expect(machine.clock.nowMs() - before).toBe(passedMs);
});

test("by default it reads the machine's monotonic clock, in ms", () => {
  const beforeMs = Number(process.hrtime.bigint()) / 1e6;
  const nowMs = new OwnerClock().nowMs();
  expect(nowMs).toBeGreaterThanOrEqual(beforeMs);
  // The uptime goes in steps, one of which may count as missed.
  expect(nowMs).toBeLessThanOrEqual(Number(process.hrtime.bigint()) / 1e6 + GUARD_MS);
});

test("a deadline that a suspend has reached is over at the first check after it", () => {
  const machine = new Machine();
  const deadlineMs = ms(machine.clock.nowMs() + 5_000);
  expect(machine.clock.isBefore(deadlineMs)).toBe(true);
  machine.wall += 5_000;
  expect(machine.clock.isBefore(deadlineMs)).toBe(false);
});
