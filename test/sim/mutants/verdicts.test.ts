// The short form of `npm run mutants`: plants two patches and runs real seeds against them.
import { expect, test } from "vitest";
import { defined } from "../../../src/common/base/assert.ts";
import { parseMutant, readMutants } from "./mutant.ts";
import { Trials } from "./trial.ts";

const HEAD = "source: s\nbug: b\n";
const PROCESSES = { timeout: 120_000 };

test("a vote that is written after its term is found by ordinary seeds", PROCESSES, async () => {
  const mutant = defined(
    readMutants().find(({ id }) => id === 2),
    "row 2 has a patch",
  );
  const { what } = await new Trials({ first: 1, last: 20 }).judge(mutant, ["cores"]);
  expect(what).toMatch(/^killed .* R4: /);
});

test("a patch that merely throws is not killed", PROCESSES, async () => {
  const hunk =
    "@@ src/directory/raft/core.ts\n-    dispatch(state, input);\n+    misspelt(state, input);\n";
  const mutant = parseMutant("01-misspelt.patch", HEAD + hunk);
  const { what } = await new Trials({ first: 1, last: 1 }).judge(mutant, ["cores"]);
  expect(what).toMatch(/^VOID .* misspelt is not defined/);
});
