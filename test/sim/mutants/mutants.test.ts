import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { parseMutant, patchedTexts, readMutants } from "./mutant.ts";
import { tableWith, unwrittenRows } from "./table.ts";
import { type Finding, SIMULATIONS, Trials } from "./trial.ts";

const MUTANTS = readMutants();
const HEAD = "source: s\nbug: b\n";
const SMALL = parseMutant("07-small.patch", `${HEAD}@@ src/a.ts\n one\n-two\n+$&\n`);

test.each(MUTANTS)("the patch of row $id applies to the source as it is", (mutant) => {
  expect(() => patchedTexts(mutant)).not.toThrow();
});

test("the files that patches import exist", () => {
  const imported = MUTANTS.flatMap(({ hunks }) => hunks).flatMap(({ after, file }) =>
    (after.match(/(?<=from ")\.[^"]+/g) ?? []).map((path) => join(dirname(file), path)),
  );
  expect(imported).not.toEqual([]);
  expect(
    imported.filter((path) => !existsSync(new URL(`../../../${path}`, import.meta.url))),
  ).toEqual([]);
});

test("every row is there once, and at most ten do not apply", () => {
  expect(unwrittenRows(MUTANTS)).toEqual([]);
  expect(new Set(MUTANTS.map(({ id }) => id)).size).toBe(MUTANTS.length);
  expect(MUTANTS.filter(({ lacks }) => lacks !== undefined).length).toBeLessThanOrEqual(10);
});

test("a hunk replaces whole lines, in exactly one place", () => {
  const patched = (text: string): string[] => [...patchedTexts(SMALL, () => text).values()];
  expect(patched("two\none\ntwo\n")).toEqual(["two\none\n$&\n"]);
  expect(() => patched("\none\ntwofold\n")).toThrow("fits no place");
  expect(() => patched("\none\ntwo\none\ntwo\n")).toThrow("fits several places");
});

test.each(["", "@@ src/a.ts\n same\n", "@@ test/a.ts\n-check\n", "lacks: x\n@@ src/a.ts\n-a\n"])(
  "a patch changes the product or says why it cannot, unlike %j",
  (rest) => expect(() => parseMutant("01-bad.patch", HEAD + rest)).toThrow("01-bad.patch"),
);

test.each<[Finding["kind"], Finding["kind"], boolean]>([
  ["accused", "passed", true],
  ["accused", "accused", false],
  ["passed", "passed", false],
])("the mutant %s and the source %s: killed is %s", async (ofMutant, ofSource, killed) => {
  const trials = new Trials({ first: 1, last: 5 }, ({ mutant }) =>
    Promise.resolve({ kind: mutant ? ofMutant : ofSource, seed: 5, what: "", log: "" }),
  );
  expect(await trials.judge(SMALL, ["cores"])).toMatchObject({ killed, seeds: 5 });
});

test("both simulations have their early seeds first, and the source has no seed twice", async () => {
  const runs: string[] = [];
  const trials = new Trials({ first: 1, last: 3_000 }, ({ mutant, simulation, first, last }) => {
    runs.push(`${mutant?.id ?? "source"} ${simulation} ${first}-${last}`);
    const failsAt = simulation === "whole" ? (mutant?.id ?? 8) : Infinity;
    const kind = failsAt <= last ? "accused" : "passed";
    return Promise.resolve({ kind, seed: Math.min(failsAt, last), what: "", log: "" });
  });
  const verdicts = [];
  for (const id of [5, 300, 7]) verdicts.push(await trials.judge({ ...SMALL, id }, SIMULATIONS));
  expect(verdicts).toMatchObject([
    { killed: true, seeds: 205 },
    { killed: false, seeds: 3_300 },
    { killed: true, seeds: 207 },
  ]);
  const controls = runs.filter((run) => run.startsWith("source"));
  expect(controls).toEqual(["source whole 1-5", "source whole 6-300"]);
});

test("a run of some rows keeps the results of the others", () => {
  const three = [7, 8, 9].map((id) => ({ ...SMALL, id }));
  const former = tableWith("", three, { id: 7, what: "killed" });
  expect(tableWith(former, three, { id: 8, what: "SURVIVED" })).toContain(
    "| 7 | s | b | killed |\n| 8 | s | b | SURVIVED |\n| 9 | s | b | not run |",
  );
});
