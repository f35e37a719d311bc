// Programs that are bundled into one minified file, and run in a folder without node_modules.
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { build } from "vite";
import { describe, expect, test } from "vitest";
import { ROOT } from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";

const cluster = await RealCluster.start(1);

const { exports } = JSON.parse(readFileSync(path.join(ROOT, "package.json"), "utf8")) as {
  exports: Record<string, unknown>;
};
const ENTRY_POINTS = Object.keys(exports)
  .filter((name) => typeof exports[name] === "object")
  .map((name) => `cadastre${name.slice(1)}`);

function folderWith(packages: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(path.join(cluster.dir, "app-"));
  mkdirSync(path.join(folder, "node_modules"));
  for (const [name, target] of Object.entries(packages)) {
    symlinkSync(target, path.join(folder, "node_modules", name));
  }
  return folder;
}

describe.each([
  ["es", "app.mjs"],
  ["cjs", "app.cjs"],
] as const)("as %s", (format, file) => {
  /** Returns the lines that the program prints. */
  async function run(imports: string, body: string, external: string[] = []): Promise<string[]> {
    const root = folderWith({ cadastre: ROOT });
    const installed = external.map(
      (name) => [name, path.join(ROOT, "node_modules", name)] as const,
    );
    const outDir = folderWith(Object.fromEntries(installed));
    const source = `import { connect } from "cadastre"; ${imports}
      const cadastre = connect(${JSON.stringify(cluster.endpoints)}, { timeoutMs: 30000 });
      (async () => { ${body}; process.exit(); })();`;
    writeFileSync(path.join(root, "main.mjs"), source);
    const output = { format, entryFileNames: file, codeSplitting: false };
    await build({
      root,
      configFile: false,
      logLevel: "error",
      ssr: { noExternal: true },
      build: { ssr: "main.mjs", outDir, minify: true, rolldownOptions: { external, output } },
    });
    const options = { cwd: outDir, env: {}, timeout: 60_000 };
    const { stdout } = await promisify(execFile)(process.execPath, [file], options);
    return stdout.trim().split("\n");
  }

  test("every entry point loads, routing works, and what cannot work says why", async () => {
    const imports = ENTRY_POINTS.map(
      (name, at) => `import * as m${at} from "${name}"; globalThis["${name}"] = m${at};`,
    );
    const body = `
      await cadastre.ensureKeyspace("plain", { data: "none", partitions: 1 });
      console.log((await cadastre.routes("plain")).peek("x").descriptor.keyspace);
      const inMemory = globalThis["cadastre/testing"].createTestCluster().connect();
      await inMemory.ensureKeyspace("plain", { data: "none", partitions: 1, leaseMs: 1500 });
      const options = { id: "a", address: "127.0.0.1:1", keyspaces: ["plain"], dataDir: "a" };
      (await inMemory.join(options)).http(() => ({ body: "served" }));
      console.log(await (await (await inMemory.routes("plain")).fetch("x")).text());
      await cadastre.join(options).catch((error) => console.log(error.message));
      const opening = globalThis["cadastre/level"].openLevelStore("values");
      await opening.catch((error) => console.log(error.message));`;
    expect(await run(imports.join("\n"), body)).toEqual([
      "plain",
      "served",
      expect.stringContaining('cannot load the native package "level"'),
      expect.stringMatching(/^cannot load the native package "level"/),
    ]);
  });

  test("a storage node with a mover needs only the package level beside it", async () => {
    const [port] = await freePorts(1);
    const imports = `import { openLevelStore } from "cadastre/level";
      import { createServer } from "node:http";`;
    const body = `
      const [id, mover] = ["${format}", await openLevelStore("values")];
      await cadastre.ensureKeyspace(id, { partitions: 1, replicas: 1, leaseMs: 3000 });
      const options = { id, address: "127.0.0.1:${port}", keyspaces: [id], dataDir: id, mover };
      const threaded = cadastre.join({ ...options, renewalThread: true });
      await threaded.catch((error) => console.log(error.message));
      const node = await cadastre.join(options);
      const serve = async (context, { method }) =>
        method === "PUT" ? mover.put(context, context.body) : { body: await mover.get(context) };
      createServer(node.http(serve)).listen(${port}, "127.0.0.1");
      const routes = await cadastre.routes(id);
      await routes.fetch("apple", { method: "PUT", body: "red" });
      console.log(await (await routes.fetch("apple")).text());`;
    expect(await run(imports, body, ["level"])).toEqual([
      expect.stringContaining('mark "cadastre" as external'),
      "red",
    ]);
  });
});
