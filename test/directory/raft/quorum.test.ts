import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { LogIndex, ReplicaId } from "../../../src/common/base/brands.ts";
import { type Configuration, NO_CONFIGURATION } from "../../../src/directory/raft/configuration.ts";
import { isQuorum, quorumIndex, quorumSize } from "../../../src/directory/raft/quorum.ts";

test("a quorum is more than half of the voters", () => {
  const sizes = [1, 2, 3, 4, 5, 6, 7].map((voters) => quorumSize(voters));
  expect(sizes).toEqual([1, 2, 2, 3, 3, 4, 4]);
  expect(() => quorumSize(0)).toThrow("a quorum needs voters");
});

test("the quorum index is the highest that a majority holds", () => {
  const cases: readonly (readonly [number[], number])[] = [
    [[7], 7],
    [[7, 3], 3],
    [[7, 3, 5], 5],
    [[0, 0, 9], 0],
    [[4, 4, 9, 2], 4],
    [[1, 2, 3, 4, 5], 3],
    [[5, 5, 5, 0, 0], 5],
  ];
  for (const [matchIndexes, expected] of cases) {
    expect(indexHeldBy(matchIndexes), matchIndexes.join(" ")).toBe(expected);
  }
});

test("the quorum index agrees with sorting", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(50), { minLength: 1, maxLength: 9 }), (indexes) => {
      const descending = indexes.toSorted((a, b) => b - a);
      const expected = descending[Math.floor(indexes.length / 2)];
      expect(indexHeldBy(indexes)).toBe(expected);
    }),
  );
});

test("a joint configuration needs a majority of each half (§6)", () => {
  const joint = jointOf([3, 4, 5], [1, 2, 3]);
  const holders = (...ids: number[]) => isQuorum(joint, (voter) => ids.includes(voter));
  expect(holders(1, 2)).toBe(false);
  expect(holders(4, 5)).toBe(false);
  expect(holders(1, 2, 4)).toBe(false);
  expect(holders(1, 3, 4)).toBe(true);
  expect(holders(1, 2, 4, 5)).toBe(true);
  const at = (...indexes: number[]) =>
    quorumIndex(joint, (voter) => (indexes[voter - 1] ?? 0) as LogIndex);
  expect(at(9, 9, 0, 5, 5)).toBe(5);
  expect(at(2, 3, 0, 9, 9)).toBe(2);
  expect(at(9, 9, 9, 0, 0)).toBe(0);
});

test("without voters there is no quorum, and nothing is held by one", () => {
  expect(isQuorum(NO_CONFIGURATION, () => true)).toBe(false);
  expect(quorumIndex(NO_CONFIGURATION, () => 7 as LogIndex)).toBe(0);
});

test("learners are counted for nothing (Ongaro §4.2.1)", () => {
  const learning = { ...jointOf([1, 2, 3], []), learners: [4, 5] as ReplicaId[] };
  expect(isQuorum(learning, (replica) => [1, 4, 5].includes(replica))).toBe(false);
});

function jointOf(voters: number[], outgoing: number[]): Configuration {
  return {
    voters: voters as ReplicaId[],
    outgoing: outgoing as ReplicaId[],
    learners: [],
    lastReplicaId: 9 as ReplicaId,
    changeCount: 1,
  };
}

/** What a quorum of voters 1, 2, ... holds that hold these. */
function indexHeldBy(indexes: readonly number[]): number {
  const voters = indexes.map((_, at) => at + 1);
  return quorumIndex(jointOf(voters, []), (voter) => indexes[voter - 1] as LogIndex);
}
