/**
 * What the planner's checker plays on: one server, library nodes with default settings, two routing
 * clients whose links can be cut, and a record of the planner's steps and of failed requests.
 */

import { request } from "node:http";
import { Duplex } from "node:stream";
import type { Revision } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { spanContains } from "../../../src/common/base/span.ts";
import type { Problem } from "../../../src/common/wire/api.ts";
import type { Cadastre, KeyspaceOptions, Routes, StorageNode } from "../../../src/index.ts";
import { endpointOf } from "../../../src/library/http-client/endpoint.ts";
import type { Dial } from "../../../src/library/http-client/types.ts";
import { MemoryHttp } from "../../../src/testing/memory/memory-http.ts";
import { MemoryNodeData } from "../../../src/testing/memory/memory-node-data.ts";
import { MemoryStore } from "../../../src/testing/replication/memory-store.ts";
import { MemoryTransfers } from "../../../src/testing/replication/memory-transfers.ts";
import { cadastreOf, clientOf, VirtualClients } from "../../kit/virtual/clients.ts";
import { SHARD, VirtualCluster } from "../../kit/virtual/cluster.ts";
import { there } from "../../kit/there.ts";
import { Fault } from "../gray/waits/fault.ts";

export const KEYSPACE = "kv";
/** Each begins a range. Requests for them stand for those of users. */
export const KEYS = ["b", "e", "h", "k", "n", "q", "t", "w"];
export const CALLERS = ["caller-1", "caller-2"];
const DEADLINE_MS = 4_000;
const STEP_CAUSES = new Set(["granted", "split", "merged"]);

export type Cut = "refused" | "silent";

/** What an `acquired` listener does. A promise is a load that takes time. */
export type Listener = (
  nodeId: string,
  has: (key: string) => boolean,
  signal: AbortSignal,
) => unknown;

export class Stage {
  readonly cluster: VirtualCluster;
  readonly transfers: MemoryTransfers;
  readonly operator: Cadastre;
  readonly nodes = new Map<string, StorageNode>();
  listener: Listener = () => {};
  /** The grants, splits and merges so far. */
  #changeCount = 0;
  #seenRevision = 0 as Revision;
  readonly #http = new MemoryHttp();
  readonly #routes: Routes[] = [];
  /** By "caller node". */
  readonly #cuts = new Map<string, Cut>();
  #connectionCount = 0;

  constructor(seed = 1) {
    this.cluster = new VirtualCluster({ count: 1, seed });
    this.transfers = new MemoryTransfers(this.cluster.clock);
    this.operator = this.#connect("operator");
  }

  get nowMs(): number {
    return this.cluster.clock.nowMs();
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.result(work);
  }

  async create(terms: KeyspaceOptions, balanceBy: "count" | "load"): Promise<void> {
    const usual = { kind: "range", splitAt: KEYS.slice(1), placement: "auto" } as const;
    await this.run(this.operator.ensureKeyspace(KEYSPACE, { ...usual, ...terms }));
    await this.run(
      this.operator.client.keyspaces.updateBalancing({ keyspace: KEYSPACE, balanceBy }),
    );
    for (const id of CALLERS) this.#routes.push(await this.run(this.#connect(id).routes(KEYSPACE)));
  }

  /** The fault may be in the node's store, or in its calls to the server. */
  async start(id: string, hasStore: boolean, fault = new Fault()): Promise<void> {
    const mover = hasStore ? fault.around("RangeMover", new MemoryStore()) : undefined;
    const options = { id, address: `${id}:80`, dataDir: id, keyspaces: [KEYSPACE], mover };
    const node = await this.run(this.#connect(id, fault).join(options));
    node.on("warning", () => {});
    node.on("acquired", ({ signal, span }) =>
      this.listener(id, (key) => spanContains(span, utf8ToBytes(key)), signal),
    );
    this.#http.serve(
      `${id}:80`,
      node.http(() => id),
    );
    this.nodes.set(id, node);
  }

  /** Breaks the node's open connections too. The other callers just dial again. */
  cut(callerId: string, nodeId: string, how: Cut): void {
    this.#cuts.set(`${callerId} ${nodeId}`, how);
    this.#http.close(`${nodeId}:80`);
    this.#http.serve(
      `${nodeId}:80`,
      there(this.nodes.get(nodeId)).http(() => nodeId),
    );
  }

  get #shard() {
    return there(this.cluster.core(there(this.cluster.ids[0])).groups.shards.get(SHARD));
  }

  get #ranges() {
    const [keyspace] = this.#shard.state.keyspaces.values();
    return there(keyspace).ranges;
  }

  get rangeCount(): number {
    return this.#ranges.size;
  }

  rangeOf(key: string) {
    return there(this.#ranges.floorValue(utf8ToBytes(key))).record;
  }

  ownerOf(key: string): string {
    return this.rangeOf(key).owner?.nodeId ?? "";
  }

  /** Grants, splits, merges and aborted moves. It must be read before the history is trimmed. */
  get stepCount(): number {
    const { history, state } = this.#shard;
    for (const { events } of history.after(Math.max(history.floor, this.#seenRevision) as Revision))
      for (const { cause, changes } of events)
        if (STEP_CAUSES.has(cause)) this.#changeCount += cause === "granted" ? changes.length : 1;
    this.#seenRevision = history.revision;
    return this.#changeCount + (state.moves.endings.aborted ?? 0);
  }

  /** Load without the cost of HTTP: the owner's guard admits a request, and counts it. */
  admit(key: string, writeCpuMicros?: (nodeId: string) => number): void {
    const { epoch, owner, rangeId } = this.rangeOf(key);
    const seat = this.nodes.get(owner?.nodeId ?? "")?.seat;
    const admitted = seat?.guard({ keyspace: KEYSPACE, key, epoch });
    if (seat === undefined || admitted?.ok !== true) return;
    admitted.value.finish();
    if (writeCpuMicros) seat.addLoad(rangeId, { writeCpuMicros: writeCpuMicros(seat.nodeId) });
  }

  /** Each caller asks for each key. Resolves to the share of those requests that have failed. */
  async ask(): Promise<number> {
    const answers = await Promise.allSettled(
      this.#routes.flatMap((routes) =>
        KEYS.map(async (key) => {
          const response = await routes.fetch(key, { deadlineMs: DEADLINE_MS });
          await response.text();
        }),
      ),
    );
    return answers.filter(({ status }) => status === "rejected").length / answers.length;
  }

  /** A gateway, which asks for every key by itself when the result is called. */
  addGateway(id: string): () => void {
    const gateway = this.#connect(id).gateway({ keyspace: KEYSPACE, key: "/t/:key" });
    this.#http.serve(`${id}:80`, gateway);
    const agent = this.#http.agent();
    const send = (key: string, socket: Duplex): void => {
      const sent = request({ path: `/t/${key}`, createConnection: () => socket });
      sent
        .on("response", (response) => response.resume())
        .on("error", () => {})
        .end();
      this.cluster.clock.after(DEADLINE_MS, () => socket.destroy());
    };
    const dial = { endpoint: there(endpointOf(`${id}:80`, id)), isAbandoned: () => false };
    return () => {
      for (const key of KEYS)
        agent.dial({ ...dial, onSocket: (socket) => send(key, socket), onError: () => {} });
    };
  }

  verdict(): Promise<{ verdict: string; problems: readonly Problem[] }> {
    return this.run(this.operator.client.directory.getVerdict({}));
  }

  async drain(nodeId: string): Promise<void> {
    await this.run(this.operator.client.ownership.drainNode({ nodeId, undrain: false }));
  }

  #connect(id: string, fault = new Fault()): Cadastre {
    const { clock } = this.cluster;
    const clients = new VirtualClients(this.cluster);
    // The list of answered calls would grow for hours.
    clients.tamper = (_call, answer) => ((clients.answered.length = 0), answer);
    const channels = (address: string) => fault.channel(clients.channel(address), clock);
    const seed = ++this.#connectionCount;
    const agent = this.#http.agent() as ReturnType<MemoryHttp["agent"]> & {
      dial: (dial: Dial) => void;
    };
    const dial = agent.dial.bind(agent);
    agent.dial = (one) => {
      const cut = this.#cuts.get(`${id} ${one.endpoint.host}`);
      if (cut === undefined) dial(one);
      else if (cut === "refused") one.onError(new Error("connect ECONNREFUSED"));
      else one.onSocket(new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() }));
    };
    return cadastreOf(clientOf(clock, ["server-1:1"], channels, { seed }), clock, {
      agent,
      openNodeData: (dir) => new MemoryNodeData().open(dir),
      openTransfer: this.transfers.open,
    });
  }
}
