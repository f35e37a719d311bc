// Every test file is run by exactly one project of vitest.config.ts, so none is lost or run twice.
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { z } from "zod";
import { readTimes } from "./file-times.ts";
import { isAmong, namesIn, SHARED_SOURCES, SLOW_TESTS } from "./slow-tests.ts";
import { LISTS, ROOT, testFiles, tiersOf } from "./tiers.ts";

const TESTS = fileURLToPath(new URL("..", import.meta.url));
const VITEST = path.join(TESTS, "../node_modules/vitest/vitest.mjs");
const Listing = z.array(z.object({ file: z.string(), projectName: z.string() }));

test("every test file belongs to exactly one project", () => {
  const config = `--config=${path.join(TESTS, "vitest.config.ts")}`;
  const json = execFileSync(process.execPath, [VITEST, "list", config, "--filesOnly", "--json"], {
    env: { ...process.env, CADASTRE_SAMPLE_MAPS: TESTS },
    encoding: "utf8",
  });
  const listing = Listing.parse(JSON.parse(json));
  const files = readdirSync(TESTS, { recursive: true, encoding: "utf8" }).filter((file) =>
    /\.(test|spec)\.[cm]?[jt]s$/.test(file),
  );
  const listed = listing.map(({ file }) => path.relative(TESTS, file));
  expect(new Set(listed)).toEqual(new Set(files));
  expect(listed.filter((file, at) => listed.indexOf(file) !== at)).toEqual([]);
  const tour = listing.find(({ file }) => file.endsWith("integration/demo/tour.test.ts"));
  expect(tour?.projectName, "npm test runs the main job").toBe("quick-processes");
  // The npm scripts select projects by these prefixes.
  for (const { projectName } of listing) expect(projectName).toMatch(/^(quick|gate|verify)-/);
});

test("every name in the tables stands for something", () => {
  const files = testFiles();
  const tests = [...Object.values(LISTS), ...SLOW_TESTS.map((row) => row.tests)].flatMap(namesIn);
  expect(tests.filter((name) => !files.some((file) => isAmong(file, name)))).toEqual([]);
  const sources = [SHARED_SOURCES, ...SLOW_TESTS.map((row) => row.sources)].flatMap(namesIn);
  expect(sources.filter((name) => !existsSync(path.join(ROOT, name)))).toEqual([]);
});

test("few files lack their seconds (if not: RECORD_SECONDS=1 npm test -- FILE...)", () => {
  const times = readTimes(ROOT);
  const lacking = testFiles().filter((file) => !times.has(file));
  expect(lacking.length, lacking.join(" ")).toBeLessThan(times.size / 20);
});

test.each([
  [11, ["a/new", "a/short", "a/middle", "b/only"]],
  [12, ["a/new", "a/short", "b/only"]],
])("beside 89 s of other unit tests, one of %i s leaves %j in npm test", (middle, quick) => {
  const fileOf = (name: string) => `test/${name}.test.ts`;
  const seconds = {
    "a/short": 1,
    "a/middle": middle,
    "a/long": 48,
    "b/only": 40,
    "sim/week/w": 900,
  };
  const times = new Map(Object.entries(seconds).map(([name, time]) => [fileOf(name), time]));
  const tiers = tiersOf([fileOf("a/new"), fileOf("integration/new"), ...times.keys()], times);
  expect(tiers.quick).toEqual(quick.map(fileOf));
  expect(tiers.gate).toContain(fileOf("integration/new"));
  expect(tiers.verify).toEqual([fileOf("sim/week/w")]);
});
