/**
 * Nodes of one kind on a virtual cluster, with default settings. They are the real library, a
 * sidecar's real hooks, or the reference Heartbeat node.
 */

import type { IncomingMessage } from "node:http";
import { Hooks } from "../../../../src/cli/sidecar/hooks.ts";
import { type Bytes, concatBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { spanContains } from "../../../../src/common/base/span.ts";
import { REASONS } from "../../../../src/common/wire/errors.ts";
import { type BeatAnswer, BELL } from "../../../../src/common/wire/streams/heartbeat.ts";
import {
  type Cadastre,
  type JoinOptions,
  namespaceOf,
  receiptOf,
  type RequestContext,
  type WorkContext,
} from "../../../../src/index.ts";
import { sleep as pause } from "../../../../src/library/client/wait.ts";
import { StorageNode } from "../../../../src/library/join/storage-node.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { MemoryStore } from "../../../../src/testing/replication/memory-store.ts";
import { MemoryTransfers } from "../../../../src/testing/replication/memory-transfers.ts";
import { HeartbeatNode, type Line, type LineEvents } from "../../../kit/heartbeat-node.ts";
import { cadastreOf, clientOf, VirtualClients } from "../../../kit/virtual/clients.ts";
import type { VirtualCluster } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { Fault } from "./fault.ts";
import { HOOK_TIMEOUT_MS, type Kind } from "./points.ts";

export const KEYSPACE = "kv";
const REQUEST_MS = 1_500;
const DRAIN_MS = 10_000;

/** Resolves to whether the node has served the key under this epoch. It may never resolve. */
type Serve = (key: Bytes, epoch: number) => Promise<boolean>;

export class Fleet {
  readonly serves = new Map<string, Serve>();
  /** Each with the node's id in front. */
  readonly warnings: string[] = [];
  /** How long an `acquired` listener or an ORDER_TAKE works. */
  loadMs: (nodeId: string, startKey: Bytes) => number = () => 0;
  readonly #cluster: VirtualCluster;
  readonly #kind: Kind;
  readonly #transfers: MemoryTransfers;
  readonly #faults = new Map<string, Fault>();
  #operationCount = 0;

  constructor(cluster: VirtualCluster, kind: Kind) {
    this.#cluster = cluster;
    this.#kind = kind;
    this.#transfers = new MemoryTransfers(cluster.clock);
    this.#transfers.intercept = async ({ deliver, from, to }) => {
      const sender = there(this.#faults.get(from));
      const receiver = there(this.#faults.get(to));
      const reply = await sender.at("link.out.transfer", () =>
        receiver.at("link.back.transfer", deliver),
      );
      return receiver.at("link.out.transfer", () => sender.at("link.back.transfer", () => reply));
    };
  }

  connect(fault = new Fault()): Cadastre {
    const { clock, ids } = this.#cluster;
    const clients = new VirtualClients(this.#cluster);
    // The list of answered calls would grow for hours.
    clients.tamper = (_call, answer) => ((clients.answered.length = 0), answer);
    const endpoints = ids.map((id) => `server-${id}:1`);
    const channels = (address: string) => fault.channel(clients.channel(address), clock);
    const client = clientOf(clock, endpoints, channels, { seed: ++this.#operationCount });
    return cadastreOf(client, clock, {
      openNodeData: async (dir) =>
        fault.around("EpochMemory", await new MemoryNodeData().open(dir)),
      openTransfer: this.#transfers.open,
    });
  }

  async start(id: string, fault = new Fault()): Promise<void> {
    this.#faults.set(id, fault);
    if (this.#kind === "heartbeat") return this.#startBeating(id, fault);
    const options = {
      id,
      dataDir: id,
      decideBounds: () => fault.at("SeatOptions.decideBounds", () => ({ kind: "agreed" }) as const),
      isHealthy: () => !fault.hits("SeatOptions.isHealthy"),
    };
    if (this.#kind === "worker") return this.#startWorker(options, fault);
    return this.#startNode({ ...options, address: `${id}:1` }, fault);
  }

  async #startNode(options: JoinOptions, fault: Fault): Promise<void> {
    const { id } = options;
    const store = new MemoryStore();
    const node = await this.connect(fault).join({
      keyspaces: "all",
      ...options,
      mover: this.#moverOf(store, fault),
    });
    node.on("warning", ({ message }) => void this.warnings.push(`${id}: ${message}`));
    if (this.#kind === "sidecar") this.#addHooks(node, fault);
    else {
      // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
      node.on("acquired", ({ span }) =>
        fault.at("NodeEvents.acquired", () => this.#load(id, span.startKey)),
      );
      for (const name of ["releasing", "lost", "reshaped"] as const)
        // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
        node.on(name, () => fault.at(`NodeEvents.${name}`, () => {}));
      if (fault.needsIncoming)
        // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
        node.on("incoming", () => fault.at("IncomingEvents.incoming", () => 1));
    }
    const write = (context: RequestContext): void => {
      const entries = [{ key: concatBytes(context.position), value: utf8ToBytes("value") }];
      store.write({ namespace: namespaceOf(context), entries, receipt: receiptOf(context, "ok") });
    };
    const hasStore = this.#kind === "copies" || this.#kind === "sole";
    this.serves.set(id, async (key, epoch) => {
      const claim = { keyspace: KEYSPACE, key, epoch, operationId: `op-${++this.#operationCount}` };
      return (await node.run(claim, hasStore ? write : () => {}, { timeoutMs: REQUEST_MS })).ok;
    });
  }

  #moverOf(store: MemoryStore, fault: Fault): JoinOptions["mover"] {
    if (this.#kind === "own") {
      const own = { position: async () => 1, hasReached: async () => true, drop: async () => {} };
      return fault.around("SelfReplicatingStore", own);
    }
    if (this.#kind !== "copies" && this.#kind !== "sole") return undefined;
    const table = { get: async () => undefined, page: async () => [], reachMs: () => Infinity };
    const receiptTable = fault.around("ReceiptTable", table);
    const more = { receiptTable, sizeBytes: async () => 1_000, freeBytes: async () => 1e12 };
    return fault.around("RangeMover", Object.assign(store, more));
  }

  #addHooks(node: StorageNode, fault: Fault): void {
    const headers = fault.needsIncoming ? { "cadastre-events": "incoming" } : {};
    let incomingCount = 0;
    StorageNode.add(node, (ranges) => {
      const hooks = new Hooks(
        {
          id: node.id,
          keyspace: KEYSPACE,
          upstream: { address: "" },
          hooksPath: "/hooks",
          hookTimeoutMs: HOOK_TIMEOUT_MS,
          drainMs: DRAIN_MS,
          health: { onAnswer: () => {}, onError: () => {} },
          isPastFlush: () => false,
          warn: () => {},
          timers: this.#cluster.clock,
          call: (_upstream, _options, body = "") => {
            const { event } = JSON.parse(body) as { event: string };
            // Every second preparation fails, which brings the hook `cancelled`.
            const statusCode = event === "incoming" && incomingCount++ % 2 === 0 ? 500 : 200;
            return fault.at(`hook.${event}`, () => ({ statusCode, headers }) as IncomingMessage);
          },
        },
        ranges,
      );
      hooks.onService("ready");
      return hooks;
    });
  }

  async #startWorker(options: Pick<JoinOptions, "id">, fault: Fault): Promise<void> {
    const running = new Set<WorkContext>();
    const run = async (context: WorkContext): Promise<void> => {
      const { stopping } = context;
      running.add(context);
      while (!stopping.aborted && !fault.failsAt("WorkFunction"))
        await pause(this.#cluster.clock, 5_000, stopping);
      running.delete(context);
      await fault.at("WorkFunction", () => {});
    };
    const worker = await this.connect(fault).work(KEYSPACE, run, options);
    if (fault.needsIncoming)
      // oxlint-disable-next-line typescript/no-misused-promises -- A worker awaits its listeners.
      worker.on("incoming", () => fault.at("IncomingEvents.incoming", () => 1));
    worker.on("warning", ({ message }) => void this.warnings.push(`${options.id}: ${message}`));
    this.serves.set(options.id, async (key) =>
      [...running].some(({ range }) => spanContains(range.span, key)),
    );
  }

  #startBeating(nodeId: string, fault: Fault): void {
    const { clock } = this.#cluster;
    const node = new HeartbeatNode({
      identity: { nodeId, addresses: [`${nodeId}:1`] },
      nowMs: () => clock.nowMs() + 5_000_000,
      after: (ms, run) => clock.after(ms, run),
      dial: (attempt, events) => this.#dial(attempt, events, fault),
      take: ({ span }) =>
        fault
          .at("ORDER_TAKE", () => this.#load(nodeId, span.startKey))
          .then(
            () => true,
            () => false,
          ),
      release: () => fault.at("ORDER_RELEASE", () => {}),
    });
    this.serves.set(nodeId, async (key) => {
      const range = node.rangeOf(KEYSPACE, key);
      return range !== undefined && node.serves(range);
    });
  }

  #dial(attempt: number, events: LineEvents, fault: Fault): Line {
    const { clock, runningIds } = this.#cluster;
    const tell = (answer: BeatAnswer): void => {
      const isLarge = answer.updates.some(({ ranges }) => ranges.length > 0);
      if (fault.hits("link.back.beat") || (isLarge && fault.hits("link.back.updates"))) return;
      clock.after(1, () => events.onMessage(answer));
    };
    const { heartbeat, services } = this.#cluster.core(
      there(runningIds[attempt % runningIds.length]),
    );
    const onBug = (bug: unknown): void => void Promise.reject(bug as Error);
    const stream = heartbeat({ services, ring: () => tell(BELL), onBug });
    const send: Line["send"] = (beat) => {
      if (fault.hits("link.out.beat")) return;
      void stream.beat(beat).then((result) => {
        if (result.ok) tell(result.value);
        else events.onEnd(REASONS[result.error.reason].grpc, result.error.message);
      });
    };
    return { send: (beat) => void clock.after(1, () => send(beat)), close: () => stream.close() };
  }

  async #load(nodeId: string, startKey: Bytes): Promise<void> {
    const ms = this.loadMs(nodeId, startKey);
    if (ms > 0) await new Promise<void>((resolve) => this.#cluster.clock.after(ms, resolve));
  }
}
