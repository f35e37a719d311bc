/** The heap of reminders: the earliest comes first, and stale ones do not pile up (law 9). */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  DueQueue,
  type Reminder,
} from "../../../../../src/directory/machine/shard/leases/due-queue.ts";

type Step = { readonly id: number; readonly inMs: number } | { readonly passMs: number };

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ id: fc.integer({ min: 0, max: 20 }), inMs: fc.integer({ min: 1, max: 200 }) }),
  fc.record({ passMs: fc.integer({ min: 1, max: 5 }) }),
);

/** Subjects with one deadline each, which moves; the queue is told of each move. */
class Subjects {
  readonly queue = new DueQueue();
  readonly deadlines = new Map<string, number>();
  readonly dueMsOf = (reminder: Reminder): number | undefined => {
    const { importId, deadlineMs } = reminder as Extract<Reminder, { kind: "import" }>;
    return this.deadlines.get(importId) === deadlineMs ? deadlineMs : undefined;
  };

  move(importId: string, deadlineMs: number): void {
    this.deadlines.set(importId, deadlineMs);
    this.queue.add({ kind: "import", deadlineMs, importId }, deadlineMs);
  }

  /** What the queue gives up to a time, by name. */
  take(timeMs: number): string[] {
    const taken: string[] = [];
    for (;;) {
      const reminder = this.queue.takeUpTo(timeMs, this.dueMsOf);
      if (reminder?.kind !== "import") return taken;
      taken.push(reminder.importId);
      this.deadlines.delete(reminder.importId);
    }
  }
}

test("whatever moves and is swept out, each thing is due exactly at its last deadline", async () => {
  const run = (steps: readonly Step[]): void => {
    const subjects = new Subjects();
    let nowMs = 0;
    for (const one of steps) {
      if ("passMs" in one) {
        nowMs += one.passMs;
        const due = [...subjects.deadlines].filter(([, deadlineMs]) => deadlineMs <= nowMs);
        expect(new Set(subjects.take(nowMs))).toEqual(new Set(due.map(([id]) => id)));
      } else subjects.move(`i${one.id}`, nowMs + one.inMs);
      subjects.queue.sweep(subjects.dueMsOf);
      const next = subjects.deadlines.size === 0 ? undefined : earliest(subjects.deadlines);
      expect(subjects.queue.nextMs(subjects.dueMsOf)).toBe(next);
    }
  };
  await fc.assert(fc.property(fc.array(step, { minLength: 100, maxLength: 400 }), run), {
    numRuns: 200,
  });
});

test("stale reminders are swept out behind live ones whose turn is far away", () => {
  const subjects = new Subjects();
  subjects.move("first", 1);
  for (let at = 0; at < 100; at++) subjects.move(`i${at}`, 1_000_000 + at);
  for (let move = 0; move < 10_000; move++) {
    subjects.move(`i${move % 100}`, 2_000_000 + move);
    subjects.queue.sweep(subjects.dueMsOf);
    expect(subjects.queue.size).toBeLessThan(400);
  }
});

function earliest(deadlines: ReadonlyMap<string, number>): number {
  return Math.min(...deadlines.values());
}
