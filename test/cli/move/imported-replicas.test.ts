// Replicas from a CockroachDB listing, from `cadastre import` to a failover.
import { expect, test } from "vitest";
import { COPY_TUNING } from "../../../src/directory/balancer/view/copies.ts";
import { TUNING } from "../../../src/directory/balancer/tuning.ts";
import { Movers } from "./movers.ts";

const LISTING = "start_key\tend_key\treplicas\tlease_holder\nNULL\tNULL\t{1,2,3}\t1\n";
const IMPORT = "import map --keyspace kv --apply --as node-1=a --as node-2=y --as node-3=z";

/** Left to itself, the planner would choose b and c. */
async function imported(...nodes: string[]): Promise<Movers> {
  const movers = new Movers();
  movers.operator.input = LISTING;
  await movers.operator.must(`${IMPORT} --min-in-sync 1`);
  await movers.start("b", "c", ...nodes);
  return movers;
}

test.each([
  ['"a","b","c"', "", { replicas: 3, minInSync: 2 }],
  ['"a","b"', " --min-in-sync 2", { replicas: 2, minInSync: 2 }],
  ['"a","b"', "", "State --min-in-sync"],
  ['"a"', " --min-in-sync 2", "above the number of copies, 1"],
])("a map with the replicas %s%s gets its minimum, or is refused", async (ids, flag, expected) => {
  const { operator } = new Movers();
  operator.input = `{"owner":"a","replicas":[${ids}]}`;
  const { exitCode, stderr } = await operator.run(`import map --keyspace kv --apply${flag}`);
  const keyspaces = typeof expected === "string" ? [] : [expected];
  expect(await operator.json("keyspace list")).toMatchObject({ keyspaces });
  const words = typeof expected === "string" ? expected : "created keyspace";
  expect([exitCode, stderr]).toEqual([keyspaces.length ? 0 : 2, expect.stringContaining(words)]);
});

test("replicas are shown before any of their nodes has registered", async () => {
  const { operator } = await imported();
  const rangeId = await operator.firstRangeId("kv");
  for (const line of [`range get ${rangeId}`, "range list kv", "route k --keyspace kv"]) {
    expect((await operator.run(line)).stdout).toContain("a (intended), y (intended), z (intended)");
    expect((await operator.run(line, "-o", "json")).stdout).toContain(
      '"intendedReplicas":["a","y","z"]',
    );
  }
});

test("the listed nodes get the copies, and take over only once they are in sync", async () => {
  const movers = await imported("y", "z");
  const { operator } = movers;
  movers.without.add("a");
  await movers.start("a");
  await movers.operator.stopNode("a");
  await operator.wait(15_000);
  expect(await movers.layout()).toEqual(["-:"]);
  movers.without.clear();
  movers.slow = () => ({ event: "copying" });
  await movers.start("a");
  expect(await operator.must("range list kv")).toContain(
    "a (in sync), y (being built), z (intended)",
  );
  await movers.kill("a");
  await operator.wait(30_000);
  expect(await movers.layout()).toEqual(["-:a"]);
  movers.slow = undefined;
  await movers.start("a");
  await operator.wait(5_000);
  expect(await movers.layout()).toEqual(["a:ayz"]);
  await movers.kill("a");
  await operator.wait(12_000);
  expect(movers.admitting("k").join()).toMatch(/^[yz]$/);
});

test("another node stands in for one that is late, until it starts", async () => {
  const movers = await imported("a", "y");
  const { operator } = movers;
  expect(await movers.layout()).toEqual(["a:ay"]);
  expect(await operator.must(`explain range ${await operator.firstRangeId("kv")}`)).toMatch(
    /waits up to \d+s for z/,
  );
  await operator.wait(COPY_TUNING.intendedWaitMs + 5_000);
  expect(await movers.layout()).toEqual(["a:aby"]);
  await operator.wait(TUNING.residenceMs);
  await movers.start("z");
  expect(await movers.layout()).toEqual(["a:aby"]);
  await operator.wait(TUNING.settleMs + 2_000);
  expect(await movers.layout()).toEqual(["a:ayz"]);
});

test("a range waits once, however many of its listed nodes are late", async () => {
  const movers = await imported("a");
  await movers.operator.wait(COPY_TUNING.intendedWaitMs + 10_000);
  expect(await movers.layout()).toEqual(["a:abc"]);
});

test("a listed node that fails a copy is not tried again for each of its other ranges", async () => {
  const movers = new Movers();
  const { operator } = movers;
  const bounds = [undefined, ...Array.from({ length: 19 }, (_, at) => `k${10 + at}`)];
  operator.input = bounds
    .map((start, at) =>
      JSON.stringify({ start, end: bounds[at + 1], owner: "a", replicas: ["a", "z"] }),
    )
    .join("\n");
  await operator.must("import map --keyspace kv --apply --min-in-sync 1");
  await movers.start("a", "b");
  await operator.wait(COPY_TUNING.intendedWaitMs + 20_000);
  let failures = 0;
  movers.slow = () => {
    failures++;
    return { event: "failed" };
  };
  await movers.start("z");
  await operator.wait(30_000);
  expect(failures).toBeGreaterThan(0);
  expect(failures).toBeLessThan(bounds.length);
});

test("the zone rule outranks the listing", async () => {
  const movers = await imported("y@east", "z@west", "a@east");
  expect(await movers.layout()).toEqual(["a:abz"]);
});

test.each([
  ["--no-replicas", undefined, "created keyspace"],
  ["--data=shared", ["a", "b"], "no data is copied"],
])("with %s the keyspace keeps one copy", async (option, intendedReplicas, words) => {
  const { operator } = new Movers();
  operator.input = '{"owner":"a","replicas":["a","b"]}';
  expect((await operator.run("import map --keyspace kv --apply", option)).stderr).toContain(words);
  expect((await operator.ranges("kv"))[0]?.intendedReplicas).toEqual(intendedReplicas);
  expect(await operator.json("keyspace list")).toMatchObject({ keyspaces: [{ replicas: 1 }] });
});
