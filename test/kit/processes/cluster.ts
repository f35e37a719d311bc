/**
 * A cluster of real server processes on loopback, for integration tests, chaos and the benchmark.
 * Its servers start from a built binary, and can be killed and started again on the same data.
 */

import { writeFile } from "node:fs/promises";
import path from "node:path";
import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { BINARY } from "./builds.ts";
import { type Running, start } from "./child.ts";
import { Cleanups, temporaryFolder } from "./cleanups.ts";
import { httpsGet } from "./https.ts";
import { freeAddresses } from "./ports.ts";
import { InProcessVerbs, Verbs } from "./verbs.ts";
import { until, WAIT_MS } from "./waiting.ts";

export interface ServerAddresses {
  readonly id: number;
  readonly grpc: string;
  readonly peer: string;
  readonly http: string;
}

export const CLUSTER_ID = "0123456789abcdef0123456789abcdef";

type ExtraConfig = Readonly<Record<string, unknown>>;

/** What is added to every server's configuration, or to each its own when it is started. */
export type ConfigOf = ExtraConfig | ((server: ServerAddresses) => ExtraConfig);

export interface ClusterHooks {
  /** The binary that a server is started from. Default: this checkout's. */
  readonly binaryOf?: (id: number) => string;
  /** Added to a server's environment when it is started. */
  readonly envOf?: (id: number) => Readonly<Record<string, string>>;
  /** A reader's files, for the HTTP ports of servers whose configuration has `tls`. */
  readonly tls?: TlsOptions | undefined;
  readonly onOutput?: (id: number, text: string) => void;
  /** Its process has ended, by a signal of ours or otherwise. */
  readonly onEnded?: (id: number, code: number | null, signal: NodeJS.Signals | null) => void;
}

/** A long run's output would fill the memory. */
const OUTPUT_CHUNKS_MAX = 10_000;
const OUTPUT_CHUNKS_SHOWN = 200;

export class RealCluster {
  /** The clusters of this process that have not been stopped. */
  static readonly open: Set<RealCluster> = new Set();
  readonly dir: string;
  /** Those that joined later come behind. */
  readonly servers: ServerAddresses[];
  /** What the servers have printed lately, for failures. */
  readonly output: string[] = [];
  readonly #config: ConfigOf;
  readonly #hooks: ClusterHooks;
  /** What the cluster begins with. */
  readonly #born: readonly ServerAddresses[];
  readonly #processes = new Map<number, Running>();
  readonly #cleanups = new Cleanups();

  private constructor(servers: readonly ServerAddresses[], config: ConfigOf, hooks: ClusterHooks) {
    RealCluster.open.add(this);
    this.dir = temporaryFolder("cluster", this.#cleanups);
    this.servers = [...servers];
    this.#born = [...servers];
    this.#config = config;
    this.#hooks = hooks;
  }

  /** `config` is added to every server's. */
  static async start(
    count = 3,
    config: ConfigOf = {},
    hooks: ClusterHooks = {},
  ): Promise<RealCluster> {
    const cluster = await RealCluster.prepare(count, config, hooks);
    await cluster.startServers();
    await cluster.waitReady();
    return cluster;
  }

  /** Servers of which none was started yet. */
  static async prepare(
    count: number,
    config: ConfigOf = {},
    hooks: ClusterHooks = {},
  ): Promise<RealCluster> {
    const servers = await Promise.all(Array.from({ length: count }, (_, at) => newServer(at + 1)));
    return new RealCluster(servers, config, hooks);
  }

  /** Starts a server that waits to be added; answers who it is. */
  async join(): Promise<ServerAddresses> {
    const id = Math.max(...this.servers.map((server) => server.id)) + 1;
    this.servers.push(await newServer(id));
    await this.startServer(id);
    await until(async () => (await this.get(id, "/livez"))?.ok === true, WAIT_MS);
    return this.#server(id);
  }

  /** The next start of this server is at other addresses; no other configuration says so. */
  async move(id: number): Promise<void> {
    const at = this.servers.indexOf(this.#server(id));
    this.servers[at] = await newServer(id);
  }

  get endpoints(): string[] {
    return this.servers.map(({ grpc }) => grpc);
  }

  /** Today's CLI, which knows the servers that the cluster has now. */
  get verbs(): Verbs {
    return new Verbs(BINARY, this.endpoints);
  }

  get inProcessVerbs(): Verbs {
    return new InProcessVerbs(this.endpoints);
  }

  dataDir(id: number): string {
    return path.join(this.dir, `s${id}`);
  }

  async startServers(): Promise<void> {
    await Promise.all(this.servers.map(({ id }) => this.startServer(id)));
  }

  async startServer(id: number): Promise<void> {
    const own = this.#server(id);
    const isBorn = this.#born.some((server) => server.id === id);
    const others = this.#born.filter((server) => server.id !== id);
    const servers = [...others, own];
    const config = {
      server: { id, dataDir: this.dataDir(id) },
      cluster: { name: "test", id: CLUSTER_ID, servers, join: !isBorn },
      log: { level: "info", format: "pretty" },
      ...(typeof this.#config === "function" ? this.#config(own) : this.#config),
    };
    const file = path.join(this.dir, `s${id}.yaml`);
    // JSON is YAML, too.
    await writeFile(file, JSON.stringify(config));
    const binary = this.#hooks.binaryOf?.(id) ?? BINARY;
    const server = start(binary, ["serve", "--config", file], {
      env: this.#hooks.envOf?.(id),
      cleanups: this.#cleanups,
      keepsTail: true,
      onOutput: (text) => this.#hear(id, text),
    });
    void server.ended.then(({ code, signal }) => this.#hooks.onEnded?.(id, code, signal));
    this.#processes.set(id, server);
  }

  /** SIGKILL; resolves when the process is gone. */
  async kill(id: number): Promise<void> {
    await this.#end(id, "SIGKILL");
  }

  /** SIGTERM; resolves when the process has ended, with its exit code. */
  terminate(id: number): Promise<number | null> {
    return this.#end(id, "SIGTERM");
  }

  /** The value of one series of /metrics, labels included in its name. */
  async metric(id: number, series: string): Promise<number | undefined> {
    const text = await (await this.get(id, "/metrics"))?.text();
    const line = text?.split("\n").find((one) => one.startsWith(`${series} `));
    return line === undefined ? undefined : Number(line.slice(series.length + 1));
  }

  signal(id: number, signal: NodeJS.Signals): void {
    this.#processes.get(id)?.child.kill(signal);
  }

  pid(id: number): number {
    return this.#processes.get(id)?.pid ?? 0;
  }

  isRunning(id: number): boolean {
    return this.#processes.get(id)?.isRunning() === true;
  }

  async waitReady(ids: readonly number[] = this.servers.map(({ id }) => id)): Promise<void> {
    for (const id of ids) {
      await until(async () => {
        if (!this.isRunning(id)) throw new Error(`server ${id} ended`);
        return (await this.get(id, "/readyz"))?.ok === true;
      }, WAIT_MS).catch(async (cause: unknown) => {
        const says = (await (await this.get(id, "/readyz"))?.text()) ?? "no answer";
        const lately = this.output.slice(-OUTPUT_CHUNKS_SHOWN).join("");
        throw new Error(`server ${id} is not ready: ${says}\n${lately}`, { cause });
      });
    }
  }

  /** The server that leads a group, by the word of any server that answers. */
  async leaderOf(group: number): Promise<number | undefined> {
    for (const { id } of this.servers) {
      if (!this.isRunning(id)) continue;
      const status = await this.status<{ groups: { group: number; leaderServerId: number }[] }>(id);
      const leader = status?.groups.find((one) => one.group === group)?.leaderServerId ?? 0;
      if (leader !== 0 && this.isRunning(leader)) return leader;
    }
    return undefined;
  }

  /** What a server says of itself; undefined also when it dies in the middle of that. */
  async status<Status>(id: number): Promise<Status | undefined> {
    const response = await this.get(id, "/v1/status");
    if (response?.ok !== true) return undefined;
    return (await response.json().catch(() => undefined)) as Status | undefined;
  }

  async get(id: number, url: string): Promise<Response | undefined> {
    const address = this.#server(id).http;
    const { tls } = this.#hooks;
    try {
      if (tls !== undefined) return await httpsGet(`https://${address}${url}`, tls);
      return await fetch(`http://${address}${url}`, { signal: AbortSignal.timeout(2_000) });
    } catch {
      return undefined;
    }
  }

  async #end(id: number, signal: NodeJS.Signals): Promise<number | null> {
    const ended = await this.#processes.get(id)?.stop(signal);
    this.#processes.delete(id);
    return ended?.code ?? null;
  }

  #hear(id: number, text: string): void {
    this.output.push(text);
    if (this.output.length > OUTPUT_CHUNKS_MAX) this.output.splice(0, OUTPUT_CHUNKS_MAX / 2);
    this.#hooks.onOutput?.(id, text);
  }

  #server(id: number): ServerAddresses {
    const server = this.servers.find((one) => one.id === id);
    if (server === undefined) throw new Error(`there is no server ${id}`);
    return server;
  }

  async stop(): Promise<void> {
    RealCluster.open.delete(this);
    // All die at once, so that none sees the others go.
    await Promise.all([...this.#processes.values()].map((server) => server.stop("SIGKILL")));
    await this.#cleanups.run();
  }
}

async function newServer(id: number): Promise<ServerAddresses> {
  const [grpc = "", peer = "", http = ""] = await freeAddresses(3);
  return { id, grpc, peer, http };
}
