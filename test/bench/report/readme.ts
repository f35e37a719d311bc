/**
 * The README's figures: a few rows with wins and losses in the proportion of the whole run, and
 * always the worst row.
 */

import {
  type Comparison,
  comparisonOf,
  comparisonsOf,
  comparisonText,
  labelOf,
} from "./comparison.ts";
import { README_ROW_COUNT, README_ROWS } from "./layout.ts";
import type { JsonRow } from "./results.ts";
import { table } from "./tables.ts";

const THE_SAME = /^the same/;

const isWin = ({ lead }: Comparison): boolean => lead > 1;

export function readmeFigures(rows: readonly JsonRow[]): string[] {
  const all = comparisonsOf(rows);
  const winCount = all.filter(isWin).length;
  // A row that could not be measured is worse than any that could.
  const worst = rows.find(({ value }) => value === null) ?? all.at(-1)?.row;
  const offered = README_ROWS.flatMap(([name]) => all.filter(({ row }) => row.name === name));
  const others = offered.filter(({ row }) => row !== worst);
  const room = README_ROW_COUNT - 1;
  const share = Math.round((README_ROW_COUNT * winCount) / all.length);
  const wins = others.filter(isWin).slice(0, Math.min(room, share));
  const losses = others.filter((one) => !isWin(one)).slice(0, room - wins.length);
  const shown = all.filter((one) => wins.includes(one) || losses.includes(one));
  const lines = shown.map(({ row }) => cellsOf(row, ""));
  if (worst !== undefined) lines.push(cellsOf(withSubject(worst, rows), "**Worst:** "));
  return [
    ...table(["", "Cadastre", "Comparison"], lines),
    "",
    `The full benchmark has ${all.length} such comparisons, and Cadastre wins ${winCount}.`,
  ];
}

/** On the page, "the same" refers to the row above. The README shows a row without that one. */
function withSubject(row: JsonRow, rows: readonly JsonRow[]): JsonRow {
  const above = rows.slice(0, rows.indexOf(row)).findLast(({ what }) => !THE_SAME.test(what));
  const [subject = ""] = above?.what.split(": ") ?? [];
  return { ...row, what: row.what.replace(THE_SAME, () => subject) };
}

function cellsOf(row: JsonRow, mark: string): string[] {
  const { against, unit, value } = row;
  const [, ours = labelOf(row), peer = against] =
    README_ROWS.find(([name]) => name === row.name) ?? [];
  const comparison = comparisonOf(row);
  const figure = value === null ? "the run failed" : plainFigure(value, unit);
  return [mark + ours, figure, comparison ? comparisonText(comparison, peer ?? undefined) : ""];
}

/** Times are shown in the unit that a person would say: "83 ms", not "0.0829 s". */
export function plainFigure(value: number, unit: string): string {
  if (unit === "s" && value < 1) return plainFigure(value * 1_000, "ms");
  if (unit === "us") return plainFigure(value / 1_000, "ms");
  const maximumSignificantDigits = value < 100 ? 2 : 3;
  return `${value.toLocaleString("en-US", { maximumSignificantDigits })} ${unit}`;
}
