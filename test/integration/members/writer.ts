/** A client that writes all the time, and notes the calls that fail. */

import type { Client } from "../../../src/library/client/client.ts";
import { realClient } from "../../kit/processes/clients.ts";
import type { RealCluster } from "../../kit/processes/cluster.ts";
import { delay, untilMore } from "../../kit/processes/waiting.ts";
import { registration } from "../../kit/values.ts";

const EVERY_MS = 20;
const FILLERS = 64;

export class Writer {
  readonly #cluster: RealCluster;
  readonly #gone = new Set<number>();
  readonly #failures: string[] = [];
  #client: Client | undefined;
  #clients = 0;
  #written = 0;
  #revision = 0;
  #isStopped = false;
  #running: Promise<void> = Promise.resolve();

  constructor(cluster: RealCluster) {
    this.#cluster = cluster;
  }

  async start(): Promise<void> {
    this.follow();
    const lease = { leaseDurationMs: 10_000, renewIntervalMs: 1_000 };
    const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
    const keyspace = { name: "load", ...kind, dataKind: "none", ...lease } as const;
    await this.#client?.keyspaces.createKeyspace(keyspace);
    // The first write to new servers is slow, whatever the test does next.
    await this.#register("n0");
    this.#running = this.#run();
  }

  /** Of the root: of the last write that was acknowledged. */
  get revision(): number {
    return this.#revision;
  }

  /** So many entries as fast as may be, each of which leaves a kilobyte in the root's state. */
  async fill(entries: number): Promise<void> {
    const text = "x".repeat(250);
    const labels = { a: text, b: text, c: text, d: text };
    let begun = 0;
    const fillOn = async (): Promise<void> => {
      while (begun < entries) await this.#register(`filler-${begun++}`, labels);
    };
    await Promise.all(Array.from({ length: FILLERS }, fillOn));
  }

  /** Writes through all servers that there are now. */
  follow(): void {
    const endpoints = this.#cluster.servers
      .filter(({ id }) => !this.#gone.has(id))
      .map(({ grpc }) => grpc);
    const former = this.#client;
    this.#client = realClient(endpoints, `writer-${this.#clients++}`);
    former?.close();
  }

  forget(id: number): void {
    this.#gone.add(id);
    this.follow();
  }

  /** Shows that the cluster takes writes in its present state. */
  untilWritten(): Promise<void> {
    return untilMore(10, "writes", () => this.#written);
  }

  /** Resolves with the failures. */
  async stop(): Promise<readonly string[]> {
    this.#isStopped = true;
    await this.#running;
    this.#client?.close();
    return this.#failures;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const client = this.#client as Client;
      try {
        await this.#register(`n${this.#written % 5}`);
        this.#written++;
      } catch (error) {
        // Another list of servers: the call goes with its client.
        if (client === this.#client) this.#failures.push(String(error));
      }
      await delay(EVERY_MS);
    }
  }

  async #register(nodeId: string, labels: Readonly<Record<string, string>> = {}): Promise<void> {
    const client = this.#client as Client;
    const request = { ...registration(nodeId), addresses: ["127.0.0.1:1"], labels };
    const { header } = await client.ownership.register(request);
    this.#revision = Math.max(this.#revision, header.revision);
  }
}
