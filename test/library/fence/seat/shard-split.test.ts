// A storage node's leases, requests and releases across a shard split, on a whole test cluster.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { LEASE_MS, World } from "../../../kit/virtual/world.ts";
import { MoverWorld } from "../../replication/world.ts";
import { there } from "../../../kit/there.ts";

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

/** While a group has a gate, node a's watch of it delivers nothing, and then starts over. */
function gateWatches({ cadastre: { client } }: World) {
  const gates = new Map<number | undefined, ReturnType<typeof latch>>();
  const watch = client.watch.bind(client);
  client.watch = async function* (input, options) {
    const gate = () => (input?.nodeId === "a" ? gates.get(input.group) : undefined);
    await gate()?.opened;
    for await (const frame of watch(input, options)) {
      if (gate() !== undefined) return await gate()?.opened;
      yield frame;
    }
  };
  return (group: number) => {
    gates.set(group, latch());
    return () => {
      gates.get(group)?.open();
      gates.delete(group);
    };
  };
}

test.each(["c", "x"])(
  "a node that misses a range's split at the shard's key gives up %s when it moves",
  async (key) => {
    const world = new MoverWorld();
    const { keyspaces, ownership } = world.cadastre.client;
    const close = gateWatches(world);
    await world.keyspace({ kind: "range", data: "local", leaseMs: 30_000 });
    const node = await world.start("a");
    await world.start("b");
    await world.grant(node);
    await world.append(key, "1");
    const range = await world.rangeOf();
    const [openParent, openChild] = [close(1), close(2)];
    await ownership.splitRange({
      group: range.group,
      range: expectedOf(range),
      splitKey: KEY,
      atOnce: true,
    });
    await keyspaces.splitShard({ keyspace: "kv", key: KEY, enable: true });
    await world.until(async () => (await keyspaces.listShards({})).split === undefined);
    openParent();
    await world.pass(500);
    expect(node.seat.holds().map(({ group, span }) => [group, span.endKey])).toEqual([[1, KEY]]);
    openChild();
    expect(await world.append(key, "2")).toBe("12");
    await world.startMove("b", { key });
    await world.until(() => world.node("b").seat.isHeld("kv", key));
    expect(node.seat.isHeld("kv", key)).toBe(false);
  },
);

test("a node renews in the new shard only once the old one has told it from a copy", async () => {
  const { admission, split, world } = await start();
  admission.finish();
  const { ownership } = world.cadastre.client;
  const renew = ownership.renew;
  const parent = latch();
  const groups = new Set<number>();
  const delayed: typeof renew = async (request, options) => {
    groups.add(request.group);
    await parent.opened;
    return renew(request, options);
  };
  Object.assign(ownership, { renew: delayed });
  await split();
  await world.pass(200);
  const before = [...groups];
  parent.open();
  expect(before).toEqual([1]);
  await world.until(() => groups.has(2));
});
