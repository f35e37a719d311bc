// `cadastre move` and `cadastre range check` against a cluster in memory.
import { describe, expect, test } from "vitest";
import { there } from "../../kit/there.ts";
import { failureOf, Operator } from "../placement/operator.ts";
import { Movers } from "./movers.ts";

interface MoveJson {
  readonly moveId: string;
  readonly step: string;
}

const START = "move start k --keyspace kv --to";

/** Node a owns both ranges of the manual keyspace kv. Key k is in the left one. */
async function cluster(...others: string[]): Promise<Movers> {
  const movers = new Movers();
  await movers.start("a", "b", ...others);
  await movers.operator.must("keyspace create kv --split-at m");
  await movers.operator.must("grant --keyspace kv --all --to a");
  await movers.operator.wait(1_000);
  return movers;
}

test("a move hands the range over, leaves the other alone, and ends with a deletion", async () => {
  const movers = await cluster();
  const { operator } = movers;
  const [left, right] = await operator.ranges("kv");
  const { stderr, stdout } = await operator.run(`${START} b --wait`);
  expect(stdout).toMatch(/^Moved range \S+ from a to b in .* `cadastre move reverse \d+` takes/);
  expect(stderr).toContain("[--------------------]   0%  prepare");
  expect([movers.admitting("k"), movers.admitting("z")]).toEqual([["b"], ["a"]]);
  expect((await operator.ranges("kv"))[1]).toEqual(right);
  expect(await operator.must("move list")).toMatch(/ kv +a +b +operator +settle +waits for the/);
  expect(movers.disk("a").has(there(left).rangeId)).toBe(true);
  await operator.wait(11_000);
  expect(movers.disk("a").has(there(left).rangeId)).toBe(false);
  expect(await operator.json("move list --keyspace kv")).toMatchObject({
    moves: [{ step: "done", purpose: "owner", fencePosition: { offset: "1" } }],
  });
  expect(await operator.must("move list --unfinished")).toBe("No moves.\n");
});

test("a move is reversed while it settles, and not later", async () => {
  const movers = await cluster();
  const { operator } = movers;
  const { moveId } = await operator.json<MoveJson>(`${START} b --wait`);
  expect(failureOf(await operator.run(`move abort ${moveId}`), 4)).toContain("has cut over");
  const back = await operator.json<MoveJson>(`move reverse ${moveId} --wait`);
  expect(await operator.json(`move reverse ${moveId}`)).toMatchObject({ moveId: back.moveId });
  expect(await operator.json(`move get ${moveId}`)).toMatchObject({ step: "reversed" });
  await operator.wait(11_000);
  expect([movers.admitting("k"), movers.disk("a").size]).toEqual([["a"], 2]);
  expect(failureOf(await operator.run(`move reverse ${back.moveId}`), 4)).toContain("not settling");
});

test("a running move shows an estimate from its measured rates, and can be aborted", async () => {
  const movers = await cluster();
  const { operator } = movers;
  movers.slow = (turn) => {
    const bytes = { totalBytes: 1e9, copiedBytes: (turn - 1) * 2e6, appliedBytes: 0 };
    return { event: "copying", progress: { ...bytes, changedBytes: (turn - 1) * 2e5 } };
  };
  const { moveId } = await operator.json<MoveJson>(`${START} b`);
  await operator.wait(20_000);
  type Estimated = { estimate: { copySeconds: number; backlogBytes: number } };
  const { estimate } = await operator.json<Estimated>(`move get ${moveId}`);
  expect(estimate.copySeconds).toBeCloseTo(82, -1);
  expect(estimate.backlogBytes).toBeCloseTo(1e8, -7);
  expect(await operator.must(`move get ${moveId}`)).toMatch(/waits for +b to store the snapshot/);
  expect(failureOf(await operator.run(`${START} b`), 4)).toContain(`move ${moveId} of the range`);
  expect((await operator.run("node can-stop b")).stdout).toContain("takes part in the move");
  expect(await operator.must(`move abort ${moveId}`)).toContain("an operator aborted it");
  expect(await movers.layout()).toEqual(["a:a", "a:"]);
});

test("on a terminal the progress bar is redrawn in place, and then cleared", async () => {
  const movers = await cluster();
  movers.slow = (turn) => {
    if (turn === 9) movers.slow = undefined;
    const bytes = { totalBytes: 10e6, copiedBytes: turn * 1e6, changedBytes: 0, appliedBytes: 0 };
    return { event: "copying", progress: bytes };
  };
  movers.operator.columns = 100;
  const { stderr } = await movers.operator.run(`${START} b --wait`);
  expect(stderr).toMatch(/\r\[#{10}-{10}\] {2}50% {2}copy {2}5MB of 10MB, [\d.]+MB\/s, \S+ left/);
  expect(stderr.endsWith("\r\u001B[K")).toBe(true);
});

test("--wait fails with the reason of a move that cannot converge", async () => {
  const movers = await cluster();
  movers.slow = (turn) => {
    const bytes = { totalBytes: 1, copiedBytes: 1, changedBytes: 9 * turn, appliedBytes: turn };
    return { event: "catchingUp", progress: bytes };
  };
  const { exitCode, stderr } = await movers.operator.run(`${START} b --wait`);
  expect([exitCode, movers.admitting("k")]).toEqual([4, ["a"]]);
  expect(stderr).toMatch(/was aborted: it cannot converge/);
});

test("a destination that dies before it accepts gives the range back", async () => {
  const movers = await cluster();
  const { operator } = movers;
  movers.onCutover = () => movers.kill("b");
  const { moveId } = await operator.json<MoveJson>(`${START} b`);
  await operator.wait(30_000);
  expect(await operator.must(`move get ${moveId}`)).toMatch(/b never accepted the range/);
  expect([movers.admitting("k"), movers.disk("a").size]).toEqual([["a"], 2]);
  await movers.start("b");
  expect(movers.admitting("k")).toEqual(["a"]);
});

test("bad moves are rejected by name, and change nothing", async () => {
  const movers = await cluster("old", "drained", "dead");
  const { operator } = movers;
  await operator.startNode("other", "--keyspace", "elsewhere");
  await operator.must("node drain drained");
  await movers.kill("dead");
  await operator.wait(11_000);
  const before = await operator.ranges("kv");
  for (const [line, exit, text] of [
    [`${START} a`, 4, "a has the range already"],
    [`${START} nobody`, 3, "there is no storage node nobody"],
    [`${START} drained`, 4, "drained is draining"],
    [`${START} other`, 4, "other does not serve keyspace kv"],
    [`${START} old`, 4, "old cannot send or receive data"],
    [`${START} dead`, 4, "dead has no open session"],
    [`${START} b --from old`, 4, "old has no copy"],
    [`${START} b --max-rate 5`, 2, "with its unit"],
    [`${START} b --settle 25h`, 2, "at most 1d"],
    ["move start 1.1.1 --to b", 3, "there is no range 1.1.1"],
    ["move get 1", 3, "there is no move 1"],
    ["move abort x", 2, "move id"],
    ["move list --keyspace nope", 3, "nope"],
    ["node can-stop nobody", 3, "there is no storage node nobody"],
    ["keyspace create x --replicas 3 --data none", 2, "only with --data local"],
    ["keyspace create x --replicas 8", 2, "from 1 to 7"],
  ] as const) {
    expect(failureOf(await operator.run(line), exit), line).toContain(text);
  }
  expect(await operator.ranges("kv")).toEqual(before);
  expect(await operator.json("move list")).toEqual({ moves: [] });
});

test("range check lists each kind of difference, and deletes nothing", async () => {
  const movers = await cluster("c", "old");
  const { operator } = movers;
  await operator.must(`${START} b --wait --settle 1h`);
  expect(await operator.must("range check")).toMatch(
    /old has no mover.*\nChecked 3 nodes: no diff/,
  );
  const [leftId = "", rightId = ""] = movers.disk("a").keys();
  const right = there(movers.disk("a").get(rightId));
  const left = there(movers.disk("b").get(leftId));
  movers
    .disk("c")
    .set(rightId, right)
    .set("x", { ...right, keyspace: "gone" });
  movers.disk("a").set(rightId, { ...right, span: { ...right.span, endKey: Uint8Array.of(120) } });
  movers.disk("b").set(leftId, { ...left, epoch: (left.epoch + 900) as typeof left.epoch });
  const { exitCode, stdout } = await operator.run("range check -o json");
  expect(exitCode).toBe(7);
  expect(JSON.parse(stdout)).toMatchObject({
    ok: false,
    findings: [
      { nodeId: "a", kind: "rightWithoutData", rangeId: rightId, start: { utf8: "x" } },
      { nodeId: "b", kind: "epochDiffers", rangeId: leftId },
      { nodeId: "c", kind: "dataWithoutRight", rangeId: rightId },
      { nodeId: "c", kind: "dataWithoutRight", keyspace: "gone", rangeId: null },
    ],
  });
  await movers.kill("b");
  await operator.wait(11_000);
  expect((await operator.run("range check")).stdout).toContain("b has no session");
  expect(movers.disk("c").size).toBe(2);
});

describe("move estimate", () => {
  const estimate = (size: string, change: string): string =>
    `move estimate --size ${size} --copy-rate 250MB/s --change-rate ${change} --apply-rate 100MB/s`;

  test.each([
    ["500GB", "20MB/s", { copySeconds: 2_000, backlogBytes: 40e9, catchUpSeconds: 500 }, true],
    ["500GB", "100MB/s", { catchUpSeconds: null }, false],
    ["0.25GB", "0", { copySeconds: 1, backlogBytes: 0, catchUpSeconds: 0 }, true],
    ["250MB", "1MiB/s", { backlogBytes: 1_048_576 }, true],
  ])("of %s changing at %s", async (size, change, expected, converges) => {
    const json = await new Operator().json(estimate(size, change));
    expect(json).toMatchObject({ ...expected, converges });
  });

  test.each(["500", "-1GB", "5Gb", "99PB", "1e3MB"])("rejects the size %s", async (size) => {
    expect(failureOf(await new Operator().run(estimate(size, "0")), 2)).toContain("--size");
  });
});

test("range check fails if it has checked no node", async () => {
  const movers = new Movers();
  await movers.start("old");
  const { exitCode, stdout } = await movers.operator.run("range check");
  expect([exitCode, stdout]).toEqual([7, expect.stringContaining("Checked no node")]);
});
