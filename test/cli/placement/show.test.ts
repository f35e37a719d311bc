// `keyspace show`, `node show`, and what `keyspace create` and `node list` tell a new user.
import { describe, expect, test } from "vitest";
import { OWNERS_COUNTED_MAX } from "../../../src/cli/verbs/keyspace/show.ts";
import { problemsOf } from "../../../src/directory/health/problems.ts";
import { isGeneral, nodeOfProblem } from "../../../src/directory/health/subjects.ts";
import { there } from "../../kit/there.ts";
import { failureOf, Operator } from "./operator.ts";

/** Keyspace kv has four ranges, spread over these nodes. */
async function clusterOf(...nodeIds: string[]): Promise<Operator> {
  const operator = new Operator();
  for (const id of nodeIds) await operator.startNode(id);
  await operator.must("keyspace create kv --kind hash --partitions 4 --placement auto --data none");
  await operator.wait(1_000);
  return operator;
}

const suggested = (text: string): string[] => text.match(/(?<=: cadastre ).*/g) ?? [];

describe("keyspace create", () => {
  test.each([0, 1])("suggestion %i gives a manual keyspace an owner", async (at) => {
    const operator = await clusterOf("NODE");
    const { stderr } = await operator.run("keyspace create demo");
    expect(stderr).toContain("no owner until you grant it");
    expect((await operator.run("keyspace show demo")).stderr).toBe(stderr);
    await operator.must(there(suggested(stderr)[at]));
    await operator.wait(2_000);
    expect(await operator.owners("demo")).toEqual(["NODE"]);
    expect((await operator.run("keyspace show demo")).stderr).toBe("");
  });

  test.each([
    ["", true],
    [" --data none", false],
    [" --replicas 2 --min-in-sync 1", false],
  ])("with automatic placement%s, it says who grants", async (flags, waitsForNode) => {
    const operator = await clusterOf("a");
    const { stderr } = await operator.run(`keyspace create demo --placement auto${flags}`);
    expect(stderr.includes("wait for that node")).toBe(waitsForNode);
    expect(await operator.must(there(suggested(stderr)[0]))).toMatch(/^keyspace +demo$/m);
  });
});

describe("keyspace show", () => {
  test("it has the settings and the owners", async () => {
    const operator = await clusterOf("b", "a");
    await operator.must("keyspace update kv --balance-by load");
    expect((await operator.must("keyspace show kv")).split("\n")).toEqual([
      "keyspace   kv",
      "state      ready",
      "kind       hash, xxh64",
      "data       none",
      "mode       exclusive",
      "lease      10s, renewed every 3.3s",
      "placement  auto",
      "balancing  balanced by load, the balancer acts, no splits by size",
      "shard ids  1",
      "ranges     4, all owned",
      "",
      "OWNER  RANGES",
      "a           2",
      "b           2",
      "",
    ]);
    expect(await operator.json("keyspace show --keyspace kv")).toMatchObject({
      keyspace: { name: "kv", rangeCount: "4", unownedCount: "0" },
      owners: [
        { nodeId: "a", rangeCount: "2" },
        { nodeId: "b", rangeCount: "2" },
      ],
      balancing: { balanceBy: "load", adviseOnly: false },
      problems: [],
    });
  });

  test("it suggests no grant that would take ranges from their owners", async () => {
    const operator = await clusterOf("a");
    await operator.must("keyspace create half --split-at m --data none");
    await operator.must("grant --keyspace half --span ..m --to a");
    const { stderr } = await operator.run("keyspace show half");
    expect(suggested(stderr)).toEqual(["range list half --unowned"]);
  });

  test("it has this keyspace's problems, and no other's", async () => {
    const operator = await clusterOf("a");
    await operator.must("keyspace create fast --placement auto --data none --require-label d=ssd");
    await operator.wait(1_000);
    expect(await operator.must("keyspace show fast")).toMatch(/1 unowned\n\n.*d=ssd\n +cause: /);
    expect(await operator.must("keyspace show kv")).not.toContain("cause");
    expect(failureOf(await operator.run("keyspace show fats"), 3)).toContain("Did you mean fast");
  });

  test.each([0, 1])("with %i ranges over the limit of counting owners", async (extra) => {
    const operator = new Operator();
    const starts = Array.from({ length: OWNERS_COUNTED_MAX + extra }, (_, at) => `${1e6 + at}`);
    const rows = starts.map((start, at) => ({ start: at ? start : "", end: starts[at + 1] }));
    operator.input = rows.map((row) => JSON.stringify(row)).join("\n");
    await operator.must("import - --keyspace big --format jsonl --apply");
    const { owners } = await operator.json<{ owners: unknown }>("keyspace show big");
    expect(owners).toEqual(extra ? null : []);
  });
});

describe("node show", () => {
  test("it has the node's state, and its ranges in each keyspace", async () => {
    const operator = await clusterOf("a", "b");
    await operator.must("keyspace create mine --data none");
    await operator.must("keyspace create theirs --data none");
    await operator.must("grant --keyspace mine --all --to a");
    await operator.must("grant --keyspace theirs --all --to b");
    const text = await operator.must("node show a");
    expect(text).toMatch(/^state +up\n[^]*^ranges owned +3\n[^]*^kv +2 .*\nmine +1 .*\n$/m);
    const listing = there(/^kv .* cadastre (.*)/m.exec(text)?.[1]);
    expect((await operator.must(listing)).match(/ a\b/g)).toHaveLength(2);
    expect(await operator.json("node show a")).toMatchObject({
      node: { nodeId: "a", state: "up", rangesOwned: "3" },
      owned: [
        { keyspace: "kv", rangeCount: "2" },
        { keyspace: "mine", rangeCount: "1" },
      ],
      problems: [],
    });
    expect(failureOf(await operator.run("node show c"), 3)).toContain('no storage node "c"');
  });

  test("a node that has left differs from one that has died", async () => {
    const operator = await clusterOf("a", "b");
    await operator.startNode("c", "--keep-on-exit");
    await operator.stopNode("b");
    await operator.stopNode("c");
    await operator.wait(60_000);
    const list = await operator.must("node list");
    expect(list).toMatch(/^a +\d+ +open, .*\nb +\d+ +left +0 .*\nc +\d+ +none +0 /m);
    expect(await operator.must("node show b")).not.toMatch(/down|draining/);
    expect(await operator.must("node show c")).toContain("node c is down");
  });

  test("a problem of a server, a shard or a keyspace is not that of a node with its name", () => {
    const kinds = ["serverDown", "nodesLate", "rangesUnowned", "nodeDown", "diskLow"] as const;
    const findings = kinds.map((kind) => ({ kind, subject: "1", cause: "" }));
    const problems = problemsOf([...findings, { kind: "diskLow", subject: "server 1", cause: "" }]);
    const ofNodes = problems.filter((problem) => nodeOfProblem(problem) !== undefined);
    expect(ofNodes.map(({ kind }) => kind)).toEqual(["diskLow", "nodeDown"]);
  });
});

test("a keyspace shares the problems of the cluster, the root and its own shards", () => {
  const problems = problemsOf([
    ...["0", "1", "2"].map((subject) => ({ kind: "noQuorum" as const, subject, cause: "" })),
    { kind: "restoreWaits", subject: "reports", cause: "" },
    { kind: "serverDown", subject: "2", cause: "" },
  ]);
  const shared = problems.filter((one) => isGeneral(one, [2]));
  expect(shared.map(({ subject }) => subject)).toEqual(["0", "2", "reports"]);
  expect(problems.filter((one) => isGeneral(one))).toHaveLength(4);
});
