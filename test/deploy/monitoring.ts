// The shipped alert rules and dashboard, as data.
import { readFileSync } from "node:fs";
import { parse } from "yaml";

export interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: { readonly runbook: string };
}

export function readRepositoryFile(file: string): string {
  return readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
}

export function alertRules(): AlertRule[] {
  const text = readRepositoryFile("deploy/prometheus/alerts.yml");
  return (parse(text) as { groups: { rules: AlertRule[] }[] }).groups.flatMap(({ rules }) => rules);
}

export function dashboardQueries(): string[] {
  const text = readRepositoryFile("deploy/grafana/dashboard.json");
  const { panels } = JSON.parse(text) as { panels: { targets: { expr: string }[] }[] };
  return panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
}
