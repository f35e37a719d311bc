/**
 * One process of the stampede: hundreds of clients, each with a cache and a token bucket of its
 * own, that read their hot ranges. They share connections, on which their look-ups are counted.
 */

import type { ServerChannel } from "../../../src/library/client/channel.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import { type Client, RouteError } from "../../../src/library/client/index.ts";
import { DemoClient, NodeStubs } from "../../../src/cli/demo/client.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { type HerdCount, type HerdOrder, type HerdPlan, hotKey, KEYSPACE } from "./herd-plan.ts";

const CLIENTS_PER_CONNECTION = 50;

// grpc-js makes two traces of each failed call, on the cores that the servers need.
Error.stackTraceLimit = 0;

class Herd {
  readonly #plan: HerdPlan;
  readonly #channels = new Map<string, ServerChannel>();
  readonly #clients: Client[] = [];
  readonly #nodes = new NodeStubs();
  /** By client: who has served its last round of all its ranges. */
  readonly #servedBy = new Map<number, string>();
  #lookups = 0;
  #refusals = 0;
  #isOpen = true;

  constructor(plan: HerdPlan) {
    this.#plan = plan;
  }

  /** Resolves when all caches are warm. */
  async start(): Promise<void> {
    const { clients, endpoints, feed, first, ranges, rangesEach } = this.#plan;
    const readers: (() => Promise<void>)[] = [];
    for (let number = first; number < first + clients; number++) {
      const from = Math.min(number, ranges - rangesEach);
      const keys = Array.from({ length: rangesEach }, (_, at) => hotKey(from + at));
      const span = { startKey: hotKey(from), endKey: hotKey(from + rangesEach) };
      const clientId = `herd-${number}`;
      const client = realClient(endpoints, clientId, (address) => this.#channel(address, number));
      this.#clients.push(client);
      const lookups = feed === "router" ? "local" : "linearizable";
      const routes = await client.routes({
        keyspace: KEYSPACE,
        watch: feed === "watch" && span,
        lookups,
      });
      const reader = new DemoClient({ routes, nodes: this.#nodes, clientId, deadlineMs: 60_000 });
      await Promise.all(keys.map((key) => reader.get(key)));
      readers.push(() => this.#keepReading(number, reader, keys));
    }
    for (const read of readers) void read();
  }

  count(nodeId: string): HerdCount {
    const served = [...this.#servedBy.values()].filter((one) => one === nodeId).length;
    return { lookups: this.#lookups, refusals: this.#refusals, served };
  }

  close(): void {
    this.#isOpen = false;
    for (const client of this.#clients) client.close();
    for (const channel of this.#channels.values()) channel.close();
    this.#nodes.close();
  }

  async #keepReading(number: number, reader: DemoClient, keys: readonly Uint8Array[]) {
    const last: string[] = [];
    for (let turn = 0; this.#isOpen; turn++) {
      await delay(2 * Math.random() * this.#plan.thinkMs);
      try {
        const { failures, nodeId } = await reader.get(keys[turn % keys.length] as Uint8Array);
        this.#refusals += failures.length;
        last[turn % keys.length] = nodeId;
        if (keys.every((_, at) => last[at] === nodeId)) this.#servedBy.set(number, nodeId);
      } catch (error) {
        if (this.#isOpen || !(error instanceof RouteError)) throw error;
      }
    }
  }

  #channel(address: string, number: number): ServerChannel {
    const name = `${address} ${Math.floor(number / CLIENTS_PER_CONNECTION)}`;
    const shared = this.#channels.get(name) ?? grpcChannel(address);
    this.#channels.set(name, shared);
    const { directory } = shared.services;
    const counting: typeof directory = {
      ...directory,
      lookup: (request, context) => {
        this.#lookups++;
        return directory.lookup(request, context);
      },
      lookupBatch: (request, context) => {
        this.#lookups += request.keys.length;
        return directory.lookupBatch(request, context);
      },
    };
    return { address, services: { ...shared.services, directory: counting }, close: () => {} };
  }
}

let herd: Herd | undefined;

async function obey(order: HerdOrder): Promise<void> {
  if (order.kind === "start") {
    herd?.close();
    herd = new Herd(order.plan);
    await herd.start();
  }
  process.send?.(herd?.count(order.kind === "count" ? order.nodeId : ""));
}

process.on("message", (order: HerdOrder) => void obey(order));
process.once("disconnect", () => process.exit());
