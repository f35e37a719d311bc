/** The report that a run prints, in Markdown. It is made from the JSON rows alone. */

import type { JsonRow } from "./results.ts";

const COLUMNS = ["Row", "What", "Cadastre", "Peer", "Ratio", "Floor", "Aim", "Verdict"];

/** Everything that a run has found. */
export function toReport(rows: readonly JsonRow[]): string {
  const notes = rows.filter(({ note }) => note !== "");
  const lines = rows.map((row) => [
    ...cellsOf(row),
    row.budget ?? "",
    row.aim ?? "",
    verdictOf(row),
  ]);
  return [
    ...table(COLUMNS, lines),
    "",
    ...floorLines(rows),
    "",
    ...notes.map(({ name, note }) => `- \`${name}\`: ${note}`),
    "",
    ...runLines(rows),
    "",
  ].join("\n");
}

function floorLines(rows: readonly JsonRow[]): string[] {
  const judged = rows.filter(({ budget }) => budget !== null);
  const held = judged.filter(({ ok }) => ok);
  const lost = judged.filter(({ ok }) => ok === false);
  return [`${held.length} of ${judged.length} floors hold.`, ...listed("These do not", lost)];
}

function listed(words: string, rows: readonly JsonRow[]): string[] {
  const names = rows.map(({ name }) => `\`${name}\``);
  return rows.length === 0 ? [] : [`${words}: ${names.join(", ")}.`];
}

export function runLines(rows: readonly JsonRow[]): string[] {
  return rows.slice(0, 1).map(({ run }) => `Measured on ${run}.`);
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)];
}

function cellsOf(row: JsonRow): readonly string[] {
  const { value, peer, ratio, unit } = row;
  return [
    `\`${row.name}\``,
    row.what,
    value === null ? "" : `${short(value)} ${unit}${spreadText(row.spread)}`,
    peer === null ? "" : `${row.against}: ${short(peer)}${spreadText(row.peerSpread)}`,
    ratio === null ? "" : short(ratio),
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
