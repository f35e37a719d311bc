// What `explain` says of a range with replicas, and how the verbs that list its copies mark them.
import { expect, test } from "vitest";
import { Movers } from "./movers.ts";

const EXPLAIN = "explain route k --keyspace kv";

/** Node a owns the range, and b and c have its other copies. */
async function threeCopies(flags = ""): Promise<Movers> {
  const movers = new Movers();
  const { operator } = movers;
  movers.isIdle = true;
  await movers.start("a", "b", "c");
  await operator.must(`keyspace create kv --lease 3s --placement auto --replicas 3${flags}`);
  await operator.wait(5_000);
  expect(await operator.owners("kv")).toEqual(["a"]);
  return movers;
}

test.each(["auto", "manual"])("with %s placement, it will fail over, and does", async (who) => {
  const movers = await threeCopies();
  const { operator } = movers;
  await operator.must(`keyspace update kv --placement ${who}`);
  expect(await operator.must(EXPLAIN)).toContain("fails over to an in-sync copy, on b or c.");
  await movers.kill("a");
  await operator.wait(8_000);
  expect((await operator.owners("kv")).join()).toMatch(/^[bc]$/);
});

test("a range that waits for its owner says that it fails over afterwards", async () => {
  const movers = await threeCopies(" --reassign-after 1m");
  await movers.kill("a");
  await movers.operator.wait(15_000);
  expect(await movers.operator.must(EXPLAIN)).toContain("a to come back, and then fails over");
});

test("with all its nodes down, it names each copy, and suggests no loss of data", async () => {
  const movers = await threeCopies(" --repair-after 10m");
  const { operator } = movers;
  await movers.kill("b");
  await movers.kill("c");
  await operator.wait(15_000);
  expect(await operator.must(EXPLAIN)).toContain("waits for a or b or c, because no other node");
  await movers.kill("a");
  await operator.wait(80_000);
  const text = (await operator.must(EXPLAIN)) + (await operator.must("status"));
  expect(text).toContain("(a has no session, b has no session, c has no session); start or");
  expect(text).not.toContain("accept-data-loss");
  await movers.start("c");
  await operator.wait(5_000);
  expect(await operator.owners("kv")).toEqual(["c"]);
});

test("every list of copies marks the one whose node is down, or has stopped", async () => {
  const movers = await threeCopies(" --repair-after 10m");
  const { operator } = movers;
  await operator.stopNode("c");
  await movers.kill("c");
  await movers.kill("b");
  await operator.wait(15_000);
  const rangeId = await operator.firstRangeId("kv");
  for (const line of ["range list kv", `range get ${rangeId}`, "route k --keyspace kv"]) {
    expect(await operator.must(line)).toContain(
      "a (in sync), b (in sync, but down), c (in sync, but stopped)",
    );
  }
});
