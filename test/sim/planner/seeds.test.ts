// Each fault of the planner's checker once, with a load of its own, and proof that it can accuse.
import { describe, expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { runPlannerSeed } from "./run-planner-seed.ts";
import { KEYSPACE, type Stage } from "./stage.ts";
import { TROUBLES } from "./troubles.ts";

const SLOW = { timeout: 900_000 };
/** An even load, and no fault. */
const CALM = 72;

test.for(Object.keys(TROUBLES).map((name, at) => [name, 36 + at] as const))(
  "%s, seed %d",
  SLOW,
  async ([name, seed]) => {
    expect((await runPlannerSeed(seed)).coverage).toHaveProperty([`trouble ${name}`]);
  },
);

test.for([
  ["a range is only halved for the trial of a node that keeps failing", 20],
  ["a load that was given up stays listed although its node passes a trial", 28],
  ["nodes that differ by one range do not pass it round for ever", 64],
] as const)("%s", SLOW, async ([, seed]) => {
  await expect(runPlannerSeed(seed)).resolves.toHaveProperty("hash");
});

describe("the checker accuses a run", () => {
  test("in which a range is split every minute", SLOW, async () => {
    const plant = async (stage: Stage) => {
      const { directory, ownership } = stage.operator.client;
      const key = `z${1e12 + stage.nowMs}`;
      const { descriptor } = (await stage.run(directory.lookup({ keyspace: KEYSPACE, key }))).route;
      const range = { group: descriptor.group, range: expectedOf(descriptor) };
      await stage.run(
        ownership.splitRange({ ...range, splitKey: utf8ToBytes(key) }).catch(() => {}),
      );
    };
    await expect(runPlannerSeed(CALM, { plant })).rejects.toThrow("property 75");
  });

  test("in which requests fail under a healthy verdict", SLOW, async () => {
    const plant = async (stage: Stage) => void (stage.ask = async () => 0.5);
    await expect(runPlannerSeed(CALM, { plant })).rejects.toThrow("the verdict is healthy");
  });
});
