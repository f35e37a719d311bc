/** Idle groups: when heartbeats become fewer, what that does to timeouts, and skipped ticks. */

import { expect, test } from "vitest";
import { GUARD_MS } from "../../../src/common/base/time/lease-timing.ts";
import { ticksPerSleep } from "../../../src/directory/raft/idle.ts";
import type { Heartbeat } from "../../../src/directory/raft/messages.ts";
import type { Output } from "../../../src/directory/raft/output.ts";
import { there } from "../../kit/there.ts";
import {
  accepted,
  CheckedCore,
  heartbeat,
  heartbeatReply,
  readyLeader,
  replica,
} from "./checked-core.ts";
import { raftConfig } from "./raft-config.ts";

/** The defaults of a server. An idle heartbeat comes after 8 ticks, which is 7 later than usual. */
const TIMING = { electionTimeoutTicksMin: 12, electionTimeoutTicksMax: 24 };
const IDLE_MS = 350;
const CALM: Tick = { mayIdle: false, mayCalm: true };
const IDLE_HEARTBEAT = heartbeat({ term: 1, idleMs: IDLE_MS });

interface Tick {
  readonly mayIdle?: boolean;
  readonly mayCalm?: boolean;
  readonly sleepTicks?: number;
  readonly afterMs?: number;
  readonly answering?: readonly number[];
}

/** Returns what replica 2 was sent. */
function answer(core: CheckedCore, output: Output, peers = [2, 3]): Heartbeat | undefined {
  const message = output.sendNow.find(({ to }) => to === 2)?.message;
  if (message?.kind !== "heartbeat") return undefined;
  for (const peer of peers)
    core.receive(peer, heartbeatReply({ term: message.term, round: message.round }));
  return message;
}

function tick(core: CheckedCore, how: Tick = {}): Heartbeat | undefined {
  const { afterMs = 50, answering = [2, 3], mayIdle = true, mayCalm, sleepTicks } = how;
  core.nowMs += afterMs;
  return answer(core, core.step({ kind: "tick", mayIdle, mayCalm, sleepTicks }), [...answering]);
}

/** One sign for each tick: "h" for a heartbeat, "i" for an idle one, and "." for none. */
function pattern(core: CheckedCore, ticks: number, how?: Tick): string {
  return Array.from({ length: ticks }, () => {
    const sent = tick(core, how);
    return sent === undefined ? "." : sent.idleMs === undefined ? "h" : "i";
  }).join("");
}

function settledLeader(): CheckedCore {
  const core = readyLeader({}, TIMING);
  core.step({ kind: "applied", index: core.status.lastIndex });
  return core;
}

/** Its first idle heartbeat has just been answered. */
function idleLeader(): CheckedCore {
  const core = settledLeader();
  pattern(core, 12);
  return core;
}

function ticksUntil(core: CheckedCore, role: string, how?: Tick): number {
  let ticks = 0;
  for (; core.status.role !== role && ticks < 100; ticks++) tick(core, how);
  return ticks;
}

test("after an election timeout without work, a leader announces fewer heartbeats", () => {
  const core = settledLeader();
  expect(pattern(core, 27)).toBe("hhhhhhhhhhhi.......i.......");
  expect(tick(core)?.idleMs).toBe(IDLE_MS);
});

test("a group idles only while its host allows it and every follower answers", () => {
  expect(pattern(settledLeader(), 30, { mayIdle: false })).toBe("h".repeat(30));
  expect(pattern(settledLeader(), 30, { answering: [2] })).toBe("h".repeat(30));
  expect(pattern(idleLeader(), 3, { mayIdle: false })).toBe("hhh");
});

test("a proposal, a transfer or a broken connection brings the usual heartbeats back", () => {
  const [proposing, moving, broken] = [idleLeader(), idleLeader(), idleLeader()];
  proposing.propose("a");
  moving.step({ kind: "transfer", target: replica(3) });
  broken.step({ kind: "peerUnreachable", peer: replica(3) });
  expect([proposing.core.isIdle, moving.core.isIdle]).toEqual([false, false]);
  for (const core of [proposing, moving, broken]) expect(pattern(core, 3)).toBe("hhh");
});

test("an unanswered heartbeat is repeated at each tick, and the host must not sleep", () => {
  const core = idleLeader();
  expect(pattern(core, 14, { answering: [2] })).toBe(".......iiiihhh");
  const late = idleLeader();
  pattern(late, 8, { answering: [2] });
  expect(late.core.isIdle).toBe(false);
  expect(pattern(late, 3)).toBe("i..");
  expect(late.core.isIdle).toBe(true);
});

test("a calm group has a heartbeat every 250 ms, and its host must not sleep", () => {
  const core = settledLeader();
  expect(pattern(core, 20, CALM)).toBe("i....i....i....i....");
  expect(tick(core, CALM)?.idleMs).toBe(200);
  expect(core.core.isIdle).toBe(false);
});

test("an entry ends the calm until every follower has it, and the next tick begins it anew", () => {
  const core = settledLeader();
  pattern(core, 2, CALM);
  core.propose("a");
  expect(pattern(core, 2, CALM)).toBe("hh");
  const { lastIndex } = core.status;
  core.persistAll();
  for (const peer of [2, 3]) core.receive(peer, accepted({ term: 1, matchIndex: lastIndex }));
  core.step({ kind: "applied", index: lastIndex });
  expect(pattern(core, 6, CALM)).toBe("i....i");
});

test("a calm leader repeats an unanswered heartbeat at each tick", () => {
  const core = settledLeader();
  pattern(core, 1, CALM);
  expect(pattern(core, 10, { ...CALM, answering: [2] })).toBe("....iiiihh");
});

test("a read round takes the place of an idle heartbeat", () => {
  const core = idleLeader();
  pattern(core, 5);
  expect(answer(core, core.read(1))?.idleMs).toBe(IDLE_MS);
  expect(pattern(core, 8)).toBe(".......i");
});

test("a leader waits a whole timeout for its quorum after the answers were due", () => {
  expect(ticksUntil(idleLeader(), "follower", { answering: [] })).toBe(7 + 12);
});

test("a follower's timeout begins after the announced silence, in its own ticks", () => {
  const timeoutOf = (idleMs: number | undefined, tickMs: number): number => {
    const core = new CheckedCore({ term: 1 }, { ...TIMING, tickMs });
    core.receive(2, heartbeat({ term: 1, ...(idleMs && { idleMs }) }));
    return ticksUntil(core, "preCandidate");
  };
  expect(timeoutOf(IDLE_MS, 50)).toBe(timeoutOf(undefined, 50) + 7);
  expect(timeoutOf(IDLE_MS, 100)).toBe(timeoutOf(undefined, 100) + 4);
});

test("a calm leader's silence delays the shortest timeout, and not the longest", () => {
  const core = new CheckedCore({ term: 1 }, TIMING);
  const ticks = Array.from({ length: 100 }, () => {
    core.receive(2, heartbeat({ term: 1, idleMs: 200 }));
    return ticksUntil(core, "preCandidate");
  });
  expect([Math.min(...ticks), Math.max(...ticks)]).toEqual([4 + 13, 24]);
});

test("the ticks that a follower slept through do not count after its leader's death", () => {
  const delayAfter = (sleptMs: number): number => {
    const core = new CheckedCore({ term: 1 }, TIMING);
    core.receive(2, IDLE_HEARTBEAT);
    tick(core, { sleepTicks: 4 });
    core.nowMs += sleptMs;
    core.step({ kind: "peerUnreachable", peer: replica(2) });
    expect(core.core.isIdle).toBe(false);
    return ticksUntil(core, "preCandidate", { afterMs: 40 });
  };
  expect(delayAfter(160)).toBe(delayAfter(0));
});

test("a sleeping follower counts one sleep for a stall of any length", () => {
  const core = new CheckedCore({ term: 1 }, TIMING);
  core.receive(2, IDLE_HEARTBEAT);
  const awake = core.core.clone();
  tick(core, { sleepTicks: 4 });
  tick(core, { afterMs: 60_000 });
  const left = ticksUntil(core, "preCandidate");
  core.core = awake;
  expect(ticksUntil(core, "preCandidate")).toBe(left + 1 + 4);
});

test("a sleeping leader sends its heartbeat at the last waking that is in time", () => {
  const core = idleLeader();
  tick(core, { sleepTicks: 4 });
  expect(pattern(core, 5, { sleepTicks: 4, afterMs: 200 })).toBe("i.i.i");
});

test("log time keeps up with a sleep, and gains less than the guard time by a jump", () => {
  const core = idleLeader();
  const gainBy = (afterMs: number): number => {
    const fromMs = there(core.core.leaderTimeMs);
    tick(core, { sleepTicks: 4, afterMs });
    return there(core.core.leaderTimeMs) - fromMs;
  };
  expect([60_000, 200, 60_000].map(gainBy)).toEqual([100, 200, GUARD_MS - 1]);
});

test.each([
  [50, 12, 4],
  [124, 12, 1],
  [5, 20, 6],
  [5, 1_000, 40],
])("with ticks of %i ms and a timeout of %i, a sleep has %i", (tickMs, min, ticks) => {
  expect(ticksPerSleep(raftConfig({ tickMs, electionTimeoutTicksMin: min }))).toBe(ticks);
});
