// What an idle node costs, and how its renewals check its watch (decision 0090), on virtual time.
import { expect, test } from "vitest";
import type { Revision, ServerId } from "../../../../src/common/base/brands.ts";
import type { WatchFrame, WatchRequest } from "../../../../src/common/wire/api.ts";
import type { ServerChannel } from "../../../../src/library/client/channel.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { Summons } from "../../../../src/library/fence/group/summons.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import { progressFrame } from "../../../library/client/support.ts";
import { watchRequest } from "../../../kit/values.ts";
import { electedCluster, join, register } from "../../../kit/virtual/calls.ts";
import { cadastreOf, clientOf, VirtualClients } from "../../../kit/virtual/clients.ts";
import { SHARD, type VirtualClusterOptions, WAIT } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

const NEVER = new Promise<never>(() => {});
const RENEWAL_MS = 3_334;

interface Stream {
  readonly request: WatchRequest;
  readonly frames: WatchFrame[];
  isStuck: boolean;
}

/** Node "a" has a client of its own, holds twelve ranges, and has been idle for 10 s. */
async function idleNode(options: VirtualClusterOptions & { readonly leaseMs?: number } = {}) {
  const placed = new VirtualNodes(options);
  const { clock, ids } = placed.cluster;
  const clients = new VirtualClients(placed.cluster);
  const streams: Stream[] = [];
  const channels = (address: string): ServerChannel => {
    const channel = clients.channel(address);
    const { directory } = channel.services;
    const watch: typeof directory.watch = async function* (request, context) {
      const stream: Stream = { request, frames: [], isStuck: false };
      streams.push(stream);
      for await (const frame of directory.watch(request, context)) {
        if (stream.isStuck) await NEVER;
        if (frame.ok) stream.frames.push(frame.value);
        yield frame;
      }
    };
    return { ...channel, services: { ...channel.services, directory: { ...directory, watch } } };
  };
  const timers = { fired: 0 };
  const after = (ms: number, run: () => void) => clock.after(ms, () => (timers.fired++, run()));
  const time = {
    nowMs: () => clock.nowMs(),
    after,
    inBackground: after,
    afterReading: (run: () => void) => clock.afterReading(run),
    soon: (run: () => void) => clock.soon(run),
  };
  const endpoints = ids.map((id) => `server-${id}:1`);
  const cadastre = cadastreOf(clientOf(time, endpoints, channels), time);
  const node = await placed.run(
    cadastre.join({ keyspaces: "all", id: "a", address: "a:1", dataDir: "a" }),
  );
  await placed.create({ leaseMs: options.leaseMs ?? 10_000 });
  await placed.cluster.until(() => node.ranges().length === 12);
  await placed.pass(10_000);
  const stream = there(streams.at(-1));
  const framesIn = async (ms: number): Promise<number> => {
    const before = stream.frames.length;
    await placed.pass(ms);
    return stream.frames.length - before;
  };
  return { clients, framesIn, node, placed, stream, streams, timers };
}

test("an idle node has two timers and little more than one message for each renewal", async () => {
  const { clients, framesIn, placed, stream, streams, timers } = await idleNode();
  await placed.pass(10_000);
  [clients.answered.length, timers.fired] = [0, 0];
  expect(await framesIn(120_000)).toBe(6);
  expect(streams.at(-1)).toBe(stream);
  const count = (method: string): number => clients.answeredOf(method).length;
  expect(count("renew")).toBeGreaterThanOrEqual(36);
  expect(count("reportLoad")).toBeLessThanOrEqual(5);
  expect(count("reportReadiness")).toBeLessThanOrEqual(2);
  const methods = new Set(clients.answered.map(({ method }) => method));
  expect(methods).toEqual(new Set(["renew", "reportLoad", "reportReadiness"]));
  expect(timers.fired / count("renew")).toBeLessThan(2.4);
});

test("a renewal reveals a stuck watch, also by a change that its answer does not list", async () => {
  const { placed, stream, streams } = await idleNode();
  stream.isStuck = true;
  const { descriptor } = there((await placed.ranges())[0]);
  const splitKey = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 1]);
  const request = { group: SHARD, range: expectedOf(descriptor), splitKey, atOnce: false };
  await placed.run(placed.client.ownership.splitRange(request));
  await placed.pass(RENEWAL_MS + 1_500);
  expect(streams.at(-1)).not.toBe(stream);
  expect(await placed.ranges()).toHaveLength(13);
});

test("a node with a stuck watch hears of a summons with its next renewal", async () => {
  const { clients, placed, stream, streams } = await idleNode();
  await placed.join("b");
  await placed.pass(100);
  stream.isStuck = true;
  const reports = () => clients.answeredOf("reportReadiness").length;
  const before = reports();
  await placed.run(placed.client.ownership.drainNode({ nodeId: "a" }));
  await placed.cluster.until(() => reports() > before, RENEWAL_MS + 500);
  expect(streams.at(-1)).toBe(stream);
});

test("a stuck watch without news is replaced within 30 s, and costs no lease", async () => {
  const { node, placed, stream, streams } = await idleNode();
  stream.isStuck = true;
  await placed.pass(30_100);
  expect(streams.at(-1)).not.toBe(stream);
  expect(node.ranges()).toHaveLength(12);
});

test("a slow Accept, which the watch leaves out, is not taken for a stuck watch", async () => {
  const { clients, node, placed, stream, streams } = await idleNode();
  const services = placed.cluster.runningIds.map((id) => placed.cluster.at(id).ownership);
  const slowly = new Promise<void>((resolve) => void placed.cluster.clock.after(3_000, resolve));
  for (const service of services) {
    const { accept } = service;
    const delayed: typeof accept = (...args) => slowly.then(() => accept(...args));
    Object.assign(service, { accept: delayed });
  }
  await placed.create({ leaseMs: 10_000, partitions: 1 }, "more");
  await placed.pass(2_900);
  expect([node.ranges().length, stream.frames.at(-1)?.nextFrameMs]).toEqual([12, 20_000]);
  await placed.pass(10_000);
  expect(clients.answeredOf("accept").length).toBeGreaterThan(1);
  expect(node.ranges()).toHaveLength(13);
  expect(streams.at(-1)).toBe(stream);
});

test("a new session's watch at once reaches the view that its first renewal needs", async () => {
  const { cluster, leader } = await electedCluster();
  const { directory, ownership } = cluster.at(leader);
  const owner = await register(cluster, leader, "n1");
  const own = { keyspace: undefined, nodeId: "n1", ownerIncarnation: owner.incarnation };
  const request = watchRequest({ ...own, sparseProgress: true });
  const revisions: number[] = [];
  void (async () => {
    for await (const frame of directory.watch(request, {}))
      if (frame.ok) revisions.push(frame.value.header.revision);
  })();
  await cluster.until(() => revisions.length > 0);
  await join(cluster, leader, "n2");
  const { header } = await cluster.answer(ownership.openSession({ owner, group: SHARD }, WAIT));
  await cluster.clock.advance(100);
  expect(revisions.at(-1)).toBe(header.revision);
});

test("the token of a sparse watch resumes at every server without a snapshot", async () => {
  const { placed, stream } = await idleNode();
  await placed.pass(50_000);
  const { resumeToken } = there(stream.frames.at(-1));
  for (const id of placed.cluster.ids) {
    const frames = placed.cluster.at(id).directory.watch({ ...stream.request, resumeToken }, {});
    const first = await placed.run(frames[Symbol.asyncIterator]().next());
    expect(first.value).toMatchObject({ ok: true, value: { kind: "progress" } });
  }
});

test("the watch of an older node has progress every 2 s", async () => {
  const { node, placed } = await idleNode();
  const own = { keyspace: undefined, nodeId: "a", ownerIncarnation: node.seat.incarnation };
  const frames: unknown[] = [];
  void (async () => {
    const { directory } = placed.cluster.at();
    for await (const frame of directory.watch(watchRequest(own), {})) frames.push(frame);
  })();
  await placed.pass(20_500);
  expect(frames).toHaveLength(11);
});

test("a node that renews rarely has progress every 2 s", async () => {
  const { framesIn } = await idleNode({ leaseMs: 60_000 });
  expect(await framesIn(20_000)).toBe(10);
});

test("a server without a replica relays a node's watch without a break", async () => {
  const { placed, stream } = await idleNode({ count: 7 });
  const { cluster } = placed;
  const key = there((await placed.ranges())[6]).descriptor.span.startKey;
  await placed.run(placed.client.keyspaces.splitShard({ keyspace: "kv", key, enable: true }));
  await placed.pass(5_000);
  const outsider = there(cluster.ids.find((id: ServerId) => !cluster.holders(SHARD).includes(id)));
  const results: boolean[] = [];
  void (async () => {
    for await (const { ok } of cluster.at(outsider).directory.watch(stream.request, {}))
      results.push(ok);
  })();
  await placed.pass(20_500);
  expect(results).toEqual(Array.from({ length: 11 }, () => true));
});

test("the latest summons counts, whether a frame or a renewal has stated it", () => {
  const summons = new Summons(new VirtualClock());
  const told: (number | undefined)[] = [];
  summons.onChange = () => told.push(summons.revision);
  const frame = progressFrame(20);
  const answer = { header: frame.header, durations: [], changes: [] };
  summons.onFrame({ ...frame, summonedRevision: 9 as Revision });
  summons.onRenewed({ ...answer, summonedRevision: 7 as Revision });
  summons.onRenewed({ ...answer, summonedRevision: 12 as Revision });
  summons.onFrame({ ...frame, summonedRevision: 9 as Revision });
  expect(told).toEqual([9, 12]);
});
