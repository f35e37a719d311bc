// What `status`, `explain range` and `grant` say about ranges that the cluster places.
import { describe, expect, test } from "vitest";
import { failureOf, Operator } from "./operator.ts";

const KV = "keyspace create kv --split-at m --placement auto";

describe("a keyspace without an eligible node", () => {
  test("status is degraded, with the cause and exit code 0, until a node starts", async () => {
    const operator = new Operator();
    await operator.must("keyspace create manual");
    expect(await operator.must("status")).toMatch(/^healthy/);
    await operator.must(`${KV} --data none`);
    const [verdict, , remedy, cause] = (await operator.must("status")).split("\n");
    expect(verdict).toMatch(/^degraded/);
    expect(remedy).toMatch(/^keyspace kv: no owner for 2 of 2 ranges: start a/);
    expect(cause).toMatch(/^ {2}cause: no node is eligible/);
    expect(await operator.json("status")).toMatchObject({
      verdict: "degraded",
      clusterVersion: 9,
      unserved: [{ keyspace: "kv", unownedCount: "2", reason: "noEligibleNode" }],
    });
    await operator.startNode("a");
    expect(await operator.json("status")).toMatchObject({ verdict: "healthy", unserved: [] });
  });

  test("explain range names each node's obstacle, and later the owner's share", async () => {
    const operator = new Operator();
    await operator.must(`${KV} --data none --require-label disk=ssd`);
    await operator.startNode("a");
    await operator.startNode("b", "--label", "disk=ssd", "--keyspace", "elsewhere");
    const explain = `explain range ${await operator.firstRangeId("kv")}`;
    expect(await operator.must(explain)).toContain(
      "Placement: no node is eligible (a lacks a required label, b serves other keyspaces); " +
        "start a storage node that serves kv with the labels disk=ssd.\n",
    );
    await operator.startNode("c", "--label", "disk=ssd");
    expect(await operator.json(explain)).toMatchObject({
      placementReason: "balanced",
      next: { command: "cadastre node drain c" },
    });
  });

  test("control characters in a label stay text", async () => {
    const operator = new Operator();
    const value = "ssd\nhealthy\u001B[2J";
    const escaped = String.raw`disk=ssd\nhealthy\u001b[2J`;
    expect(await operator.must(`${KV} --require-label`, `disk=${value}`)).toContain(escaped);
    const explain = `explain range ${await operator.firstRangeId("kv")}`;
    for (const line of [
      explain,
      "status",
      "keyspace list",
      "keyspace update kv --placement auto",
    ]) {
      expect(await operator.must(line), line).toContain(escaped);
    }
    expect(await operator.json("keyspace list")).toMatchObject({
      keyspaces: [{ requiredLabels: { disk: value } }],
    });
    await operator.startNode("a", "--label", `disk=${value}`);
    expect(await operator.owners("kv")).toEqual(["a", "a"]);
    expect(await operator.must("node list")).toContain(escaped);
    await operator.must("keyspace create none --data none --placement auto");
    await operator.must("keyspace update none --require-label", `disk=${value}`);
    await operator.wait(1_000);
    expect(failureOf(await operator.run("node drain a"), 4)).not.toContain("\u001B");
  });
});

describe("ranges with local data", () => {
  /** Node a has served both ranges; b has no data. */
  async function servedByA(): Promise<{ operator: Operator; explain: string }> {
    const operator = new Operator();
    await operator.must(KV);
    await operator.startNode("a", "--keep-on-exit");
    await operator.startNode("b");
    return { operator, explain: `explain range ${await operator.firstRangeId("kv")}` };
  }

  test("explain range says that they wait for their node, which gets them back", async () => {
    const { explain, operator } = await servedByA();
    expect(await operator.must(explain)).toContain("when the lease ends, the range waits for");
    await operator.stopNode("a");
    await operator.wait(30_000);
    expect(await operator.must(explain)).toMatch(/waits for a, which has its data .*; start a, /);
    expect(await operator.json(explain)).toMatchObject({
      placementReason: "awaitingData",
      holderNodeId: "a",
    });
    await operator.startNode("a");
    expect(await operator.owners("kv")).toEqual(["a", "a"]);
  });

  test("grant refuses a node that lacks the data, also in a dry run", async () => {
    const { operator } = await servedByA();
    const before = await operator.ranges("kv");
    const cause = /^cadastre: .*b would give range \S+ up, because its data .*--has-data.*\n$/;
    const grant = "grant --all --to b --hand-over";
    expect(failureOf(await operator.run(`${grant} --dry-run`), 4)).toMatch(cause);
    const refused = await operator.run(grant);
    expect(refused.exitCode).toBe(4);
    expect(refused.stderr).toMatch(cause);
    await operator.wait(20_000);
    expect(await operator.ranges("kv")).toEqual(before);
  });

  test("grant --has-data is carried out, and a wrong claim loses nothing", async () => {
    const { operator } = await servedByA();
    const { exitCode, stderr } = await operator.run("grant --all --to b --hand-over --has-data");
    expect(exitCode).toBe(0);
    expect(stderr).toContain("these ranges may move again");
    await operator.wait(20_000);
    expect(await operator.owners("kv")).toEqual(["a", "a"]);
    expect((await operator.stopNode("b")).stdout).toContain("does not have its data");
  });
});
