// The list of problems on whole servers: every server gives the same, whatever it holds or leads.
import { expect, test, vi } from "vitest";
import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import { STOP_OBSTACLES } from "../../../src/directory/server/features/moves/checks.ts";
import { ANSWER_BYTES_MAX } from "../../../src/common/wire/limits.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { backupOf, restore } from "../backup/support.ts";
import { followerAndLeader, freshId } from "../../kit/virtual/calls.ts";
import { VirtualClients } from "../../kit/virtual/clients.ts";
import { SHARD, VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { keyspace, splittable } from "../server/spans/world.ts";
import { there } from "../../kit/there.ts";

function verdictAt(cluster: VirtualCluster, id: number, keyspaces?: string[]) {
  const caller = { identity: { role: "reader", name: "r", keyspaces }, remote: "" } as const;
  const { directory } = cluster.at(id as ServerId);
  return cluster.answer(directory.getVerdict({}, { ...WAIT, caller }));
}

async function expectEverywhere(cluster: VirtualCluster, kind: string, expected: object[]) {
  for (const id of cluster.runningIds) {
    const { problems } = await verdictAt(cluster, id);
    expect(
      problems.filter((one) => one.kind === kind),
      `server ${id}`,
    ).toMatchObject(expected);
  }
}

test("a report through a router shows on every server, moves nothing, and expires", async () => {
  const { at, client, cluster, grant, n1, routed, run } = await splittable();
  const granted = await run(grant("a"));
  const renewal = { owner: n1, group: SHARD, asOf: granted.descriptorRevision, except: [] };
  await run(client.ownership.renew({ ...renewal, pair: { sequence: 1, nonce: 1 }, known: [] }));
  const { route } = await run(client.directory.lookup({ keyspace, key: "a" }));
  const report = { group: SHARD, nodeId: "n1", address: there(route.addresses[0]), why: "refused" };
  const { follower, leader } = await followerAndLeader(cluster);
  const tell = (id: ServerId, more = {}) =>
    cluster.answer(cluster.at(id).directory.reportUnreachable({ ...report, ...more }, WAIT));
  await tell(leader, { address: "outdated:1" });
  await tell(leader, { nodeId: "stranger" });
  await expectEverywhere(cluster, "nodeUnreachable", []);

  await run(routed.directory.reportUnreachable(report));
  expect(await run(routed.directory.reportUnreachable(report))).toMatchObject({ isLeader: true });
  await cluster.clock.advance(20_000);
  await expectEverywhere(cluster, "nodeUnreachable", [{ subject: "n1", count: 1 }]);
  await cluster.clock.advance(6_000);
  await expectEverywhere(cluster, "nodeUnreachable", []);
  expect(await run(at("a"))).toEqual(granted);

  // A client may reach no other server than this one.
  await tell(follower);
  await expectEverywhere(cluster, "nodeUnreachable", [{ subject: "n1" }]);
  await run(client.ownership.setAddresses({ owner: n1, sequence: 1, addresses: ["right:1"] }));
  await expectEverywhere(cluster, "nodeUnreachable", []);
});

test("a report of links speaks for a node only with that node's credential", async () => {
  const { client, cluster, grant, n1, routed, run } = await splittable();
  const granted = await run(grant("a"));
  const renewal = { owner: n1, group: SHARD, asOf: granted.descriptorRevision, except: [] };
  await run(client.ownership.renew({ ...renewal, pair: { sequence: 1, nonce: 1 }, known: [] }));
  const { route } = await run(client.directory.lookup({ keyspace, key: "a" }));
  const link = { nodeId: "n1", address: there(route.addresses[0]) };
  const report = { keyspace, senderId: "s", isProxy: true, isReady: true, links: [link] };
  const broken = { ...report, nodeId: "n2", links: [{ ...link, why: "refused" }] };
  const { follower } = await followerAndLeader(cluster);
  for (const identity of [
    { role: "node", name: "n2", keyspaces: undefined },
    { role: "reader", name: "r", keyspaces: undefined },
  ] as const) {
    const context = { ...WAIT, caller: { identity, remote: "" } };
    await cluster.answer(cluster.at(follower).directory.reportLinks(broken, context));
  }
  await expectEverywhere(cluster, "linkSuspect", [{ subject: keyspace }]);
  await run(routed.directory.reportLinks(report));
  const answer = await cluster.answer(cluster.at(follower).directory.reportLinks(report, WAIT));
  expect(answer).toMatchObject({ isLeader: true, suspects: [link] });
  await expectEverywhere(cluster, "clientCutOff", [{ subject: "gateway (r)" }, { subject: "n2" }]);
  await cluster.clock.advance(26_000);
  await expectEverywhere(cluster, "clientCutOff", []);
});

async function spread(): Promise<{ cluster: VirtualCluster; child: GroupId }> {
  const cluster = new VirtualCluster({ count: 7, shardReplicas: 3 });
  await cluster.create("kv");
  const child = await cluster.split("kv", "m");
  await cluster.settled();
  await cluster.move(1, [1, 2, 3]);
  await cluster.settled();
  await cluster.move(child, [5, 6, 7]);
  await cluster.settled();
  await cluster.result(
    new VirtualClients(cluster)
      .client("user")
      .keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }),
  );
  return { cluster, child };
}

test("shards on other servers are added up, and one that is lost is itself a problem", async () => {
  const { child, cluster } = await spread();
  await expectEverywhere(cluster, "rangesUnowned", [
    {
      summary: "keyspace kv: no owner for 4 of 4 ranges",
      remedy: "start a storage node that serves kv",
    },
  ]);
  expect(
    (await cluster.answer(cluster.at(4).directory.listEvents({ group: SHARD }, WAIT))).events,
  ).toMatchObject([{ cause: "keyspaceCreated" }]);

  for (const id of cluster.holders(child)) cluster.crash(id);
  await cluster.clock.advance(5_000);
  await expectEverywhere(cluster, "shardSilent", [{ subject: String(child) }]);
  await expectEverywhere(
    cluster,
    "serverDown",
    ["5", "6", "7"].map((subject) => ({ subject })),
  );
  await expectEverywhere(cluster, "rangesUnowned", [{ count: 2 }]);
  await expectEverywhere(cluster, "noQuorum", [{ subject: String(child) }]);
});

test("a server without a quorum answers, and calls no node up", async () => {
  const { cluster } = await splittable();
  const { follower, leader } = await followerAndLeader(cluster);
  for (const id of [follower, leader]) cluster.crash(id);
  await cluster.clock.advance(5_000);
  expect(await verdictAt(cluster, there(cluster.runningIds[0]))).toMatchObject({
    verdict: "noQuorum",
    nodes: [{ state: "unknown" }, { state: "unknown" }],
  });
});

test("recent events gather the changes of a moment, and name the owners of that time", async () => {
  const { client, cluster, grant, run } = await splittable();
  for (const key of ["a", "b"]) await run(grant(key, "n1"));
  await run(grant("a", "n2"));
  const answer = await run(client.directory.listEvents({ group: SHARD }));
  expect(METHODS.directory.listEvents.limitTo?.(answer, ["other"]).events).toEqual([]);
  expect(answer.events).toMatchObject([
    { cause: "grantedNow", count: 1, nodeIds: ["n2"] },
    { cause: "granted", count: 2, nodeIds: ["n1"], isPartial: false },
    { cause: "rangesDefined" },
    { cause: "keyspaceCreated", keyspace },
  ]);
  const absent = cluster
    .at(there(cluster.ids[0]))
    .directory.listEvents({ group: 9 as GroupId }, WAIT);
  expect(await run(absent)).toMatchObject({ error: { reason: "WRONG_GROUP" } });
});

test("a limited credential sees only its keyspaces and the nodes that serve them", async () => {
  const placed = await VirtualNodes.with([]);
  await placed.join("a", { keyspaces: ["kv"] });
  await placed.kill("a");
  await placed.pass(15_000);
  expect(await verdictAt(placed.cluster, 1, ["kv"])).toMatchObject({
    problems: [{ kind: "nodeDown" }, { kind: "rangesUnowned" }],
    nodes: [{ nodeId: "a" }],
  });
  const other = await verdictAt(placed.cluster, 1, ["other"]);
  expect(other).toMatchObject({ verdict: "healthy", problems: [], nodes: [] });
});

test("with long leases a node is silent after two missed renewals, and no sooner", async () => {
  const placed = await VirtualNodes.with(["a", "b"], { leaseMs: 60_000 });
  await placed.kill("a");
  await placed.pass(30_000);
  await expectEverywhere(placed.cluster, "nodeSilent", []);
  await placed.pass(20_000);
  await expectEverywhere(placed.cluster, "nodeSilent", [{ subject: "a", count: 6 }]);
});

test("with more silent nodes than the list holds, none is up and the answer fits", async () => {
  const cluster = new VirtualCluster();
  await cluster.create("kv");
  const { ownership } = cluster.at(1);
  const keyspaces = Array.from({ length: 64 }, (_, at) => String(at).padEnd(32, "k"));
  const node = { addresses: ["n:1"], zone: "", labels: {}, capacity: 0, keyspaces };
  const data = { dataUuid: "a".repeat(32), start: undefined, severalShards: true };
  const join = async (nodeId: string) => {
    const requestId = freshId({ seenRevision: cluster.root.revision });
    const answer = await ownership.register({ ...node, ...data, nodeId, requestId }, WAIT);
    if (!answer.ok) throw new Error(answer.error.message);
    const owner = { nodeId, incarnation: answer.value.incarnation };
    await ownership.openSession({ owner, group: SHARD }, WAIT);
  };
  for (let from = 0; from < 1_100; from += 100)
    await cluster.result(
      Promise.all(Array.from({ length: 100 }, (_, at) => join(`n${from + at}`))),
    );
  await cluster.clock.advance(7_500);
  const answer = await verdictAt(cluster, 1);
  expect(answer.problems).toHaveLength(1_000);
  expect.soft(new Set(answer.nodes.map(({ state }) => state))).toEqual(new Set(["silent"]));
  expect(METHODS.directory.getVerdict.encodeAnswer(answer).length).toBeLessThan(ANSWER_BYTES_MAX);
});

test("a restarted node does not inherit a report", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const report = { group: SHARD, nodeId: "a", address: "a:1", why: "refused" };
  await placed.run(placed.client.directory.reportUnreachable(report));
  await expectEverywhere(placed.cluster, "nodeUnreachable", [{ subject: "a" }]);
  await placed.kill("a");
  await placed.join("a");
  await placed.until({ a: 12 });
  await expectEverywhere(placed.cluster, "nodeUnreachable", []);
});

test("a restored cluster lists what it waits for", async () => {
  const { cluster } = await VirtualNodes.with(["a"]);
  await restore(cluster, await backupOf(cluster));
  await cluster.clock.advance(5_000);
  await expectEverywhere(cluster, "restoreWaits", [{ subject: "leases" }]);
  await expectEverywhere(cluster, "nodeDown", []);
});

test("can-stop does not approve if the quorum is lost while it checks a sick node", async () => {
  const placed = await VirtualNodes.with(["a"]);
  await placed.join("b", { isHealthy: () => false });
  await placed.pass(30_000);
  const { cluster } = placed;
  const { leader } = await followerAndLeader(cluster);
  const verdict = await verdictAt(cluster, leader);
  expect(verdict.problems).toMatchObject([{ kind: "nodeUnready" }]);
  const { moves } = cluster.at(leader);
  // The first read knows nothing of sickness, and finds no obstacle.
  vi.spyOn(STOP_OBSTACLES, "serve").mockImplementationOnce(async () => {
    for (const id of cluster.runningIds) if (id !== leader) cluster.crash(id);
    return { ok: true, value: [] };
  });
  const answer = await placed.run(moves.canStop({ nodeIds: ["a"] }, WAIT));
  expect(answer).toMatchObject({ ok: false, error: { reason: "TRANSIENT" } });
});
