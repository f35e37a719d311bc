/** The waits of a replica follow what its host measures, and failed elections. */

import { expect, test } from "vitest";
import { FAST_PACE, type Pace } from "../../../src/directory/raft/types.ts";
import {
  CheckedCore,
  heartbeat,
  preVote,
  preVoteReply,
  readyLeader,
  replica,
} from "./checked-core.ts";

/** The drawn timeout is always 11 ticks. */
const EXACT = { electionTimeoutTicksMax: 11 };
/** An exchange takes 20 ticks. */
const SLOW: Pace = { ...FAST_PACE, roundTripTicks: 10, syncTicks: 5 };

function ticksUntil(core: CheckedCore, kind: string, pace: Pace): number {
  for (let ticks = 1; ticks < 200; ticks++) {
    const { transitions } = core.step({ kind: "tick", pace });
    if (transitions.some((one) => one.kind === kind)) return ticks;
  }
  return Infinity;
}

function stand(core: CheckedCore, pace: Pace): number {
  const ticks = ticksUntil(core, "becamePreCandidate", pace);
  core.receive(2, preVoteReply({ term: core.core.term, granted: true }));
  core.persistAll();
  return ticks;
}

function emptyPreVote(): ReturnType<typeof preVote> {
  return preVote({ term: 0, nextTerm: 1, lastIndex: 0, lastTerm: 0 });
}

test("a silent leader is missed as soon in a slow cluster, but votes are waited for longer", () => {
  const core = new CheckedCore({}, EXACT);
  core.receive(2, heartbeat({ term: 1 }));
  core.persistAll();
  expect([stand(core, SLOW), stand(core, SLOW)]).toEqual([11, 31]);
});

test("failed rounds back off from the third on, within a bound, until a leader is heard", () => {
  const core = new CheckedCore({}, EXACT);
  const waits = Array.from({ length: 7 }, () => stand(core, FAST_PACE));
  expect(waits).toEqual([11, 11, 11, 21, 31, 51, 51]);
  core.receive(2, heartbeat({ term: core.core.term }));
  expect(stand(core, FAST_PACE)).toBe(11);
});

test("a candidate's timeout begins when its own vote is on its disk", () => {
  const core = new CheckedCore({}, EXACT);
  core.campaign();
  core.receive(2, preVoteReply({ term: 0, granted: true }));
  core.tick(9);
  core.persistAll();
  expect(stand(core, FAST_PACE)).toBe(11);
});

test("a server that was slow stands after every other, and does stand", () => {
  const ticks = stand(new CheckedCore({}), { ...FAST_PACE, standsLast: true });
  expect(ticks).toBeGreaterThan(20);
  expect(ticks).toBeLessThanOrEqual(30);
});

test.each([
  [1, "preCandidate"],
  [3, "follower"],
])("of two that ask each other over slow links, replica %i goes on as %s", (self, role) => {
  const core = new CheckedCore({}, { self: replica(self) });
  ticksUntil(core, "becamePreCandidate", SLOW);
  core.receive(2, emptyPreVote());
  expect(core.core.role).toBe(role);
});

test("an asker that never wins holds the others back only for a while", () => {
  const core = new CheckedCore({}, EXACT);
  let ticks = 0;
  while (core.core.role === "follower" && ++ticks < 200) {
    core.step({ kind: "tick", pace: SLOW });
    if (ticks % 10 === 0) core.receive(2, emptyPreVote());
  }
  expect(ticks).toBe(20 + 31);
});

test("a leader waits a measured round trip longer for its quorum", () => {
  const waits = [FAST_PACE, SLOW].map((pace) => {
    const core = readyLeader({}, { voters: [replica(1), replica(2)] });
    return ticksUntil(core, "steppedDown", pace);
  });
  expect(waits).toEqual([10, 20]);
});

test("a slow leader whose transfer does not succeed steps down", () => {
  const core = readyLeader();
  core.step({ kind: "transfer", target: replica(2), orResigns: true });
  expect(ticksUntil(core, "steppedDown", SLOW)).toBe(10);
});

test("a crowded leader is waited for, unless its connection breaks", () => {
  const crowded = { ...FAST_PACE, crowdTicks: 30 };
  const [silent = 0, gone = 0] = [false, true].map((isGone) => {
    const core = new CheckedCore({}, EXACT);
    core.receive(2, heartbeat({ term: 1 }));
    core.persistAll();
    if (isGone) core.step({ kind: "peerUnreachable", peer: replica(2) });
    return ticksUntil(core, "becamePreCandidate", crowded);
  });
  expect(silent).toBe(41);
  expect(gone).toBeLessThanOrEqual(4);
  const leader = readyLeader({}, { voters: [replica(1), replica(2)] });
  expect(ticksUntil(leader, "steppedDown", crowded)).toBe(40);
});

test("a leader's log time stands still while its host holds it, and then goes on (R3)", () => {
  const core = readyLeader();
  const timeAfterTick = (nowMs: number, holdsTime: boolean) => {
    core.nowMs = nowMs;
    core.step({ kind: "tick", pace: { ...FAST_PACE, holdsTime } });
    return core.core.leaderTimeMs ?? NaN;
  };
  const heldAtMs = timeAfterTick(1_000, true);
  expect(timeAfterTick(1_010, true)).toBe(heldAtMs);
  expect(timeAfterTick(1_020, false)).toBe(heldAtMs);
  expect(timeAfterTick(1_030, false)).toBe(heldAtMs + 10);
});
