// `cadastre balancer`, and the balancing options of `keyspace update`.
import { expect, test } from "vitest";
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
  await operator.must("balancer resume");
  expect(await operator.json("balancer status")).toMatchObject({ pausedMs: 0, adviseOnly: false });
  expect(await operator.json(explain)).toMatchObject({ placementReason: "byLoad" });
});
