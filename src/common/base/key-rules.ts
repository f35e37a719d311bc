/**
 * Sets of key rules, which say where a process finds the key in an HTTP request (decision 0084).
 * The library writes each rule in a normal form, and the cluster only compares the texts.
 */

import { compareStrings } from "./collections/ordered-map.ts";

const SHOWN_MAX = 3;

/** Equal for the same rules in any order. */
export function ruleSetId(rules: readonly string[]): string {
  return [...new Set(rules)].toSorted(compareStrings).join("\n");
}

/** Names the first few rules, for a message. */
export function rulesText(rules: readonly string[]): string {
  const shown = rules.slice(0, SHOWN_MAX).map((rule) => `"${rule}"`);
  const more = rules.length - shown.length;
  return shown.join(", ") + (more > 0 ? ` and ${more} more` : "");
}
