// The binary loads only the command that is named, and behaves as if it had loaded them all.
import { expect, test } from "vitest";
import { loadCommands } from "../../src/cli/command-loaders.ts";
import { COMMANDS } from "../kit/command-table.ts";
import type { CliContext } from "../../src/cli/context.ts";
import { GLOBAL_VALUE_FLAGS } from "../../src/cli/messages/help.ts";
import { createProgram } from "../../src/cli/program.ts";
import { run } from "./run-cli.ts";

function programOf(commands: typeof COMMANDS) {
  const sink = { write: (): void => undefined, columns: undefined };
  const world = { stdout: sink, stderr: sink, env: {}, cwd: "/", commands };
  return createProgram({} as CliContext, world);
}

async function loadedFor(...argv: string[]): Promise<string[]> {
  return programOf(await loadCommands(argv)).commands.map((command) => command.name());
}

test("each command is loaded by its own name, without the others", async () => {
  for (const name of await loadedFor()) {
    if (name === "completion") continue;
    expect(new Set(await loadedFor(name))).toEqual(new Set([name, "version"]));
  }
});

test("the value of a global option is not taken for the command", async () => {
  const flags = programOf(COMMANDS)
    .options.filter(({ required }) => required)
    .flatMap(({ short, long }) => (short === undefined ? [long] : [short, long]));
  expect(GLOBAL_VALUE_FLAGS).toEqual(flags);
  expect(await loadedFor("--endpoints", "router", "--no-color", "status")).toContain("status");
});

test.each(["", "--help status", "help route", "stauts", "status --version", "route --versio k"])(
  "`cadastre %s` prints the same as with every command loaded",
  async (line) => {
    const argv = line.split(" ").filter((word) => word !== "");
    expect(await run(argv, await loadCommands(argv))).toEqual(await run(argv, COMMANDS));
  },
);

test.each([
  ["member list", "`cadastre cluster members`"],
  ["--endpoints a:1 member add x --peer-urls=y", "`cadastre cluster add`"],
  ["endpoint health --cluster", "`cadastre status`"],
  ["endpoint status -w table", "`cadastre status`"],
  ["get foo", "`cadastre route KEY`"],
  ["move-leader 1", "`cadastre cluster transfer-leader`"],
])("etcdctl's `%s` is a usage error that names %s", async (line, hint) => {
  const { exitCode, stderr } = await run(line.split(" "), COMMANDS);
  expect(stderr).toContain(hint);
  expect(exitCode).toBe(2);
});
