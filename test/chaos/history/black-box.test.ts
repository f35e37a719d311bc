/**
 * Hand-made histories of a range that begins unowned, with epoch 0 and descriptor revision 3. Calls
 * follow one another, the first at time 0, unless they say when they were.
 */

import { expect, test } from "vitest";
import { judgeBlackBox } from "./black-box.ts";
import type { GrantOutcome, Operation } from "./judge.ts";

type Call = Partial<Operation>;
type Expected = readonly [epoch: number, descriptorRevision: number];

const FREE = { epoch: 0, holder: undefined, isOwned: false, heir: undefined, descriptorMin: 3 };
const FIRST_STATES = new Map(Object.entries({ r: FREE, meant: { ...FREE, heir: "m" } }));
const NEW: Expected = [0, 3];
const OF_A: Expected = [10, 10];

const sees = (epoch: number, owner?: string): Call => ({ kind: "lookup", epoch, owner });
const asks = (nodeId: string, expected: Expected, outcome: GrantOutcome): Call => {
  const [expectedEpoch, expectedDescriptorRevision] = expected;
  return { kind: "grant", nodeId, expectedEpoch, expectedDescriptorRevision, outcome };
};
const grants = (nodeId: string, expected: Expected, revision: number): Call =>
  asks(nodeId, expected, { kind: "granted", revision });
const records = (nodeId: string, expected: Expected): Call =>
  asks(nodeId, expected, { kind: "successorRecorded", revision: 0 });
const mayGrant = (nodeId: string, expected: Expected): Call =>
  asks(nodeId, expected, { kind: "unknown" });
const refused = (reason: string, expected: Expected): Call =>
  asks("b", expected, { kind: "refused", reason });
const done = (kind: "accept" | "release", nodeId: string, epoch: number): Call => {
  return { kind, nodeId, epoch, outcome: { kind: "done", revision: 0 } };
};
const allAlong = (call: Call): Call => ({ ...call, startedAt: 0, endedAt: 100 });
const atOnce = (call: Call): Call => ({ ...call, isImmediate: true }) as Call;

const A = grants("a", NEW, 10);
const RELEASE = done("release", "a", 10);

function judged(calls: readonly Call[]): readonly string[] {
  const operations = calls.map((call, at) => {
    return { client: "c", rangeId: "r", startedAt: at, endedAt: at + 0.5, ...call } as Operation;
  });
  return judgeBlackBox(operations, FIRST_STATES);
}

/** Each is right without its last call. */
const WRONG: Readonly<Record<string, readonly Call[]>> = {
  "a read misses an acknowledged grant": [A, sees(0)],
  "a read misses what another has seen": [allAlong(A), sees(10, "a"), sees(0)],
  "a read shows a grant before it was asked for": [
    { ...A, startedAt: 5, endedAt: 6 },
    sees(10, "a"),
  ],
  "an owner comes that nobody named": [A, sees(20, "b")],
  "a successor has the epoch of the one before": [A, records("b", OF_A), sees(10, "b")],
  "an unowned range forgets its epoch": [A, RELEASE, sees(0)],
  "a lease that had ended is back": [A, sees(10), sees(10, "a")],
  "a release is lost": [A, RELEASE, sees(10, "a")],
  "a release is done twice": [A, RELEASE, RELEASE],
  "another than the owner releases": [A, done("release", "b", 10)],
  "a release of an earlier epoch is done": [A, sees(20, "a"), RELEASE],
  "another than the owner accepts": [A, done("accept", "b", 10)],
  "an owner accepts after its lease": [A, sees(10), done("accept", "a", 10)],
  "two racing grants both win": [allAlong(A), allAlong(grants("b", NEW, 11))],
  "an owned range is granted": [A, grants("b", OF_A, 20)],
  "a grant passes with a stale descriptor": [A, RELEASE, atOnce(grants("b", OF_A, 20))],
  "a grant gives an epoch again": [A, atOnce(grants("b", OF_A, 10))],
  "a grant takes effect twice": [A, RELEASE, sees(20, "a")],
  "a refused grant takes effect": [A, refused("LEASE_HELD", OF_A), sees(20, "b")],
  "a descriptor is stale and then current": [refused("STALE_EPOCH", NEW), A],
  "a lease is said to be held that nobody had": [refused("LEASE_HELD", NEW)],
  "a successor is in the way that nobody named": [A, refused("SUCCESSOR_RECORDED", OF_A)],
  "an unowned range gets a successor": [records("b", NEW)],
  "a replaced successor succeeds": [A, records("b", OF_A), records("c", OF_A), sees(20, "b")],
  "a deposed owner is back": [A, records("b", OF_A), sees(20, "b"), sees(30, "a")],
  "a stranger is told that it owns": [A, asks("b", OF_A, { kind: "alreadyOwner", revision: 0 })],
  "an open grant is seen and then undone": [mayGrant("a", NEW), sees(10, "a"), sees(0)],
  "an open grant acts before it began": [{ ...mayGrant("a", NEW), startedAt: 5 }, sees(10, "a")],
  "an open grant acts though another has won": [mayGrant("b", NEW), A, sees(20, "b")],
  "a grant shows in another range": [A, { ...sees(10, "a"), rangeId: "meant" }],
  "a range is shown that never was": [{ ...sees(0), rangeId: "none" }],
};

test.each(Object.entries(WRONG))("no order is found when %s", (_, calls) => {
  expect(judged(calls.slice(0, -1))).toEqual([]);
  expect(judged(calls)).toEqual([expect.stringMatching(/no order|never was/)]);
});

const RIGHT: Readonly<Record<string, readonly Call[]>> = {
  "a grant is seen before it is answered": [allAlong(A), sees(0), sees(10, "a")],
  "a slow read shows what is long past": [A, RELEASE, allAlong(sees(0))],
  "an open grant never acts": [mayGrant("b", NEW), A, sees(10, "a")],
  "an open grant acts after its caller gave up": [mayGrant("a", NEW), sees(0), sees(10, "a")],
  "the first of two open grants wins": [mayGrant("a", NEW), mayGrant("b", NEW), sees(10, "a")],
  "an open grant shows only by a refusal": [
    A,
    mayGrant("c", OF_A),
    refused("SUCCESSOR_RECORDED", OF_A),
  ],
  "a lease ends unseen": [A, grants("b", [10, 15], 20)],
  "a successor comes and goes unseen": [A, records("b", OF_A), grants("c", [20, 25], 30)],
  "a release goes to the successor": [A, records("b", OF_A), RELEASE, done("accept", "b", 20)],
  "a restarted node gets its range after a gap": [A, sees(10), sees(20, "a")],
  "an owned range is taken at once": [A, atOnce(grants("b", OF_A, 20)), sees(20, "b")],
  "a merge raises the epoch of an unowned range": [sees(0), sees(7)],
  "an import has named the owner": [{ ...sees(10, "m"), rangeId: "meant" }],
};

test.each(Object.entries(RIGHT))("an order is found when %s", (_, calls) => {
  expect(judged(calls)).toEqual([]);
});
