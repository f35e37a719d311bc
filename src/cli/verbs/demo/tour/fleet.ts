// The storage tier of the tour: one shared store and several HTTP storage nodes, each a process.
// The benchmark and the rolling-restart test use it too.
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "../../../../library/client/client.ts";
import { CliError } from "../../../messages/failure.ts";
import { Child } from "./child.ts";

const SETTLE_TIMEOUT_MS = 90_000;
const POLL_MS = 100;

export interface FleetOptions {
  readonly client: Client;
  readonly endpoints: readonly string[];
  readonly keyspace: string;
  readonly folder: string;
  /** The store's loopback port. The nodes take the following ones, in order of first start. */
  readonly firstPort: number;
}

export class Fleet {
  readonly #options: FleetOptions;
  readonly #ports = new Map<string, number>();
  readonly #nodes = new Map<string, Child>();
  #store: Child | undefined;

  constructor(options: FleetOptions) {
    this.#options = options;
  }

  /** Starts these nodes, and the store if it is not running. Resolves when they listen. */
  async start(...ids: readonly string[]): Promise<void> {
    const { endpoints, firstPort, folder, keyspace } = this.#options;
    const storeAddress = `127.0.0.1:${firstPort}`;
    const place = (address: string, name: string): string[] => [
      `--listen=${address}`,
      `--data-dir=${path.join(folder, `${keyspace}-${name}`)}`,
    ];
    this.#store ??= new Child("the store", ["demo", "store", ...place(storeAddress, "store")]);
    const shared = [`--store=${storeAddress}`, `--keyspace=${keyspace}`];
    const nodes = ids.map((id) => {
      const port = this.#ports.get(id) ?? firstPort + 1 + this.#ports.size;
      this.#ports.set(id, port);
      const args = [
        ...place(`127.0.0.1:${port}`, id),
        ...shared,
        `--endpoints=${endpoints.join()}`,
      ];
      const node = new Child(`node ${id}`, ["demo", "http-node", id, ...args]);
      this.#nodes.set(id, node);
      return node;
    });
    await Promise.all([this.#store, ...nodes].map((child) => child.ready()));
  }

  /** Resolves when the node's process is gone. */
  async end(id: string, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    await this.#nodes.get(id)?.end(signal);
    this.#nodes.delete(id);
  }

  /** How many ranges each node has accepted and is not handing over. Others count under "". */
  async rangeCounts(): Promise<Map<string, number>> {
    const { client, keyspace } = this.#options;
    const counts = new Map<string, number>();
    for await (const { acceptedEpoch, descriptor, successor } of client.scan({ keyspace })) {
      const isSettled = acceptedEpoch === descriptor.epoch && successor === undefined;
      const id = (isSettled && descriptor.owner?.nodeId) || "";
      counts.set(id, (counts.get(id) ?? 0) + 1);
    }
    return counts;
  }

  /** Waits until these nodes share all ranges evenly. Returns the shares, as "a 8, b 8". */
  async balanced(ids: readonly string[], signal?: AbortSignal): Promise<string> {
    const endMs = performance.now() + SETTLE_TIMEOUT_MS;
    for (;;) {
      const counts = await this.rangeCounts();
      const shares = ids.map((id) => counts.get(id) ?? 0);
      const text = ids.map((id, at) => `${id} ${shares[at]}`).join(", ");
      const hasAll = [...counts.keys()].every((id) => ids.includes(id));
      if (hasAll && Math.max(...shares) - Math.min(...shares) <= 1) return text;
      if (performance.now() > endMs) {
        throw new CliError({
          message: `the ranges are not balanced after ${SETTLE_TIMEOUT_MS / 1_000} s: ${text}`,
          remedy: "run it again when the machine is less busy",
        });
      }
      await delay(POLL_MS, undefined, { signal });
    }
  }

  async close(): Promise<void> {
    const children = [...this.#nodes.values(), this.#store];
    await Promise.all(children.map(async (child) => child?.end("SIGKILL")));
  }
}
