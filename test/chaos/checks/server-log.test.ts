import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { afterAll, expect, test } from "vitest";
import { ServerLog } from "./server-log.ts";

const folder = mkdtempSync(path.join(os.tmpdir(), "cadastre-test-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const line = (level: string): string => `${JSON.stringify({ level, event: "e" })}\n`;

test("lines of level error and fatal are errors, and what is no line of a log, however cut", () => {
  const told: string[] = [];
  const log = new ServerLog(folder, 1, (error) => told.push(error));
  const text = line("info") + line("error") + line("warn") + line("fatal") + "Error: oh\n";
  for (const character of text) log.hear(character);
  const errors = [line("error"), line("fatal"), "Error: oh\n"].map((one) => one.trim());
  expect(told).toEqual(errors);
  expect(readFileSync(log.file, "utf8")).toBe(text);
});

test("half a line of a process that was killed is no error", () => {
  const told: string[] = [];
  const log = new ServerLog(folder, 2, (error) => told.push(error));
  log.hear(line("info").slice(0, 8));
  log.end();
  log.hear(line("info"));
  expect(told).toEqual([]);
});
