/**
 * A reference storage node in a process of its own, started from the built binary, with all that
 * can befall one: frozen whole, its event loop held up, its wall clock set, and what the directory
 * answers kept back.
 */

import path from "node:path";
import { fileURLToPath } from "node:url";
import { Prng } from "../../../src/common/base/prng.ts";
import { ClientWays } from "../../chaos/client-ways.ts";
import { TODAY } from "../../kit/processes/builds.ts";
import type { Running } from "../../kit/processes/child.ts";
import { demoNode } from "../../kit/processes/nodes.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { setWallClock, wallClockEnv } from "../../kit/processes/wall-clock.ts";

/** The shortest lease is well over then, and a successor serves. */
export const BLOCK_MS = 4_000;
const UNDER_TROUBLE = fileURLToPath(new URL("under-trouble.mjs", import.meta.url));

export class NodeProcess {
  readonly nodeId: string;
  readonly address: string;
  /** To the directory; the node's alone. */
  readonly ways: ClientWays;
  readonly #running: Running;
  readonly #wallClockFile: string;
  #isFrozen = false;
  /** It has looked at nothing between the two, the last time. */
  #asleepMs: { readonly from: number; readonly to: number } = { from: 0, to: 0 };

  private constructor(options: {
    readonly nodeId: string;
    readonly address: string;
    readonly ways: ClientWays;
    readonly running: Running;
    readonly wallClockFile: string;
  }) {
    this.nodeId = options.nodeId;
    this.address = options.address;
    this.ways = options.ways;
    this.#running = options.running;
    this.#wallClockFile = options.wallClockFile;
  }

  /** Resolves when it may be granted ranges. Without a store it keeps its values itself. */
  static async start(options: {
    readonly nodeId: string;
    readonly endpoints: readonly string[];
    readonly folder: string;
    readonly store?: string;
    /** The only one that it serves. Default: all. */
    readonly keyspace?: string;
  }): Promise<NodeProcess> {
    const { endpoints, folder, nodeId } = options;
    const address = await freeAddress();
    const ways = await ClientWays.start(endpoints, Prng.fromSeed(1));
    const wallClockFile = path.join(folder, `${nodeId}.clock`);
    setWallClock(wallClockFile, 0);
    const flags = ["--timeout", "60s"];
    if (options.store !== undefined) flags.push("--store", options.store);
    if (options.keyspace !== undefined) flags.push("--keyspace", options.keyspace);
    const env = {
      NODE_OPTIONS: `--import ${UNDER_TROUBLE}`,
      CADASTRE_TEST_WAYS: JSON.stringify([...ways.addresses]),
      CADASTRE_TEST_BLOCK_MS: String(BLOCK_MS),
      ...wallClockEnv(wallClockFile),
    };
    const place = { id: nodeId, address, endpoints, dataDir: path.join(folder, nodeId) };
    const running = await demoNode(flags, { env })({ ...place, build: TODAY });
    return new NodeProcess({ nodeId, address, ways, running, wallClockFile });
  }

  /** What it has printed of its leases, for failures. */
  get output(): string {
    return this.#running.output();
  }

  /** SIGSTOP: it hears nothing, its leases run, and what is sent to it waits in its sockets. */
  freeze(): void {
    this.#running.child.kill("SIGSTOP");
    this.#isFrozen = true;
    this.#asleepMs = { from: performance.now(), to: Number.POSITIVE_INFINITY };
  }

  thaw(): void {
    if (!this.#isFrozen) return;
    this.#isFrozen = false;
    this.#asleepMs = { from: this.#asleepMs.from, to: performance.now() };
    this.#running.child.kill("SIGCONT");
  }

  /** For BLOCK_MS nothing runs in its main thread; all else of the process goes on. */
  async blockLoop(): Promise<void> {
    const to = performance.now() + BLOCK_MS;
    const saidBefore = this.output.length;
    this.#running.child.kill("SIGUSR2");
    // A signal waits for its turn in the loop, and requests that were sent after it may go first.
    await until(() => this.output.includes("loop blocked", saidBefore));
    this.#asleepMs = { from: performance.now(), to };
  }

  /** Ahead of the true time by so much, within a second; its monotonic clock goes on as it was. */
  setWallClock(aheadSeconds: number): void {
    setWallClock(this.#wallClockFile, aheadSeconds);
  }

  /** When it could first look at what was sent at a moment. */
  awakeFrom(sentMs: number): number {
    const { from, to } = this.#asleepMs;
    return sentMs >= from && sentMs < to ? to : sentMs;
  }

  async kill(): Promise<void> {
    await this.#running.stop("SIGKILL");
    await this.ways.close();
  }
}
