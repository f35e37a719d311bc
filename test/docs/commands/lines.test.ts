import { expect, test } from "vitest";
import { commandTree } from "../reference/cli.ts";
import { linesOf, wordsOf } from "./lines.ts";

test("command lines are found in blocks, pipes and prose, and a verb's bare name is none", () => {
  const page = [
    "Use `cadastre node drain`, as in `cadastre node drain\nID`.",
    "```sh\ncat map | cadastre import - \\\n  --apply\nls",
    "export A=b\nnpx cadastre status # exit 6\n```",
    "```console\n$ cadastre version\n0.3.0\n```",
  ].join("\n");
  expect(linesOf("page.md", page, commandTree())).toMatchObject([
    { text: "import - --apply", runner: "memory", exitCode: 0 },
    { text: "ls", runner: "otherProgram" },
    { text: "status", runner: "process", exitCode: 6, env: { A: "b" } },
    { text: "version", shown: ["0.3.0"] },
    { text: "node drain ID" },
  ]);
});

test("quotes hold a word together", () => {
  expect(wordsOf(`--now "n1 hangs" '/"oslo"'`)).toEqual(["--now", "n1 hangs", '/"oslo"']);
});
