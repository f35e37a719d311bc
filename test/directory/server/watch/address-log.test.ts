/** Addresses on the watches of whole servers. */

import { expect, test } from "vitest";
import type { Incarnation, Revision } from "../../../../src/common/base/brands.ts";
import {
  AddressLog,
  FRAME_NODES_MAX,
} from "../../../../src/directory/server/groups/address-log.ts";
import { PROGRESS_MS } from "../../../../src/directory/server/features/watch/stream.ts";
import { clusterWith, grant, join, revisionAt } from "../../../kit/virtual/calls.ts";
import { VirtualClients } from "../../../kit/virtual/clients.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { open, pull } from "./watch-table.ts";

const ASKED = { withAddresses: true };

async function watched() {
  const cluster = await clusterWith(["m"]);
  const leader = await cluster.leader(SHARD);
  const owner = await join(cluster, leader, "n1");
  const told = { owner, addresses: ["n1:1"], revision: revisionAt(cluster, leader, SHARD) };
  const stream = open(cluster, leader, ASKED);
  return { cluster, leader, told, stream, first: await pull(cluster, stream) };
}

test("a stream that asks, a resumed one too, is first told of all nodes with a session", async () => {
  const { cluster, first, leader, told } = await watched();
  expect(first.addresses).toEqual([told]);
  const resumed = open(cluster, leader, { ...ASKED, resumeToken: first.resumeToken });
  expect((await pull(cluster, resumed)).addresses).toEqual([told]);
  expect(await pull(cluster, open(cluster, leader))).not.toHaveProperty("addresses");
  await cluster.until(
    () => cluster.core(leader).groups.shards.get(SHARD)?.state.sessions.size === 0,
  );
  expect(await pull(cluster, open(cluster, leader, ASKED))).not.toHaveProperty("addresses");
});

test("a new node is told of alone, and at once", async () => {
  const { cluster, leader, stream } = await watched();
  const startMs = cluster.clock.nowMs();
  const next = stream.next();
  const owner = await join(cluster, leader, "n2");
  const value: unknown = (await cluster.result(next)).value;
  expect(value).toMatchObject({ value: { kind: "progress", addresses: [{ owner }] } });
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(PROGRESS_MS / 10);
});

test("a frame brings the addresses of its new owner, and is shared by all that lack the same", async () => {
  const { cluster, leader, stream } = await watched();
  const [twin, plain] = [open(cluster, leader, ASKED), open(cluster, leader)];
  for (const one of [twin, plain]) await pull(cluster, one);
  const owner = await join(cluster, leader, "n2");
  await grant(cluster, leader, [0], owner);
  const frame = await pull(cluster, stream);
  expect(frame).toMatchObject({ kind: "changes", addresses: [{ owner }] });
  expect(await pull(cluster, twin)).toBe(frame);
  expect(await pull(cluster, plain)).not.toHaveProperty("addresses");
  await grant(cluster, leader, [1], owner);
  expect(await pull(cluster, stream)).toBe(await pull(cluster, plain));
});

test("more nodes than a frame holds follow as progress, and a client gets them in one", async () => {
  const { cluster, leader } = await watched();
  for (let at = 0; at < FRAME_NODES_MAX; at++) await join(cluster, leader, `m${at}`);
  const stream = open(cluster, leader, ASKED);
  const { addresses, resumeToken } = await pull(cluster, stream);
  expect(addresses).toHaveLength(FRAME_NODES_MAX);
  expect(await pull(cluster, stream)).toMatchObject({
    kind: "progress",
    resumeToken,
    addresses: [{}],
  });
  const frames = new VirtualClients(cluster).client("c").watch(ASKED)[Symbol.asyncIterator]();
  const value: unknown = (await cluster.result(frames.next())).value;
  expect(value).toHaveProperty("kind", "snapshot");
  expect(value).toHaveProperty("addresses.length", FRAME_NODES_MAX + 1);
  expect(value).not.toHaveProperty("moreAddresses");
});

test("a server that starts from a snapshot knows the addresses in it", async () => {
  const storage = { checkpointBytesMin: 1, logTrailingBytes: 0, snapshotBytesPerSecond: 2 ** 30 };
  const cluster = await clusterWith([], { storage });
  const leader = await cluster.leader(SHARD);
  const owners = [];
  for (let at = 0; at < 20; at++) owners.push(await join(cluster, leader, `n${at}`));
  const endMs = cluster.clock.nowMs() + 2_000;
  await cluster.until(() => cluster.clock.nowMs() >= endMs);
  cluster.crash(leader);
  cluster.restart(leader);
  await cluster.leader(SHARD);
  const { addresses = [] } = await pull(cluster, open(cluster, leader, ASKED));
  expect(new Set(addresses.map(({ owner }) => owner))).toEqual(new Set(owners));
});

test("what a server that is behind tells a router does not bring old addresses back", () => {
  const log = new AddressLog();
  const owner = { nodeId: "n1", incarnation: 1 as Incarnation };
  log.put({ owner, addresses: ["new:1"], revision: 9 as Revision });
  log.put({ owner, addresses: ["old:1"], revision: 8 as Revision });
  expect(log.get("n1")?.addresses).toEqual(["new:1"]);
});

test("the log drops nodes without a session, and keeps every other one", () => {
  const live = new Set(["steady"]);
  const log = new AddressLog((nodeId) => live.has(nodeId));
  const put = (nodeId: string): void => {
    const owner = { nodeId, incarnation: 1 as Incarnation };
    log.put({ owner, addresses: [`${nodeId}:1`], revision: 1 as Revision });
  };
  put("steady");
  for (let at = 0; at < 100; at++) {
    live.add(`n${at}`).delete(`n${at - 1}`);
    put(`n${at}`);
  }
  expect(log.size).toBeLessThanOrEqual(4);
  expect(["steady", "n99"].map((id) => log.get(id)?.addresses)).toEqual([["steady:1"], ["n99:1"]]);
});
