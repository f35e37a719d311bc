// When a node changes servers and when it stays, on virtual time.

import { expect, test } from "vitest";
import type { ServerId } from "../../src/common/base/brands.ts";
import { TRIAL_ID_PREFIX } from "../../src/common/base/trial-cluster.ts";
import { BELL } from "../../src/common/wire/streams/heartbeat.ts";
import { JoinQueue } from "../../src/directory/server/features/heartbeat/membership.ts";
import { UNLEASED_STUCK_MS } from "../../src/directory/server/features/heartbeat/shard-schedule.ts";
import { decodeToken, encodeToken } from "../../src/directory/server/features/heartbeat/token.ts";
import { createServerCore } from "../../src/directory/server/process/server-core.ts";
import type { LineEvents } from "../kit/heartbeat-node.ts";
import { SHARD } from "../kit/virtual/cluster.ts";
import { there } from "../there.ts";
import { beatOf, LEASE_MS, Rig, startsOf } from "./rig.ts";

test("a dead shard sends a node to other servers only while it has leases there", async () => {
  const rig = await Rig.start();
  const child = await rig.split("demo", "m");
  const node = await rig.owner("a", ["", "t"]);
  const keepsOther = () => expect(startsOf(node)).toContain("");
  for (const id of rig.ids) rig.stall(id, child);
  await rig.pass(LEASE_MS, keepsOther);
  const { streamCount } = node;
  expect(streamCount).toBeGreaterThan(1);
  await rig.pass(UNLEASED_STUCK_MS - LEASE_MS, keepsOther);
  expect(node.streamCount).toBe(streamCount);
  await rig.pass(2 * LEASE_MS, keepsOther);
  expect(node.streamCount).toBe(streamCount + 1);
});

test.each([6_000, 10_000, 30_000])("a lease of %i ms outlasts two frozen servers", async (ms) => {
  const terms = { leaseDurationMs: ms, renewIntervalMs: Math.floor(ms / 3) };
  const rig = await Rig.start({ count: 5, peerDelayMs: 50 }, terms);
  const leader = await rig.leader(SHARD);
  const at = rig.ids.filter((id) => id !== leader);
  const node = rig.launch("a", { at });
  await rig.until(() => node.table.size > 0);
  await rig.grant("", "a");
  await rig.pass(ms);
  for (const id of at.slice(0, 2)) rig.freeze(id);
  await rig.pass(ms, () => expect(startsOf(node)).toEqual([""]));
  expect(node.streamCount).toBe(3);
});

function crowded(): Promise<Rig> {
  const terms = { leaseDurationMs: 30_000, renewIntervalMs: 10_000 };
  const patienceMs = () => 3_000;
  return Rig.start({ coreOf: () => (given) => createServerCore({ ...given, patienceMs }) }, terms);
}

test("crowded servers without a quorum pass a node on at most once in a timeout", async () => {
  const rig = await crowded();
  const node = await rig.owner("a", [""]);
  for (const id of rig.ids) rig.cutOff(id);
  await rig.pass(60_000);
  expect(node.streamCount).toBeLessThanOrEqual(60_000 / there(rig.traffic.at(-1)).answer.timeoutMs);
});

test.each([1, 2, 3])("a node leaves crowded server %i in time if that is cut off", async (id) => {
  const rig = await crowded();
  const node = await rig.owner("a", [""], { at: [id, (id % 3) + 1] });
  rig.cutOff(id as ServerId);
  await rig.pass(60_000, () => expect(startsOf(node)).toEqual([""]));
});

test("another cluster's server ends a node only once its leases are over", async () => {
  const rig = await Rig.start();
  const node = await rig.owner("a", [""]);
  const token = encodeToken({ ...there(decodeToken(node.token)), clusterId: "other" });
  const endMs = there(rig.traffic.at(-1)).beat.clockMs + LEASE_MS;
  expect([
    await rig.beatOnce({ token, clockMs: endMs - 1 }),
    await rig.beatOnce({ token, clockMs: endMs }),
  ]).toMatchObject([{ error: { reason: "TRANSIENT" } }, { error: { reason: "CLUSTER_MISMATCH" } }]);
});

test("a trial restore takes only a node that asks for it", async () => {
  const clusterId = TRIAL_ID_PREFIX.padEnd(32, "0");
  const asTrial: typeof createServerCore = ({ config, ...rest }) =>
    createServerCore({
      ...rest,
      config: { ...config, cluster: { ...config.cluster, id: clusterId } },
    });
  const rig = await Rig.start({ coreOf: () => asTrial });
  expect(await rig.beatOnce({})).toMatchObject({ error: { field: "node.may_join_trial" } });
  const node = { ...beatOf("a").node, mayJoinTrial: true };
  expect(await rig.beatOnce({ node })).toMatchObject({ value: { clusterId } });
});

test("a node that asks again keeps its turn to join, and delays no other", () => {
  const joins = new JoinQueue();
  const waitsAt = (nowMs: number) =>
    Array.from({ length: 1_000 }, (_, at) => joins.takeTurn(`n${at}`, nowMs));
  const lastMs = there(waitsAt(0).at(-1));
  expect(lastMs).toBe(899 * 15);
  for (let again = 0; again < 1_000; again++) expect(joins.takeTurn("n999", 5)).toBe(lastMs - 5);
  expect(joins.takeTurn("other", 5)).toBe(lastMs + 10);
  expect(waitsAt(60_000).at(-1)).toBe(lastMs);
});

test("a fleet gets through an accept queue that is longer than its first timeout", async () => {
  const rig = await Rig.start({ count: 1 });
  const answer = { ...BELL, bell: false, token: Uint8Array.of(1), nextMs: 1e6 };
  // A connection that its node has given up still takes its turn.
  const queue: LineEvents[] = [];
  const dial = (_: number, events: LineEvents) => ({
    send: () => void queue.push(events),
    close() {},
  });
  for (let at = 0; at < 250; at++) rig.launch(`n${at}`, { dial });
  for (let passedMs = 0; passedMs < 120_000; passedMs += 100) {
    await rig.clock.advance(100);
    queue.shift()?.onMessage(answer);
  }
  expect(rig.nodes.filter(({ token }) => token.length === 0).length).toBe(0);
});
