/**
 * A cluster of real server processes on loopback, for integration tests: started from the built
 * binary, killed with SIGKILL, started again on the same data.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import type { TlsOptions } from "../../../src/tls/tls-files.ts";
import { freePort } from "../../bench/ports.ts";
import { httpsGet } from "./https.ts";

export const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
export const BINARY = path.join(ROOT, "src/cli/cadastre.cjs");
const READY_TIMEOUT_MS = 30_000;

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
  readonly tls?: TlsOptions;
  readonly onOutput?: (id: number, text: string) => void;
  /** Its process has ended, by a signal of ours or otherwise. */
  readonly onEnded?: (id: number, code: number | null, signal: NodeJS.Signals | null) => void;
}

/** A long run's output would fill the memory. */
const OUTPUT_CHUNKS_MAX = 10_000;
const OUTPUT_CHUNKS_SHOWN = 200;

export class RealCluster {
  readonly dir: string;
  /** Those that joined later come behind. */
  readonly servers: ServerAddresses[];
  /** What the servers have printed lately, for failures. */
  readonly output: string[] = [];
  readonly #config: ConfigOf;
  readonly #hooks: ClusterHooks;
  /** What the cluster begins with. */
  readonly #born: readonly ServerAddresses[];
  readonly #processes = new Map<number, ChildProcess>();

  private constructor(
    dir: string,
    servers: readonly ServerAddresses[],
    options: { readonly config: ConfigOf; readonly hooks: ClusterHooks },
  ) {
    this.dir = dir;
    this.servers = [...servers];
    this.#born = [...servers];
    this.#config = options.config;
    this.#hooks = options.hooks;
  }

  /** `config` is added to every server's. */
  static async start(count = 3, config: ConfigOf = {}): Promise<RealCluster> {
    const cluster = await RealCluster.prepare(count, config);
    try {
      await Promise.all(cluster.servers.map(({ id }) => cluster.startServer(id)));
      await cluster.waitReady();
      return cluster;
    } catch (error) {
      // Nobody else could stop them: they would take the processor from all later tests.
      await cluster.stop();
      throw error;
    }
  }

  /** Servers of which none was started yet. */
  static async prepare(
    count: number,
    config: ConfigOf = {},
    hooks: ClusterHooks = {},
  ): Promise<RealCluster> {
    const dir = await mkdtemp(path.join(tmpdir(), "cadastre-test-"));
    const ports = await freePorts(count * 3);
    const servers = Array.from({ length: count }, (_, at) => ({
      id: at + 1,
      grpc: `127.0.0.1:${ports[at * 3]}`,
      peer: `127.0.0.1:${ports[at * 3 + 1]}`,
      http: `127.0.0.1:${ports[at * 3 + 2]}`,
    }));
    return new RealCluster(dir, servers, { config, hooks });
  }

  /** Starts a server that waits to be added; answers who it is. */
  async join(): Promise<ServerAddresses> {
    const id = Math.max(...this.servers.map((server) => server.id)) + 1;
    this.servers.push({ id, ...(await freeAddresses()) });
    await this.startServer(id);
    await until(async () => (await this.get(id, "/livez"))?.ok === true, 2 * READY_TIMEOUT_MS);
    return this.#server(id);
  }

  /** The next start of this server is at other addresses; no other configuration says so. */
  async move(id: number): Promise<void> {
    const at = this.servers.indexOf(this.#server(id));
    this.servers[at] = { id, ...(await freeAddresses()) };
  }

  get endpoints(): string[] {
    return this.servers.map(({ grpc }) => grpc);
  }

  dataDir(id: number): string {
    return path.join(this.dir, `s${id}`);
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
    const child = spawn(process.execPath, [binary, "serve", "--config", file], {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, ...this.#hooks.envOf?.(id) },
    });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk: Buffer) => this.#hear(id, chunk.toString()));
    }
    child.once("close", (code, signal) => this.#hooks.onEnded?.(id, code, signal));
    this.#processes.set(id, child);
  }

  /** SIGKILL; resolves when the process is gone. */
  async kill(id: number): Promise<void> {
    await end(this.#processes.get(id), "SIGKILL");
    this.#processes.delete(id);
  }

  /** SIGTERM; resolves when the process has ended, with its exit code. */
  async terminate(id: number): Promise<number | null> {
    const child = this.#processes.get(id);
    await end(child, "SIGTERM");
    this.#processes.delete(id);
    return child?.exitCode ?? null;
  }

  /** The value of one series of /metrics, labels included in its name. */
  async metric(id: number, series: string): Promise<number | undefined> {
    const text = await (await this.get(id, "/metrics"))?.text();
    const line = text?.split("\n").find((one) => one.startsWith(`${series} `));
    return line === undefined ? undefined : Number(line.slice(series.length + 1));
  }

  signal(id: number, signal: NodeJS.Signals): void {
    this.#processes.get(id)?.kill(signal);
  }

  pid(id: number): number {
    return this.#processes.get(id)?.pid ?? 0;
  }

  isRunning(id: number): boolean {
    const child = this.#processes.get(id);
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  async waitReady(ids: readonly number[] = this.servers.map(({ id }) => id)): Promise<void> {
    for (const id of ids) {
      await until(async () => {
        if (!this.isRunning(id)) throw new Error(`server ${id} ended`);
        return (await this.get(id, "/readyz"))?.ok === true;
      }, READY_TIMEOUT_MS).catch(async (cause: unknown) => {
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
    await Promise.all([...this.#processes.values()].map((child) => end(child, "SIGKILL")));
    await rm(this.dir, { recursive: true, force: true });
  }
}

export async function residentBytes(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, "utf8");
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1] ?? 0) * 1_024;
}

/** Waits for a condition, looking every 20 ms. */
export async function until(
  condition: () => Promise<boolean> | boolean,
  timeoutMs = 20_000,
): Promise<void> {
  if (!(await comesTrue(condition, timeoutMs))) throw new Error(`not so after ${timeoutMs} ms`);
}

/** The same for what may well not happen. */
export async function comesTrue(
  condition: () => Promise<boolean> | boolean,
  timeoutMs: number,
): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  while (!(await condition())) {
    if (performance.now() > deadlineMs) return false;
    await delay(20);
  }
  return true;
}

export function delay(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, freePort));
}

async function freeAddresses(): Promise<Omit<ServerAddresses, "id">> {
  const [grpc, peer, http] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  if (grpc === undefined || peer === undefined || http === undefined) throw new Error("three");
  return { grpc, peer, http };
}

async function end(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const exited = new Promise<void>((resolve) => {
    child.once("exit", () => resolve());
  });
  child.kill(signal);
  // A stopped process does not act on anything but this.
  if (signal === "SIGKILL") child.kill("SIGCONT");
  await exited;
}
