// What `status` and `node list` say while storage nodes die, leave, or cannot finish a move.
import { expect, test } from "vitest";
import { FIRST_SHARD } from "../../../src/common/base/brands.ts";
import type { Problem } from "../../../src/common/wire/api.ts";
import { Movers } from "../../cli/move/movers.ts";
import type { Operator } from "../../cli/placement/operator.ts";
import { World } from "../../kit/virtual/world.ts";

async function status(operator: Operator): Promise<string[]> {
  const { problems, verdict } = await operator.json<{ verdict: string; problems: Problem[] }>(
    "status",
  );
  return [verdict, ...problems.map(({ kind, subject }) => `${kind} ${subject}`)];
}

async function cluster(flags: string): Promise<Movers> {
  const movers = new Movers();
  await movers.operator.must(`keyspace create kv --placement auto ${flags}`);
  await movers.start("a", "b");
  return movers;
}

test("a killed node is silent, and only a notice once its range has a new owner", async () => {
  const movers = await cluster("--data none --lease 3s");
  const { operator } = movers;
  await movers.kill("a");
  await operator.wait(2_500);
  expect(await status(operator)).toEqual(["degraded", "nodeSilent a"]);
  expect(await operator.must("node list")).toMatch(/^a +\d+ +silent, .*\nb +\d+ +open, /m);
  await operator.wait(15_000);
  expect(await status(operator)).toEqual(["healthy", "nodeDown a"]);
  expect(await operator.must("status")).toMatch(/^note: node a is down: .*node remove a/m);
  await movers.start("a");
  expect(await status(operator)).toEqual(["healthy"]);
});

test("a dead node leads the list, and the map's summary counts the refused writes", async () => {
  const movers = await cluster("--data local --replicas 2 --min-in-sync 2");
  const { operator } = movers;
  const owners = async () =>
    (await operator.ask(({ directory }) => directory.summarizeRanges({ keyspace: "kv" })))
      .buckets[0]?.owners;
  await operator.wait(15_000);
  expect(await owners()).toEqual([{ nodeId: "a", rangeCount: 1 }]);
  await movers.kill("b");
  await operator.wait(20_000);
  expect(await operator.must("status")).toMatch(
    /^degraded: keyspace kv: writes are refused.*\n.*\nnote: node b is down.*\n.*\nkeyspace kv: w/,
  );
  expect(await owners()).toEqual([{ nodeId: "a", rangeCount: 1, refusingCount: 1 }]);
});

test("a node that has left is at no time a problem", async () => {
  const { operator } = await cluster("--data none");
  await operator.stopNode("a");
  for (let second = 0; second < 15; second++) {
    expect(await status(operator)).toEqual(["healthy"]);
    expect(await operator.json("node list")).toMatchObject({
      nodes: [{ state: "left" }, { state: "up" }],
    });
    await operator.wait(1_000);
  }
});

test("a slow move is no problem, and a stalled one is, also between its attempts", async () => {
  const movers = await cluster("--data local");
  const { operator } = movers;
  const progress = { totalBytes: 1e9, copiedBytes: 1, changedBytes: 0, appliedBytes: 0 };
  movers.slow = (turn) => ({ event: "copying", progress: { ...progress, copiedBytes: turn } });
  await operator.must("node drain a");
  await operator.wait(40_000);
  expect(await status(operator)).toEqual(["healthy"]);
  movers.slow = () => ({ event: "copying", progress });
  await operator.wait(20_000);
  expect(await operator.must("status")).toMatch(
    /1 move stuck: .*\n {2}cause: move \d+ has waited \d+s for b/,
  );
  await operator.wait(48_000);
  expect(await operator.must("status")).toMatch(/1 move stuck: .*\n.* keep failing, the last to b/);
  movers.slow = undefined;
  await operator.wait(5_000);
  expect(await status(operator)).toEqual(["healthy"]);
});

test("a node to which balancing cannot copy anything is listed", async () => {
  const movers = await cluster("--data local --kind hash --partitions 6");
  const { operator } = movers;
  await operator.wait(60_000);
  const progress = { totalBytes: 1e9, copiedBytes: 0, changedBytes: 0, appliedBytes: 0 };
  movers.slow = () => ({ event: "copying", progress });
  await movers.start("c");
  const seen: string[] = [];
  for (let turn = 0; turn < 30; turn++) {
    await operator.wait(5_000);
    seen.push(await operator.must("status"));
  }
  expect(seen.join("")).toContain("copies to c keep failing");
  movers.slow = undefined;
  await operator.wait(60_000);
  expect(await status(operator)).toEqual(["healthy"]);
});

test("an unready node is listed with its own error until it recovers", async () => {
  const world = new World();
  await world.keyspace({ kind: "range", placement: "auto" });
  let isSick = true;
  const isHealthy = (): boolean => {
    if (isSick) throw new Error("the database is down");
    return true;
  };
  await world.join("a", { isHealthy });
  await world.pass(5_000);
  const { directory } = world.cadastre.client;
  const sick = await directory.getVerdict({});
  expect(sick).toMatchObject({
    verdict: "degraded",
    nodes: [{ state: "unready" }],
    problems: [{ summary: "node a is not ready for 1 range of kv" }],
  });
  expect(sick.problems[0]?.cause).toContain("the database is down");
  isSick = false;
  await world.pass(5_000);
  expect(await directory.getVerdict({})).toMatchObject({ problems: [], nodes: [{ state: "up" }] });
});

test("the event of a hand-over says why it was made", async () => {
  const world = new World();
  await world.keyspace({ kind: "range", placement: "auto" });
  const first = await world.join("a");
  await world.pass(2_000);
  await world.join("b");
  await world.pass(2_000);
  await first.leave();
  const { events } = await world.cadastre.client.directory.listEvents({ group: FIRST_SHARD });
  expect(events.slice(0, 2)).toMatchObject([
    { cause: "granted", nodeIds: ["b"], reason: "drain" },
    { cause: "released", nodeIds: ["a"] },
  ]);
});
