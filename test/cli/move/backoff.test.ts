// Moves that fail are tried less and less often, and the operator is told so.
import { expect, test } from "vitest";
import { there } from "../../kit/there.ts";
import { Movers } from "./movers.ts";

const OUTRUN: Movers["slow"] = (turn) => {
  const bytes = { totalBytes: 1, copiedBytes: 1, changedBytes: 9 * turn, appliedBytes: turn };
  return { event: "catchingUp", progress: bytes };
};

/** Node a owns the only range of kv, and node b could take it. */
async function cluster(slow: Movers["slow"]): Promise<Movers> {
  const movers = new Movers();
  await movers.start("a");
  await movers.operator.must("keyspace create kv --placement auto --data local");
  await movers.operator.wait(5_000);
  await movers.start("b");
  movers.slow = slow;
  return movers;
}

async function abortedCount({ operator }: Movers): Promise<number> {
  const { moves } = await operator.json<{ moves: { step: string }[] }>("move list");
  return moves.filter(({ step }) => step === "aborted").length;
}

test("a drain that cannot converge waits twice as long each time, and ends once it can", async () => {
  const movers = await cluster(OUTRUN);
  const { operator } = movers;
  await operator.must("node drain a");
  await operator.wait(390_000);
  // Seven attempts of 31 s, and the 126 s between them, are followed by 128 s of waiting.
  expect(await abortedCount(movers)).toBe(7);
  const { rangeId } = there((await operator.ranges("kv"))[0]);
  expect(await operator.must(`explain range ${rangeId}`)).toMatch(
    /a is draining; after 7 moves that failed, the next waits \d+s more/,
  );
  expect((await operator.run("status")).stdout).toContain("keyspace kv: 1 move stuck");
  movers.slow = undefined;
  const { exitCode, stderr } = await operator.run("node drain a --wait");
  expect([exitCode, movers.admitting("k")]).toEqual([0, ["b"]]);
  expect(stderr.match(new RegExp(`Range ${rangeId}: .* waits \\d+s more`, "g"))).toHaveLength(1);
  expect(stderr.match(/^Waiting for a to hand over 1 range\.$/gm)).toHaveLength(1);
});

test("the problem ends with the drain, and a split ends the wait", async () => {
  const movers = await cluster(OUTRUN);
  const { operator } = movers;
  await operator.must("node drain a");
  await operator.wait(380_000);
  await operator.must("node undrain a");
  expect((await operator.run("status")).stdout).not.toContain("stuck");
  await operator.must("split m --keyspace kv --at m");
  movers.slow = undefined;
  await operator.must("node drain a");
  await operator.wait(10_000);
  expect([movers.admitting("k"), movers.admitting("z")]).toEqual([["b"], ["b"]]);
});

test("moves that fail for another reason wait too, but not for a new process", async () => {
  const movers = await cluster(() => ({ event: "failed", why: "b does not answer" }));
  const { operator } = movers;
  await operator.must("node drain a");
  await operator.wait(140_000);
  expect(await abortedCount(movers)).toBe(7);
  expect((await operator.run("status")).stdout).toMatch(/7 in a row, the next waits up to \d+s/);
  movers.slow = undefined;
  await movers.start("b");
  await operator.wait(15_000);
  expect(movers.admitting("k")).toEqual(["b"]);
});

test("balancing sends a node whose copies fail ever fewer, and says so", async () => {
  const movers = new Movers();
  const { operator } = movers;
  await movers.start("a");
  await operator.must(
    "keyspace create kv --kind hash --placement auto --data local --partitions 99",
  );
  await operator.wait(10_000);
  movers.slow = () => ({ event: "failed", why: "b does not answer" });
  await movers.start("b");
  await operator.wait(300_000);
  const count = await abortedCount(movers);
  await operator.wait(200_000);
  expect(await abortedCount(movers)).toBe(count);
  expect(count).toBeLessThan(60);
  expect((await operator.run("status")).stdout).toContain("copies to b keep failing");
  const { rangeId } = there((await operator.ranges("kv")).at(-1));
  expect(await operator.must(`explain range ${rangeId}`)).toMatch(
    /after 8 moves that failed .* balancing sends b nothing for \d+s more/,
  );
});

test("a repair waits too, but not once its range refuses writes", async () => {
  const movers = new Movers();
  const { operator } = movers;
  await movers.start("a", "b");
  await operator.must("keyspace create kv --placement auto --replicas 3 --min-in-sync 2");
  await operator.wait(10_000);
  movers.slow = OUTRUN;
  await movers.start("c");
  await operator.wait(255_000);
  expect(await abortedCount(movers)).toBe(6);
  movers.slow = undefined;
  await operator.wait(5_000);
  expect(await operator.must("move list --unfinished")).toBe("No moves.\n");
  await movers.kill(movers.admitting("k").includes("a") ? "b" : "a");
  await operator.wait(15_000);
  expect((await movers.layout())[0]).toContain("c");
});
