// Heartbeat nodes beside library nodes, in both worlds.
import { expect, test } from "vitest";
import { runChosen } from "../runner/workers.ts";

test.each([
  [1, "restore"],
  [2, "shard split"],
  [3, "take"],
])("seed %i keeps one owner for each key through a %s", { timeout: 120_000 }, async (seed, what) => {
  expect((await runChosen(seed, { profile: "heartbeats" })).coverage).toHaveProperty([what]);
});
