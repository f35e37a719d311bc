// No drain, stop or failover waits for `incoming` beyond its limit (laws 50 and 54).
import { describe, expect, test, vi } from "vitest";
import type { IncomingRange } from "../../../../src/index.ts";
import { there } from "../../../kit/there.ts";
import { Fleet, listen, LONG, never } from "./fleet.ts";

const failure = (): Promise<never> => Promise.reject(new Error("no snapshot"));

describe("a drain", LONG, () => {
  test.each([
    [299_000, true],
    [301_000, false],
  ])("waits five minutes for a load: one of %i ms is used: %s", async (loadMs, isUsed) => {
    const fleet = await Fleet.pair(loadMs);
    const load = await fleet.drain();
    await fleet.until({ b: 1 }, 301_000);
    expect(fleet.results()).toEqual([isUsed ? load : undefined]);
    expect(fleet.aborts()).toEqual([isUsed ? undefined : "the time to prepare the range is up"]);
    expect(fleet.warnings.join()).toMatch(isUsed ? /^$/ : /has not returned in 300000 ms/);
  });

  test("waits four times as long as the longest load, which includes its early part", async () => {
    let loadMs = 100_000;
    const fleet = await Fleet.pair(() => fleet.after(loadMs).then(() => loadMs));
    await fleet.drain();
    await fleet.until({ b: 1 }, 110_000);
    loadMs = 390_000;
    await fleet.add("c", loadMs);
    await fleet.pass(1_000);
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "b" }));
    await fleet.until({ c: 1 }, 400_000);
    expect(fleet.results()).toEqual([100_000, fleet.loads[1]]);
  });

  test.each([
    ["hangs", never, 300_000],
    ["fails slowly", undefined, 10_000],
  ])("of many ranges is delayed once by a listener that always %s", async (_, own, delayMs) => {
    const load = own ?? (() => fleet.after(delayMs).then(failure));
    const fleet: Fleet = await Fleet.pair(load, { partitions: 100, leaseMs: 60_000 });
    await fleet.drain();
    await fleet.until({ b: 100 }, delayMs + 5_000);
    expect(fleet.loads).toHaveLength(4);
    await fleet.undrain("a");
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "b" }));
    await fleet.until({ a: 100 });
    await fleet.undrain("b");
    // After its pause the node tries again, unless its four listeners are still running.
    await fleet.pass(10 * delayMs);
    await fleet.drain();
    await fleet.until({ b: 100 }, 15_000);
    expect(fleet.loads).toHaveLength(own === never ? 4 : 8);
  });

  test("goes on preparing after three slow failures", async () => {
    const load = () =>
      fleet.loads.length <= 3
        ? fleet.after(11_000).then(failure)
        : fleet.after(15_000).then(() => 1);
    const fleet: Fleet = await Fleet.pair(load, { partitions: 8 });
    await fleet.drain();
    await fleet.until({ b: 8 }, 60_000);
    expect(fleet.results().filter((one) => one === 1)).toHaveLength(5);
  });

  test("goes on preparing while only one range hangs", async () => {
    const load = () => (fleet.loads.length === 1 ? never() : fleet.after(10_000).then(() => 1));
    const fleet: Fleet = await Fleet.pair(load, { partitions: 31 });
    await fleet.drain();
    await fleet.until({ b: 31 }, 310_000);
    expect(fleet.results().filter((one) => one === 1)).toHaveLength(30);
  });

  test("ends although the successor never reports on its load", async () => {
    const fleet = await Fleet.pair(10);
    const { ownership } = fleet.client;
    const send = ownership.reportReadiness;
    vi.spyOn(ownership, "reportReadiness").mockImplementation((report, options) =>
      send({ ...report, preparedAskIds: undefined }, options),
    );
    await fleet.drain();
    await fleet.pass(595_000);
    expect(fleet.counts()).toEqual({ a: 1 });
    await fleet.until({ b: 1 }, 10_000);
  });

  test.each([
    [3_000, 20, 20_000],
    [5, 2_000, 15_000],
  ])("runs four loads of %i ms at a time, for %i ranges", async (loadMs, partitions, withinMs) => {
    let [running, most] = [0, 0];
    const load = async () => {
      most = Math.max(most, ++running);
      await fleet.after(loadMs);
      return running--;
    };
    const fleet: Fleet = await Fleet.pair(load, { partitions });
    await fleet.drain();
    await fleet.until({ b: partitions }, withinMs);
    expect(most).toBe(4);
    expect(fleet.results()).not.toContain(undefined);
  });

  test("does not wait once the owner fails its health check", async () => {
    let isHealthy = true;
    const fleet = await Fleet.pair(never, { partitions: 1 }, { isHealthy: () => isHealthy });
    const { range } = await fleet.drain();
    isHealthy = false;
    await fleet.until({ b: 1 }, 3_000);
    expect([fleet.results(), range.signal.aborted]).toEqual([[undefined], true]);
  });
});

test("the ranges of a sick owner and of a dead one are not prepared", LONG, async () => {
  let isHealthy = true;
  const fleet = await Fleet.pair(never, { partitions: 1 }, { isHealthy: () => isHealthy });
  isHealthy = false;
  await fleet.until({ b: 1 }, 10_000);
  await fleet.kill("a");
  await fleet.add("c", never);
  await fleet.kill("b");
  await fleet.until({ c: 1 }, 5_000);
  expect(fleet.loads).toEqual([]);
});

test("a hand-over that is put off does not keep its successor loading", LONG, async () => {
  const fleet = await Fleet.pair(3_000, { partitions: 2 });
  for (const { epoch, span } of fleet.node("a").ranges()) {
    const claim = {
      keyspace: "kv",
      key: span.startKey,
      epoch,
      operationId: `op-${span.endKey?.[0]}`,
    };
    void fleet.node("a").run(claim, never, { isPosition: true });
  }
  await fleet.advise(false);
  await fleet.pass(45_000);
  expect([fleet.counts(), fleet.loads.length]).toEqual([{ a: 2 }, 2]);
  await fleet.pass(20_000);
  expect(fleet.loads.length).toBeGreaterThan(2);
});

test.each(["drain", "join"])("a range whose load kills is parked after a %s", LONG, async (how) => {
  const fleet = new Fleet({ count: 1 });
  let [poisonId, crashCount] = ["", 0];
  const start = async (id: string): Promise<void> => {
    const node = await fleet.cadastre.join({
      keyspaces: "all",
      id,
      address: `${id}:1`,
      dataDir: id,
    });
    fleet.nodes.set(id, node);
    const load = async ({ rangeId }: Pick<IncomingRange, "rangeId">): Promise<unknown> => {
      if (id === "new") poisonId ||= rangeId;
      await fleet.after(200);
      if (rangeId !== poisonId || !fleet.nodes.delete(id)) return "state";
      crashCount++;
      await node.abandon();
      return fleet.after(2_000).then(() => start(id));
    };
    listen(node, "incoming", load);
    listen(node, "acquired", (range) => range.prepared ?? load(range));
  };
  for (const id of "abcde") await fleet.run(start(id));
  await fleet.create({ partitions: 30, data: "shared" });
  await fleet.pass(30_000);
  if (how === "join") await fleet.run(start("new"));
  else {
    poisonId = there(fleet.node("a").ranges()[0]).rangeId;
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "a" }));
  }
  await fleet.pass(400_000);
  // A node is emptied for each trial of the range, so the look comes soon after one.
  const earlierCount = crashCount;
  await fleet.cluster.until(() => crashCount > earlierCount, 400_000);
  await fleet.pass(20_000);
  const why = await fleet.run(fleet.client.ownership.explainRange({ rangeId: poisonId }));
  expect(why.reason).toBe("parked");
  expect(Object.values(fleet.counts()).reduce((a, b) => a + b)).toBe(29);
  expect(crashCount).toBeLessThan(20);
});

describe("a stop", LONG, () => {
  test("waits for loads although all that its node has seen were quick", async () => {
    const fleet = await Fleet.pair(3_000, { partitions: 16 });
    expect(await fleet.stop()).toBeLessThan(14_000);
    await fleet.until({ b: 16 });
    expect(fleet.results()).not.toContain(undefined);
  });

  test("waits for the first report of a successor that has just joined", async () => {
    const fleet = await Fleet.pair(undefined, { partitions: 2 });
    listen(fleet.node("a"), "incoming", never);
    await fleet.run(fleet.node("b").leave());
    const { ownership } = fleet.client;
    const send = ownership.reportReadiness;
    vi.spyOn(ownership, "reportReadiness").mockImplementation(async (report, options) => {
      if (report.owner.nodeId === "c" && report.incomingMax) await fleet.after(500);
      // The very first report overtakes the node's session, and so is not taken.
      const isEarly = report.owner.nodeId === "c" && !report.incomingMax;
      const owner = { ...report.owner, nodeId: isEarly ? "b" : report.owner.nodeId };
      return send({ ...report, owner }, options);
    });
    await fleet.add("c", 100);
    await fleet.pass(100);
    await fleet.stop();
    await fleet.until({ c: 2 });
    expect(fleet.results()).toEqual([fleet.loads[0], there(fleet.loads[1])]);
  });

  test("does not queue its ranges at a node that has just returned", async () => {
    const fleet = new Fleet({ count: 1 });
    for (const id of "abcd") await fleet.add(id, 3_000);
    await fleet.create({ partitions: 32, data: "shared" });
    await fleet.until({ a: 8, b: 8, c: 8, d: 8 }, 60_000);
    await fleet.run(fleet.node("b").leave());
    await fleet.add("b", 6_000);
    await fleet.pass(3_500);
    fleet.acquired.length = 0;
    expect(await fleet.stop()).toBeLessThan(7_000);
    await fleet.pass(60_000);
    expect(Object.values(fleet.counts()).toSorted((x, y) => x - y)).toEqual([10, 11, 11]);
    expect(fleet.results()).not.toContain(undefined);
  });

  test.each(["stop", "drain"] as const)(
    "or a %s gives a new node a moment to add its listener, if the owner has one",
    async (how) => {
      const fleet = await Fleet.pair(undefined, { partitions: 2 });
      listen(fleet.node("a"), "incoming", never);
      await fleet.run(fleet.node("b").leave());
      await fleet.add("c");
      await fleet.pass(600);
      void fleet.after(200).then(() => listen(fleet.node("c"), "incoming", () => "state"));
      if (how === "stop") await fleet.stop();
      else await fleet.run(fleet.client.ownership.drainNode({ nodeId: "a" }));
      await fleet.until({ c: 2 });
      expect(fleet.results()).toEqual(["state", "state"]);
    },
  );

  test.each([
    ["flushes nothing", {}, false, 18_000],
    ["flushes", {}, true, 5_000],
    ["flushes and has stated its time", { leaveTimeoutMs: 30_000 }, true, 15_000],
  ])("of a node that %s gives up on them in time", async (_, own, flushes, limitMs) => {
    const fleet = await Fleet.pair(never, { partitions: 16 }, own);
    const flushed: unknown[] = [];
    if (flushes) listen(fleet.node("a"), "releasing", (range) => flushed.push(range));
    const tookMs = await fleet.stop();
    expect(tookMs).toBeGreaterThan(limitMs - 1_000);
    expect(tookMs).toBeLessThan(limitMs + 1_000);
    await fleet.until({ b: 16 }, 1_000);
    expect(flushed).toHaveLength(flushes ? 16 : 0);
    await fleet.pass(1_000);
    expect(there(fleet.loads[0]).range.signal.aborted).toBe(true);
  });
});
