// Balancing by load and the operator's controls, on whole servers and real storage nodes.
import { expect, test } from "vitest";
import { ROOT } from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { there } from "../../../../kit/there.ts";

const keyspace = "kv";

/** 100 requests a second, all to keys that start in the first of twelve ranges. */
async function serve(placed: VirtualNodes, seconds: number): Promise<Record<string, number>> {
  let served: Record<string, number> = {};
  for (let second = 0; second < seconds; second++) {
    served = {};
    for (let count = 0; count < 100; count++) {
      const key = Uint8Array.of(1, (count * 37 + second) % 100);
      for (const [id, node] of placed.nodes) {
        for (const { epoch } of node.ranges()) {
          const admitted = node.seat.guard({ keyspace, key, epoch });
          if (!admitted.ok) continue;
          admitted.value.finish();
          served[id] = (served[id] ?? 0) + 1;
          break;
        }
      }
    }
    await placed.pass(1_000);
  }
  return served;
}

test("a hot range is only advised on, then split and spread", async () => {
  const placed = await VirtualNodes.with(["a", "b", "c"]);
  const { keyspaces } = placed.client;
  const status = () => placed.run(keyspaces.getBalancer({ keyspace }));
  await placed.run(keyspaces.updateBalancing({ keyspace, balanceBy: "load", adviseOnly: true }));
  await serve(placed, 30);
  expect(await status()).toMatchObject({ state: "collecting", steps: [] });
  await serve(placed, 50);
  expect(await status()).toMatchObject({ state: "balancing", steps: [{ kind: "split" }] });
  expect(placed.counts()).toEqual({ a: 4, b: 4, c: 4 });

  await placed.run(keyspaces.updateBalancing({ keyspace, adviseOnly: false }));
  const served = await serve(placed, 120);
  expect(Object.keys(served)).toHaveLength(3);
  expect(Math.max(...Object.values(served))).toBeLessThanOrEqual((1.15 * 100) / 3);
  expect(await status()).toMatchObject({ balanceBy: "load", state: "balanced" });
}, 60_000);

test("a pause outlasts the leader, lets failover go on, and ends by itself", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  const { keyspaces } = placed.client;
  await placed.run(keyspaces.pauseBalancer({ durationMs: 30_000 }));
  await placed.join("c");
  placed.cluster.crash(await placed.cluster.leader(ROOT));
  await placed.pass(10_000);
  expect(placed.counts()).toEqual({ a: 6, b: 6 });
  const status = await placed.run(keyspaces.getBalancer({ keyspace }));
  expect([status.pausedMs > 0, status.steps.length]).toEqual([true, 4]);
  await placed.kill("b");
  await placed.until({ a: 6, c: 6 });
  await placed.join("d");
  await placed.until({ a: 4, c: 4, d: 4 }, 40_000);
  expect(await placed.run(keyspaces.getBalancer({ keyspace }))).toMatchObject({ pausedMs: 0 });
}, 60_000);

test("a range whose owners die in turn is parked, and the last node lives", async () => {
  const placed = await VirtualNodes.with(["a", "b", "c", "d"]);
  await placed.run(placed.client.keyspaces.updateBalancing({ keyspace, balanceBy: "load" }));
  const { rangeId } = there(there(placed.nodes.get("a")).ranges()[0]);
  const ownerId = () =>
    [...placed.nodes].find(([, node]) => node.ranges().some((one) => one.rangeId === rangeId))?.[0];
  for (let deaths = 0; deaths < 3; deaths++) {
    await placed.cluster.until(() => ownerId() !== undefined, 20_000);
    await placed.pass(1_500);
    await placed.kill(there(ownerId()));
  }
  await placed.pass(20_000);
  expect(ownerId()).toBeUndefined();
  expect(Object.values(placed.counts())[0]).toBeGreaterThanOrEqual(10);
  const { findings } = await placed.run(placed.client.keyspaces.getBalancer({ keyspace }));
  expect(findings).toContainEqual(expect.objectContaining({ kind: "parked", rangeId }));
}, 60_000);
