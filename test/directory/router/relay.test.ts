/** A relay before whole servers. What its watches tell under faults the simulation checks. */

import { PassThrough } from "node:stream";
import { expect, test, vi } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import type { Timers } from "../../../src/library/client/ports.ts";
import { CONFIRM_MS, CUT_OFF_MS, Relay } from "../../../src/directory/router/relay.ts";
import { PROGRESS_MS } from "../../../src/directory/server/features/watch/stream.ts";
import type { WatchRequest } from "../../../src/common/wire/api.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { addKeyspace, clusterWith, grant, join } from "../../kit/virtual/calls.ts";
import { VirtualClients } from "../../kit/virtual/clients.ts";
import { SHARD, type VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { endOf, open, pull } from "../server/watch/watch-table.ts";
import { watchRequest } from "../../kit/values.ts";

/** A server ends its watches so long after it last heard a quorum. */
const SERVER_CUT_OFF_MS = 3_000;

/** Frames are `lagMs` on their way, many at once. */
async function relayed(given?: VirtualCluster, lagMs = 0) {
  const cluster = given ?? (await clusterWith(["g", "m"]));
  const { clock } = cluster;
  const stop = new AbortController();
  const client = new VirtualClients(cluster).client("router");
  if (lagMs > 0) delayFrames(client, clock, lagMs);
  const relay = new Relay({ client, clock, timers: clock, signal: stop.signal });
  const running = relay.run();
  await cluster.until(() => relay.isCurrent);
  const leader = await cluster.leader(SHARD);
  const watch = (more: Partial<WatchRequest> = {}) =>
    relay.watch(watchRequest(more), {})[Symbol.asyncIterator]();
  return { client, cluster, leader, relay, running, stop, watch };
}

function delayFrames(client: Client, timers: Timers, lagMs: number): void {
  const watch = client.watch.bind(client);
  client.watch = async function* (...args) {
    const arrived = new PassThrough({ objectMode: true });
    void (async () => {
      for await (const frame of watch(...args)) timers.after(lagMs, () => arrived.write(frame));
    })();
    yield* arrived;
  };
}

test("watches of any filter cost the servers one, and are told what a server tells", async () => {
  const { cluster, leader, watch } = await relayed();
  await grant(cluster, leader, [1], await join(cluster, leader, "n1"));
  const span = { startKey: Buffer.from("h"), endKey: undefined };
  for (const filter of [{}, { keyspace: undefined }, { span }, { nodeId: "n1" }]) {
    const direct = open(cluster, leader, filter);
    const { header: _, ...told } = await pull(cluster, direct);
    await direct.return?.();
    expect(await pull(cluster, watch(filter))).toMatchObject(told);
  }
  expect(cluster.ids.reduce((sum, id) => sum + cluster.core(id).watches(), 0)).toBe(1);
});

test("a server's token is good at a relay, and the relay's at a server", async () => {
  const { cluster, leader, watch } = await relayed();
  const owner = await join(cluster, leader, "n1");
  const atServer = (more: Partial<WatchRequest>) => open(cluster, leader, more);
  let frame = await pull(cluster, atServer({}));
  for (const [at, resume] of [watch, atServer].entries()) {
    const { revision } = (await grant(cluster, leader, [at], owner)).header;
    frame = await pull(cluster, resume({ resumeToken: frame.resumeToken }));
    expect(frame).toMatchObject({ kind: "changes", revisions: [{ revision }] });
  }
});

test("a first snapshot is not older than a revision that changed no range (law 19)", async () => {
  const { cluster, leader, watch } = await relayed();
  await join(cluster, leader, "n1");
  const { header } = await pull(cluster, open(cluster, leader));
  expect((await pull(cluster, watch())).header.revision).toBeGreaterThanOrEqual(header.revision);
});

test("a keyspace is NOT_FOUND until it is made, and can be watched at once then", async () => {
  const { cluster, watch } = await relayed();
  expect(await endOf(cluster, watch({ keyspace: "late" }))).toMatchObject({ reason: "NOT_FOUND" });
  await addKeyspace(cluster, "late", ["k"]);
  expect(await pull(cluster, watch({ keyspace: "late" }))).toMatchObject({ ranges: [{}, {}] });
});

test("a relay that hears nothing ends its watches, takes none, and recovers", async () => {
  const { cluster, relay, watch } = await relayed();
  const stream = watch();
  const { resumeToken } = await pull(cluster, stream);
  for (const id of cluster.ids) cluster.cutOff(id);
  const cutAtMs = cluster.clock.nowMs();
  expect((await endOf(cluster, stream)).message).toContain("cut off");
  expect(cluster.clock.nowMs() - cutAtMs).toBeLessThanOrEqual(SERVER_CUT_OFF_MS + CUT_OFF_MS);
  expect((await endOf(cluster, watch({ resumeToken }))).message).toContain("cannot reach");
  for (const id of cluster.ids) cluster.rejoin(id);
  await cluster.until(() => relay.isCurrent);
  expect(await pull(cluster, watch({ resumeToken }))).toMatchObject({ kind: "progress" });
});

test("a steady lag counts once in the age of the copy, and ends no watch", async () => {
  const lagMs = CUT_OFF_MS / 2;
  const { cluster, leader, relay } = await relayed(undefined, lagMs);
  let oldestMs = 0;
  for (let step = 0; step < 60; step++) {
    await join(cluster, leader, `n${step}`);
    await cluster.clock.advance(CONFIRM_MS / 5);
    oldestMs = Math.max(oldestMs, relay.stalenessMs);
  }
  expect(oldestMs).toBeLessThan(lagMs + 1.5 * CONFIRM_MS);
});

test.each([
  ["is cut off", (cluster: VirtualCluster, id: ServerId) => cluster.cutOff(id)],
  ["falls behind", (cluster: VirtualCluster, id: ServerId) => cluster.stall(id, SHARD)],
])("a follower that %s holds a change back from a relay for under a second", async (_, harm) => {
  for (let phaseMs = 0; phaseMs < 1_000; phaseMs += 130) {
    const { cluster, leader: first, relay, watch } = await relayed();
    const away = { group: SHARD, toServerId: undefined };
    const moved = cluster.at(first).cluster.transferLeader(away, WAIT);
    const leader = (await cluster.answer(moved)).leaderServerId;
    const feeding = () => cluster.ids.filter((id) => cluster.core(id).watches() > 0);
    const owner = await join(cluster, leader, "n1");
    const stream = watch();
    await pull(cluster, stream);
    await cluster.clock.advance(phaseMs);
    expect(feeding()).toEqual([first]);
    harm(cluster, first);
    for (const at of [0, 1]) {
      const { revision } = (await grant(cluster, leader, [at], owner)).header;
      await cluster.until(() => relay.has(revision), 1_000);
      expect(await pull(cluster, stream)).toMatchObject({ revisions: [{ revision }] });
    }
    await cluster.clock.advance(PROGRESS_MS);
    expect(feeding()).toHaveLength(1);
  }
});

test("a second watch that has brought nothing is followed by one at another server", async () => {
  const cluster = await clusterWith(["g", "m"]);
  const clients = new VirtualClients(cluster);
  const { clock, ids } = cluster;
  const begunAt: string[] = [];
  const channel = clients.channel.bind(clients);
  clients.channel = (address) => {
    const sound = channel(address);
    const watch: typeof sound.services.directory.watch = async function* (...args) {
      if (begunAt.push(address) > 1) await new Promise(() => {});
      yield (
        await sound.services.directory
          .watch(...args)
          [Symbol.asyncIterator]()
          .next()
      ).value;
      await new Promise(() => {});
    };
    const { directory } = sound.services;
    const reads = { listRanges: directory.listRanges, watch } as typeof directory;
    return { ...sound, services: { ...sound.services, directory: reads } };
  };
  const { signal } = new AbortController();
  const relay = new Relay({ client: clients.client("router"), clock, timers: clock, signal });
  void relay.run();
  await cluster.until(() => relay.isCurrent);
  await join(cluster, await cluster.leader(SHARD), "n1");
  // Each leaves its server shunned, until only that of the first watch is not.
  await cluster.until(() => begunAt.length === ids.length + 2, CUT_OFF_MS);
  expect(begunAt.filter((address, at) => address === begunAt[at - 1])).toEqual([]);
});

test("a steady lag costs ever fewer second watches", async () => {
  const { client, cluster, leader } = await relayed(undefined, 1_000);
  const watch = vi.spyOn(client, "watch");
  for (let step = 0; step < 200; step++) {
    await join(cluster, leader, `n${step}`);
    await cluster.clock.advance(100);
  }
  // Of some forty reads the 1st, 2nd, 4th, 8th, 16th and 32nd.
  expect(watch).toHaveBeenCalledTimes(6);
});

test("a second watch that meets another cluster does not end a relay whose first is sound", async () => {
  const { client, cluster, leader, relay, running, stop } = await relayed(undefined, 1_000);
  const foreign = { refusal: refusal("CLUSTER_MISMATCH", "?"), outcome: "notApplied" } as const;
  const watch = vi.spyOn(client, "watch").mockImplementation(() => {
    throw new CoordinationError({ ...foreign, attempts: [], requestId: undefined });
  });
  const { header } = await grant(cluster, leader, [1], await join(cluster, leader, "n1"));
  await cluster.until(() => relay.has(header.revision));
  expect(watch).toHaveBeenCalled();
  stop.abort();
  await running;
});

test("a directory that is too busy for reads, and still tells its changes, ends no watch", async () => {
  const { client, cluster, leader, relay, watch } = await relayed();
  const stream = watch();
  await pull(cluster, stream);
  const busy = { refusal: refusal("OVERLOADED", "busy"), outcome: "notApplied" } as const;
  const error = new CoordinationError({ ...busy, attempts: [], requestId: undefined });
  Object.assign(client.directory, { listRanges: () => Promise.reject(error) });
  await cluster.clock.advance(3 * CUT_OFF_MS);
  expect(relay.stalenessMs).toBeGreaterThan(2 * CUT_OFF_MS);
  expect(relay.isCurrent).toBe(true);
  await grant(cluster, leader, [1], await join(cluster, leader, "n1"));
  await cluster.clock.advance(100);
  expect(await pull(cluster, stream)).toMatchObject({ kind: "changes" });
});

test("a relay that stops sends its watchers elsewhere", async () => {
  const { cluster, running, stop, watch } = await relayed();
  const stream = watch();
  await pull(cluster, stream);
  stop.abort();
  expect((await endOf(cluster, stream)).message).toContain("is stopping; resume at another");
  await running;
});

test("a token from before the relay's start gets a snapshot of the present (law 19)", async () => {
  const cluster = await clusterWith(["g", "m"]);
  const leader = await cluster.leader(SHARD);
  const { resumeToken } = await pull(cluster, open(cluster, leader));
  await join(cluster, leader, "n1");
  const { watch } = await relayed(cluster);
  await join(cluster, leader, "n2");
  const { header } = await pull(cluster, open(cluster, leader));
  const frame = await pull(cluster, watch({ resumeToken }));
  expect(frame).toMatchObject({ kind: "snapshot", afterCompaction: true });
  expect(frame.header.revision).toBeGreaterThanOrEqual(header.revision);
});

test("addresses are relayed: all at first, then a new node's", async () => {
  const { cluster, leader, watch } = await relayed();
  const first = await join(cluster, leader, "n1");
  const stream = watch({ withAddresses: true });
  expect((await pull(cluster, stream)).addresses).toMatchObject([{ owner: first }]);
  const owner = await join(cluster, leader, "n2");
  expect((await pull(cluster, stream)).addresses).toMatchObject([{ owner, addresses: ["n2:1"] }]);
});

test("a revision that changed nothing is told at once to who asks for that, and to no other", async () => {
  const { cluster, leader, watch } = await relayed();
  const owner = await join(cluster, leader, "n1");
  const [prompt, plain] = [watch({ promptProgress: true }), watch()];
  for (const stream of [prompt, plain]) await pull(cluster, stream);
  const startMs = cluster.clock.nowMs();
  const next = prompt.next();
  const again = cluster.at(leader).ownership.openSession({ owner, group: SHARD }, WAIT);
  const { revision } = (await cluster.answer(again)).header;
  expect((await cluster.result(next)).value).toMatchObject({ value: { header: { revision } } });
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(PROGRESS_MS / 10);
  await pull(cluster, plain);
  expect(cluster.clock.nowMs() - startMs).toBeGreaterThan(PROGRESS_MS / 2);
});
