// When the warm-up ends, for rates that are given round by round.
import { expect, test } from "vitest";
import { WARM_UP_ROUNDS_MAX, warmUp } from "./warm-up.ts";

function contestant(name: string, rates: readonly number[], isPrecompiled = false) {
  const round = () => Promise.resolve(rates[one.rounds++] ?? rates.at(-1) ?? 0);
  const one: { rounds: number } = { rounds: 0 };
  return Object.assign(one, { name, isPrecompiled, round });
}

test.each([
  ["level", [100], 3],
  ["rising", [30, 50, 70, 100], 6],
  ["rising after a slow round", [50, 70, 60, 100], 6],
  ["falling", [100, 70], 5],
])("a %s rate is warmed up until it has settled", async (name, rates, rounds) => {
  const one = contestant(name, rates);
  expect(await warmUp([one])).toEqual([]);
  expect(one.rounds).toBe(rounds);
});

test("the warm-up is bounded, and as long for every contestant that has a compiler", async () => {
  const rising = Array.from({ length: 2 * WARM_UP_ROUNDS_MAX }, (_, at) => 2 ** at);
  const all = [contestant("ours", [1]), contestant("etcd", [1], true), contestant("bare", rising)];
  expect(await warmUp(all)).toEqual(["bare"]);
  expect(all.map(({ rounds }) => rounds)).toEqual([WARM_UP_ROUNDS_MAX, 3, WARM_UP_ROUNDS_MAX]);
});
