// What the built package loads, and that every way of loading it gives the same classes.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { outputOf, startProgram } from "../../kit/processes/child.ts";
import { freeAddress } from "../../kit/processes/ports.ts";

const BUNDLE = path.join(ROOT, "dist/bundle");
const { exports } = JSON.parse(readFileSync(path.join(ROOT, "package.json"), "utf8")) as {
  exports: Record<string, unknown>;
};
const ENTRY_POINTS = Object.keys(exports)
  .filter((name) => typeof exports[name] === "object")
  .map((name) => `cadastre${name.slice(1)}`);

async function printedBy(script: string, ...flags: string[]): Promise<unknown> {
  const node = startProgram(process.execPath, [...flags, "--eval", script], { cwd: ROOT });
  return JSON.parse((await outputOf(node)).trimEnd().split("\n").at(-1) ?? "");
}

/** The packages that a script has loaded when it ends, and the source folders of the rest. */
async function loadedBy(script: string): Promise<{ packages: string[]; folders: string[] }> {
  const files = (await printedBy(`${script}; process.on("exit", () => {
    console.log(JSON.stringify(Object.keys(require.cache)));
    process.exitCode = 0;
  })`)) as string[];
  const packages = files.flatMap(
    (file) => /(?<=node_modules.)(@[^/]+.)?[^/]+/.exec(file)?.[0] ?? [],
  );
  const folders = files
    .filter((file) => file.startsWith(BUNDLE))
    .flatMap((file) => readFileSync(file, "utf8").match(/(?<=^\/\/ src\/).*(?=\/)/gm) ?? []);
  const sorted = [...new Set(packages)].toSorted((a, b) => (a < b ? -1 : 1));
  return { packages: sorted, folders: [...new Set(folders)] };
}

const GRPC = ["@grpc/grpc-js", "@js-sdsl/ordered-map"];

test("an import loads no parser of proto files, no store and nothing of a server", async () => {
  const { folders, packages } = await loadedBy('require("cadastre").connect("127.0.0.1:1")');
  expect(packages).toEqual([...GRPC, "@opentelemetry/api"]);
  expect(folders).toContain("library/client/routing");
  expect(folders.filter((one) => /^(directory|cli)|replication\/owner/.test(one))).toEqual([]);
  expect((await loadedBy('require("cadastre/keys")')).packages).toEqual([]);
});

test.each([
  ["with", "", true],
  ["without", "delete globalThis.WebAssembly", false],
])("%s WebAssembly, a routed request leaves the global fetch alone", async (_, first, isLoaded) => {
  const script = `${first};
    const cadastre = require("cadastre/testing").createTestCluster().connect();
    const hasUndici = () => Object.keys(require.cache).some((file) => file.includes("undici"));
    (async () => {
      await cadastre.ensureKeyspace("kv", { partitions: 1, data: "none" });
      const node = await cadastre.join({ id: "a", address: "a:80", keyspaces: ["kv"] });
      node.http(() => "served");
      const [routes, before] = [await cadastre.routes("kv"), hasUndici()];
      const { body } = await routes.request("apple");
      const isSet = Symbol.for("undici.globalDispatcher.1") in globalThis;
      console.log(JSON.stringify([before, String(body), hasUndici(), isSet]));
      process.exit();
    })()`;
  expect(await printedBy(script)).toEqual([false, "served", isLoaded, false]);
});

/** The script has a node's routes, and prints what `run` returns. */
function withRoutes(run: string, first = ""): string {
  return `const { mock } = require("node:test");
    ${first};
    const { createTestCluster } = require("cadastre/testing");
    mock.timers.reset();
    (async () => {
      const cadastre = createTestCluster().connect();
      await cadastre.ensureKeyspace("kv", { partitions: 1, data: "none" });
      const node = await cadastre.join({ id: "a", address: "a:80", keyspaces: ["kv"] });
      node.http(() => "served");
      const routes = await cadastre.routes("kv");
      const served = async () => (await routes.fetch("apple")).text();
      console.log(JSON.stringify(await (async () => { ${run} })()));
      process.exit();
    })()`;
}

// A node and its callers yield after a number of requests, and after a time.
test.each([
  ["real", ""],
  ["fake", "mock.timers.enable()"],
])("loaded with %s timers, a node answers many requests under fake ones", async (_, first) => {
  const run = `await served();
    mock.timers.enable({ apis: ["setImmediate"] });
    globalThis.queueMicrotask = () => {};
    const answers = [];
    const endMs = performance.now() + 100;
    while (answers.length < 300 || performance.now() < endMs)
      answers.push(String((await routes.request("apple")).body));
    return [...new Set(answers)];`;
  expect(await printedBy(withRoutes(run, first), "--no-warnings")).toEqual(["served"]);
});

test.each([
  ["before", "await served(); await fetched();"],
  ["after", "await fetched(); await served();"],
])("under ulimit -v, routes.fetch works %s the global fetch", async (_, both) => {
  const run = `const server = require("node:http").createServer((_, response) => response.end());
    await require("node:events").once(server.listen(0, "127.0.0.1"), "listening");
    const fetched = () => fetch("http://127.0.0.1:" + server.address().port);
    ${both}
    return Object.keys(require.cache).some((file) => file.includes("undici"));`;
  const script = withRoutes(run);
  const words = ["-c", 'ulimit -v 16000000; exec "$@"', "sh", process.execPath, "--eval", script];
  expect(await outputOf(startProgram("sh", words, { cwd: ROOT }))).toBe("false\n");
});

test("connect keeps a tick object alive through full collections", async () => {
  const script = `const { connect } = require("cadastre");
    const ticks = [];
    const init = (_id, type, _by, tick) => type === "TickObject" && ticks.push(new WeakRef(tick));
    const hook = require("node:async_hooks").createHook({ init }).enable();
    connect("127.0.0.1:1");
    hook.disable();
    setImmediate(() => setImmediate(() => {
      gc();
      console.log(ticks.filter((tick) => tick.deref()).length);
    }))`;
  expect(await printedBy(script, "--expose-gc")).toBe(1);
});

test("a verb loads only what it uses", async () => {
  const verb = (...words: string[]) =>
    loadedBy(`process.argv = ["", "", ...${JSON.stringify(words)}];
      require(${JSON.stringify(BINARY)})`);
  expect((await verb("--help")).packages).toEqual([]);
  const status = await verb("status", "--timeout=100ms", `--endpoints=${await freeAddress()}`);
  expect(status.packages).toEqual(GRPC);
  expect(status.folders).toContain("cli/verbs/status");
  expect(status.folders.filter((one) => /raft|machine|library\/(node|join)/.test(one))).toEqual([]);
});

test("every file loads where require cannot take an ES module", async () => {
  const files = readdirSync(BUNDLE).filter((file) =>
    /(?<!^renewal-worker|^watchdog-main)\.js$/.test(file),
  );
  const script = `const files = ${JSON.stringify(files)};
    console.log(files.map((file) => require("./dist/bundle/" + file)).length)`;
  expect(await printedBy(script, "--no-experimental-require-module")).toBeGreaterThan(100);
});

test("the bundle keeps every call of a built-in function, even if its result is unused", () => {
  const callsIn = (code: string): number =>
    code.match(/^\s*(decodeURI|encodeURI|JSON\.parse|BigInt|new (URL|RegExp))\w*\(.*;$/gm)
      ?.length ?? 0;
  const modules = readdirSync(BUNDLE)
    .filter((file) => file.endsWith(".js"))
    .flatMap((file) => readFileSync(path.join(BUNDLE, file), "utf8").split(/^\/\/ (?=\S+$)/m))
    .filter((code) => /^src\/.*\.ts\n/.test(code))
    .map((code) => {
      const [file = ""] = code.split("\n", 1);
      const written = callsIn(readFileSync(path.join(ROOT, file), "utf8"));
      return { file, written, kept: callsIn(code) };
    });
  expect(modules.filter(({ written }) => written > 0).length).toBeGreaterThan(0);
  expect(modules.filter(({ kept, written }) => kept < written)).toEqual([]);
});

test("import and require give the same values, and entry points share their classes", async () => {
  const script = `(async () => {
    const values = [];
    for (const entry of ${JSON.stringify(ENTRY_POINTS)}) {
      const imported = await import(entry);
      for (const [name, value] of Object.entries(require(entry))) {
        values.push({ name, value, isSame: imported[name] === value && value !== undefined });
      }
    }
    const classes = values.filter(({ value }) => String(value).startsWith("class"));
    const twice = classes.filter((a) =>
      classes.findLast((b) => a.name === b.name).value !== a.value);
    const renamed = classes.filter(({ name, value }) => value.name !== name);
    const wrong = [...values.filter(({ isSame }) => !isSame), ...twice, ...renamed];
    console.log(JSON.stringify([classes.length > 10, wrong.map(({ name }) => name)]));
  })()`;
  expect(await printedBy(script)).toEqual([true, []]);
});

test("a stack trace names the function, and with source maps its source", async () => {
  const script = `try { require("cadastre").connect("no address") }
    catch ({ stack }) { console.log(JSON.stringify(stack.split("\\n")[1])) }`;
  expect(await printedBy(script)).toMatch(/at (Module\.)?connect \(.*dist\/bundle\/.*\.js:\d+/);
  const mapped = String(await printedBy(script, "--enable-source-maps"));
  const [, file = "", line = ""] = /\((.*):(\d+):\d+\)/.exec(mapped) ?? [];
  expect(file).toBe(path.join(ROOT, "src/library/connect/connect.ts"));
  expect(readFileSync(file, "utf8").split("\n")[Number(line) - 1]).toContain(
    "not a server address",
  );
});
