// The code cache in real processes: it is used, it changes no behaviour, and its faults cost time.
import fs from "node:fs";
import path from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { CacheFile, FOLDER_BYTES_MAX } from "../../../src/common/code-cache/cache-file.ts";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { outputOf, startProgram, type StartOptions } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";

/** Reports how many modules V8 took from the cache, and how many of ours it had to compile. */
const COUNTER = `
  const vm = require("node:vm");
  const counts = { hits: 0, misses: 0 };
  vm.Script = class extends vm.Script {
    constructor(...args) {
      super(...args);
      counts[this.cachedDataRejected === false ? "hits" : "misses"]++;
    }
  };
  process.on("exit", () => require("node:fs").writeSync(2, JSON.stringify(counts)));`;
const MAIN = `
  const cache = require(${JSON.stringify(path.join(ROOT, "dist/bundle/code-cache.js"))});
  const run = cache.withCodeCache(module, "test", () => require("./module.js"));
  Promise.resolve(run(cache)).then(console.log);`;
const MISS = { said: "one", hits: 0, misses: 1 };
const HIT = { said: "one", hits: 1, misses: 0 };
const UNUSED = { said: "one", hits: 0, misses: 0 };

let home: string;
let folder: string;
beforeEach(() => {
  home = freshFolder();
  folder = path.join(home, ".cache/cadastre");
  write("counter.js", COUNTER);
  write("main.js", MAIN);
  exportFunction('"one"');
});

const write = (name: string, text: string) => fs.writeFileSync(path.join(home, name), text);
const exportFunction = (body: string) => write("module.js", `module.exports = (cache) => ${body}`);
const cacheFile = () => path.join(folder, there(fs.readdirSync(folder)[0]));

function node(args: string[], options: StartOptions = {}) {
  const words = ["--require", path.join(home, "counter.js"), ...args];
  const env = { HOME: home, PATH: process.env["PATH"], ...options.env };
  return startProgram(process.execPath, words, { cwd: home, ...options, env, isEnvWhole: true });
}

/** Anything else on the standard error fails the parse. */
async function resultOf(running: ReturnType<typeof node>) {
  const said = (await outputOf(running)).trim();
  return { said, ...(JSON.parse(running.stderr()) as { hits: number; misses: number }) };
}

const run = (options?: StartOptions) => resultOf(node(["main.js"], options));

function runAfter(prelude: string) {
  write("prelude.js", prelude);
  return resultOf(node(["--require", "./prelude.js", "main.js"]));
}

test.each([
  ["an import", ["--input-type=module", "--eval", 'import "cadastre"']],
  ["a verb", [BINARY, "--help"]],
])("the second start of %s compiles nothing, and writes nothing", async (_, args) => {
  const first = await resultOf(node(args, { cwd: ROOT }));
  const { ino } = fs.statSync(cacheFile());
  expect(first.misses).toBeGreaterThan(20);
  const second = await resultOf(node(args, { cwd: ROOT }));
  expect(second).toEqual({ said: first.said, hits: first.misses, misses: 0 });
  expect(fs.statSync(cacheFile()).ino).toBe(ino);
});

test("a server saves its code before it changes V8's flags, and a kill does not lose it", async () => {
  const [grpc, peer, http] = await freeAddresses(3);
  const flags = ["--id=1", "--data-dir=data", `--grpc=${grpc}`, `--peer=${peer}`, `--http=${http}`];
  const first = node([BINARY, "serve", ...flags]);
  await until(() => fs.existsSync(folder) && fs.readdirSync(folder).join().startsWith("serve-"));
  await first.stop("SIGKILL");
  const second = node([BINARY, "serve", ...flags]);
  await second.says("becameLeader");
  await second.stop("SIGTERM");
  await second.ended;
  expect((JSON.parse(second.stderr()) as typeof HIT).hits).toBeGreaterThan(300);
});

test("the cache is private, names Node's version, and follows XDG_CACHE_HOME", async () => {
  folder = path.join(home, "some/where/cadastre");
  await run({ env: { XDG_CACHE_HOME: path.dirname(folder) } });
  expect([folder, cacheFile()].map((one) => fs.statSync(one).mode & 0o777)).toEqual([0o700, 0o600]);
  expect(cacheFile()).toContain(process.version);
});

test("a source that changes and keeps its length is compiled again", async () => {
  await run();
  exportFunction('"two"');
  expect(await run()).toEqual({ ...MISS, said: "two" });
  expect(await run()).toEqual({ ...HIT, said: "two" });
});

test.each<[string, (file: string) => void]>([
  ["is empty", (file) => fs.truncateSync(file)],
  ["is cut short", (file) => fs.truncateSync(file, fs.statSync(file).size - 9)],
  ["is too large", (file) => fs.truncateSync(file, FOLDER_BYTES_MAX + 1)],
  ["others can write", (file) => fs.chmodSync(file, 0o620)],
  [
    "has another constant in its code",
    (file) => {
      const bytes = fs.readFileSync(file);
      bytes.write("two", bytes.lastIndexOf("one"));
      fs.writeFileSync(file, bytes);
    },
  ],
  [
    "is a link",
    (file) => {
      fs.renameSync(file, path.join(home, "target"));
      fs.symlinkSync(path.join(home, "target"), file);
    },
  ],
])("a file that %s is ignored and replaced", async (_, spoil) => {
  await run();
  spoil(cacheFile());
  expect([await run(), await run()]).toEqual([MISS, HIT]);
});

test("a folder that is another user's, or that others can write, is not used", async () => {
  await run();
  expect(await runAfter("process.geteuid = () => 54321")).toEqual(UNUSED);
  fs.chmodSync(folder, 0o707);
  expect(await run()).toEqual(UNUSED);
});

test("root creates nothing in the home of another user", async () => {
  if (process.geteuid?.() === 0) fs.chownSync(home, 54321, 54321);
  expect(await runAfter("process.geteuid = () => 0")).toEqual(UNUSED);
  expect(fs.readdirSync(home)).not.toContain(".cache");
});

test.each([
  ["the home does not exist", () => ({ HOME: path.join(home, "none") })],
  ["the home is a file", () => ({ HOME: path.join(home, "main.js") })],
  ["it is switched off", () => ({ NODE_DISABLE_COMPILE_CACHE: "1" })],
  ["source maps are on", () => ({ NODE_OPTIONS: "--enable-source-maps" })],
  ["coverage is measured", () => ({ NODE_V8_COVERAGE: freshFolder() })],
])("there is no cache if %s", async (_, envOf) => {
  const before = fs.readdirSync(home);
  expect(await run({ env: envOf() })).toEqual(UNUSED);
  expect(fs.readdirSync(home)).toEqual(before);
});

test("a write that fails leaves no file, and a cache that cannot be written is still read", async () => {
  const by = ["sh", "-c", 'ulimit -f 0; exec "$0" "$@"'];
  expect(await run({ by })).toEqual(MISS);
  expect(fs.readdirSync(folder)).toEqual([]);
  await run();
  expect(await run({ by })).toEqual(HIT);
});

test("a tool that has replaced Module.prototype._compile sees every module", async () => {
  await run();
  const tool = `const { prototype } = require("node:module");
    const compile = prototype._compile;
    prototype._compile = function (source, ...rest) {
      return compile.call(this, source.replace('"one"', '"two"'), ...rest);
    };`;
  expect(await runAfter(tool)).toEqual({ ...UNUSED, said: "two" });
});

test("a tool that has changed Module.wrap wraps every module", async () => {
  exportFunction("added");
  const tool = `const Module = require("node:module");
    const { wrap } = Module;
    Module.wrap = (source) => wrap('const added = "two";' + source);`;
  expect((await runAfter(tool)).said).toBe("two");
});

test("a Node without Module.wrap starts without the cache", async () => {
  const prelude = `const Module = require("node:module");
    const load = Module._load;
    const without = Object.assign(function () {}, { prototype: Module.prototype });
    Module._load = (id, ...rest) => (id === "node:module" ? without : load(id, ...rest));`;
  expect(await runAfter(prelude)).toEqual(UNUSED);
});

test("a hook that a tool installs during our load stays", async () => {
  write("tool.js", "globalThis.hook = module.constructor.prototype._compile = () => {}");
  exportFunction("(require('./tool.js'), module._compile === hook)");
  expect((await run()).said).toBe("true");
});

test("Node's loader is as it was after a load, even one that throws", async () => {
  write("throws.js", "throw new Error()");
  exportFunction("{ try { require('./throws.js') } catch { return module._compile === before } }");
  expect((await runAfter("globalThis.before = module._compile")).said).toBe("true");
});

test("modules behave as they do without the cache", async () => {
  write("imports.js", 'module.exports = import("node:path").then(({ sep }) => sep)');
  write("es.js", 'export const kind = "es"');
  write("script.js", '#!/usr/bin/env node\nthis.kind = "script"');
  write("late.js", "this.names = [__filename, __dirname, require.resolve('./es')] // a comment");
  exportFunction(`require("./imports.js").then((sep) => [new Error().stack.split("\\n")[1], sep,
    require("./es.js").kind, require("./script.js").kind, require("./late.js").names,
    require.main.filename, require.cache[__filename].children.length].join())`);
  const env = { NODE_NO_WARNINGS: "1" };
  const { said } = await run({ env: { ...env, NODE_DISABLE_COMPILE_CACHE: "1" } });
  expect(await run({ env })).toEqual({ said, hits: 0, misses: 2 });
  expect(await run({ env })).toEqual({ said, hits: 2, misses: 0 });
});

test("nothing is saved after a flag of V8 has changed", async () => {
  exportFunction('require("node:v8").setFlagsFromString("--no-allocation-site-pretenuring")');
  await run();
  expect(fs.readdirSync(folder)).toEqual([]);
});

test("only a start that fills the cache keeps a change of flags waiting", async () => {
  exportFunction('(cache.closeCodeCacheSoon(() => console.log("closed")), "asked")');
  expect([(await run()).said, (await run()).said]).toEqual(["asked\nclosed", "closed\nasked"]);
});

test("processes that load different modules keep each other's code", async () => {
  for (const name of "ab") write(`${name}.js`, "");
  exportFunction("require(process.env.PART)");
  const misses = [];
  for (const PART of ["./a", "./b", "./a"]) misses.push((await run({ env: { PART } })).misses);
  expect(misses).toEqual([2, 1, 0]);
});

test.each([
  [0, ["newer.v8cache", "older.v8cache"]],
  [1, ["newer.v8cache"]],
])("%i bytes beyond the limit, the folder keeps %j", (beyond, kept) => {
  vi.stubEnv("XDG_CACHE_HOME", path.dirname(folder));
  onTestFinished(() => void vi.unstubAllEnvs());
  const cache = there(CacheFile.open({ name: "test", installation: home }));
  cache.write(new Map());
  const own = cacheFile();
  const room = FOLDER_BYTES_MAX - fs.statSync(own).size;
  fs.rmSync(own);
  const sizes = { "notes.txt": 5, "older.v8cache": room - 5 + beyond, "newer.v8cache": 5 };
  for (const [age, [name, size]] of Object.entries(sizes).entries()) {
    const file = path.join(folder, name);
    fs.writeFileSync(file, "");
    fs.truncateSync(file, size);
    fs.utimesSync(file, age, age);
  }
  cache.write(new Map());
  const expected = [...kept, "notes.txt", path.basename(own)];
  expect(new Set(fs.readdirSync(folder))).toEqual(new Set(expected));
});
