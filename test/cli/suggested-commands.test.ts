// A suggested command acts on the name in it, after a shell and the CLI's parser have read it.
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { commandLine } from "../../src/common/base/text/command-line.ts";
import { problemsOf } from "../../src/directory/verdict/problems.ts";
import { there } from "../there.ts";
import { readSources } from "../tidy/source.ts";
import { FakeDirectory } from "./commands/fake-directory.ts";
import { runVerb } from "./commands/run-verb.ts";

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
    const fake = new FakeDirectory();
    const list = argumentsOf(commandLine("range list", [], { keyspace: name }));
    const created = await runVerb(fake, suggestedIn((await runVerb(fake, list)).err));
    expect(created.out).toContain(`Created keyspace ${name}:`);
    const [problem] = problemsOf([{ kind: "rangesUnowned", subject: name, count: 1, cause: "" }]);
    const unowned = await runVerb(fake, suggestedIn(there(problem).remedy));
    expect(unowned.out).toContain(there(fake.ranges.get(name)?.[0]).descriptor.rangeId);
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
