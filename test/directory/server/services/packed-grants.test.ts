/**
 * Concurrent calls share log entries, and no caller can tell except by the shared revision.
 */

import { expect, test } from "vitest";
import { electedCluster, grantOf, join, others, ranges } from "../../../kit/virtual/calls.ts";
import { SHARD, type VirtualClusterOptions, WAIT } from "../../../kit/virtual/cluster.ts";
import type { GrantRequest } from "../../../../src/common/wire/api.ts";
import { grantItem } from "../../../kit/values.ts";

async function setUp(count: number, options: VirtualClusterOptions = {}) {
  const keys = Array.from({ length: count - 1 }, (_, at) => String(10_000 + at));
  const { cluster, leader, follower } = await electedCluster(keys, options);
  const owner = await join(cluster, leader, "n1");
  const descriptors = (await ranges(cluster, leader)).map(({ descriptor }) => descriptor);
  const requests = descriptors.map((one) => grantOf([grantItem(one, owner)]));
  const grantAll = async (all: readonly GrantRequest[], at = leader) => {
    const calls = all.map((one) => cluster.at(at).ownership.grant(one, WAIT));
    const answers = [];
    for (const call of calls) answers.push(await cluster.answer(call));
    return { answers, entryCount: new Set(answers.map(({ header }) => header.revision)).size };
  };
  return { cluster, leader, follower, descriptors, requests, grantAll };
}

test.each(["leader", "follower"] as const)("grants through a %s share entries", async (role) => {
  const world = await setUp(600);
  const { answers, entryCount } = await world.grantAll(world.requests, world[role]);
  expect(answers.map(({ outcomes }) => outcomes[0]?.rangeId)).toEqual(
    world.descriptors.map(({ rangeId }) => rangeId),
  );
  expect(entryCount).toBeGreaterThanOrEqual(3);
  expect(entryCount).toBeLessThan(30);
});

test("a hedged copy goes into a later entry, and gets the first answer", async () => {
  const { grantAll, requests } = await setUp(3);
  const { answers, entryCount } = await grantAll([...requests, ...requests]);
  expect(answers.map(({ replayed }) => replayed)).toEqual([false, false, false, true, true, true]);
  expect(entryCount).toBe(1);
});

test("long reasons end a pack by its bytes", async () => {
  const { grantAll, requests } = await setUp(200);
  const reason = "語".repeat(200);
  expect((await grantAll(requests.map((one) => Object.assign(one, { reason })))).entryCount).toBe(
    2,
  );
});

test("each command keeps its own reason in the history", async () => {
  const { cluster, descriptors, follower, grantAll, requests } = await setUp(5);
  const reasons = ["one", "one", "two", undefined, "one"];
  const asked = requests.map((one, at) => Object.assign(one, { reason: reasons[at] }));
  expect((await grantAll(asked)).entryCount).toBe(1);
  for (const [at, { rangeId }] of descriptors.entries()) {
    const request = { rangeId, pageSize: 10, pageToken: "" } as never;
    const call = cluster.at(follower).directory.getHistory(request, WAIT);
    const grants = (await cluster.answer(call)).events.filter(({ cause }) => cause === "granted");
    expect(grants.map(({ reason }) => reason)).toEqual([reasons[at]]);
  }
});

test("one command's deadline ends only its own wait", async () => {
  const { cluster, leader, requests } = await setUp(2);
  const { ownership } = cluster.at(leader);
  const followers = others(cluster, leader);
  for (const id of followers) cluster.freeze(id);
  const hasty = ownership.grant(requests[0] as GrantRequest, { timeoutMs: 50 });
  const patient = ownership.grant(requests[1] as GrantRequest, WAIT);
  expect(await cluster.result(hasty)).toMatchObject({ error: { reason: "UNCERTAIN" } });
  for (const id of followers) cluster.thaw(id);
  const { header, outcomes } = await cluster.answer(patient);
  expect(outcomes[0]?.rangeId).toBe(requests[1]?.items[0]?.rangeId);
  const now = await ranges(cluster, await cluster.leader(SHARD));
  expect(now.map(({ descriptor }) => descriptor.epoch)).toEqual([header.revision, header.revision]);
});
