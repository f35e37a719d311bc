/** The short form of `npm run explore`. */

import { expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Group } from "./groups.ts";
import { SCOPES } from "./scopes.ts";
import { search } from "./search.ts";
import { TupleSet } from "./tuple-set.ts";

const SHORT = { statesMax: 3_000, checksSteps: true };

const leaders = ({ memory }: Group): number => new Set(Object.values(memory.past.leaders)).size;
const commits = ({ memory }: Group): number => memory.past.committed.length;

/** A scope that never comes to what it is about would pass, too. */
const REACHES: Record<keyof typeof SCOPES, (group: Group) => boolean> = {
  election: (group) => leaders(group) === 1,
  rivals: (group) => commits(group) === 1,
  "figure-8": (group) => commits(group) === 2,
  "stale-tail": ({ replicas }) => replicas[0]?.core.commitIndex === 1,
  joint: (group) => commits(group) === 3,
  reads: (group) => commits(group) === 2 && group.replicas[0]?.core.status().pendingReads === 1,
  transfer: (group) => leaders(group) === 2,
  snapshot: ({ replicas }) => replicas[2]?.core.base.index === 1,
};

test.each(Object.keys(SCOPES) as (keyof typeof SCOPES)[])("%s begins without harm", (name) => {
  let isReached = false;
  const onState = (group: Group): void => void (isReached ||= REACHES[name](group));
  const statesMax = name === "figure-8" ? 10_000 : SHORT.statesMax;
  expect(search(SCOPES[name], { ...SHORT, statesMax, onState })).not.toHaveProperty("what");
  expect(isReached).toBe(true);
});

test("states that are reached in another order count once", () => {
  // Either follower gives its leader up, or both, or none.
  const scope = { ...SCOPES.joint, budget: { disconnect: 2 } };
  expect(search(scope, SHORT)).toEqual({ kind: "exhausted", states: 4, depth: 2 });
  expect(search(scope, { ...SHORT, statesMax: 2 }).kind).toBe("cutShort");
});

test("a set of tuples knows what a set of their texts knows", () => {
  const prng = Prng.fromSeed(1);
  const tuples = new TupleSet(3);
  const texts = new Set<string>();
  for (let round = 0; round < 3_000; round++) {
    const tuple = [0, 1, 2].map(() => prng.nextInteger(0, 12));
    expect(tuples.add(tuple)).toBe(!texts.has(tuple.join()));
    texts.add(tuple.join());
  }
  expect(tuples.size).toBe(texts.size);
});
