/** Lease reads (Ongaro §6.4.1; R30, R31). Here the clock moves only when a test moves it. */

import { expect, test } from "vitest";
import type { Message } from "../../../src/directory/raft/messages.ts";
import type { Output } from "../../../src/directory/raft/output.ts";
import {
  accepted,
  CheckedCore,
  heartbeat,
  heartbeatReply,
  preVote,
  preVoteReply,
  readyLeader,
  replica,
  requestVote,
  voteReply,
} from "./checked-core.ts";

const START_MS = 10_000;
/** The shortest election timeout. */
const PROMISE_MS = 500;
const EMPTY_LOG = { lastIndex: 0, lastTerm: 0 };
const VOTE = requestVote({ term: 2, ...EMPTY_LOG });
const PRE_VOTE = preVote({ term: 1, nextTerm: 3, ...EMPTY_LOG });

function longStarted(): CheckedCore {
  const core = new CheckedCore({}, { leaseReads: true });
  core.tick();
  core.nowMs = START_MS;
  return core;
}

function newFollower(): CheckedCore {
  const core = longStarted();
  core.receive(2, heartbeat({ term: 1 }));
  core.persistAll();
  return core;
}

function newLeader({ isReady = true } = {}): CheckedCore {
  const core = longStarted();
  core.campaign();
  core.receive(2, preVoteReply({ term: 0, granted: true }));
  core.persistAll();
  core.receive(2, voteReply({ term: 1, granted: true }));
  core.persistAll();
  if (isReady) for (const peer of [2, 3]) core.receive(peer, accepted({ term: 1, matchIndex: 1 }));
  return core;
}

function sent({ sendNow, sendAfterPersist }: Output): Message[] {
  return [...sendNow, ...sendAfterPersist].map(({ message }) => message);
}

/** Ticks; gives an answer to that tick's heartbeat. */
function beat(leader: CheckedCore, promise: { promiseMs?: number } = { promiseMs: PROMISE_MS }) {
  const round = sent(leader.tick()).find((message) => message.kind === "heartbeat")?.round ?? 0;
  return heartbeatReply({ term: 1, round, ...promise });
}

/** Asks a copy, so that no round is left out. */
function readsAtOnce(leader: CheckedCore, afterMs: number): boolean {
  const { core } = leader;
  leader.core = core.clone();
  leader.nowMs = START_MS + afterMs;
  const { readsReady } = leader.read(1);
  leader.core = core;
  return readsReady.length > 0;
}

function grants(voter: CheckedCore, request: Message, afterMs: number): boolean {
  voter.nowMs = START_MS + afterMs;
  return sent(voter.receive(3, request)).some((reply) => "granted" in reply && reply.granted);
}

test("a leader with a quorum's promises answers reads without a round, a follower's too", () => {
  const leader = newLeader();
  expect(readsAtOnce(leader, 0)).toBe(false);
  leader.receive(2, beat(leader));
  expect(leader.read(7)).toMatchObject({ readsReady: [{ readId: 7, readIndex: 1 }], sendNow: [] });
  const asked = leader.receive(3, { kind: "readIndexRequest", term: leader.core.term, readId: 8 });
  expect(sent(asked)).toEqual([{ kind: "readIndexReply", term: 1, readId: 8, readIndex: 1 }]);
});

test("a lease counts from the send of the answered round, less drift, and needs no tick to end", () => {
  const leader = newLeader();
  const late = beat(leader);
  leader.nowMs += 300;
  leader.tick();
  leader.receive(2, late);
  expect([readsAtOnce(leader, 490), readsAtOnce(leader, 491)]).toEqual([true, false]);
});

test("a round that is repeated for its reads counts from its first send", () => {
  const leader = newLeader();
  leader.read(5);
  leader.nowMs += 300;
  expect(leader.receive(2, beat(leader)).readsReady).toHaveLength(1);
  expect([readsAtOnce(leader, 490), readsAtOnce(leader, 491)]).toEqual([true, false]);
});

test("a follower with other settings counts for what it has promised", () => {
  const leader = newLeader();
  leader.receive(2, beat(leader, {}));
  expect(readsAtOnce(leader, 0)).toBe(false);
  leader.receive(2, beat(leader, { promiseMs: 100 }));
  expect([readsAtOnce(leader, 98), readsAtOnce(leader, 99)]).toEqual([true, false]);
});

test("with the option off nothing is promised, and no promise is used", () => {
  const answers = sent(new CheckedCore({}).receive(2, heartbeat({ term: 1 })));
  expect(answers).toStrictEqual([heartbeatReply({ term: 1, round: 1 })]);
  const leader = readyLeader();
  leader.receive(2, beat(leader));
  expect(leader.read(1).readsReady).toEqual([]);
});

test("there is no lease before a commit in the leader's term (§8)", () => {
  const leader = newLeader({ isReady: false });
  leader.receive(2, beat(leader));
  expect(readsAtOnce(leader, 0)).toBe(false);
  leader.receive(2, accepted({ term: 1, matchIndex: 1 }));
  expect(readsAtOnce(leader, 0)).toBe(true);
});

test("a transfer ends the lease for the term: its TimeoutNow may come after it is given up", () => {
  const leader = newLeader();
  leader.receive(2, beat(leader));
  leader.step({ kind: "transfer", target: replica(3) });
  expect(readsAtOnce(leader, 0)).toBe(false);
  for (let i = 0; i < 100; i++) leader.receive(2, beat(leader));
  expect(leader.status).toMatchObject({ role: "leader", transferTarget: undefined });
  expect(readsAtOnce(leader, 0)).toBe(false);
});

test("a joint configuration needs the promises of each half, from its append on (§6)", () => {
  const leader = newLeader();
  leader.receive(3, beat(leader));
  const change = { add: [], promote: [], remove: [replica(3)] };
  leader.step({ kind: "changeMembership", proposalId: 1, asOf: 0, change });
  expect(readsAtOnce(leader, 0)).toBe(false);
  leader.receive(2, beat(leader));
  expect(readsAtOnce(leader, 0)).toBe(true);
});

test("a follower names its promise", () => {
  const answers = sent(newFollower().receive(2, heartbeat({ term: 1 })));
  expect(answers).toEqual([heartbeatReply({ term: 1, round: 1, promiseMs: PROMISE_MS })]);
});

test.each<[string, (follower: CheckedCore) => unknown]>([
  ["ticks that come fast", (core) => core.tick(50)],
  ["a broken connection", (core) => core.step({ kind: "peerUnreachable", peer: replica(2) })],
  ["a higher term", (core) => core.receive(3, voteReply({ term: 2, granted: false }))],
])("a promise outlasts %s", (_, disturb) => {
  for (const request of [PRE_VOTE, VOTE]) {
    const follower = newFollower();
    disturb(follower);
    expect([grants(follower, request, 499), grants(follower, request, 500)]).toEqual([false, true]);
  }
});

test("who has promised does not stand, and does so soon after the promise has ended", () => {
  const follower = newFollower();
  follower.step({ kind: "peerUnreachable", peer: replica(2) });
  follower.tick(50);
  expect(follower.status.role).toBe("follower");
  follower.nowMs += PROMISE_MS;
  follower.tick(4);
  expect(follower.status.role).toBe("preCandidate");
});

test("the election that a leader asks for passes a promise", () => {
  expect(grants(newFollower(), { ...VOTE, isTransfer: true } as Message, 0)).toBe(true);
});

test("a replica that starts grants no vote for the longest election timeout", () => {
  const voter = new CheckedCore({ term: 1 }, { leaseReads: true });
  expect(grants(voter, VOTE, 0)).toBe(false);
  voter.receive(2, heartbeat({ term: 1 }));
  voter.tick(50);
  expect([grants(voter, VOTE, 999), grants(voter, VOTE, 1_000)]).toEqual([false, true]);
});
