// A suggested command acts on the name in it, after a shell and the CLI's parser have read it.
// The first thing that a message suggests destroys no data.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { commandLine } from "../../src/common/base/text/command-line.ts";
import { problemsOf } from "../../src/directory/health/problems.ts";
import { there } from "../kit/there.ts";
import { readSources } from "../tidy/source.ts";
import { Operator } from "./placement/operator.ts";

function argumentsOf(line: string): string[] {
  const script = `cadastre() { printf '%s\\n' "$@"; }; ${line}`;
  return execFileSync("sh", ["-c", script], { encoding: "utf8" }).split("\n").slice(0, -1);
}

function suggestedIn(message: string): string[] {
  return argumentsOf(there(/`(cadastre .*?)`/.exec(message)?.[1]));
}

test.each(["orders", "--help", "-h", "-o", "-ojson", "--timeout", "--", "-", "-1", "help"])(
  "the commands suggested for a keyspace named %s work",
  async (name) => {
    const operator = new Operator();
    const run = ([verb = "", ...words]: readonly string[]) => operator.run(verb, ...words);
    const list = argumentsOf(commandLine("range list", [], { keyspace: name }));
    const created = await run(suggestedIn((await run(list)).stderr));
    expect(created.stdout).toContain(`Created keyspace ${name}:`);
    const [problem] = problemsOf([{ kind: "rangesUnowned", subject: name, count: 1, cause: "" }]);
    const unowned = await run(suggestedIn(there(problem).remedy));
    expect(unowned.stdout).toMatch(/^1\.\d+\.0 /m);
  },
);

test.each(["my certs", "o'brien", "$HOME", "~", "a;b", "[::1]:7400", "*", ""])(
  "a shell leaves the word %j as it is",
  (word) => {
    const line = commandLine("verb", [word], { dir: word, yes: true, force: false });
    expect(argumentsOf(line)).toEqual(["verb", word, "--dir", word, "--yes"]);
  },
);

test("no message puts a name into a command by itself", () => {
  const root = fileURLToPath(new URL("../..", import.meta.url));
  const name = String.raw`\$\{(?:\w+\.)*(?:nodeId|name|keyspace|folder|file)\}`;
  const verb = "(?<!npx )cadastre (?:node|keyspace|range|grant|certs|backup|shard|import)";
  const pattern = new RegExp(String.raw`${verb} [\w -]*${name}|cadastre node [\w-]+ \$\{`, "g");
  const sources = readSources(root, ["src"], (file) => /\.tsx?$/.test(file));
  expect(sources.flatMap(({ text }) => text.match(pattern) ?? [])).toEqual([]);
});

const DESTROYS = new RegExp(
  [
    "(an|with|another,) empty (data )?(director|store|one)|empty its|move (the directory|it) away",
    "--fresh|re-onboard\\b|accept-data-loss|accept the loss",
    "\\b(discard|wipe|erase|purge|delete) (it|its|the|that|this)\\b",
  ].join("|"),
);
const KEEPS = new RegExp(
  "\\b(check|keep|omit|mount|grant|restore|another --data-dir|its own|use the release|" +
    "cadastre move start|start (it(?! with)|these|that|the server that))\\b",
  "i",
);
/** The user has asked for the loss, or the data is known to be of no use. */
const IS_INTENDED = /was (permanently )?removed|already being deleted|--owners-stopped, --accept/;

function firstAdviceDestroys(advice: string): boolean {
  const at = advice.search(DESTROYS);
  return at >= 0 && !KEEPS.test(advice.slice(0, at));
}

test("no message's first advice destroys data", () => {
  const root = fileURLToPath(new URL("../..", import.meta.url));
  const found = readSources(root, ["src"], (file) => /\.tsx?$/.test(file)).flatMap(({ text }) =>
    text
      .replaceAll(/^\s*(\/\/|\/?\*).*$/gm, "")
      .replaceAll(/["`] \+\s+["`]/g, "")
      .replaceAll(/(remedy:|(?:remedy|advice) =)\s+/g, "; ")
      .replaceAll(/"(?=mount |Find out )/g, "; ")
      .split("\n")
      .filter((line) => !IS_INTENDED.test(line))
      .filter((line) => firstAdviceDestroys(/(?:; |["`].*?: )(.*)/.exec(line)?.[1] ?? "")),
  );
  expect(found).toEqual([]);
});

test("nor does the runbook's", () => {
  const text = readFileSync(new URL("../../docs/operate/runbook.md", import.meta.url), "utf8");
  const entries = text.split(/\n(?=[\n|])/).filter((entry) => !entry.includes("You want an empty"));
  expect(entries.filter(firstAdviceDestroys)).toEqual([]);
});
