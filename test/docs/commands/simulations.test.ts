// Runs the manual's `npm run sim` lines, each with one seed.

import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { documentedLines, wordsOf } from "./lines.ts";

const MAIN = fileURLToPath(new URL("../../sim/main.ts", import.meta.url));
const TYPESCRIPT = new URL("../../typescript.mjs", import.meta.url).href;
const SCRIPT = "npm run sim -- ";

const lines = documentedLines("otherProgram").map(({ text }) => text);

test.each(lines.filter((text) => text.startsWith(SCRIPT)))(
  "%s",
  { timeout: 300_000 },
  async (text) => {
    const words = wordsOf(text.slice(SCRIPT.length).replace(/--(seeds|minutes) \d+/, ""));
    if (!words.includes("--seed")) words.push("--seed", "1");
    const args = ["--import", TYPESCRIPT, MAIN, ...words];
    const { stdout } = await promisify(execFile)(process.execPath, args, { maxBuffer: 2 ** 28 });
    expect(stdout).not.toBe("");
  },
);
