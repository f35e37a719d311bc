// The keyspaces of `node run` without a flag, and what `status` says of nodes that serve all.
import { expect, test } from "vitest";
import { Operator } from "./operator.ts";

async function served(operator: Operator): Promise<Record<string, readonly string[]>> {
  type Listed = { nodes: { nodeId: string; keyspaces: string[] }[] };
  const { nodes } = await operator.json<Listed>("node list");
  return Object.fromEntries(nodes.map(({ keyspaces, nodeId }) => [nodeId, keyspaces]));
}

test("a new node waits for the first keyspace, and must choose among several", async () => {
  const operator = new Operator();
  await operator.startBare("a");
  expect(await served(operator)).toEqual({});
  await operator.must("keyspace create one");
  await operator.wait(10_000);
  await operator.must("keyspace create two");
  expect(await served(operator)).toEqual({ a: ["one"] });
  const refused = await operator.run("node run b --data-dir b");
  expect(refused.exitCode).toBe(2);
  expect(refused.stderr).toMatch(/^[^\n]*any of one, two.*--keyspace.*--all-keyspaces[^\n]*\n$/);
});

test("a registered node keeps its keyspaces, and status names one that serves all", async () => {
  const operator = new Operator();
  for (const name of ["one", "two"]) await operator.must(`keyspace create ${name}`);
  await operator.startNode("a");
  await operator.startNode("b", "--keyspace", "two");
  for (const id of "ab") {
    await operator.stopNode(id);
    await operator.startBare(id);
  }
  expect(await served(operator)).toEqual({ a: [], b: ["two"] });
  const status = await operator.json("status");
  expect(status).toMatchObject({ nodesWithoutSession: 0, nodesForAllKeyspaces: ["a"] });
  expect(await operator.must("status")).toContain("\nserving every keyspace: a (");
});
