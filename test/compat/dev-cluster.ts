/**
 * A `cadastre dev` cluster of one build, and the CLI and library of a build to talk to it.
 * `cleanUp` of integration/cli/processes.ts ends whatever is started here.
 */

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import type * as clientGrpc from "../../src/client/grpc/index.ts";
import type * as demoClient from "../../src/demo/client.ts";
import type * as demoNode from "../../src/demo/node.ts";
import type * as fence from "../../src/fence/index.ts";
import { readClusterFile } from "../../src/cli/dev/cluster-file.ts";
import { freeClusterPort, type Running, start, until } from "../integration/cli/processes.ts";
import { ROOT, type ServerAddresses } from "../integration/support/real-cluster.ts";
import { Verbs, WAIT_MS } from "../integration/support/verbs.ts";
import { type Build, buildAt } from "./released-build.ts";

export { untilSaid, WAIT_MS } from "../integration/support/verbs.ts";

export const TODAY: Build = buildAt(ROOT);

export class DevCluster extends Verbs {
  readonly build: Build;
  readonly folder: string;
  readonly launcher: Running;

  private constructor(build: Build, folder: string, launcher: Running) {
    super(
      build.binary,
      fileIn(folder).servers.map(({ grpc }) => grpc),
    );
    this.build = build;
    this.folder = folder;
    this.launcher = launcher;
  }

  /**
   * Starts three servers, with the data that the folder may hold already. They take free ports
   * unless a base port is given; while one of those is in use, this waits for it.
   */
  static async start(
    build: Build,
    folder: string,
    port?: number,
    flags: readonly string[] = [],
  ): Promise<DevCluster> {
    const basePort = port ?? (await freeClusterPort());
    const words = ["dev", "--data-dir", folder, "--base-port", String(basePort), ...flags];
    let launcher = start(build.binary, words);
    const isReady = async (): Promise<boolean> => {
      if (launcher.child.exitCode === null) return readClusterFile(folder) !== undefined;
      await launcher.ended;
      const output = launcher.output();
      if (!output.includes("give other ports")) throw new Error(`dev ended:\n${output}`);
      launcher = start(build.binary, words);
      return false;
    };
    await until(isReady, `the cluster at port ${basePort} is ready`, WAIT_MS);
    return new DevCluster(build, folder, launcher);
  }

  /** cluster.json as it is now. */
  get file(): ClusterFile {
    return fileIn(this.folder);
  }
}

interface ClusterFile {
  readonly servers: readonly (ServerAddresses & { readonly pid: number })[];
}

function fileIn(folder: string): ClusterFile {
  return JSON.parse(readFileSync(path.join(folder, "cluster.json"), "utf8")) as ClusterFile;
}

/**
 * A compiled module of a build, by its path below dist. The caller states its type. Node loads it:
 * an `import` would have vitest transform the whole build first.
 */
export function moduleOf<Module>(build: Build, file: string): Module {
  return createRequire(import.meta.url)(path.join(build.root, "dist", file)) as Module;
}

export type Library = typeof clientGrpc & typeof fence & typeof demoClient & typeof demoNode;

/** The client, fence and demo of a build, under today's types: use only what that build has. */
export function libraryOf(build: Build): Library {
  const files = ["client/grpc/index.js", "fence/index.js", "demo/client.js", "demo/node.js"];
  const modules = files.map((file) => moduleOf<object>(build, file));
  return Object.assign({}, ...modules) as Library;
}
