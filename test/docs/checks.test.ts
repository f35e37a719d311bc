// The readers behind the checks of the documentation find what they are there to find.

import { expect, test } from "vitest";
import { missingLine, stepsOf } from "../integration/tour/steps.ts";
import { citedNumbers, unknownWords } from "./checks.ts";
import { anchors, linkTargets } from "./markdown.ts";
import { commandTree } from "./reference/cli.ts";

const block = (info: string, body: string): string => `\`\`\`${info}\n${body}\n\`\`\`\n`;

test("citations are found in lists and across the lines of a comment", () => {
  const text = " * (laws 3, 4 and\n * 11-13), a flaw 9, and law\n  // 99.";
  expect(citedNumbers(text, "laws? ")).toEqual([3, 4, 11, 13, 99]);
});

test("links and headings count in prose, and not in code", () => {
  const page = `# A \`b\`, c\n[x](a.md#b) \`[y](no)\`\n${block("sh", "# no [z](no)")}## A b c\n`;
  expect(linkTargets(page)).toEqual(["a.md#b"]);
  expect(anchors(page)).toEqual(["a-b-c", "a-b-c-1"]);
});

test("a subcommand or an option that the CLI lacks is found", () => {
  const lines = "cadastre node drain a --wait # --fine\nnpx cadastre node drain a --hurry";
  expect(unknownWords(`${block("sh", lines)}\`cadastre node evict a\``, commandTree())).toEqual([
    '--hurry in "cadastre node drain a --hurry"',
    'evict in "cadastre node evict a"',
  ]);
});

test("a block of the tutorial that cannot be run is an error", () => {
  expect(() => stepsOf(block("js", "connect();"))).toThrow("cannot be run");
});

test.each([
  ["a 10 open, 10s 32", "a   7  open, 8.5s  32  -", "a 7 open, 8.5s 3"],
  ["a 10 none 0", "a 7 none 0 -", "a 7 none 64 -"],
  ["200 hello", "200 hello", "500 hello"],
  ["healthy: 3 of 3 servers", "healthy: 3 of 3 servers", "healthy: 1 of 3 servers"],
  ["node-1, epoch 4", "node-1, epoch 17", "node-2, epoch 4"],
])("the shown line %j stands for %j, and not for %j", (shown, same, other) => {
  expect(missingLine([shown], same)).toBeUndefined();
  expect(missingLine([shown], other)).toBe(shown);
});
