// A Heartbeat node's ranges from grant to release, in a healthy cluster.

import { expect, test } from "vitest";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { nodeProfile } from "../../../../src/directory/machine/root/state.ts";
import { freshId, others, ranges } from "../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { LEASE_MS, Rig, startsOf } from "./rig.ts";

const ALL = ["", "g", "m", "t"];

test.each([1, 2, 3])("a grant is pushed through server %i, and stays served", async (server) => {
  const rig = await Rig.start();
  const node = await rig.owner("a", [], { at: [server] });
  await rig.grant("g", "a");
  await rig.pass(200);
  await rig.pass(3 * LEASE_MS, () => expect(startsOf(node)).toEqual(["g"]));
  expect(node.streamCount).toBe(1);
  expect(node.served[0]?.epoch).toBe((await rig.rangeAt("g")).epoch);
});

test("a server without a replica of the shard pushes grants too", async () => {
  const rig = await Rig.start({ count: 5, shards: 2, shardReplicas: 3 });
  await rig.answer(rig.at().keyspaces.enableShards({}, WAIT));
  await rig.settled();
  await rig.until(() => rig.holders(SHARD).length === 3);
  const node = await rig.owner("a", [], { at: others(rig, ...rig.holders(SHARD)) });
  await rig.grant("g", "a");
  await rig.pass(200);
  await rig.pass(3 * LEASE_MS, () => expect(startsOf(node)).toEqual(["g"]));
  expect(node.streamCount).toBe(1);
});

test("an idle node beats once in each interval, and gets law 10's deadline", async () => {
  const rig = await Rig.start({ shards: 3 });
  await rig.owner("a", ALL);
  await rig.pass(5_000);
  rig.traffic.length = 0;
  await rig.pass(20_000);
  expect(rig.traffic.length).toBeGreaterThanOrEqual(10);
  expect(rig.traffic.length).toBeLessThanOrEqual(12);
  for (const { answer, beat } of rig.traffic) {
    expect(answer.updates).toEqual([]);
    const allowedMs = Math.floor((LEASE_MS * 0.99) / 1.01 - 250);
    expect(Object.values(answer.leases)).toEqual([beat.clockMs + allowedMs]);
  }
});

test("a range is neither accepted nor served until the node has stored its epoch", async () => {
  const [rig, stored] = [await Rig.start(), latch()];
  const node = await rig.owner("a", [], { take: () => stored.opened.then(() => true) });
  await rig.grant("", "a");
  await rig.pass(2 * LEASE_MS, () => expect(node.served).toEqual([]));
  expect((await ranges(rig, there(rig.ids[0])))[0]?.acceptedEpoch).toBe(0);
  stored.open();
  await rig.pass(200);
  expect(startsOf(node)).toEqual([""]);
});

test("a node that lacks local data refuses the range, which is marked as untrusted", async () => {
  const rig = await Rig.start({}, { dataKind: "local" });
  const first = await rig.owner("a", [""]);
  const { epoch } = there(first.served[0]);
  const demanded: number[] = [];
  const second = await rig.owner("b", [], {
    take: ({ mustHoldEpoch }) => Promise.resolve(demanded.push(mustHoldEpoch) === 0),
  });
  await rig.grant("", "b", { handOver: true });
  await rig.pass(1_000, () => expect(second.served).toEqual([]));
  expect([demanded, second.ranges]).toEqual([[epoch], []]);
  expect((await ranges(rig, there(rig.ids[0])))[0]?.untrustedNodeId).toBe("b");
});

test("a hand-over waits for the owner's running requests, and no longer", async () => {
  const [rig, finished] = [await Rig.start(), latch()];
  const a = await rig.owner("a", ["", "g"], { release: () => finished.opened });
  const b = await rig.owner("b");
  await rig.grant("g", "b", { handOver: true });
  await rig.pass(2_000);
  expect([startsOf(a), b.ranges]).toEqual([[""], []]);
  finished.open();
  await rig.pass(300);
  expect([a.ranges.length, startsOf(b)]).toEqual([1, ["g"]]);
});

test("a range with a successor is served to the end of its own lease", async () => {
  const rig = await Rig.start();
  const [a, b] = [await rig.owner("a", ["", "g"]), await rig.owner("b")];
  await rig.grant("g", "b");
  await rig.pass(LEASE_MS / 2, () => expect(startsOf(a)).toEqual(["", "g"]));
  expect(a.served.map(({ lease }) => lease === "")).toEqual([false, true]);
  await rig.pass(LEASE_MS);
  expect([startsOf(a), startsOf(b)]).toEqual([[""], ["g"]]);
});

test("a release that arrives after its hand-over was called off has no effect", async () => {
  const rig = await Rig.start();
  const a = await rig.owner("a", [""], { release: () => latch().opened });
  await rig.owner("b");
  await rig.grant("", "b", { handOver: true });
  await rig.pass(200);
  const late = { token: a.token, done: [there(a.ranges[0]).ticket] };
  const withdrawal = { requestId: freshId(), group: SHARD, ...(await rig.expected("")) };
  await rig.answer(rig.at().ownership.withdrawSuccessor(withdrawal, WAIT));
  await rig.pass(200);
  await rig.beatOnce(late);
  await rig.pass(2 * LEASE_MS, () => expect(startsOf(a)).toEqual([""]));
});

test("a split is served without a pause, and a merge once its epoch is stored", async () => {
  const [rig, taken] = [await Rig.start(), [] as number[]];
  const node = await rig.owner("a", ["", "g"], {
    take: ({ epoch }) => Promise.resolve(taken.push(epoch) > 0),
  });
  const { mergeRanges, splitRange } = rig.at().ownership;
  const now = () => ({ requestId: freshId(), group: SHARD, atOnce: true });
  const [range, splitKey] = [await rig.expected(""), utf8ToBytes("c")];
  await rig.answer(splitRange({ ...now(), range, splitKey }, WAIT));
  await rig.pass(200, () => expect(node.served).toEqual(node.ranges));
  expect(startsOf(node)).toEqual(["", "c", "g"]);
  const [left, right] = [await rig.expected("c"), await rig.expected("g")];
  await rig.answer(mergeRanges({ ...now(), left, right }, WAIT));
  await rig.pass(2 * LEASE_MS);
  expect(startsOf(node)).toEqual(["", "c"]);
  expect(taken.slice(2)).toEqual([right.expectedEpoch]);
});

test("a shard split interrupts nothing, and each half gets a lease with a new name", async () => {
  const rig = await Rig.start();
  const node = await rig.owner("a", ALL);
  const before = there(node.served[0]).lease;
  await rig.beginSplit("demo", "m");
  await rig.pass(3 * LEASE_MS, () => expect(startsOf(node)).toEqual(ALL));
  expect(new Set([before, ...node.served.map(({ lease }) => lease)]).size).toBe(3);
});

test("a stream ends if a beat does not carry its last token", async () => {
  const rig = await Rig.start();
  const node = await rig.owner("a", [""]);
  node.token = there(rig.traffic.at(-1)).beat.token;
  await rig.pass(LEASE_MS, () => expect(startsOf(node)).toEqual([""]));
  expect(node.streamCount).toBe(2);
});

test("a leaving node hands everything over, and its next process does not wait", async () => {
  const rig = await Rig.start({}, { placement: "auto" });
  const [a, b] = [rig.launch("a"), rig.launch("b")];
  await rig.until(() => a.served.length === 2 && b.served.length === 2, 120_000);
  a.leave();
  await rig.pass(2_000);
  expect([a.exit, a.ranges, startsOf(b)]).toEqual(["closed", [], ALL]);
  const again = rig.launch("a");
  await rig.pass(500);
  b.leave("stopped");
  await rig.pass(2_000);
  expect([b.exit, startsOf(again)]).toEqual(["closed", ALL]);
});

test("a crashed node's next process says what it waits for, and then inherits", async () => {
  const rig = await Rig.start();
  (await rig.owner("a", ALL)).kill();
  const next = rig.launch("a");
  await rig.pass(LEASE_MS, () => expect(next.ranges).toEqual([]));
  expect(rig.traffic.at(-1)?.answer.notice).toMatch(
    /an earlier process .* still holds leases.* expire$/,
  );
  await rig.pass(LEASE_MS);
  expect([startsOf(next), next.streamCount]).toEqual([ALL, 1]);
});

test("a node that missed a keyspace's deletion serves the next one of its name", async () => {
  const rig = await Rig.start({ shards: 2 });
  await rig.answer(rig.at().keyspaces.enableShards({}, WAIT));
  let isDeaf = false;
  await rig.addKeyspace({ name: "twice", shard: 2 as GroupId });
  const node = await rig.owner("a", [""], { loses: () => isDeaf });
  await rig.grant("g", "a", { keyspace: "twice" });
  await rig.pass(300);
  isDeaf = true;
  const deletion = { requestId: freshId(), keyspace: "twice", force: true };
  await rig.answer(rig.at().keyspaces.deleteKeyspace(deletion, WAIT));
  await rig.until(() => !rig.root.keyspaceIds.has("twice"));
  await rig.addKeyspace({ name: "twice" });
  await rig.grant("g", "a", { keyspace: "twice" });
  isDeaf = false;
  await rig.pass(LEASE_MS);
  expect(startsOf(node)).toEqual(["", "g"]);
});

test("a node hears only of the keyspaces that it serves", async () => {
  const rig = await Rig.start();
  await rig.addKeyspace({ name: "secret" });
  await rig.owner("a", [""], { identity: { nodeId: "a", keyspaces: ["demo"] } });
  const named = rig.traffic.flatMap(({ answer }) => answer.updates.map((one) => one.keyspace));
  expect(new Set(named)).toEqual(new Set(["demo"]));
});

test("a second process of a running node stops without draining the first", async () => {
  const rig = await Rig.start();
  const [first, second] = [await rig.owner("a", ALL), await rig.owner("a")];
  second.leave();
  await rig.pass(LEASE_MS, () => expect(startsOf(first)).toEqual(ALL));
  expect([second.exit, nodeProfile(rig.root, "a").isLeaving]).toEqual(["closed", false]);
});

test("a node is told of a keyspace that does not exist", async () => {
  const rig = await Rig.start();
  await rig.owner("a", [], { identity: { nodeId: "a", keyspaces: ["demo", "dmeo"] } });
  expect(rig.traffic.at(-1)?.answer.notice).toMatch(/^there is no keyspace dmeo;/);
});

test("a node's timeout stays short while all its ranges move to a new shard", async () => {
  const rig = await Rig.start({ peerDelayMs: 20 });
  await rig.owner("a", ["t"]);
  rig.traffic.length = 0;
  await rig.beginSplit("demo", "m");
  await rig.pass(LEASE_MS);
  expect(rig.traffic.length).toBeGreaterThan(2);
  expect(Math.max(...rig.traffic.map(({ answer }) => answer.timeoutMs))).toBeLessThan(LEASE_MS / 2);
});

test("a new node gets its share of a keyspace that is set to be balanced by load", async () => {
  const rig = await Rig.start({}, { placement: "auto" });
  await rig.balance({ balanceBy: "load" });
  const first = rig.launch("a");
  await rig.until(() => first.served.length === 4);
  await rig.clock.advance(35_000);
  const second = rig.launch("b");
  await rig.clock.advance(30_000);
  expect([first.served.length, second.served.length]).toEqual([2, 2]);
});
