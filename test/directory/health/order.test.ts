// The order of the list of problems, and the cause that a headline takes from it.
import { expect, test } from "vitest";
import {
  headlineCause,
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
  [["writesRefused", "copiesMissing", "nodeDown"], "node 2 is down"],
  [["rangesUnowned", "nodeDown", "storeFails"], "the store of 2 fails"],
])("the headline for %j is %s", (kinds, cause) => {
  expect(headlineCause(listOf(...kinds))).toBe(cause);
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
