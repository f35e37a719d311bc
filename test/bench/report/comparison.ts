/** Figures and comparisons in plain words, on one scale for rates, times and sizes. */

import type { JsonRow } from "./results.ts";

/** How many times better Cadastre is than the peer. Below 1 it is worse. */
export function leadOf({ peer, unit, value }: JsonRow): number | undefined {
  if (value === null || peer === null) return undefined;
  if (value === peer) return 1;
  // Microseconds a second are a cost, and any other count a second is a rate.
  const isRate = unit.includes("/s") && !unit.startsWith("us/");
  return isRate ? value / peer : peer / value;
}

/** "1.4 times worse than etcd". If one figure is zero, there is no factor. */
export function comparisonText(lead: number, peer: string): string {
  const verdict = `${lead > 1 ? "better" : "worse"} than ${peer}`;
  const factor = Math.max(lead, 1 / lead);
  if (factor === Infinity) return verdict;
  const rounded = factor.toLocaleString("en-US", { maximumSignificantDigits: 2 });
  return rounded === "1" ? `level with ${peer}` : `${rounded} times ${verdict}`;
}

/** Times are shown in the unit that a person would say: "83 ms", not "0.0829 s". */
export function plainFigure(value: number, unit: string, spread?: JsonRow["spread"]): string {
  let scale = 1;
  if (unit === "s" && value < 1) scale = 1_000;
  if (unit === "us") scale = 1 / 1_000;
  const figure = `${digitsOf(value * scale)} ${scale === 1 ? unit : "ms"}`;
  if (spread === undefined || spread === null) return figure;
  const lowest = digitsOf(spread.min * scale);
  const highest = digitsOf(spread.max * scale);
  return lowest === highest ? figure : `${figure} (${lowest}–${highest})`;
}

function digitsOf(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: value < 100 ? 2 : 3 });
}
