// Alerts and panels name only metrics that exist, and every alert has an entry in the runbook.
import { expect, test } from "vitest";
import { PROBLEM_KINDS } from "../../src/directory/verdict/problems.ts";
import { alertRules, dashboardQueries, readRepositoryFile } from "./monitoring.ts";

test("every metric of an alert or a panel is in the generated list of metrics", () => {
  const listed = readRepositoryFile("docs/metrics.md");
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
  const entries = readRepositoryFile("docs/runbook.md").match(/(?<=^### ).*/gm);
  expect(entries).toEqual(alertRules().map(({ alert }) => alert));
  for (const { alert, annotations } of alertRules()) {
    expect(annotations.runbook).toBe(`docs/runbook.md#${alert.toLowerCase()}`);
  }
});

test.each(PROBLEM_KINDS)("the runbook lists the problem %s", (kind) => {
  expect(readRepositoryFile("docs/runbook.md")).toContain(`\`${kind}\``);
});
