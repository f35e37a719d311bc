// Real processes under a loader that changes Node as Yarn's Plug'n'Play does: it announces itself
// in `process.versions`, and its file handles cannot sync.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { outputOf, start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";

const LOADER = `
  const { promises } = require("node:fs");
  const { open } = promises;
  const refuse = () => { throw new Error("Method not implemented."); };
  promises.open = async (...args) =>
    Object.assign(await open(...args), { sync: refuse, datasync: refuse });
  process.versions.pnp = "3";`;

afterEach(cleanUp);

test("a cluster starts and names a command that works, and a backup is synced", async () => {
  const cwd = freshFolder();
  writeFileSync(path.join(cwd, "loader.cjs"), LOADER);
  const options = { cwd, env: { NODE_OPTIONS: "-r ./loader.cjs", UV_USE_IO_URING: "0" } };
  const port = await freeBasePort([0, 1, 2]);
  const dev = start(BINARY, ["dev", "--servers", "1", "--base-port", `${port}`], options);
  await dev.says("yarn cadastre status");
  const by = ["strace", "-f", "-y", "-e", "trace=fsync", "-o", "trace"];
  await outputOf(start(BINARY, ["backup", "save", "saved"], { ...options, by }));
  expect(readFileSync(path.join(cwd, "trace"), "utf8")).toMatch(/fsync\(\d+<[^>]*saved/);
  expect(await dev.stop("SIGTERM")).toEqual({ code: 0, signal: null });
});
