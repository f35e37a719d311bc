// Writes the types of the protos that are used through the loader's own serializers to
// src/common/wire/generated, or to the folder that is given. The options mirror LOADER_OPTIONS in
// src/common/wire/plain.ts. Each proto file becomes one TypeScript file.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const generator = "node_modules/@grpc/proto-loader/build/bin/proto-loader-gen-types.js";
const outDir = resolve(root, process.argv[2] ?? "src/common/wire/generated");

/**
 * These have codecs in src/common/wire or src/library/replication. Reflection's older name has the
 * messages of v1.
 */
const DECLARED =
  /^(cadastre\/(admin\/|transfer\/)?v1|google|grpc\/health|grpc\/reflection\/v1alpha)\//;

const protos = readdirSync(join(root, "proto"), { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".proto") && !DECLARED.test(path))
  .sort((a, b) => (a < b ? -1 : 1));

const options = [
  "--longs=String",
  "--enums=String",
  "--defaults",
  "--oneofs",
  "--grpcLib=@grpc/grpc-js",
  "--importFileExtension=.ts",
  "--includeDirs=proto",
];

const LOCAL_IMPORT = /^import type \{ (.*) \} from '\..*\n/gm;
const PACKAGE_IMPORT = /^import type .* from '@.*\n/gm;

/** Joins the generator's files, one for each message, into one text. */
function joined(folder) {
  const text = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts"))
    .sort((a, b) => (a < b ? -1 : 1))
    .map((path) => readFileSync(join(folder, path), "utf8"))
    .join("\n");
  const aliases = [...text.matchAll(LOCAL_IMPORT)].flatMap(([, list]) => list.split(", "));
  const names = new Map(aliases.map((alias) => alias.split(" as ").reverse()));
  const imports = new Set(text.match(PACKAGE_IMPORT).map((line) => line.replace(";", "")));
  const body = text
    .replaceAll(LOCAL_IMPORT, "")
    .replaceAll(PACKAGE_IMPORT, "")
    .replaceAll(/^\/\/ Original file: .*\n/gm, "")
    .replaceAll(/\w+/g, (word) => names.get(word) ?? word);
  return `${[...imports].join("")}\n${body}`.replaceAll(/\n{3,}/g, "\n\n");
}

rmSync(outDir, { recursive: true, force: true });
for (const path of protos) {
  const parts = join(outDir, "parts");
  const args = [generator, ...options, `--outDir=${parts}`, path];
  execFileSync(process.execPath, args, { cwd: root, stdio: "inherit" });
  const text = `// Generated from proto/${path}.\n\n${joined(parts)}`;
  writeFileSync(join(outDir, `${basename(path, ".proto")}.ts`), text);
  rmSync(parts, { recursive: true });
}
