/** Groups share a peer's queue: none waits behind another's catching up. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import type { Envelope } from "../../../src/directory/raft/messages.ts";
import { BulkQueue } from "../../../src/directory/net/stream/bulk-queue.ts";
import { SendQueue } from "../../../src/directory/net/stream/send-queue.ts";
import { DEFAULT_TUNING } from "../../../src/directory/net/tuning.ts";
import { append, heartbeat } from "../../integration/net/support.ts";

const KIB = 1024;

function appendOf(group: number, prevIndex: number, bytes: number): Envelope {
  return { ...append(prevIndex, [bytes]), group: group as GroupId };
}

/** "2/a5" for group 2's append after index 5. */
function names(envelopes: readonly Envelope[]): string {
  return envelopes
    .map(({ group, message }) => {
      return "prevIndex" in message ? `${group}/a${message.prevIndex}` : message.kind;
    })
    .join(" ");
}

test("an entry of one group does not wait behind another group's catching up", () => {
  const queue = new SendQueue(DEFAULT_TUNING);
  for (let at = 0; at < 40; at++) queue.push(appendOf(1, at, 100 * KIB));
  queue.push(appendOf(2, 0, 100));
  queue.push(appendOf(3, 0, 100));
  queue.push(appendOf(2, 1, 100));
  expect(names(queue.takeFrame())).toBe("1/a0 2/a0 3/a0 1/a1 2/a1");
  expect(names(queue.takeFrame())).toBe("1/a2 1/a3");
});

test("a group that has had its turn waits for the others', also from frame to frame", () => {
  const queue = new SendQueue(DEFAULT_TUNING);
  for (let at = 0; at < 3; at++) {
    for (const group of [1, 2, 3]) queue.push(appendOf(group, at, 100 * KIB));
  }
  const frames = Array.from({ length: 5 }, () => names(queue.takeFrame()));
  expect(frames).toEqual(["1/a0 2/a0", "3/a0 1/a1", "2/a1 3/a1", "1/a2 2/a2", "3/a2"]);
});

test("who floods the queue loses its own newest messages, and no turn", () => {
  const queue = new SendQueue({ ...DEFAULT_TUNING, bulkBytesMax: 350 * KIB });
  queue.push(appendOf(1, 0, 100 * KIB));
  queue.push(appendOf(2, 0, 100 * KIB));
  for (let at = 1; at <= 4; at++) queue.push(appendOf(1, at, 100 * KIB));
  expect(queue.droppedBulk).toBe(3);
  expect(names(queue.takeFrame())).toBe("1/a0 2/a0");
  expect(names(queue.takeFrame())).toBe("1/a1");
  expect(queue.isEmpty).toBe(true);
});

test("urgent messages of any group still overtake all bulk", () => {
  const queue = new SendQueue(DEFAULT_TUNING);
  for (const group of [1, 2]) queue.push(appendOf(group, 0, 100 * KIB));
  queue.push(heartbeat(1));
  expect(names(queue.takeFrame())).toBe("heartbeat");
});

/** The group with most bytes waiting; undefined when that is none, or several. */
function mostBytes(waiting: ReadonlyMap<number, readonly number[]>): number | undefined {
  const sums = [...waiting].map(([group, items]) => ({
    group,
    bytes: items.length * (10 + group),
  }));
  const [first, second] = sums.toSorted((a, b) => b.bytes - a.bytes);
  if (first === undefined || first.bytes === 0 || first.bytes === second?.bytes) return undefined;
  return first.group;
}

test("each group's order is kept, nothing is lost, and lengths and bytes are those of what waits", async () => {
  const steps = fc.array(
    fc.oneof(
      fc.record({ kind: fc.constant("push" as const), group: fc.nat({ max: 4 }) }),
      fc.record({ kind: fc.constant("take" as const), group: fc.nat({ max: 400 }) }),
      fc.record({ kind: fc.constant("drop" as const), group: fc.constant(0) }),
    ),
    { maxLength: 200 },
  );
  await fc.assert(
    fc.property(steps, (list) => {
      const queue = new BulkQueue();
      const waiting = new Map<number, number[]>();
      let pushed = 0;
      for (const { kind, group } of list) {
        if (kind === "push") {
          queue.push({ envelope: appendOf(group, pushed, 1), bytes: 10 + group });
          waiting.set(group, [...(waiting.get(group) ?? []), pushed++]);
        } else if (kind === "take") {
          const frame: Envelope[] = [];
          expect(queue.moveTo(frame, group, false)).toBe(frame.length);
          for (const { group: from, message } of frame) {
            expect("prevIndex" in message && message.prevIndex).toBe(waiting.get(from)?.shift());
          }
        } else {
          const flooding = mostBytes(waiting);
          if (flooding === undefined) continue;
          queue.dropOne();
          waiting.get(flooding)?.pop();
        }
        const all = [...waiting].flatMap(([of, items]) => items.map(() => 10 + of));
        expect(queue.length).toBe(all.length);
        expect(queue.bytes).toBe(all.reduce((sum, one) => sum + one, 0));
      }
    }),
    { numRuns: 200 },
  );
});
