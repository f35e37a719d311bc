// Which silent connections the client replaces, and which it keeps, in virtual time (law 43).
import { expect, onTestFinished, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { ok } from "../../../src/common/base/result.ts";
import { LeaderSearch } from "../../../src/library/client/calls/leader-search.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import { Client } from "../../../src/library/client/client.ts";
import { calledServices } from "../../kit/faults/called-services.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import type { CallContext } from "../../../src/common/wire/api-services.ts";
import { finish, hasSettled, pass } from "../../kit/virtual/time.ts";
import { SENT_AGAIN } from "../../kit/sent-again.ts";
import { type Answer, answer, progressFrame, refuse, snapshotFrame, status } from "./support.ts";

interface Line {
  isForgotten: boolean;
  isClosed: boolean;
  bytesRead: number;
}

const ONE = ["a:1"];
const THREE = ["a:1", "b:1", "c:1"];
const LONG = { deadlineMs: 60_000, attemptMs: 60_000 };
const NEVER = new Promise<never>(() => {});

/** A line that is forgotten carries nothing, and closing it ends none of its calls. */
class SilentLines {
  readonly clock = new VirtualClock();
  readonly lines: Line[] = [];
  readonly client: Client;
  roundTripMs = 2;
  workMs = 0;
  pausedUntilMs = 0;
  ownPauseUntilMs = 0;
  /** So many of the next connections lead nowhere. */
  deadEnds = 0;
  probes = 0;
  /** The address at which nothing is answered. */
  frozen: string | undefined;
  /** What progress frames announce. */
  nextFrameMs: number | undefined;

  constructor(endpoints: readonly string[]) {
    const { clock } = this;
    this.client = new Client({
      endpoints,
      channels: (address) => this.#channel(address),
      clock,
      timers: {
        after: (ms, run) => clock.after(Math.max(ms, this.ownPauseUntilMs - clock.nowMs()), run),
        afterReading: (run) => void clock.after(0.01, run),
        soon: (run) => clock.soon(run),
      },
      prng: Prng.fromSeed(1),
    });
    onTestFinished(() => this.client.close());
  }

  forget(): void {
    for (const line of this.lines) line.isForgotten = true;
  }

  /** Returns how long a lookup took. Infinity: it failed. */
  async lookUp(options: object = LONG): Promise<number> {
    const startMs = this.clock.nowMs();
    let tookMs: number | undefined;
    void this.client.directory.lookup({ keyspace: "k", key: utf8ToBytes("x") }, options).then(
      () => (tookMs = this.clock.nowMs() - startMs),
      () => (tookMs = Infinity),
    );
    while (tookMs === undefined) await this.clock.advance(10);
    return tookMs;
  }

  renew(leaseMs: number): Promise<unknown> {
    const renewal = { owner: { nodeId: "a", incarnation: 1 }, group: 1, ...SENT_AGAIN };
    const limits = { deadlineMs: leaseMs, attemptMs: leaseMs };
    return this.client.ownership.renew({ ...renewal, asOf: 1, except: [] }, limits);
  }

  /** Collects the times at which frames arrive. */
  watch(): number[] {
    const timesMs: number[] = [];
    void (async () => {
      for await (const _ of this.client.watch()) timesMs.push(this.clock.nowMs());
    })();
    return timesMs;
  }

  #channel(address: string): ServerChannel {
    const line = { isForgotten: this.deadEnds-- > 0, isClosed: false, bytesRead: 0 };
    this.lines.push(line);
    const arrive = async (workMs: number): Promise<void> => {
      const pauseMs = Math.max(0, this.pausedUntilMs - this.clock.nowMs());
      // After a pause, the newest connection is served first.
      const orderMs = pauseMs > 0 && line !== this.lines.at(-1) ? 100 : 0;
      await pass(this.clock, pauseMs + orderMs + this.roundTripMs + workMs);
      if (line.isForgotten || address === this.frozen) await NEVER;
    };
    const { nextFrameMs } = this;
    const progress = ok({ ...progressFrame(10), nextFrameMs });
    async function* watch(request: { resumeToken?: unknown }): AsyncGenerator<Answer> {
      await arrive(0);
      yield ok(request.resumeToken === undefined ? snapshotFrame(10, []) : progressFrame(10));
      for (let inMs = 2_000; ; inMs = nextFrameMs ?? 2_000)
        yield await arrive(inMs - 2).then(() => progress);
    }
    const call = (isProbe: boolean, { timeoutMs }: CallContext): Promise<Answer> => {
      if (isProbe) this.probes++;
      return Promise.race([
        arrive(isProbe ? 0 : this.workMs).then(() => (isProbe ? status([]) : answer())),
        pass(this.clock, timeoutMs).then(() => refuse("UNCERTAIN")),
      ]);
    };
    return {
      address,
      services: calledServices((_service, method) =>
        method === "watch"
          ? watch
          : (_request: unknown, context: CallContext) => call(method === "getStatus", context),
      ),
      get bytesRead() {
        return line.bytesRead;
      },
      close: () => (line.isClosed = true),
    };
  }
}

/** A client that has a working connection to each server. */
async function connected(endpoints = ONE, roundTripMs = 2): Promise<SilentLines> {
  const world = new SilentLines(endpoints);
  world.roundTripMs = roundTripMs;
  const watches = endpoints.map(() => world.client.watch()[Symbol.asyncIterator]());
  for (const watch of watches) void watch.next();
  await world.clock.advance(roundTripMs + 1);
  for (const watch of watches) await watch.return?.();
  expect(world.lines).toHaveLength(endpoints.length);
  return world;
}

test.each([
  [1, 60_000],
  [1, 1_100],
  [1, 200],
  [3, 60_000],
  [3, 1_100],
])("with %i servers and attempts of %i ms, a call moves over", async (count, attemptMs) => {
  const world = await connected(THREE.slice(0, count));
  world.forget();
  expect(await world.lookUp({ deadlineMs: 60_000, attemptMs })).toBeLessThan(2_500);
  await world.clock.advance(1_000);
  expect(world.lines).toHaveLength(2 * count);
  expect(world.lines.filter((line) => line.isForgotten !== line.isClosed)).toEqual([]);
});

test("a watch's announced pause starts no check, but it moves over with a call", async () => {
  const world = new SilentLines(ONE);
  world.nextFrameMs = 20_000;
  const timesMs = world.watch();
  await world.clock.advance(45_000);
  expect([timesMs.length, world.probes]).toEqual([4, 0]);
  world.forget();
  await world.lookUp();
  await world.clock.advance(500);
  expect(timesMs).toHaveLength(5);
});

test.each([[ONE], [THREE]])("a quiet watch of %j moves over", async (endpoints) => {
  for (const phaseMs of [100, 1_000, 1_900]) {
    const world = await connected(endpoints);
    const timesMs = world.watch();
    await world.clock.advance(10_000 + phaseMs);
    expect(world.probes).toBe(0);
    world.forget();
    const before = timesMs.length;
    await world.clock.advance(4_000);
    expect(timesMs.length).toBeGreaterThan(before);
  }
});

test("a load balancer that leads to a silent server again is dialled once more", async () => {
  const world = await connected();
  world.forget();
  world.deadEnds = 1;
  expect(await world.lookUp()).toBeLessThan(5_000);
  expect(world.lines.map(({ isClosed }) => isClosed)).toEqual([true, true, false]);
});

test.each([400, 900, 3_000, 20_000])("calls that take %i ms cause no dial", async (workMs) => {
  const world = await connected();
  world.workMs = workMs;
  for (let call = 0; call < 5; call++) expect(await world.lookUp()).toBe(workMs + 2);
  expect(world.lines).toHaveLength(1);
  expect(world.probes).toBeLessThanOrEqual(5 * Math.ceil(workMs / 2_500));
});

test.each([
  [3_400, 0],
  [3_600, 1],
])("a node's call that takes %i ms causes %i probes", async (workMs, probes) => {
  const world = await connected();
  await finish(world.clock, world.renew(10_000));
  world.workMs = workMs;
  await world.lookUp();
  expect(world.probes).toBe(probes);
});

test.each([1_200, 4_000, 9_000])(
  "servers that take %i ms for everything get few probes, and fewer dials (law 51)",
  async (ms) => {
    const world = await connected(THREE);
    world.roundTripMs = ms;
    const limits = { deadlineMs: 20_000, attemptMs: 20_000, hedgeMs: 100 };
    while (world.clock.nowMs() < 120_000) await world.lookUp(limits);
    const dials = world.lines.length - THREE.length;
    expect(dials).toBeLessThanOrEqual(6);
    expect(world.probes - dials).toBeLessThanOrEqual(14);
  },
);

test("a frozen server does not use up the checks that forgotten connections need", async () => {
  const world = await connected(THREE);
  world.frozen = "a:1";
  for (const _ of THREE) world.watch();
  await world.clock.advance(60_000);
  await world.lookUp({ hedgeMs: 100 });
  world.forget();
  expect(await world.lookUp({ ...LONG, attemptMs: 600 })).toBeLessThan(2_500);
});

test.each([2_500, 3_000, 5_000, 10_000])(
  "a node redials within a lease of %i ms",
  async (leaseMs) => {
    const world = await connected();
    await world.lookUp();
    world.forget();
    const renewed = world.renew(leaseMs);
    const isDone = hasSettled(renewed);
    // It is sent after a third of the lease, and the owner stops 250 ms early.
    await world.clock.advance((2 * leaseMs) / 3 - 250);
    expect(isDone()).toBe(true);
    await renewed;
  },
);

test.each([500, 1_200, 2_500])("round trips of %i ms cause at most one dial", async (ms) => {
  const world = await connected(ONE, ms);
  for (let call = 0; call < 20; call++) expect(await world.lookUp()).toBe(ms);
  expect(world.lines.length).toBeLessThanOrEqual(2);
  expect(world.lines[0]?.isClosed).toBe(false);
});

test.each([700, 1_500, 5_000, 50_000])("a server's pause of %i ms loses no answer", async (ms) => {
  const world = await connected();
  world.pausedUntilMs = world.clock.nowMs() + ms;
  expect(await world.lookUp()).toBeLessThan(ms + 200);
  await world.clock.advance(1_000);
  expect(world.lines.filter(({ isClosed }) => !isClosed)).toEqual([world.lines[0]]);
  expect(world.lines[0]?.isClosed).toBe(false);
  expect(world.lines.length).toBeLessThanOrEqual(2 + ms / 4_000);
});

test("the caller's own pause causes no dial", async () => {
  const world = await connected();
  const startMs = world.clock.nowMs();
  // The pause begins before the probe has left, so the answers come only after it.
  world.clock.after(499, () => (world.ownPauseUntilMs = startMs + 4_000));
  world.pausedUntilMs = startMs + 4_100;
  expect(await world.lookUp()).toBeLessThan(4_200);
  expect(world.lines).toHaveLength(1);
});

test("a large answer that is still arriving keeps its connection", async () => {
  const world = await connected();
  world.forget();
  void world.client.directory.lookup({ keyspace: "k", key: utf8ToBytes("x") }, LONG).catch(String);
  for (let ms = 0; ms < 20_000; ms += 100) {
    for (const line of world.lines) line.bytesRead += 1_000;
    await world.clock.advance(100);
  }
  expect(world.lines).toMatchObject([{ isClosed: false }]);
});

test("a spare connection that throws in a search for a leader is closed", async () => {
  const clock = new VirtualClock();
  const closed: string[] = [];
  const channelOf = (name: string, getStatus: () => unknown) =>
    ({ services: { cluster: { getStatus } }, close: () => closed.push(name) }) as never;
  const current = channelOf("current", async () => ok({ groups: [{}] }));
  const spare = channelOf("spare", () => {
    throw new Error("broken");
  });
  const parts = { current: () => current, dial: () => spare, replace: () => {} };
  new LeaderSearch({ clock, timers: clock, ...parts }).begin();
  await finish(clock, pass(clock, 1_000));
  expect(closed).toEqual(["spare"]);
});
