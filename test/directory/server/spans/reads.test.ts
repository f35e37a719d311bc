/** Reads of a keyspace that real splits have spread over several shards. */

import { expect, test } from "vitest";
import type { Revision } from "../../../../src/common/base/brands.ts";
import { concatBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import {
  followerAndLeader,
  LINEARIZABLE,
  LOCAL,
  ranges,
  SETTINGS,
} from "../../../kit/virtual/calls.ts";
import { ROOT, SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { KEYS, keyspace, scanned, splittable } from "./world.ts";

/** Of the ranges after splits at e, g and c. */
const GROUPS = [1, 1, 4, 4, 2, 2, 3, 3];

test("servers and routers find every key and range id, at every level", async () => {
  const { cluster, client, routed, router, run, split, startRouter } = await splittable();
  const before = await run(scanned(client));
  await run(split("e", "g", "c"));
  const late = startRouter();
  await cluster.clock.advance(3_000);
  const map = before.map((descriptor, at) => ({ ...descriptor, group: GROUPS[at] }));
  const newest = { kind: "atLeast", revision: 4e9 as Revision } as const;
  for (const one of [client, routed, late.routed]) {
    const { directory } = one;
    for (const read of [LINEARIZABLE, LOCAL, newest]) {
      const batch = await run(directory.lookupBatch({ keyspace, keys: KEYS.toReversed(), read }));
      expect(batch.routes.map(({ descriptor }) => descriptor)).toEqual(map);
      expect(batch.routeOfKey).toEqual([7, 6, 5, 4, 3, 2, 1, 0]);
      expect(batch.otherHeaders?.map(({ group }) => group)).toEqual([4, 2, 3]);
      const page = await run(directory.listRanges({ keyspace, read }));
      expect(page.ranges.map(({ descriptor }) => descriptor)).toEqual(map);
      for (const { group, rangeId, span } of map) {
        const found = await run(directory.lookup({ keyspace, key: span.startKey, read }));
        expect(found.route.descriptor).toMatchObject({ group, rangeId });
        expect((await run(directory.getRange({ rangeId, read }))).header.group).toBe(group);
      }
    }
    for (const pageSize of [1, 2, 3]) expect(await run(scanned(one, pageSize))).toEqual(map);
    const missing = run(directory.getRange({ rangeId: "1.1.99" }));
    await expect(missing).rejects.toMatchObject({ reason: "NOT_FOUND" });
  }
  for (const { lookups } of [router, late.router]) expect(lookups.cache).toBeGreaterThanOrEqual(16);
  const explained = await run(client.ownership.explainRange({ rangeId: map[7]?.rangeId ?? "" }));
  expect(explained).toMatchObject({ reason: "manual", header: { group: 3 } });
});

test("a server whose root is behind the switch follows the parent's word", async () => {
  const { cluster, run, split } = await splittable();
  const { follower } = await followerAndLeader(cluster);
  const splitting = split("e");
  await cluster.until(() => cluster.core(follower).groups.rootState.split !== undefined);
  cluster.stall(follower, ROOT);
  await run(splitting);
  expect(cluster.core(follower).groups.rootState.cluster?.shardGroups).toEqual([1]);
  const request = { keyspace, keys: ["h", "a", "e"].map(utf8ToBytes), read: LINEARIZABLE };
  const batch = await cluster.answer(cluster.at(follower).directory.lookupBatch(request, WAIT));
  expect(batch.routeOfKey.map((at) => batch.routes[at]?.descriptor.group)).toEqual([2, 1, 2]);
  expect(await ranges(cluster, follower)).toHaveLength(KEYS.length);
});

test("a list goes on across a split, unless its next range was merged away", async () => {
  const { at, client, run, split } = await splittable();
  const list = (pageSize: number, pageToken = "") =>
    run(client.directory.listRanges({ keyspace, pageSize, pageToken }));
  const [atC, atF, atH] = [await list(2), await list(5), await list(7)];
  const [left, right] = [expectedOf(await run(at("g"))), expectedOf(await run(at("h")))];
  await run(client.ownership.mergeRanges({ group: SHARD, left, right }));
  await run(split("e"));
  expect((await list(0, atC.nextPageToken)).ranges).toHaveLength(5);
  expect((await list(0, atF.nextPageToken)).ranges).toHaveLength(2);
  await expect(list(0, atH.nextPageToken)).rejects.toMatchObject({ reason: "COMPACTED" });
});

test("totals, summaries and the checks of a keyspace cover all its spans", async () => {
  const { client, grant, run, split } = await splittable();
  await run(split("c", "g"));
  await run(grant("h"));
  const { keyspaces } = await run(client.keyspaces.listKeyspaces({}));
  const spans = [{ group: 1 }, { group: 2 }, { group: 3 }];
  expect(keyspaces).toMatchObject([{ rangeCount: 8, unownedCount: 7, spans }]);
  const counts = async (buckets: number) =>
    (await run(client.directory.summarizeRanges({ keyspace, buckets }))).buckets.map(
      (one) => one.rangeCount,
    );
  expect([await counts(1), await counts(5)]).toEqual([
    [2, 4, 2],
    [2, 2, 2, 2],
  ]);
  expect(await counts(64)).toHaveLength(8);
  await expect(run(client.keyspaces.deleteKeyspace({ keyspace }))).rejects.toThrow("owned by n1");
  await run(
    client.keyspaces.updateKeyspace({ keyspace, leaseDurationMs: 9_000, renewIntervalMs: 3_000 }),
  );
  const { rangeId } = await run(grant("g"));
  expect((await run(client.directory.getRange({ rangeId }))).leaseRemainingMs).toBe(9_000);
});

test("a saved map is kept over a split, and addresses follow in every shard", async () => {
  const { client, cluster, grant, n1, run, split } = await splittable();
  let saved: Uint8Array | undefined;
  const store = {
    load: async () => saved,
    save: async (parts: Iterable<Uint8Array>) => void (saved = concatBytes(...parts)),
  };
  const events: string[] = [];
  const open = () =>
    run(client.routes({ keyspace, store, onEvent: ({ kind }) => events.push(kind) }));
  await run((await open()).close());
  await run(split("e"));
  for (const key of ["h", "a"]) {
    const { epoch } = await run(grant(key));
    const routes = await open();
    await cluster.until(() => routes.peek(key)?.epoch === epoch);
    await run(routes.close());
  }
  expect(events).toEqual([]);
  const fresh = await run(client.routes({ keyspace }));
  expect(fresh.peek("h")?.address).toBe("n1:1");
  await run(client.ownership.setAddresses({ owner: n1, sequence: 1, addresses: ["n1:2"] }));
  await cluster.clock.advance(3_000);
  expect([fresh.peek("a")?.address, fresh.peek("h")?.address]).toEqual(["n1:2", "n1:2"]);
});

test("hashed keys find their shards, and a bad key is named by its place in the batch", async () => {
  const { client, cluster, routed, run } = await splittable();
  const [low, key] = [new Uint8Array(8), new Uint8Array(8).fill(128)];
  const settings = { ...SETTINGS, kind: "hash", hashFunction: "xxh64" } as const;
  await run(client.keyspaces.createKeyspace({ ...settings, name: "hashed", splitKeys: [key] }));
  const request = { keyspace: "hashed", keys: KEYS, hashKeys: true };
  const { positions, routeOfKey } = await run(client.directory.lookupBatch(request));
  await run(client.keyspaces.splitShard({ keyspace: "hashed", key, enable: true }));
  await cluster.clock.advance(5_000);
  for (const { directory } of [client, routed]) {
    const batch = await run(directory.lookupBatch({ ...request, read: LOCAL }));
    expect(batch).toMatchObject({ positions, routeOfKey, otherHeaders: [{ group: 2 }] });
    const keys = [low, key, Uint8Array.of(255)];
    await expect(
      run(directory.lookupBatch({ keyspace: "hashed", keys, isPosition: true })),
    ).rejects.toThrow("keys[2]");
  }
});
