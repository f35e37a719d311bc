// The client's window, against a fake server in virtual time (laws 41 and 43).
import { expect, test } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { ok } from "../../../src/common/base/result.ts";
import type { CallOptions } from "../../../src/library/client/calls/call.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import {
  CallWindow,
  WAITING_CALLS_MAX,
  WINDOW_CALLS,
} from "../../../src/library/client/calls/window.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import type { RequestId } from "../../../src/common/wire/api.ts";
import { finish } from "../../kit/virtual/time.ts";
import { type Answer, answer, FakeNetwork, header, ITEM, refuse, status } from "./support.ts";

const ADDRESSES = ["a:1"];
const DEADLINE_MS = 5_000;

interface Asked {
  readonly group?: number;
  readonly keyspace?: string;
}

/** Answers `perStep` calls in each step of time, oldest first, but none that it `ignores`. */
class PacedServer {
  readonly network = new FakeNetwork();
  readonly clock = this.network.clock;
  readonly client: Client = this.network.client(ADDRESSES);
  /** By how they ended, as in "TRANSIENT notApplied". */
  readonly ends: Record<string, number> = {};
  ignores: (request: Asked) => boolean = () => false;
  /** Beyond it, calls are refused. */
  slots = Infinity;
  readonly #open: (() => void)[] = [];

  constructor(perStep: number, stepMs: number) {
    const step = (): void => {
      for (const reply of this.#open.splice(0, perStep)) reply();
      this.clock.after(stepMs, step);
    };
    this.clock.after(stepMs, step);
    this.network.serve(ADDRESSES, (method, request: Asked) => {
      if (method === "getStatus") return status(ADDRESSES, { 0: 5, 1: 5, 2: 5 });
      if (method === "listKeyspaces")
        return ok({ header: header({ group: 0 }), keyspaces: [], nextPageToken: "" });
      if (this.ignores(request)) return new Promise<Answer>(() => {});
      if (this.#open.length >= this.slots) return refuse("OVERLOADED", { retryAfterMs: 200 });
      return new Promise<Answer>((resolve) => {
        this.#open.push(() => resolve(answer({ group: request.group ?? 1 })));
      });
    });
  }

  grant(options: CallOptions = {}, group = 1, requestId?: RequestId): Promise<unknown> {
    // A grant of two ranges shares no call with others.
    const items = [ITEM, { ...ITEM, rangeId: "1.9.9" }];
    const request = { requestId, group: group as GroupId, items, onlyUnowned: false };
    return this.client.ownership.grant(request, options);
  }

  lookup(keyspace: string, options: CallOptions = {}): Promise<unknown> {
    return this.client.directory.lookup({ keyspace, key: utf8ToBytes("k") }, options);
  }

  burst(length: number, call: () => Promise<unknown> = () => this.grant()): Promise<unknown> {
    const count = (end: string): void => void (this.ends[end] = (this.ends[end] ?? 0) + 1);
    const failed = (error: unknown): void =>
      count(error instanceof CoordinationError ? `${error.reason} ${error.outcome}` : "thrown");
    return Promise.all(Array.from({ length }, () => call().then(() => count("ok"), failed)));
  }

  async msUntil(promise: Promise<unknown>): Promise<number> {
    const startMs = this.clock.nowMs();
    await finish(this.clock, promise);
    return this.clock.nowMs() - startMs;
  }
}

test("a burst that takes several deadlines succeeds whole, and no call is sent twice", async () => {
  const world = new PacedServer(50, 100);
  expect(await world.msUntil(world.burst(10_000))).toBe(20_000);
  expect(world.ends).toEqual({ ok: 10_000 });
  expect(world.network.callsOf("grant")).toHaveLength(10_000);
});

test("a burst succeeds whole at a slow server that refuses what exceeds its slots", async () => {
  const world = new PacedServer(Infinity, 800);
  world.slots = 512;
  await world.msUntil(world.burst(8_000));
  expect(world.ends).toEqual({ ok: 8_000 });
});

test("the window grows to fill a long round trip", async () => {
  const world = new PacedServer(Infinity, 300);
  expect(await world.msUntil(world.burst(7_000, () => world.lookup("k")))).toBe(5 * 300);
  expect(world.ends).toEqual({ ok: 7_000 });
});

test("callers that are all answered at once keep the window that they have earned", async () => {
  const world = new PacedServer(Infinity, 100);
  const round = (): Promise<number> => world.msUntil(world.burst(1_500, () => world.lookup("k")));
  expect([await round(), await round(), await round(), await round()]).toEqual([
    300, 200, 100, 100,
  ]);
  await world.clock.advance(2_000);
  expect(await round()).toBe(300);
});

test("a burst over more keyspaces than the window has places is held back too", async () => {
  const world = new PacedServer(100, 100);
  let made = 0;
  const burst = world.burst(3_000, () => world.lookup(`k${made++}`));
  expect(world.network.callsOf("lookup")).toHaveLength(WINDOW_CALLS + 1);
  await world.msUntil(burst);
  expect(world.ends).toEqual({ ok: 3_000 });
});

test.each([0, 3_000])(
  "when the cluster dies after %i ms, all fail within the deadline, the unsent as not applied",
  async (aliveMs) => {
    const world = new PacedServer(50, 100);
    world.ignores = () => world.clock.nowMs() >= 1_000 + aliveMs;
    const tookMs = await world.msUntil(world.burst(5_000));
    // The server first answers what it has taken.
    expect(tookMs).toBeLessThanOrEqual(aliveMs + (aliveMs > 0 ? 1_200 : 0) + DEADLINE_MS + 200);
    const ids = world.network.callsOf("grant").map(({ request }) => JSON.stringify(request));
    const sent = new Set(ids).size;
    expect(sent).toBeLessThan(4_000);
    expect(world.ends["TRANSIENT notApplied"]).toBe(5_000 - sent);
  },
);

test("a call's own deadline and signal count while it waits, and it is never sent", async () => {
  const world = new PacedServer(50, 100);
  const burst = world.burst(3_000);
  expect(await world.msUntil(world.burst(1, () => world.grant({ deadlineMs: 700 })))).toBe(700);
  const signal = new AbortController();
  world.clock.after(300, () => signal.abort());
  const cancelled = world.burst(1, () => world.grant({ signal: signal.signal }));
  expect(await world.msUntil(cancelled)).toBe(300);
  await world.msUntil(burst);
  expect(world.ends).toEqual({ ok: 3_000, "TRANSIENT notApplied": 2 });
  expect(world.network.callsOf("grant")).toHaveLength(3_000);
});

test("a call that leaves the window keeps only the rest of its own deadline", async () => {
  const world = new PacedServer(Infinity, 1_000);
  void world.burst(WINDOW_CALLS);
  await world.clock.settle();
  world.ignores = () => true;
  const tookMs = await world.msUntil(world.burst(1, () => world.grant({ deadlineMs: 1_500 })));
  expect(world.ends["UNCERTAIN unknown"]).toBe(1);
  expect(tookMs).toBeLessThanOrEqual(1_600);
});

test("a pause of the process does not use up the default deadline of waiting calls", async () => {
  const world = new PacedServer(Infinity, 1_000);
  const first = world.burst(WINDOW_CALLS, () => world.grant({ deadlineMs: 60_000 }));
  const waiting = world.burst(100);
  await world.clock.settle();
  world.clock.freeze(2 * DEADLINE_MS);
  await world.msUntil(Promise.all([first, waiting]));
  expect(world.ends).toEqual({ ok: WINDOW_CALLS + 100 });
});

test("a node's calls, and a call with a given request id, are sent at once", async () => {
  const world = new PacedServer(1, 100);
  const id = await world.client.newRequestId(1 as GroupId);
  void world.burst(2_000);
  const { ownership } = world.client;
  for (const method of ["renew", "accept", "release", "openSession"] as const) {
    const hasRanges = method === "accept" || method === "release";
    const request = (hasRanges ? { group: 1, ranges: [] } : { group: 1 }) as never;
    void world.burst(WINDOW_CALLS + 1, () => ownership[method](request));
    expect(world.network.callsOf(method)).toHaveLength(WINDOW_CALLS + 1);
  }
  void world.burst(1, () => world.grant({}, 1, id));
  expect(world.network.calls.at(-1)?.request).toMatchObject({ requestId: id });
});

test("calls for a dead shard do not hold up another shard or keyspace (law 41)", async () => {
  const world = new PacedServer(Infinity, 10);
  world.ignores = ({ group, keyspace }) => group === 2 || keyspace === "dead";
  void world.burst(2_000, () => world.grant({ deadlineMs: Infinity }, 2));
  void world.burst(2_000, () => world.lookup("dead", { deadlineMs: Infinity }));
  const others = [world.burst(1_000), world.burst(1_000, () => world.lookup("alive"))];
  expect(await world.msUntil(Promise.all(others))).toBeLessThanOrEqual(50);
  expect(world.ends).toEqual({ ok: 2_000 });
});

test("calls that wait long give up their places to others of their kind", async () => {
  const world = new PacedServer(Infinity, 10);
  world.ignores = () => true;
  void world.burst(WINDOW_CALLS, () => world.grant({ deadlineMs: Infinity, attemptMs: 60_000 }));
  await world.clock.settle();
  world.ignores = () => false;
  await world.msUntil(world.burst(1_000));
  expect(world.ends).toEqual({ ok: 1_000 });
});

test("calls that fill the window can make the calls that they depend on", async () => {
  const world = new PacedServer(Infinity, 10);
  const request = { keyspace: "unknown", splitKeys: [] } as never;
  const burst = world.burst(2_000, () => world.client.keyspaces.defineRanges(request));
  expect(await world.msUntil(burst)).toBe(0);
  expect(world.ends).toEqual({ "NOT_FOUND notApplied": 2_000 });
});

test("closing the client ends the waiting calls as not applied", async () => {
  const world = new PacedServer(0, 1_000);
  const burst = world.burst(WINDOW_CALLS + 100);
  await world.clock.settle();
  world.client.close();
  expect(await world.msUntil(burst)).toBe(0);
  expect(world.ends).toEqual({ "UNCERTAIN unknown": WINDOW_CALLS, "TRANSIENT notApplied": 100 });
  expect(world.clock.pendingCount, "only the server's timer").toBe(1);
});

test("a call beyond the limit of the queue is refused at once", async () => {
  const clock = new VirtualClock();
  const window = new CallWindow({ clock, timers: clock, defaultDeadlineMs: Infinity });
  const call = { method: "grant", target: "1", options: {}, start: () => new Promise(() => {}) };
  let refused = 0;
  for (let made = 1; made < WINDOW_CALLS + WAITING_CALLS_MAX; made++) void window.run(call);
  window.run(call).catch(() => refused++);
  await expect(window.run(call)).rejects.toMatchObject({
    reason: "OVERLOADED",
    outcome: "notApplied",
    message: expect.stringContaining("start fewer at once") as string,
  });
  expect(refused).toBe(0);
});
