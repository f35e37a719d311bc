/** What a server has promised holds over a restart with other settings. */

import { readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { takeOverPromises } from "../../../src/directory/server/process/data-store.ts";
import { NodeFileStore } from "../../../src/common/disk/node-files.ts";
import { testFolder } from "../../kit/folders.ts";

/** Gives how long it waited. */
async function start(dir: string, promiseMs: number): Promise<number> {
  let waitedMs = 0;
  const after = (delayMs: number, run: () => void): (() => void) => {
    waitedMs += delayMs;
    run();
    return () => {};
  };
  await takeOverPromises(new NodeFileStore(dir), { after }, promiseMs);
  return waitedMs;
}

test("a start with shorter promises, or with none, waits out the former ones, once", async () => {
  const dir = testFolder();
  const waitsMs: number[] = [];
  for (const promiseMs of [600, 600, 5_000, 100, 0, 0]) waitsMs.push(await start(dir, promiseMs));
  expect(waitsMs).toEqual([0, 0, 0, 5_000, 100, 0]);
});

test("without lease reads nothing is written, and nothing waited for", async () => {
  const dir = testFolder();
  expect([await start(dir, 0), readdirSync(dir)]).toEqual([0, []]);
});

test("a damaged file is not taken for no promise", async () => {
  const dir = testFolder();
  writeFileSync(path.join(dir, "promise-ms"), "");
  await expect(start(dir, 0)).rejects.toThrow("promise-ms in the data directory is damaged");
});
