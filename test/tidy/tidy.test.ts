// The house style, as a test on the whole repository. The checks themselves are in tidy/, where
// their own tests show that each is able to fail; here are only the lists of what is exempt, with
// the reason.
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import {
  checkColumns,
  checkComments,
  checkDeadFiles,
  checkExports,
  checkFolders,
  checkHeaders,
  checkLockfile,
  checkPurity,
  checkSizes,
  checkSpecNumbers,
  checkTests,
  checkWords,
  commentsOnly,
  isGenerated,
  type Exemption,
} from "./checks.ts";
import { checkArrows, checkLayers, parseLayerTable } from "./layers.ts";
import { filesUnder, readSources } from "./source.ts";

/** `.oxlintrc.json` needs the same exemption from `max-lines`. */
const LONGER_FILES: Record<string, Exemption> = {};

/** Files of src that something outside src starts or imports. */
const ENTRY_POINTS: Record<string, string> = {
  "src/cli/main.ts": "loaded by cadastre.cjs, the binary",
  "src/index.ts": "the public entry point cadastre",
  "src/library/client/index.ts": "the public entry point cadastre/client",
  "src/library/client/grpc/index.ts": "the public entry point cadastre/client/grpc",
  "src/library/fence/index.ts": "the public entry point cadastre/fence",
  "src/library/fence/grpc/index.ts": "the public entry point cadastre/fence/grpc",
  "src/library/fence/grpc/renewal-worker.ts": "the thread that renewal-thread.ts starts",
  "src/cli/sidecar/child/watchdog-main.ts": "the process that watchdog.ts starts",
  "src/common/keys/index.ts": "the public entry point cadastre/keys",
  "src/library/postgres/index.ts": "the public entry point cadastre/postgres",
  "src/library/level/index.ts": "the public entry point cadastre/level",
  "src/testing/index.ts": "the public entry point cadastre/testing",
};

/** Prose and configuration that people read, beside src and test. */
const OTHER_TEXTS = [
  "README.md",
  "CHANGELOG.md",
  "package.json",
  "docker-compose.yml",
  "tsconfig.json",
  ".npmrc",
  ".gitignore",
  ".oxlintrc.json",
  ".oxfmtrc.json",
  ".editorconfig",
  ".ci",
  ".github",
  "deploy",
  "docs",
  "proto",
];

const root = fileURLToPath(new URL("../..", import.meta.url));
const isCode = (file: string): boolean => /\.(tsx?|mjs|cjs)$/.test(file) && !isGenerated(file);
const isTypeScript = (file: string): boolean => file.endsWith(".ts") && !isGenerated(file);
const isFixture = (file: string): boolean => file.startsWith("test/fixtures/");

const source = readSources(root, ["src", ".ci"], isCode);
const typed = source.filter((one) => isTypeScript(one.path));
const tests = readSources(root, ["test"], (file) => isTypeScript(file) && !isFixture(file));

function read(file: string): string {
  return readFileSync(path.join(root, file), "utf8");
}

test("imports between folders follow the table in docs/internals/architecture.md", () => {
  const table = read("docs/internals/architecture.md").split("\n## Layers\n")[1] ?? "";
  expect(checkLayers(typed, parseLayerTable(table))).toEqual([]);
});

test("common imports no other part, and the library imports only common", () => {
  expect(checkArrows(typed)).toEqual([]);
});

test("only the tables of commands and snapshots import the machines' past", () => {
  const importers = typed.filter(({ text }) => text.includes("/past/"));
  const isTable = /^src\/directory\/machine\/[^]*(\btable<|mapTable|\bcommands: \{)/;
  expect(importers.length).toBeGreaterThan(0);
  expect(
    importers.filter((one) => !isTable.test(one.path + one.text)).map((one) => one.path),
  ).toEqual([]);
});

test("only the machines and their restore name a cluster version that serves nobody", () => {
  const importers = typed.filter(({ text }) => text.includes('common/versions.ts"'));
  const others = importers.filter((one) => !/^src.directory.(machine|backup)\b/.test(one.path));
  expect([importers.length > 0, others.map((one) => one.path)]).toEqual([true, []]);
});

test("every source file starts by saying what it owns", () => {
  expect(checkHeaders(source)).toEqual([]);
});

test("files have at most 700 lines", () => {
  expect(checkSizes([...source, ...tests], LONGER_FILES)).toEqual([]);
});

test("lines have at most 100 columns", () => {
  expect(checkColumns([...source, ...tests])).toEqual([]);
});

test("there are no default exports, and no barrels but the public entry points", () => {
  expect(checkExports([...typed, ...tests])).toEqual([]);
});

test("raft and machine use no clock, randomness, IO, locale or async", () => {
  expect(checkPurity(typed)).toEqual([]);
});

test("comments hold no plans and no code", () => {
  expect(checkComments([...source, ...tests])).toEqual([]);
});

test("no file of src is dead", () => {
  expect(checkDeadFiles(typed, ENTRY_POINTS)).toEqual([]);
});

test("raft's invariants and its SPEC number the same things", () => {
  const file = "src/directory/raft/SPEC.md";
  if (!existsSync(path.join(root, "src/directory/raft"))) return;
  expect(
    checkSpecNumbers({
      name: file,
      prefixes: ["R"],
      spec: read(file),
      invariants: read("test/sim/invariants/raft.ts"),
    }),
  ).toEqual([]);
});

test("the machines' invariants and their SPEC number the same things", () => {
  const file = "src/directory/machine/SPEC.md";
  if (!existsSync(path.join(root, "src/directory/machine"))) return;
  const invariants = tests.filter((one) => /^test\/sim\/invariants\/(root|shard)/.test(one.path));
  expect(
    checkSpecNumbers({
      name: file,
      prefixes: ["MR", "MS"],
      spec: read(file),
      invariants: invariants.map((one) => one.text).join("\n"),
    }),
  ).toEqual([]);
});

test("no test is skipped, and no unit test waits", () => {
  expect(checkTests(tests)).toEqual([]);
});

test("no file names the place where it was written", () => {
  const documents = filesUnder(root, "src").filter((file) => file.endsWith(".md"));
  const isText = (file: string): boolean => !file.endsWith(".png");
  const others = OTHER_TEXTS.flatMap((top) => filesUnder(root, top)).filter(isText);
  const findings = [
    ...[...source, ...tests].flatMap((one) => checkWords(one.path, one.text, commentsOnly(one))),
    ...[...documents, ...others].flatMap((file) => checkWords(file, read(file), read(file))),
    ...checkLockfile(read("package-lock.json")),
  ];
  expect(findings).toEqual([]);
});

test("the tests mirror the source, beside the kinds that span it", () => {
  const foldersOf = (top: string): string[] =>
    filesUnder(root, top).flatMap((file) => file.split("/").slice(1, -1)[0] ?? []);
  const spanning = "bench chaos compat deploy docs fixtures integration kit private-members sim";
  const expected = [...foldersOf("src"), ...spanning.split(" "), "tidy", "tiers"];
  expect(new Set(foldersOf("test"))).toEqual(new Set(expected));
});

test("no folder holds more than 20 files", () => {
  const files = ["src", "test"].flatMap((top) => filesUnder(root, top));
  expect(checkFolders(files.filter((file) => !isFixture(file)))).toEqual([]);
});
