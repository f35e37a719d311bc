// Bundles the source (decision 0087): `node bundle.mjs FOLDER` writes FOLDER/bundle.
// All entry points share their parts, and all are CommonJS, so a process has one copy of each class
// however it loads them. Nothing is minified.
import fs from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "rolldown";
import { ROOT } from "./child-processes.mjs";

/** Beside the package's exports: what is started by its path, and what tests load by itself. */
const PRIVATE_ENTRIES = {
  "cli-main": "cli/main",
  "code-cache": "common/code-cache/code-cache",
  "renewal-worker": "library/fence/grpc/renewal-worker",
  "cli-command-loaders": "cli/command-loaders",
  "cli-program": "cli/program",
  "cli-dev": "cli/verbs/dev/dev",
  "demo-client": "cli/demo/client",
  "demo-node": "cli/demo/node",
  "demo-fenced-table": "cli/demo/fenced-table",
  "demo-tour-fleet": "cli/verbs/demo/tour/fleet",
  "demo-tour-local-fleet": "cli/verbs/demo/tour/local-fleet",
};

/** The other exports are too small to gain from the code cache, or must load without `node:vm`. */
const CACHED_ENTRIES = ["index", "client-grpc", "fence-grpc", "level", "testing"];

/** Modules that run now, and are replaced with the values of their exports. */
const PRECOMPUTED = /[\\/]precomputed[\\/][^\\/]+\.ts$/;

/** It needs one function of a large library, and every process loads it. */
const SHAKEN = /[\\/]common[\\/]text[\\/]decode\.ts$/;

/** In a user's own bundle there may be no file name, and then there is no URL. */
const OWN_URL =
  'typeof __filename === "string" ? require("node:url").pathToFileURL(__filename).href : undefined';

const EXPORT_GETTER =
  /^Object\.defineProperty\(exports, .([\w$]+)., \{[^}]*return ([\w$]+);\s*\}\s*\}\);$/gm;

const REQUIRED_PART = /(?<=^|^const \S+ = )require\("\.\/[^"]+"\)/gm;

const SHARED = { cwd: ROOT, platform: "node", external: isExternal };

/** By itself, Zod loads a hundred files. The others are ES modules, which some loaders refuse. */
const BUNDLED = ["@exodus/bytes", "commander", "zod"];

function isExternal(id) {
  const isBundled = BUNDLED.some((name) => id === name || id.startsWith(`${name}/`));
  return !isBundled && !id.startsWith(".") && !path.isAbsolute(id);
}

function entries() {
  const { exports } = JSON.parse(fs.readFileSync(path.join(ROOT, "package.json"), "utf8"));
  const exported = Object.values(exports)
    .filter((target) => typeof target === "object")
    .map(({ types, default: file }) => [
      path.basename(file, ".js"),
      types.replace(/^\.\/dist\/(.*)\.d\.ts$/, "$1"),
    ]);
  const all = [...exported, ...Object.entries(PRIVATE_ENTRIES)];
  return Object.fromEntries(all.map(([name, file]) => [name, path.join(ROOT, `src/${file}.ts`)]));
}

/** V8 parses JSON faster than the same value as code. */
async function valuesOf(module, folder) {
  const file = path.join(folder, `${path.basename(module)}.mjs`);
  const sources = {
    name: "urls-of-sources",
    transform: (code, id) => code.replaceAll("import.meta.url", JSON.stringify(pathToFileURL(id))),
  };
  await build({ ...SHARED, input: module, plugins: [sources], output: { file } });
  const values = Object.entries(await import(pathToFileURL(file).href));
  fs.rmSync(file);
  const textOf = (value) => JSON.stringify(JSON.stringify(value));
  return values.map(([name, value]) => `export const ${name} = JSON.parse(${textOf(value)});\n`);
}

/** The module with only what it uses of its imports. */
async function shaken(input) {
  const treeshake = { moduleSideEffects: false };
  const { output } = await build({ ...SHARED, input, treeshake, write: false });
  return output[0].code;
}

/**
 * Rolldown exports through getters, which V8 calls at every use in another part. Plain properties
 * cost nothing there. They stand at the end of a part, so its source map still holds.
 */
function withPlainExports(code) {
  const plain = code.replaceAll(EXPORT_GETTER, (getter, name, local) =>
    code.includes(`\nlet ${local}`) ? getter : `exports.${name} = ${local};`,
  );
  return { code: plain, map: null };
}

/**
 * The package's exports load their parts through the code cache. Each `require` stays a literal,
 * so that a user's bundler still follows it, and stays on its line for the source map.
 */
function withCachedParts(code, { isEntry, name }) {
  if (!isEntry || !CACHED_ENTRIES.includes(name)) return null;
  const cached = `require("./code-cache.js").withCodeCache(module, "library", () => $&)`;
  return { code: code.replaceAll(REQUIRED_PART, cached), map: null };
}

async function bundle(folder) {
  const precompute = {
    name: "precompute",
    load: {
      filter: { id: PRECOMPUTED },
      handler: async (id) => (await valuesOf(id, folder)).join(""),
    },
  };
  await build({
    ...SHARED,
    input: entries(),
    // It would also drop a call that is made only to see whether it throws.
    treeshake: false,
    plugins: [
      precompute,
      { name: "shaken", load: { filter: { id: SHAKEN }, handler: shaken } },
      { name: "plain-exports", renderChunk: withPlainExports },
      { name: "cached-parts", renderChunk: withCachedParts },
    ],
    transform: { target: "node26", define: { "import.meta.url": OWN_URL } },
    checks: { pluginTimings: false },
    output: {
      dir: path.join(folder, "bundle"),
      format: "cjs",
      strict: true,
      chunkFileNames: "[name].part.js",
      minify: false,
      keepNames: true,
      comments: false,
      sourcemap: true,
      sourcemapExcludeSources: true,
    },
  });
  // The watchdog gets its script as text and can load no file, so it shares no part.
  await build({
    ...SHARED,
    input: path.join(ROOT, "src/cli/sidecar/child/watchdog-main.ts"),
    output: { dir: path.join(folder, "bundle"), format: "cjs", strict: true, comments: false },
  });
  for (const name of BUNDLED) {
    const license = path.join(ROOT, "node_modules", name, "LICENSE");
    fs.cpSync(license, path.join(folder, `bundle/LICENSE-${name.replace(/^@(.*)\//, "$1-")}`));
  }
  // This also makes the declarations those of CommonJS, which both kinds of project can import.
  fs.writeFileSync(path.join(folder, "package.json"), '{ "type": "commonjs" }\n');
}

await bundle(path.resolve(process.argv[2]));
