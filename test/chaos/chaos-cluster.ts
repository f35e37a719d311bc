/**
 * The subject: server processes whose ways to each other go through proxies, one for each ordered
 * pair. The servers know nothing of it: what they dial is led there by what is loaded into their
 * processes before their own code (by-ways.cjs). Because they are told of all ways when they start,
 * the servers that may join later have their addresses, and the ways to them, from the beginning.
 */

import { execFile } from "node:child_process";
import { symlinkSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { defined } from "../../src/common/base/assert.ts";
import type { Prng } from "../../src/common/base/prng.ts";
import { BINARY } from "../kit/processes/builds.ts";
import { CLUSTER_ID, RealCluster, type ServerAddresses } from "../kit/processes/cluster.ts";
import { until } from "../kit/processes/waiting.ts";
import { setWallClock, wallClockEnv } from "../kit/processes/wall-clock.ts";
import { ChaosServer } from "./chaos-server.ts";
import type { Instrument } from "./host/instruments.ts";
import { Tmpfs } from "./host/tmpfs.ts";
import { Links } from "./faults/links.ts";
import type { ChangingCluster } from "./faults/member-changes.ts";
import type { Violation } from "./checks/violation.ts";

export interface ChaosClusterOptions {
  readonly servers: number;
  /** How many may join later (0). */
  readonly spares?: number;
  /** What the servers are to be fitted for (nothing). */
  readonly disturbances?: readonly { readonly instrument?: Instrument }[];
  readonly prng: Prng;
  /** Where the servers' logs are kept. */
  readonly logFolder: string;
}

const BY_WAYS = fileURLToPath(new URL("by-ways.cjs", import.meta.url));
const STALL = fileURLToPath(new URL("host/stall.cjs", import.meta.url));
/** Checkpoints come often; the log behind them is as long as usual, so that watches can resume. */
const STORAGE = { checkpointBytesMin: 262_144 };

export class ChaosCluster implements ChangingCluster {
  readonly links: Links;
  readonly processes: RealCluster;
  /** What the servers have said or done that they should not have, so far; it only grows. */
  readonly violations: Violation[] = [];
  readonly #options: ChaosClusterOptions;
  /** All that were ever started. */
  readonly #servers = new Map<number, ChaosServer>();
  readonly #roster: Roster;
  readonly #stopping = new AbortController();
  /** How many spares are to be left for later. */
  #kept = 0;

  private constructor(parts: {
    readonly links: Links;
    readonly processes: RealCluster;
    readonly options: ChaosClusterOptions;
    readonly roster: Roster;
  }) {
    this.links = parts.links;
    this.processes = parts.processes;
    this.#options = parts.options;
    this.#roster = parts.roster;
  }

  static async start(options: ChaosClusterOptions): Promise<ChaosCluster> {
    const roster = new Roster();
    const config = (own: ServerAddresses) => ({
      log: { level: "info", format: "json" },
      storage: STORAGE,
      cluster: { name: "test", id: CLUSTER_ID, ...roster.toldTo(own) },
    });
    const count = options.servers + (options.spares ?? 0);
    const processes = await RealCluster.prepare(count, config, {
      envOf: (id) => cluster.#environmentOf(cluster.server(id)),
      onOutput: (id, text) => cluster.server(id).log.hear(text),
      onEnded: (id, code, signal) => cluster.server(id).onEnded(code, signal),
    });
    roster.found(processes.servers.slice(0, options.servers));
    roster.spares.push(...processes.servers.slice(options.servers));
    const links = await Links.start(processes.servers, options.prng);
    const cluster: ChaosCluster = new ChaosCluster({ links, processes, options, roster });
    try {
      await Promise.all(cluster.ids.map((id) => cluster.#install(id).start()));
      await processes.waitReady(cluster.ids);
      // Else a cut would cut nothing.
      await until(() => links.areUsed(cluster.ids));
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  get ids(): readonly number[] {
    return this.#roster.members.map(({ id }) => id);
  }

  get endpoints(): readonly string[] {
    return this.#roster.members.map(({ grpc }) => grpc);
  }

  /** Of the members, and of all that may become one. */
  get possibleEndpoints(): readonly string[] {
    return [...this.#roster.members, ...this.#roster.spares].map(({ grpc }) => grpc);
  }

  get hasSpare(): boolean {
    return this.#roster.spares.length > this.#kept;
  }

  /** So many spares are left for later. */
  keepSpares(count: number): void {
    this.#kept = count;
  }

  server(id: number): ChaosServer {
    return defined(this.#servers.get(id), "the server was started");
  }

  async startSpare(): Promise<ServerAddresses | undefined> {
    const spare =
      this.hasSpare && !this.#stopping.signal.aborted ? this.#roster.admit() : undefined;
    if (spare !== undefined) await this.#install(spare.id).start();
    return spare;
  }

  retire(id: number): Promise<void> {
    this.#roster.dismiss(id);
    return this.server(id).retire();
  }

  operate(args: readonly string[], patienceMs: number): Promise<string | undefined> {
    const argv = [BINARY, "cluster", ...args, "--endpoints", this.endpoints.join(",")];
    const { signal } = this.#stopping;
    const options = { timeout: patienceMs, killSignal: "SIGKILL", signal } as const;
    return new Promise((resolve) => {
      execFile(process.execPath, argv, options, (error, _out, err) => {
        if (error === null) return resolve(undefined);
        const killed = `killed after ${patienceMs} ms`;
        resolve(`${error.killed === true ? killed : `exit ${error.code}`}: ${err.trim()}`);
      });
    });
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([...this.#servers.values()].map((server) => server.retire()));
    await this.processes.stop();
    await this.links.close();
  }

  #install(id: number): ChaosServer {
    const { processes, violations } = this;
    const { logFolder } = this.#options;
    const server = new ChaosServer({ id, processes, logFolder, violations });
    this.#servers.set(id, server);
    setWallClock(server.clockFile, 0);
    // Every other one keeps a disk whose syncs take time.
    if (this.#uses("tmpfs") && id % 2 === 0) {
      server.tmpfs = new Tmpfs();
      symlinkSync(server.tmpfs.dir, server.dataDir);
    }
    return server;
  }

  #environmentOf({ clockFile, id, stallFile }: ChaosServer): Readonly<Record<string, string>> {
    const others = this.processes.servers.filter((other) => other.id !== id);
    const ways = others.map(({ id: to, peer }) => [peer, this.links.addressFor({ from: id, to })]);
    return {
      NODE_OPTIONS: `--require "${BY_WAYS}" --require "${STALL}"`,
      CHAOS_WAYS: JSON.stringify(Object.fromEntries(ways)),
      CHAOS_STALL: stallFile,
      ...(this.#uses("faketime") ? wallClockEnv(clockFile) : {}),
    };
  }

  #uses(instrument: Instrument): boolean {
    return this.#options.disturbances?.some((one) => one.instrument === instrument) === true;
  }
}

/** Who is a member, about to become one or just one no more, and who may become one. */
class Roster {
  members: readonly ServerAddresses[] = [];
  readonly spares: ServerAddresses[] = [];
  /** Those that joined, and whom they were told of then. Nobody tells them of others later. */
  readonly #joined = new Map<number, readonly ServerAddresses[]>();
  #founders: readonly ServerAddresses[] = [];

  found(founders: readonly ServerAddresses[]): void {
    this.#founders = founders;
    this.members = founders;
  }

  admit(): ServerAddresses | undefined {
    const spare = this.spares.shift();
    if (spare === undefined) return undefined;
    this.members = [...this.members, spare];
    this.#joined.set(spare.id, this.members);
    return spare;
  }

  dismiss(id: number): void {
    this.members = this.members.filter((member) => member.id !== id);
  }

  toldTo({ id }: ServerAddresses) {
    const servers = this.#joined.get(id);
    return { servers: servers ?? this.#founders, join: servers !== undefined };
  }
}
