/**
 * Benchmark results as Markdown: the report that a run prints, and the tables of
 * docs/performance.md. Both are made from the JSON rows alone.
 */

import type { JsonRow } from "./results.ts";

export const COLUMNS: readonly string[] = [
  "Row",
  "What",
  "Cadastre",
  "Peer",
  "Ratio",
  "Floor",
  "Aim",
  "Verdict",
];

/** Everything that a run has found. */
export function toReport(rows: readonly JsonRow[]): string {
  const notes = rows.filter(({ note }) => note !== "");
  return [
    ...resultTable(rows),
    "",
    ...notes.map(({ name, note }) => `- \`${name}\`: ${note}`),
    "",
    ...runLines(rows),
    "",
  ].join("\n");
}

/** Rows that are not from the first run are named. */
export function runLines(rows: readonly JsonRow[]): string[] {
  return [...new Set(rows.map(({ run }) => run))].map((run, at) => {
    const names = rows.filter((row) => row.run === run).map(({ name }) => `\`${name}\``);
    return at === 0 ? `Measured on ${run}.` : `- ${names.join(", ")}: measured on ${run}.`;
  });
}

export function resultTable(rows: readonly JsonRow[]): string[] {
  return table(COLUMNS, rows.map(cellsOf));
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)];
}

export function cellsOf(row: JsonRow): readonly string[] {
  const { value, peer, ratio, unit } = row;
  return [
    `\`${row.name}\``,
    row.what,
    value === null ? "" : `${short(value)} ${unit}${spreadText(row.spread)}`,
    peer === null ? "" : `${row.against}: ${short(peer)}${spreadText(row.peerSpread)}`,
    ratio === null ? "" : short(ratio),
    row.budget ?? "",
    row.aim ?? "",
    verdictOf(row),
  ];
}

export function verdictOf({ value, ok, aimMet }: JsonRow): string {
  if (value === null) return "**FAILED**";
  if (ok === false) return "**below floor**";
  if (aimMet === true) return "meets aim";
  if (ok === true) return "meets floor";
  return aimMet === false ? "misses aim" : "";
}

function spreadText(spread: JsonRow["spread"]): string {
  if (spread === null || short(spread.min) === short(spread.max)) return "";
  return ` (${short(spread.min)} to ${short(spread.max)})`;
}

export function short(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
