// A command that a message suggests achieves what the message says. Every suggestion in the source
// uses verbs and flags that exist, and its kind has a scenario or names the test that runs it.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Desk } from "./desk.ts";
import { allSuggestions, suggestionsIn } from "./find.ts";
import { KEYSPACE_SCENARIOS } from "./keyspaces.ts";
import { NODE_SCENARIOS } from "./nodes.ts";
import { RARE_SCENARIOS } from "./rare.ts";
import { SERVER_SCENARIOS } from "./servers.ts";

const SCENARIOS = [
  ...KEYSPACE_SCENARIOS,
  ...NODE_SCENARIOS,
  ...SERVER_SCENARIOS,
  ...RARE_SCENARIOS,
];

/** These need real processes, or the data directories of stopped servers. These tests run them. */
const RUN_ELSEWHERE: Readonly<Record<string, string>> = {
  "backup save": "integration/backup/verbs",
  "backup verify": "integration/backup/verbs",
  "cluster raise-fleet-version": "directory/server/fleet-version",
  "cluster rebuild": "integration/backup/rebuild",
  "cluster rebuild --generation": "integration/backup/rebuild",
  "cluster recover": "integration/backup/drill",
  "cluster replace": "integration/cli/manual",
  "completion fish": "cli/completion",
  "data abandon": "cli/archive/state",
  "keyspace create --replicas --state": "integration/sidecar-state/sidecar",
  "data export --to": "integration/backup/data",
  dev: "integration/cli/dev",
  "dev restart": "integration/cli/dev-cluster",
  "serve --insecure": "integration/security/three-machines",
  sidecar: "integration/sidecar-memory/rows",
  // Its message adds the flag --overrule for each node.
  "backup resume": "directory/server/lineage/deleted-keyspaces",
};

const suggestions = allSuggestions();

test("suggestions are found in strings, templates and built lines, but not in comments", () => {
  const source = [
    "// See `cadastre top`.",
    'const a = "see `cadastre node " +\n  "list --bogus`, or `cadastre node sing`";',
    "const b = `run \\`cadastre move get ${id}\\``;",
    'const c = commandLine("node remove", [id], { yes: true, "accept-data-loss": lost });',
  ];
  expect(suggestionsIn(source.join("\n"))).toEqual([
    { kind: "node list --bogus", unknown: ["--bogus"] },
    { kind: "node", unknown: ["sing"] },
    { kind: "move get", unknown: [] },
    { kind: "node remove --accept-data-loss --yes", unknown: [] },
  ]);
});

test("every suggestion uses verbs and flags that exist", () => {
  expect(suggestions.filter(({ unknown }) => unknown.length > 0)).toEqual([]);
});

test("every kind of suggestion has a scenario, or names the test that runs it", () => {
  const played = new Set(SCENARIOS.map(({ kind }) => kind));
  const found = new Set(suggestions.map(({ kind }) => kind));
  expect(found).toEqual(new Set([...played, ...Object.keys(RUN_ELSEWHERE)]));
  expect(Object.keys(RUN_ELSEWHERE).filter((kind) => played.has(kind))).toEqual([]);
});

test.for(Object.entries(RUN_ELSEWHERE))("%s is in the test %s", ([kind, name]) => {
  const text = readFileSync(new URL(`../../${name}.test.ts`, import.meta.url), "utf8");
  expect(kind.split(" ").filter((word) => !text.includes(word))).toEqual([]);
});

for (const scenario of SCENARIOS) {
  test(`${scenario.kind}, from ${scenario.claim}`, async () => {
    const desk = new Desk(scenario);
    await scenario.play(desk);
    expect(desk.hasFoundCommand).toBe(true);
  });
}
