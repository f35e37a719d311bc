/**
 * What `--page` writes from the rows of a run: the results in docs/reference/performance.md, its
 * chart, and the README's table. Notes stay out, because that of a failure can hold any text.
 */

import type { Scenario } from "../bench.ts";
import { chartOf } from "./chart.ts";
import { comparisonsOf, comparisonText } from "./comparison.ts";
import { HEADLINES, TOPICS, UNLISTED } from "./layout.ts";
import { readmeFigures } from "./readme.ts";
import type { JsonRow } from "./results.ts";
import { cellsOf, COLUMNS, listed, runLines, table } from "./tables.ts";

export const PAGE = "docs/reference/performance.md";
export const CHART = "docs/reference/performance.svg";
export const README = "README.md";

const RESULTS = /(?<=<!-- begin results.* -->\n)[^]*(?=<!-- end results -->)/;
const README_FIGURES = /(?<=\n## Performance\n[^|]*\n)\|[^]*?(?=\n## )/;
const OTHER_TOPIC = "Other";
const HOW_TO_READ = [
  "Figures are medians over the rounds unless the row says otherwise, with the lowest and the",
  "highest in brackets. The ratio is Cadastre's figure divided by the peer's, so for times and",
  "sizes a small ratio is good. If a row's brackets overlap, the run has not shown a difference.",
];

type Files = Readonly<Record<typeof PAGE | typeof CHART | typeof README, string>>;

/** The new text of each file. */
export function pagesOf(
  all: readonly JsonRow[],
  scenarios: readonly Scenario[],
  read: (file: string) => string,
): Files {
  const rows = all.filter(({ name }) => !UNLISTED.has(name));
  const byName = new Map(rows.map((row) => [row.name, row]));
  const headlines = HEADLINES.flatMap(([name]) => byName.get(name) ?? []);
  const others = rows.filter((row) => !headlines.includes(row));
  const blocks = [
    ["![The headline results as bars, from the best comparison to the worst](performance.svg)"],
    headlineTable(byName),
    HOW_TO_READ,
    summary(rows),
    runLines(rows),
    ["## Further results"],
    ...topicBlocks(others, scenarios),
  ];
  const replaced = (file: string, place: RegExp, text: string): string => {
    if (!place.test(read(file))) throw new Error(`${file} needs a part that matches ${place}`);
    return read(file).replace(place, () => text);
  };
  return {
    [PAGE]: replaced(PAGE, RESULTS, `\n${blocks.map((one) => one.join("\n")).join("\n\n")}\n\n`),
    [CHART]: chartOf(comparisonsOf(headlines)),
    [README]: replaced(README, README_FIGURES, `${readmeFigures(rows).join("\n")}\n`),
  };
}

function headlineTable(rows: ReadonlyMap<string, JsonRow>): string[] {
  const lines = HEADLINES.flatMap(([name, label, detail]) => {
    const row = rows.get(name);
    if (row === undefined) return [];
    return [[`**${label}:** ${detail} (\`${name}\`)`, ...cellsOf(row).slice(2)]];
  });
  return table(COLUMNS.slice(1), lines);
}

function summary(rows: readonly JsonRow[]): string[] {
  const failed = rows.filter(({ value }) => value === null);
  const worst = comparisonsOf(rows).slice(-1);
  return [
    ...listed("These could not be measured", failed),
    ...worst.map((one) => `The worst comparison is \`${one.row.name}\`: ${comparisonText(one)}.`),
  ];
}

/** A topic keeps its heading without rows, so that links to it hold after any run. */
function topicBlocks(rows: readonly JsonRow[], scenarios: readonly Scenario[]): string[][] {
  const topicOf = ({ name }: JsonRow): string => {
    const scenario = scenarios.find((one) => one.rows.some((head) => head.name === name));
    const found = Object.entries(TOPICS).find(([, names]) => names.test(scenario?.name ?? name));
    return found?.[0] ?? OTHER_TOPIC;
  };
  return [...new Set([...Object.keys(TOPICS), ...rows.map(topicOf)])].flatMap((topic) => {
    const some = rows.filter((row) => topicOf(row) === topic);
    return [
      [`### ${topic}`],
      some.length === 0 ? ["This run has no rows here."] : table(COLUMNS, some.map(cellsOf)),
    ];
  });
}
