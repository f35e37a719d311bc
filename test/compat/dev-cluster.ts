/**
 * The verb `cadastre dev` of one build, for tests of the folders and files that it writes.
 * `cleanUp` ends whatever is started here.
 */

import { readFileSync } from "node:fs";
import path from "node:path";
import { readClusterFile } from "../../src/cli/verbs/dev/cluster-file.ts";
import type { Build } from "../kit/processes/builds.ts";
import { type Running, start } from "../kit/processes/child.ts";
import type { ServerAddresses } from "../kit/processes/cluster.ts";
import { freeClusterPort } from "../kit/processes/ports.ts";
import { Verbs } from "../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../kit/processes/waiting.ts";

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
