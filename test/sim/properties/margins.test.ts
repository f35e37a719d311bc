// What may be lost, or changed, in a simulated cluster: the operator's own margin.
import { expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import {
  type Configuration,
  configurationOf,
  configurationToBytes,
} from "../../../src/directory/raft/configuration.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import { replicaOf } from "../../../src/directory/replica/host.ts";
import { logEntry } from "../../kit/values.ts";
import { GroupHistory } from "./group-history.ts";
import { Margins } from "./margins.ts";

const GROUP = 1 as GroupId;
const ids = (...numbers: readonly number[]): ServerId[] => numbers as ServerId[];
const lost = (...numbers: readonly number[]): ReadonlySet<ServerId> => new Set(ids(...numbers));
const BORN = configurationOf(ids(1, 2, 3).map(replicaOf));

function removal(asOf: number, ...servers: readonly number[]) {
  const removeServerIds = ids(...servers);
  const change = { addServerIds: [], promoteServerIds: [], removeServerIds };
  return { group: GROUP, ...change, asOf, dryRun: false };
}

function entryOf(configuration: Configuration): Entry {
  return { ...logEntry(1, 1, 0, configurationToBytes(configuration)), kind: "configuration" };
}

test("a minority may be lost, of each group's configuration", () => {
  const small = new GroupHistory(0 as GroupId, configurationOf(ids(1, 2).map(replicaOf)));
  const margins = new Margins([new GroupHistory(GROUP, BORN)]);
  expect(margins.canLose(lost(3))).toBe(true);
  expect(margins.canLose(lost(2, 3))).toBe(false);
  expect(new Margins([new GroupHistory(GROUP, BORN), small]).canLose(lost(2))).toBe(false);
});

test("what was asked for may come to be until another change has", () => {
  const history = new GroupHistory(GROUP, BORN);
  const margins = new Margins([history]);
  expect(margins.allows(removal(0, 1), lost())).toBe(true);
  expect(margins.canLose(lost(3))).toBe(false);
  const other = { ...BORN, learners: [replicaOf(4 as ServerId)], changeCount: 1 };
  const entry = entryOf({ ...other, lastReplicaId: replicaOf(4 as ServerId) });
  history.noteMade({ entry, prevTerm: 0, stampedMs: 0 });
  expect(margins.canLose(lost(3))).toBe(false);
  history.noteCommitted(entry, 1);
  expect(margins.canLose(lost(3))).toBe(true);
});

test("what some leader has made may come to be until something else stands there", () => {
  const history = new GroupHistory(GROUP, BORN);
  const joint = {
    ...BORN,
    voters: ids(1, 2).map(replicaOf),
    outgoing: BORN.voters,
    changeCount: 1,
  };
  history.noteMade({ entry: entryOf(joint), prevTerm: 0, stampedMs: 0 });
  const margins = new Margins([history]);
  expect(margins.canLose(lost(2))).toBe(false);
  history.noteCommitted({ ...entryOf(BORN), kind: "command" }, 2);
  expect(margins.canLose(lost(2))).toBe(true);
});

test("nothing is asked for that needs one who is lost; what would be refused may be asked", () => {
  const margins = new Margins([new GroupHistory(GROUP, BORN)]);
  expect(margins.allows(removal(0, 1), lost(3))).toBe(false);
  expect(margins.allows(removal(0, 3), lost(3))).toBe(true);
  expect(margins.allows(removal(7, 1), lost(3))).toBe(true);
});

test("two groups keep a voter in common that is not lost", () => {
  const other = new GroupHistory(0 as GroupId, configurationOf(ids(1, 4, 5).map(replicaOf)));
  const margins = new Margins([new GroupHistory(GROUP, BORN), other]);
  expect(margins.canLose(lost(1))).toBe(false);
  expect(margins.canLose(lost(3, 4))).toBe(true);
  expect(margins.allows(removal(0, 1), lost())).toBe(false);
  expect(margins.allows(removal(0, 2), lost())).toBe(true);
});
