/**
 * CPU profiles of the servers over one measured stretch (`--profile`). The servers are started with
 * profile-hook.cjs, which starts and stops the profiler on a signal.
 */

import { existsSync, mkdirSync, renameSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { eventually } from "../../kit/processes/waiting.ts";
import type { OurCluster } from "./our-cluster.ts";

const HOOK = fileURLToPath(new URL("profile-hook.cjs", import.meta.url));
const WAIT_MS = 60_000;

export class Profiles {
  /** For `OurCluster.start`. */
  readonly nodeOptions: readonly string[];
  readonly #folder: string | undefined;
  readonly #say: (line: string) => void;

  /** Without a folder nothing is profiled. */
  constructor(folder: string | undefined, say: (line: string) => void) {
    this.#folder = folder === undefined ? undefined : path.resolve(folder);
    this.#say = say;
    this.nodeOptions = folder === undefined ? [] : [`--require ${JSON.stringify(HOOK)}`];
    if (this.#folder === undefined) return;
    mkdirSync(this.#folder, { recursive: true });
    process.env["BENCH_PROFILE_FOLDER"] = this.#folder;
  }

  /**
   * Writes NAME-leader.cpuprofile, NAME-follower-ID.cpuprofile, and one file for each of `others`,
   * which are process ids by name. No process may restart.
   */
  async during<T>(
    name: string,
    cluster: OurCluster,
    work: () => Promise<T>,
    others: Readonly<Record<string, number>> = {},
  ): Promise<T> {
    const folder = this.#folder;
    if (folder === undefined) return work();
    const leader = await cluster.leader();
    const roleOf = (id: number): string => (id === leader.id ? "leader" : `follower-${id}`);
    const servers = cluster.servers.map(({ id, pid }) => [roleOf(id), pid] as const);
    const processes = [...servers, ...Object.entries(others)];
    const toggle = (isThere: (file: string) => boolean) =>
      Promise.all(
        processes.map(([, pid]) => {
          process.kill(pid, "SIGUSR2");
          const file = path.join(folder, `${pid}.running`);
          return eventually("the profiler has answered", WAIT_MS, () => isThere(file) || undefined);
        }),
      );
    await toggle(existsSync);
    const result = await work();
    await toggle((file) => !existsSync(file));
    for (const [role, pid] of processes) {
      const file = path.join(folder, `${name}-${role}.cpuprofile`);
      renameSync(path.join(folder, `${pid}.cpuprofile`), file);
      this.#say(`${name}: wrote ${file}`);
    }
    return result;
  }
}
