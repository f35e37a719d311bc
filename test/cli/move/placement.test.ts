// The planner for local data, seen through the CLI: replicas, failover, drains, zones and balance.
import { expect, test } from "vitest";
import { DEFAULT_MOVE_OPTIONS } from "../../../src/directory/machine/shard/moves/records.ts";
import { failureOf } from "../placement/operator.ts";
import { Movers } from "./movers.ts";

async function cluster(options: string, ...nodes: string[]): Promise<Movers> {
  const movers = new Movers();
  await movers.start(...nodes);
  await movers.operator.must(`keyspace create kv --lease 3s ${options}`);
  await movers.operator.wait(3_000);
  return movers;
}

/** How often each node id appears, as "a2 b2". */
function counts(texts: readonly string[]): string {
  const all = texts.join("").match(/[a-z]/g) ?? [];
  const ids = [...new Set(all)].toSorted((a, b) => a.localeCompare(b));
  return ids.map((id) => `${id}${all.filter((one) => one === id).length}`).join(" ");
}

async function spread(movers: Movers): Promise<{ owners: string; copies: string }> {
  const parts = (await movers.layout()).map((text) => text.split(":"));
  const column = (at: number): string => counts(parts.map((part) => part[at] ?? ""));
  return { owners: column(0), copies: column(1) };
}

async function moveCount({ operator }: Movers): Promise<number> {
  return (await operator.json<{ moves: unknown[] }>("move list")).moves.length;
}

const AUTO = "--placement auto --kind hash --partitions";

test("a new node gets its share by the fewest moves, and a drain takes it away again", async () => {
  const movers = await cluster(`${AUTO} 6`, "a", "b");
  await movers.start("c");
  await movers.operator.wait(30_000);
  expect([(await spread(movers)).owners, await moveCount(movers)]).toEqual(["a2 b2 c2", 2]);
  expect((await movers.operator.run("node can-stop a")).exitCode).toBe(4);
  expect(await movers.operator.must("node drain a --wait")).toBe("a is drained.\n");
  expect((await spread(movers)).owners).toBe("b3 c3");
  expect(await movers.operator.must("node can-stop a")).toBe("a can be stopped now.\n");
});

test("nodes without a mover neither give nor get ranges with local data", async () => {
  const movers = await cluster(`${AUTO} 4`, "old");
  await movers.start("a", "old2");
  await movers.operator.wait(20_000);
  expect(await movers.operator.owners("kv")).toEqual(["old", "old", "old", "old"]);
  expect(await moveCount(movers)).toBe(0);
});

test.each(["auto", "manual"])("with %s placement a replica takes over", async (placement) => {
  const movers = await cluster(
    `--placement ${placement} --replicas 2 --min-in-sync 1 --repair-after 0s`,
    "a",
    "b",
    "c",
  );
  const { operator } = movers;
  if (placement === "manual") await operator.must("grant --keyspace kv --all --to a");
  await operator.wait(1_000);
  expect(await movers.layout()).toEqual(["a:ab"]);
  expect((await operator.run("grant --keyspace kv --all --to c")).stderr).toContain("no in-sync");
  await movers.kill("a");
  await operator.wait(3_500);
  expect(movers.admitting("k")).toEqual(["b"]);
  await operator.wait(3_000);
  expect(await movers.layout()).toEqual(["b:bc"]);
  await operator.wait(DEFAULT_MOVE_OPTIONS.settleMs);
  await movers.start("a");
  expect(movers.disk("a").size).toBe(0);
});

test("a range waits for its in-sync copy, and never goes to one that fell behind", async () => {
  const movers = await cluster("--placement auto --replicas 2 --min-in-sync 1", "a", "b");
  const { operator } = movers;
  await movers.kill("b");
  await operator.wait(1_000);
  await movers.kill("a");
  await operator.wait(11_000);
  await movers.start("b");
  await operator.wait(11_000);
  const explained = await operator.json(`explain range ${await operator.firstRangeId("kv")}`);
  expect(explained).toMatchObject({ placementReason: "awaitingData" });
  await movers.start("a");
  await operator.wait(3_000);
  expect(await movers.layout()).toEqual(["a:ab"]);
});

test("a drain never doubles a zone: it is blocked until its own zone has a node", async () => {
  const movers = await cluster("--placement auto --replicas 3", "a@z1", "b@z2", "c@z3");
  const { operator } = movers;
  await movers.start("d@z3");
  expect(failureOf(await operator.run("node drain b --wait"), 4)).toContain("no other node");
  const explain = `explain range ${await operator.firstRangeId("kv")}`;
  expect(await operator.must(explain)).toContain("blocked: no legal target");
  const move = "move start k --keyspace kv --from b --to d";
  expect(failureOf(await operator.run(move), 4)).toContain("c has a copy in the same zone");
  await operator.startNode("e", "--zone", "z2", "--capacity", "1");
  await operator.must("node drain b --wait");
  expect(await movers.layout()).toEqual(["a:ace"]);
});

test("copies and owners even out within the zone rule, and then rest", async () => {
  const movers = await cluster(`${AUTO} 12 --replicas 3`, "a@z1", "b@z2", "c@z3");
  await movers.start("d@z3");
  await movers.operator.wait(60_000);
  expect(await spread(movers)).toEqual({ owners: "a3 b3 c3 d3", copies: "a12 b12 c6 d6" });
  const settled = await movers.operator.ranges("kv");
  await movers.operator.wait(30_000);
  expect(await movers.operator.ranges("kv")).toEqual(settled);
});

test("a node that shuts down hands over to replicas, and copies nothing", async () => {
  const movers = await cluster(
    `${AUTO} 3 --replicas 2 --min-in-sync 1 --reassign-after 1m`,
    "a",
    "b",
    "c",
  );
  const { operator } = movers;
  expect((await operator.run("node can-stop a b")).stdout).toMatch(/cannot be stopped now:\n {2}a/);
  await operator.must("node can-stop a");
  const before = await moveCount(movers);
  await operator.stopNode("a");
  expect((await spread(movers)).owners).toMatch(/^b\d c\d$/);
  await operator.wait(20_000);
  expect(await moveCount(movers)).toBe(before);
  expect(await operator.run("node can-stop b -o json")).toMatchObject({ exitCode: 4 });
});

test("status names the copies that are missing, until they are rebuilt", async () => {
  const movers = await cluster("--placement auto --replicas 2 --min-in-sync 1", "a");
  const { operator } = movers;
  expect(await operator.json("status")).toMatchObject({
    verdict: "degraded",
    missingCopies: [{ keyspace: "kv", missingCount: "1" }],
  });
  expect((await operator.run("status")).stdout).toContain("keyspace kv: 1 of 2 copies missing");
  await movers.start("b");
  await operator.wait(10_000);
  expect(await operator.json("status")).toMatchObject({ verdict: "healthy", missingCopies: [] });
});

test("the replicas of an owner that comes back without its mover stop counting", async () => {
  const movers = await cluster(
    "--placement auto --replicas 2 --min-in-sync 1 --reassign-after 1m",
    "a",
    "b",
  );
  await movers.kill("a");
  movers.without.add("a");
  await movers.start("a");
  await movers.operator.wait(3_000);
  expect(await movers.layout()).toEqual(["a:a"]);
});

test("a range that was re-onboarded to a node that died at once waits for that node", async () => {
  const movers = await cluster("--placement auto --replicas 2 --min-in-sync 1", "a", "b");
  const { operator } = movers;
  await Promise.all([movers.kill("a"), movers.kill("b")]);
  await movers.start("c");
  await operator.wait(11_000);
  await movers.kill("c");
  const rangeId = await operator.firstRangeId("kv");
  const reOnboard = `node re-onboard c --range ${rangeId} --yes`;
  // b fell behind just before a died, and the repair that began on its copy was aborted.
  expect((await operator.run(reOnboard)).stderr).toContain("b has a complete copy");
  await operator.must("node remove b --accept-data-loss --yes");
  await operator.must(reOnboard);
  await operator.wait(20_000);
  await movers.start("d", "c");
  expect(await movers.layout()).toEqual(["c:cd"]);
});

test("a repair does not wait for the session of a dead node to end", async () => {
  const movers = await cluster(
    `${AUTO} 6 --replicas 2 --min-in-sync 1 --repair-after 0s`,
    "a",
    "b",
    "c",
  );
  await movers.kill("c");
  await movers.operator.wait(6_500);
  expect((await spread(movers)).copies).toBe("a6 b6");
  expect(await movers.operator.must("move list")).toContain("c has stopped renewing");
});

test("a dry run agrees with the grant on which nodes have a replicated range", async () => {
  const movers = await cluster(`${AUTO} 1 --replicas 2 --min-in-sync 1`, "a", "b");
  await movers.start("c");
  const replica = (await spread(movers)).owners === "a1" ? "b" : "a";
  const exitCodes: number[] = [];
  for (const to of ["c --dry-run", "c", `${replica} --dry-run`, replica]) {
    exitCodes.push((await movers.operator.run(`grant --all --hand-over --to ${to}`)).exitCode);
  }
  expect(exitCodes).toEqual([4, 4, 0, 0]);
});
