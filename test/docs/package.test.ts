// The manual as it is in the installed package.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, expect, test } from "vitest";
import { linkTargets } from "./markdown.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const read = (file: string): string => readFileSync(path.join(root, file), "utf8");

let packed: string[];
beforeAll(() => {
  const args = ["pack", "--dry-run", "--json", "--ignore-scripts"];
  const json = execFileSync("npm", args, { cwd: root, encoding: "utf8", maxBuffer: 2 ** 24 });
  const [{ files }] = JSON.parse(json) as [{ files: { path: string }[] }];
  packed = files.map((file) => file.path);
}, 120_000);

test("every link of a packed page leads to something that is packed", () => {
  const pages = packed.filter((file) => file.endsWith(".md"));
  const broken = pages.flatMap((page) =>
    linkTargets(read(page))
      .filter((target) => !/^(https?:|#)/.test(target))
      .map((target) => path.posix.join(page, "..", target.replace(/\/?(#.*)?$/, "")))
      .filter((to) => !packed.some((file) => file === to || file.startsWith(`${to}/`)))
      .map((to) => `${page}: ${to}`),
  );
  expect(pages).toContain("docs/start/tutorial.md");
  expect(broken).toEqual([]);
});

test("what only contributors need is left out", () => {
  const theirs = /^(test|\.ci|docs\/internals)\/|SPEC\.md$/;
  expect(packed.filter((file) => theirs.test(file))).toEqual([]);
});
