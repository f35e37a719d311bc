// A storage node's leases, requests and releases across a shard split, on a whole test cluster.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../src/base/bytes.ts";
import { latch, LEASE_MS, World } from "../api/world.ts";
import { there } from "../there.ts";

const KEY = utf8ToBytes("m");

async function start() {
  const world = new World();
  const { directory, keyspaces } = world.cadastre.client;
  await world.keyspace();
  await keyspaces.defineRanges({ keyspace: "kv", splitKeys: [KEY] });
  const node = await world.join("a");
  await world.grant(node);
  const right = async () => (await directory.lookup({ keyspace: "kv", key: KEY })).route;
  const { epoch, rangeId } = (await right()).descriptor;
  const admitted = node.seat.guard({ keyspace: "kv", key: KEY, epoch });
  const split = async () => {
    await keyspaces.splitShard({ keyspace: "kv", key: KEY, enable: true });
    await world.until(async () => (await keyspaces.listShards({})).split === undefined);
  };
  return {
    world,
    seat: node.seat,
    rangeId,
    right,
    split,
    admission: there(admitted.ok ? admitted.value : undefined),
  };
}

test("a request that was admitted before a split is still held leases later", async () => {
  const { admission, rangeId, seat, split, world } = await start();
  await split();
  await world.pass(3 * LEASE_MS);
  expect(admission.assertStillHeld().ok).toBe(true);
  expect(await seat.renew(rangeId)).toMatchObject({ group: 2, kind: "held" });
  admission.finish();
});

test("a release that is draining during a split ends in the new shard", async () => {
  const { admission, rangeId, right, seat, split } = await start();
  const drained = latch();
  const releasing = seat.release([rangeId], { drain: () => drained.opened });
  await split();
  expect([admission.assertStillHeld().ok, seat.isHeld("kv", KEY)]).toEqual([true, false]);
  drained.open();
  await releasing;
  expect(admission.assertStillHeld().ok).toBe(false);
  expect((await right()).descriptor).toMatchObject({ group: 2, owner: undefined });
});

test("new addresses and lease terms reach the new shard", async () => {
  const { admission, rangeId, right, seat, split, world } = await start();
  admission.finish();
  await split();
  expect((await right()).addresses).toEqual(["a:80"]);
  await seat.setAddresses(["a:81"]);
  expect((await right()).addresses).toEqual(["a:81"]);
  const terms = { leaseDurationMs: 10 * LEASE_MS, renewIntervalMs: 1_000 };
  await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", ...terms });
  expect((await seat.renew(rangeId)).remainingMs).toBeGreaterThan(5 * LEASE_MS);
});

test("the name of a deleted keyspace continues above the epochs of all its shards", async () => {
  const { admission, right, split, world } = await start();
  const { keyspaces } = world.cadastre.client;
  admission.finish();
  await split();
  const other = await world.join("b");
  await world.pass(100);
  await world.grant(other);
  const { epoch } = (await right()).descriptor;
  const deletion = { keyspace: "kv", keyspaceId: 1, force: true };
  await world.until(async () => (await keyspaces.deleteKeyspace(deletion)).deleted);
  await world.keyspace();
  await world.until(() => other.ranges().length === 0);
  await world.grant(other);
  expect((await right()).descriptor.epoch).toBeGreaterThan(epoch);
});
