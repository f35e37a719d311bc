// `cadastre balancer`, and the balancing options of `keyspace update`.
import { expect, test } from "vitest";
import { Movers } from "../move/movers.ts";
import { Operator } from "./operator.ts";

test("settings and a pause show in status, plan and explain", async () => {
  const operator = new Operator();
  await operator.must("keyspace create kv --split-at m --data none");
  const refused = await operator.run("keyspace update kv --balance-by load");
  expect(refused.stderr).toContain("Add --placement auto");
  await operator.must("keyspace update kv --placement auto --balance-by load --balancer advise");
  await operator.startNode("a");
  expect(await operator.must("keyspace update kv --balancer act")).toContain("the balancer acts");
  await operator.must("balancer pause --for 30m");
  expect(await operator.must("balancer plan")).toMatch(/by load: collecting.*\nPaused.*\nNo steps/);
  const explain = `explain range ${await operator.firstRangeId("kv")}`;
  expect(await operator.json(explain)).toMatchObject({ placementReason: "balancerHeld" });
  expect(await operator.must(explain)).toMatch(/yes {2}a is not draining[^]*no {3}the balancer is/);
  await operator.must("balancer resume");
  expect(await operator.json("balancer status")).toMatchObject({ pausedMs: 0, adviseOnly: false });
  expect(await operator.json(explain)).toMatchObject({ placementReason: "byLoad" });
});

test.each([
  ["moves", "--replicas 1", 1],
  ["hand-overs to replicas", "--replicas 2 --min-in-sync 1", 0],
])(
  "local data is balanced by %s",
  async (_, replicas, moveCount) => {
    const movers = new Movers();
    const { operator } = movers;
    movers.reportsLoad = true;
    await movers.start("a", "b");
    await operator.must(`keyspace create kv --split-at g,n,t ${replicas} --placement auto`);
    await operator.wait(15_000);
    await operator.must("keyspace update kv --balance-by load");
    const moves = async () => (await operator.json<{ moves: unknown[] }>("move list")).moves.length;
    const before = await moves();
    const hot = ["a", "h", "o", "u"].filter((key) => movers.admitting(key).includes("a"));
    expect(hot).toHaveLength(2);
    for (let second = 0; second < 80; second++) {
      for (const key of hot) movers.serve(key, 50);
      await operator.wait(1_000);
    }
    expect(new Set(hot.flatMap((key) => movers.admitting(key)))).toEqual(new Set(["a", "b"]));
    expect((await moves()) - before).toBe(moveCount);
  },
  60_000,
);
