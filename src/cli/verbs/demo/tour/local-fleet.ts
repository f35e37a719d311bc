// Storage nodes that keep their values on their own disks, each a `demo node` process, and a client
// for them. The tour moves a range between them; the tests of moves and failover use them too.
import path from "node:path";
import type { RouteCache } from "../../../../library/client/index.ts";
import { DemoClient, NodeStubs } from "../../../demo/client.ts";
import { Child } from "./child.ts";
import type { KeyValues } from "./writers.ts";

export interface LocalFleetOptions {
  readonly endpoints: readonly string[];
  readonly keyspace: string;
  readonly folder: string;
}

export class LocalFleet {
  readonly #options: LocalFleetOptions;
  readonly #nodes = new Map<string, Child>();
  readonly #stubs = new NodeStubs();

  constructor(options: LocalFleetOptions) {
    this.#options = options;
  }

  dataDirOf(id: string): string {
    return path.join(this.#options.folder, `${this.#options.keyspace}-${id}`);
  }

  /** Resolves when the node can be granted ranges. */
  async start(id: string, port: number, ...flags: readonly string[]): Promise<Child> {
    const { endpoints, keyspace } = this.#options;
    const place = [`--listen=127.0.0.1:${port}`, `--data-dir=${this.dataDirOf(id)}`];
    const cluster = [`--keyspace=${keyspace}`, `--endpoints=${endpoints.join()}`];
    const node = new Child(`node ${id}`, ["demo", "node", id, ...place, ...cluster, ...flags]);
    this.#nodes.set(id, node);
    await node.ready(() => node.hasSaid("session open"));
    return node;
  }

  async kill(id: string): Promise<void> {
    await this.#nodes.get(id)?.end("SIGKILL");
    this.#nodes.delete(id);
  }

  keyValues(routes: RouteCache): KeyValues {
    const clients = new Map<string, DemoClient>();
    const clientOf = (clientId: string): DemoClient => {
      const client =
        clients.get(clientId) ?? new DemoClient({ routes, nodes: this.#stubs, clientId });
      clients.set(clientId, client);
      return client;
    };
    return {
      put: async (key, value, { clientId }) => {
        await clientOf(clientId).put(Buffer.from(key), Buffer.from(value));
        return true;
      },
      get: async (key) => {
        const { value = [] } = await clientOf("reader").get(Buffer.from(key));
        return Buffer.from(value).toString();
      },
    };
  }

  async close(): Promise<void> {
    this.#stubs.close();
    await Promise.all([...this.#nodes.keys()].map((id) => this.kill(id)));
  }
}
