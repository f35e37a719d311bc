// A node whose only way to the servers is one address of a TCP load balancer (law 43).
import { expect, onTestFinished, test, vi } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { localRefusal } from "../../../../src/library/client/errors.ts";
import { Servers } from "../../../../src/library/client/servers.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import { cadastreOf, clientOf, VirtualClients } from "../../../kit/virtual/clients.ts";
import { SHARD, VirtualCluster } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";

const BALANCER = "balancer:1";

/** The balancer gives each new connection the next of `servers`, or else the last one again. */
async function balanced(seed: number, order: (leader: ServerId, others: ServerId[]) => ServerId[]) {
  const cluster = new VirtualCluster({ seed });
  const leader = await cluster.leader(SHARD);
  const servers = order(
    leader,
    cluster.ids.filter((id) => id !== leader),
  );
  const clients = new VirtualClients(cluster);
  const seen = { dials: 0, open: 0, lost: 0 };
  const client = clientOf(cluster.clock, [BALANCER], (address) => {
    if (address !== BALANCER) return clients.channel("server-9:1");
    const server = servers[Math.min(seen.dials++, servers.length - 1)];
    seen.open++;
    return { ...clients.channel(`server-${server}:1`), close: () => void seen.open-- };
  });
  onTestFinished(() => client.close());
  const cadastre = cadastreOf(client, cluster.clock);
  await cluster.result(cadastre.ensureKeyspace("k", { partitions: 1, data: "none" }));
  const options = { id: "n", address: "n:1", keyspaces: ["k"], dataDir: "n" };
  const node = await cluster.result(cadastre.join(options));
  node.on("lost", () => void seen.lost++);
  await cluster.clock.advance(10_000 + 700 * seed);
  expect(node.ranges()).toHaveLength(1);
  expect(seen.dials).toBe(1);
  return { cluster, node, seen, first: there(servers[0]) };
}

const SEEDS = [1, 2, 3];
const ORDERS: Record<string, Parameters<typeof balanced>[1]> = {
  "a follower": (_, others) => others,
  "the leader": (leader, others) => [leader, ...others],
  "a follower that is dialled twice more": (leader, [one]) => [one, one, one, leader].map(there),
};

test.each(Object.keys(ORDERS).flatMap((name) => SEEDS.map((seed) => [name, seed] as const)))(
  "a node keeps its lease when its server, %s, is cut off (seed %i)",
  async (name, seed) => {
    const { cluster, node, seen, first } = await balanced(seed, there(ORDERS[name]));
    cluster.cutOff(first);
    await cluster.clock.advance(15_000);
    expect(node.ranges()).toHaveLength(1);
    expect(seen).toMatchObject({ lost: 0, open: 1 });
  },
);

test("without a quorum the dials become rare, and afterwards they are quick again", async () => {
  const { cluster, node, seen, first } = await balanced(1, (leader, others) => [leader, ...others]);
  for (const id of cluster.ids) cluster.cutOff(id);
  await cluster.clock.advance(60_000);
  expect(seen.dials).toBeLessThan(18);
  for (const id of cluster.ids) cluster.rejoin(id);
  await cluster.clock.advance(30_000);
  expect(node.ranges()).toHaveLength(1);
  const { dials, lost } = seen;
  cluster.cutOff(first);
  await cluster.clock.advance(15_000);
  expect(seen).toMatchObject({ dials: dials + 1, lost, open: 1 });
});

test("a failed poll starts no search, whose timer would keep an idle process alive", async () => {
  const clock = new VirtualClock();
  const [options, prng] = [{ endpoints: [BALANCER], clock, timers: clock }, Prng.fromSeed(1)];
  const channels = (address: string) => ({ address, services: {} as never, close: () => {} });
  const servers = new Servers({ ...options, channels, prng, onLost: () => {} });
  servers.members.stated = new Map([1, 2].map((id) => [id as ServerId, `server-${id}:1`]));
  const seekLeader = vi.spyOn(servers.channel(BALANCER), "seekLeader");
  servers.noteFailure(BALANCER, localRefusal("TRANSIENT", "no answer"), true);
  expect(seekLeader).not.toHaveBeenCalled();
  servers.noteFailure(BALANCER, localRefusal("TRANSIENT", "no answer"));
  expect(seekLeader).toHaveBeenCalledOnce();
  // This channel throws, and that must not become an unhandled rejection.
  await clock.advance(1_000);
});
