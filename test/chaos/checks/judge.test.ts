/**
 * Positive controls: the judge accepts a right round, and accuses what is planted in it by the name
 * of what is broken.
 */

import { expect, test } from "vitest";
import type { Revision } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { Cause, Header, RangeRecord, WatchFrame } from "../../../src/common/wire/api.ts";
import type { Operation } from "../history/judge.ts";
import { record, type RecordFields } from "../../library/client/support.ts";
import { judgeRound, type ReadSeen, type RoundSeen } from "./judge.ts";
import { WitnessedMap } from "./witnessed-map.ts";

function range(fields: RecordFields): RangeRecord {
  return record({ id: "1.3.0", revision: 3, ...fields });
}

const FREE = range({});
const OWNED = range({ epoch: 10, node: "a", revision: 10 });
const FREED = range({ epoch: 10, revision: 12 });
const AGAIN = range({ epoch: 14, node: "b", revision: 14 });

function headerAt(revision: number): Header {
  return { group: 1, revision } as Header;
}

function frame(revision: number, rest: object): WatchFrame {
  return { header: headerAt(revision), resumeToken: undefined, ...rest } as WatchFrame;
}

const SNAPSHOT = frame(3, {
  kind: "snapshot",
  ranges: [FREE],
  first: true,
  last: true,
  afterCompaction: false,
});

function changed(
  revision: number,
  cause: Cause,
  before: RangeRecord,
  after: RangeRecord,
): WatchFrame {
  const revisions = [{ revision, changes: [{ before, after, cause }] }];
  return frame(revision, { kind: "changes", revisions, continues: false });
}

const FRAMES = [
  SNAPSHOT,
  changed(10, "granted", FREE, OWNED),
  changed(12, "released", OWNED, FREED),
  changed(14, "granted", FREED, AGAIN),
  frame(15, { kind: "progress" }),
];

const grant = (startedAt: number, revision: number, nodeId: string, expected: RangeRecord) => {
  const { epoch, descriptorRevision } = expected.descriptor;
  const operation: Operation = {
    client: "c",
    kind: "grant",
    startedAt,
    endedAt: startedAt + 1,
    rangeId: "1.3.0",
    nodeId,
    expectedEpoch: epoch,
    expectedDescriptorRevision: descriptorRevision,
    outcome: { kind: "granted", revision },
  };
  return operation;
};

const OPERATIONS: readonly Operation[] = [
  grant(1, 10, "a", FREE),
  {
    client: "a-1",
    kind: "release",
    startedAt: 3,
    endedAt: 4,
    rangeId: "1.3.0",
    nodeId: "a",
    epoch: 10,
    outcome: { kind: "done", revision: 12 },
  },
  grant(5, 14, "b", FREED),
];

function lookup(startedAt: number, revision: number, shown: RangeRecord): ReadSeen {
  const { descriptor, intendedNodeId } = shown;
  const route = { descriptor, addresses: [], intendedNodeId };
  const answer = { header: headerAt(revision), staleness: undefined, route };
  const read = { kind: "linearizable" } as const;
  return {
    client: "c",
    method: "lookup",
    request: { keyspace: "k", key: utf8ToBytes("x"), read } as ReadSeen["request"],
    answer,
    startedAt,
    endedAt: startedAt + 0.5,
    isDirect: false,
  };
}

const READS = [lookup(2, 10, OWNED), lookup(7, 14, AGAIN)];

function round(
  planted: Partial<Omit<RoundSeen, "map">> & { readonly frames?: readonly WatchFrame[] } = {},
): RoundSeen {
  const { frames = FRAMES, ...rest } = planted;
  const map = new WitnessedMap();
  for (const one of frames) map.onFrame(one);
  const watches = [{ watcher: "w", scope: {}, frames }];
  return { map, operations: OPERATIONS, reads: READS, watches, ...rest };
}

function accused(seen: RoundSeen): readonly string[] {
  return [...new Set(judgeRound(seen).map(({ check }) => check))].toSorted((a, b) =>
    a < b ? -1 : 1,
  );
}

test("a right round is accepted", () => {
  expect(judgeRound(round())).toEqual([]);
});

test("a stale reader is accused: it shows the map as it was before what it knew (law 19)", () => {
  const stale = { ...lookup(8, 10, OWNED), client: "other" };
  expect(accused(round({ reads: [...READS, stale] }))).toEqual([
    "linearizable",
    "positions",
    "reads",
  ]);
});

test("a reader that lags and says so is not", () => {
  const { request, ...rest } = lookup(8, 10, OWNED);
  const read = { kind: "local" } as const;
  const local = { ...rest, isDirect: true, request: { ...request, read } };
  const tooOld = { ...local, answer: { ...local.answer, header: headerAt(1) } };
  expect(accused(round({ reads: [...READS, local, tooOld] }))).toEqual([]);
  const byLibrary = { ...tooOld, isDirect: false };
  expect(accused(round({ reads: [...READS, byLibrary] }))).toEqual(["client-order"]);
});

test("a client whose present goes back is accused, a direct word of one server is not", () => {
  const { request, ...rest } = lookup(8, 12, FREED);
  const read = { kind: "atLeast", revision: 12 as Revision } as const;
  const back = { ...rest, request: { ...request, read } };
  expect(accused(round({ reads: [...READS, back] }))).toEqual(["client-order"]);
  expect(accused(round({ reads: [...READS, { ...back, isDirect: true }] }))).toEqual([]);
});

test("a read that shows what was never so is accused", () => {
  expect(accused(round({ reads: [lookup(7, 14, OWNED)] }))).toEqual([
    "linearizable",
    "positions",
    "reads",
  ]);
});

test("an acknowledged write that is lost is accused", () => {
  const frames = [...FRAMES.slice(0, 3), frame(15, { kind: "progress" })];
  expect(accused(round({ frames, reads: [] }))).toEqual(["positions"]);
});

test("a range that is granted twice at once is accused, by its epoch and by its owners", () => {
  const twice = changed(14, "granted", OWNED, range({ epoch: 10, node: "b", revision: 14 }));
  const frames = [...FRAMES.slice(0, 2), twice];
  const seen = round({ frames, operations: [grant(1, 10, "a", FREE)], reads: [] });
  expect(accused(seen)).toEqual(["epochs", "positions"]);
});

test("an epoch that comes again is accused", () => {
  const again = changed(16, "granted", AGAIN, range({ epoch: 10, node: "a", revision: 16 }));
  expect(accused(round({ frames: [...FRAMES, again] }))).toContain("epochs");
});

test("a range that shrinks without a neighbour is accused", () => {
  const shrunk = range({ epoch: 14, node: "b", revision: 16, end: "m" });
  expect(accused(round({ frames: [...FRAMES, changed(16, "accepted", AGAIN, shrunk)] }))).toContain(
    "tiling",
  );
});

test.each<[string, readonly WatchFrame[]]>([
  ["misses a revision", FRAMES.toSpliced(2, 1)],
  ["tells a revision twice", FRAMES.toSpliced(2, 0, ...FRAMES.slice(1, 2))],
  ["tells revisions in another order", FRAMES.toSpliced(1, 2, ...FRAMES.slice(1, 3).toReversed())],
  ["starts over and does not say so", [...FRAMES, SNAPSHOT]],
])("a watch that %s is accused", (_, frames) => {
  expect(accused(round({ watches: [{ watcher: "w", scope: {}, frames }] }))).toEqual(["watch"]);
});

test("a witness that starts over or goes back is accused itself", () => {
  expect(accused(round({ frames: [...FRAMES, SNAPSHOT] }))).toEqual(["watch"]);
  expect(accused(round({ frames: [...FRAMES, ...FRAMES.slice(3, 4)] }))).toEqual(["watch"]);
});
