// Planned restarts take turns, and a preloaded service gathers its ranges (decision 0103).
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Turns } from "../../../src/directory/balancer/observe/readiness/turns.ts";
import { RootContact } from "../../../src/directory/server/features/placement/root-contact.ts";
import { StorageNode } from "../../../src/library/join/storage-node.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { byCode } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import { RestartingFleet, START_MS } from "./restarting-fleet.ts";

const LONG = { timeout: 120_000 };
const sorted = (ids: readonly string[]): string => ids.toSorted(byCode).join("");

describe.each(["restart", "preloaded"] as const)("in the mode %s", LONG, (mode) => {
  test.each([
    ["ab", 1],
    ["abcdefg", 1],
    ["abcdefgh", 2],
  ])("a scale-in to %s restarts %i at a time", async (ids, count) => {
    const fleet = await RestartingFleet.of(mode, `${ids}z`, 144);
    fleet.startMs = 2_000;
    await fleet.stop("z");
    await fleet.settle();
    expect(fleet.mostAtOnce).toBe(count);
    expect(sorted(fleet.restarts)).toBe(ids);
    expect(fleet.spread).toBeLessThanOrEqual(1);
  });

  test("ranges stay served where they are until their turn, and explain says so", async () => {
    const fleet = await RestartingFleet.of(mode, "abz");
    const z = there(fleet.nodes.get("z"));
    const tookMs = await fleet.stop("z", async () => {
      await fleet.pass(START_MS - 500);
      expect(fleet.counts()).toEqual({ a: 36, b: 24, z: 12 });
      const { epoch, rangeId, span } = there(z.ranges()[0]);
      const claim = { keyspace: "kv", key: span.startKey, epoch, operationId: "op" };
      expect(await fleet.run(z.run(claim, () => 1, { isPosition: true }))).toMatchObject({
        ok: true,
      });
      const { message } = await fleet.run(fleet.client.ownership.explainRange({ rangeId }));
      expect(message).toContain("b waits for its turn to restart");
    });
    expect(tookMs).toBeLessThan(START_MS + 2_000);
  });

  test.each(["abcd", "wxyz"])("a rolling deploy to %s restarts one at a time", async (names) => {
    const fleet = await RestartingFleet.of(mode, "abcd");
    for (const [at, id] of ["a", "b", "c", "d"].entries()) {
      await fleet.stop(id);
      await fleet.pass(START_MS);
      await fleet.add(there(names[at]));
      await fleet.pass(at * 2_500);
    }
    await fleet.settle();
    expect([fleet.mostAtOnce, fleet.spread]).toEqual([1, 0]);
  });

  test("a failover waits for no turn", async () => {
    const fleet = await RestartingFleet.of(mode, "abz");
    await fleet.kill("z");
    await fleet.until({ a: 36, b: 36 }, 11_000);
    await fleet.pass(300);
    expect(sorted([...fleet.restarting])).toBe("ab");
    await fleet.settle();
    expect(fleet.restarts).toHaveLength(2);
  });

  test.each([
    [17_000, 1],
    [60_000, 2],
  ])("with a start of %i ms, a stop ends in time with %i at once", async (startMs, count) => {
    const fleet = Object.assign(await RestartingFleet.of(mode, "abz"), { startMs });
    expect(await fleet.stop("z")).toBeLessThan(19_500);
    await fleet.pass(1_000);
    expect([fleet.mostAtOnce, fleet.counts()]).toEqual([count, { a: 36, b: 36 }]);
  });

  test.each([
    ["one shard", ""],
    ["three shards", "@p"],
  ])("in %s, a stop during a restart sends all ranges to one instance at once", async (_, at) => {
    const fleet = Object.assign(await RestartingFleet.of(mode, "abcz", 64, at), {
      startMs: 15_000,
    });
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "z" }));
    await fleet.cluster.until(() => fleet.restarting.size > 0);
    await fleet.pass(1_000);
    const stoppedId = there(fleet.restarts[0]);
    expect(await fleet.stop(stoppedId)).toBeLessThan(1_000);
    await fleet.pass(3_000);
    expect(fleet.restarting.size).toBe(1);
    fleet.mostAtOnce = 0;
    await fleet.settle();
    expect([fleet.mostAtOnce, Object.values(fleet.counts())]).toEqual([1, [32, 32]]);
  });

  test("a drain has no limit, and takes all its turns", async () => {
    const fleet = Object.assign(await RestartingFleet.of(mode, "abz"), { startMs: 25_000 });
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "z" }));
    await fleet.settle();
    expect([fleet.mostAtOnce, fleet.counts()]).toEqual([1, { a: 36, b: 36 }]);
  });

  test.each([0, 150, 1_000, 3_200])("the turns outlast a leader killed at %i ms", async (atMs) => {
    const fleet = await RestartingFleet.of(mode, "abcz");
    await fleet.stop("z", async () => {
      await fleet.pass(atMs);
      fleet.cluster.crash(await fleet.cluster.leader(SHARD));
    });
    await fleet.settle();
    expect([fleet.mostAtOnce, sorted(fleet.restarts)]).toEqual([1, "abc"]);
  });

  test("an instance that dies in its turn holds up no other for long", async () => {
    const fleet = await RestartingFleet.of(mode, "abcz");
    await fleet.stop("z", async () => {
      await fleet.cluster.until(() => fleet.restarting.has("a"));
      await fleet.kill("a");
      await fleet.cluster.until(() => fleet.restarting.has("b"), 6_000);
    });
    await fleet.settle();
    expect(fleet.counts()).toEqual({ b: 36, c: 36 });
  });

  test.each([16, 32, 128])("three shards with %i ranges share the turns", async (partitions) => {
    const fleet = await RestartingFleet.of(mode, "abcz", partitions, "@p");
    await fleet.stop("z");
    await fleet.settle();
    expect(fleet.mostAtOnce).toBe(1);
    expect(fleet.restarts).toEqual([...new Set(fleet.restarts)]);
  });
});

test("a leader that cannot plan holds no place in the queue", LONG, async () => {
  const fleet = await RestartingFleet.of("preloaded", "abcz", 128, "@");
  fleet.startMs = 8_000;
  await fleet.run(fleet.client.ownership.drainNode({ nodeId: "z" }));
  await fleet.cluster.until(() => fleet.restarts.length > 0);
  const check = Reflect.get(RootContact.prototype, "check");
  const leaders = new Set<RootContact>();
  const spy = vi.spyOn(RootContact.prototype, "check");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: RootContact, nowMs) {
    // The first of the two shards has lost the root.
    return check.call(this, nowMs) && [...leaders.add(this)][0] !== this;
  });
  await fleet.settle();
  expect([sorted(fleet.restarts), fleet.mostAtOnce]).toEqual(["abc", 1]);
  // A later change finds the queue empty.
  await fleet.run(fleet.client.ownership.drainNode({ nodeId: "c" }));
  await fleet.settle();
  expect(sorted(fleet.restarts)).toBe("aabbc");
});

describe("a scale-out", LONG, () => {
  test("takes turns when it is balanced by load", async () => {
    const fleet = await RestartingFleet.of("preloaded", "a", 12);
    await fleet.run(fleet.client.keyspaces.updateBalancing({ keyspace: "kv", balanceBy: "load" }));
    for (const id of "bc") await fleet.add(id);
    for (let ms = 0; ms < 150_000; ms += 250) {
      for (const node of fleet.nodes.values()) {
        for (const { epoch, keyspace, span } of node.ranges()) {
          const admitted = node.seat.guard({ keyspace, key: span.startKey, epoch });
          if (admitted.ok) admitted.value.finish();
        }
      }
      await fleet.pass(250);
    }
    expect([fleet.mostAtOnce, fleet.counts()]).toEqual([1, { a: 4, b: 4, c: 4 }]);
  });

  test("restarts no lazy service", async () => {
    const fleet = await RestartingFleet.of("restart", "a");
    for (const id of "bcd") await fleet.add(id);
    await fleet.until({ a: 18, b: 18, c: 18, d: 18 }, 5_000);
    expect(fleet.restarts).toEqual([]);
  });

  test.each([
    [72, 0, ""],
    [72, 1_500, ""],
    [720, 500, ""],
    [128, 500, "@p"],
  ])(
    "of %i ranges restarts preloaded services %i ms apart once each",
    async (count, gapMs, splits) => {
      const fleet = await RestartingFleet.of("preloaded", "a", count, splits);
      for (const id of "bcd") await fleet.add(id).then(() => fleet.pass(gapMs));
      await fleet.settle();
      expect([sorted(fleet.restarts), fleet.mostAtOnce, fleet.spread]).toEqual(["bcd", 1, 0]);
    },
  );
});

describe("a preloaded service", LONG, () => {
  test("is not restarted for keys that had no owner since before its start", async () => {
    const fleet = await RestartingFleet.of("preloaded", "");
    await fleet.add("a").then(() => fleet.settle());
    await fleet.stop("a");
    await fleet.add("b").then(() => fleet.settle());
    await fleet.run(there(fleet.nodes.get("b")).seat.release("all"));
    await fleet.settle();
    expect([fleet.restarts, fleet.counts()]).toEqual([[], { b: 72 }]);
  });

  test("is restarted again for keys that are granted while it starts", async () => {
    const fleet = Object.assign(await RestartingFleet.of("preloaded", "ayz"), { startMs: 25_000 });
    await fleet.stop("z");
    await fleet.pass(1_000);
    await fleet.run(there(fleet.nodes.get("y")).seat.close({ release: true }));
    await fleet.settle();
    expect([sorted(fleet.restarts), fleet.counts()]).toEqual(["aay", { a: 72 }]);
  });

  test.each(["while it starts", "after its join"])(
    "is restarted for a range that was served %s, and then re-onboarded",
    async (when) => {
      const fleet = await RestartingFleet.of("preloaded", "", 1);
      const { rangeId } = there((await fleet.ranges())[0]).descriptor;
      const serveElsewhere = async () => {
        await fleet.add("z");
        await fleet.cli(`grant --range ${rangeId} --to z`);
        await fleet.pass(1_000);
        await fleet.kill("z");
        fleet.cluster.endHolds();
        await fleet.pass(11_000);
      };
      await fleet.cli("keyspace update kv --placement manual");
      if (when === "while it starts") await fleet.add("a", serveElsewhere);
      else await fleet.add("a").then(serveElsewhere);
      await fleet.cli(`node re-onboard a --range ${rangeId} --yes`);
      await fleet.settle();
      expect([fleet.restarts, fleet.counts()]).toEqual([["a"], { a: 1 }]);
    },
  );

  /** Makes z's first ranges slow to leave. */
  function holdUp(fleet: RestartingFleet, holdMs: number, count = 1): void {
    const slow = new Promise<void>((resolve) => void fleet.cluster.clock.after(holdMs, resolve));
    const z = there(fleet.nodes.get("z"));
    const ids = z
      .ranges()
      .toSorted((a, b) => Buffer.compare(a.span.startKey, b.span.startKey))
      .slice(0, count)
      .map(({ rangeId }) => rangeId);
    StorageNode.add(z, () => ({ releasing: ({ rangeId }) => ids.includes(rangeId) && slow }));
  }

  test.each([
    [800, false, "a"],
    [2_000, false, "aa"],
    [8_000, true, "a"],
    [14_000, true, "aa"],
  ])(
    "whose last range is %i ms late (idle: %s) restarts as %s",
    async (holdMs, isIdle, restarts) => {
      const fleet = Object.assign(await RestartingFleet.of("preloaded", "az"), { isIdle });
      holdUp(fleet, holdMs);
      await fleet.stop("z");
      await fleet.settle();
      expect(sorted(fleet.restarts)).toBe(restarts);
    },
  );

  test("keeps its turn for a late range", async () => {
    const fleet = await RestartingFleet.of("preloaded", "abz");
    holdUp(fleet, 6_000, 4);
    await fleet.stop("z");
    await fleet.settle();
    expect([fleet.restarts.join(""), fleet.mostAtOnce]).toEqual(["aab", 1]);
  });

  test("does not let a failover wait for a slow hand-over", async () => {
    const fleet = await RestartingFleet.of("preloaded", "ayz");
    holdUp(fleet, 30_000, 24);
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "z" }));
    await fleet.pass(1_500);
    await fleet.run(there(fleet.nodes.get("y")).seat.close({ release: true }));
    await fleet.cluster.until(() => there(fleet.counts()["a"]) > 24);
    await fleet.pass(1_300);
    expect(fleet.restarts).toEqual(["a"]);
  });
});

test("shards that have offered tickets to different nodes at once agree on the order", () => {
  const shards = { a: new Turns(), b: new Turns() };
  const waiting = { needsTurn: true, isRestarting: false };
  const report = (id: string, ticket: number, atMs: number) => {
    for (const turns of Object.values(shards)) turns.noteReport(id, { ...waiting, ticket }, atMs);
  };
  const holders = (atMs: number) =>
    Object.values(shards).flatMap((turns) => [
      ...turns.holders(["a", "b"], { instanceCount: 2, isShared: true }, atMs),
    ]);
  for (const [id, turns] of Object.entries(shards)) {
    report(id, 0, 0);
    turns.notePlan(new Map([[id, { isWaiting: true, isPartial: false }]]), () => false, 0);
  }
  report("b", there(shards.b.offerTo("b")).ticket, 0);
  expect(holders(499)).toEqual([]);
  report("a", there(shards.a.offerTo("a")).ticket, 499);
  expect([holders(998), holders(999)]).toEqual([[], ["a", "a"]]);
});
