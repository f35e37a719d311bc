// Every test file is run by exactly one project of vitest.config.ts, so none is lost or run twice.
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { z } from "zod";

const TESTS = fileURLToPath(new URL(".", import.meta.url));
const VITEST = path.join(TESTS, "../node_modules/vitest/vitest.mjs");
const Listing = z.array(z.object({ file: z.string(), projectName: z.string() }));

test("every test file belongs to exactly one project", { timeout: 120_000 }, () => {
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
  for (const { projectName } of listing) expect(projectName).toMatch(/^(quick|long|verify)-/);
});
