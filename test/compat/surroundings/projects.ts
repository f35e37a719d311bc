/**
 * A user's project: the files of `program`, with a build's tarball installed by a package manager.
 * The package managers and other tools are those of tools/package.json, which are installed once
 * into a cache folder. Everything comes from the registry that npm is configured with.
 */

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rename, rm } from "node:fs/promises";
import { homedir } from "node:os";
import path from "node:path";
import { type Build, ROOT } from "../../kit/processes/builds.ts";
import { outputOf, startProgram } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";

interface Manifest {
  readonly files: readonly string[];
  readonly devDependencies: Readonly<Record<string, string>>;
}

const TOOL_SOURCES = path.join(import.meta.dirname, "tools");
const CACHES = process.env["XDG_CACHE_HOME"] || path.join(homedir(), ".cache");
/** A copy of the folder `tools`, in which its dependencies are installed. */
export const TOOLS: string = path.join(CACHES, "cadastre-ci", `tools-${hashOf(TOOL_SOURCES)}`);

/** A user's shell has nothing of what npm and Vitest have exported to this process. */
export const USER_ENV: Readonly<Record<string, string | undefined>> = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_|VITEST|CADASTRE_)/.test(name)),
  ),
  PATH: [
    path.dirname(process.execPath),
    path.join(TOOLS, "node_modules/.bin"),
    process.env["PATH"],
  ].join(path.delimiter),
};

const REGISTRY = npmSetting("registry");
/** pnpm and Yarn must trust what npm does, which has a setting of its own beside Node's. */
const CA_FILE = npmSetting("cafile") || process.env["REGISTRY_CA_CERTS"];
const DOWNLOADS = freshFolder();
const INSTALL_ENV = {
  ...USER_ENV,
  ...(CA_FILE && { NODE_EXTRA_CA_CERTS: CA_FILE, SSL_CERT_FILE: CA_FILE }),
  npm_config_registry: REGISTRY,
  npm_config_prefer_offline: "true",
};

export type Installer = keyof typeof INSTALLERS;

/** No install script runs, because the package must work without them. */
const INSTALLERS = {
  npm: (project: string) => run(project, "npm", "install", "--ignore-scripts", "--no-audit"),
  pnpm: (project: string) => {
    const settings = { registry: REGISTRY, storeDir: DOWNLOADS, ignoreScripts: true };
    writeJson(project, "pnpm-workspace.yaml", settings);
    return run(project, "pnpm", "install");
  },
  yarn: (project: string) => {
    writeJson(project, ".yarnrc.yml", {
      nodeLinker: "pnp",
      npmRegistryServer: REGISTRY,
      unsafeHttpWhitelist: [new URL(REGISTRY).hostname],
      globalFolder: DOWNLOADS,
      enableImmutableInstalls: false,
      enableScripts: false,
      enableTelemetry: false,
    });
    return run(project, "yarn", "install");
  },
} as const;

/** Several test processes may call it at once. */
export async function installTools(): Promise<void> {
  if (existsSync(TOOLS)) return;
  mkdirSync(path.dirname(TOOLS), { recursive: true });
  const draft = await mkdtemp(`${TOOLS}-`);
  try {
    cpSync(TOOL_SOURCES, draft, { recursive: true });
    await run(draft, "npm", "install", "--no-audit");
    await rename(draft, TOOLS).catch((error: unknown) => {
      if (!existsSync(TOOLS)) throw error;
    });
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

/** The projects of one build. Each is installed when a test first needs it. */
export class Projects {
  readonly #tarball: string;
  readonly #installed = new Map<Installer, Promise<string>>();

  private constructor(tarball: string) {
    this.#tarball = tarball;
  }

  static async of(build: Build): Promise<Projects> {
    return new Projects(await pack(build));
  }

  /** The folder of the project. */
  installedBy(installer: Installer): Promise<string> {
    const project = this.#installed.get(installer) ?? this.#install(installer);
    this.#installed.set(installer, project);
    return project;
  }

  async #install(installer: Installer): Promise<string> {
    const project = freshFolder();
    cpSync(path.join(import.meta.dirname, "program"), project, { recursive: true });
    cpSync(this.#tarball, path.join(project, "cadastre.tgz"));
    const { ws } = manifestIn(ROOT).devDependencies;
    const dependencies = { cadastre: "file:./cadastre.tgz", ws };
    writeJson(project, "package.json", { name: "app", private: true, dependencies });
    await INSTALLERS[installer](project);
    return project;
  }
}

/** It packs a copy without scripts, because npm 10 runs `prepare` even with --ignore-scripts. */
async function pack({ root }: Build): Promise<string> {
  const copy = freshFolder();
  const manifest = manifestIn(root);
  for (const name of readdirSync(root)) {
    if (!manifest.files.some((pattern) => pattern.split("/")[0] === name)) continue;
    cpSync(path.join(root, name), path.join(copy, name), { recursive: true });
  }
  writeJson(copy, "package.json", { ...manifest, scripts: {} });
  return path.join(copy, (await run(copy, "npm", "pack", "--silent")).trim());
}

function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  return outputOf(startProgram(program, args, { cwd, env: INSTALL_ENV, isEnvWhole: true }));
}

/** It is empty if it is not set. */
function npmSetting(name: string): string {
  const value = execFileSync("npm", ["config", "get", name], { cwd: ROOT, encoding: "utf8" });
  return value.trim().replace(/^null$/, "");
}

function manifestIn(folder: string): Manifest {
  return JSON.parse(readFileSync(path.join(folder, "package.json"), "utf8")) as Manifest;
}

function writeJson(folder: string, name: string, value: object): void {
  writeFileSync(path.join(folder, name), JSON.stringify(value));
}

function hashOf(folder: string): string {
  const hash = createHash("sha256");
  for (const name of readdirSync(folder)) hash.update(readFileSync(path.join(folder, name)));
  return hash.digest("hex").slice(0, 12);
}
