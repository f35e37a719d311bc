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

/** The queries of the panel with this title, or of all panels. */
export function dashboardQueries(title?: string): string[] {
  const text = readRepositoryFile("deploy/grafana/dashboard.json");
  const { panels } = JSON.parse(text) as {
    panels: { title: string; targets: { expr: string }[] }[];
  };
  return panels
    .filter((panel) => panel.title === (title ?? panel.title))
    .flatMap(({ targets }) => targets.map(({ expr }) => expr));
}
