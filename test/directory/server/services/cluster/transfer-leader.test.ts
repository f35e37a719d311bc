/** An operator's transfer of leadership, on whole servers in virtual time (Ongaro §3.10). */

import { expect, test } from "vitest";
import type { GroupId, ReplicaId, ServerId } from "../../../../../src/common/base/brands.ts";
import type { Result } from "../../../../../src/common/base/result.ts";
import { configurationOf } from "../../../../../src/directory/raft/configuration.ts";
import type { ClusterGroups } from "../../../../../src/directory/server/groups/cluster-groups.ts";
import { transferLeader } from "../../../../../src/directory/server/features/cluster/transfer-leader.ts";
import type { Refusal, TransferLeaderAnswer } from "../../../../../src/common/wire/api.ts";
import { clusterWith, electedCluster, join, others } from "../../../../kit/virtual/calls.ts";
import { ROOT, SHARD, type VirtualCluster, WAIT } from "../../../../kit/virtual/cluster.ts";

function transfer(
  cluster: VirtualCluster,
  at: ServerId,
  to: number | undefined,
  group: GroupId = SHARD,
): Promise<Result<TransferLeaderAnswer, Refusal>> {
  const request = { group, toServerId: to as ServerId | undefined };
  return cluster.at(at).cluster.transferLeader(request, WAIT);
}

async function refused(
  cluster: VirtualCluster,
  call: Promise<Result<TransferLeaderAnswer, Refusal>>,
): Promise<Refusal> {
  const result = await cluster.result(call);
  if (result.ok) throw new Error(`it moved to ${result.value.leaderServerId}`);
  return result.error;
}

test("the leader hands over to the server that is named, and answers when that one is ready", async () => {
  const cluster = await clusterWith();
  for (const group of [SHARD, ROOT]) {
    const leader = await cluster.leader(group);
    const [target] = others(cluster, leader);
    const startMs = cluster.clock.nowMs();
    const answer = await cluster.answer(transfer(cluster, leader, target, group));
    expect(answer).toMatchObject({
      leaderServerId: target,
      header: { group, serverId: leader, leaderServerId: target },
    });
    expect(answer.elapsedMs).toBeLessThanOrEqual(cluster.clock.nowMs() - startMs);
    expect(answer.elapsedMs).toBeLessThan(100);
    expect(await cluster.leader(group)).toBe(target);
  }
});

test("without a name it is a server that has the whole log", async () => {
  const { cluster, leader, follower } = await electedCluster();
  const [behind] = others(cluster, leader, follower) as [ServerId];
  cluster.stall(behind, SHARD);
  await join(cluster, leader, "n1");
  const answer = await cluster.answer(transfer(cluster, leader, undefined));
  expect(answer.leaderServerId).toBe(follower);
});

test("a server that does not lead sends the caller to the one that does", async () => {
  const { cluster, leader, follower } = await electedCluster();
  const toItself = await refused(cluster, transfer(cluster, follower, follower));
  expect(toItself).toMatchObject({ reason: "TRANSIENT", metadata: { cause: "notLeader" } });
  const found = await refused(cluster, transfer(cluster, follower, undefined));
  expect(found).toMatchObject({
    reason: "TRANSIENT",
    message: `server ${follower} does not lead group 1: ask its leader, server ${leader}`,
    metadata: { cause: "notLeader", leader_server_id: String(leader) },
  });
  cluster.cutOff(follower);
  await cluster.clock.advance(3_000);
  const lost = await refused(cluster, transfer(cluster, follower, undefined));
  expect(lost.message).toBe(
    `server ${follower} does not lead group 1: it knows of no leader, try again or try another ` +
      `server`,
  );
});

test("nothing moves to who leads already, to nobody, or in a group that is not there", async () => {
  const cluster = await clusterWith();
  const leader = await cluster.leader(SHARD);
  const itself = await refused(cluster, transfer(cluster, leader, leader));
  expect(itself).toMatchObject({ reason: "LEADER_STAYS", metadata: { cause: "leadsAlready" } });
  const nobody = await refused(cluster, transfer(cluster, leader, 9));
  const [one] = others(cluster, leader);
  expect(nobody).toMatchObject({
    reason: "NOT_FOUND",
    field: "to_server_id",
    message: "server 9 is not a voter of group 1; the voters are: 1, 2, 3",
  });
  const nowhere = await refused(cluster, transfer(cluster, leader, one, 7 as GroupId));
  expect(nowhere).toMatchObject({
    reason: "WRONG_GROUP",
    field: "group",
    message: "there is no group 7 here; there are: 0, 1",
  });
  expect(await cluster.leader(SHARD)).toBe(leader);
});

test("a target that is silent is not heard; one that dies now costs an election timeout", async () => {
  const { cluster, leader, follower } = await electedCluster();
  cluster.crash(follower);
  const dying = await refused(cluster, transfer(cluster, leader, follower));
  expect(dying).toMatchObject({ reason: "LEADER_STAYS", metadata: { cause: "timedOut" } });
  expect(dying.message).toContain(`server ${follower} did not take over`);
  await cluster.clock.advance(2_000);
  const silent = await refused(cluster, transfer(cluster, leader, follower));
  expect(silent).toMatchObject({
    reason: "LEADER_STAYS",
    metadata: { cause: "notHeard", to_server_id: String(follower) },
  });
  expect(await cluster.leader(SHARD)).toBe(leader);
});

test("beside a transfer that runs, another target is refused and names the first", async () => {
  const { cluster, leader, follower } = await electedCluster();
  const [third] = others(cluster, leader, follower);
  cluster.crash(follower);
  const first = transfer(cluster, leader, follower);
  await cluster.clock.advance(60);
  const second = await refused(cluster, transfer(cluster, leader, third));
  expect(second).toMatchObject({ reason: "LEADER_STAYS", metadata: { cause: "otherTransfer" } });
  expect(second.message).toContain(`to server ${follower}; wait for that to finish`);
  await refused(cluster, first);
});

test("a call whose time is over says that it may still move", async () => {
  const { cluster, leader, follower } = await electedCluster();
  cluster.crash(follower);
  const request = { group: SHARD, toServerId: follower };
  const call = cluster.at(leader).cluster.transferLeader(request, { timeoutMs: 100 });
  const late = await refused(cluster, call);
  expect(late).toMatchObject({ reason: "UNCERTAIN", metadata: { group: "1" } });
});

test("a learner cannot lead, and the refusal says so", async () => {
  const configuration = { ...configurationOf([1, 2] as ReplicaId[]), learners: [3] };
  const core = { status: () => ({ configuration, progress: [{ peer: 2 }, { peer: 3 }] }) };
  const root = { group: ROOT, isLeader: true, leaderServerId: 1, replica: { core } };
  const groups = { self: 1, root, shards: new Map() } as unknown as ClusterGroups;
  const request = { group: ROOT, toServerId: 3 as ServerId };
  const result = await transferLeader(groups, request, WAIT);
  expect(result).toMatchObject({
    ok: false,
    error: { reason: "LEADER_STAYS", metadata: { cause: "onlyLearns", to_server_id: "3" } },
  });
});

test("transfers do not count as elections, and the election after a crash does", async () => {
  const cluster = await clusterWith();
  const won = (ids: readonly ServerId[]) =>
    ids.reduce(
      (sum, id) => sum + (cluster.core(id).leaderChanges.get(SHARD)?.electionsWon ?? 0),
      0,
    );
  expect(won(cluster.runningIds)).toBe(1);
  for (let round = 0; round < 6; round++) {
    const from = await cluster.leader(SHARD);
    await cluster.answer(transfer(cluster, from, (from % 3) + 1));
  }
  expect(won(cluster.runningIds)).toBe(1);
  cluster.crash(await cluster.leader(SHARD));
  const before = won(cluster.runningIds);
  await cluster.leader(SHARD);
  expect(won(cluster.runningIds)).toBe(before + 1);
});
