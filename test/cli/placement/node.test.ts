// `node update`, `node drain`, `node undrain` and `node remove`.
import { describe, expect, test } from "vitest";
import { failureOf, Operator } from "./operator.ts";

/** Keyspace kv has four ranges, spread over these nodes. */
async function clusterOf(nodeIds: readonly string[], data = "none"): Promise<Operator> {
  const operator = new Operator();
  for (const id of nodeIds) await operator.startNode(id);
  await operator.must(`keyspace create kv --split-at g,m,t --placement auto --data ${data}`);
  await operator.wait(1_000);
  return operator;
}

describe("node update", () => {
  test("labels and capacity change, outlast a restart, and return after a reset", async () => {
    const operator = await clusterOf(["a"]);
    expect(await operator.must("node update a --label disk=ssd --label r=1 --capacity 2000")).toBe(
      "a has capacity 2,000 and labels disk=ssd,r=1.\n",
    );
    expect(await operator.json("node update a --remove-label r")).toEqual({
      nodeId: "a",
      labels: { disk: "ssd" },
      capacity: "2000",
    });
    const restart = async (): Promise<string> => {
      await operator.stopNode("a");
      await operator.startNode("a");
      return operator.must("node list");
    };
    expect(await restart()).toMatch(/^a .* 2,000 .* disk=ssd /m);
    await operator.must("node update a --reset");
    expect(await restart()).not.toContain("ssd");
  });

  test("placement follows the new labels", async () => {
    const operator = await clusterOf(["a", "b"]);
    await operator.must("keyspace create fast --placement auto --data none --require-label d=ssd");
    await operator.must("node update b --label d=ssd");
    await operator.wait(1_000);
    expect(await operator.owners("fast")).toEqual(["b"]);
  });

  const labels = (from: number): string =>
    Array.from({ length: 20 }, (_, at) => `--label l${from + at}=x`).join(" ");

  test.each([
    ["a", "nothing to change"],
    ["b --capacity 1", "there is no storage node b"],
    ["a --label x=1 --remove-label x", "is also set"],
    [`a ${labels(20)}`, "over 32 labels"],
  ])("node update %s changes nothing", async (line, why) => {
    const operator = await clusterOf(["a"]);
    const before = await operator.json(`node update a ${labels(0)}`);
    expect((await operator.run(`node update ${line}`)).stderr).toContain(why);
    expect(await operator.json("node update a --remove-label none")).toEqual(before);
  });
});

describe("node drain", () => {
  test("--wait returns when the node owns nothing, and undrain gives it its share", async () => {
    const operator = await clusterOf(["a", "b"]);
    expect(await operator.must("node drain a --wait")).toBe("a is drained.\n");
    expect(await operator.owners("kv")).toEqual(["b", "b", "b", "b"]);
    expect(await operator.must("node list")).toMatch(/^a .*, draining/m);
    expect(await operator.json("node drain a")).toEqual({
      nodeId: "a",
      draining: true,
      rangesMovable: "0",
      rangesWithoutTarget: "0",
      rangesLocal: "0",
      rangesManual: "0",
      oldCopies: "0",
    });
    expect(await operator.json("node undrain a")).toEqual({ nodeId: "a", draining: false });
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(["a", "a", "b", "b"]);
  });

  test("it goes on after the command has returned, and outlasts a restart", async () => {
    const operator = await clusterOf(["a", "b"]);
    expect(await operator.must("node drain a")).toBe("a is draining: 2 ranges to hand over.\n");
    await operator.wait(1_000);
    expect(await operator.owners("kv")).toEqual(["b", "b", "b", "b"]);
    await operator.stopNode("a");
    await operator.startNode("a");
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(["b", "b", "b", "b"]);
  });

  test("the last eligible node is refused, and keeps its ranges", async () => {
    const operator = await clusterOf(["a", "b"]);
    await operator.must("node drain b --wait");
    const before = await operator.ranges("kv");
    expect(failureOf(await operator.run("node drain a"), 4)).toMatch(
      /would leave keyspace kv without a node: .*b is draining.*start a storage node/,
    );
    const { stderr } = await operator.run("node drain a -o json");
    expect(JSON.parse(stderr)).toMatchObject({ error: { exit: 4, reason: "NO_SUCCESSOR" } });
    await operator.wait(20_000);
    expect(await operator.ranges("kv")).toEqual(before);
    expect(await operator.must("node list")).not.toMatch(/^a .*draining/m);
  });

  test("--wait fails when local and manual ranges stay, and says why", async () => {
    const operator = await clusterOf(["a", "b"], "local");
    await operator.must("keyspace create manual --data none");
    await operator.must("grant --keyspace manual --all --to a");
    const before = await operator.owners("kv");
    expect(failureOf(await operator.run("node drain a --wait"), 4)).toMatch(
      /keeps 2 ranges with local data.*1 range of manual keyspaces .*cadastre grant --hand-over/,
    );
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(before);
    expect(await operator.owners("manual")).toEqual(["a"]);
  });
});

describe("node remove", () => {
  test("a node that owns ranges is refused, even with --accept-data-loss", async () => {
    const operator = await clusterOf(["a", "b"]);
    const before = await operator.ranges("kv");
    for (const line of ["node remove a", "node remove a --accept-data-loss --yes"]) {
      const failure = failureOf(await operator.run(line), 4);
      expect(failure).toMatch(/a still has a session.*drain it, stop it/);
    }
    await operator.wait(20_000);
    expect(await operator.ranges("kv")).toEqual(before);
  });

  test("it frees the id for an empty disk", async () => {
    const operator = await clusterOf(["a", "b"]);
    await operator.stopNode("a");
    await operator.wait(15_000);
    expect(await operator.json("node remove a")).toEqual({ nodeId: "a", removed: true });
    expect(await operator.must("node list")).not.toMatch(/^a /m);
    await operator.startNode("a", "--data-dir", "empty");
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(["a", "a", "b", "b"]);
  });

  test("local data is given up only with --accept-data-loss --yes", async () => {
    const operator = await clusterOf(["a", "b"], "local");
    await operator.stopNode("a");
    await operator.wait(15_000);
    expect(failureOf(await operator.run("node run a --data-dir empty"), 4)).toContain(
      "node remove",
    );
    expect(failureOf(await operator.run("node remove a"), 4)).toMatch(
      /a has the only data .*start it again, or .*--accept-data-loss --yes/,
    );
    expect(failureOf(await operator.run("node remove a --accept-data-loss"), 4)).toMatch(
      /would get an older copy, or start empty\. Add --yes/,
    );
    await operator.wait(5_000);
    expect(await operator.owners("kv")).toEqual(["-", "-", "b", "b"]);
    const removed = await operator.must("node remove a --accept-data-loss --yes");
    expect(removed).toBe(
      "Removed a. Its id is free.\n" +
        "Starting empty in 2 ranges (1.9.0, 1.9.2): " +
        "no other node is known to have a complete copy.\n",
    );
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(["b", "b", "b", "b"]);
  });
});

test.each(["drain", "undrain", "remove"])(
  "node %s rejects unknown and invalid ids",
  async (verb) => {
    const operator = await clusterOf(["node-1"]);
    expect(failureOf(await operator.run(`node ${verb} node-l`), 3)).toContain(
      "Did you mean node-1?",
    );
    const invalid = failureOf(await operator.run(`node ${verb}`, "a\n\u001B[2J"), 2);
    expect(invalid).toContain("Give 1 to 64 of the characters");
    expect(invalid).not.toContain("\u001B");
  },
);

test("`node run` on an empty disk waits for its id, and says so once", async () => {
  const operator = await clusterOf(["a"]);
  await operator.stopNode("a");
  // Only a process that did not leave cleanly keeps its session.
  await operator.startNode("a", "--keep-on-exit");
  await operator.stopNode("a");
  await operator.startNode("a", "--data-dir", "empty");
  await operator.wait(20_000);
  expect(await operator.owners("kv")).toEqual(["a", "a", "a", "a"]);
  expect((await operator.stopNode("a")).stderr.match(/waiting for the node id/g)).toHaveLength(1);
});

test("a signal ends the wait of `node run` without an error", async () => {
  const operator = await clusterOf(["a"]);
  await operator.startNode("a", "--data-dir", "empty");
  expect(await operator.stopNode("a")).toMatchObject({ exitCode: 0, stdout: "" });
});
