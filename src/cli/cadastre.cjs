#!/usr/bin/env node
// The `cadastre` binary. It is CommonJS on purpose: Node reads an ES module entry point through the
// libuv thread pool, which fixes the size of the pool before any of our code runs. LevelDB's synced
// writes, reads and the DNS share that pool, and four threads let one slow disk stall all of them.
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const { nodeVersionRefusal } = require("./node-version.cjs");
const { onNpmGone } = require("./npm-parent.cjs");

const THREAD_POOL_SIZE_MIN = 16;
/** Once a flag has changed, V8 rejects all cached code, also Node's own. So the change waits. */
const LOADING_MS = 1_000;
const MAIN = path.resolve(__dirname, "../../dist/bundle/cli-main.js");
const CODE_CACHE = path.join(MAIN, "../code-cache.js");

function run() {
  const refusal = nodeVersionRefusal(process.versions.node);
  if (refusal !== undefined) return fail(refusal);
  if (!fs.existsSync(MAIN)) {
    const root = path.resolve(MAIN, "../../..");
    // Only a clone can build itself. An installed package lacks the scripts and the tools.
    return fail(
      path.basename(path.dirname(root)) === "node_modules"
        ? "cadastre: it was installed from git without its build script. Install it again and " +
            "allow that script, or install the tarball that `npm pack` makes in a clone."
        : "cadastre: not built yet. Run `npm run build` in " + root,
    );
  }
  growThreadPool();
  const { closeCodeCacheSoon, withCodeCache } = require(CODE_CACHE);
  setTimeout(() => closeCodeCacheSoon(boundGarbage), LOADING_MS).unref();
  endWithParent();
  const argv = process.argv.slice(2);
  // Each verb runs other code, and so has a cache of its own.
  const verb = argv.find((word) => /^[a-z]{1,16}$/.test(word)) || "help";
  Promise.resolve()
    .then(() => withCodeCache(module, verb, () => require(MAIN)).main(argv))
    .then((exitCode) => {
      if (typeof exitCode === "number") process.exitCode = exitCode;
    })
    .catch((error) => fail(error instanceof Error ? error.stack : String(error)));
}

/**
 * Read once, when the first task enters the pool. The servers that we start inherit it. A sidecar's
 * service must not, so the user's own value is kept where verbs/sidecar/run.ts finds it.
 */
function growThreadPool() {
  const asked = Number(process.env.UV_THREADPOOL_SIZE);
  if (asked >= THREAD_POOL_SIZE_MIN) return;
  const given = { UV_THREADPOOL_SIZE: process.env.UV_THREADPOOL_SIZE };
  globalThis[Symbol.for("cadastre.givenVariables")] = given;
  process.env.UV_THREADPOOL_SIZE = String(THREAD_POOL_SIZE_MIN);
}

/**
 * V8 lets garbage grow to several times what lives before it collects it, where there is memory: a
 * busy server would take a gigabyte for what is 100 MB. Half as much again as what lives is enough
 * to collect rarely. It is read anew at each collection.
 */
function boundGarbage() {
  require("node:v8").setFlagsFromString("--heap-growing-percent=50");
}

/** A parent that holds a channel to us (`npm start`), or npx, takes us along when it is killed. */
function endWithParent() {
  onNpmGone("npx", () => process.kill(process.pid, "SIGTERM"));
  if (process.channel === undefined) return;
  process.once("disconnect", () => process.kill(process.pid, "SIGTERM"));
  process.channel.unref();
}

function fail(message) {
  console.error(message);
  process.exitCode = 1;
}

run();
