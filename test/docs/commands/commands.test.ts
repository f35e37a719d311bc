// Runs the manual's command lines against clusters in memory. Those that need real processes are
// in test/integration/cli/manual.test.ts.

import { expect, test } from "vitest";
import { documentedLines } from "./lines.ts";
import { stageFor } from "./scenes.ts";

for (const { exitCode, page, shown, text } of documentedLines("memory")) {
  test(`${page}: cadastre ${text}`, async () => {
    const ended = await (await stageFor(text)).type(text);
    expect(ended.exitCode, ended.stderr + ended.stdout).toBe(exitCode);
    expect(ended.stderr + ended.stdout).not.toBe("");
    expect(ended.stdout).toContain(shown.join("\n"));
  });
}
