// Evaluates queries over given series with promtool, while the shipped alert rules run on them.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { tool } from "./stage.ts";

/** The values of each series in promtool's notation, one a minute for half an hour. */
export type Samples = Readonly<Record<string, string>>;

/** A query, and the value that it must give for each set of labels after that half hour. */
export type Check = readonly [query: string, expected: Readonly<Record<string, number>>];

export function alertNames(names: string): string[] {
  return (names.match(/\w+/g) ?? []).map((name) => `Cadastre${name}`);
}

/** Exactly these alerts fire. Their names are separated by spaces, and lack the prefix. */
export function firing(names: string): Check {
  const expected = alertNames(names).map((name) => [`{alertname="${name}"}`, 1] as const);
  return ['group by (alertname) (ALERTS{alertstate="firing"})', Object.fromEntries(expected)];
}

/** Throws with promtool's report if a check fails. */
export function evaluate(samples: Samples, checks: readonly Check[]): void {
  const test = {
    interval: "1m",
    input_series: Object.entries(samples).map(([series, values]) => ({ series, values })),
    promql_expr_test: checks.map(([expr, expected]) => ({
      expr,
      eval_time: "30m",
      exp_samples: Object.entries(expected).map(([labels, value]) => ({ labels, value })),
    })),
  };
  const file = path.join(freshFolder(), "test.json");
  const rules = path.join(ROOT, "deploy/prometheus/alerts.yml");
  writeFileSync(file, JSON.stringify({ rule_files: [rules], tests: [test] }));
  tool("promtool", "test", "rules", file);
}
