// The CLI, whole servers and storage nodes with movers, in one process on virtual time. Nothing
// here opens a socket: the addresses in the manual are only names of servers in memory.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { onTestFinished } from "vitest";
import { loadCommands } from "../../../src/cli/command-loaders.ts";
import type { VerbWorld } from "../../../src/cli/verb-world.ts";
import {
  createServerCore,
  type ServerCore,
  type ServerCoreOptions,
} from "../../../src/server/process/server-core.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { type CliRun, run } from "../../cli/run-cli.ts";
import { Placed } from "../../server/placement/placed.ts";
import { VirtualClients } from "../../sim/virtual-clients.ts";
import type { VirtualClusterOptions } from "../../sim/virtual-cluster.ts";
import { wordsOf } from "./lines.ts";

/** A watch runs for longer than a lease, so that it sees a dead node's ranges expire. */
const WATCH_MS = 15_000;

export class Stage {
  readonly placed: Placed;
  /** What the manual's placeholders and invented ids stand for on this stage. */
  readonly values: Map<string, string> = new Map();
  /** What commands read from any file, or from the standard input. */
  input = '{"start":"","end":null}\n';
  /** The time of day at virtual time 0. */
  wallStartMs: number = Date.parse("2026-03-01T14:00:00Z");
  readonly #clients: VirtualClients;
  readonly #cwd = mkdtempSync(path.join(tmpdir(), "cadastre-manual-"));
  #connections = 0;

  constructor(options: VirtualClusterOptions) {
    this.placed = new Placed({ ...options, coreOf: () => (core) => this.#createCore(core) });
    this.#clients = new VirtualClients(this.placed.cluster);
    onTestFinished(() => rmSync(this.#cwd, { recursive: true }));
  }

  async type(text: string): Promise<CliRun> {
    const words = wordsOf(text).map((word) => this.values.get(word) ?? word);
    const interrupt = new AbortController();
    if (words[0] === "watch") this.placed.cluster.clock.after(WATCH_MS, () => interrupt.abort());
    let onConnect = (): void => {};
    const connected = new Promise<void>((resolve) => (onConnect = resolve));
    const commands = await loadCommands(words, this.#world(interrupt.signal, onConnect));
    const running = run(words, commands, { cwd: this.#cwd });
    // Some verbs load modules or read files first. Virtual time must not run on meanwhile.
    await Promise.race([connected, running]);
    return this.placed.run(running);
  }

  async must(text: string): Promise<string> {
    const { exitCode, stderr, stdout } = await this.type(text);
    if (exitCode !== 0) throw new Error(`"${text}" exited with ${exitCode}: ${stderr}${stdout}`);
    return stdout;
  }

  /** Returns the first field of this name in a command's JSON. */
  async field(name: string, text: string): Promise<string> {
    const json = await this.must(`${text} -o json`);
    const value = new RegExp(`"${name}": ?"?([\\w.]+)`).exec(json)?.[1];
    if (value === undefined) throw new Error(`"${text}" printed no ${name}: ${json}`);
    return value;
  }

  async join(id: string): Promise<void> {
    const node = await this.placed.join(id, { mover: new MemoryStore(), labels: { disk: "ssd" } });
    // One scene grants a node a range whose data it lacks.
    node.on("warning", () => {});
  }

  useMap(fixture: string): void {
    this.input = readFileSync(new URL(`../../fixtures/maps/${fixture}`, import.meta.url), "utf8");
  }

  /** A server beyond the first ones waits to be added, as with `cluster.join`. */
  #createCore(options: ServerCoreOptions): ServerCore {
    const { cluster, listen, server } = options.config;
    const wallNowMs = (): number => this.wallStartMs + options.clock.nowMs();
    const own = { ...options, wallNowMs, storeUuid: `store-${server.id}` };
    if (cluster.servers.some(({ id }) => id === server.id)) return createServerCore(own);
    const servers = [...cluster.servers, { id: server.id, ...listen }];
    const isAdded = (): boolean => this.#clients.answeredOf("putServer").length > 0;
    return createServerCore({
      ...own,
      config: { ...options.config, cluster: { ...cluster, join: true, servers } },
      abstention: () => (isAdded() ? undefined : { reason: "notAdded", details: "it is new" }),
    });
  }

  #world(signal: AbortSignal, onConnect: () => void): VerbWorld {
    const { clock, ids } = this.placed.cluster;
    return {
      connect: () => {
        onConnect();
        return Promise.resolve({
          client: this.#clients.client(`cli-${++this.#connections}`),
          endpoints: ids.map((id) => `server-${id}:1`),
          channels: (address) => this.#clients.channel(address),
        });
      },
      catchInterrupt: () => ({ signal, dispose: () => {} }),
      readInput: () => [Buffer.from(this.input)],
      wallNow: () => new Date(this.wallStartMs + clock.nowMs()),
      sleep: (ms) => new Promise((resolve) => void clock.after(ms, resolve)),
    };
  }
}
