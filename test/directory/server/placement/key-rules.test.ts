// Nodes and gateways of one keyspace whose key rules differ, on whole servers in virtual time.
import { expect, test, vi } from "vitest";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import type { JoinOptions, KeySource } from "../../../../src/index.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { cadastreOf, routerOver, VirtualClients } from "../../../kit/virtual/clients.ts";
import { SHARD, type VirtualClusterOptions, WAIT } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";

type Key = KeySource | KeySource[];

const [OLD, NEW] = ["/tenants/:key", "/tenant/:key"];
const REJECTED = { reason: "ALREADY_EXISTS", refusal: { field: "key_rules" } };

async function fleet(options: VirtualClusterOptions = {}) {
  const nodes = await VirtualNodes.with([], {}, { count: 1, ...options });
  const { cluster } = nodes;
  const [clients, disks] = [new VirtualClients(cluster), new MemoryNodeData()];
  let made = 0;
  const connect = () =>
    cadastreOf(clients.client(`c${++made}`), cluster.clock, {
      openNodeData: (dir) => disks.open(dir),
    });
  const join = (id: string, more: Partial<JoinOptions> = {}) =>
    connect().join({ id, address: `${id}:1`, keyspaces: ["kv"], ...more });
  const sidecar = async (id: string, key: Key, more: Partial<JoinOptions> = {}) => {
    const node = await join(id, { key, wait: true, ...more });
    node.proxy({
      memory: "keep",
      keyspace: more.keyspaces?.[0] ?? "kv",
      key,
      upstream: "service:1",
    });
    return node;
  };
  /** The causes of the problem, which every server must give alike. */
  const causes = async (afterMs = 1_000) => {
    await nodes.pass(afterMs);
    const lists = [];
    for (const id of cluster.runningIds) {
      const { problems } = await cluster.answer(cluster.at(id).directory.getVerdict({}, WAIT));
      lists.push(problems.filter(({ kind }) => kind === "keyRulesDiffer").map((one) => one.cause));
    }
    for (const list of lists) expect(list).toEqual(lists[0]);
    return lists[0];
  };
  const start = (id: string, key: Key) => nodes.run(sidecar(id, key));
  return { nodes, cluster, clients, connect, join, sidecar, start, causes };
}

test("a sidecar that shares no rule is told why, and the cluster never hears of it", async () => {
  const { cluster, nodes, sidecar, start } = await fleet();
  const a = await start("a", OLD);
  await nodes.pass(6_000);
  const error = await nodes.error(sidecar("b", [NEW, { header: "X-T" }]));
  expect(error).toMatchObject(REJECTED);
  expect(error.message).toContain(
    'node a reads the keys of keyspace kv from "path /tenants/:key" and this node from ' +
      '"header x-t", "path /tenant/:key"',
  );
  expect(error.message).toContain("give every node both rules");
  expect([[...cluster.root.nodes.keys()], a.ranges().length]).toEqual([["a"], 12]);
  expect(await nodes.run(nodes.client.directory.getVerdict({}))).toMatchObject({ problems: [] });
});

test("of sidecars that start together, exactly those with one rule join", async () => {
  const { cluster, nodes, sidecar } = await fleet({ count: 3 });
  const ids = ["x1", "y1", "z1", "x2", "y2", "z2"];
  const all = await nodes.run(Promise.allSettled(ids.map((id) => sidecar(id, `/${id[0]}/:key`))));
  expect([...cluster.root.nodes.keys()].join()).toMatch(/^(\w)1,\1[2]$/);
  const errors = all.flatMap((one) => (one.status === "rejected" ? [one.reason as Error] : []));
  expect(errors).toMatchObject([REJECTED, REJECTED, REJECTED, REJECTED]);
});

test("a rule is replaced in two deploys, and the second cannot overtake the first", async () => {
  const { causes, nodes, sidecar, start } = await fleet();
  const [before, after] = [{ header: "X-Tenant" }, { host: true }] as const;
  const running = { a: await start("a", before), b: await start("b", before) };
  const restart = async (id: "a" | "b", key: Key) => {
    await nodes.run(running[id].leave());
    running[id] = await start(id, key);
    return causes();
  };
  expect(await restart("a", [before, after])).toEqual([
    'node a has "host", "header x-tenant", but node b has "header x-tenant"',
  ]);
  expect(await nodes.error(sidecar("c", after))).toMatchObject(REJECTED);
  expect(await restart("b", [after, before])).toEqual([]);
  expect(await restart("a", after)).toHaveLength(1);
  expect(await restart("b", after)).toEqual([]);
});

test.each([
  ["has left", "leave", "b"],
  ["has left and comes back", "leave", "a"],
  ["has crashed and comes back", "abandon", "a"],
] as const)("a sidecar that %s leaves no rule to wait for", async (_, end, id) => {
  const { causes, nodes, sidecar, start } = await fleet();
  const a = await start("a", OLD);
  await nodes.pass(1_000);
  await nodes.run(a[end]());
  const onWait = vi.fn<() => void>();
  await nodes.run(sidecar(id, NEW, { onWait }));
  expect([onWait.mock.calls, await causes()]).toEqual([[], []]);
});

test.each(["leave", "abandon"] as const)("a new rule waits for a node's %s", async (end) => {
  const { causes, cluster, nodes, sidecar, start } = await fleet();
  const a = await start("a", OLD);
  const flush: () => unknown = () => new Promise<void>((done) => cluster.clock.after(4_000, done));
  a.on("releasing", flush);
  await nodes.pass(6_000);
  const ended = a[end]();
  await nodes.pass(100);
  const onWait = vi.fn<() => void>();
  await nodes.run(Promise.all([ended, sidecar("b", NEW, { onWait })]));
  expect(onWait).toHaveBeenCalled();
  const listed = await nodes.run(nodes.client.directory.listNodes({}));
  expect(listed.nodes[0]).toMatchObject({ nodeId: "a", sessionRemainingMs: 0 });
  expect(await causes()).toEqual([]);
});

test.each([
  ["sidecar", false],
  ["sidecar", true],
  ["middleware", false],
  ["middleware", true],
])("a %s that was cut off stops if its rival runs: %s", async (kind, runs) => {
  const { clients, cluster, join, nodes, start } = await fleet();
  let isCut = false;
  const channel = clients.channel.bind(clients);
  const spy = vi.spyOn(clients, "channel").mockImplementation((address) => {
    const real = channel(address);
    const dead = channel("server-9:1");
    return {
      ...real,
      get services() {
        return (isCut ? dead : real).services;
      },
    };
  });
  const stopped = vi.fn<(error?: Error) => void>();
  const a = await (kind === "sidecar" ? start("a", OLD) : nodes.run(join("a")));
  if (kind === "middleware") a.middleware({ keyspace: "kv", memory: "keep", key: OLD });
  a.on("stopped", stopped);
  await nodes.pass(6_000);
  spy.mockRestore();
  isCut = true;
  const b = await start("b", NEW);
  await cluster.until(() => b.ranges().length === 12, 60_000);
  if (!runs) await nodes.run(b.leave());
  isCut = false;
  await cluster.until(() => stopped.mock.calls.length > 0 || a.ranges().length > 0, 60_000);
  const said = stopped.mock.calls.map(([error]) => /began to serve while/.test(String(error)));
  expect(said).toEqual(runs ? [true] : []);
});

test("functions, nodes without rules and other keyspaces are not compared", async () => {
  const { causes, connect, join, nodes, sidecar, start } = await fleet();
  await nodes.create({}, "other");
  await start("a", OLD);
  await start("b", [NEW, () => "k"]);
  await nodes.run(join("c"));
  await nodes.run(sidecar("d", NEW, { keyspaces: ["other"] }));
  connect().gateway({ keyspace: "kv", key: () => "k" });
  const e = await nodes.run(join("e"));
  e.middleware({ keyspace: "kv", memory: "keep", key: NEW });
  expect(await causes()).toHaveLength(1);
  e.middleware({ keyspace: "kv", memory: "keep", key: () => "k" });
  expect(await causes()).toEqual([]);
  await expect(join("f", { key: OLD, keyspaces: "all" })).rejects.toThrow("exactly one");
});

test("a node's middlewares count together, and only while it has a session", async () => {
  const { causes, join, nodes, start } = await fleet();
  await start("a", [OLD, NEW]);
  const b = await nodes.run(join("b"));
  b.middleware({ keyspace: "kv", memory: "keep", key: OLD });
  expect(await causes()).toHaveLength(1);
  b.middleware({ keyspace: "kv", memory: "keep", key: "/Tenant/:key/" });
  expect(await causes()).toEqual([]);
  b.middleware({ keyspace: "kv", memory: "keep", key: { query: "t" } });
  expect(await causes()).toHaveLength(1);
  await nodes.run(b.leave());
  expect(await causes()).toEqual([]);
});

test("a gateway's difference outlasts a leader, and ends with the gateway", async () => {
  const { causes, cluster, nodes, start } = await fleet({ count: 3 });
  await cluster.create("other");
  await cluster.split("other", "m");
  await start("a", OLD);
  const router = routerOver(nodes.client, cluster.clock);
  void router.shards.run();
  await nodes.pass(1_000);
  const routed = cadastreOf(router.connect(), cluster.clock);
  const gateway = routed.gateway({ keyspace: "kv", key: NEW });
  const named = [expect.stringMatching(/^a gateway \(.*pid \d+\) has "path \/tenant\/:key", but/)];
  expect(await causes()).toEqual(named);
  cluster.crash(await cluster.leader(SHARD));
  expect(await causes(32_000)).toEqual(named);
  await gateway.drain();
  expect(await causes()).toEqual([]);
});

test("a dead shard blocks no join, and the other shards still guard the rule", async () => {
  const { cluster, nodes, sidecar, start } = await fleet({ count: 3 });
  await cluster.create("other");
  await cluster.split("other", "m");
  const a = await start("a", OLD);
  await nodes.pass(6_000);
  for (const id of cluster.ids) cluster.stall(id, 2 as GroupId);
  expect(await nodes.error(sidecar("b", NEW))).toMatchObject(REJECTED);
  await nodes.run(a.abandon());
  const b = await start("b", NEW);
  await cluster.until(() => b.ranges().length === 12, 60_000);
  expect(b.ranges()).toHaveLength(12);
});

test("one differing process shows among more than the leader keeps", async () => {
  const { causes, nodes } = await fleet();
  const report = (gateway: string, rule: string) =>
    nodes.run(nodes.client.directory.reportKeyRules({ keyspace: "kv", gateway, rules: [rule] }));
  await report("odd", "x");
  for (let n = 0; n < 40; n++) await report(`g${n}`, "y");
  expect(await causes()).toEqual([
    expect.stringMatching(/^a gateway \(odd\) has "x", but .* and others have "y"$/),
  ]);
});

test("a gateway reports twice a minute, and its last report expires", async () => {
  const { causes, clients, connect, start } = await fleet();
  await start("a", OLD);
  const killed = connect();
  killed.gateway({ keyspace: "kv", key: NEW });
  expect(await causes(31_000)).toHaveLength(1);
  expect(clients.answeredOf("reportKeyRules")).toHaveLength(4);
  killed.client.close();
  expect(await causes(75_000)).toEqual([]);
});
