// The performance page, its chart and the README's table, for good, bad and missing results.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { compareStrings } from "../../../src/common/base/collections/ordered-map.ts";
import { anchors } from "../../docs/markdown.ts";
import { SCENARIOS } from "../options.ts";
import { comparisonOf, comparisonsOf } from "./comparison.ts";
import { HEADLINES, README_ROW_COUNT, README_ROWS, UNLISTED } from "./layout.ts";
import { CHART, PAGE, pagesOf, README } from "./pages.ts";
import { plainFigure } from "./readme.ts";
import { type JsonRow, type Outcome, overRounds, rowsToJson } from "./results.ts";
import { toReport } from "./tables.ts";

const HEADS = SCENARIOS.flatMap(({ rows }) => rows);
const read = (file: string) => readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
const write = (rows: readonly JsonRow[]) => pagesOf(rows, SCENARIOS, read);
const figuresOf = (rows: readonly JsonRow[]) =>
  write(rows)[README].match(/## Performance[^]*?\n## /)?.[0] ?? "";

/** Every figure is 100 unless it is given. Null stands for a failure. */
function runWith(values: Readonly<Record<string, number | null>> = {}): JsonRow[] {
  const outcomeOf = (value: number | null = 100): Outcome =>
    value === null
      ? { kind: "failed", why: "it broke" }
      : { kind: "measured", ours: overRounds([value]), peer: overRounds([100]) };
  const rows = HEADS.map((head) => ({ ...head, outcome: outcomeOf(values[head.name]), note: "" }));
  return rowsToJson(rows, "a machine");
}

test("every row is on the page once, unless it is unlisted", () => {
  const shown = write(runWith())
    [PAGE].split("<!-- end")[0]
    ?.match(/(?<=^\| `|\(`)[\w-]+/gm);
  const names = HEADS.map(({ name }) => name).filter((name) => !UNLISTED.has(name));
  expect(shown?.toSorted(compareStrings)).toEqual(names.toSorted(compareStrings));
});

test("a row is placed by its scenario, and an unknown one is not lost", () => {
  const limit = runWith().filter(({ name }) => name === "limit");
  const page = write([...limit, ...limit.map((row) => ({ ...row, name: "new" }))])[PAGE];
  expect(page).toMatch(/### Lookups and watches[^#]*\| `limit` /);
  expect(page).toMatch(/### Other[^#]*\| `new` /);
});

test.each([
  [
    { "grants-batch": 25, "grant-1": 300 },
    "Grants in batches of 128 | 25 grants/s | 4 times worse than etcd",
  ],
  [
    { "grants-batch": 25, "grant-1": 500 },
    "Latency of one grant | 500 ms | 5 times worse than one etcd write",
  ],
  [
    { "tls-grants": 1, failover: 200 },
    "Outage if the Raft leader is killed | 200 s | 2 times worse",
  ],
  [{ "heartbeat-fleet": 200, "grant-1": 150 }, "10,000 Heartbeat nodes"],
  [{ "grant-1-raw": 200 }, "One grant alone, p50, from raw HTTP/2 | 200 ms"],
  [
    { "grants-batch": 25, "watch-fanout": null },
    "Delay of a change to 1,000 watchers, p99 | the run failed",
  ],
])("with %j the README shows the worst row once, and does not grow", (values, line) => {
  const section = figuresOf(runWith(values));
  expect(section).toContain(`| **Worst:** ${line}`);
  expect(section.split(line)).toHaveLength(2);
  expect(section.match(/^\|/gm)).toHaveLength(2 + README_ROW_COUNT);
});

test("the README's worst row names its subject, whichever row it is", () => {
  const lines = comparisonsOf(runWith()).map(({ row }) => {
    const section = figuresOf(runWith({ [row.name]: null }));
    return section.match(/Worst:\*\* (.*?) \|/)?.[1];
  });
  expect(lines.filter((line) => line === undefined || /^the same/i.test(line))).toEqual([]);
  expect(lines).toContain(
    "150 nodes on limited servers: messages of the nodes in the busiest 10 s",
  );
});

test.each([
  [3, 1],
  [2, 2],
  [1, 3],
])("with %i wins to %i losses, the README has that proportion", (wins, losses) => {
  const rows = comparisonsOf(runWith()).map(({ row }) => row);
  const offered = (row: JsonRow) => README_ROWS.findIndex(([name]) => name === row.name);
  const judged = rows
    .toSorted((a, b) => offered(b) - offered(a))
    .map((row, at) => {
      const doubled = { ...row, ratio: 2 };
      const isWin = (comparisonOf(doubled)?.lead ?? 0) > 1;
      return isWin === at % (wins + losses) < wins ? doubled : { ...row, ratio: 0.5 };
    });
  const section = figuresOf(judged);
  const counts = [/better than \w.* \|$/gm, /worse than \w.* \|$/gm].map(
    (line) => section.match(line)?.length,
  );
  expect(counts).toEqual([2 * wins, 2 * losses]);
});

test.each([
  [0.0829, "s", "83 ms"],
  [1.07, "s", "1.1 s"],
  [2.65, "ms", "2.7 ms"],
  [554, "us", "0.55 ms"],
  [17_400, "grants/s", "17,400 grants/s"],
])("the README shows %d %s as %s", (value, unit, text) => {
  expect(plainFigure(value, unit)).toBe(text);
});

test("failures are listed without their text", () => {
  const page = write(runWith({ "grant-1": null }))[PAGE];
  expect(page).toContain("These could not be measured: `grant-1`.");
  expect(page).not.toContain("it broke");
});

test("floors and aims are in a run's report, and not on the page", () => {
  const rows = runWith({ "grants-batch": 50, "grant-1": null, "grants-256": 101 });
  const report = toReport(rows.filter(({ value }) => value !== 100));
  expect(report).toContain("1 of 3 floors hold.\nThese do not: `grants-batch`.");
  expect(report).toContain("| Floor | Aim | Verdict |");
  expect(write(rows)[PAGE]).not.toMatch(/(?<!-)\b(floor|aim)s?\b/i);
});

test("the headings and the text around the results outlast a run without rows", () => {
  const [empty, full] = [write([]), write(runWith())];
  expect(anchors(empty[PAGE])).toEqual(anchors(read(PAGE)).filter((one) => one !== "other"));
  expect(pagesOf(runWith(), SCENARIOS, (file) => empty[file as typeof PAGE])).toEqual(full);
});

test("a bar goes right for a win and left for a loss, and a figure of zero has none", () => {
  const rows = runWith({ "grants-batch": 50, "grant-1": 25, failover: 0 });
  const chart = write(rows.filter(({ value }) => value !== 100))[CHART];
  const bars = [...chart.matchAll(/"(better|worse)" d="M(\d+) \d+H(\d+)/g)];
  expect(bars.map(([, kind, from, to]) => [kind, Number(to) - Number(from)])).toEqual([
    ["better", 227],
    ["worse", -113],
  ]);
});

test("the layout names only rows that exist", () => {
  const named = [...[...HEADLINES, ...README_ROWS].map(([name]) => name), ...UNLISTED];
  expect(named.filter((name) => !HEADS.some((head) => head.name === name))).toEqual([]);
});
