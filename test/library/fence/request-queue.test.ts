// A storage node's queue under overload, in virtual time.
import { expect, test } from "vitest";
import type { MonotonicMs } from "../../../src/common/base/brands.ts";
import { ok } from "../../../src/common/base/result.ts";
import { type Patience, RequestQueue } from "../../../src/library/fence/index.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";

const OVERLOADED = { ok: false, error: { reason: "OVERLOADED" } };

/** Handlers that take processor time, on an event loop that the test turns. */
function busyLoop(maxInFlight?: number, isRelay = false) {
  const loop = { nowMs: 0, started: [] as number[], due: [] as (() => void)[] };
  const queue = new RequestQueue({
    maxInFlight,
    clock: { nowMs: () => loop.nowMs as MonotonicMs },
    timers: {
      after: () => () => {},
      soon: () => {},
      afterReading: (run) => void loop.due.push(run),
    },
  });
  Object.assign(queue, { isRelay });
  const send = (id: number, patience?: Patience, operation?: string) =>
    queue.run(
      () => {
        loop.started.push(id);
        loop.nowMs += 10;
        return Promise.resolve(ok(id));
      },
      patience,
      operation,
    );
  const microtasks = new VirtualClock();
  const turn = async (): Promise<void> => {
    for (const run of loop.due.splice(0)) {
      run();
      await microtasks.settle();
    }
  };
  return { loop, queue, send, turn };
}

test("a burst runs in order, and returns to the event loop after each slice", async () => {
  const { loop, send, turn } = busyLoop();
  const ids = Array.from({ length: 40 }, (_, id) => id);
  const answers = ids.map((id) => send(id));
  const turnsMs = [loop.nowMs];
  while (loop.started.length < ids.length) {
    const beforeMs = loop.nowMs;
    await turn();
    turnsMs.push(loop.nowMs - beforeMs);
  }
  expect(Math.max(...turnsMs)).toBe(60);
  expect(loop.started).toEqual(ids);
  expect(await Promise.all(answers)).toEqual(ids.map((id) => ok(id)));
});

test("a waiting request is dropped when its caller has left or its time is half over", async () => {
  const { loop, send, turn } = busyLoop();
  for (let id = 0; id < 6; id++) void send(id);
  let hasLeft = false;
  const answers = [send(6, { isAbandoned: () => hasLeft }), send(7, { timeoutMs: 100 }), send(8)];
  hasLeft = true;
  loop.nowMs += 50;
  await turn();
  expect(await Promise.all(answers)).toMatchObject([OVERLOADED, OVERLOADED, ok(8)]);
  expect(loop.started.slice(6)).toEqual([8]);
});

test.each([
  [false, 499, true],
  [false, 500, false],
  [true, 4_999, true],
  [true, 5_000, false],
])(
  "as a relay: %s, behind a wait of %i ms, a request is taken: %s",
  async (isRelay, ms, isTaken) => {
    const { loop, send, turn } = busyLoop(undefined, isRelay);
    for (let id = 0; id < 7; id++) void send(id);
    loop.nowMs += ms;
    const answer = send(7);
    await turn();
    expect((await answer).ok).toBe(isTaken);
  },
);

test.each([false, true])(
  "only a relay (%s) keeps its limit through long turns",
  async (isRelay) => {
    const { loop, queue, send, turn } = busyLoop(undefined, isRelay);
    // These are held for a restart of the service.
    for (let count = 0; count < 200; count++) void queue.run(() => new Promise(() => {}));
    for (let id = 0; id < 2; id++) {
      void send(id);
      loop.nowMs += 1_000;
      await new VirtualClock().settle();
      await turn();
    }
    expect((await send(2)).ok).toBe(isRelay);
  },
);

test("10,000 refused callers are told to come back spread over five seconds", async () => {
  const { loop, send, turn } = busyLoop(1);
  const [, ...refused] = await Promise.all(Array.from({ length: 10_001 }, (_, id) => send(id)));
  const delaysMs = refused.map((answer) => (answer.ok ? 0 : (answer.error.retryAfterMs ?? 0)));
  expect([delaysMs[0], delaysMs[2_000], delaysMs.at(-1)]).toEqual([100, 1_100, 5_000]);
  loop.nowMs += 5_000;
  await turn();
  const [, later] = await Promise.all([send(0), send(1)]);
  expect(later).toMatchObject({ error: { retryAfterMs: 100 } });
});

/** Offers a request every `everyMs` for 20 s. Answers the outcomes of the last 10 s. */
async function offer(
  everyMs: number,
  doneAtMs: (nowMs: number, count: number) => number,
  maxInFlight?: number,
) {
  const clock = new VirtualClock();
  const queue = new RequestQueue({ clock, timers: clock, maxInFlight });
  const counts = { inTime: 0, late: 0, refused: 0 };
  const send = async (count: number): Promise<void> => {
    const sentMs = clock.nowMs();
    const handler = async () => {
      const waitMs = doneAtMs(clock.nowMs(), count) - clock.nowMs();
      await new Promise<void>((resolve) => void clock.after(waitMs, resolve));
      return ok(undefined);
    };
    const answer = await queue.run(handler, { timeoutMs: 1_000 });
    if (sentMs < 10_000) return;
    counts[answer.ok ? (clock.nowMs() - sentMs < 1_000 ? "inTime" : "late") : "refused"]++;
  };
  for (let count = 0; count * everyMs < 20_000; count++) {
    clock.after(count * everyMs, () => void send(count));
  }
  await clock.advance(40_000);
  return counts;
}

test("with maxInFlight, a store that does 100 a second does them in time when offered 333", async () => {
  let freeAtMs = 0;
  const { inTime, late } = await offer(
    3,
    (nowMs) => (freeAtMs = Math.max(nowMs, freeAtMs) + 10),
    64,
  );
  expect(inTime).toBeGreaterThan(900);
  expect(late).toBe(0);
});

test("one stuck request in fifty costs the others nothing", async () => {
  const counts = await offer(4, (nowMs, count) => nowMs + (count % 50 === 0 ? 3_000 : 200));
  expect(counts).toMatchObject({ refused: 0, late: 50 });
});

test("handlers that all outlast their callers' attempts lower no limit (law 40)", async () => {
  expect(await offer(4, (nowMs) => nowMs + 2_500)).toMatchObject({ refused: 0, late: 2_500 });
});

test("repeats of a running operation take no place, up to a bound", async () => {
  const { send } = busyLoop(2);
  const ids = ["a", "a", "b", "c", ...Array.from({ length: 8 }, () => "a")];
  const refused: number[] = [];
  for (const [at, operation] of ids.entries()) {
    void send(at, {}, operation).then((answer) => answer.ok || refused.push(at));
  }
  await new VirtualClock().settle();
  expect(refused).toEqual([3, 11]);
});

test("patient callers who offer three times what the processor can do are shed early", async () => {
  const { loop, send, turn } = busyLoop();
  const waitsMs: number[] = [];
  for (let count = 0; loop.nowMs < 20_000; await turn()) {
    for (const sentMs = loop.nowMs; count <= 0.3 * sentMs; count++) {
      const answer = send(count, { timeoutMs: 20_000 });
      void answer.then((one) => one.ok && waitsMs.push(loop.nowMs - sentMs));
    }
    loop.nowMs++;
  }
  expect(waitsMs.length).toBeGreaterThan(1_900);
  expect(Math.max(...waitsMs)).toBeLessThan(2_000);
});

test("handlers that hold the event loop after an await lower the limit, for a while", async () => {
  const { loop, queue, turn } = busyLoop();
  const handler = async () => {
    await new Promise<void>((resolve) => void loop.due.push(resolve));
    return ok((loop.nowMs += 10));
  };
  const burst = async (): Promise<number> => {
    const answers = Array.from({ length: 300 }, () => queue.run(handler));
    while (loop.due.length > 0) await turn();
    return (await Promise.all(answers)).filter((answer) => answer.ok).length;
  };
  expect(await burst()).toBe(300);
  expect(await burst()).toBeLessThan(30);
  loop.nowMs += 4_000;
  expect(await burst()).toBe(300);
});

test("one stall among waiting handlers sheds nothing, and the next one says why", async () => {
  const { loop, queue, send, turn } = busyLoop();
  for (let count = 0; count < 130; count++) void queue.run(() => new Promise(() => {}));
  const afterStall = async () => {
    await send(0);
    const ending = [send(1), send(2)];
    loop.nowMs += 600;
    await Promise.all(ending);
    await turn();
    return send(3);
  };
  expect(await afterStall()).toEqual(ok(3));
  loop.nowMs += 6_000;
  await turn();
  expect(await afterStall()).toEqual(ok(3));
  expect(JSON.stringify(await afterStall())).toMatch(/OVERLOADED.*event loop was busy for 6\d0 ms/);
});
