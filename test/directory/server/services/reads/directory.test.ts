/**
 * Look-ups on whole servers in virtual time: what was acknowledged is seen through every server,
 * levels of freshness say what they give, and addresses are those of the owner's own registration.
 */

import { expect, test } from "vitest";
import {
  REVISION_INDEX_LIMIT,
  type Revision,
  type ServerId,
} from "../../../../../src/common/base/brands.ts";
import { bytesToUtf8, utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import type { LookupAnswer, ReadOptions } from "../../../../../src/common/wire/api.ts";
import type { ApiServices } from "../../../../../src/common/wire/api-services.ts";
import {
  addKeyspace,
  clusterWith,
  electedCluster,
  grant,
  join,
  LINEARIZABLE,
  LOCAL,
  others,
  ranges,
  register,
  revisionAt,
} from "../../../../kit/virtual/calls.ts";
import { ROOT, SHARD, type VirtualCluster, WAIT } from "../../../../kit/virtual/cluster.ts";
import { SENT_AGAIN } from "../../../../kit/sent-again.ts";

function lookup(
  cluster: VirtualCluster,
  id: ServerId,
  key: string,
  read: ReadOptions = LINEARIZABLE,
  timeoutMs = 10_000,
): ReturnType<ApiServices["directory"]["lookup"]> {
  const request = { keyspace: "demo", key: utf8ToBytes(key), read };
  return cluster.at(id).directory.lookup(request, { timeoutMs });
}

async function found(
  cluster: VirtualCluster,
  id: ServerId,
  key: string,
  read: ReadOptions = LINEARIZABLE,
): Promise<LookupAnswer> {
  return cluster.answer(lookup(cluster, id, key, read));
}

test("a grant that was acknowledged is seen at once through every server", async () => {
  const { cluster, leader } = await electedCluster(["m"]);
  const owner = await join(cluster, leader, "n1");
  const granted = await grant(cluster, leader, [1], owner);
  for (const id of cluster.ids) {
    const { route, header } = await found(cluster, id, "z");
    expect(route.descriptor).toEqual(granted.outcomes[0]?.range.descriptor);
    expect(route.addresses).toEqual(["n1:1"]);
    expect(header.serverId).toBe(id);
    expect(header.revision).toBeGreaterThanOrEqual(granted.header.revision);
  }
});

test("right after a leader died, reads through the others contain what it acknowledged", async () => {
  const { cluster, follower: slow, leader } = await electedCluster();
  const owner = await join(cluster, leader, "n1");
  cluster.stall(slow, SHARD);
  const granted = await grant(cluster, leader, [0], owner);
  const reads = others(cluster, leader).map((id) => lookup(cluster, id, "k"));
  cluster.crash(leader);
  cluster.unstall(slow, SHARD);
  const afterwards = others(cluster).map((id) => lookup(cluster, id, "k"));
  for (const read of [...reads, ...afterwards]) {
    const { route } = await cluster.answer(read);
    expect(route.descriptor.epoch).toBe(granted.header.revision);
  }
});

test("one follower's slow disk delays neither grants nor what the others read", async () => {
  const { cluster, follower, leader } = await electedCluster();
  const owner = await join(cluster, leader, "n1");
  cluster.setSyncMs(follower, 2_000);
  const startMs = cluster.clock.nowMs();
  const granted = await grant(cluster, leader, [0], owner);
  for (const id of others(cluster, follower)) {
    expect((await found(cluster, id, "k")).route.descriptor.epoch).toBe(granted.header.revision);
  }
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(300);
});

test("without a quorum a linearizable read is answered by its deadline, as TRANSIENT", async () => {
  const cluster = await clusterWith();
  const [first, second] = cluster.ids;
  cluster.crash(first as ServerId);
  cluster.crash(second as ServerId);
  await cluster.clock.advance(5_000);
  const [last] = cluster.runningIds as [ServerId];
  const startMs = cluster.clock.nowMs();
  const refused = await cluster.result(lookup(cluster, last, "k", LINEARIZABLE, 1_000));
  expect(refused).toMatchObject({ ok: false, error: { reason: "TRANSIENT" } });
  const unknown = { keyspace: "other", key: utf8ToBytes(""), read: LINEARIZABLE };
  const call = cluster.at(last).directory.lookup(unknown, { timeoutMs: 1_000 });
  expect(await cluster.result(call)).toMatchObject({ ok: false, error: { reason: "TRANSIENT" } });
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(2_200);
});

test("a call of several steps answers within the caller's time, not once per step", async () => {
  const cluster = await clusterWith();
  const [, , cutOff] = cluster.ids as [ServerId, ServerId, ServerId];
  cluster.cutOff(cutOff);
  await cluster.clock.advance(3_000);
  const { ownership, directory, keyspaces } = cluster.at(cutOff);
  const context = { timeoutMs: 2_000 };
  const span = { startKey: utf8ToBytes(""), endKey: undefined };
  const except = ["a", "b", "c"].map((keyspace) => ({ keyspace, span }));
  const owner = { nodeId: "n1", incarnation: 1 as never };
  const calls = [
    () =>
      ownership.renew({ owner, group: SHARD, asOf: 0 as Revision, except, ...SENT_AGAIN }, context),
    () => ownership.openSession({ owner, group: SHARD }, context),
    () => directory.listNodes({ pageSize: 0, pageToken: "" }, context),
    () => keyspaces.listKeyspaces({ pageSize: 0, pageToken: "" }, context),
  ];
  for (const call of calls) {
    const startMs = cluster.clock.nowMs();
    const refused = await cluster.result<unknown>(call());
    expect(refused).toMatchObject({ ok: false, error: { reason: "TRANSIENT" } });
    expect(cluster.clock.nowMs() - startMs).toBeLessThan(2_100);
  }
});

test("what the first step of a call has used up is not given to the second", async () => {
  const { cluster, follower, leader } = await electedCluster();
  cluster.stall(follower, ROOT);
  cluster.stall(follower, SHARD);
  await addKeyspace(cluster, "late");
  expect(revisionAt(cluster, leader, SHARD)).toBeGreaterThan(revisionAt(cluster, follower, SHARD));
  const request = { keyspace: "late", key: utf8ToBytes(""), read: LINEARIZABLE };
  const call = cluster.at(follower).directory.lookup(request, { timeoutMs: 2_000 });
  const startMs = cluster.clock.nowMs();
  await cluster.clock.advance(1_500);
  cluster.unstall(follower, ROOT);
  expect(await cluster.result(call)).toMatchObject({ ok: false, error: { reason: "TRANSIENT" } });
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(2_100);
});

test("AT_LEAST waits for the revision, and at its deadline says which one it has", async () => {
  const { cluster, follower, leader } = await electedCluster();
  const owner = await join(cluster, leader, "n1");
  cluster.stall(follower, SHARD);
  const granted = await grant(cluster, leader, [0], owner);
  const read = { kind: "atLeast", revision: granted.header.revision } as const;
  const has = revisionAt(cluster, follower, SHARD);
  expect(has).toBeLessThan(granted.header.revision);
  const refused = await cluster.result(lookup(cluster, follower, "k", read, 300));
  expect(refused).toMatchObject({
    ok: false,
    error: { reason: "TRANSIENT", metadata: { group: "1", revision: String(has) } },
  });
  const waiting = lookup(cluster, follower, "k", read);
  cluster.unstall(follower, SHARD);
  const { route, header } = await cluster.answer(waiting);
  expect(route.descriptor.epoch).toBe(granted.header.revision);
  expect(header.revision).toBeGreaterThanOrEqual(granted.header.revision);
});

test("a revision of another generation is refused by field", async () => {
  const cluster = await clusterWith();
  const read = { kind: "atLeast", revision: (REVISION_INDEX_LIMIT + 1) as Revision } as const;
  expect(await cluster.result(lookup(cluster, 1 as ServerId, "k", read))).toMatchObject({
    ok: false,
    error: { reason: "INVALID", field: "read.at_least_revision" },
  });
});

test("LOCAL answers without a leader, with a staleness that grows while cut off", async () => {
  const { cluster, follower, leader } = await electedCluster();
  const fresh = await found(cluster, follower, "k", LOCAL);
  expect(fresh.staleness?.revisions).toBe(0);
  expect(fresh.staleness?.confirmedMsAgo).toBeLessThan(1_200);
  cluster.cutOff(follower);
  const owner = await join(cluster, leader, "n1");
  await grant(cluster, leader, [0], owner);
  await cluster.clock.advance(2_000);
  const early = await found(cluster, follower, "k", LOCAL);
  await cluster.clock.advance(3_000);
  const late = await found(cluster, follower, "k", LOCAL);
  expect(late.route.descriptor.owner).toBeUndefined();
  const [before, after] = [early, late].map(({ staleness }) => staleness?.confirmedMsAgo ?? -1);
  expect(after).toBe((before ?? 0) + 3_000);
  cluster.rejoin(follower);
  await cluster.until(() => revisionAt(cluster, follower, SHARD) >= late.header.revision + 2);
  await cluster.clock.advance(2_000);
  const healed = await found(cluster, follower, "k", LOCAL);
  expect(healed.route.descriptor.epoch).toBeGreaterThan(0);
  expect(healed.staleness?.confirmedMsAgo).toBeLessThan(1_200);
  expect((await found(cluster, follower, "k")).staleness).toBeUndefined();
});

test("LOCAL with a bound needs no leader within it, and is never older (law 20)", async () => {
  const { cluster, follower, leader } = await electedCluster();
  const read = { ...LOCAL, maxStalenessMs: 3_000 };
  await found(cluster, follower, "k");
  cluster.cutOff(follower);
  const granted = await grant(cluster, leader, [0], await join(cluster, leader, "n1"));
  expect((await found(cluster, follower, "k", read)).route.descriptor.owner).toBeUndefined();
  await cluster.clock.advance(3_001);
  await expect(found(cluster, follower, "k", read)).rejects.toThrow(/TRANSIENT/);
  cluster.rejoin(follower);
  const { route } = await found(cluster, follower, "k", read);
  expect(route.descriptor.epoch).toBe(granted.header.revision);
});

test("a replica that has never confirmed its position says so", async () => {
  const cluster = await clusterWith();
  const [, , last] = cluster.ids as [ServerId, ServerId, ServerId];
  for (const id of cluster.ids) cluster.crash(id);
  cluster.restart(last);
  await cluster.clock.advance(100);
  const { groups } = cluster.core(last);
  expect(groups.shards.get(SHARD)?.access.staleness().confirmedMsAgo).toBeUndefined();
});

test("a batch is answered in the order of its keys, routes in key order, each once", async () => {
  const cluster = await clusterWith(["b", "m"]);
  const [id] = cluster.ids as [ServerId];
  const keys = ["zz", "", "m", "b", "azz", "m\0", "lzz", "ÿÿÿÿ"];
  const request = { keyspace: "demo", keys: keys.map(utf8ToBytes), read: LINEARIZABLE };
  const answer = await cluster.answer(cluster.at(id).directory.lookupBatch(request, WAIT));
  const starts = answer.routes.map(({ descriptor }) => bytesToUtf8(descriptor.span.startKey));
  expect(starts).toEqual(["", "b", "m"]);
  expect(answer.routeOfKey).toEqual([2, 0, 2, 1, 0, 2, 1, 2]);
  for (const [at, key] of keys.entries()) {
    const single = await found(cluster, id, key);
    expect(answer.routes[answer.routeOfKey[at] as number]).toEqual(single.route);
  }
});

test("a range whose lease has run out is one route, too", async () => {
  const { cluster, leader } = await electedCluster();
  await grant(cluster, leader, [0], await join(cluster, leader, "n1"));
  await cluster.clock.advance(12_000);
  const request = { keyspace: "demo", keys: ["a", "b"].map(utf8ToBytes), read: LINEARIZABLE };
  const answer = cluster.at(leader).directory.lookupBatch(request, WAIT);
  expect((await cluster.answer(answer)).routes).toMatchObject([
    { descriptor: { owner: undefined } },
  ]);
});

test("a batch whose routes outgrow an answer is refused by field, nothing is cut", async () => {
  const keys = Array.from({ length: 600 }, (_, at) => String(at).padStart(3, "0"));
  const { cluster, leader } = await electedCluster();
  const { keyspaces, directory } = cluster.at(leader);
  for (let part = 0; part < 15; part++) {
    const rows = keys.slice(part * 40, part * 40 + 40).map((key, at) => ({
      startKey: part === 0 && at === 0 ? new Uint8Array(0) : utf8ToBytes(key.padEnd(4_000, "x")),
      intendedNodeId: undefined,
    }));
    await cluster.answer(
      keyspaces.stageImport({ keyspace: "demo", importId: "i", part, rows }, WAIT),
    );
  }
  await cluster.answer(
    keyspaces.commitImport({ keyspace: "demo", importId: "i", rowCount: 600 }, WAIT),
  );
  const batch = (count: number): ReturnType<typeof directory.lookupBatch> => {
    const asked = keys.slice(0, count).map((key) => utf8ToBytes(`${key}y`));
    const request = { keyspace: "demo", keys: asked, read: LINEARIZABLE };
    return directory.lookupBatch(request, WAIT);
  };
  expect(await cluster.result(batch(600))).toMatchObject({
    ok: false,
    error: { reason: "INVALID", field: "keys" },
  });
  expect((await cluster.answer(batch(100))).routes).toHaveLength(100);
});

test("a replica that has not come to a range's making does not deny the range", async () => {
  const { cluster, follower } = await electedCluster();
  const request = { rangeId: `1.${revisionAt(cluster, follower, SHARD) + 100}.0`, read: LOCAL };
  const answer = cluster.at(follower).directory.getRange(request, WAIT);
  expect(await cluster.result(answer)).toMatchObject({ error: { reason: "TRANSIENT" } });
});

test("a range id that is none is INVALID, an unknown one NOT_FOUND", async () => {
  const cluster = await clusterWith();
  const [id] = cluster.ids as [ServerId];
  const { directory } = cluster.at(id);
  const get = (rangeId: string): ReturnType<typeof directory.getRange> =>
    directory.getRange({ rangeId, read: LINEARIZABLE }, WAIT);
  for (const bad of ["", "1", "1.2", "1.2.3.4", "a.b.c", "-1.2.3", "1.2.3\n", "99999999999.1.0"]) {
    expect(await cluster.result(get(bad))).toMatchObject({
      ok: false,
      error: { reason: "INVALID", field: "range_id", metadata: { range_id: bad } },
    });
  }
  for (const unknown of ["1.999999.0", "7.1.0", "0.1.0"]) {
    expect(await cluster.result(get(unknown))).toMatchObject({
      ok: false,
      error: { reason: "NOT_FOUND", field: "range_id" },
    });
  }
});

test("a range is told with its owner's addresses and what is left of its lease", async () => {
  const { cluster, leader, follower } = await electedCluster();
  const owner = await join(cluster, leader, "n1");
  await grant(cluster, leader, [0], owner);
  const [record] = await ranges(cluster, leader);
  const rangeId = record?.descriptor.rangeId ?? "";
  const get = cluster.at(follower).directory.getRange({ rangeId, read: LINEARIZABLE }, WAIT);
  const answer = await cluster.answer(get);
  expect(answer).toMatchObject({ range: record, addresses: ["n1:1"] });
  expect(answer.leaseRemainingMs).toBeGreaterThan(5_000);
  expect(answer.leaseRemainingMs).toBeLessThanOrEqual(6_000);
});

test("addresses are those of the owner's own incarnation, while its next process waits (law 13)", async () => {
  const { cluster, leader } = await electedCluster();
  const owner = await join(cluster, leader, "n1");
  await grant(cluster, leader, [0], owner);
  await register(cluster, leader, "n1", { addresses: ["elsewhere:1"] });
  const { route } = await found(cluster, leader, "k");
  expect(route.descriptor.owner).toEqual(owner);
  expect(route.addresses).toEqual(["n1:1"]);
});

test("a server whose root lags tells the route: its shard knows the owner's addresses", async () => {
  const { cluster, leader, follower } = await electedCluster();
  cluster.stall(follower, ROOT);
  const owner = await join(cluster, leader, "n1");
  await grant(cluster, leader, [0], owner);
  expect((await found(cluster, follower, "k")).route.addresses).toEqual(["n1:1"]);
});

test("a keyspace that does not exist is NOT_FOUND through every server", async () => {
  const cluster = await clusterWith();
  for (const id of cluster.ids) {
    const request = { keyspace: "none", key: utf8ToBytes(""), read: LOCAL };
    const call = cluster.at(id).directory.lookup(request, WAIT);
    expect(await cluster.result(call)).toMatchObject({
      ok: false,
      error: { reason: "NOT_FOUND", metadata: { keyspace: "none" } },
    });
  }
});

test("a read of a revision that never comes ends soon after its caller has gone", async () => {
  const { cluster, follower, leader } = await electedCluster();
  const revision = (revisionAt(cluster, leader, SHARD) + 1_000_000) as Revision;
  const request = { keyspace: "demo", key: utf8ToBytes("x"), read: { kind: "atLeast", revision } };
  const caller = new AbortController();
  const context = { timeoutMs: 60_000, signal: caller.signal };
  const startMs = cluster.clock.nowMs();
  const ended = cluster.at(follower).directory.lookup(request as never, context);
  await cluster.clock.advance(2_000);
  caller.abort();
  expect(await cluster.result(ended)).toMatchObject({ ok: false, error: { reason: "TRANSIENT" } });
  const tookMs = cluster.clock.nowMs() - startMs;
  expect(tookMs).toBeGreaterThanOrEqual(2_000);
  expect(tookMs).toBeLessThan(3_000);
});

test("a read of a revision to come ends when its server stops", async () => {
  const { cluster, follower, leader } = await electedCluster();
  const revision = (revisionAt(cluster, leader, SHARD) + 1_000_000) as Revision;
  const ended = lookup(cluster, follower, "x", { kind: "atLeast", revision }, 60_000);
  await cluster.clock.advance(100);
  cluster.core(follower).groups.shards.get(SHARD)?.access.replica.stop();
  expect(await cluster.result(ended)).toMatchObject({ ok: false, error: { reason: "TRANSIENT" } });
});

test("a server that hears the shard and not the root serves a keyspace that is new to it", async () => {
  const { cluster, follower, leader } = await electedCluster([]);
  const [root = leader] = others(cluster, follower, leader);
  const move = { group: ROOT, toServerId: root };
  const before = await cluster.leader(ROOT);
  if (before !== root) await cluster.answer(cluster.at(before).cluster.transferLeader(move, WAIT));
  cluster.network.cut(follower, root);
  await addKeyspace(cluster, "late", ["k"]);
  await cluster.until(() => cluster.core(follower).groups.root.leaderServerId === undefined);
  const lookUp = (keyspace: string, isPosition = true) => {
    const request = { keyspace, key: utf8ToBytes("z"), isPosition, read: LINEARIZABLE };
    return cluster.result(cluster.at(follower).directory.lookup(request, WAIT));
  };
  expect(await lookUp("late")).toMatchObject({
    value: { route: { descriptor: { keyspace: "late", span: { startKey: utf8ToBytes("k") } } } },
  });
  // Only the root knows whether its keys are hashed, and can say that there is no such keyspace.
  expect(await lookUp("late", false)).toMatchObject({ error: { reason: "TRANSIENT" } });
  expect(await lookUp("later")).toMatchObject({ error: { reason: "TRANSIENT" } });
});
