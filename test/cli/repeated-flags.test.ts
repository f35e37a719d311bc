// No flag loses a value in silence: it keeps them all, or the command warns.
import { expect, test } from "vitest";
import { COMMANDS } from "../kit/command-table.ts";
import type { CliContext, CommandModule } from "../../src/cli/context.ts";
import { createProgram } from "../../src/cli/program.ts";
import { commandsUnder } from "../../src/cli/flags/repeated-flags.ts";
import { run } from "./run-cli.ts";

const VERB: CommandModule = {
  register: (program, context) => {
    program
      .command("say")
      .option("--word <text>", "what to say")
      .option("--tag <text>", "a tag; repeatable")
      .action(({ word }: { word: string }) => {
        if (word === "fail") throw new Error("it failed");
        context.stdout.write(word);
      });
  },
};
const WARNING =
  '--word is given more than once, and only the last value, "b", is used; give it once';

test.each([
  ["say --word a --word=b", `warning: ${WARNING}\n`],
  ["say --word a --word b -o json", `${JSON.stringify({ warning: WARNING })}\n`],
  ["--timeout 1s say --word b --timeout 2s", expect.stringContaining("--timeout is given more")],
  ["say --word b --word b --tag x --tag y --no-color --no-color", ""],
])("%s runs with the last value", async (line, stderr: unknown) => {
  expect(await run(line.split(" "), [VERB])).toEqual({ exitCode: 0, stdout: "b", stderr });
});

test("a failure with -o json stays one object", async () => {
  const { stderr } = await run("say --word a --word fail -o json".split(" "), [VERB]);
  expect(JSON.parse(stderr)).toHaveProperty("error");
});

test("a flag of any verb is called repeatable exactly if it keeps its first value", () => {
  const sink = { write: () => {}, columns: undefined };
  const world = { stdout: sink, stderr: sink, env: {}, cwd: "/", commands: COMMANDS };
  const all = commandsUnder(createProgram({} as CliContext, world)).flatMap((one) => one.options);
  const keeping = all.filter((option) => {
    const end = option.flags.includes("=") ? "=1" : "";
    try {
      const both = option.parseArg?.(`last${end}`, option.parseArg(`first${end}`, undefined));
      return JSON.stringify([both]).includes("first");
    } catch {
      return false;
    }
  });
  expect(keeping.map(({ long }) => long)).toContain("--key-path");
  expect(all.filter(({ description }) => description.includes("; repeatable"))).toEqual(keeping);
});
