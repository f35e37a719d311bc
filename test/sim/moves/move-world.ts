/**
 * Three whole servers and storage nodes with movers, in virtual time. Every process has a clock of
 * its own, and all that reaches it (timers, answers, frames, the disk) passes that clock's gate. So
 * a process can be killed or frozen between any two of its steps.
 */

import { Cadastre } from "../../../src/api/cadastre.ts";
import type { StorageNode } from "../../../src/api/node/storage-node.ts";
import type { ServerId } from "../../../src/base/brands.ts";
import { Prng } from "../../../src/base/prng.ts";
import type { ServerChannel } from "../../../src/client/channel.ts";
import { Client } from "../../../src/client/client.ts";
import type { ShardState } from "../../../src/machine/shard/state.ts";
import type { OpenTransfer } from "../../../src/mover/ports.ts";
import type { RangeMover } from "../../../src/mover/range-mover.ts";
import { MemoryHttp } from "../../../src/testing/memory-http.ts";
import { MemoryNodeData } from "../../../src/testing/memory-node-data.ts";
import { MemoryStore } from "../../../src/testing/mover/memory-store.ts";
import { MemoryTransfers } from "../../../src/testing/mover/memory-transfers.ts";
import { ProcessClock } from "../../../src/testing/process-clock.ts";
import { type AnyStream, type CallContext, methodOf } from "../../../src/wire/api-services.ts";
import { byMethod } from "../../../src/wire/methods.ts";
import { there } from "../../there.ts";
import { VirtualClients } from "../virtual-clients.ts";
import { SHARD, VirtualCluster, type VirtualClusterOptions } from "../virtual-cluster.ts";

export const KEYSPACE = "kv";

export interface NodeProcess {
  readonly clock: ProcessClock;
  readonly store: MemoryStore;
  /** undefined: it has not joined yet. */
  node: StorageNode | undefined;
  /** Its port and the lock on its directory, which end with the process. */
  readonly resources: { close(): Promise<void> }[];
}

export class MoveWorld {
  readonly cluster: VirtualCluster;
  readonly prng: Prng;
  /** Of the operator and the writers, who never fail. */
  readonly cadastre: Cadastre;
  readonly processes = new Map<string, NodeProcess>();
  readonly stores = new Map<string, MemoryStore>();
  /** Added to every frame for this node. */
  readonly slowMs = new Map<string, number>();
  readonly #serverClocks = new Map<ServerId, ProcessClock>();
  readonly #clients: VirtualClients;
  readonly #transfers: MemoryTransfers;
  readonly #directories = new MemoryNodeData();
  readonly #keyspaces: string[];
  #processCount = 0;

  constructor(
    seed: number,
    { keyspaces = [KEYSPACE], ...options }: VirtualClusterOptions & { keyspaces?: string[] } = {},
  ) {
    this.#keyspaces = keyspaces;
    this.prng = Prng.fromSeed(seed);
    this.cluster = new VirtualCluster({
      ...options,
      seed,
      peerDelayMs: 1,
      clockOf: (id, clock) => {
        this.#serverClocks.set(id, new ProcessClock(clock));
        return there(this.#serverClocks.get(id));
      },
    });
    this.#clients = new VirtualClients(this.cluster);
    this.#transfers = new MemoryTransfers(this.cluster.clock);
    this.#transfers.intercept = async ({ deliver, to }) => {
      await this.pass(this.between(0, 4) + (this.slowMs.get(to) ?? 0));
      return deliver();
    };
    this.cadastre = this.#connect(new ProcessClock(this.cluster.clock), []);
  }

  /** The shard as the server that is furthest has applied it. */
  get shard(): ShardState {
    const states = this.cluster.runningIds.map(
      (id) => there(this.cluster.core(id).groups.shards.get(SHARD)).state,
    );
    return states.reduce((a, b) => (b.revision > a.revision ? b : a));
  }

  between(min: number, max: number): number {
    return min + Math.floor(this.prng.nextFraction() * (max - min + 1));
  }

  /** For actors. Only the run itself moves the time. */
  pass(ms: number): Promise<void> {
    return new Promise((resolve) => void this.cluster.clock.after(ms, resolve));
  }

  /** Starts a node on its disk. Resolves when it has joined. */
  async start(id: string): Promise<void> {
    const store = this.stores.get(id) ?? new MemoryStore();
    this.stores.set(id, store);
    const clock = new ProcessClock(this.cluster.clock);
    const process: NodeProcess = { clock, store, node: undefined, resources: [] };
    this.processes.set(id, process);
    process.node = await this.#connect(clock, process.resources).join({
      id,
      address: `${id}:80`,
      dataDir: id,
      reportLoad: false,
      keyspaces: this.#keyspaces,
      mover: this.#diskOf(store, clock),
      copyTimeoutMs: 500,
    });
  }

  /** Returns how to undo it. */
  strikeNode(id: string, fault: "killed" | "frozen"): () => Promise<void> {
    const { clock, resources } = there(this.processes.get(id));
    if (fault === "frozen") {
      clock.pause();
      return async () => clock.resume();
    }
    clock.kill();
    this.processes.delete(id);
    for (const resource of resources) void resource.close();
    return () => this.start(id);
  }

  strikeServer(id: ServerId, fault: "killed" | "frozen"): () => Promise<void> {
    const clock = there(this.#serverClocks.get(id));
    if (fault === "killed") {
      this.cluster.crash(id);
      return async () => this.cluster.restart(id);
    }
    clock.pause();
    this.cluster.cutOff(id);
    return async () => {
      this.cluster.rejoin(id);
      clock.resume();
    };
  }

  #connect(clock: ProcessClock, resources: NodeProcess["resources"]): Cadastre {
    const openTransfer: OpenTransfer = async (address, serve) => {
      const endpoint = await this.#transfers.open(address, (frame, caller) =>
        inside(clock, Promise.resolve()).then(() => serve(frame, caller)),
      );
      resources.push(endpoint);
      return { ...endpoint, send: (...sent) => inside(clock, endpoint.send(...sent)) };
    };
    return new Cadastre({
      client: new Client({
        endpoints: this.cluster.ids.map((id) => `server-${id}:1`),
        channels: (address) => this.#channel(address, clock),
        clock,
        timers: clock,
        prng: Prng.fromSeed(this.between(0, 2 ** 31)),
        clientId: `process-${++this.#processCount}`,
      }),
      clock,
      timers: clock,
      agent: new MemoryHttp().agent(),
      openNodeData: async (dataDir) => {
        const data = await this.#directories.open(dataDir);
        resources.push(data);
        return data;
      },
      openTransfer,
      startRenewalThread: () => undefined,
      onSignals: () => () => {},
      onHttpListener: () => {},
    });
  }

  /** A frozen server takes a call when it resumes. */
  #channel(address: string, clock: ProcessClock): ServerChannel {
    const channel = this.#clients.channel(address);
    const server = Number(/\d+/.exec(address)?.[0]) as ServerId;
    const reached = (): Promise<void> =>
      inside(there(this.#serverClocks.get(server)), Promise.resolve());
    const services = byMethod<ServerChannel["services"]>((named) => {
      const method = methodOf(channel.services, named);
      if (named.row.kind === "unary") {
        return (request: unknown, context: CallContext) =>
          inside(
            clock,
            reached().then(() => method(request, context)),
          );
      }
      const open: AnyStream = method;
      return ((request, context) => ({
        [Symbol.asyncIterator]: () => {
          const frames = open(request, context)[Symbol.asyncIterator]();
          return {
            next: () => inside(clock, frames.next()),
            return: async () => (await frames.return?.()) ?? { done: true, value: undefined },
          };
        },
      })) satisfies AnyStream;
    });
    return { ...channel, services };
  }

  /** Each operation takes a moment, and is lost if the process dies before it starts. */
  #diskOf(store: MemoryStore, clock: ProcessClock): RangeMover {
    const slowly = async <T>(work: () => Promise<T>): Promise<T> => {
      await clock.passing(this.between(0, 2));
      return work();
    };
    return {
      snapshot: (range, maxBytes) => slowly(() => store.snapshot(range, Math.min(maxBytes, 2_000))),
      changes: (range, after, maxBytes) =>
        slowly(() => store.changes(range, after, Math.min(maxBytes, 4_000))),
      apply: (changes) => slowly(() => store.apply(changes)),
      drop: (range) => slowly(() => store.drop(range)),
      receipt: (id) => slowly(() => store.receipt(id)),
      sizeBytes: (range) => slowly(() => store.sizeBytes(range)),
    };
  }
}

/** Settles in the process: at once, when it resumes, or never. */
export function inside<T>(clock: ProcessClock, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    promise.then(
      (value) => clock.enter(() => resolve(value)),
      (error: Error) => clock.enter(() => reject(error)),
    );
  });
}
