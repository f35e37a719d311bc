/** A server that holds no shard answers every call. */

import { expect, test } from "vitest";
import type { Epoch, ServerId } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { backupOf, imageIn, restore, untilServed } from "../../backup/support.ts";
import { LINEARIZABLE, listRequest } from "../../../kit/virtual/calls.ts";
import { requestId, ROOT, SHARD, VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import { grantItem, watchRequest } from "../../../kit/values.ts";

const EMPTY = 7 as ServerId;
const PAGE = { pageSize: 0, pageToken: "" };

/** Keyspace "kv" is split over two shards, which share no server. */
async function start(
  options: ConstructorParameters<typeof VirtualCluster>[0] = {},
  data: "none" | "local" = "none",
) {
  const cluster = new VirtualCluster({ count: 7, ...options });
  await cluster.settled();
  const placed = await VirtualNodes.with(["a", "b"], { data }, cluster);
  const key = there((await placed.ranges())[6]).descriptor.span.startKey;
  await placed.run(placed.client.keyspaces.splitShard({ keyspace: "kv", key, enable: true }));
  await placed.pass(5_000);
  expect([...cluster.holders(1), ...cluster.holders(2)]).toEqual([1, 2, 3, 4, 5, 6]);
  return { ...cluster.at(EMPTY), cluster, placed, key };
}

test("reads and totals cover the shards of other servers", async () => {
  const { cluster, directory, key, keyspaces, moves, ownership } = await start();
  const { ranges } = await cluster.answer(
    directory.listRanges(listRequest({ keyspace: "kv" }), WAIT),
  );
  expect(ranges).toHaveLength(12);
  const { rangeId } = there(ranges[6]).descriptor;
  const inChild = { ok: true, value: { header: { group: 2, serverId: EMPTY } } };
  expect(
    await cluster.result(
      Promise.all([
        directory.lookup({ keyspace: "kv", key, isPosition: true, read: LINEARIZABLE }, WAIT),
        directory.getRange({ rangeId, read: LINEARIZABLE }, WAIT),
        ownership.explainRange({ rangeId }, WAIT),
      ]),
    ),
  ).toMatchObject([inChild, inChild, inChild]);
  expect(await cluster.answer(keyspaces.listKeyspaces(PAGE, WAIT))).toMatchObject({
    keyspaces: [{ rangeCount: 12, unownedCount: 0 }],
  });
  const node = { sessionOpen: true, rangesOwned: 6 };
  expect(await cluster.answer(directory.listNodes(PAGE, WAIT))).toMatchObject({
    nodes: [node, node],
  });
  expect(await cluster.answer(ownership.describeNode({ nodeId: "a" }, WAIT))).toMatchObject({
    rangesMovable: 6,
  });
  for (const keyspace of [undefined, "kv"]) {
    const listed = await cluster.answer(moves.listMoves({ group: ROOT, keyspace }, WAIT));
    expect(listed).toMatchObject({ moves: [], hasMore: false });
  }
  const { obstacles } = await cluster.answer(moves.canStop({ nodeIds: ["a", "b"] }, WAIT));
  expect(obstacles.reduce((sum, { rangeCount }) => sum + rangeCount, 0)).toBe(12);
  const status = await cluster.answer(
    cluster.at(EMPTY).cluster.getStatus({ linearizableGroup: SHARD }, WAIT),
  );
  expect(status.groups.map(({ group }) => group)).toEqual([0, 1]);
  const { events } = await cluster.answer(
    directory.getHistory({ keyspace: "kv", key, isPosition: true }, WAIT),
  );
  expect(events.some(({ owner }) => owner !== undefined)).toBe(true);
});

test("the root's duties work when its leader holds no shard", async () => {
  const { cluster, keyspaces, placed } = await start({ nodes: { expireAfterMs: 2_000 } });
  const leader = await cluster.leader(ROOT);
  await cluster.result(
    cluster.at(leader).cluster.transferLeader({ group: ROOT, toServerId: EMPTY }, WAIT),
  );
  expect(await cluster.leader(ROOT)).toBe(EMPTY);
  await cluster.create("other", 2, EMPTY);
  const terms = { keyspace: "kv", leaseDurationMs: 4_000, renewIntervalMs: 1_000 };
  await cluster.answer(keyspaces.updateKeyspace({ ...terms, requestId: requestId("terms") }, WAIT));
  await placed.kill("b");
  await cluster.until(() => !cluster.root.nodes.has("b"));
  await expect(cluster.answer(keyspaces.deleteKeyspace({ keyspace: "kv" }, WAIT))).rejects.toThrow(
    "12 of its ranges are owned by a;",
  );
  await cluster.answer(keyspaces.deleteKeyspace({ keyspace: "kv", force: true }, WAIT));
  await cluster.until(() => !cluster.root.keyspaceIds.has("kv"));
});

test("a relayed change keeps its caller, and a relayed watch tells of it and is closed", async () => {
  const { cluster, directory, ownership } = await start();
  await cluster.create("users", 2);
  const watches = (): number =>
    cluster.ids.reduce((sum, id) => sum + cluster.core(id).watches(), 0);
  // Two nodes watch two shards, once the watches that they left at the split have ended.
  const before = 4;
  await cluster.until(() => watches() === before, 5_000);
  const frames = directory
    .watch(watchRequest({ keyspace: "users", severalShards: true }), {})
    [Symbol.asyncIterator]();
  expect(await cluster.result(frames.next())).toMatchObject({
    value: { value: { kind: "snapshot", header: { serverId: EMPTY } } },
  });
  const at = { keyspace: "users", key: utf8ToBytes("x") };
  const { header, route } = await cluster.answer(
    directory.lookup({ ...at, read: LINEARIZABLE }, WAIT),
  );
  const items = [grantItem(route.descriptor, { nodeId: "a" })];
  const identity = { role: "operator", name: "ada", keyspaces: undefined } as const;
  const request = {
    group: header.group,
    requestId: requestId("grant", header.revision),
    items,
    handOver: false,
    onlyUnowned: false,
    reOnboard: false,
    nowWhy: undefined,
  };
  await cluster.answer(ownership.grant(request, { ...WAIT, caller: { identity, remote: "c:1" } }));
  expect(JSON.stringify(await cluster.result(frames.next()))).toContain(route.descriptor.rangeId);
  const { events } = await cluster.answer(directory.getHistory(at, WAIT));
  expect(events.map(({ actor }) => actor).join()).toContain("ada");
  expect(watches()).toBe(before + 1);
  await frames.return?.();
  await cluster.until(() => watches() === before, 100);
});

test("calls go on when the shard's leader is lost", async () => {
  const { cluster, directory } = await start();
  cluster.crash(await cluster.leader(SHARD));
  const { ranges } = await cluster.answer(
    directory.listRanges(listRequest({ keyspace: "kv" }), WAIT),
  );
  expect(ranges).toHaveLength(12);
});

test("a backup has the shards of other servers, and the restored cluster places them again", async () => {
  const { cluster, placed } = await start({}, "local");
  const backup = await backupOf(cluster, EMPTY);
  expect((await imageIn(backup)).shards.map(({ state }) => state.rangesById.size)).toEqual([6, 6]);
  for (const id of ["a", "b"]) await placed.kill(id);
  await restore(cluster, backup, { ownersStopped: true });
  await cluster.settled();
  const again = new VirtualNodes({}, placed);
  for (const id of ["a", "b"]) await again.join(id);
  await untilServed(again, 12, 1);
  expect(new Set([...cluster.holders(1), ...cluster.holders(2)]).size).toBe(6);
  // An epoch of the new generation is no conflict in a shard that lacks its keyspace.
  await cluster.create("users", 2);
  const at = { keyspace: "users", key: utf8ToBytes("x"), read: LINEARIZABLE };
  const { directory, ownership, cluster: admin } = cluster.at(EMPTY);
  const { descriptor } = (await cluster.answer(directory.lookup(at, WAIT))).route;
  const granted = await again.run(
    again.client.ownership.grant({
      group: descriptor.group,
      items: [grantItem(descriptor, { nodeId: "a" })],
      onlyUnowned: false,
    }),
  );
  const { epoch, owner, span } = there(granted.outcomes[0]).range.descriptor;
  const conflictAt = async (reported: number): Promise<string> => {
    const marks = [{ keyspace: "users", span, epoch: reported as Epoch }];
    await cluster.answer(
      ownership.reportEpochs({ group: SHARD, owner: there(owner), marks, isLast: true }, WAIT),
    );
    return (await cluster.answer(admin.getRestoreStatus({}, WAIT))).conflict;
  };
  expect(await conflictAt(epoch)).toBe("");
  expect(await conflictAt(epoch + 1)).toContain("storage node a");
});

test("a backup of many pages is whole, or fails by name if its holder is lost", async () => {
  const cluster = new VirtualCluster({ count: 7 });
  await cluster.settled();
  for (const keyspace of ["a", "b", "c", "d"]) {
    await cluster.create(keyspace);
    const splitKeys = Array.from({ length: 400 }, (_, at) =>
      utf8ToBytes(`${100 + at}`.padEnd(600, "x")),
    );
    await cluster.answer(
      cluster
        .at(EMPTY)
        .keyspaces.defineRanges({ keyspace, splitKeys, requestId: requestId(keyspace) }, WAIT),
    );
  }
  expect((await imageIn(await backupOf(cluster, EMPTY))).shards[0]?.state.rangesById.size).toBe(
    1_604,
  );
  const holder = await cluster.leader(SHARD);
  await expect(backupOf(cluster, EMPTY, async () => cluster.crash(holder))).rejects.toThrow(
    "stopped sending shard 1",
  );
});

test.each(["return", "abort", "drain"])(
  "a relayed watch that waits ends at once on %s",
  async (how) => {
    const cluster = new VirtualCluster({ count: 7 });
    await cluster.settled();
    await cluster.create("users");
    const caller = new AbortController();
    const request = { keyspace: "users", span: WHOLE_SPAN } as never;
    const frames = cluster.at(EMPTY).directory.watch(request, caller)[Symbol.asyncIterator]();
    await cluster.result(frames.next());
    const waiting = frames.next();
    await cluster.clock.advance(10);
    const watches = () => cluster.ids.reduce((sum, id) => sum + cluster.core(id).watches(), 0);
    expect(watches()).toBe(1);
    const startMs = cluster.clock.nowMs();
    if (how === "return") void frames.return?.();
    else if (how === "abort") caller.abort();
    else cluster.drain(EMPTY);
    const last = how === "drain" ? { value: { error: { reason: "TRANSIENT" } } } : { done: true };
    expect(await cluster.result(waiting)).toMatchObject(last);
    expect([cluster.clock.nowMs() - startMs, watches()]).toEqual([0, 0]);
  },
);
