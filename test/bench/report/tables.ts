/**
 * Benchmark results as Markdown: the report that a run prints, and the tables of
 * docs/performance.md. Both are made from the JSON rows alone.
 */

import type { JsonRow } from "./results.ts";

const BEGIN = "<!-- begin results: written by npm run bench -- --page -->";
const END = "<!-- end results -->";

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

/** The page with new results between its markers. Of rows with one name, the last counts. */
export function withResults(page: string, all: readonly JsonRow[]): string {
  const [from, to] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (from === -1 || to < from) throw new Error(`the page needs the lines ${BEGIN} and ${END}`);
  const rows = [...new Map(all.map((row) => [row.name, row])).values()];
  const judged = rows.filter(({ ok }) => ok !== null);
  const lost = judged.filter(({ ok }) => !ok).map(({ name }) => `\`${name}\``);
  const held = `${judged.length - lost.length} of ${judged.length} floors hold.`;
  const summary = lost.length === 0 ? held : `${held} These do not: ${lost.join(", ")}.`;
  const lines = [BEGIN, "", ...runLines(rows), "", summary, "", ...resultTable(rows), "", ""];
  return page.slice(0, from) + lines.join("\n") + page.slice(to);
}

function runLines(rows: readonly JsonRow[]): string[] {
  return [...new Set(rows.map(({ run }) => `Measured on ${run}.`))];
}

function resultTable(rows: readonly JsonRow[]): string[] {
  const head = ["Row", "What", "Cadastre", "Peer", "Ratio", "Floor", "Aim", "Verdict"];
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(cellsOf).map(line)];
}

function cellsOf(row: JsonRow): readonly string[] {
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

function verdictOf({ value, ok, aimMet }: JsonRow): string {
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

function short(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
