// Completion candidates from the real command tree. test/integration/cli/completion runs bash.
import { expect, test } from "vitest";
import { loadCommands } from "../../src/cli/command-loaders.ts";
import { run } from "./run-cli.ts";

test.each<[string, string[]]>([
  ["ro", ["route", "router"]],
  ["cluster re", ["remove", "replace", "recover", "rebuild"]],
  ["help sta", ["status"]],
  ["completion ", ["bash", "zsh", "fish", "help"]],
  ["--endpoints node cluster mem", ["members"]],
  ["--endpoints a : 1 cluster mem", ["members"]],
  ["route --con", ["--consistency"]],
  ["route k --time", ["--timeout"]],
  ["route --consistency l", ["linearizable", "local"]],
  ["status -o ", ["table", "json"]],
  ["status --output=j", ["--output=json"]],
  ["status --output =", ["table", "json"]],
  ["status --output = j", ["json"]],
  ["status --he", ["--help"]],
  ["route --keyspace ", []],
  ["route -- --con", []],
  ["cluster nonsense ", []],
  ["serve --config ", [":files"]],
  ["import ma", [":files"]],
])("`cadastre %s` completes to %j", async (line, expected) => {
  const argv = ["completion", "words", "--", ...line.split(" ")];
  const { exitCode, stdout, stderr } = await run(argv, await loadCommands(argv));
  const lines = stdout.split("\n").slice(0, -1);
  expect(lines.map((one) => one.split("\t")[0])).toEqual(expected);
  expect([exitCode, stderr]).toEqual([0, ""]);
});
