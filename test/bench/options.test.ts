// The command line of the benchmark, which scripts rely upon.
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { testFolder } from "../kit/folders.ts";
import { parseOptions, SCENARIOS, UsageError } from "./options.ts";
import { isOnPage, PAGE_ROWS } from "./report/layout.ts";

test("without names all scenarios run, without a peer", () => {
  const options = parseOptions([]);
  expect(options.scenarios).toBe(SCENARIOS);
  expect(options).toMatchObject({ withPeer: false, jsonFile: undefined });
});

test("named scenarios run in the order given, beside the peer", () => {
  const options = parseOptions(["failover", "grants-256", "--vs", "etcd", "--json", "out.json"]);
  expect(options.scenarios.map(({ name }) => name)).toEqual(["failover", "grants-256"]);
  expect(options).toMatchObject({ withPeer: true, jsonFile: "out.json" });
});

test("--for-page runs the scenarios of the page's rows and no others, beside etcd", () => {
  const { scenarios, sizes, withPeer } = parseOptions(["--for-page"]);
  expect(scenarios.flatMap(({ rows }) => rows.filter(isOnPage))).toHaveLength(PAGE_ROWS.length);
  expect(scenarios.filter(({ rows }) => !rows.some(isOnPage))).toEqual([]);
  expect({ withPeer, rounds: sizes.rounds }).toEqual({ withPeer: true, rounds: 3 });
});

test("releases run beside this build, with or without etcd", () => {
  const both = parseOptions(["--vs", "0.3.0", "--vs", "etcd", "--vs", "0.2.0"]);
  expect(both).toMatchObject({ withPeer: true, releases: ["0.2.0", "0.3.0"] });
  expect(parseOptions(["--vs", "0.3.0"])).toMatchObject({ withPeer: false, releases: ["0.3.0"] });
});

test("another checkout runs beside this build once it has been built", () => {
  const folder = testFolder();
  expect(() => parseOptions(["--vs", folder])).toThrow("the folder of a built checkout");
  mkdirSync(path.join(folder, "dist"));
  writeFileSync(path.join(folder, "dist/.stamp"), "");
  expect(parseOptions(["--vs", folder, "--vs", "0.3.0"]).releases).toEqual(["0.3.0", folder]);
});

test("sizes can be given one by one", () => {
  const { sizes } = parseOptions(["--rounds", "7", "--seconds", "2", "--kills", "3"]);
  expect(sizes).toMatchObject({ rounds: 7, measureMs: 2_000, kills: 3 });
});

test("a limited fleet has only the rows that its faults can fill", () => {
  const rowsWith = (fault: string) =>
    parseOptions(["fleet-limited", "--fault", fault]).scenarios[0]?.rows.map(({ name }) => name);
  const always = ["fleet-limited-moved", "fleet-limited-messages"];
  expect(rowsWith("frozen")).toEqual(["fleet-limited", ...always]);
  expect(rowsWith("paused")).toEqual(["fleet-limited-recovery", ...always]);
});

test.each([
  [["--fault", "burnt"], "--fault burnt: give killed, frozen"],
  [["no-such-scenario"], "there is no scenario no-such-scenario"],
  [["--vs", "zookeeper"], "--vs zookeeper: give one of etcd, 0.1.0"],
  [["--rounds", "0"], "--rounds 0: must be a whole number from 1"],
  [["--rounds", "many"], "--rounds many: must be a whole number from 1"],
  [["--no-such-flag"], "Unknown option '--no-such-flag'"],
])("%j is refused by name", (args, message) => {
  expect(() => parseOptions(args)).toThrow(UsageError);
  expect(() => parseOptions(args)).toThrow(message);
});

test("names of rows are unique, as scripts tell rows apart by them", () => {
  const names = SCENARIOS.flatMap(({ rows }) => rows.map(({ name }) => name));
  expect(new Set(names).size).toBe(names.length);
});
