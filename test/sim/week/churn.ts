// A cluster under steady churn in virtual time. Every round does the same with new names, and ends
// with as many nodes, keyspaces, watches and clients as it began with. Two servers, the router, the
// nodes "a" and "b" and the application never restart, so whatever they fail to drop piles up.
import { type ServerId } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { Cadastre } from "../../../src/library/connect/cadastre.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { receiptOf } from "../../../src/library/node/moving/receipts.ts";
import type { StorageNode } from "../../../src/library/join/storage-node.ts";
import { MOVER_LIMITS } from "../../../src/library/replication/limits.ts";
import { namespaceOf } from "../../../src/library/replication/range-mover.ts";
import type { Routes } from "../../../src/library/routes/routes.ts";
import { MemoryHttp } from "../../../src/testing/memory/memory-http.ts";
import { MemoryNodeData } from "../../../src/testing/memory/memory-node-data.ts";
import { MemoryStore } from "../../../src/testing/replication/memory-store.ts";
import { MemoryTransfers } from "../../../src/testing/replication/memory-transfers.ts";
import { cadastreOf, routerOver, VirtualClients } from "../../kit/virtual/clients.ts";
import { VirtualCluster } from "../../kit/virtual/cluster.ts";
import { hasSettled, pass } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";

const LEASE_MS = 15_000;
const ROUND_MS_MAX = 300_000;
/** Limits that have an option are so low that a few rounds reach them. */
const HISTORY = { changesMax: 50, revisionsMax: 100 };
/** The names of the keyspaces without data begin so. */
const WITHOUT_DATA = "bare";
const KEYS = ["apple", "kiwi", "plum", "zucchini"];
export const STORAGE = {
  checkpointBytesMin: 16_384,
  logTrailingBytes: 16_384,
  snapshotBytesPerSecond: 1e9,
};

/** What outlives a node's process. */
interface Machine {
  readonly id: string;
  readonly data: MemoryNodeData;
  readonly store: MemoryStore;
}

interface Running {
  readonly machine: Machine;
  readonly cadastre: Cadastre;
  readonly node: StorageNode;
}

export class Churn {
  readonly cluster = new VirtualCluster({
    shards: 2,
    raft: {
      tickMs: 1_000,
      electionTimeoutTicksMin: 10,
      electionTimeoutTicksMax: 14,
      heartbeatTicks: 1,
      leaseReads: false,
    },
    storage: STORAGE,
    history: HISTORY,
    nodes: { expireAfterMs: 120_000 },
  });
  readonly #clock = this.cluster.clock;
  readonly #clients = new VirtualClients(this.cluster);
  readonly #http = new MemoryHttp();
  readonly #transfers = new MemoryTransfers(this.#clock);
  readonly #app = this.#connect(this.#clients.client("app"));
  readonly #router = routerOver(this.#clients.client("router"), this.#clock, { history: HISTORY });
  readonly #routed = this.#connect(this.#router.connect());
  readonly #nodes = new Map<string, Running>();
  readonly #lasting: Routes[] = [];
  #round = 0;

  get roundCount(): number {
    return this.#round;
  }

  async start(): Promise<void> {
    await this.#run(0, async () => {
      await pass(this.#clock, 40_000);
      await this.#app.client.keyspaces.enableShards({});
      await this.#app.ensureKeyspace("bare", { data: "none", partitions: 8, leaseMs: LEASE_MS });
      await this.#app.ensureKeyspace("jobs", { data: "none", partitions: 4, leaseMs: LEASE_MS });
      const copies = {
        data: "local",
        replicas: 2,
        minInSync: 1,
        partitions: 2,
        leaseMs: LEASE_MS,
      } as const;
      await this.#app.ensureKeyspace("stored", copies);
      void this.#router.shards.run();
      for (const id of ["a", "b"]) await this.#join(machineOf(id));
      await this.#join(machineOf("restarting"), ["bare"]);
      await this.#work(this.#app, "worker");
      for (const from of [this.#app, this.#routed]) this.#lasting.push(await from.routes("bare"));
      this.#lasting.push(await this.#app.routes("stored"));
      void drain(this.#app.client.watch());
    });
  }

  /** Throws if any step fails, so a cluster that has stopped working does not pass as level. */
  async round(ms: number): Promise<void> {
    const round = String(++this.#round).padStart(5, "0");
    await this.#run(ms, () =>
      Promise.all([
        this.#churnNodes(round),
        this.#churnKeyspaces(round),
        this.#churnClients(round),
      ]).then(() => this.#restartServer()),
    );
    // The kit's own records.
    const { answered, opened } = this.#clients;
    for (const list of [answered, opened, this.cluster.forwards, this.cluster.warnings])
      list.length = 0;
  }

  async #churnNodes(round: string): Promise<void> {
    const visitor = await this.#join(machineOf(`visitor-${round}`), ["bare"]);
    const process = this.#connect(this.#clients.client(`worker-${round}`));
    await this.#work(process, `worker-${round}`);
    await this.#until(`${visitor.node.id} has a range`, () => visitor.node.ranges().length > 0);
    for (const routes of this.#lasting) await this.#write(routes, round);
    await process.close();
    const crashes = this.#round % 2 === 0;
    await this.#stop(visitor, crashes);
    const restarting = there(this.#nodes.get("restarting"));
    await this.#stop(restarting, !crashes);
    await this.#join(restarting.machine, ["bare"]);
  }

  async #churnKeyspaces(round: string): Promise<void> {
    await Promise.all([
      this.#useKeyspace(`purged-${round}`, round, "local"),
      this.#useKeyspace(`${WITHOUT_DATA}-${round}`, round, "none"),
      this.#useKeyspace("again", round, "local"),
    ]);
  }

  async #useKeyspace(keyspace: string, round: string, data: "local" | "none"): Promise<void> {
    const { directory, keyspaces, ownership } = this.#app.client;
    const replicas = data === "local" ? 2 : 1;
    const terms = { kind: "range", splitAt: ["m"], leaseMs: LEASE_MS, data, replicas } as const;
    await this.#app.ensureKeyspace(keyspace, { ...terms, minInSync: 1 });
    const watched = drain(this.#routed.client.watch({ keyspace })).catch(() => {});
    for (const from of [this.#app, this.#routed]) {
      const routes = await from.routes(keyspace);
      await this.#write(routes, round);
      await routes.close();
    }
    const range = there((await directory.listRanges({ keyspace })).ranges[0]).descriptor;
    const splitKey = utf8ToBytes(`f${round}`);
    await ownership.splitRange({ group: range.group, range: expectedOf(range), splitKey });
    await pass(this.#clock, 5_000);
    const deletion = { keyspace, force: true, purgeData: data === "local" };
    const { keyspaceId } = await keyspaces.deleteKeyspace(deletion);
    await this.#until(`${keyspace} is gone`, () => !this.cluster.root.keyspaces.has(keyspaceId));
    await watched;
  }

  async #churnClients(round: string): Promise<void> {
    const visitor = this.#connect(this.#clients.client(`client-${round}`));
    const stop = new AbortController();
    const watches = [visitor, this.#app, this.#routed].flatMap(({ client }) => [
      drain(client.watch({ keyspace: "bare" }, { signal: stop.signal })),
      drain(client.watch({ nodeId: `visitor-${round}` }, { signal: stop.signal })),
    ]);
    await this.#write(await visitor.routes("bare"), `${round}-visitor`);
    await visitor.client.ownership.updateNode({ nodeId: "a", setLabels: { round } });
    await pass(this.#clock, 10_000);
    stop.abort();
    await Promise.all(watches);
    await visitor.close();
  }

  async #restartServer(): Promise<void> {
    if (this.#round % 2 === 1) return;
    this.cluster.crash(3 as ServerId);
    await pass(this.#clock, 10_000);
    this.cluster.restart(3 as ServerId);
  }

  /** The same keys each time, with new operation ids. */
  async #write(routes: Routes, round: string): Promise<void> {
    for (const key of KEYS) {
      const operationId = `${round}-${key}-${this.#clock.nowMs()}`;
      const options = { method: "PUT", body: round, operationId, deadlineMs: 120_000 };
      const { status } = await routes.request(key, options);
      if (status !== 200) throw new Error(`a write to ${routes.keyspace} got status ${status}`);
    }
  }

  /** A node that serves every keyspace has a mover. */
  async #join(machine: Machine, keyspaces?: readonly string[]): Promise<Running> {
    const { id, store } = machine;
    const cadastre = this.#connect(this.#clients.client(`${id}-${this.#round}`), machine.data);
    const deduplication = { maxOperations: 16 };
    const more = keyspaces ? { keyspaces } : { mover: store };
    const node = await cadastre.join({
      id,
      keyspaces: "all",
      address: `${id}:80`,
      dataDir: id,
      deduplication,
      ...more,
    });
    node.http((context) => {
      const entries = [{ key: context.position, value: context.body }];
      const receipt = receiptOf(context, { status: 200 });
      if (receipt !== undefined && !context.keyspace.startsWith(WITHOUT_DATA))
        store.write({ namespace: namespaceOf(context), entries, receipt });
      return { status: 200 };
    });
    const running = { machine, cadastre, node };
    this.#nodes.set(id, running);
    return running;
  }

  async #stop({ cadastre, node }: Running, crashes: boolean): Promise<void> {
    this.#nodes.delete(node.id);
    await (crashes ? node.abandon() : node.leave());
    await cadastre.close();
    this.#http.close(node.address);
  }

  async #work(cadastre: Cadastre, id: string): Promise<void> {
    await cadastre.work(
      "jobs",
      ({ stopping }) =>
        new Promise<void>((stop) => stopping.addEventListener("abort", () => stop())),
      { id },
    );
  }

  #connect(client: Client, data = new MemoryNodeData()): Cadastre {
    return cadastreOf(client, this.#clock, {
      agent: this.#http.agent(),
      openNodeData: (dataDir) => data.open(dataDir),
      moverLimits: { ...MOVER_LIMITS, trailBytes: 4_096 },
      openTransfer: this.#transfers.open,
      onHttpListener: (address, listener) => this.#http.serve(address, listener),
    });
  }

  async #until(what: string, isSo: () => boolean): Promise<void> {
    for (let seconds = 0; !isSo(); seconds++) {
      if (seconds === 200) throw new Error(`not so after ${seconds} s: ${what}`);
      await pass(this.#clock, 1_000);
    }
  }

  /** Takes at least `ms`. */
  async #run(ms: number, work: () => Promise<unknown>): Promise<void> {
    const working = work();
    const isDone = hasSettled(working);
    const startMs = this.#clock.nowMs();
    if (!(await this.#clock.runUntil(startMs + ROUND_MS_MAX, isDone)))
      throw new Error(`round ${this.#round} has not ended after ${ROUND_MS_MAX} ms`);
    await working;
    await this.#clock.advance(Math.max(0, startMs + ms - this.#clock.nowMs()));
  }
}

function machineOf(id: string): Machine {
  return { id, data: new MemoryNodeData(), store: new MemoryStore({ logBytes: 4_096 }) };
}

async function drain(frames: AsyncIterable<unknown>): Promise<void> {
  for await (const frame of frames) void frame;
}
