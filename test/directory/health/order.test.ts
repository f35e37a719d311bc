// The order of the list of problems, and the cause that a headline takes from it.
import { expect, test } from "vitest";
import { verdictOf } from "../../../src/common/base/verdict.ts";
import {
  headlineCause,
  PROBLEM_KINDS,
  type ProblemKind,
  problemsOf,
} from "../../../src/directory/health/problems.ts";

function listOf(...kinds: ProblemKind[]) {
  return problemsOf(kinds.map((kind, at) => ({ kind, subject: String(at), cause: "" })));
}

test.each<[ProblemKind[], string | undefined]>([
  [["nodeDown", "clusterSlow"], undefined],
  [["noLeader", "diskHung"], "the disk of server 1 hangs"],
  [["noQuorum", "serverDown", "serverDown"], "server 1 is out of service (and 1 more)"],
  [["noQuorum", "alarmsFail", "backupsFail"], "the root group has no quorum"],
  [["writesRefused", "copiesMissing", "nodeDown"], "keyspace 0: writes are refused in 0 ranges"],
  [["rangesUnowned", "alarmsFail", "storeFails"], "keyspace 0: no owner for 0 of 0 ranges"],
  [["copiesMissing", "nodeDown", "storeFails"], "the store of 2 fails"],
  [["copiesMissing", "alarmsFail", "diskSlow"], "keyspace 0: 0 of 0 copies missing"],
])("the headline for %j is %s", (kinds, cause) => {
  expect(headlineCause(listOf(...kinds))).toBe(cause);
});

test("every critical problem takes the headline from every warning", () => {
  const all = listOf(...PROBLEM_KINDS);
  const outages = all.filter(({ severity }) => severity === "critical");
  const warnings = all.filter(({ severity }) => severity === "warning");
  for (const outage of outages.filter((one) => verdictOf([one]) === "degraded")) {
    expect(headlineCause([...warnings, outage])).toBe(outage.summary);
  }
});

test("of two keyspaces without owners, the headline names the larger outage", () => {
  const unowned = { kind: "rangesUnowned", cause: "", total: 16 } as const;
  const problems = problemsOf([
    { ...unowned, subject: "a", count: 1 },
    { ...unowned, subject: "b", count: 16 },
  ]);
  expect(headlineCause(problems)).toBe("keyspace b: no owner for 16 of 16 ranges (and 1 more)");
});

test("a critical problem of a later release takes the headline from a known warning", () => {
  const later = { kind: "later", severity: "critical", summary: "all is lost", count: 0 };
  expect(headlineCause([...listOf("serverDown"), later])).toBe("all is lost");
});

test("many dead nodes do not push their effects out of a list that is cut short", () => {
  const problems = listOf(...Array<ProblemKind>(2_000).fill("nodeDown"), "rangesUnowned");
  expect(problems.findIndex(({ kind }) => kind === "rangesUnowned")).toBe(5);
  expect(problems).toHaveLength(2_001);
});

test("a lost quorum or leader comes first, and then causes come before their effects", () => {
  const problems = listOf("rangesUnowned", "serverDown", "noLeader", "diskHung", "noQuorum");
  expect(problems.map(({ kind }) => kind)).toEqual([
    "noQuorum",
    "noLeader",
    "diskHung",
    "serverDown",
    "rangesUnowned",
  ]);
});
