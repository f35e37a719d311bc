// The repair delay, the minimum of in-sync copies and failing stores, as the planner treats them.
import { expect, test } from "vitest";
import { Movers } from "./movers.ts";

/** Each letter of `ids` is a node. */
async function cluster(options: string, ids: string, movers = new Movers()): Promise<Movers> {
  await movers.start(...ids.split(""));
  await movers.operator.must(`keyspace create kv --lease 3s --placement auto ${options}`);
  await movers.operator.wait(3_000);
  return movers;
}

async function layoutAfter(movers: Movers, ms: number): Promise<string> {
  await movers.operator.wait(ms);
  return (await movers.layout()).join(" ");
}

async function explained({ operator }: Movers): Promise<string> {
  const text = await operator.must(`explain range ${await operator.firstRangeId("kv")}`);
  return text.replaceAll(/\s+/g, " ");
}

test.each([
  ["abc", true],
  ["abc", false],
  ["abcde", true],
  ["abcde", false],
])("three rolling restarts of %s leave every copy where it is (idle: %s)", async (ids, isIdle) => {
  const movers = await cluster("--kind hash --partitions 10 --replicas 3 --min-in-sync 2", ids);
  movers.isIdle = isIdle;
  const copiesAfter = async (ms: number) => (await layoutAfter(movers, ms)).replaceAll(/.:/g, "");
  const before = await copiesAfter(20_000);
  for (const id of ids.repeat(3)) {
    await movers.operator.stopNode(id);
    await movers.kill(id);
    await movers.operator.wait(6_000);
    await movers.start(id);
    expect(await copiesAfter(2_000)).toBe(before);
  }
});

test.each([true, false])(
  "a dead node's copy is replaced after the delay (idle: %s)",
  async (isIdle) => {
    const movers = await cluster("--replicas 2 --min-in-sync 1", "abc");
    movers.isIdle = isIdle;
    await movers.kill("b");
    expect(await layoutAfter(movers, 18_000)).not.toContain("c");
    expect(await explained(movers)).toMatch(/the repair waits up to \ds more for b to come back/);
    expect(await movers.operator.json("status")).toMatchObject({
      missingCopies: [{ missingCount: "1" }],
      problems: [
        { kind: "nodeDown", subject: "b" },
        { kind: "copiesMissing", cause: expect.stringContaining("the repair waits") as string },
      ],
    });
    expect(await layoutAfter(movers, 10_000)).toBe("a:ac");
  },
);

test("failed attempts to give a copy back do not restart the delay", async () => {
  const movers = await cluster("--replicas 2 --min-in-sync 1", "abc");
  movers.deaf.add("b");
  expect(await layoutAfter(movers, 18_000)).toBe("a:a");
  expect(await layoutAfter(movers, 6_000)).toBe("a:ac");
});

test("a new range does not wait for a node that failed to take its first copy", async () => {
  const movers = new Movers();
  movers.deaf.add("b");
  await cluster("--replicas 2 --min-in-sync 1", "abc", movers);
  expect(await layoutAfter(movers, 1_000)).toBe("a:ac");
});

test.each(["remove", "drain"])("`node %s` ends the delay", async (verb) => {
  const movers = await cluster("--replicas 2 --min-in-sync 1 --repair-after 1h", "abc");
  movers.isIdle = true;
  await movers.kill("b");
  expect(await layoutAfter(movers, 40_000)).toBe("a:ab");
  await movers.operator.must(`node ${verb} b`);
  expect(await layoutAfter(movers, 1_000)).toBe("a:ac");
});

test("a range at its minimum waits while it is idle, and not once a write stalls", async () => {
  const movers = await cluster("--replicas 2 --min-in-sync 2 --repair-after 1h", "abc");
  movers.isIdle = true;
  await movers.kill("b");
  expect(await layoutAfter(movers, 15_000)).toBe("a:ab");
  expect(await explained(movers)).toContain("they need 2 working in-sync copies and it has 1");
  expect(await movers.operator.must("status")).toContain("writes are refused in 1 range");
  movers.isIdle = false;
  expect(await layoutAfter(movers, 1_000)).toBe("a:ac");
});

test("a stalled member is replaced although its node is up", async () => {
  const movers = await cluster("--replicas 2 --min-in-sync 2", "abc");
  movers.deaf.add("b");
  expect(await layoutAfter(movers, 1_000)).toBe("a:ac");
});

test("balancing moves no copy while a node is away within the delay", async () => {
  const movers = await cluster("--kind hash --partitions 6 --replicas 3 --repair-after 1h", "abc");
  movers.isIdle = true;
  await movers.operator.stopNode("c");
  await movers.start("d");
  expect(await layoutAfter(movers, 30_000)).not.toContain("d");
  await movers.start("c");
  expect(await layoutAfter(movers, 15_000)).toContain("d");
});

test("a node with a failing store is no heir and no target, and loses its copy", async () => {
  const movers = await cluster("--replicas 3", "abcdef");
  for (const id of "bd") movers.says.set(id, { storeError: "ENOSPC" });
  await movers.operator.wait(1_000);
  expect(await explained(movers)).toContain("the store of b fails (ENOSPC)");
  expect(await movers.operator.must("status")).toMatch(/^degraded.*the store of d fails/s);
  expect((await movers.operator.run("node can-stop a c")).exitCode).toBe(4);
  await movers.kill("a");
  expect(await layoutAfter(movers, 4_000)).toMatch(/^c:/);
  expect(await layoutAfter(movers, 25_000)).toBe("c:cef");
});

test.each([
  [["b"], "a:ac"],
  [["b", "c"], "a:ab"],
])("an owner that does not reach %j gets the layout %s", async (unreachable, layout) => {
  const movers = new Movers();
  movers.says.set("a", { unreachable });
  expect(await (await cluster("--replicas 2 --min-in-sync 1", "abc", movers)).layout()).toEqual([
    layout,
  ]);
});

test.each([
  ["a minute has passed", [], 50_000],
  ["it reaches the owner", ["b"], 80_000],
])("a node that stepped down gets nothing for balance until %s", async (_, unreachable, ms) => {
  const movers = await cluster("--split-at m --replicas 2 --min-in-sync 1", "ab");
  movers.stepDown("a", "b");
  movers.says.set("a", { unreachable });
  expect(await layoutAfter(movers, ms)).toBe("b:ab b:ab");
  expect(await explained(movers)).toContain("balancing waits because a ");
  movers.says.clear();
  expect(await layoutAfter(movers, 15_000)).toContain("a:ab");
});

test("with a minimum above 1, a mover of 0.2.0 gets neither a range nor a copy", async () => {
  const movers = await cluster("--split-at g,m --replicas 2 --min-in-sync 2", "");
  movers.says.set("a", { protocol: undefined });
  await movers.start("a");
  expect(await explained(movers)).toContain("a lacks the mover of a current library node");
  await movers.start("b");
  expect(await layoutAfter(movers, 15_000)).toBe("b: b: b:");
  expect(await explained(movers)).toContain("no legal target, as a lacks");
});

test("can-stop objects when too few copies would be left for writes", async () => {
  const { operator } = await cluster("--replicas 3 --min-in-sync 2", "abc");
  await operator.must("node can-stop a");
  const { exitCode, stdout } = await operator.run("node can-stop a b -o json");
  expect([exitCode, stdout]).toEqual([4, expect.stringContaining("belowMinInSync")]);
});

test("ranges below their minimum get the move slots first", async () => {
  const options = "--kind hash --partitions 20 --replicas 3";
  const movers = await cluster(`${options} --min-in-sync 1`, "a");
  await movers.operator.must(`keyspace create safe --placement auto ${options} --min-in-sync 2`);
  await movers.operator.wait(3_000);
  movers.slow = () => ({ event: "copying" });
  await movers.start("b");
  const { moves } = await movers.operator.json<{ moves: { keyspace: string }[] }>("move list");
  expect([...new Set(moves.map(({ keyspace }) => keyspace))]).toEqual(["safe"]);
});
