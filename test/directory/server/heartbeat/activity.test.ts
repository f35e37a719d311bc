// What a Heartbeat node may say about itself: its load, its free space and its unready ranges.
import { expect, test } from "vitest";
import { bytesToUtf8, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { MIB } from "../../../../src/common/base/room.ts";
import type { Beat } from "../../../../src/common/wire/streams/heartbeat.ts";
import type { NodeActivity } from "../../../../src/common/wire/generated/messages.ts";
import type { HeartbeatNode, HeldRange } from "../../../kit/heartbeat-node.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { pass } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { CopyingRig } from "./copying-rig.ts";
import { Rig, startsOf } from "./rig.ts";

const SHARED = { dataKind: "shared", placement: "auto" } as const;
const startOf = ({ span }: HeldRange): string => bytesToUtf8(span.startKey) ?? "";

/** Adds a report to the first beat after each 5 s. */
function reporting(activityOf: (seconds: number) => Partial<NodeActivity>): (beat: Beat) => Beat {
  let lastMs: number | undefined;
  return (beat) => {
    const elapsedMs = beat.clockMs - (lastMs ??= beat.clockMs);
    if (elapsedMs < 5_000) return beat;
    lastMs = beat.clockMs;
    const blank = { elapsedMs, ranges: [], maxRequestsPerSecond: 0, storedBytes: 0 };
    return { ...beat, activity: { ...blank, ...activityOf(elapsedMs / 1_000) } };
  };
}

function loaded(rig: Rig, nodeId: string, rateOf: (start: string) => number, at?: number[]) {
  const amend = reporting((seconds) => ({
    ranges: node.served.map((range) => {
      const requests = Math.round(seconds * rateOf(startOf(range)));
      return { id: there(range.id), requests, networkBytes: 10 * requests, storedBytes: 0 };
    }),
  }));
  const node: HeartbeatNode = rig.launch(nodeId, { amend, ...(at && { at }) });
  return node;
}

function sick(rig: Rig, nodeId: string, fails: (start: string) => boolean, at?: number[]) {
  const amend = (beat: Beat): Beat => {
    const failing = node.served.filter((range) => fails(startOf(range)));
    const unready = failing.map(({ epoch, id }) => ({
      id: there(id),
      epoch,
      why: "its index is broken",
    }));
    return { ...beat, unready };
  };
  const node: HeartbeatNode = rig.launch(nodeId, { amend, ...(at && { at }) });
  return node;
}

test.each([1, 2, 3])("load that is sent to server %i shows at the leader", async (server) => {
  const splitKeys = Array.from({ length: 599 }, (_, at) => utf8ToBytes(`k${100 + at}`));
  const rig = await Rig.start({}, { ...SHARED, splitKeys });
  loaded(rig, "a", (start) => (start === "k555" ? 402 : 1), [server]);
  await rig.clock.advance(80_000);
  const load = await rig.answer(
    rig.at().ownership.getLoad({ keyspace: "demo", limit: 1, askLeader: true }, WAIT),
  );
  expect(load.requestsPerSecond / 1_001).toBeCloseTo(1, 1);
  expect(load.nodes).toMatchObject([{ nodeId: "a" }]);
  expect(bytesToUtf8(there(load.ranges[0]).span.startKey)).toBe("k555");
  expect(there(load.ranges[0]).rates.networkBytes / 4_020).toBeCloseTo(1, 1);
});

test("a keyspace is balanced by the load that its nodes report", async () => {
  const splitKeys = Array.from("bcdefgh", utf8ToBytes);
  const rig = await Rig.start({ count: 1 }, { ...SHARED, splitKeys });
  await rig.balance({ balanceBy: "load" });
  let hot: unknown[] = [];
  const nodes = ["a", "b"].map((id) => loaded(rig, id, (start) => (hot.includes(start) ? 500 : 5)));
  await rig.until(() => nodes.every((node) => node.served.length === 4), 120_000);
  hot = startsOf(there(nodes[0]));
  const hotCounts = () =>
    nodes.map((node) => startsOf(node).filter((start) => hot.includes(start)).length);
  await rig.until(() => hotCounts().join() === "2,2", 600_000);
});

test.each([1, 2, 3])(
  "an unready range that is named at server %i goes to another node",
  async (server) => {
    const rig = await Rig.start({}, SHARED);
    let broken = "none";
    const a = sick(rig, "a", (start) => start === broken, [server]);
    const b = rig.launch("b");
    await rig.until(() => a.served.length === 2 && b.served.length === 2, 120_000);
    broken = there(startsOf(a)[0]);
    await rig.until(() => startsOf(b).includes(broken), 15_000);
  },
);

test("an unready range without another node stays, and is explained until it has recovered", async () => {
  const rig = await Rig.start({}, { ...SHARED, leaseDurationMs: 90_000, renewIntervalMs: 30_000 });
  let isBroken = true;
  const a = sick(rig, "a", (start) => isBroken && start === "g");
  await rig.until(() => a.served.length === 4);
  a.hurry();
  for (let seconds = 0; seconds < 40; seconds += 4) {
    await rig.clock.advance(4_000);
    expect(await rig.explain("g")).toContain("its index is broken");
  }
  isBroken = false;
  await rig.clock.advance(6_000);
  expect(await rig.explain("g")).not.toContain("its index is broken");
});

test("a leader forgets an unready range that the node's next stream does not name", async () => {
  const rig = await Rig.start({ count: 1 }, SHARED);
  let isBroken = true;
  const a = sick(rig, "a", (start) => isBroken && start === "g");
  await rig.clock.advance(8_000);
  // The beat that would tell this stream is lost, and the node opens another.
  rig.isReachable = false;
  isBroken = false;
  a.hurry();
  await rig.clock.advance(100);
  rig.isReachable = true;
  await rig.clock.advance(5_000);
  expect(await rig.explain("g")).toContain("its index is broken");
  await rig.clock.advance(15_000);
  expect(await rig.explain("g")).not.toContain("its index is broken");
});

test("an unready range with local data moves with that data", async () => {
  let isBroken = false;
  const amend = (beat: Beat): Beat => {
    const range = isBroken ? rig.nodes[0]?.rangeOf("demo", utf8ToBytes("g")) : undefined;
    return {
      ...beat,
      unready: range && [{ id: there(range.id), epoch: range.epoch, why: "slow disk" }],
    };
  };
  const rig: CopyingRig = await CopyingRig.withData({ placement: "auto" }, { a: { amend } });
  await rig.balance({ adviseOnly: true });
  await rig.joined("b");
  isBroken = true;
  await rig.until(() => rig.servingId("g1") === "b", 30_000);
  await rig.expectAllWrites();
});

test.each([
  [100, "a"],
  [400, "b"],
])("a copy of 200 MiB to a node with %i MiB free ends on %s", async (freeMib, ownerId) => {
  const sized = (beat: Beat): Beat => {
    const copies = beat.copies?.map((one) => ({ ...one, totalBytes: 200 * MIB }));
    return { ...beat, copies };
  };
  const rig = await CopyingRig.withData({ placement: "auto" }, { a: { amend: sized } });
  await rig.balance({ adviseOnly: true });
  rig.carry = async ({ kind }) => kind !== "open" || (await pass(rig.clock, 4_000), true);
  rig.copier("b", { amend: reporting(() => ({ freeBytes: freeMib * MIB })) });
  await rig.clock.advance(8_000);
  await (await rig.startMove("g", "b")).reaches(ownerId === "a" ? "aborted" : "settle");
  expect(rig.servingId("g1")).toBe(ownerId);
  if (ownerId === "b") return;
  await rig.drainNode("a");
  await rig.clock.advance(90_000);
  const { moves } = await rig.answer(rig.at().moves.listMoves({ group: SHARD }, WAIT));
  expect(moves.length).toBeLessThanOrEqual(8);
  expect(await rig.explain("g")).toContain("b has no room for a copy of 200 MiB");
});

test("a node hears the servers' addresses once on a stream", async () => {
  const rig = await Rig.start();
  await rig.owner("a", ["g"]);
  await rig.pass(5_000);
  const told = rig.traffic.map(({ answer }) => answer.servers).filter(Boolean);
  expect(told).toEqual([rig.root.cluster?.servers.map(({ grpcAddress }) => grpcAddress)]);
});
