/**
 * The released versions of Cadastre, built from git history. Each build is cached in a temporary
 * folder and uses this checkout's node_modules, so it needs no network.
 */

import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdtemp, rename, rm, symlink } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { ROOT } from "../integration/support/real-cluster.ts";

export const RELEASES = ["0.1.0", "0.2.0", "0.3.0"] as const;
export type Release = (typeof RELEASES)[number];
/** The release that mixed clusters and benchmarks run beside this build. */
export const LAST_RELEASE: Release = "0.3.0";
export const COMMITS: Readonly<Record<Release, string>> = {
  "0.1.0": "87d69fa",
  "0.2.0": "951a730f",
  "0.3.0": "05d33e7a",
};

export interface Build {
  /** Holds package.json, dist, proto and src. */
  readonly root: string;
  /** The `cadastre` binary, to be run with Node. */
  readonly binary: string;
}

const run = promisify(execFile);

export function buildAt(root: string): Build {
  return { root, binary: path.join(root, "src/cli/cadastre.cjs") };
}

/** Builds the release, unless an earlier run has. Several test processes may call it at once. */
export async function releasedBuild(release: Release): Promise<Build> {
  const commit = COMMITS[release];
  // The cached folder links to this checkout's node_modules, so each checkout has its own.
  const checkout = createHash("sha256").update(`${userInfo().uid}:${ROOT}`).digest("hex");
  const root = path.join(tmpdir(), `cadastre-${commit}-${checkout.slice(0, 12)}`);
  if (existsSync(path.join(root, "dist/cli/main.js"))) return buildAt(root);
  const draft = await mkdtemp(`${root}-`);
  try {
    await extractRelease(commit, draft);
    await symlink(path.join(ROOT, "node_modules"), path.join(draft, "node_modules"));
    const compiler = path.join(ROOT, "node_modules/typescript/bin/tsc");
    await run(process.execPath, [compiler, "-p", "tsconfig.json", "--noCheck"], { cwd: draft });
    await rename(draft, root).catch((cause: unknown) => {
      if (existsSync(path.join(root, "dist/cli/main.js"))) return;
      throw new Error(`${root} holds an incomplete build; delete it`, { cause });
    });
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
  return buildAt(root);
}

async function extractRelease(commit: string, folder: string): Promise<void> {
  const archive = path.join(folder, "release.tar");
  const files = ["package.json", "tsconfig.json", "proto", "src"];
  await run("git", ["archive", "--output", archive, commit, ...files], {
    cwd: ROOT,
  }).catch((cause: unknown) => {
    const remedy = "these tests need git and a full clone (git fetch --unshallow)";
    throw new Error(`cannot read commit ${commit}: ${remedy}`, { cause });
  });
  await run("tar", ["-xf", archive], { cwd: folder });
  await rm(archive);
}
