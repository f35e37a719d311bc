/** Operators change who takes part, on whole servers in virtual time (Raft §6, laws 27, 30). */

import { expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../../../src/common/base/brands.ts";
import type { Result } from "../../../../../src/common/base/result.ts";
import type * as api from "../../../../../src/common/wire/api.ts";
import {
  addKeyspace,
  clusterWith,
  electedCluster,
  join,
  LINEARIZABLE,
  others,
} from "../../../../kit/virtual/calls.ts";
import { ROOT, SHARD, type VirtualCluster, WAIT } from "../../../../kit/virtual/cluster.ts";

const FOUR = 4 as ServerId;

interface Wish {
  readonly add?: readonly ServerId[];
  readonly promote?: readonly ServerId[];
  readonly remove?: readonly ServerId[];
  readonly asOf: number;
  readonly dryRun?: boolean;
}

function change(
  cluster: VirtualCluster,
  at: ServerId,
  { add = [], promote = [], remove = [], asOf, dryRun = false }: Wish,
  group: GroupId = SHARD,
): Promise<Result<api.ChangeMembersAnswer, api.Refusal>> {
  const lists = { addServerIds: add, promoteServerIds: promote, removeServerIds: remove };
  const request = { group, ...lists, asOf, dryRun };
  return cluster.at(at).cluster.changeMembers(request, WAIT);
}

function put(cluster: VirtualCluster, serverId: ServerId, storeUuid = `store-${serverId}`) {
  const addresses = { grpcAddress: "d:1", peerAddress: "d:2", httpAddress: "d:3" };
  const at = cluster.runningIds[0] as ServerId;
  return cluster.at(at).cluster.putServer({ serverId, ...addresses, storeUuid }, WAIT);
}

async function refusal<T>(
  cluster: VirtualCluster,
  call: Promise<Result<T, api.Refusal>>,
): Promise<api.Refusal> {
  const result = await cluster.result(call);
  if (result.ok) throw new Error("it was not refused");
  return result.error;
}

/** Server 4 is known, runs, and learns the shard. */
async function withLearner(): Promise<{ cluster: VirtualCluster; leader: ServerId }> {
  const cluster = await clusterWith();
  cluster.join(FOUR);
  await cluster.answer(put(cluster, FOUR));
  const leader = await cluster.leader(SHARD);
  await cluster.answer(change(cluster, leader, { add: [FOUR], asOf: 0 }));
  return { cluster, leader };
}

test("a server learns, then votes, and answers as the others do (Ongaro §4.2.1)", async () => {
  const { cluster, leader } = await withLearner();
  const members = { voterServerIds: [1, 2, 3], learnerServerIds: [FOUR], changeCount: 1 };
  const status = await cluster.answer(cluster.at(leader).cluster.getStatus({}, WAIT));
  const shard = status.groups.find(({ group }) => group === SHARD);
  expect(shard).toMatchObject({ membership: members, removed: false });
  await cluster.until(
    () => cluster.core(FOUR).groups.shards.get(SHARD)?.state.keyspaces.size === 1,
  );
  // The leader learns what the learner has applied from the reply to its next heartbeat.
  await cluster.clock.advance(100);
  const answer = await cluster.answer(change(cluster, leader, { promote: [FOUR], asOf: 1 }));
  expect(answer.membership).toMatchObject({
    voterServerIds: [1, 2, 3, FOUR],
    outgoingServerIds: [],
    learnerServerIds: [],
    changeCount: 3,
  });
});

test("only a server of the cluster learns, and only with its own store (law 30)", async () => {
  const cluster = await clusterWith();
  const leader = await cluster.leader(SHARD);
  const unknown = await refusal(cluster, change(cluster, leader, { add: [FOUR], asOf: 0 }));
  expect(unknown).toMatchObject({ reason: "NOT_FOUND", field: "add_server_ids" });
  await cluster.answer(put(cluster, FOUR));
  const other = await refusal(cluster, put(cluster, FOUR, "another"));
  expect(other).toMatchObject({ reason: "ALREADY_EXISTS", field: "server_id" });
  const lost = await refusal(cluster, put(cluster, 2 as ServerId, "new"));
  expect(lost).toMatchObject({ reason: "ALREADY_EXISTS" });
});

test("a server that does not lead sends the operator to the one that does", async () => {
  const { cluster, follower, leader } = await electedCluster();
  const refused = await refusal(cluster, change(cluster, follower, { remove: [leader], asOf: 0 }));
  expect(refused).toMatchObject({
    reason: "TRANSIENT",
    metadata: { cause: "notLeader", leader_server_id: String(leader) },
  });
});

test("what cannot be, or would stop the group, changes nothing and says why", async () => {
  const { cluster, leader, follower } = await electedCluster();
  const [last] = others(cluster, leader, follower) as [ServerId];
  const cause = async (wish: Wish): Promise<string | undefined> =>
    (await refusal(cluster, change(cluster, leader, wish))).metadata["cause"];
  expect(await cause({ remove: [follower], asOf: 7 })).toBe("changedSince");
  expect(await cause({ promote: [follower], asOf: 0 })).toBe("invalid");
  expect(await cause({ asOf: 0 })).toBe("invalid");
  cluster.crash(last);
  await cluster.clock.advance(1_000);
  const wish = { remove: [follower], asOf: 0 };
  await refusal(cluster, change(cluster, leader, { ...wish, dryRun: true }));
  expect(cluster.warnings).toEqual([]);
  const risky = await refusal(cluster, change(cluster, leader, wish));
  expect(cluster.warnings).toEqual([{ server: leader, event: "membersChangeRefused" }]);
  expect(risky).toMatchObject({ reason: "MEMBERS_STAY", metadata: { cause: "wouldLoseQuorum" } });
  expect(risky.message).toContain(`would need 2 of 2, and these are unreachable: ${last}`);
  const shard = cluster.core(leader).groups.shards.get(SHARD);
  expect(shard?.access.replica.core.configuration.configuration.changeCount).toBe(0);
});

test("a learner that lacks too much is not promoted", async () => {
  const cluster = await clusterWith();
  await cluster.answer(put(cluster, FOUR));
  const leader = await cluster.leader(SHARD);
  await cluster.answer(change(cluster, leader, { add: [FOUR], asOf: 0 }));
  const refused = await refusal(cluster, change(cluster, leader, { promote: [FOUR], asOf: 1 }));
  expect(refused).toMatchObject({ reason: "MEMBERS_STAY", metadata: { cause: "lagging" } });
});

test("a trial says what would come of a change, and changes nothing", async () => {
  const cluster = await clusterWith();
  const leader = await cluster.leader(SHARD);
  const [gone] = others(cluster, leader) as [ServerId];
  const wish = { remove: [gone], asOf: 0, dryRun: true };
  const answer = await cluster.answer(change(cluster, leader, wish));
  expect(answer.membership.voterServerIds).toEqual(others(cluster, gone));
  const shard = cluster.core(leader).groups.shards.get(SHARD);
  expect(shard?.access.replica.core.configuration.configuration.changeCount).toBe(0);
});

/** Some server that leads no group. */
async function idleServer(cluster: VirtualCluster): Promise<ServerId> {
  const [idle] = others(cluster, await cluster.leader(ROOT), await cluster.leader(SHARD));
  if (idle === undefined) throw new Error("somebody leads nothing");
  return idle;
}

/** Takes it out of every group. */
async function takeOut(cluster: VirtualCluster, server: ServerId): Promise<void> {
  for (const group of [ROOT, SHARD]) {
    const leader = await cluster.leader(group);
    await cluster.answer(change(cluster, leader, { remove: [server], asOf: 0 }, group));
  }
}

test("a server leaves the cluster only once it is in no group, and then for good", async () => {
  const cluster = await clusterWith();
  const gone = await idleServer(cluster);
  const { removeServer } = cluster.at(await cluster.leader(ROOT)).cluster;
  const remove = () => removeServer({ serverId: gone }, WAIT);
  const inGroup = await refusal(cluster, remove());
  expect(inGroup).toMatchObject({ reason: "MEMBERS_STAY", metadata: { cause: "inGroup" } });
  await takeOut(cluster, gone);
  await cluster.answer(remove());
  await cluster.answer(remove());
  cluster.crash(gone);
  const again = await refusal(cluster, put(cluster, gone, ""));
  expect(again).toMatchObject({ reason: "INVALID", field: "server_id" });
});

test("a server that left one group has others answer for it (law 27)", async () => {
  const cluster = await clusterWith();
  const leader = await cluster.leader(SHARD);
  const [gone] = others(cluster, leader, await cluster.leader(ROOT)) as [ServerId];
  await cluster.answer(change(cluster, leader, { remove: [gone], asOf: 0 }));
  await cluster.until(() => {
    const shard = cluster.core(gone).groups.shards.get(SHARD);
    return shard?.access.replica.core.isPast === true;
  });
  const { directory } = cluster.at(gone);
  const lookup = { keyspace: "demo", key: new Uint8Array(0), read: LINEARIZABLE };
  const found = await cluster.answer(directory.lookup(lookup, WAIT));
  expect(found).toMatchObject({ header: { serverId: gone, group: SHARD }, route: {} });
  // Refusals are the other's, too; and while nobody has a replica, there is no answer.
  const none = directory.getRange({ rangeId: "1.999.0", read: LINEARIZABLE }, WAIT);
  expect(await refusal(cluster, none)).toMatchObject({ reason: "NOT_FOUND", field: "range_id" });
  const [first, second] = others(cluster, gone) as [ServerId, ServerId];
  cluster.crash(first);
  cluster.crash(second);
  const alone = await refusal(cluster, directory.lookup(lookup, WAIT));
  expect(alone).toMatchObject({ reason: "TRANSIENT", metadata: { cause: "noReplica" } });
  cluster.restart(first);
  cluster.restart(second);
  const owner = await join(cluster, gone, "n1");
  expect(owner.nodeId).toBe("n1");
});

test("a removed server says what it is, and the others go on (law 30)", async () => {
  const cluster = await clusterWith();
  const gone = await idleServer(cluster);
  await takeOut(cluster, gone);
  const isTold = (): boolean => cluster.core(gone).clusterFacts.abstention()?.reason === "removed";
  await cluster.until(isTold);
  await addKeyspace(cluster, "later");
});

/** Term and leader of each group, by the word of each of these. */
function leaderships(cluster: VirtualCluster, ids: readonly ServerId[]): unknown {
  return ids.map((id) => {
    const { root, shards } = cluster.core(id).groups;
    const accesses = [root, ...[...shards.values()].map(({ access }) => access)];
    return accesses.map(({ leaderServerId, replica }) => [leaderServerId, replica.core.term]);
  });
}

test("a removed server that no answer reaches stands for 30 s, and moves neither term nor leader", async () => {
  const cluster = await clusterWith();
  // One leadership each: nobody moves one meanwhile.
  while ((await cluster.leader(ROOT)) === (await cluster.leader(SHARD))) {
    await cluster.clock.advance(100);
  }
  const gone = await idleServer(cluster);
  const staying = others(cluster, gone);
  cluster.deafen(gone);
  await takeOut(cluster, gone);
  const before = leaderships(cluster, staying);
  const { core } = cluster.core(gone).groups.root.replica;
  await cluster.until(() => core.role !== "follower");
  for (const endMs = cluster.clock.nowMs() + 30_000; cluster.clock.nowMs() < endMs;) {
    await cluster.clock.advance(50);
    expect(leaderships(cluster, staying)).toEqual(before);
    expect(core.role).not.toBe("follower");
  }
  expect(cluster.core(gone).clusterFacts.abstention()).toBeUndefined();
  cluster.undeafen(gone);
  await cluster.until(() => cluster.core(gone).clusterFacts.abstention()?.reason === "removed");
  expect(leaderships(cluster, staying)).toEqual(before);
});

test("a server that is removed before it knew of a group's members says so all the same", async () => {
  const cluster = await clusterWith();
  cluster.join(FOUR);
  cluster.stall(FOUR, SHARD);
  await cluster.answer(put(cluster, FOUR));
  const inBoth = async (wish: Wish): Promise<void> => {
    for (const group of [ROOT, SHARD]) {
      await cluster.answer(change(cluster, await cluster.leader(group), wish, group));
    }
  };
  await inBoth({ add: [FOUR], asOf: 0 });
  const { core } = cluster.core(FOUR).groups.root.replica;
  await cluster.until(() => core.configuration.configuration.learners.includes(FOUR as never));
  expect(cluster.core(FOUR).clusterFacts.abstention()).toBeUndefined();
  await inBoth({ remove: [FOUR], asOf: 1 });
  await cluster.until(() => cluster.core(FOUR).clusterFacts.abstention()?.reason === "removed");
});
