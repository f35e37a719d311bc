/** The client's choice of a server, and how it follows the membership. */

import { expect, test, vi } from "vitest";
import type { GroupId, MonotonicMs } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { Servers } from "../../../src/library/client/servers.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { ok } from "../../../src/common/base/result.ts";
import { currentEndpoints } from "../../../src/library/client/client.ts";
import { finish, pass } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";
import { FakeNetwork, header, refuse } from "./support.ts";

test("a server that failed only for a dead shard is preferred to a silent one (law 41)", () => {
  const servers = new Servers({
    endpoints: ["silent:1", "running:1"],
    channels: vi.fn(),
    clock: { nowMs: () => 0 as MonotonicMs },
    timers: new VirtualClock(),
    prng: Prng.fromSeed(1),
    onLost: () => {},
  });
  servers.noteFailure("silent:1", refusal("TRANSIENT", "no answer"));
  servers.noteFailure("running:1", refusal("TRANSIENT", "no leader", { metadata: { group: "1" } }));
  const picks = (group: number) =>
    new Set([1, 2].map(() => servers.pick({ group: group as GroupId, exclude: new Set() })));
  expect(picks(2)).toEqual(new Set(["running:1"]));
  expect(picks(1)).toEqual(new Set(["running:1", "silent:1"]));
});

type List = Readonly<Record<number, string>>;

/** A client that has made one call to a cluster. `traits` are fields of every header. */
async function following(first: List, endpoints = Object.values(first), traits: object = {}) {
  const network = new FakeNetwork();
  let revision = 0;
  const stop = (...addresses: string[]) => network.serve(addresses, () => refuse("TRANSIENT"));
  const serve = (address: string, serverId: number, list: List, more: object = {}): void => {
    const servers = Object.entries(list).map(([id, at]) => ({ serverId: +id, grpcAddress: at }));
    const own = { group: 0, serverId, leaderServerId: serverId, revision, serversDigest: revision };
    const status = { servers, groups: [], keyspaces: [], storeUuid: `store-${serverId}`, ...more };
    network.serve([address], () =>
      ok({ ...status, header: header({ ...own, ...traits, ...more }) }),
    );
  };
  const become = (list: List): void => {
    revision++;
    stop(...network.handlers.keys());
    for (const [id, address] of Object.entries(list)) serve(address, +id, list);
  };
  become(first);
  for (const alias of endpoints) if (!network.handlers.has(alias)) serve(alias, 1, first);
  const client = network.follower(endpoints);
  const call = async () => {
    await finish(network.clock, client.keyspaces.listKeyspaces({}));
    return network.addressesOf("listKeyspaces").at(-1);
  };
  const idle = (ms = 6_000) => network.clock.advance(ms);
  await call();
  await idle(1_000);
  return { network, client, stop, serve, become, call, idle };
}

const REPLACED: List[] = [{ 1: "a:1" }, { 1: "a:1", 2: "x:1" }, { 2: "x:1" }];
const MOVED: List[] = [
  { 1: "a:1", 2: "b:1" },
  { 1: "x:1", 2: "b:1" },
  { 1: "x:1", 2: "y:1" },
];

async function after([first = {}, ...rest]: List[], endpoint = "a:1", traits = {}) {
  const world = await following(first, [endpoint], traits);
  for (const list of rest) {
    world.become(list);
    await world.idle();
  }
  return world;
}

test.each(
  [REPLACED, MOVED].flatMap((lists) =>
    ["a:1", "alias:1"].flatMap((endpoint) =>
      [{}, { serversDigest: undefined }].map((traits) => ({ lists, endpoint, traits })),
    ),
  ),
)("an idle client follows %j", async ({ endpoint, lists, traits }) => {
  const { call, client, network } = await after(lists, endpoint, traits);
  expect(currentEndpoints(client)).toContain("x:1");
  expect(await call()).toMatch(/^[xy]/);
  expect(network.callsOf("listKeyspaces")).toHaveLength(2);
});

test("a removed server that still runs leads an idle client to its successor", async () => {
  const { become, call, idle, serve } = await following({ 1: "a:1" });
  become({ 2: "x:1" });
  serve("a:1", 1, { 2: "x:1" }, { abstention: { reason: "removed" } });
  await idle();
  expect(await call()).toBe("x:1");
});

test("a busy client reads the status once for a change, an idle one every 5 s, a closed one never", async () => {
  const { become, call, client, idle, network } = await following({ 1: "a:1", 2: "b:1" });
  const reads = () => network.calls.splice(0).filter((one) => one.method === "getStatus").length;
  reads();
  for (const expected of [0, 1]) {
    for (let step = 0; step < 20; step++) await call().then(() => idle(3_400));
    expect(reads()).toBe(expected);
    become({ 1: "a:1", 2: "b:1", 3: "c:1" });
  }
  await idle(100_000);
  expect(reads()).toSatisfy((count: number) => count >= 20 && count <= 24);
  client.close();
  await idle(100_000);
  expect(reads()).toBe(0);
});

test.each([
  { method: "renew", polls: 0 },
  { method: "renew", polls: 2, traits: { serversDigest: undefined } },
  { method: "listKeyspaces", polls: 2 },
])("while $method is late, a client polls $polls times", async ({ method, polls, traits }) => {
  const { call, client, idle, network } = await following({ 1: "a:1" }, ["a:1"], traits);
  await call();
  const answer = network.handlers.get("a:1");
  network.serve(["a:1"], async (name, ...rest) => {
    if (name === method) await pass(network.clock, 12_000);
    return there(answer)(name, ...rest);
  });
  const limits = { deadlineMs: 20_000, attemptMs: 20_000 };
  const owner = { nodeId: "n", incarnation: 1 };
  const renewal = { owner, group: 0, asOf: 1, except: [], pair: { sequence: 1, nonce: 1 } };
  network.calls.length = 0;
  const late =
    method === "renew"
      ? client.ownership.renew({ ...renewal, known: [] }, limits)
      : client.keyspaces.listKeyspaces({}, limits);
  await finish(network.clock, late);
  // The probes of a silent connection have more time than polls.
  const pollCount = () =>
    network.callsOf("getStatus").filter(({ timeoutMs }) => timeoutMs === 2_000).length;
  expect(pollCount()).toBe(polls);
  await idle(11_000);
  // Without a digest the answer does not restart the timer, so a third poll can fit in.
  expect(pollCount() - polls).toBeOneOf(traits ? [2, 3] : [2]);
});

test("polls lead around neither a load balancer nor a router", async () => {
  const list = { 1: "a:1", 2: "b:1" };
  const balanced = await following(list, ["balancer:1"]);
  await balanced.idle(60_000);
  for (let count = 0; count < 3; count++)
    void balanced.client.watch()[Symbol.asyncIterator]().next();
  await balanced.call();
  expect(balanced.network.calls.filter(({ address }) => address !== "balancer:1")).toEqual([]);
  expect(currentEndpoints(balanced.client)).toEqual(["balancer:1"]);
  const routed = await following(list, ["router:1"], { serverId: 0, leaderServerId: undefined });
  await routed.idle(60_000);
  expect(routed.network.callsOf("getStatus")).toEqual([]);
});

test.each(
  [REPLACED, MOVED].flatMap((lists) => ["cluster-a", "other"].map((id) => ({ lists, id }))),
)("a new cluster $id at a vacated endpoint gets no call, even in an outage", async (given) => {
  const { call, idle, network, serve, stop } = await after(given.lists);
  serve("a:1", 1, { 1: "a:1", 9: "z:1" }, { clusterId: given.id, storeUuid: "new", revision: 99 });
  stop("x:1", "y:1");
  network.calls.length = 0;
  await idle(20_000);
  await expect(call()).rejects.toMatchObject({ reason: "TRANSIENT" });
  expect(network.addressesOf("listKeyspaces")).not.toContain("a:1");
  expect(network.addressesOf("getStatus")).not.toContain("z:1");
});

test.each([
  { how: "a move", id: 2, more: {} },
  { how: "a replacement", id: 3, more: {} },
  { how: "a restore", id: 1, more: { generation: 1, revision: 2 ** 44, storeUuid: "new" } },
])("a client finds its cluster back at a vacated endpoint after $how", async ({ id, more }) => {
  const { become, call, serve } = await after(REPLACED);
  become({});
  serve("a:1", id, { [id]: "a:1" }, more);
  expect(await call()).toBe("a:1");
});
