// The repair of a keyspace that has more ranges than one plan looks at.
import { expect, test } from "vitest";
import { TUNING } from "../../../src/directory/balancer/tuning.ts";
import { Movers } from "./movers.ts";

test("copies are built and replaced without waiting for ticks", async () => {
  const count = TUNING.looksMax + 100;
  const movers = new Movers();
  await movers.start("a");
  const options = `--kind hash --partitions ${count} --replicas 2 --min-in-sync 1`;
  await movers.operator.must(`keyspace create kv --lease 3s --placement auto ${options}`);
  await movers.operator.wait(3_000);
  await movers.operator.must("keyspace update kv --placement manual --repair-after 0s");
  const layouts = async (ms: number) => {
    await movers.operator.wait(ms);
    return [...new Set(await movers.layout())];
  };
  // Eight moves in each tick of 50 ms would take 13 s.
  await movers.start("b");
  expect(await layouts(2_000)).toEqual(["a:ab"]);
  movers.isIdle = true;
  await movers.kill("b");
  await movers.start("c");
  expect(await layouts(9_000)).toEqual(["a:ac"]);
}, 120_000);
