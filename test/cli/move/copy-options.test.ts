// The CLI's options for copies: the minimum, the repair delay, purging, and comparing the data.
import { expect, test } from "vitest";
import { there } from "../../kit/there.ts";
import { failureOf, Operator } from "../placement/operator.ts";
import { Movers } from "./movers.ts";

test("the minimum and the delay are shown, and each changes without the other", async () => {
  const operator = new Operator();
  await operator.must("keyspace create kv --replicas 3 --min-in-sync 2 --repair-after 45s");
  await operator.must("keyspace update kv --placement auto");
  expect(await operator.must("keyspace list")).toContain("at least 2 in sync, repaired after 45s");
  expect(await operator.json("keyspace update kv --repair-after 0s")).toMatchObject({
    keyspace: { minInSync: 2, repairAfterMs: 0, placement: "auto" },
  });
  await operator.must("keyspace update kv --min-in-sync 1");
  expect(await operator.json("keyspace list")).toMatchObject({
    keyspaces: [{ minInSync: 1, repairAfterMs: 0 }],
  });
});

test.each([
  ["create new --min-in-sync 2", "above the keyspace's --replicas 1"],
  ["create new --repair-after 1m", "--replicas above 1"],
  ["update kv --min-in-sync 3", "above the keyspace's --replicas 2"],
  ["update kv --min-in-sync 0", "1 to 7"],
  ["update kv --repair-after 25h", "at most"],
])("`keyspace %s` is a usage error", async (line, text) => {
  const operator = new Operator();
  await operator.must("keyspace create kv --replicas 2 --min-in-sync 1");
  expect(failureOf(await operator.run(`keyspace ${line}`), 2)).toContain(text);
});

test("three replicas get a minimum of 2, and two must state theirs", async () => {
  const operator = new Operator();
  expect(await operator.must("keyspace create kv --replicas 3")).toContain("at least 2 in sync");
  await operator.must("keyspace create one");
  for (const line of ["create two --replicas 2", "update one --replicas 2"])
    expect(failureOf(await operator.run(`keyspace ${line}`), 2)).toContain("State --min-in-sync");
  await operator.must("keyspace create two --replicas 2 --min-in-sync 1");
  await operator.must("keyspace create two --replicas 2 --if-not-exists");
});

async function replicated(): Promise<Movers> {
  const movers = new Movers();
  await movers.start("a", "b");
  await movers.operator.must(
    "keyspace create kv --lease 3s --placement auto --replicas 2 --min-in-sync 1",
  );
  await movers.operator.wait(3_000);
  return movers;
}

test.each([
  ["", 1],
  [" --purge-data", 0],
])("`keyspace delete%s` leaves %i copies on a node, as its prompt says", async (flag, count) => {
  const movers = await replicated();
  const line = `keyspace delete kv --force${flag}`;
  expect(failureOf(await movers.operator.run(line), 4).includes("erases")).toBe(count === 0);
  await movers.operator.must(line, "--yes");
  await movers.operator.wait(1_000);
  expect(movers.disk("b").size).toBe(count);
});

test.each([
  ["dataDiffers", "a", "differs from the owner's", 0],
  ["dataUnchecked", "a", "was not compared", 0],
  ["keptCopy", "b", "was set aside", 7],
] as const)(
  "`range check --data` names a copy with %s",
  async (kind, reporter, text, plainExit) => {
    const movers = await replicated();
    await movers.operator.must("range check --data");
    const [rangeId, holding] = there([...movers.disk("b")][0]);
    movers.finds.set(reporter, [{ ...holding, kind, nodeId: "b", rangeId }]);
    const { exitCode, stdout } = await movers.operator.run("range check --data");
    expect([exitCode, stdout]).toEqual([7, expect.stringMatching(`\nb +kv +${rangeId} .*${text}`)]);
    expect((await movers.operator.run("range check")).exitCode).toBe(plainExit);
  },
);

test("`range check --data` outwaits --timeout, but not --wait", async () => {
  const movers = await replicated();
  movers.comparingTurns = 300;
  expect((await movers.operator.run("range check --data --wait 2s")).exitCode).toBe(7);
  expect(await movers.operator.run("range check --data")).toMatchObject({
    exitCode: 0,
    stderr: "waiting for 2 nodes\n",
  });
});

test("one command goes from one copy to three, and sets the minimum once they are there", async () => {
  const movers = new Movers();
  await movers.start("a", "b", "c");
  const { operator } = movers;
  await operator.must("keyspace create kv --lease 3s --placement auto --split-at m");
  await operator.wait(3_000);
  const grown = await operator.run("keyspace update kv --replicas 3 --min-in-sync 2");
  expect(grown.stdout).toContain("3 replicas, at least 2 in sync");
  expect(grown.stderr).toMatch(/runAll[^]*Missing copies/);
  expect((await movers.layout()).join(" ")).toMatch(/^.:abc .:abc$/);
  const refused = await operator.run("keyspace update kv --replicas 1");
  expect(failureOf(refused, 2)).toContain("below the keyspace's --min-in-sync 2");
  await operator.must("keyspace update kv --replicas 1 --min-in-sync 1");
  await operator.must("keyspace create kv --replicas 3 --min-in-sync 2 --if-not-exists");
  await operator.wait(60_000);
  expect((await movers.layout()).join(" ")).toMatch(/^(.):\1 (.):\2$/);
  expect(["a", "b", "c"].reduce((sum, id) => sum + movers.disk(id).size, 0)).toBe(2);
});

test("an update from one copy returns at once, and the cluster raises the minimum", async () => {
  const movers = new Movers();
  const { operator } = movers;
  await movers.start("a", "b");
  await operator.must("keyspace create kv --lease 3s --placement auto");
  expect(await operator.must("keyspace update kv --replicas 3")).toContain(
    "once no copy is missing",
  );
  await operator.wait(10_000);
  expect(await operator.json("keyspace list")).toMatchObject({
    keyspaces: [{ minInSync: 1, pendingMinInSync: 2 }],
  });
  await movers.start("c");
  await operator.wait(10_000);
  expect(await operator.json("keyspace list")).toMatchObject({ keyspaces: [{ minInSync: 2 }] });
});

test("the minimum stays as it is if no node can take the new copies", async () => {
  const { operator } = await replicated();
  const { exitCode, stderr } = await operator.run(
    "keyspace update kv --replicas 3 --min-in-sync 3",
  );
  expect([exitCode, stderr]).toEqual([5, expect.stringContaining("are not being built")]);
  expect(await operator.json("keyspace list")).toMatchObject({
    keyspaces: [{ replicas: 3, minInSync: 1 }],
  });
});
