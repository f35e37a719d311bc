// The storage node of docs/examples/python-node, prepared by the command of its guide.
// node-scenarios.ts has the tests, which it shares with the node in Go.
import path from "node:path";
import { expect, test } from "vitest";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { holdFor } from "../../kit/processes/waiting.ts";
import { copyExample, Site } from "./node-site.ts";
import { SCENARIOS } from "./node-scenarios.ts";
import { findPython } from "./python.ts";

test.each(SCENARIOS)("%s", { timeout: 300_000 }, async (_, scenario) => {
  await scenario([await findPython(), path.join(await copyExample("python"), "node.py")]);
});

test("a node that was stalled says so", async () => {
  const command = [await findPython(), path.join(await copyExample("python"), "node.py")] as const;
  const site = new Site(command, await RealCluster.start(1));
  await site.createKeyspace();
  const n1 = await site.start("n1");
  await site.ownersAre("n1");
  n1.child.kill("SIGSTOP");
  await holdFor(2_500);
  n1.child.kill("SIGCONT");
  await n1.says("this process was stalled");
}, 120_000);

test("a node keeps its ranges when all servers are away for a while", async () => {
  const command = [await findPython(), path.join(await copyExample("python"), "node.py")] as const;
  const cluster = await RealCluster.start(3);
  const site = new Site(command, cluster);
  await site.createKeyspace("--lease=5s");
  await site.start("n1");
  await site.ownersAre("n1");
  const before = await site.ranges();
  for (const { id } of cluster.servers) await cluster.kill(id);
  await holdFor(6_000);
  await cluster.startServers();
  await holdFor(12_000);
  expect(await site.ranges()).toEqual(before);
}, 120_000);
