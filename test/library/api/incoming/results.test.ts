// What `incoming` has loaded reaches `acquired` only for the same span and hand-over (law 54).
import { describe, expect, test } from "vitest";
import type { IncomingRange, WorkContext } from "../../../../src/index.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { Fleet, listen, LONG, never } from "./fleet.ts";

const RANGES = { kind: "range", partitions: undefined } as const;

describe("a prepared hand-over", LONG, () => {
  test("leaves the range with its owner during the load, and passes the result on", async () => {
    const fleet = await Fleet.pair(20_000);
    const load = await fleet.drain();
    const { rangeId, span } = there(fleet.node("a").ranges()[0]);
    expect(load.range).toEqual({
      keyspace: "kv",
      rangeId,
      span,
      epochFloor: 0,
      signal: load.range.signal,
    });
    listen(fleet.node("a"), "releasing", () =>
      expect(fleet.nowMs - load.atMs).toBeGreaterThan(2e4),
    );
    await fleet.pass(19_000);
    expect(fleet.counts()).toEqual({ a: 1 });
    expect(fleet.node("b").owns("kv", "key")).toBe(false);
    expect((await fleet.ranges())[0]?.successor).toBeUndefined();
    await fleet.until({ b: 1 }, 2_000);
    await fleet.pass(120_000);
    expect(fleet.results()).toEqual([load]);
    expect([fleet.aborts(), fleet.warnings]).toEqual([[undefined], []]);
    expect(Object.keys(there(fleet.acquired[0]).range)).not.toContain("prepared");
  });

  test("names the epoch floor of a keyspace that was created again", async () => {
    const fleet = await Fleet.pair(10);
    expect((await fleet.cli("keyspace delete kv --yes --force")).stderr).not.toContain("error");
    await fleet.pass(20_000);
    await fleet.create({ partitions: 2 });
    await fleet.until({ a: 1, b: 1 });
    const { range } = await fleet.drain();
    expect(range.epochFloor).toBeGreaterThan(0);
    expect(range.epochFloor).toBe(fleet.node("b").ranges()[0]?.epochFloor);
  });

  test("keeps its result through a flush that outlasts the lease", async () => {
    const fleet = await Fleet.pair(100);
    listen(fleet.node("a"), "releasing", () => fleet.after(12_000));
    const load = await fleet.drain();
    await fleet.until({ b: 1 });
    expect(fleet.results()).toEqual([load]);
  });

  test("is made for balance too, and in every shard", async () => {
    const fleet = await Fleet.pair(500, { ...RANGES, splitAt: ["g", "m", "t"] });
    await fleet.cluster.split("kv", "m");
    await fleet.advise(false);
    await fleet.until({ a: 2, b: 2 });
    expect(new Set(fleet.results())).toEqual(new Set(fleet.loads));
    expect(fleet.loads).toHaveLength(2);
  });

  test("is shown by explain range and by the balancer's plan", async () => {
    const fleet = await Fleet.pair(30_000);
    const { range } = await fleet.drain();
    await fleet.pass(11_000);
    expect((await fleet.cli(`explain range ${range.rangeId}`)).stdout).toContain(
      "b has been preparing it for 12s; a serves it until the hand-over",
    );
    expect((await fleet.cli("balancer plan --keyspace kv")).stdout).toContain(
      "ranges that their next owners are preparing: 1",
    );
  });

  test("begins only when the node's own lost listener for the keys has returned", async () => {
    const fleet = await Fleet.pair(10);
    await fleet.drain();
    await fleet.until({ b: 1 });
    await fleet.undrain("a");
    let lostAtMs = Infinity;
    listen(fleet.node("b"), "lost", () => fleet.after(9_000).then(() => (lostAtMs = fleet.nowMs)));
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "b" }));
    await fleet.until({ a: 1 });
    await fleet.undrain("b");
    await fleet.drain();
    await fleet.until({ b: 1 });
    expect(fleet.loads[1]?.atMs).toBeGreaterThanOrEqual(lostAtMs);
  });
});

describe("acquired gets nothing, and the signal aborts,", LONG, () => {
  test.each([
    ["during the load", 60_000],
    ["after the load, while the owner flushes", 10],
  ])("if the owner dies %s", async (_, loadMs) => {
    const fleet = await Fleet.pair(loadMs);
    listen(fleet.node("a"), "releasing", never);
    const { range } = await fleet.drain();
    await fleet.pass(1_000);
    await fleet.kill("a");
    let wasAborted = false;
    listen(fleet.node("b"), "acquired", () => (wasAborted = range.signal.aborted));
    await fleet.until({ b: 1 }, 5_000);
    expect([fleet.results(), wasAborted]).toEqual([[undefined], true]);
  });

  test("if the lease of a dead owner ends after its successor was recorded", async () => {
    const fleet = await Fleet.pair(10, { partitions: 1, leaseMs: 30_000 });
    listen(fleet.node("a"), "releasing", never);
    const { range } = await fleet.drain();
    await fleet.pass(1_000);
    await fleet.kill("a");
    await fleet.pass(8_000);
    expect((await fleet.ranges())[0]?.successor?.nodeId).toBe("b");
    await fleet.until({ b: 1 }, 40_000);
    expect([fleet.results(), range.signal.aborted]).toEqual([[undefined], true]);
  });

  test.each([
    ["running", 5_000],
    ["finished", 10],
  ])("if a %s load is called off, and a later hand-over loads again", async (_, loadMs) => {
    const fleet = await Fleet.pair(loadMs);
    listen(fleet.node("a"), "releasing", () => fleet.after(3_000));
    const { range } = await fleet.drain();
    await fleet.pass(1_000);
    await fleet.undrain("a");
    await fleet.cluster.until(() => range.signal.aborted, 2_500);
    await fleet.pass(10_000);
    fleet.acquired.length = 0;
    await fleet.drain();
    await fleet.until({ b: 1 });
    expect(fleet.results()).toEqual([there(fleet.loads[1])]);
  });

  test.each([
    ["split", []],
    ["merged", ["m"]],
  ])("if the range is %s, and the new ranges are loaded anew", async (how, splitAt) => {
    const fleet = await Fleet.pair(5_000, { ...RANGES, splitAt });
    await fleet.drain();
    await fleet.pass(1_000);
    const old = fleet.loads.splice(0);
    const [left, right] = (await fleet.ranges()).map(({ descriptor }) => expectedOf(descriptor));
    const { ownership } = fleet.client;
    const [range, splitKey] = [there(left), Buffer.from("m")];
    if (how === "split") await fleet.run(ownership.splitRange({ group: SHARD, range, splitKey }));
    else await fleet.run(ownership.mergeRanges({ group: SHARD, left: range, right: there(right) }));
    await fleet.until({ b: how === "split" ? 2 : 1 });
    expect(old.map((one) => one.range.signal.aborted)).toEqual(old.map(() => true));
    for (const { prepared, range: owned } of fleet.acquired)
      expect(prepared).toMatchObject({ range: { span: owned.span } });
    expect(new Set(fleet.results())).toEqual(new Set(fleet.loads));
  });

  test("if the listener throws, which is reported", async () => {
    const fleet = await Fleet.pair(() => Promise.reject(new Error("no snapshot")));
    await fleet.drain();
    await fleet.until({ b: 1 }, 2_000);
    expect([fleet.results(), fleet.warnings]).toEqual([[undefined], ["no snapshot"]]);
    expect(fleet.aborts()).toEqual(["the preparation has failed"]);
  });

  test("if two listeners return a result, but not if one of them returns none", async () => {
    const fleet = await Fleet.pair(() => "mine", { ...RANGES, splitAt: ["m"] });
    listen<IncomingRange>(fleet.node("b"), "incoming", ({ span }) => span.endKey && "other");
    await fleet.drain();
    await fleet.until({ b: 2 });
    expect(new Set(fleet.results())).toEqual(new Set([undefined, "mine"]));
    expect(fleet.warnings).toEqual([expect.stringContaining("let all but one return undefined")]);
  });

  test("in the call that follows a failed acquired", async () => {
    const fleet = await Fleet.pair(10);
    listen(fleet.node("b"), "acquired", ({ prepared }) => prepared && Promise.reject(new Error()));
    const load = await fleet.drain();
    await fleet.until({ b: 1 });
    expect([fleet.results(), load.range.signal.aborted]).toEqual([[load, undefined], true]);
  });

  test("if the successor stops, and another one loads the range", async () => {
    const fleet = await Fleet.pair(5_000);
    const { range } = await fleet.drain();
    await fleet.add("c", 5_000);
    await fleet.pass(1_000);
    await fleet.run(fleet.node("b").leave());
    await fleet.until({ c: 1 });
    expect(range.signal.aborted).toBe(true);
    expect(fleet.results()).toMatchObject([{ nodeId: "c" }]);
  });

  test("if the shard's leader changes, and the new one asks again", async () => {
    const fleet = await Fleet.pair(10_000, { partitions: 1 }, {}, 3);
    const { range } = await fleet.drain();
    fleet.cluster.crash(await fleet.cluster.leader(SHARD));
    await fleet.until({ b: 1 }, 30_000);
    expect(range.signal.aborted).toBe(true);
    expect(fleet.results()).toEqual([fleet.loads.at(-1)]);
  });
});

describe("the step is skipped", LONG, () => {
  test("for local data", async () => {
    const fleet = new Fleet();
    for (const id of "ab") await fleet.add(id, 10, { mover: new MemoryStore() });
    await fleet.create({ data: "local", placement: "auto", partitions: 2, replicas: 2 });
    await fleet.pass(20_000);
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "a" }));
    await fleet.until({ b: 2 });
    expect(fleet.loads).toEqual([]);
  });

  test("for a node without a listener, until it has one", async () => {
    const fleet = await Fleet.pair(undefined);
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "a" }));
    await fleet.until({ b: 1 }, 1_000);
    await fleet.undrain("a");
    // By now node a is resting, and would not report for most of a minute.
    await fleet.pass(10_000);
    listen(fleet.node("a"), "incoming", () => "late");
    await fleet.pass(100);
    await fleet.run(fleet.client.ownership.drainNode({ nodeId: "b" }));
    await fleet.until({ a: 1 });
    expect(fleet.results()).toEqual([undefined, "late"]);
  });
});

describe("a worker", LONG, () => {
  async function workers(work: (context: WorkContext) => unknown = () => {}) {
    const fleet = new Fleet();
    await fleet.create({ partitions: 2, data: "shared" });
    const calls: string[] = [];
    const signals: AbortSignal[] = [];
    const start = async (id: string) => {
      const run = async (context: WorkContext) => {
        calls.push(`${id} starts with ${String(context.range.prepared)}`);
        await work(context);
        await new Promise((resolve) => (context.stopping.onabort = resolve));
        calls.push(`${id} stops`);
      };
      const worker = await fleet.run(fleet.cadastre.work("kv", run, { id }));
      listen<IncomingRange>(worker, "incoming", async ({ signal }) => {
        signals.push(signal);
        await fleet.after(3_000);
        calls.push(`${id} has loaded`);
        return "state";
      });
      return worker.on("warning", () => {});
    };
    const a = await start("a");
    await fleet.cluster.until(() => calls.length === 2);
    await fleet.advise(true);
    const b = await start("b");
    await fleet.pass(1_000);
    calls.length = 0;
    await fleet.run(a.leave());
    await fleet.pass(5_000);
    return { b, calls, fleet, signals };
  }

  test("that stops goes on working until its successor has loaded", async () => {
    const { calls, signals } = await workers();
    expect(calls.slice(0, 2)).toEqual(["b has loaded", "b has loaded"]);
    expect(calls.filter((call) => call === "b starts with state")).toHaveLength(2);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, false]);
  });

  test("whose function is interrupted by its stop has used the result", async () => {
    const { fleet, signals, b } = await workers(async ({ stopping }) => {
      await new Promise((resolve) => stopping.addEventListener("abort", resolve));
      stopping.throwIfAborted();
    });
    await fleet.run(b.leave());
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, false]);
  });

  test("whose function throws is called again without the result", async () => {
    const { calls, signals } = await workers(({ range }) => {
      if (range.prepared !== undefined) throw new Error("the catch-up has failed");
    });
    expect(calls.filter((call) => call === "b starts with undefined")).toHaveLength(2);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, true]);
  });
});
