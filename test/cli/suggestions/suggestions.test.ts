// A command that a message suggests achieves what the message says. Every suggestion in the source
// uses verbs and flags that exist, and its kind has a scenario or is listed as not run.
import { expect, test } from "vitest";
import { Desk } from "./desk.ts";
import { allSuggestions, suggestionsIn } from "./find.ts";
import { KEYSPACE_SCENARIOS } from "./keyspaces.ts";
import { NODE_SCENARIOS } from "./nodes.ts";
import { SERVER_SCENARIOS } from "./servers.ts";

const SCENARIOS = [...KEYSPACE_SCENARIOS, ...NODE_SCENARIOS, ...SERVER_SCENARIOS];

/** No scenario takes these from their messages, so only their verbs and flags are checked. */
const NOT_RUN: readonly string[] = [
  // The console builds these in a browser.
  "grant --dry-run --range --to",
  "node can-stop",
  "range history",
  "top keys --keyspace",
  // These need real processes, or the data directories of stopped servers.
  "backup save",
  "backup verify",
  "certs init --dir --servers",
  "certs issue --dir --host --role",
  "cluster rebuild",
  "cluster rebuild --generation",
  "cluster recover",
  "cluster replace",
  "completion fish",
  "data export --to",
  "dev",
  "dev restart",
  "serve --insecure",
  // These change state, and their messages need a rare situation.
  "backup resume",
  "cluster add --voter",
  "grant --range --to",
  "import",
  "keyspace update --min-in-sync --replicas",
  "move start --from",
  "node re-onboard --range",
  "shard move",
  "shard split",
  "split",
  // These only show something.
  "backup status",
  "balancer plan",
  "certs",
  "certs issue --help",
  "explain error",
  "keyspace list",
  "range check",
  "range list --all",
  "range list --limit",
];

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

test("every kind of suggestion has a scenario, or is listed as not run", () => {
  const played = new Set(SCENARIOS.map(({ kind }) => kind));
  const found = new Set(suggestions.map(({ kind }) => kind));
  expect(found).toEqual(new Set([...played, ...NOT_RUN]));
  expect(NOT_RUN.filter((kind) => played.has(kind))).toEqual([]);
});

for (const scenario of SCENARIOS) {
  test(`${scenario.kind}, from ${scenario.claim}`, async () => {
    const desk = new Desk(scenario);
    await scenario.play(desk);
    expect(desk.hasFoundCommand).toBe(true);
  });
}
