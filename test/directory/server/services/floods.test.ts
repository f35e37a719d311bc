/**
 * What a server is asked to read must not hold up renewals, however much it is (law 33, and the
 * leases of everybody who holds one). They share a thread: what counts is how much is answered
 * before the sockets are read again.
 */

import { expect, test, vi } from "vitest";
import { defined } from "../../../../src/common/base/assert.ts";
import type { Epoch } from "../../../../src/common/base/brands.ts";
import { EMPTY_BYTES, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import { SLICE_COST } from "../../../../src/directory/server/groups/read-slices.ts";
import { clusterWith, grant, join, list, listRequest } from "../../../kit/virtual/calls.ts";
import { SHARD, type VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { open, pull } from "../watch/watch-table.ts";

const FLOOD = 500;
const LINEARIZABLE = { kind: "linearizable" } as const;

/** The most answers that came without a turn of the event loop between them. */
async function mostAtOnce(cluster: VirtualCluster, ask: () => Promise<unknown>): Promise<number> {
  const perTurn = new Map<number, number>();
  let answered = 0;
  for (let call = 0; call < FLOOD; call++) {
    void ask().then(() => {
      const turn = cluster.clock.eventCount;
      perTurn.set(turn, (perTurn.get(turn) ?? 0) + 1);
      answered++;
    });
  }
  await cluster.until(() => answered === FLOOD);
  return Math.max(...perTurn.values());
}

/** One entry with so many changes. */
async function importRows(cluster: VirtualCluster, rowCount: number): Promise<void> {
  const { keyspaces } = cluster.at(await cluster.leader(SHARD));
  const rows = Array.from({ length: rowCount }, (_, at) => {
    const startKey = at === 0 ? EMPTY_BYTES : utf8ToBytes(String(at).padStart(5, "0"));
    return { startKey, intendedNodeId: undefined };
  });
  const named = { keyspace: "demo", importId: "i" };
  await cluster.answer(keyspaces.stageImport({ ...named, part: 0, rows }, WAIT));
  await cluster.answer(keyspaces.commitImport({ ...named, rowCount }, WAIT));
}

test("of long lists that become answerable at one moment, each has a turn for itself", async () => {
  const cluster = await clusterWith(["b"]);
  const longList = listRequest({ pageSize: 10_000 });
  for (const id of [await cluster.leader(SHARD), cluster.ids[0] ?? 1]) {
    const { directory } = cluster.at(id as never);
    const atOnce = await mostAtOnce(cluster, () => directory.listRanges(longList, WAIT));
    expect(atOnce).toBe(1);
  }
});

test("of look-ups a slice is answered in one turn, no more", async () => {
  const cluster = await clusterWith(["b"]);
  const { directory } = cluster.at(await cluster.leader(SHARD));
  const lookup = { keyspace: "demo", key: EMPTY_BYTES, read: LINEARIZABLE };
  const atOnce = await mostAtOnce(cluster, () => directory.lookup(lookup, WAIT));
  expect(atOnce).toBe(SLICE_COST);
});

test("watches that begin at one moment get their snapshots one after the other", async () => {
  const cluster = await clusterWith(["b"]);
  const { directory } = cluster.at(await cluster.leader(SHARD));
  const filter = { keyspace: "demo", span: WHOLE_SPAN, nodeId: undefined };
  const request = {
    ...filter,
    resumeToken: undefined,
    failIfCompacted: false,
    everyRevision: false,
    withAddresses: false,
    promptProgress: false,
  };
  const atOnce = await mostAtOnce(cluster, async () => {
    const stream = directory.watch(request, {})[Symbol.asyncIterator]();
    const first = await stream.next();
    expect(first.value).toMatchObject({ ok: true, value: { kind: "snapshot" } });
  });
  expect(atOnce).toBe(1);
});

test("small pages that undo many changes have a turn for themselves, too", async () => {
  const cluster = await clusterWith(["b"]);
  const leader = await cluster.leader(SHARD);
  const { nextPageToken } = await list(cluster, leader, { pageSize: 1 });
  await importRows(cluster, 6_000);
  const { directory } = cluster.at(leader);
  const page = listRequest({ pageSize: 1, pageToken: nextPageToken });
  const atOnce = await mostAtOnce(cluster, async () => {
    expect(await directory.listRanges(page, WAIT)).toMatchObject({ ok: true });
  });
  expect(atOnce).toBe(1);
});

test("small pages of storage nodes have turns for themselves while much is untrusted", async () => {
  const cluster = await clusterWith();
  const leader = await cluster.leader(SHARD);
  await join(cluster, leader, "n1");
  const { directory } = cluster.at(leader);
  const { state } = defined(cluster.core(leader).groups.shards.get(SHARD), "it has the shard");
  for (let at = 0; at < 6_000; at++) {
    state.untrusted.set(`1.5.${at}`, { epoch: 0 as Epoch, nodeId: "n1" });
  }
  const page = { pageSize: 1, pageToken: "" };
  expect(await mostAtOnce(cluster, () => directory.listNodes(page, WAIT))).toBe(1);
});

test("watches that stand before a large import look through it one after the other", async () => {
  const cluster = await clusterWith();
  const streams = Array.from({ length: 50 }, () => open(cluster, cluster.ids[0] ?? (1 as never)));
  for (const stream of streams) await pull(cluster, stream);
  const perTurn = new Map<number, number>();
  const told = streams.map(async (stream) => {
    expect((await stream.next()).value).toMatchObject({ ok: true, value: { kind: "changes" } });
    const turn = cluster.clock.eventCount;
    perTurn.set(turn, (perTurn.get(turn) ?? 0) + 1);
  });
  await importRows(cluster, 6_000);
  await cluster.result(Promise.all(told));
  expect(Math.max(...perTurn.values())).toBe(1);
});

test("watches that begin at one moment share one snapshot", async () => {
  const cluster = await clusterWith(["b", "c"]);
  const leader = await cluster.leader(SHARD);
  const owner = await join(cluster, leader, "n1");
  const { state } = defined(cluster.core(leader).groups.shards.get(SHARD), "it has the shard");
  const [keyspace] = state.keyspaces.values();
  const walks = vi.spyOn(defined(keyspace, "there is one").ranges, "freeze");
  const watches = Array.from({ length: 50 }, () => pull(cluster, open(cluster, leader)));
  for (const frame of await Promise.all(watches)) expect(frame.kind).toBe("snapshot");
  expect(walks).toHaveBeenCalledTimes(1);

  // Whoever begins after a change is not given the state before it.
  const { header } = await grant(cluster, leader, [1], owner);
  const late = await pull(cluster, open(cluster, leader));
  expect(late.header.revision).toBeGreaterThanOrEqual(header.revision);
  expect(late.kind).toBe("snapshot");
});
