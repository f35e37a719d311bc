// The CLI, whole servers and storage nodes with movers, in one process on virtual time. Nothing
// here opens a socket: the addresses in the manual are only names of servers in memory.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { onTestFinished } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import {
  createServerCore,
  type ServerCore,
  type ServerCoreOptions,
} from "../../../src/directory/server/process/server-core.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import type { CliRun } from "../../cli/run-cli.ts";
import { startCommand } from "../../kit/virtual/cli.ts";
import { VirtualClients } from "../../kit/virtual/clients.ts";
import type { VirtualClusterOptions } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { wordsOf } from "./lines.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";

/** A watch runs for longer than a lease, so that it sees a dead node's ranges expire. */
const WATCH_MS = 15_000;

export class Stage {
  readonly placed: VirtualNodes;
  /** What the manual's placeholders and invented ids stand for on this stage. */
  readonly values: Map<string, string> = new Map();
  /** What commands read from any file, or from the standard input. */
  input: string | undefined;
  /** What is typed in answer to a question. Default: there is no terminal to ask on. */
  typed: string | undefined;
  /** The time of day at virtual time 0. */
  wallStartMs: number = Date.parse("2026-03-01T14:00:00Z");
  /** The servers that commands are given as their endpoints. */
  serverIds: readonly ServerId[];
  readonly #clients: VirtualClients;
  readonly #cwd = mkdtempSync(path.join(tmpdir(), "cadastre-manual-"));
  #connections = 0;

  constructor(options: VirtualClusterOptions) {
    this.placed = new VirtualNodes({ ...options, coreOf: () => (core) => this.#createCore(core) });
    this.#clients = new VirtualClients(this.placed.cluster);
    this.serverIds = this.placed.cluster.ids;
    onTestFinished(() => rmSync(this.#cwd, { recursive: true }));
  }

  async type(text: string): Promise<CliRun> {
    const words = wordsOf(text).map((word) => this.values.get(word) ?? word);
    const { clock } = this.placed.cluster;
    const running = startCommand(words, {
      clock,
      connect: () => ({
        client: this.#clients.client(`cli-${++this.#connections}`, this.serverIds),
        endpoints: this.serverIds.map((id) => `server-${id}:1`),
        channels: (address) => this.#clients.channel(address),
      }),
      cwd: this.#cwd,
      input: this.input,
      typed: this.typed,
      wallStartMs: this.wallStartMs,
      interruptMs: words[0] === "watch" ? WATCH_MS : undefined,
    });
    await running.loaded;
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
    // With a leader, the session opens at once.
    await this.placed.cluster.leader(SHARD);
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
    const additions = (): number => this.#clients.answeredOf("putServer").length;
    const earlier = additions();
    const isAdded = (): boolean => additions() > earlier;
    return createServerCore({
      ...own,
      config: { ...options.config, cluster: { ...cluster, join: true, servers } },
      abstention: () => (isAdded() ? undefined : { reason: "notAdded", details: "it is new" }),
    });
  }
}
