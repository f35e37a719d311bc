// Install and build steps of the npm scripts. Plain JavaScript on Node's own modules, like
// bootstrap.mjs, because it runs before anything is installed.
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { ROOT, run, StepFailed } from "./child-processes.mjs";
import { step } from "./progress.mjs";

const BUNDLE = ".ci/bundle.mjs";
const GENERATE = ".ci/generate.mjs";
const GENERATED = "src/common/wire/generated";
const GENERATED_STAMP = `${GENERATED}/.stamp`;
const GENERATE_INPUTS = [
  "proto",
  "package-lock.json",
  GENERATE,
  ".ci/message-types.mjs",
  ".ci/protos.mjs",
  "src/common/base",
  "src/common/wire/limits.ts",
];
const BUILD_INPUTS = [
  "src",
  "proto",
  "tsconfig.json",
  "package.json",
  "package-lock.json",
  ".ci/checkout.mjs",
  BUNDLE,
];
/** Lets Node run the TypeScript of the tests. A URL, as --import wants it. */
const TYPESCRIPT = new URL("../test/typescript.mjs", import.meta.url).href;
export const TOOLS = {
  tsc: "node_modules/typescript/bin/tsc",
  oxlint: "node_modules/oxlint/bin/oxlint",
  oxfmt: "node_modules/oxfmt/bin/oxfmt",
  vitest: "node_modules/vitest/vitest.mjs",
};

// ---- Install.

/** Makes the source ready to load: its packages, and the modules that the protos give. */
export async function install() {
  await installPackages();
  await generate();
}

async function installPackages() {
  if (isInstalled()) return;
  const first = !fs.existsSync(path.join(ROOT, "node_modules"));
  const why = first ? "first start only" : "package-lock.json changed";
  await step(`installing dependencies (${why})`, async () => {
    const npm = npmCommand();
    const flags = ["ci", "--no-audit", "--no-fund", "--loglevel=warn"];
    const exitCode = await run(npm.file, [...npm.args, ...flags]);
    if (exitCode === 0) return;
    throw new StepFailed(
      `cadastre: npm ci failed (exit ${exitCode}). If the lines above speak of the network,` +
        " check that npm's registry can be reached; then run the command again.",
    );
  });
}

/** npm keeps a record of what it installed, written when all of it is in place. */
function isInstalled() {
  const wanted = readJson("package-lock.json");
  const present = readJson("node_modules/.package-lock.json");
  if (wanted === undefined) throw new StepFailed("cadastre: package-lock.json is missing");
  if (present === undefined) return false;
  return Object.entries(wanted.packages).every(([name, entry]) => {
    if (name === "") return true;
    const installed = present.packages[name];
    // Binaries for other platforms are optional and absent.
    if (installed === undefined) return entry.optional === true;
    return installed.version === entry.version && installed.integrity === entry.integrity;
  });
}

/** The npm that started us, else the one beside this Node, else whatever PATH has. */
function npmCommand() {
  const candidates = [
    process.env.npm_execpath ?? "",
    path.join(path.dirname(process.execPath), "../lib/node_modules/npm/bin/npm-cli.js"),
  ];
  const script = candidates.find((file) => file.endsWith("npm-cli.js") && fs.existsSync(file));
  return script === undefined
    ? { file: "npm", args: [] }
    : { file: process.execPath, args: [script] };
}

// ---- Build.

async function generate() {
  const stamp = hashOf(GENERATE_INPUTS);
  if (readText(GENERATED_STAMP) === stamp) return;
  const fresh = path.join(ROOT, `dist.generated.${process.pid}`);
  try {
    const exitCode = await run(process.execPath, [path.join(ROOT, GENERATE), fresh]);
    if (exitCode !== 0) throw new StepFailed("cadastre: a proto file is wrong; the error is above");
    // File by file, so that another run that is reading them never misses one.
    const [folder, names] = [path.join(ROOT, GENERATED), fs.readdirSync(fresh)];
    fs.mkdirSync(folder, { recursive: true });
    for (const name of names) fs.renameSync(path.join(fresh, name), path.join(folder, name));
    for (const name of fs.readdirSync(folder)) {
      if (name.endsWith(".ts") && !names.includes(name))
        fs.rmSync(path.join(folder, name), { force: true });
    }
    fs.writeFileSync(path.join(ROOT, GENERATED_STAMP), stamp);
  } finally {
    fs.rmSync(fresh, { recursive: true, force: true });
  }
}

/** Answers whether anything had to be built. A failed build leaves the old dist as it was. */
export async function compile() {
  const stamp = hashOf(BUILD_INPUTS);
  const dist = path.join(ROOT, "dist");
  if (readText("dist/.stamp") === stamp) return false;
  await step("building", async () => {
    // Into a folder of its own, so that files of deleted sources do not stay behind.
    const fresh = path.join(ROOT, `dist.${process.pid}`);
    try {
      const declare = ["-p", "tsconfig.json", "--emitDeclarationOnly", "--outDir", fresh];
      const exitCode =
        (await runTool("tsc", declare)) || (await run(process.execPath, [BUNDLE, fresh]));
      if (exitCode !== 0) throw new StepFailed("cadastre: the build failed; the errors are above");
      if (hasConsole()) await bundleConsole(path.join(fresh, "directory/console"));
      fs.writeFileSync(path.join(fresh, ".stamp"), stamp);
      replaceFolder(dist, fresh);
    } finally {
      fs.rmSync(fresh, { recursive: true, force: true });
    }
  });
  return true;
}

export function hasConsole() {
  return fs.existsSync(path.join(ROOT, "src/directory/console"));
}

/** The file names are fixed, because the server has one route for each (admin/server.ts). */
async function bundleConsole(outDir) {
  const { build } = await import("vite");
  const output = { entryFileNames: "console.js", assetFileNames: "console[extname]" };
  await build({
    root: path.join(ROOT, "src/directory/console"),
    base: "./",
    configFile: false,
    logLevel: "warn",
    build: {
      outDir,
      emptyOutDir: false,
      assetsInlineLimit: 0,
      modulePreload: false,
      license: { fileName: "LICENSES.md" },
      rolldownOptions: { output },
    },
  });
}

/** Two runs may build at once; each swaps in a whole build, and the later one stays. */
function replaceFolder(folder, fresh) {
  const old = `${fresh}.old`;
  for (;;) {
    if (fs.existsSync(folder)) renameUnless("ENOENT", folder, old);
    const isDone = renameUnless("ENOTEMPTY", fresh, folder);
    fs.rmSync(old, { recursive: true, force: true });
    if (isDone) return;
  }
}

function renameUnless(expectedCode, from, to) {
  try {
    fs.renameSync(from, to);
    return true;
  } catch (error) {
    if (error.code === expectedCode) return false;
    throw error;
  }
}

function hashOf(inputs) {
  const hash = createHash("sha256");
  for (const file of inputs.flatMap(filesUnder)) {
    const bytes = fs.readFileSync(path.join(ROOT, file));
    hash.update(`${file}\0${bytes.length}\0`).update(bytes);
  }
  return hash.digest("hex");
}

function filesUnder(relative) {
  const absolute = path.join(ROOT, relative);
  const info = fs.statSync(absolute, { throwIfNoEntry: false });
  if (info === undefined) return [];
  if (!info.isDirectory()) return [relative];
  return fs
    .readdirSync(absolute)
    .sort((a, b) => (a < b ? -1 : 1))
    .flatMap((name) => filesUnder(path.join(relative, name)));
}

// ---- Processes.

export function runTool(tool, args) {
  return run(process.execPath, [path.join(ROOT, TOOLS[tool]), ...args]);
}

/** The arguments with which Node runs `main.ts` in this folder of `test`. */
export function testProgram(folder) {
  return ["--import", TYPESCRIPT, path.join(ROOT, "test", folder, "main.ts")];
}

// ---- Files.

function readText(relative) {
  try {
    return fs.readFileSync(path.resolve(ROOT, relative), "utf8");
  } catch (error) {
    if (error.code === "ENOENT") return undefined;
    throw error;
  }
}

export function readJson(relative) {
  const text = readText(relative);
  return text === undefined ? undefined : JSON.parse(text);
}
