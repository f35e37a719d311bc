// Alerts and panels name only metrics that exist, and every alert has an entry in the runbook.
import { expect, test } from "vitest";
import { compareStrings } from "../../src/common/base/collections/ordered-map.ts";
import { PROBLEM_KINDS } from "../../src/directory/health/problems.ts";
import { alertRules, dashboardQueries, readRepositoryFile } from "./monitoring.ts";

test("every metric of an alert or a panel is in the generated list of metrics", () => {
  const listed = readRepositoryFile("docs/reference/metrics.md");
  const queries = [...alertRules().map(({ expr }) => expr), ...dashboardQueries()];
  const names = new Set(
    queries
      .join(" ")
      .replaceAll("_bucket", "")
      .match(/cadastre_\w+/g),
  );
  expect(names.size).toBeGreaterThan(10);
  expect([...names].filter((name) => !listed.includes(`| \`${name}\` |`))).toEqual([]);
});

test("the runbook has one entry for each alert, and each alert links to its own", () => {
  const entries = readRepositoryFile("docs/operate/runbook.md").match(/(?<=^### ).*/gm);
  // The runbook files its entries by subject, and the rules keep their released groups.
  const alerts = alertRules().map(({ alert }) => alert);
  expect(entries?.toSorted(compareStrings)).toEqual(alerts.toSorted(compareStrings));
  for (const { alert, annotations } of alertRules()) {
    expect(annotations.runbook).toBe(`docs/operate/runbook.md#${alert.toLowerCase()}`);
  }
});

test.each(PROBLEM_KINDS)("the runbook lists the problem %s", (kind) => {
  expect(readRepositoryFile("docs/operate/runbook.md")).toContain(`\`${kind}\``);
});
