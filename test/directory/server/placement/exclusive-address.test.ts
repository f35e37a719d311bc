// Workers of node:cluster that join with one address.
import { expect, test, vi } from "vitest";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import type { JoinOptions } from "../../../../src/index.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { cadastreOf, VirtualClients } from "../../../kit/virtual/clients.ts";
import type { VirtualClusterOptions } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

const TAKEN = { reason: "ALREADY_EXISTS", refusal: { field: "addresses" } };

async function workers(options: VirtualClusterOptions = {}) {
  const nodes = await VirtualNodes.with([], {}, { count: 1, ...options });
  const clients = new VirtualClients(nodes.cluster);
  const disk = new MemoryNodeData();
  let connections = 0;
  /** Starts a worker. Each of its nodes has a connection of its own. */
  const fork = () => {
    const host = { sharesPorts: true, localNodes: new Set<{ nodeId: string }>() };
    return (id: string, more: Partial<JoinOptions> = {}) => {
      const openNodeData = () => disk.open(id);
      const cadastre = cadastreOf(clients.client(`${id}-${connections++}`), nodes.cluster.clock, {
        ...host,
        openNodeData,
      });
      return cadastre.join({ id, address: "host:80", keyspaces: ["kv"], ...more });
    };
  };
  const join = (id: string, more?: Partial<JoinOptions>) => fork()(id, more);
  return { nodes, fork, join, nowMs: () => nodes.cluster.clock.nowMs() };
}

test("of workers that start together exactly one joins, and the others are told why", async () => {
  const { join, nodes, nowMs } = await workers({ count: 3 });
  const startMs = nowMs();
  const outcomes = await nodes.run(Promise.allSettled(["a", "b", "c", "d"].map((id) => join(id))));
  const errors = outcomes.flatMap((one) =>
    one.status === "rejected" ? [one.reason as Error] : [],
  );
  expect(errors).toMatchObject([TAKEN, TAKEN, TAKEN]);
  expect(String(errors[0])).toMatch(/node \w already has the address host:80, .* its own port/);
  expect(nodes.cluster.root.nodes.size).toBe(1);
  expect(nowMs() - startMs).toBeLessThan(2_000);
});

test.each([false, true])("a running node keeps its address, with wait %s", async (wait) => {
  const { join, nodes } = await workers();
  await nodes.join("a", { address: "host:80" });
  await nodes.pass(6_000);
  expect(await nodes.error(join("b", { wait, address: "https://HOST:80" }))).toMatchObject(TAKEN);
  await nodes.run(join("b", { address: "host:81" }));
});

test.each([false, true])("a crashed node is outlasted, with wait %s", async (wait) => {
  const { join, nodes, nowMs } = await workers();
  const first = await nodes.run(join("a"));
  await nodes.pass(6_000);
  await nodes.run(first.abandon());
  const listed = await nodes.run(nodes.client.directory.listNodes({}));
  const endMs = nowMs() + (there(listed.nodes[0]).sessionRemainingMs ?? 0);
  const onWait = vi.fn<() => void>();
  await nodes.run(join("b", { wait, onWait }));
  expect(nowMs() - endMs).toBeGreaterThan(-100);
  expect(nowMs() - endMs).toBeLessThan(700);
  expect(onWait.mock.calls.length > 0).toBe(wait);
});

test("a node that has left frees its address at once", async () => {
  const { join, nodes, nowMs } = await workers();
  await nodes.run((await nodes.run(join("a"))).leave());
  const startMs = nowMs();
  await nodes.run(join("b"));
  expect(nowMs() - startMs).toBeLessThan(400);
});

test("a placeholder and a process outside node:cluster are not checked", async () => {
  const { join, nodes } = await workers();
  for (const id of ["a", "b"]) await nodes.run(join(id, { address: "host:0" }));
  for (const id of ["c", "d"]) await nodes.join(id, { address: "host:80" });
  expect(nodes.cluster.root.nodes.size).toBe(4);
});

test("a dead shard blocks no join, and the other shards still guard the address", async () => {
  const { join, nodes } = await workers({ count: 3 });
  const { cluster } = nodes;
  await cluster.create("other");
  await cluster.split("other", "m");
  const first = await nodes.run(join("a"));
  await nodes.pass(6_000);
  for (const id of cluster.ids) cluster.stall(id, 2 as GroupId);
  expect(await nodes.error(join("b"))).toMatchObject(TAKEN);
  await nodes.run(first.abandon());
  expect((await nodes.run(join("b"))).id).toBe("b");
});

test.each([0, 6_000])(
  "a worker's second node shares its address after %i ms, and guards it",
  async (ms) => {
    const { fork, join, nodes, nowMs } = await workers();
    await nodes.create({}, "rooms");
    const joinHere = fork();
    const first = await nodes.run(joinHere("a"));
    await nodes.pass(ms);
    const startMs = nowMs();
    await nodes.run(joinHere("b", { keyspaces: ["rooms"] }));
    expect(nowMs() - startMs).toBeLessThan(400);
    expect(await nodes.error(join("c", { keyspaces: ["rooms"] }))).toMatchObject(TAKEN);
    await nodes.run(first.leave());
    expect(await nodes.error(join("d"))).toMatchObject(TAKEN);
  },
);

test("of workers that each join three nodes at once, one worker joins all and the rest none", async () => {
  const { fork, nodes } = await workers({ count: 3 });
  const joined = ["a", "b", "c"].map(async (name) => {
    const joinHere = fork();
    const outcomes = await Promise.allSettled([1, 2, 3].map((at) => joinHere(name + at)));
    return outcomes.filter(({ status }) => status === "fulfilled").length;
  });
  expect((await nodes.run(Promise.all(joined))).toSorted((a, b) => a - b)).toEqual([0, 0, 3]);
});

test("a node that has moved to another worker no longer shares its address", async () => {
  const { fork, join, nodes } = await workers();
  const joinHere = fork();
  await nodes.run((await nodes.run(joinHere("a"))).leave());
  await nodes.run(join("a"));
  expect(await nodes.error(joinHere("b"))).toMatchObject(TAKEN);
});

test("a worker that restarts after a crash does not wait for its own nodes", async () => {
  const { fork, join, nodes, nowMs } = await workers();
  const [before, after] = [fork(), fork()];
  const crashed = [await nodes.run(before("a")), await nodes.run(before("b"))];
  await nodes.pass(6_000);
  await nodes.run(Promise.all(crashed.map((node) => node.abandon())));
  const startMs = nowMs();
  for (const id of ["a", "b"]) await nodes.run(after(id));
  expect(nowMs() - startMs).toBeLessThan(400);
  expect(await nodes.error(join("c"))).toMatchObject(TAKEN);
});

test.each([
  ["has left", "leave", "host:80"],
  ["was outlasted", "abandon", "host:80"],
  ["had another address", "abandon", "host:81"],
] as const)(
  "a restarted node that %s cannot take another worker's address",
  async (_, end, address) => {
    const { join, nodes } = await workers();
    const first = await nodes.run(join("a", { address }));
    await nodes.pass(6_000);
    await nodes.run(first[end]());
    await nodes.run(join("b"));
    await nodes.pass(5_100);
    expect(await nodes.error(join("a"))).toMatchObject(TAKEN);
  },
);
