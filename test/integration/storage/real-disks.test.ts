// The short form of `npm run disks`.
import { expect, test } from "vitest";
import { FACTS } from "../../chaos/disk/facts.ts";
import { PLANTED, tryPlanted } from "../../chaos/disk/planted.ts";
import { Trial } from "../../chaos/disk/trial.ts";

test.each(Object.entries(FACTS))("the installed LevelDB shows fact %s", async (_, show) => {
  const { isReproduced, what } = await show();
  expect(isReproduced, what).toBe(true);
});

test("after a crash or damage a store has what it told, or takes no part (laws 29, 30)", async () => {
  const shares = { crashes: 0.03, damages: 0.02 };
  const { states, violations } = await Trial.run({ shares }, (trial) => trial.crashLife(1));
  expect(violations.map(({ fault, where, what }) => `${fault}, ${where}: ${what}`)).toEqual([]);
  expect(states).toBeGreaterThan(100);
});

test("a store that does not sync its batches is accused", async () => {
  const planted = PLANTED.find(({ name }) => name === "batches are not synced");
  const { isAccused, what } = await tryPlanted(planted ?? expect.fail("no such fault"));
  expect(isAccused, what).toBe(true);
});
