// When a node changes servers and when it stays, on virtual time.

import { expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { TRIAL_ID_PREFIX } from "../../../../src/common/base/trial-cluster.ts";
import { BELL } from "../../../../src/common/wire/streams/heartbeat.ts";
import { JoinQueue } from "../../../../src/directory/server/features/heartbeat/membership.ts";
import { UNLEASED_STUCK_MS } from "../../../../src/directory/server/features/heartbeat/shard-schedule.ts";
import {
  decodeToken,
  encodeToken,
} from "../../../../src/directory/server/features/heartbeat/token.ts";
import { createServerCore } from "../../../../src/directory/server/process/server-core.ts";
import type { LineEvents } from "../../../kit/heartbeat-node.ts";
import { freshId } from "../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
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

test.each([50, 56, 62])("after %i s of outage, a frozen server costs no range", async (seconds) => {
  const rig = await Rig.start({}, { leaseDurationMs: 10_000, renewIntervalMs: 3_000 });
  const node = await rig.owner("a", [""]);
  const [frozen, ...killed] = rig.ids;
  rig.freeze(there(frozen));
  for (const id of killed) rig.crash(id);
  await rig.clock.advance(1_000 * seconds);
  for (const id of killed) rig.restart(id);
  await rig.pass(30_000);
  expect(startsOf(node)).toEqual([""]);
});

test("a parent's late report does not bring back a range that was released since", async () => {
  const [held, late] = [new Set<number>(), latch()];
  const delaying: typeof createServerCore = (given) => {
    const forward: typeof given.forwarder.forward = async (to, call) => {
      const answer = await given.forwarder.forward(to, call);
      if (call.method?.includes("RenewForNode") && held.has(call.group)) await late.opened;
      return answer;
    };
    return createServerCore({ ...given, forwarder: { forward } });
  };
  const terms = { leaseDurationMs: 60_000, renewIntervalMs: 20_000 };
  const rig = await Rig.start(
    { count: 5, shards: 2, shardReplicas: 3, coreOf: () => delaying },
    terms,
  );
  await rig.answer(rig.at().keyspaces.enableShards({}, WAIT));
  await rig.settled();
  await rig.until(() => rig.holders(SHARD).length === 3);
  const holders = rig.holders(SHARD);
  const a = await rig.owner("a", ["t"], { at: rig.ids.filter((id) => !holders.includes(id)) });
  const b = await rig.owner("b", [], { at: holders });
  held.add(SHARD);
  const change = {
    requestId: freshId(),
    range: await rig.expected("t"),
    splitKey: utf8ToBytes("x"),
  };
  await rig.answer(rig.at().ownership.splitRange({ ...change, group: SHARD, atOnce: true }, WAIT));
  await rig.pass(200);
  await rig.split("demo", "m");
  await rig.grant("t", "b", { handOver: true });
  await rig.until(() => b.served.length === 1);
  late.open();
  await rig.pass(2_000);
  expect([startsOf(a), a.streamCount]).toEqual([["x"], 1]);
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
