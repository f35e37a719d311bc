// Owners that are slow, frozen or unreachable, which a client has to tell apart (laws 39 and 40).
import { expect, test } from "vitest";
import { failed, ok } from "../../../../src/common/base/result.ts";
import type { Send } from "../../../../src/library/client/index.ts";
import {
  LEASE_MS,
  LEFT,
  MOVED,
  redirect,
  REFUSED_CONNECTION,
  RoutingBench,
  said,
  warmBench,
} from "./routing-bench.ts";

const PATIENT = { deadlineMs: 60_000 };

/** The first attempt at `nodeId` is answered after `ms`, if it is still open. */
function slowFirst(world: RoutingBench, ms: number, nodeId = "n1"): Send<string> {
  let isFirst = true;
  return async (to) => {
    if (!isFirst || to.nodeId !== nodeId) return world.send(to);
    isFirst = false;
    await world.after(Math.min(ms, to.timeoutMs));
    return ms < to.timeoutMs ? ok("first") : failed(REFUSED_CONNECTION);
  };
}

test.each(["hangs", REFUSED_CONNECTION, said("OVERLOADED"), said("TRANSIENT")] as const)(
  "the first attempt waits for a slow handler, whatever becomes of the repeats (%#)",
  async (repeats) => {
    const { cache, world } = await warmBench();
    world.nodes = () => repeats;
    const { value } = await world.run(cache.withOwner("a", slowFirst(world, 59_000), PATIENT));
    expect(value).toBe("first");
    expect(world.sent.length).toBeLessThan(60);
  },
);

test("a dead connection to a live owner costs a second, and its call is cancelled", async () => {
  const { cache, world } = await warmBench();
  const [startMs, cancelledMs] = [world.clock.nowMs(), [] as number[]];
  const send = slowFirst(world, Infinity);
  const routed = cache.withOwner("a", (to, control) => {
    control?.onAbandoned(() => cancelledMs.push(world.clock.nowMs() - startMs));
    return send(to);
  });
  expect([(await world.run(routed)).value, cancelledMs]).toEqual(["n1", [1_001]]);
});

test("repeats overlap, and attempts with attemptMs do not", async () => {
  const overlaps = async (attemptMs?: number): Promise<Set<boolean>> => {
    const world = new RoutingBench();
    world.nodes = () => "hangs";
    await world.ask(await world.warm(), "a", { attemptMs });
    const endsMs = world.sent.map(({ atMs, timeoutMs }) => atMs + timeoutMs);
    return new Set(world.sent.slice(1).map(({ atMs }, at) => atMs < (endsMs[at] ?? 0)));
  };
  expect([await overlaps(), await overlaps(500)]).toEqual([new Set([true]), new Set([false])]);
});

test.each([true, false])(
  "an answer may follow the hand-over's news; watching: %s",
  async (watch) => {
    const { cache, world } = await warmBench({ watch });
    world.nodes = () => "hangs";
    world.clock.after(3_990, () => {
      world.commit(MOVED);
      world.nodes = ({ nodeId }) =>
        nodeId === "n2" ? undefined : watch ? "hangs" : redirect(MOVED);
    });
    const { value } = await world.run(cache.withOwner("a", slowFirst(world, 4_200), PATIENT));
    expect([value, world.sent.filter(({ nodeId }) => nodeId === "n2")]).toEqual(["first", []]);
  },
);

test("a response that keeps arriving is neither repeated nor left", async () => {
  const { cache, world } = await warmBench({ watch: true });
  world.clock.after(2_000, () => world.commit(MOVED));
  let calls = 0;
  const routed = cache.withOwner("a", async ({ nodeId }, control) => {
    calls++;
    for (let part = 0; part < 8; part++) await world.after(500).then(() => control?.noteProgress());
    return ok(nodeId);
  });
  expect([(await world.run(routed)).value, calls]).toEqual(["n1", 1]);
});

test("a slow call that followed a redirect stays when the map catches up", async () => {
  const { cache, world } = await warmBench();
  world.commit(MOVED);
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? redirect(MOVED) : "hangs");
  const routed = await world.run(cache.withOwner("a", slowFirst(world, 8_000, "n2"), PATIENT));
  expect([routed.value, world.lookups.length]).toEqual(["first", 1]);
});

test("a frozen owner is left within 300 ms of the map's change", async () => {
  const { cache, world } = await warmBench({ watch: true });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? "hangs" : undefined);
  world.clock.after(5_000, () => world.commit(MOVED));
  const ended = await world.ask(cache);
  expect(ended).toMatchObject({ value: "n2" });
  expect(ended.tookMs).toBeLessThan(5_300);
});

test("slow calls to 50 ranges cost a lookup each, less than one a second, and no report", async () => {
  const world = new RoutingBench();
  const keys = Array.from({ length: 50 }, (_, at) => (at === 0 ? "" : `k${100 + at}`));
  world.commit(
    ...keys.map((start, at) => ({ ...LEFT, id: `r${at}`, start, end: keys[at + 1] ?? "" })),
  );
  const cache = await world.warm();
  world.nodes = () => "hangs";
  await world.run(
    Promise.all(keys.map((key) => cache.withOwner(key, slowFirst(world, 40_000), PATIENT))),
  );
  expect(world.lookups.flatMap((lookup) => lookup.keys).length).toBeLessThan(50 + 40);
  expect(world.network.callsOf("reportLinks")).toEqual([]);
});

test.each([REFUSED_CONNECTION, said("WRONG_NODE")])(
  "an owner that is not at its address is reported after a lease, and every 10 s (%#)",
  async (signal) => {
    const { cache, world } = await warmBench({ watch: true });
    world.nodes = () => signal;
    const limits = { deadlineMs: LEASE_MS + 25_000 };
    await world.run(Promise.all(["a", "b", "c"].map((key) => world.begin(cache, key, limits))));
    const reports = world.network.callsOf("reportLinks");
    // No server of this world says that it leads, so each report is sent twice.
    expect(reports).toHaveLength(2 * 3);
    expect(reports[0]?.request).toMatchObject({ links: [{ nodeId: "n1", address: "n1:1" }] });
    expect(reports[0]?.atMs).toBeGreaterThan(LEASE_MS);
  },
);

test("one refused connection is not reported", async () => {
  const { cache, world } = await warmBench({ watch: true });
  world.nodes = () => REFUSED_CONNECTION;
  await world.run(world.begin(cache, "a", { deadlineMs: 100 }));
  await world.clock.advance(40_000);
  expect(world.network.callsOf("reportLinks")).toEqual([]);
});

test.each([12_000, 21_000, 33_000, 45_000])(
  "a client that was itself cut off for %i ms reports no owner when it returns",
  async (ms) => {
    const { cache, world } = await warmBench();
    world.isUp = false;
    world.nodes = () => REFUSED_CONNECTION;
    const returnMs = world.clock.nowMs() + ms;
    world.clock.after(ms, () => (world.isUp = true));
    world.clock.after(ms + 3_000, () => (world.nodes = () => undefined));
    expect(await world.ask(cache, "a", PATIENT)).toMatchObject({ value: "n1" });
    await world.clock.advance(20_000);
    const reports = world.network.callsOf("reportLinks");
    expect(reports.filter(({ atMs }) => atMs >= returnMs)).toEqual([]);
  },
);

test("closing the cache ends the attempts that a cancelled operation has left open", async () => {
  const { cache, world } = await warmBench();
  const caller = new AbortController();
  let openCount = 0;
  const send: Send<never> = (_, control) => {
    openCount++;
    control?.onAbandoned(() => openCount--);
    return new Promise(() => {});
  };
  const ended = cache.withOwner("a", send, { ...PATIENT, signal: caller.signal }).catch(() => {});
  await world.clock.advance(1_200);
  caller.abort();
  await ended;
  expect(openCount).toBe(2);
  void cache.close();
  await world.clock.advance(110);
  expect(openCount).toBe(0);
});
