// One invented listing of CockroachDB's ranges in each of the shell's formats, and damaged.
import { expect, test } from "vitest";
import { importMap } from "../../../src/cli/importers/import-map.ts";
import { summaryLines } from "../../../src/cli/importers/summary.ts";
import { findingsOf, importDetected, kindsOf, rangeTexts } from "./maps.ts";

const ODD = String.raw`/10/"a|\",–"`;
const NAMES = ["start_key", "end_key", "range_id", "replicas", "lease_holder"];
const ROWS = [
  ["NULL", "/9", "41", "{1,2,10}", "1"],
  [ODD, "NULL", "43", "{2,3,10}", "10"],
  ["/9", ODD, "42", "{1,2,3}", "2"],
];

const lines = (print: (cells: string[]) => string): string =>
  [NAMES, ...ROWS].map((cells) => `${print(cells)}\n`).join("");
const csv = (cell: string): string =>
  /[",]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell;
const PLAIN = lines((cells) => `  ${cells.join(" | ")}`);
const TABLE = `${PLAIN.replace("\n", "\n---+---\n")}(3 rows)\n`;
const OBJECTS = ROWS.map((cells) => Object.fromEntries(NAMES.map((name, at) => [name, cells[at]])));
const NDJSON = OBJECTS.map((row) => `${JSON.stringify(row)}\n`).join("");

/** Every range holds a part of two tables or indexes, and the rows are ordered by those. */
const repeatedBy = (column: string): string =>
  [[...NAMES, column], ...["bins", "lids"].flatMap((name) => ROWS.map((row) => row.concat(name)))]
    .map((cells) => `${cells.join(" | ")}\n`)
    .join("");

test.each([
  ["a table", TABLE],
  ["psql's table", TABLE.replaceAll("NULL", "")],
  ["psql's unaligned table", lines((cells) => cells.join("|")).replaceAll("NULL", "")],
  ["psql's CSV", lines((cells) => cells.map(csv).join(",")).replaceAll("NULL", "")],
  ["NDJSON", NDJSON],
  ["NDJSON in a session", `Our ranges\nroot@db:26257/shop> SHOW RANGES;\n${NDJSON}\nTime: 3ms\n`],
  ["JSON", JSON.stringify(OBJECTS, undefined, 2)],
  ["a driver's result", JSON.stringify({ rowCount: 3, rows: OBJECTS })],
  [
    "JSON with types",
    NDJSON.replaceAll('"NULL"', "null")
      .replaceAll(/"\{(.*?)\}"/g, "[$1]")
      .replaceAll(/"(\d+)"/g, "$1"),
  ],
  ["WITH TABLES", `${repeatedBy("table_name")}(6 rows)\n`],
  ["WITH INDEXES", repeatedBy("index_name")],
  ["a session", `Our ranges\nroot@db:26257/shop> SHOW RANGES FROM TABLE t;\n${TABLE}\nTime: 3ms\n`],
  ["a box", `+---+\n${lines((cells) => `| ${cells.join(" | ")} |`)}+---+\n`],
  ["CSV", lines((cells) => cells.map(csv).join(","))],
  ["tab-separated values", lines((cells) => cells.map(csv).join("\t"))],
  [
    "records",
    ROWS.flatMap((cells, row) => [
      `-[ RECORD ${row + 1} ]`,
      ...cells.map((cell, at) => `${NAMES[at]} | ${cell}`),
    ]).join("\n"),
  ],
  [
    "keys relative to a table",
    TABLE.replaceAll(" /", " …/").replace("NULL", "…/<TableMin>").replace("NULL", "<after:/Max>"),
  ],
  [
    "the internal table",
    TABLE.replaceAll("_key", "_pretty").replace("NULL", "/Min").replace("NULL", "/Max"),
  ],
])("%s gives the ranges in key order, with leaseholders and replicas", (_, text) => {
  const map = importDetected(text);
  const odd = String.raw`/10/"a|\",\xe2\x80\x93"`;
  expect([map.format, kindsOf(map, "error")]).toEqual(["cockroach-ranges", []]);
  expect(rangeTexts(map).map((range) => range.replace(/ @\d+$/, ""))).toEqual([
    "[-inf, /9) node-1",
    `[/9, ${odd}) node-2`,
    `[${odd}, +inf) node-10`,
  ]);
  expect(summaryLines(map)).toContain(
    "replicas, up to 3 a range: node-1 has 2, node-10 has 2, node-2 has 3, node-3 has 2",
  );
});

test.each([
  ["voting_replicas", "{2,1}"],
  ["non_voting_replicas", "{3}"],
  ["learner_replicas", "{3,4}"],
])("with the column %s, only voters become replicas", (column, cell) => {
  const map = importDetected(
    `${NAMES.join("\t")}\t${column}\nNULL\tNULL\t1\t{1,2,2,3}\t1\t${cell}\n`,
  );
  expect(map.ranges[0]?.replicas).toEqual(["node-1", "node-2"]);
});

test.each([
  ["(3 rows)", "(4 rows)", "countMismatch", "4 rows are stated"],
  ["| /9", "| /8", "gap", "[/8, /9)"],
  ["  /9", "  /11", "inverted", "descending"],
  ["| /9", '| "osl"', "malformedLine", "whole keys"],
  ["| /9", '| /"osl', "malformedLine", "whole keys"],
  ["{1,2,3}", "{1,2", "malformedLine", "replicas"],
  ["} | 2", "} | x", "malformedLine", "lease_holder"],
  ["end_key", "other", "malformedLine", "no column end_key"],
  ["{1,2,3}", "{1,3}", "contradiction", "node-2 is not among"],
  ["{1,2,3}", "{1,2}", "replicas", "fewer than 3 replicas in line 5"],
  ["} | 2", "} | NULL", "missingOwner", "line 5"],
  ["start_key | end_key", "pretty | result", "otherFormat", "RELOCATE"],
] as const)("%s changed to %s is reported as %s", (from, to, kind, words) => {
  expect(findingsOf(importDetected(TABLE.replace(from, to)), kind)[0]?.message).toContain(words);
});

test("the reader itself drops the replicas if only owners are wanted", () => {
  const { ranges } = importMap("cockroach-ranges", TABLE, { ownersOnly: true });
  expect(ranges.map(({ replicas }) => replicas)).toEqual([undefined, undefined, undefined]);
});

test.each([
  ["contradiction", "different nodes", repeatedBy("table_id").replace("2 | lids", "3 | lids")],
  ["overlap", "/8", repeatedBy("table_id").replace("| /9", "| /8")],
  ["otherFormat", "WITH INDEXES", repeatedBy("index_id").replace("| /9", "| …/<IndexMax>")],
  ["truncated", "inside its JSON", NDJSON.slice(0, -5)],
  ["malformedLine", "not valid JSON", NDJSON.replace('"41"', "x")],
  ["malformedLine", "whole keys", NDJSON.replace('"/9"', "{}")],
] as const)("a repeated or JSON row is reported as %s: %s", (kind, words, text) => {
  expect(findingsOf(importDetected(text), kind)[0]?.message).toContain(words);
});

test.each([
  "range_id,start_key,end_key\n1,,/9\n2,/9,",
  "-[ RECORD 1 ]\nstart_key | NULL\nend_key | ",
])("a listing that breaks off before an end key does not end at +inf: %j", (text) => {
  expect(kindsOf(importDetected(text), "error")).toContain("truncated");
  expect(kindsOf(importDetected(`${text}\n`), "error")).toEqual([]);
});

test("two tables' own ranges with the same relative bounds are not one range", () => {
  const text = "table_name,start_key,end_key,range_id\nbins,NULL,NULL,4\nlids,NULL,NULL,5\n";
  expect(kindsOf(importDetected(text), "error")).toEqual(["duplicate"]);
});

test.each([
  "start_key,end_key,index_name\n…/<IndexMin>,…/5,pk\n…/5,…/<IndexMax>,pk\n",
  `{"level":"info"}\n${TABLE}`,
  `SELECT * FROM\n[\nSHOW RANGES FROM TABLE t];\n${TABLE}`,
])("listing %#, which 0.2.0 imports, is still imported", (text) => {
  expect(kindsOf(importDetected(text), "error")).toEqual([]);
});

test("a key with a byte that is not UTF-8 is refused", () => {
  const text = 'start_key\tend_key\nNULL\t/"köln"\n/"köln"\tNULL\n';
  expect(kindsOf(importDetected(text), "error")).toEqual([]);
  const map = importDetected(Buffer.from(text, "latin1"));
  expect(findingsOf(map, "malformedLine")[0]?.message).toContain("not UTF-8");
});

test("an index's edge within a key is reported only as WITH INDEXES", () => {
  const text = repeatedBy("index_id").replace("| /9", "| …/…/<IndexMax>");
  expect(kindsOf(importDetected(text), "error")).toEqual(["otherFormat"]);
});
