// The documentation against the repository: links, citations, commands and generated pages.

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { parseSync } from "vite";
import { expect, test } from "vitest";
import { loadConfig } from "../../src/directory/server/config/load.ts";
import { filesUnder } from "../tidy/source.ts";
import { citedFiles, citedNumbers, unknownWords } from "./checks.ts";
import { anchors, codeBlocks, linkTargets } from "./markdown.ts";
import { commandTree } from "./reference/cli.ts";
import { GENERATED_PAGES, regenerated } from "./reference/pages.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const read = (file: string): string => readFileSync(path.join(root, file), "utf8");
const exists = (file: string): boolean => existsSync(path.join(root, file));

const everyFile = [
  "README.md",
  "CHANGELOG.md",
  ".ci",
  ".github",
  "deploy",
  "docs",
  "proto",
  "src",
  "test",
].flatMap((top) => filesUnder(root, top));
const files = everyFile
  .filter((file) => /\.(md|proto|tsx?|mjs|cjs|txt)$/.test(file))
  .filter((file) => !/^test\/(fixtures|docs)\/|\/generated\//.test(file));
const pages = files.filter((file) => file.endsWith(".md"));
const decisions = pages.filter((page) => /^docs\/internals\/decisions\/\d/.test(page));

function resolved(page: string, target: string): string {
  const [file = ""] = target.split("#");
  return file === "" ? page : path.posix.join(path.posix.dirname(page), file);
}

/** What `find` finds in each file, with the file's name in front. */
function findings(where: readonly string[], find: (text: string, file: string) => string[]) {
  return where.flatMap((file) => find(read(file), file).map((what) => `${file}: ${what}`));
}

test("every link leads to a file, and to a heading of it if it names one", () => {
  const isBroken = (page: string, target: string): boolean => {
    const [file, anchor] = [resolved(page, target), target.split("#")[1]];
    return !exists(file) || (anchor !== undefined && !anchors(read(file)).includes(anchor));
  };
  const broken = findings(pages, (text, page) =>
    linkTargets(text).filter((target) => !/^https?:/.test(target) && isBroken(page, target)),
  );
  expect(broken).toEqual([]);
});

test("every page and heading that a message, an alert rule or a comment names exists", () => {
  const others = ["docker-compose.yml", ...everyFile].filter(
    (file) => !/\.(md|png|svg)$|^test\//.test(file),
  );
  const named = findings(others, (text) => text.match(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []);
  const broken = named.filter((one) => {
    const [file = "", anchor] = one.split(": ")[1]?.split("#") ?? [];
    return !exists(file) || (anchor !== undefined && !anchors(read(file)).includes(anchor));
  });
  expect(named.length).toBeGreaterThan(50);
  expect(broken).toEqual([]);
});

test("every page is listed for users, for contributors or among the decisions", () => {
  const contributing = "docs/internals/contributing.md";
  const listed = ["README.md", contributing, "docs/internals/decisions/README.md"].flatMap((page) =>
    linkTargets(read(page)).map((target) => resolved(page, target)),
  );
  const unlisted = pages.filter((page) => page.startsWith("docs/") && !listed.includes(page));
  expect(unlisted).toEqual([contributing]);
  expect(read("README.md")).toContain(contributing);
});

/** Other projects' specifications, package imports, and files that a reader or a test makes. */
const NOT_OURS = /^(design\/|doc\/|table_format|cadastre\/proto\/|FILE\.|f\.proto|[\w-]+\.[cm]js)/;

/** The comments of a program, or all of any other file. */
function proseOf(text: string, file: string): string {
  if (!/\.(tsx?|mjs|cjs)$/.test(file)) return text;
  return parseSync(file, text)
    .comments.map(({ value }) => value)
    .join("\n");
}

test("every file that a page or a comment cites exists, under the folders that it names", () => {
  const endings = new Set(
    everyFile.flatMap((file) => file.split("/").map((_, at, parts) => parts.slice(at).join("/"))),
  );
  const missing = findings(files, (text, file) => {
    return citedFiles(proseOf(text, file)).filter((to) => !endings.has(to) && !NOT_OURS.test(to));
  });
  expect(missing).toEqual([]);
});

const specs = read("src/directory/raft/SPEC.md") + read("src/directory/machine/SPEC.md");
const invariants = (prefix: string) => specs.match(new RegExp(`(?<=^- \\*\\*${prefix})\\d+`, "gm"));

test.each([
  ["law", "[Ll]aws? ", read("docs/internals/laws.md").match(/(?<=^### Law )\d+$/gm)],
  [
    "property",
    "[Pp]ropert(?:y|ies) ",
    read("docs/internals/testing.md").match(/(?<=^\| )\d+(?= \|)/gm),
  ],
  ["decision", "[Dd]ecisions?[ /]", decisions.map((page) => path.basename(page).slice(0, 4))],
  ["invariant R", "R", invariants("R")],
  ["invariant MR", "MR", invariants("MR")],
  ["invariant MS", "MS", invariants("MS")],
])("every %s that is cited by number is stated", (_kind, prefix, stated) => {
  const known = new Set(stated?.map(Number));
  const cited = findings(files, (text) => citedNumbers(text, prefix).map(String));
  expect(cited.length).toBeGreaterThan(10);
  expect(cited.filter((one) => !known.has(Number(one.split(": ")[1])))).toEqual([]);
});

test("nothing cites a document that is not in the repository", () => {
  const outside = /\b(?:DESIGN|STYLE|BUG-CASES|VOICE)\b|\(research\b|\bB\d\d\b/g;
  expect(findings(files, (text) => text.match(outside) ?? [])).toEqual([]);
});

test.each(GENERATED_PAGES)("%s is as the code has it (if not: npm run fix)", (page) => {
  expect(read(page)).toBe(regenerated(page, read(page)));
});

test("the pages use only commands, options, scripts and metrics that exist", () => {
  const program = commandTree();
  const { scripts } = JSON.parse(read("package.json")) as { scripts: object };
  const metrics = new Set(
    read("docs/reference/metrics.md").match(/(?<=^\| `)cadastre_\w+(?=` \| [cgh])/gm),
  );
  // The claims of a bearer token have the same prefix as metrics.
  const tokens = read("src/directory/server/transport/auth/claims.ts");
  const unknown = findings(pages, (text) => [
    ...unknownWords(text, program),
    ...(text.match(/(?<=npm run )[\w:]+/g) ?? []).filter((name) => !Object.hasOwn(scripts, name)),
    ...(text.match(/\bcadastre_\w+/g) ?? []).filter(
      (name) => !metrics.has(name.replace(/_bucket$/, "")) && !tokens.includes(`"${name}"`),
    ),
  ]);
  expect(unknown).toEqual([]);
});

test("the configurations of a first and of a joining server load", () => {
  const blocks = codeBlocks(read("docs/operate/deploy.md")).filter(({ info }) => info === "yaml");
  const configs = blocks.map(({ body }) => ({ name: "example", text: body }));
  expect(configs.map((file) => loadConfig({ file, env: {}, flags: {} }))).toMatchObject([
    { value: { config: { server: { id: 1 }, cluster: { join: false } } } },
    { value: { config: { server: { id: 4 }, cluster: { join: true } } } },
  ]);
});

test("the example of buckets prints what its comments say", () => {
  const body = codeBlocks(read("docs/reference/keys.md"))[0]?.body ?? "";
  const program = body.replace("cadastre/keys", "./src/common/keys/index.ts");
  const args = ["--import", "./test/typescript.mjs", "--input-type=module", "--eval", program];
  const env = { ...process.env, FORCE_COLOR: "0" };
  const printed = execFileSync(process.execPath, args, { cwd: root, env, encoding: "utf8" });
  expect(printed.trimEnd().split("\n")).toEqual(body.match(/(?<=^console\.log.* \/\/ ).*/gm));
});
