/**
 * Key rules: key sources as text that the cluster can compare (decision 0084). Two sources that
 * read the same key from every request have the same rule, such as `path /tenants/:key`.
 */

import { createHash } from "node:crypto";
import { compareStrings } from "../../../common/base/collections/ordered-map.ts";
import { KEY_RULE_CHARS_MAX, KEY_RULES_MAX } from "../../../common/wire/limits.ts";
import { keyToHeader } from "../claim.ts";
import type { KeySource } from "./reader.ts";
import { foldCase } from "./text.ts";

const DIGEST_CHARS = 16;

/** Takes valid sources. Returns undefined for those that cannot be compared. */
export function keyRulesOf(given: KeySource | readonly KeySource[]): string[] | undefined {
  const rules = distinctRules(given);
  const isComparable = rules.length <= KEY_RULES_MAX && !hasFunction(given);
  return isComparable ? rules : undefined;
}

/** Takes valid sources, and says what their user should change. */
export function keyWarnings(given: KeySource | readonly KeySource[]): string[] {
  const rules = distinctRules(given);
  const warnings: string[] = [];
  if (rules.length > KEY_RULES_MAX) {
    warnings.push(
      `there are ${rules.length} key sources, so they are not compared with those of other ` +
        `processes; give at most ${KEY_RULES_MAX}`,
    );
  }
  return warnings;
}

function hasFunction(given: KeySource | readonly KeySource[]): boolean {
  return [given].flat().some((source) => typeof source === "function");
}

function distinctRules(given: KeySource | readonly KeySource[]): string[] {
  const rules = [given].flat().flatMap((one) => (typeof one === "function" ? [] : ruleOf(one)));
  return [...new Set(rules.map(shortened))].toSorted(compareStrings);
}

function ruleOf(source: string | object): string {
  const fields = Object.entries(typeof source === "string" ? { path: source } : source);
  const [kind = "", value] = fields.find((field) => field[1] !== undefined) ?? [];
  if (kind === "host") return kind;
  const text = String(value);
  if (kind === "path") return `path /${text.split("/").filter(Boolean).map(segmentOf).join("/")}`;
  return `${kind} ${kind === "header" ? text.toLowerCase() : text}`;
}

function segmentOf(name: string): string {
  if (name.startsWith(":")) return name === ":key" ? name : ":_";
  return keyToHeader(Buffer.from(foldCase(name)));
}

/** The digest keeps long rules apart that begin alike. */
function shortened(rule: string): string {
  if (rule.length <= KEY_RULE_CHARS_MAX) return rule;
  const end = `...#${createHash("sha256").update(rule).digest("hex").slice(0, DIGEST_CHARS)}`;
  return rule.slice(0, KEY_RULE_CHARS_MAX - end.length) + end;
}
