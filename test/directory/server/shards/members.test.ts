/** Servers that come and go while shards split and move, by the steps of the CLI. */

import { expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import {
  addServer,
  promoteServer,
  removeServer,
  replaceServer,
} from "../../../../src/cli/verbs/cluster/change-cluster.ts";
import { OperatedCluster } from "../../../../src/cli/verbs/cluster/operated-cluster.ts";
import type { Connection } from "../../../../src/cli/verb-world.ts";
import { serversOf } from "../../../../src/directory/replica/host.ts";
import { ROOT, SHARD, VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { pass } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";

const ALL = { dryRun: false, onlyGroup: undefined, onStep: (): void => {} };
const addressOf = (id: number): string => `server-${id}:1`;

function operator(cluster: VirtualCluster): OperatedCluster {
  const { clock, runningIds } = cluster;
  const channels = (address: string) => ({
    address,
    services: cluster.at(there(runningIds.find((id) => addressOf(id) === address))),
    close: () => {},
  });
  const connection = { endpoints: runningIds.map(addressOf), channels };
  return new OperatedCluster(connection as unknown as Connection, {
    timeoutMs: 20_000,
    nowMs: () => clock.nowMs(),
    sleep: (ms) => pass(clock, ms),
  });
}

/** Starts a server and makes it a learner of the root alone. */
async function introduce(cluster: VirtualCluster, id: number): Promise<ServerId> {
  const serverId = id as ServerId;
  cluster.join(serverId);
  const addresses = {
    grpcAddress: addressOf(id),
    peerAddress: `server-${id}:2`,
    httpAddress: `server-${id}:3`,
  };
  await cluster.answer(
    cluster.at().cluster.putServer({ serverId, ...addresses, storeUuid: `store-${id}` }, WAIT),
  );
  await cluster.result(operator(cluster).change(ROOT, { add: [serverId] }, false));
  await cluster.clock.advance(500);
  return serverId;
}

async function voters(cluster: VirtualCluster, group: GroupId): Promise<ServerId[]> {
  const { shards } = cluster.core(await cluster.leader(group)).groups;
  return serversOf(there(shards.get(group)).access.replica.core.configuration.configuration.voters);
}

test("learners from before a split are promoted in the new shard too, in any order", async () => {
  const cluster = new VirtualCluster();
  await cluster.create("users");
  for (const id of [4, 5]) {
    await introduce(cluster, id);
    await cluster.result(addServer(operator(cluster), addressOf(id), { ...ALL, asVoter: false }));
  }
  const child = await cluster.split("users", "m");
  const trial = await cluster.result(
    promoteServer(operator(cluster), 5 as ServerId, { ...ALL, dryRun: true }),
  );
  expect(trial.groups.at(-1)?.membership.voterServerIds).toEqual([1, 2, 3, 5]);
  for (const id of [5, 4])
    await cluster.result(promoteServer(operator(cluster), id as ServerId, ALL));
  expect(await voters(cluster, child)).toEqual([1, 2, 3, 4, 5]);
  const again = {
    group: child,
    addServerIds: [4 as ServerId],
    promoteServerIds: [],
    removeServerIds: [],
    asOf: 6,
    dryRun: false,
  };
  const leader = cluster.at(await cluster.leader(child));
  await expect(cluster.answer(leader.cluster.changeMembers(again, WAIT))).rejects.toThrow(
    "is not new",
  );
});

test.each([0, 20])(
  "a split that begins %i ms into a replacement gets the new server",
  async (ms) => {
    const cluster = new VirtualCluster();
    await cluster.create("users");
    await introduce(cluster, 4);
    const split = pass(cluster.clock, ms).then(() =>
      cluster
        .at(1)
        .keyspaces.splitShard({ keyspace: "users", key: Buffer.from("m"), enable: true }, WAIT),
    );
    await cluster.result(replaceServer(operator(cluster), 3 as ServerId, addressOf(4), ALL));
    const { group } = await cluster.answer(split);
    await cluster.until(() => cluster.root.split === undefined);
    expect(await voters(cluster, group)).toEqual([1, 2, 4]);
  },
);

test("a move goes on when the shard's leader is removed before the new servers vote", async () => {
  const cluster = new VirtualCluster({ count: 7 });
  await cluster.settled();
  const to = [4, 5, 6] as ServerId[];
  for (const id of to) cluster.stall(id, SHARD);
  await cluster.move(1, to);
  await cluster.clock.advance(1_000);
  const leaver = await cluster.leader(SHARD);
  await cluster.result(operator(cluster).change(ROOT, { remove: [leaver] }, false));
  for (const id of to) cluster.unstall(id, SHARD);
  await cluster.result(removeServer(operator(cluster), leaver, ALL));
  expect(await voters(cluster, SHARD)).toEqual(to);
});

test("a shard's last holder leaves the root only when the shard has another", async () => {
  const cluster = new VirtualCluster({ count: 7 });
  await cluster.settled();
  await cluster.create("users");
  for (const id of cluster.holders(SHARD)) {
    await cluster.result(operator(cluster).change(ROOT, { remove: [id] }, false));
  }
  await cluster.settled();
  expect(await voters(cluster, SHARD)).toEqual([4, 5, 6]);
});
