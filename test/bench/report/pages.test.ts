// The performance page and the README's table, for good, bad and missing results.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { SCENARIOS } from "../options.ts";
import { plainFigure } from "./comparison.ts";
import { PAGE_ROWS } from "./layout.ts";
import { PAGE, pagesOf, README } from "./pages.ts";
import { type JsonRow, type Outcome, overRounds, rowsToJson } from "./results.ts";
import { toReport } from "./tables.ts";

const HEADS = SCENARIOS.flatMap(({ rows }) => rows);
const read = (file: string) => readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
const write = (rows: readonly JsonRow[]) => pagesOf(rows, read);
const figuresOf = (rows: readonly JsonRow[]) =>
  write(rows)[README].match(/## Performance[^]*?\n## /)?.[0] ?? "";
const labelsOf = (page: string) => page.match(/(?<=^\| )\w[^|]*(?= \|)/gm);

/** Every figure is 100 unless it is given. Null stands for a failure. */
function runWith(values: Readonly<Record<string, number | null>> = {}): JsonRow[] {
  const outcomeOf = (value: number | null = 100): Outcome =>
    value === null
      ? { kind: "failed", why: "it broke" }
      : { kind: "measured", ours: overRounds([value]), peer: overRounds([100]) };
  const rows = HEADS.map((head) => ({ ...head, outcome: outcomeOf(values[head.name]), note: "" }));
  return rowsToJson(rows, "a machine");
}

test("the page has the rows of the layout, before and after it is written", () => {
  const labels = PAGE_ROWS.map(({ what }) => what);
  expect(labelsOf(read(PAGE))).toEqual(labels);
  expect(labelsOf(write(runWith())[PAGE])).toEqual(labels);
});

test.each([
  [{ "grants-batch": 25 }, "| 25 grants/s | 100 grants/s | 4 times worse than etcd's"],
  [{ "grant-1": 25 }, "| 25 ms | 100 ms | 4 times better than one etcd write |"],
  [{ failover: 102 }, "| 102 s | 100 s | level with etcd |"],
  [{ "gray-failures": 0 }, "| 0 leases | 100 leases | better than etcd |"],
  [{ "node-failover": -0.9 }, "10 s leases | 9.1 s |  |  |"],
  [{ "grant-1": null }, "| Latency of one grant | the run failed |  |  |"],
])("with %j the page says %s", (values, line) => {
  const page = write(runWith(values))[PAGE];
  expect(page).toContain(line);
  expect(page).not.toContain("it broke");
});

test("a run that lacks a row of the page is rejected", () => {
  const rows = runWith().filter(({ name }) => name !== "sidecar");
  expect(() => write(rows)).toThrow("the run lacks sidecar");
});

test.each([
  [
    { "grants-batch": 25, "grant-1": 300 },
    "Grants in batches of 128 | 25 grants/s | 4 times worse",
  ],
  [{ "grants-batch": 25, "grant-1": 500 }, "Latency of one grant | 500 ms | 5 times worse"],
  [{ "tls-grants": 1, failover: 200 }, "Outage if the Raft leader is killed | 200 s | 2 times"],
  [{ "grants-batch": 25, "grant-1": null }, "Latency of one grant | the run failed"],
])("with %j the README shows the worst row once", (values, line) => {
  const section = figuresOf(runWith(values));
  expect(section).toContain(`| **Worst:** ${line}`);
  expect(section.split(line)).toHaveLength(2);
});

test("the README counts only wins over other software", () => {
  expect(figuresOf(runWith({ failover: 1, "tls-grants": 200 }))).toContain("Cadastre wins 1.");
});

test.each([
  [0.0829, "s", "83 ms"],
  [1.07, "s", "1.1 s"],
  [2.65, "ms", "2.7 ms"],
  [554, "us", "0.55 ms"],
  [17_400, "grants/s", "17,400 grants/s"],
])("%d %s is shown as %s", (value, unit, text) => {
  expect(plainFigure(value, unit)).toBe(text);
});

test("a spread has the unit of its figure", () => {
  expect(plainFigure(0.966, "s", { min: 0.75, max: 1.15 })).toBe("966 ms (750–1,150)");
});

test("floors and aims are in a run's report, and not on the page", () => {
  const rows = runWith({ "grants-batch": 50, "grant-1": null, "grants-256": 101 });
  const report = toReport(rows.filter(({ value }) => value !== 100));
  expect(report).toContain("1 of 3 floors hold.\nThese do not: `grants-batch`.");
  expect(report).toContain("| Floor | Aim | Verdict |");
  expect(write(rows)[PAGE]).not.toMatch(/(?<!-)\b(floor|aim)s?\b/i);
});

test("writing again replaces all that an earlier run has written", () => {
  const earlier = write(runWith({ "grant-1": null, renewals: 900 }));
  expect(pagesOf(runWith(), (file) => earlier[file as typeof PAGE])).toEqual(write(runWith()));
});
