/** The groups of a server share its thread, however much each has to apply. */

import { expect, test } from "vitest";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import { Applier } from "../../../../src/directory/replica/apply/applier.ts";
import {
  APPLY_SLICE_MS,
  ApplySlices,
} from "../../../../src/directory/replica/apply/apply-slices.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import { CountingMachine } from "../counting-machine.ts";
import { addBytes, entry } from "../lone-replica.ts";

const GROUPS = 8;
const LENGTH = 100;

/** Groups of one server whose entries take 1 ms each. */
class Groups {
  readonly clock = new VirtualClock();
  readonly #slices = new ApplySlices({ clock: this.clock, timers: this.clock });
  /** In the order of applying. */
  readonly applied: number[] = [];
  readonly appliers = Array.from({ length: GROUPS }, (_, group) => this.#applier(group));

  /** As when a leader's word of what is committed comes in one frame for all. */
  commit(group: number, { count }: { readonly count: number }): void {
    const applier = this.appliers[group] as Applier<unknown, unknown, unknown>;
    applier.beginTurn();
    applier.add(Array.from({ length: count }, (_, at) => entry(at + 1, 1, addBytes(1))));
    applier.apply();
  }

  #applier(group: number): Applier<unknown, unknown, unknown> {
    const applier = new Applier<unknown, unknown, unknown>({
      machine: new CountingMachine((group + 1) as GroupId) as never,
      clock: this.clock,
      slices: this.#slices,
      onApplied: () => {
        this.applied.push(group);
        this.clock.freeze(1);
      },
      onAnswer: () => {},
      onUnreadable: (reason) => expect.fail(reason),
      onSliceDue: () => {
        applier.beginTurn();
        applier.apply();
      },
    });
    return applier;
  }
}

test("the sockets are read after each slice, however many groups replay their logs", async () => {
  const groups = new Groups();
  const { clock, applied } = groups;
  const gaps: number[] = [];
  const read = (sinceMs: number): void => {
    gaps.push(clock.nowMs() - sinceMs);
    const nowMs = clock.nowMs();
    if (applied.length < GROUPS * LENGTH) clock.afterReading(() => read(nowMs));
  };
  const startMs = clock.nowMs();
  for (let group = 0; group < GROUPS; group++) groups.commit(group, { count: LENGTH });
  read(startMs);
  await clock.settle();
  expect(applied).toHaveLength(GROUPS * LENGTH);
  // The first in a turn may leave a moment, in which the next begins a slice of its own.
  expect(Math.max(...gaps)).toBeLessThanOrEqual(2 * APPLY_SLICE_MS);
});

test("a group with little to apply waits for one slice of each group before it, not for their logs", async () => {
  const groups = new Groups();
  groups.commit(0, { count: LENGTH });
  groups.commit(1, { count: LENGTH });
  groups.commit(2, { count: 1 });
  await groups.clock.settle();
  expect(groups.applied.indexOf(2)).toBeLessThanOrEqual(3 * APPLY_SLICE_MS);
  expect(groups.applied).toHaveLength(2 * LENGTH + 1);
});
