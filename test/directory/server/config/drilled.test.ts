// The drill of law 47 says what happens when any setting changes in a running cluster.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { SETTINGS } from "../../../../src/directory/server/config/settings.ts";
import { ROLLED, WITH_OWN_STEPS } from "../../../integration/drill/setting-changes.ts";

test("every setting has an entry in test/integration/drill/setting-changes.ts", () => {
  const others = Object.values(WITH_OWN_STEPS).flatMap((names) => names.split(/\s+/));
  const all = SETTINGS.map(({ path }) => path);
  expect(new Set([...Object.keys(ROLLED), ...others])).toEqual(new Set(all));
});

test.each(Object.entries(WITH_OWN_STEPS))("the drill's %s names its settings", (file, names) => {
  const text = readFileSync(new URL(`../../../integration/drill/${file}`, import.meta.url), "utf8");
  expect(names.split(/\s+/).filter((name) => !text.includes(name))).toEqual([]);
});
