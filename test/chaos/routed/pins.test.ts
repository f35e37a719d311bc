// Pins are held against the product at all times but those that laws 7 and 11 excuse.
import { expect, test } from "vitest";
import { between } from "../faults/links.ts";
import { type Hit, Pins, Steadiness } from "./pins.ts";

const LEASE_MS = 3_000;

/** Of three servers; the first leads term 1. */
function steadyShard(...hits: Hit[]): Steadiness {
  const steadiness = new Steadiness([1, 2, 3], 0);
  steadiness.hear({ serverId: 1, term: 1, isLeader: true });
  for (const hit of hits) steadiness.hits.add(hit);
  return steadiness;
}

test.each<[string, Hit[], number]>([
  ["a router", [{}], 9_000],
  ["a follower", [{ servers: [2] }], 9_000],
  ["a follower and its ways", [{ servers: [2] }, { ways: between(1, 2) }], 9_000],
  ["the ways between the followers", [{ ways: between(2, 3) }], 9_000],
  ["the leader", [{ servers: [1] }], 0],
  ["both followers", [{ servers: [2] }, { servers: [3] }], 0],
  ["one follower and the way from the other", [{ servers: [2], ways: [{ from: 3, to: 1 }] }], 0],
  ["one follower and the way to the other", [{ servers: [2], ways: [{ from: 1, to: 3 }] }], 0],
])("9 s beside a fault of %s count as they should", (_, hits, countedMs) => {
  const steadiness = steadyShard(...hits);
  steadiness.look(9_000);
  expect(steadiness.time).toEqual({ nowMs: countedMs, graceEndMs: -Infinity });
});

test("time stands still from a leader's fault to its successor, who gives grace once", () => {
  const steadiness = steadyShard();
  steadiness.look(2_000);
  steadiness.hits.add({ servers: [1] });
  steadiness.hear({ serverId: 2, term: 2, isLeader: false });
  steadiness.look(5_000);
  for (const nowMs of [6_000, 7_000]) {
    steadiness.hear({ serverId: 2, term: 2, isLeader: true });
    steadiness.hear({ serverId: 1, term: 1, isLeader: true });
    steadiness.look(nowMs);
  }
  expect(steadiness.time).toEqual({ nowMs: 2_000 + 2_000, graceEndMs: 2_000 + 4_000 });
});

test.each([
  [1_000, 1_000 + 4_000],
  [3_000, -Infinity],
])("an election %i ms after a fault's end gives grace until %d", (afterMs, graceEndMs) => {
  const steadiness = steadyShard({ servers: [1] });
  steadiness.look(500);
  steadiness.hits.clear();
  steadiness.look(500 + afterMs);
  steadiness.hear({ serverId: 2, term: 2, isLeader: true });
  expect(steadiness.time).toEqual({ nowMs: afterMs, graceEndMs });
});

test.each([
  ["steps down", { serverId: 1, term: 1, isLeader: false }],
  ["hands over", { serverId: 2, term: 2, isLeader: true }],
])("a leader that %s beside no fault of servers excuses nothing", (_, said) => {
  const steadiness = steadyShard({});
  steadiness.hear(said);
  steadiness.look(9_000);
  expect(steadiness.time).toEqual({ nowMs: 9_000, graceEndMs: -Infinity });
});

test.each([
  [-Infinity, 7_000, 1],
  [4_000, 6_000, 1],
  [5_000, 5_000, 0],
  [60_000, 4_000, 0],
])(
  "7 s of calls to a dead node, with grace until %d, are a pin of %i ms",
  (graceEndMs, ms, accused) => {
    const pins = new Pins(LEASE_MS);
    const call = { clientId: "c", key: "k", nodeId: "n1", diedAtMs: 0, beside: ["cut"] };
    for (const nowMs of [0, 3_000, 7_000]) pins.note({ ...call, time: { nowMs, graceEndMs } });
    const { violations, ...figures } = pins.report(LEASE_MS + 2_000);
    expect(violations).toHaveLength(accused);
    expect(figures).toEqual({ pins: 1, longestPinMs: ms, longestPinMsBeside: { cut: ms } });
  },
);

test.each([
  ["kept from running", 80, 8 * 180, 8 * 180 + 4_000],
  ["busy itself", 1_100, 8 * 1_100, -Infinity],
])("turns of 1.1 s and an election, in a harness that is %s", (_, cpuMs, nowMs, graceEndMs) => {
  const steadiness = steadyShard();
  for (let turn = 1; turn <= 8; turn++) {
    steadiness.tick();
    steadiness.look(1_100 * turn, cpuMs);
  }
  steadiness.hear({ serverId: 2, term: 2, isLeader: true });
  expect(steadiness.time).toEqual({ nowMs, graceEndMs });
});

test("a harness whose timer is on time excuses nothing, however idle it is", () => {
  const steadiness = steadyShard();
  for (let nowMs = 100; nowMs <= 9_000; nowMs += 100) {
    steadiness.tick();
    steadiness.look(nowMs);
  }
  expect([steadiness.time.nowMs, steadiness.starvedMs]).toEqual([9_000, 0]);
});

test.each([
  ["the leader", 1, 1_000],
  ["a follower", 2, 10_000],
])("a slow restart of %s counts as it should", (_, serverId, countedMs) => {
  const steadiness = steadyShard();
  steadiness.noteExit(serverId);
  steadiness.look(9_000);
  steadiness.hear({ serverId: 3, term: 2, isLeader: true });
  steadiness.look(10_000);
  expect(steadiness.time.nowMs).toBe(countedMs);
});
