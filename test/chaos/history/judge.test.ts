/**
 * The judge of histories accuses what is planted for it, one way of being wrong per test, and
 * accepts what only looks wrong.
 */

import { expect, test } from "vitest";
import type { Epoch, Incarnation, Revision } from "../../../src/common/base/brands.ts";
import type { Cause, RangeRecord, RevisionChanges } from "../../../src/common/wire/api.ts";
import { record as plainRecord } from "../../library/client/support.ts";
import { judge, type Operation, type Witness } from "./judge.ts";

interface Shape {
  readonly epoch?: number;
  readonly owner?: string | undefined;
  readonly revision?: number;
  readonly accepted?: number;
}

function record({ epoch = 0, owner, revision = 3, accepted = 0 }: Shape): RangeRecord {
  return {
    ...plainRecord({ id: "1.3.0", epoch, node: owner, revision }),
    acceptedEpoch: accepted as Epoch,
  };
}

const FREE = record({});
const OWNED = record({ epoch: 10, owner: "a", revision: 10 });
const ACCEPTED = record({ epoch: 10, owner: "a", revision: 10, accepted: 10 });
const FREED = record({ epoch: 10, revision: 12, accepted: 10 });

function change(
  revision: number,
  cause: Cause,
  before: RangeRecord,
  after: RangeRecord | undefined,
): RevisionChanges {
  return {
    revision: revision as Revision,
    coalescedAfter: undefined,
    changes: [{ before, after, cause }],
  };
}

const WITNESS: Witness = {
  startRevision: 3,
  start: [FREE],
  changes: [
    change(10, "granted", FREE, OWNED),
    change(11, "accepted", OWNED, ACCEPTED),
    change(12, "released", ACCEPTED, FREED),
  ],
};

const at = (startedAt: number): { startedAt: number; endedAt: number; client: string } => ({
  client: "c",
  startedAt,
  endedAt: startedAt + 1,
});

const GRANT: Operation = {
  ...at(1),
  kind: "grant",
  rangeId: "1.3.0",
  nodeId: "a",
  expectedEpoch: 0,
  expectedDescriptorRevision: 3,
  outcome: { kind: "granted", revision: 10 },
};
const hold = (kind: "accept" | "release", startedAt: number, revision: number): Operation => ({
  ...at(startedAt),
  kind,
  rangeId: "1.3.0",
  nodeId: "a",
  epoch: 10,
  outcome: { kind: "done", revision },
});
const LOOKUP: Operation = {
  ...at(3),
  kind: "lookup",
  rangeId: "1.3.0",
  epoch: 10,
  owner: "a",
  revision: 10,
};
const RIGHT: readonly Operation[] = [GRANT, LOOKUP, hold("accept", 5, 11), hold("release", 7, 12)];

test("a right history is accepted", () => {
  expect(judge(RIGHT, WITNESS)).toEqual([]);
});

test("a repeated acceptance is right wherever it is told", () => {
  expect(
    judge(
      [...RIGHT.slice(0, 2), hold("accept", 5, 11), hold("accept", 5, 11), hold("release", 7, 12)],
      WITNESS,
    ),
  ).toEqual([]);
});

test("what was merged with another range is refused to its owner, and was not before", () => {
  const changes = [change(10, "granted", FREE, OWNED), change(13, "merged", OWNED, undefined)];
  const refusedAt = (revision: number): Operation => {
    return { ...hold("accept", 3, revision), outcome: { kind: "refused", revision } } as Operation;
  };
  expect(judge([GRANT, refusedAt(14)], { ...WITNESS, changes })).toEqual([]);
  expect(judge([GRANT, refusedAt(12)], { ...WITNESS, changes })).toHaveLength(1);
});

test("an acceptance may be refused to the owner only if it names the range before a merge", () => {
  const merged = record({ epoch: 10, owner: "a", revision: 13 });
  const changes = [change(10, "granted", FREE, OWNED), change(13, "merged", OWNED, merged)];
  const problems = [10, 13, undefined].map((descriptorRevision) => {
    const outcome = { kind: "refused", revision: 14 };
    const refused = { ...hold("accept", 3, 14), descriptorRevision, outcome } as Operation;
    return judge([GRANT, refused], { ...WITNESS, changes }).length;
  });
  expect(problems).toEqual([0, 1, 1]);
});

test("an unknown outcome may have taken effect, or not", () => {
  const { outcome: _known, ...grant } = GRANT as Extract<Operation, { kind: "grant" }>;
  const unknown: Operation = { ...grant, outcome: { kind: "unknown" } };
  expect(judge([unknown, ...RIGHT.slice(1)], WITNESS)).toEqual([]);
  expect(judge([...RIGHT, { ...unknown, startedAt: 9 }], WITNESS)).toEqual([]);
});

test("a successor that was recorded before the stretch that is judged needs nobody to ask again", () => {
  const successor = { nodeId: "b", incarnation: 2 as Incarnation };
  const start = { ...OWNED, successor };
  const granted = record({ epoch: 13, owner: "b", revision: 13 });
  const changes = [change(13, "granted", start, granted)];
  expect(judge([], { startRevision: 12, start: [start], changes })).toEqual([]);
  expect(judge([], { startRevision: 12, start: [OWNED], changes })).not.toEqual([]);
});

const UNKNOWN = { outcome: { kind: "unknown" }, endedAt: Infinity } as const;
const STALE = { outcome: { kind: "refused", reason: "STALE_EPOCH" } } as const;
const AWAITED = { ...OWNED, successor: { nodeId: "b", incarnation: 1 as Incarnation } };
const ALL = WITNESS.changes;
const GRANTED = change(10, "granted", FREE, OWNED);
const RECORDED = change(11, "successorSet", OWNED, AWAITED);

function but(operation: Operation, changed: Partial<Operation>): Operation {
  return { ...operation, ...changed } as Operation;
}

/** A grant to b of what a owns, answered at 11. */
function second(kind: "granted" | "successorRecorded" | "alreadyOwner"): Operation {
  const expected = { expectedEpoch: 10, expectedDescriptorRevision: 10 };
  return but(GRANT, { ...at(4), ...expected, nodeId: "b", outcome: { kind, revision: 11 } });
}

function grantedAt13(before: RangeRecord, owner: string, epoch = 13): RevisionChanges {
  return change(13, "granted", before, record({ epoch, owner, revision: 13 }));
}

test("a grant may be refused as stale before the one that won is answered", () => {
  const operations = [but(GRANT, { endedAt: 9 }), but(GRANT, STALE), LOOKUP];
  expect(judge(operations, { ...WITNESS, changes: [GRANTED] })).toEqual([]);
});

test("an unknown outcome may record a successor, who is granted the range later", () => {
  const operations = [GRANT, but(second("granted"), UNKNOWN)];
  const changes = [GRANTED, RECORDED, grantedAt13(AWAITED, "b")];
  expect(judge(operations, { ...WITNESS, changes })).toEqual([]);
});

type Wrong = readonly [accusation: string, readonly Operation[], readonly RevisionChanges[]];

const WRONG: Readonly<Record<string, Wrong>> = {
  "an acknowledged grant is lost": ["grant is lost", [GRANT], []],
  "a grant took effect twice": ["nobody asked", RIGHT, [...ALL, grantedAt13(FREED, "a")]],
  "two calls win one grant": ["two calls", [GRANT, GRANT], [GRANTED]],
  "a range that was owned is granted": ["was owned by a", [GRANT, second("granted")], [GRANTED]],
  "a grant passes with another epoch": [
    "expected an epoch",
    [but(GRANT, { expectedEpoch: 2 })],
    [GRANTED],
  ],
  "a grant passes with a stale descriptor": [
    "descriptor was stale",
    [but(GRANT, { expectedDescriptorRevision: 2 })],
    [GRANTED],
  ],
  "a grant was seen before it was asked for": ["not newer", [LOOKUP, but(GRANT, at(5))], [GRANTED]],
  "a refused grant takes effect": ["nobody asked", [but(GRANT, STALE)], [GRANTED]],
  "a current descriptor is called stale": [
    "refused as stale",
    [but(GRANT, STALE), but(LOOKUP, { epoch: 0, owner: undefined })],
    [],
  ],
  "an open grant acts before it began": [
    "precedes its call",
    [LOOKUP, but(GRANT, { ...UNKNOWN, startedAt: 5 })],
    [GRANTED],
  ],
  "an open grant acts though another has won": [
    "nobody asked",
    [...RIGHT, but(GRANT, UNKNOWN)],
    [...ALL, grantedAt13(FREED, "a")],
  ],
  "a stranger is told that it owns": ["did not own", [GRANT, second("alreadyOwner")], [GRANTED]],
  "a successor is lost": ["successor is lost", [GRANT, second("successorRecorded")], [GRANTED]],
  "a successor comes that nobody named": ["nobody asked", [GRANT], [GRANTED, RECORDED]],
  "another than the successor succeeds": [
    "nobody asked",
    [GRANT, second("successorRecorded")],
    [GRANTED, RECORDED, grantedAt13(AWAITED, "c")],
  ],
  "a withdrawn successor succeeds": [
    "nobody asked",
    [GRANT, second("successorRecorded")],
    [GRANTED, RECORDED, change(12, "successorLifted", AWAITED, OWNED), grantedAt13(OWNED, "b")],
  ],
  "a read is older than what was acknowledged before it": [
    "older than 12",
    [...RIGHT, but(LOOKUP, at(20))],
    ALL,
  ],
  "a read shows another owner than the map had": [
    "owner a",
    [...RIGHT, but(LOOKUP, { owner: "b" })],
    ALL,
  ],
  "a read shows an epoch that was not there yet": [
    "had epoch 0",
    [...RIGHT, but(LOOKUP, { revision: 9 })],
    ALL,
  ],
  "a release is lost": ["release is lost", RIGHT, ALL.slice(0, 2)],
  "a release comes that nobody asked for": ["nobody asked", RIGHT.slice(0, 3), ALL],
  "an acceptance is lost": ["acceptance is lost", RIGHT.slice(0, 3), [GRANTED]],
  "a release is done for one that did not hold the range": [
    "did not hold",
    [...RIGHT.slice(0, 3), but(hold("release", 7, 12), { nodeId: "b" })],
    ALL,
  ],
  "its owner is refused": [
    "refused to its owner",
    [GRANT, but(hold("accept", 5, 11), { outcome: { kind: "refused", revision: 11 } })],
    [GRANTED],
  ],
  "an epoch goes back": [
    "epoch 4 after 10",
    RIGHT,
    [...ALL, change(13, "expired", FREED, record({ epoch: 4 }))],
  ],
  "an epoch rises by itself": [
    "without a grant",
    [GRANT],
    [GRANTED, change(13, "expired", OWNED, record({ epoch: 13 }))],
  ],
  "an owner comes without a new epoch": [
    "has epoch 10",
    RIGHT,
    [...ALL, grantedAt13(FREED, "b", 10)],
  ],
  "the watch repeats a revision": ["repeats", RIGHT, [...ALL, ...ALL.slice(2)]],
  "the watch leaves a change out": ["gap", [], [change(12, "expired", OWNED, FREED)]],
};

test.each(Object.entries(WRONG))("it is noticed when %s", (_, wrong) => {
  const [accusation, operations, changes] = wrong;
  expect(judge(operations, { ...WITNESS, changes }).join("\n")).toContain(accusation);
});
