/** The search, on a register, against the definition: try every order. */

import { expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { linearize, type Model, type Timed } from "./linearize.ts";

/** A read, a write, or both at once. */
interface Call extends Timed {
  readonly sees: number | undefined;
  readonly writes: number | undefined;
}

const REGISTER: Model<number, Call> = {
  first: 0,
  step: (value, { sees = value, writes = value }) => (sees === value ? [writes] : []),
  keyOf: String,
};

function hasOrder(calls: readonly Call[], value: number): boolean {
  if (calls.every(({ endedAt }) => endedAt === Infinity)) return true;
  return calls.some(
    (call, at) =>
      calls.every(({ endedAt }) => endedAt >= call.startedAt) &&
      REGISTER.step(value, call).some((next) => hasOrder(calls.toSpliced(at, 1), next)),
  );
}

test("the verdict on 10,000 drawn histories is that of trying every order", () => {
  const prng = Prng.fromSeed(1);
  const value = (): number | undefined => (prng.chance(0.4) ? undefined : prng.nextInteger(0, 2));
  const counts = { linearizable: 0, impossible: 0 };
  for (let round = 0; round < 10_000; round++) {
    const calls = Array.from({ length: prng.nextInteger(0, 8) }, (): Call => {
      const startedAt = prng.nextInteger(0, 10);
      const endedAt = prng.chance(0.25) ? Infinity : startedAt + prng.nextInteger(0, 4);
      return { startedAt, endedAt, sees: value(), writes: value() };
    });
    const expected = hasOrder(calls, 0) ? "linearizable" : "impossible";
    expect(linearize(calls, REGISTER).kind, JSON.stringify(calls)).toBe(expected);
    counts[expected]++;
  }
  expect(Math.min(counts.linearizable, counts.impossible)).toBeGreaterThan(2_000);
});

const NEVER_WRITTEN: Call = { startedAt: 1e6, endedAt: 1e6, sees: -1, writes: undefined };

function writes(count: number, timed: (at: number) => Timed): Call[] {
  return Array.from({ length: count }, (_, at) => ({ ...timed(at), sees: undefined, writes: at }));
}

test("a long history costs a few steps for each call, even if its last answer is wrong", () => {
  const calls = writes(5_000, (at) => ({ startedAt: at, endedAt: at + 1.5 }));
  const verdict = linearize([...calls, NEVER_WRITTEN], REGISTER, 4 * calls.length);
  expect(verdict).toEqual({ kind: "impossible", call: NEVER_WRITTEN });
});

test("a search that is given up acquits nobody", () => {
  const calls = writes(20, () => ({ startedAt: 0, endedAt: 1 }));
  expect(linearize([...calls, NEVER_WRITTEN], REGISTER, 1_000)).toEqual({ kind: "undecided" });
});
