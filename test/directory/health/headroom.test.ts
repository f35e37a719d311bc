// Headroom for load and for data, in `status`, `node can-stop`, `top nodes` and the metrics.
import { expect, test } from "vitest";
import { headroomFor } from "../../../src/common/base/headroom.ts";
import { poolsOf } from "../../../src/directory/health/findings/headroom/pools.ts";
import type { JoinOptions } from "../../../src/index.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { SHARD, WAIT } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";

const GIB = 2 ** 30;
const LIMITED = { maxRequestsPerSecond: 100 };

/** Keyspace kv has twelve ranges, and each gets `rate` requests a second at its owner. */
async function serve(world: VirtualNodes, rate: number, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    for (const { seat } of world.nodes.values()) {
      for (const { epoch, keyspace, span } of seat.holds()) {
        for (let count = 0; keyspace === "kv" && count < rate; count++) {
          const admitted = seat.guard({ keyspace, key: span.startKey, epoch });
          if (admitted.ok) admitted.value.finish();
        }
      }
    }
    await world.pass(1_000);
  }
}

/** Each node is "id" or "id@zone". */
async function fleet(
  nodes: string,
  optionsOf: (id: string) => Partial<JoinOptions>,
  { count = 1, ...keyspace }: { count?: number; replicas?: number; data?: "local" } = {},
): Promise<VirtualNodes> {
  const world = new VirtualNodes({ count });
  for (const [id = "", zone] of nodes.split(" ").map((node) => node.split("@"))) {
    await world.join(id, { zone, ...optionsOf(id) });
  }
  await world.create(keyspace);
  await world.pass(70_000);
  return world;
}

async function notices(world: VirtualNodes): Promise<string[]> {
  const { problems } = await world.run(world.client.directory.getVerdict({}));
  return problems.filter(({ kind }) => kind === "headroomLow").map(({ cause }) => cause);
}

async function warnings(world: VirtualNodes, ...nodeIds: string[]): Promise<string[]> {
  const answer = await world.run(world.client.moves.canStop({ nodeIds }));
  return answer.warnings?.map(({ message }) => message) ?? [];
}

function percentIn([message]: readonly string[]): number {
  return Number(/(\d+)%/.exec(message ?? "")?.[1]);
}

test("can-stop warns of an overload and still exits 0, and status has a notice", async () => {
  const world = await fleet("a b c d", () => LIMITED);
  await serve(world, 24, 65);
  expect([await notices(world), await warnings(world, "a")]).toEqual([[], []]);
  const warning = "after this stop, the nodes of keyspace kv need 288% of their request capacity";
  expect(await world.cli("node can-stop a b c")).toMatchObject({
    exitCode: 0,
    stdout: `a, b, c can be stopped now.\nWarning: ${warning}.\n`,
  });
  expect(JSON.parse((await world.cli("node can-stop a b c -o json")).stdout)).toMatchObject({
    canStop: true,
    warnings: [{ keyspace: "kv", reason: "load", message: warning }],
  });
  expect(await warnings(world, "a", "b", "c", "d")).toEqual([]);
  await serve(world, 30, 65);
  const { exitCode, stdout } = await world.cli("status");
  expect([exitCode, stdout.split(/\W/)[0]]).toEqual([0, "healthy"]);
  expect(stdout).toContain("keyspace kv: too little headroom for its load");
  expect(stdout).toContain("with one node lost, the nodes of keyspace kv need 120%");
});

test("the load of a node that has just died is counted once, all through the next minute", async () => {
  const world = await fleet("a b c d", () => LIMITED);
  await serve(world, 20, 65);
  await world.kill("d");
  for (let looks = 0; looks < 7; looks++) {
    await serve(world, 20, 10);
    expect(Math.abs(percentIn(await warnings(world, "a")) - 120)).toBeLessThanOrEqual(5);
  }
});

test.each([
  ["a@x b@x c@y d@y", ["with one zone lost, the nodes of keyspace kv need 120%"]],
  ["a@x b@x c@x d@x", []],
  ["a@x b@x c d", []],
  ["a", ["as it is, the nodes of keyspace kv need 240%"]],
])("the nodes %s have the notices %j", async (nodes, expected) => {
  const world = await fleet(nodes, () => LIMITED);
  await serve(world, 20, 65);
  expect(await notices(world)).toEqual(expected.map((text) => `${text} of their request capacity`));
});

test("the nodes of another keyspace are no help, and one without a limit silences its pool", async () => {
  const world = new VirtualNodes({ count: 1 });
  for (const name of ["idle", "kv", "more"]) await world.create({}, name);
  for (const id of "ab") await world.join(id, { keyspaces: ["kv", "more"], ...LIMITED });
  await world.join("other", { keyspaces: ["idle"], ...LIMITED });
  await world.pass(10_000);
  await serve(world, 10, 65);
  expect(await notices(world)).toEqual([
    "with one node lost, the nodes of keyspace kv and 1 more need 120% of their request capacity",
  ]);
  expect(await warnings(world, "other")).toEqual([]);
  const { rootState } = world.cluster.core(await world.cluster.leader(SHARD)).groups;
  const pools = poolsOf(rootState);
  await world.pass(10_000);
  expect(poolsOf(rootState)).toBe(pools);
  await world.join("unlimited");
  await serve(world, 10, 10);
  expect([await notices(world), await warnings(world, "a")]).toEqual([[], []]);
});

test("with two shards every server says it once, and so does a new leader soon", async () => {
  const world = await fleet("a b", () => LIMITED, { count: 3 });
  const key = Uint8Array.of(0x80, 0, 0, 0, 0, 0, 0, 0);
  await world.run(world.client.keyspaces.splitShard({ keyspace: "kv", key, enable: true }));
  await serve(world, 12, 70);
  for (const id of world.cluster.ids) {
    const { directory, moves } = world.cluster.core(id).services;
    const { problems } = await world.cluster.answer(directory.getVerdict({}, WAIT));
    expect(problems.map(({ kind }) => kind)).toEqual(["headroomLow"]);
    const answer = await world.cluster.answer(moves.canStop({ nodeIds: ["a"] }, WAIT));
    expect(answer.warnings).toHaveLength(1);
  }
  world.cluster.crash(await world.cluster.leader(SHARD));
  await serve(world, 12, 20);
  expect(Math.abs(percentIn(await warnings(world, "a")) - 144)).toBeLessThanOrEqual(10);
});

/** Each copy of a range counts as 5 GiB. The disk holds `usableGib` besides its reserve. */
async function onDisks(nodes: string, replicas: number, usableGib: number): Promise<VirtualNodes> {
  const copyCounts = new Map<string, number>();
  let ticks = 0;
  const optionsOf = (id: string): Partial<JoinOptions> => {
    const bytes = (): number => 5 * GIB * (copyCounts.get(id) ?? 0);
    const sizeBytes = () => Promise.resolve(bytes());
    // A node measures its data only when its free space has changed.
    const freeBytes = () => Promise.resolve(1.15 * usableGib * GIB - bytes() + ticks++);
    return { mover: Object.assign(new MemoryStore(), { sizeBytes, freeBytes }), reportLoad: false };
  };
  const world = await fleet(nodes, optionsOf, { data: "local", replicas });
  for (const { descriptor } of await world.ranges()) {
    for (const { nodeId } of replicas > 1
      ? descriptor.replicas
      : [descriptor.owner ?? { nodeId: "" }])
      copyCounts.set(nodeId, (copyCounts.get(nodeId) ?? 0) + 1);
  }
  await world.pass(6_000);
  return world;
}

test("disks that could not take a lost node's copies show in every command", async () => {
  const world = await onDisks("a b c d", 3, 50);
  const text = "the nodes of keyspace kv need 120% of their usable disk space";
  expect(await notices(world)).toEqual([`with one node lost, ${text}`]);
  expect(await warnings(world, "a")).toEqual([`after this stop, ${text}`]);
  expect((await world.cli("top nodes --keyspace kv")).stdout).toContain(
    "Disk space in use: 90% now, 120% with one node lost, no capacity with one zone lost.",
  );
  expect(JSON.parse((await world.cli("top nodes --keyspace kv -o json")).stdout)).toMatchObject({
    diskUsed: { now: 0.9, nodeLost: 1.2, zoneLost: null },
  });
  const [metrics] = world.cluster.core(await world.cluster.leader(SHARD)).placementMetrics();
  expect(metrics?.load?.storageUsed?.["node"]).toBeCloseTo(1.2);
});

test("the copies of a node that is down count before they are rebuilt", async () => {
  const world = await onDisks("a b c d e", 2, 35);
  expect([await notices(world), await warnings(world, "a")]).toEqual([[], []]);
  await world.kill("e");
  await world.pass(20_000);
  expect(percentIn(await warnings(world, "a"))).toBe(114);
});

test.each([
  ["a b c", 3, 65, []],
  ["a@x b@y c@z", 3, 65, []],
  ["a@x b@x c@y d@y e@z f@z", 3, 50, ["with one node lost"]],
  ["a@x b@x c@y d@y e@z f@z", 2, 25, ["with one zone lost"]],
  ["a b", 1, 50, ["with one node lost"]],
  ["a", 1, 65, []],
])("%s with %i copies on disks of %i GiB: %j", async (nodes, replicas, usableGib, expected) => {
  const world = await onDisks(nodes, replicas, usableGib);
  expect((await notices(world)).map((text) => text.split(",")[0])).toEqual(expected);
});

test("a store that states its free space and no sizes gives no figure", async () => {
  let free = GIB;
  const freeBytes = () => Promise.resolve(free--);
  const sizeBytes = () => Promise.reject(new Error("unknown"));
  const optionsOf = () => ({ mover: Object.assign(new MemoryStore(), { freeBytes, sizeBytes }) });
  const world = await fleet("a b", optionsOf, { data: "local" });
  expect((await world.cli("top nodes --keyspace kv")).stdout).not.toContain("Disk space");
});

test("one large disk cannot take more than one copy of each range", () => {
  const carriers = [1_000, 10, 10, 10].map((capacity) => ({ zone: "", capacity }));
  expect(headroomFor({ amount: 12, copies: 3 }, carriers)).toMatchObject({
    now: 0.8,
    nodeLost: 1.2,
  });
});
