// The manual's hand-written lists against the code's: each must name every member.

import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../src/common/base/cluster-version.ts";
import { compareStrings } from "../../src/common/base/collections/ordered-map.ts";
import {
  isDistrust,
  STORAGE_ERROR_CODES,
  type StorageError,
} from "../../src/common/disk/errors.ts";
import { filesUnder } from "../tidy/source.ts";
import { unshownExports } from "./exports.ts";
import { publicDeclarations } from "./reference/api.ts";

const ROOT = new URL("../../", import.meta.url);
const read = (file: string): string => readFileSync(new URL(file, ROOT), "utf8");

/** The words in the first column of the table whose head begins with this cell. */
function firstColumn(page: string, head: string): Set<string> {
  const table = read(page)
    .split("\n\n")
    .find((part) => part.startsWith(`| ${head} |`));
  const rows = table?.trim().split("\n").slice(2) ?? [];
  return new Set(rows.flatMap((row) => row.split("|")[1]?.match(/[\w/*]+/g) ?? []));
}

test("the package exports only what the user docs show", () => {
  expect(unshownExports()).toEqual([]);
});

test("the upgrade table has every cluster version", () => {
  const versions = Array.from({ length: SUPPORTED_VERSION }, (_, at) => String(at + 1));
  expect(firstColumn("docs/operate/back-up-and-upgrade.md", "Cluster version")).toEqual(
    new Set(versions),
  );
});

test("every reason for which a server is inactive has a remedy", () => {
  const quarantines = STORAGE_ERROR_CODES.filter((code) => isDistrust({ code } as StorageError));
  const others = filesUnder(fileURLToPath(ROOT), "src/directory/server")
    .map(read)
    .filter((text) => /\bAbstention\b/.test(text))
    .flatMap((text) => text.match(/(?<=reason: ")\w+(?=",\s+details)/g) ?? []);
  expect(firstColumn("docs/operate/runbook.md", "Reason")).toEqual(
    new Set([...quarantines, ...others]),
  );
});

test("the library reference says whom each entry point is for", () => {
  const { exports } = JSON.parse(read("package.json")) as { exports: object };
  const entries = Object.keys(exports).filter((entry) => entry !== "./package.json");
  const names = entries.map((entry) => entry.replace(".", "cadastre"));
  expect(firstColumn("docs/reference/api.md", "Entry point")).toEqual(new Set(names));
});

test("every export of cadastre, and each of its methods, has TSDoc for the reference", () => {
  const all = publicDeclarations().flatMap((one) => [
    one,
    ...one.members.filter(({ isMethod, name }) => isMethod && name !== "constructor"),
  ]);
  expect(all.filter(({ doc }) => doc === "").map(({ name }) => name)).toEqual([]);
});

test("the testing page names every Debian package that CI installs", () => {
  const lists = read(".ci/install-tools").match(/(?<=provide (from_\w+|without_\w+) ).+/g) ?? [];
  const packages = lists.flatMap((list) => list.split(" "));
  const named = read("docs/internals/testing.md").split(/[\s`]/);
  expect(packages).toContain("python3-grpcio");
  expect(packages.filter((name) => !named.includes(name))).toEqual([]);
});

test("the guarantees call a law partly built exactly if it says what is not built", () => {
  const [opening = "", ...laws] = read("docs/internals/laws.md").split(/^### Law /m);
  const partial = laws
    .filter((law) => law.includes("*Not built:*"))
    .map((law) => /\d+/.exec(law)?.[0]);
  expect(/Laws?\s[^.]*built only in part/.exec(opening)?.[0].match(/\d+/g) ?? []).toEqual(partial);
});

test("the index shows each decision record once under its title, and none is replaced", () => {
  const folder = "docs/internals/decisions/";
  const records = readdirSync(new URL(folder, ROOT)).filter((file) => /^\d/.test(file));
  const entries = records.map((file) => `- [${/^# (.+)/.exec(read(folder + file))?.[1]}](${file})`);
  const listed = read(`${folder}README.md`).match(/^- .+/gm) ?? [];
  expect(listed.toSorted(compareStrings)).toEqual(entries.toSorted(compareStrings));

  // A record that no longer holds is rewritten or deleted.
  const replaced = /\b(?:replaced|superseded)\s+by\s\D{0,12}\d{4}/i;
  expect(records.filter((file) => replaced.test(read(folder + file)))).toEqual([]);
});
