// Law 31 on virtual time: three servers, real storage nodes, and a restore under the same id.
import { expect, test } from "vitest";
import { REVISION_INDEX_LIMIT } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Relay } from "../../../src/directory/router/relay.ts";
import { LEASE_MS_MAX } from "../../../src/common/wire/limits.ts";
import { VirtualClients } from "../../kit/virtual/clients.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import {
  expected,
  give,
  grantRequest,
  localOnA,
  makeAutomatic,
  owners,
  status,
  STOPPED,
  whyNotGranted,
} from "./operator.ts";
import { backupOf, ONE, restore, servedEpochs, untilServed } from "./support.ts";
import { HOLD_MS_MAX } from "../../../src/common/base/time/lease-timing.ts";

test("nothing is granted for the longest permitted lease, and then the nodes serve again", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  await restore(placed.cluster, await backupOf(placed.cluster));
  await placed.pass(5_000);
  expect(await whyNotGranted(placed, "a")).toContain("--owners-stopped");
  await placed.pass(LEASE_MS_MAX - 6_000);
  expect(servedEpochs(placed)).toEqual([]);
  expect((await placed.ranges()).filter(({ descriptor }) => descriptor.owner)).toEqual([]);
  expect((await status(placed)).waitMs).toBeGreaterThan(0);
  await untilServed(placed, 12, 1);
}, 120_000);

test("the operator can end the wait, and epochs are above those issued after the backup", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  const backup = await backupOf(placed.cluster);
  await placed.kill("b");
  await placed.until({ a: 12 });
  const highest = Math.max(...servedEpochs(placed));
  await restore(placed.cluster, backup);
  await placed.pass(5_000);
  expect(servedEpochs(placed)).toEqual([]);
  const resumed = { ownersStopped: true, acceptDataLoss: false };
  expect((await placed.run(placed.client.cluster.resumeGrants(resumed))).waitMs).toBe(0);
  await untilServed(placed, 12, 1);
  expect(Math.min(...servedEpochs(placed))).toBeGreaterThan(highest);
});

test("a process that registered after the backup is told to restart, and then serves", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const backup = await backupOf(placed.cluster);
  await placed.kill("a");
  const told: string[] = [];
  (await placed.join("a")).on("stopped", (error) => void told.push(String(error)));
  await restore(placed.cluster, backup, STOPPED);
  await placed.cluster.until(() => told.length > 0);
  expect(told[0]).toMatch(/restored .* restart it/);
  await placed.kill("a");
  await placed.join("a");
  await untilServed(placed, 12, 1);
});

test.each(["restarted", "left running"])(
  "a generation that was used before blocks all grants, and names the flag (node %s)",
  async (how) => {
    const placed = await VirtualNodes.with(["a"]);
    const backup = await backupOf(placed.cluster);
    await restore(placed.cluster, backup, STOPPED);
    await untilServed(placed, 12, 1);
    await placed.pass(30_000);
    if (how === "restarted") await placed.kill("a");
    await restore(placed.cluster, backup, STOPPED);
    const again = new VirtualNodes({}, placed);
    if (how === "restarted") await again.join("a");
    await again.pass(8_000);
    await again.join("fresh");
    await again.pass(5_000);
    expect([...servedEpochs(again), ...servedEpochs(placed)]).toEqual([]);
    expect((await status(again)).conflict).toMatch(/^storage node a .* --generation 2 or higher$/);
    expect(await whyNotGranted(again, "fresh")).toContain("--generation 2");
    expect(again.cluster.core(ONE).safetyMetrics().restoreBlocks[0]?.blocks.generation).toBe(true);

    await again.kill("fresh");
    await (how === "restarted" ? again : placed).kill("a");
    await restore(again.cluster, backup, { ...STOPPED, generation: 2 });
    await again.join("a");
    await untilServed(again, 12, 2);
  },
);

test("a node that registers anew does not block a restored cluster with its own epochs", async () => {
  const placed = await VirtualNodes.with(["a"]);
  await restore(placed.cluster, await backupOf(placed.cluster), STOPPED);
  await untilServed(placed, 12, 1);
  await placed.kill("a");
  await placed.pass(HOLD_MS_MAX + 15_000);
  await placed.run(placed.client.ownership.removeNode({ nodeId: "a" }));
  await placed.pass(1_000);
  await placed.join("a");
  await untilServed(placed, 12, 1);
  expect((await status(placed)).conflict).toBe("");
});

test("local data goes to the node with the newest copy, even of half a range", async () => {
  const placed = await localOnA();
  const backup = await backupOf(placed.cluster);
  const split = { group: SHARD, range: await expected(placed), splitKey: utf8ToBytes("m") };
  await placed.run(placed.client.ownership.splitRange({ ...split, atOnce: true }));
  await placed.pass(500);
  await give(placed, 1, "b");
  expect(await owners(placed)).toEqual([":a", "m:b"]);
  await placed.kill("b");
  await restore(placed.cluster, backup, STOPPED);
  await makeAutomatic(placed);
  await placed.pass(15_000);

  expect(await owners(placed)).toEqual([":-"]);
  expect((await status(placed)).awaitedNodeIds).toEqual(["b"]);
  expect(await whyNotGranted(placed, "a")).toContain("node b may have the newest");
  expect(await placed.reasons()).toEqual(["restored"]);
  const removal = await placed.error(placed.client.ownership.removeNode({ nodeId: "b" }));
  expect(removal.message).toContain("node b may have the newest");

  await placed.join("b");
  await untilServed(placed, 2, 1);
  expect(await owners(placed)).toEqual([":a", "m:b"]);
});

test("a stale copy is not served even if the operator grants the range to it", async () => {
  const placed = await localOnA();
  const backup = await backupOf(placed.cluster);
  await give(placed, 0, "b");
  await restore(placed.cluster, backup, STOPPED);
  await placed.pass(8_000);
  await placed.run(placed.client.ownership.grant(await grantRequest(placed, "a")));
  await placed.pass(5_000);
  expect(placed.counts()).toEqual({});
});

const ACCEPTANCES: Record<string, (placed: VirtualNodes) => Promise<unknown>> = {
  resumes: ({ client }) =>
    client.cluster.resumeGrants({ ownersStopped: false, acceptDataLoss: true }),
  "removes the node": ({ client }) =>
    client.ownership.removeNode({ nodeId: "b", acceptDataLoss: true }),
};

test.each(Object.entries(ACCEPTANCES))(
  "an older copy is served when the operator accepts the loss and %s",
  async (_, accept) => {
    const placed = await localOnA();
    const backup = await backupOf(placed.cluster);
    await give(placed, 0, "b");
    await placed.kill("b");
    await restore(placed.cluster, backup, STOPPED);
    await makeAutomatic(placed);
    await placed.pass(8_000);
    expect(placed.counts()).toEqual({});
    await placed.run(accept(placed));
    await untilServed(placed, 1, 1);
    expect(await owners(placed)).toEqual([":a"]);
  },
);

test("a node that the backup does not know is waited for if the operator names it", async () => {
  const placed = await localOnA();
  const backup = await backupOf(placed.cluster);
  await placed.join("c");
  await give(placed, 0, "c");
  await placed.kill("c");
  await restore(placed.cluster, backup, { ...STOPPED, waitForNodes: ["c"] });
  // The wait outlasts another restore.
  await restore(placed.cluster, await backupOf(placed.cluster), { ...STOPPED, generation: 2 });
  await makeAutomatic(placed);
  await placed.pass(8_000);
  expect((await status(placed)).awaitedNodeIds).toEqual(["c"]);
  await placed.join("c");
  await untilServed(placed, 1, 2);
  expect(await owners(placed)).toEqual([":c"]);
});

test("an old watch ends with a clear error, an old request id is not run, and routes recover", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const client = new VirtualClients(placed.cluster).client("old");
  const routes = await placed.run(client.routes({ keyspace: "kv" }));
  const requestId = await placed.run(client.newRequestId(SHARD));
  const backup = await backupOf(placed.cluster);
  const watched = (async () => {
    for await (const { header } of client.watch({ keyspace: "kv" }))
      expect(header.generation).toBe(0);
  })();
  watched.catch(() => {});
  await placed.pass(100);
  await restore(placed.cluster, backup, STOPPED);
  expect((await placed.error(watched)).message).toContain("another generation");

  await untilServed(placed, 12, 1);
  const request = { ...(await grantRequest(placed, "a")), requestId };
  expect((await placed.error(client.ownership.grant(request))).reason).toBe("EXPIRED_ID");
  await placed.cluster.until(
    () => (routes.peek("k")?.descriptor.epoch ?? 0) > REVISION_INDEX_LIMIT,
  );
});

test("local data that waits for a node holds no other keyspace back, and fills no log", async () => {
  const placed = new VirtualNodes();
  for (const id of ["a", "b"]) await placed.join(id);
  await placed.create({ data: "local", partitions: 1_024 }, "large");
  await placed.create();
  await untilServed(placed, 1_036, 0);
  await placed.kill("b");
  await restore(placed.cluster, await backupOf(placed.cluster), STOPPED);
  await untilServed(placed, 12, 1);
  const { access } = there(placed.cluster.core(ONE).groups.shards.get(SHARD));
  const before = access.replica.appliedIndex;
  await placed.pass(5_000);
  // Only the renewals of node a, one a second.
  expect(access.replica.appliedIndex - before).toBeLessThan(10);
});

test("a router ends with a clear error, and does not serve the old map on", async () => {
  const { cluster } = await VirtualNodes.with(["a"]);
  const { clock } = cluster;
  const stop = new AbortController();
  const client = new VirtualClients(cluster).client("router");
  const relay = new Relay({ client, clock, timers: clock, signal: stop.signal });
  const ended = relay.run().catch(String);
  await cluster.until(() => relay.isCurrent);
  await restore(cluster, await backupOf(cluster), STOPPED);
  expect(await cluster.result(ended)).toContain("another generation");
  stop.abort();
});
