/** Comparisons with other software, on one scale for rates, times and sizes. */

import { HEADLINES } from "./layout.ts";
import type { JsonRow } from "./results.ts";

export interface Comparison {
  readonly row: JsonRow;
  readonly rival: "etcd" | "bare Node";
  /** How many times better Cadastre is. Below 1 it is worse. */
  readonly lead: number;
}

/** Undefined for a row that has no ratio, or compares Cadastre with itself. */
export function comparisonOf(row: JsonRow): Comparison | undefined {
  const { ratio, unit } = row;
  const word = /\b(etcd|bare)\b/.exec(row.against ?? "")?.[0];
  if (word === undefined || ratio === null || ratio <= 0) return undefined;
  // Microseconds a second are a cost, and any other count a second is a rate.
  const lead = unit.includes("/s") && !unit.startsWith("us/") ? ratio : 1 / ratio;
  return { row, rival: word === "etcd" ? word : "bare Node", lead };
}

/** The best first. */
export function comparisonsOf(rows: readonly JsonRow[]): Comparison[] {
  return rows.flatMap((row) => comparisonOf(row) ?? []).toSorted((a, b) => b.lead - a.lead);
}

/** "1.4 times worse than etcd". `peer` names the rival more exactly. */
export function comparisonText({ lead, rival }: Comparison, peer: string = rival): string {
  const factor = Math.max(lead, 1 / lead).toLocaleString("en-US", { maximumSignificantDigits: 2 });
  if (factor === "1") return `level with ${peer}`;
  return `${factor} times ${lead > 1 ? "better" : "worse"} than ${peer}`;
}

export function labelOf({ name, what }: JsonRow): string {
  return HEADLINES.find(([one]) => one === name)?.[1] ?? what.replace(/^./, (c) => c.toUpperCase());
}
