// How the builds of a run with `--vs RELEASE` take turns.
import { expect, test } from "vitest";
import { runInTurns } from "./turns.ts";
import type { Answer } from "./worker.ts";

test("builds take one round each in turn, and one that has ended is passed over", async () => {
  const order: string[] = [];
  const worker = (build: string, rounds: number) => ({
    takeTurn: (): Promise<Answer | "paused"> => {
      order.push(build);
      return Promise.resolve(--rounds > 0 ? "paused" : { ok: false, error: build });
    },
  });
  const answers = await runInTurns([worker("a", 3), worker("b", 1), worker("c", 2)], "x", 1_000);
  expect(order.join("")).toBe("abcaca");
  expect(answers.map((answer) => !answer.ok && answer.error)).toEqual(["a", "b", "c"]);
});
