/** What an owner must hold, and what becomes of ranges whose owner does not (law 17). */

import { expect, test } from "vitest";
import type { Owner, RangeRecord } from "../../../../src/common/wire/api.ts";
import {
  addKeyspace,
  clusterWith,
  followerAndLeader,
  grantOf,
  join,
  list,
} from "../../../kit/virtual/calls.ts";
import { SHARD, type VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { grantItem } from "../../../kit/values.ts";

/** A range of the keyspace, accepted by n1 and released; then granted to n2. */
async function moved(cluster: VirtualCluster, keyspace: string): Promise<{ readonly n2: Owner }> {
  const { follower, leader } = await followerAndLeader(cluster);
  const { ownership } = cluster.at(leader);
  const [n1, n2] = [await join(cluster, leader, "n1"), await join(cluster, follower, "n2")];
  const own = { owner: n1, group: SHARD };
  await cluster.answer(ownership.grant(grantOf([await itemOf(cluster, keyspace, n1)]), WAIT));
  const { epoch, rangeId } = (await only(cluster, keyspace)).descriptor;
  await cluster.answer(
    ownership.accept({ ...own, ranges: [{ rangeId, epoch, descriptorRevision: undefined }] }, WAIT),
  );
  const ranges = [{ rangeId, epoch, handOverRevision: undefined, descriptorRevision: undefined }];
  await cluster.answer(ownership.release({ ...own, ranges, untrusted: false }, WAIT));
  await cluster.answer(ownership.grant(grantOf([await itemOf(cluster, keyspace, n2)]), WAIT));
  return { n2 };
}

async function only(cluster: VirtualCluster, keyspace: string): Promise<RangeRecord> {
  const { leader } = await followerAndLeader(cluster);
  const [range] = (await list(cluster, leader, { keyspace })).ranges;
  if (range === undefined) throw new Error("a keyspace has a range");
  return range;
}

async function itemOf(
  cluster: VirtualCluster,
  keyspace: string,
  owner: Owner,
): Promise<ReturnType<typeof grantItem>> {
  return grantItem((await only(cluster, keyspace)).descriptor, owner);
}

test("a grant states the last accepted epoch where data are local, and nothing elsewhere", async () => {
  const cluster = await clusterWith();
  await addKeyspace(cluster, "disks", [], { dataKind: "local" });
  await moved(cluster, "disks");
  const { acceptedEpoch, descriptor, mustHoldEpoch } = await only(cluster, "disks");
  expect(mustHoldEpoch).toBe(acceptedEpoch);
  expect(mustHoldEpoch).toBeGreaterThan(0);
  expect(mustHoldEpoch).toBeLessThan(descriptor.epoch);
  const other = await clusterWith();
  await moved(other, "demo");
  expect(await only(other, "demo")).toMatchObject({ mustHoldEpoch: 0 });
});

test("an untrusted range is unowned and named, until an operator has its node begin anew", async () => {
  const cluster = await clusterWith();
  await addKeyspace(cluster, "disks", [], { dataKind: "local" });
  const { n2 } = await moved(cluster, "disks");
  const { follower } = await followerAndLeader(cluster);
  const { directory, ownership } = cluster.at(follower);
  const { epoch, rangeId } = (await only(cluster, "disks")).descriptor;
  const ranges = [{ rangeId, epoch, handOverRevision: undefined, descriptorRevision: undefined }];
  const report = { owner: n2, group: SHARD, ranges, untrusted: true };
  await cluster.answer(ownership.release(report, WAIT));
  const untrusted = { descriptor: { owner: undefined, epoch }, untrustedNodeId: "n2" };
  expect(await only(cluster, "disks")).toMatchObject(untrusted);
  const listed = await cluster.answer(directory.listNodes({ pageSize: 0, pageToken: "" }, WAIT));
  expect(listed.nodes.map(({ rangesUntrusted }) => rangesUntrusted)).toEqual([0, 1]);

  const item = await itemOf(cluster, "disks", n2);
  expect(await cluster.result(ownership.grant(grantOf([item]), WAIT))).toMatchObject({
    ok: false,
    error: { reason: "UNTRUSTED" },
  });
  const reOnboard = { ...grantOf([item]), reOnboard: true };
  await cluster.answer(ownership.grant(reOnboard, WAIT));
  expect(await only(cluster, "disks")).toMatchObject({
    descriptor: { owner: n2 },
    mustHoldEpoch: 0,
    untrustedNodeId: undefined,
  });
});
