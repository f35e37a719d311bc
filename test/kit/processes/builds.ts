/**
 * Today's build, and the released versions built from git history. Each release is cached in a
 * temporary folder and uses this checkout's node_modules, so it needs no network.
 */

import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm, symlink } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir, userInfo } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import type * as clientGrpc from "../../../src/library/client/grpc/index.ts";
import type * as demoClient from "../../../src/cli/demo/client.ts";
import type * as demoNode from "../../../src/cli/demo/node.ts";
import type * as fence from "../../../src/library/fence/index.ts";
import { outputOf, start, startProgram } from "./child.ts";
import { modulePath } from "./module-path.ts";

export const RELEASES = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0"] as const;
export type Release = (typeof RELEASES)[number];
/** The release that mixed clusters and benchmarks run beside this build. */
export const LAST_RELEASE: Release = "0.7.0";
/** The last release whose cluster version is below today's. */
export const LAST_OF_OLDER_VERSION: Release = "0.7.0";
export const COMMITS: Readonly<Record<Release, string>> = {
  "0.1.0": "87d69fa",
  "0.2.0": "951a730f",
  "0.3.0": "05d33e7a",
  "0.4.0": "e63f5afb",
  "0.5.0": "38d03867",
  "0.6.0": "91e3da7d",
  "0.7.0": "4b91426c",
};
/** The highest cluster version that each release supports. */
export const CLUSTER_VERSIONS: Readonly<Record<Release, number>> = {
  "0.1.0": 1,
  "0.2.0": 3,
  "0.3.0": 4,
  "0.4.0": 5,
  "0.5.0": 6,
  "0.6.0": 7,
  "0.7.0": 8,
};
/** The script that bundles a release. Earlier releases ran the compiler's output. */
const BUNDLERS: Readonly<Partial<Record<Release, string>>> = {
  "0.4.0": "src/cli/bundle.mjs",
  "0.5.0": ".ci/bundle.mjs",
  "0.6.0": ".ci/bundle.mjs",
  "0.7.0": ".ci/bundle.mjs",
};

export interface Build {
  /** Holds package.json, dist, proto, src and the docs. */
  readonly root: string;
  /** The `cadastre` binary, to be run with Node. */
  readonly binary: string;
}

export const ROOT: string = fileURLToPath(new URL("../../..", import.meta.url));
export const TODAY: Build = buildAt(ROOT);
export const BINARY: string = TODAY.binary;
/** What the npm scripts run. */
export const BOOTSTRAP: string = path.join(ROOT, ".ci/bootstrap.mjs");

export function isRelease(name: string): name is Release {
  return RELEASES.some((release) => release === name);
}

export function buildAt(root: string): Build {
  return { root, binary: path.join(root, "src/cli/cadastre.cjs") };
}

/** Builds the release, unless an earlier run has. Several test processes may call it at once. */
export async function releasedBuild(release: Release): Promise<Build> {
  const commit = COMMITS[release];
  // The cached folder links to this checkout's node_modules, so each checkout has its own. A
  // change to the steps in this file makes a new one, too. Only the releases use prom-client.
  const steps = readFileSync(fileURLToPath(import.meta.url), "utf8");
  const checkout = createHash("sha256").update(`${userInfo().uid}:${ROOT}:${steps}`).digest("hex");
  const root = path.join(tmpdir(), `cadastre-${commit}-${checkout.slice(0, 12)}`);
  if (existsSync(path.join(root, "dist/cli/main.js"))) return buildAt(root);
  const draft = await mkdtemp(`${root}-`);
  try {
    await extractRelease(commit, draft);
    await symlink(path.join(ROOT, "node_modules"), path.join(draft, "node_modules"));
    // From 0.7.0 on, the build makes the code of the wire from the protos.
    const generator = path.join(draft, ".ci/generate.mjs");
    if (existsSync(generator))
      await outputOf(start(generator, ["src/common/wire/generated"], { cwd: draft }));
    const compiler = path.join(ROOT, "node_modules/typescript/bin/tsc");
    await outputOf(start(compiler, ["-p", "tsconfig.json", "--noCheck"], { cwd: draft }));
    await addBundle(release, draft);
    if (RELEASES.indexOf(release) <= RELEASES.indexOf("0.6.0")) await addOlderPackages(draft);
    await rename(draft, root).catch((cause: unknown) => {
      if (existsSync(path.join(root, "dist/cli/main.js"))) return;
      throw new Error(`${root} holds an incomplete build; delete it`, { cause });
    });
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
  return buildAt(root);
}

/** The compiler's ES modules stay beside the CommonJS bundle, so that tests can load any part. */
async function addBundle(release: Release, root: string): Promise<void> {
  const [bundler, dist] = [BUNDLERS[release], path.join(root, "dist")];
  if (bundler === undefined) return;
  await outputOf(start(path.join(root, bundler), [dist], { cwd: root }));
  await rename(path.join(dist, "package.json"), path.join(dist, "bundle/package.json"));
}

/** Releases up to 0.6.0 use handlers that undici 8 has dropped. Node looks in dist first. */
async function addOlderPackages(root: string): Promise<void> {
  const folder = path.join(root, "dist/node_modules");
  await mkdir(folder);
  await symlink(path.join(ROOT, "node_modules/undici-7"), path.join(folder, "undici"));
}

async function extractRelease(commit: string, folder: string): Promise<void> {
  const archive = path.join(folder, "release.tar");
  const files = ["package.json", "tsconfig.json", ".ci", "proto", "src", "README.md", "docs"];
  const words = ["archive", "--output", archive, commit, ...files];
  await outputOf(startProgram("git", words, { cwd: ROOT })).catch((cause: unknown) => {
    const remedy = "these tests need git and a full clone (git fetch --unshallow)";
    throw new Error(`cannot read commit ${commit}: ${remedy}`, { cause });
  });
  await outputOf(startProgram("tar", ["-xf", archive], { cwd: folder }));
  await rm(archive);
}

/**
 * A compiled module of a build, by its path below dist. The caller states its type. Node loads it:
 * an `import` would have vitest transform the whole build first.
 */
export function moduleOf<Module>(build: Build, file: string): Module {
  return createRequire(import.meta.url)(modulePath(path.join(build.root, "dist"), file)) as Module;
}

export type Library = typeof clientGrpc & typeof fence & typeof demoClient & typeof demoNode;

/** The client, fence and demo of a build, under today's types: use only what that build has. */
export function libraryOf(build: Build): Library {
  const files = ["client/grpc/index.js", "fence/index.js", "demo/client.js", "demo/node.js"];
  const modules = files.map((file) => moduleOf<object>(build, file));
  return Object.assign({}, ...modules) as Library;
}

/** The path of a script, from the folder test/integration. */
export function scriptPath(name: string): string {
  return path.join(ROOT, "test/integration", name);
}
