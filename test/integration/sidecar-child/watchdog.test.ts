// How a real sidecar starts its watchdog from a copy of the package, and what it says if it cannot.

import { cpSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { ROOT } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { kill, observed, parentOf, SERVICE } from "./support.ts";

const SCRIPT = "dist/bundle/watchdog-main.js";
/** As with Yarn's zip files, only a process with this loader finds the script. */
const LOADER = `
  const fs = require("node:fs");
  const read = fs.readFileSync;
  fs.readFileSync = (file, options) =>
    read(String(file).endsWith("watchdog-main.js") ? file + ".packed" : file, options);
  fs.appendFileSync(__dirname + "/loaded", process.pid + "\\n");`;
const { verbs } = await RealCluster.start(1);
let count = 0;

afterEach(cleanUp);

function copyOfPackage(): string {
  const root = freshFolder();
  const filter = (file: string): boolean => !/\.(?:map|ts)$/.test(file);
  for (const name of ["src/cli", "dist/bundle", "dist/package.json"]) {
    cpSync(path.join(ROOT, name), path.join(root, name), { recursive: true, filter });
  }
  symlinkSync(path.join(ROOT, "node_modules"), path.join(root, "node_modules"));
  return root;
}

async function sidecar(cwd: string, loader = "") {
  const id = `n${count++}`;
  const flags = `--keyspace ${id} --key-path /:key --listen ${await freeAddress()} -o json`;
  const args = [
    "sidecar",
    id,
    "--memory=lazy",
    ...flags.split(" "),
    "--",
    "sh",
    "-c",
    `exec ${SERVICE}`,
  ];
  writeFileSync(path.join(cwd, "loader.cjs"), loader);
  const env = { CADASTRE_ENDPOINTS: verbs.endpoints.join(), NODE_OPTIONS: "-r ./loader.cjs" };
  return observed(start("src/cli/cadastre.cjs", args, { cwd, env }), cwd);
}

test("a watchdog starts without the package's loader, and again after an upgrade", async () => {
  const root = copyOfPackage();
  const script = path.join(root, SCRIPT);
  renameSync(script, `${script}.packed`);
  const one = await sidecar(root, LOADER);
  await one.untilLogged("serviceReady");
  expect(one.pids("loaded")).toEqual([one.pid, one.leader()]);
  rmSync(`${script}.packed`);
  kill(parentOf(one.leader()));
  await one.untilLogged("serviceReady", 2);
});

test.each([
  ['throw new TypeError("odd");', /\(it exited with code 1: TypeError: odd\).* `env -i \S+ -e 0`/],
  ['process.kill(process.pid, "SIGKILL");', /\(it was ended by SIGKILL\).* limits on memory/],
])("a watchdog that runs `%s` is reported with that cause", async (first, expected) => {
  const root = copyOfPackage();
  const script = path.join(root, SCRIPT);
  writeFileSync(script, `${first}\n${readFileSync(script, "utf8")}`);
  const one = await sidecar(root);
  expect((await one.ended).code).toBe(1);
  expect(one.stderr()).toMatch(expected);
});

test("a missing script is named", async () => {
  const root = copyOfPackage();
  rmSync(path.join(root, SCRIPT));
  const one = await sidecar(root);
  await one.ended;
  expect(one.stderr()).toMatch(/ENOENT.*watchdog-main\.js.*install the package again/);
});

test("a Node that has been uninstalled is named", async () => {
  const one = await sidecar(copyOfPackage(), 'process.execPath = __dirname + "/old-node";');
  await one.ended;
  expect(one.stderr()).toMatch(/does not run \(.*old-node(?:: No such file| ENOENT)/);
  expect(one.stderr()).not.toContain("limits on memory");
});
