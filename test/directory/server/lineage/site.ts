// A cluster with storage nodes under a supervisor, in virtual time. The servers' disks, the nodes'
// directories and their stores can each be saved and put back, as an operator might by mistake.
import { randomUUID } from "node:crypto";
import { concatBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { emptyImage } from "../../../../src/directory/backup/rebuild.ts";
import {
  beginGeneration,
  type NewGeneration,
} from "../../../../src/directory/backup/generation.ts";
import {
  type Cadastre,
  type Claim,
  failed,
  type JoinOptions,
  type KeyspaceOptions,
  namespaceOf,
  receiptOf,
  type RequestContext,
  type StorageNode,
} from "../../../../src/index.ts";
import type { Client } from "../../../../src/library/client/client.ts";
import { localRefusal } from "../../../../src/library/client/errors.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { MemoryTransfers } from "../../../../src/testing/replication/memory-transfers.ts";
import { type RestoreChoices, backupOf, diskOf, nextOf, restore } from "../../backup/support.ts";
import { startCommand } from "../../../kit/virtual/cli.ts";
import { cadastreOf, clientOf, VirtualClients } from "../../../kit/virtual/clients.ts";
import {
  type Disk,
  VirtualCluster,
  type VirtualClusterOptions,
} from "../../../kit/virtual/cluster.ts";
import { hasSettled } from "../../../kit/virtual/time.ts";
import { RecordedStore, textOf } from "../../../library/replication/world.ts";
import { there } from "../../../kit/there.ts";

export const KEYS = Array.from({ length: 24 }, (_, at) => `key-${at}`);
export const NOT_FOUND = "not found";
export const UNSERVED = "unserved";

const DOWN = failed(localRefusal("LOST_AUTHORITY", "the node is down"));
const RESTART_MS = 1_000;

export interface SiteOptions extends VirtualClusterOptions {
  /** Every node ensures the keyspace "kv" with these terms before it joins. */
  readonly keyspace?: KeyspaceOptions;
}

/** Everything that is on any disk at one moment. */
export interface Image {
  readonly disks: readonly Disk[];
  readonly directories: MemoryNodeData;
  readonly stores: ReadonlyMap<string, RecordedStore>;
}

interface Process {
  readonly cadastre: Cadastre;
  readonly ending: AbortController;
  readonly store: RecordedStore;
  joined?: Promise<unknown>;
  node?: StorageNode;
}

export class Site {
  readonly cluster: VirtualCluster;
  readonly directories = new MemoryNodeData();
  readonly stores = new Map<string, RecordedStore>();
  /** What the nodes have warned of or died of, each with the node's id in front. */
  readonly said: string[] = [];
  /** How often each node's process was started. */
  readonly starts = new Map<string, number>();
  readonly transfers: MemoryTransfers;
  readonly #options: SiteOptions;
  readonly #processes = new Map<string, Process>();
  readonly #seed: number;
  #clientCount = 0;

  constructor(options: SiteOptions = {}) {
    this.#options = options;
    this.#seed = options.seed ?? 0;
    this.cluster = new VirtualCluster({ count: 1, storeOf: () => randomUUID(), ...options });
    this.transfers = new MemoryTransfers(this.cluster.clock);
  }

  /** With these nodes, over which the ranges are spread, and "first" under every key. */
  static async filled(ids: string, options: SiteOptions = {}, value = "first"): Promise<Site> {
    const site = new Site(options);
    for (const id of ids) site.start(id);
    await site.until(async () => ids.split("").every((id) => site.served(id) > 0), 180_000);
    await site.untilHealthy();
    await site.writeAll(value);
    return site;
  }

  client(said?: (problem: string) => void): Client {
    const clients = new VirtualClients(this.cluster);
    const endpoints = this.cluster.ids.map((id) => `server-${id}:1`);
    const warningLog = {
      write: (_level: string, _message: string, fields: object) =>
        said?.((fields as { problem: string }).problem),
    };
    return clientOf(this.cluster.clock, endpoints, (at) => clients.channel(at), {
      seed: this.#seed * 100_000 + ++this.#clientCount,
      warningLog,
    });
  }

  /** Starts a node, and again whenever it exits by itself. */
  start(id: string, more: Partial<JoinOptions> = {}, { ensures = true } = {}): void {
    const say = (text: string) => void this.said.push(`${id}: ${text}`);
    const cadastre = cadastreOf(this.client(say), this.cluster.clock, {
      openNodeData: (dir) => this.directories.open(dir),
      openTransfer: this.transfers.open,
    });
    const store = this.stores.get(id) ?? new RecordedStore();
    const process: Process = { cadastre, store, ending: new AbortController() };
    this.stores.set(id, store);
    this.#processes.set(id, process);
    this.starts.set(id, (this.starts.get(id) ?? 0) + 1);
    const { signal } = process.ending;
    const onExit = (error?: Error) => {
      if (signal.aborted) return;
      say(`exits: ${error?.message}`);
      cadastre.client.close();
      delete process.node;
      this.cluster.clock.after(
        RESTART_MS,
        () => signal.aborted || this.start(id, more, { ensures }),
      );
    };
    const terms = { partitions: 8, data: "local", leaseMs: 3_000, ...this.#options.keyspace };
    process.joined = (async () => {
      if (ensures) await cadastre.ensureKeyspace("kv", { ...terms, signal });
      const given = { id, address: `${id}:1`, dataDir: id, mover: store, signal, ...more };
      process.node = await cadastre.join({ keyspaces: "all", ...given });
      process.node.on("warning", ({ message }) => say(message)).on("stopped", onExit);
    })().catch(onExit);
  }

  /** Kills the nodes, and their supervisors too. */
  async kill(ids: Iterable<string> = [...this.#processes.keys()]): Promise<void> {
    for (const id of ids) {
      const process = there(this.#processes.get(id));
      this.#processes.delete(id);
      process.ending.abort();
      await this.run(Promise.resolve(process.joined).then(() => process.node?.abandon()));
      process.cadastre.client.close();
    }
  }

  async restart(ids: string): Promise<void> {
    await this.kill(ids);
    for (const id of ids) this.start(id);
  }

  node(id: string): StorageNode | undefined {
    return this.#processes.get(id)?.node;
  }

  served(id: string): number {
    return this.node(id)?.ranges().length ?? 0;
  }

  /** Takes the image of a moment. The servers restart for it. */
  image(): Image {
    const disks = this.cluster.ids.map((id) => this.cluster.disk(id));
    this.cluster.restartAll();
    const directories = new MemoryNodeData();
    for (const id of this.stores.keys()) directories.replace(id, this.directories);
    const stores = [...this.stores].map(([id, store]) => [id, store.image() as RecordedStore]);
    return { disks, directories, stores: new Map(stores) };
  }

  /** Restarts the servers on the disks of an image, or on empty ones. */
  putServers(image: Image | undefined): void {
    const { cluster } = this;
    const empty = image ? undefined : new VirtualCluster({ count: 1, ...this.#options });
    for (const id of cluster.ids) cluster.crash(id);
    for (const [at, id] of cluster.ids.entries()) {
      const disk = image?.disks[at] ?? there(empty).disk(id);
      empty?.crash(id);
      cluster.startFrom(id, disk);
    }
  }

  putDirectory(id: string, image: Image | undefined): void {
    this.directories.replace(id, image?.directories);
  }

  putStore(id: string, image: Image | undefined): void {
    this.stores.set(id, (image?.stores.get(id)?.image() as RecordedStore) ?? new RecordedStore());
  }

  backup() {
    return backupOf(this.cluster);
  }

  restore(backup: Uint8Array, choices: RestoreChoices = {}): Promise<void> {
    return restore(this.cluster, backup, { ownersStopped: true, ...choices });
  }

  /** As `cadastre cluster rebuild` on every server. */
  async rebuild(waitForNodes: readonly string[], choices: Partial<NewGeneration> = {}) {
    const { cluster } = this;
    const image = emptyImage(there(cluster.root.cluster));
    beginGeneration(image, nextOf(image, { ownersStopped: true, waitForNodes, ...choices }));
    for (const id of cluster.ids) cluster.crash(id);
    for (const id of cluster.ids) cluster.startFrom(id, await diskOf(image, id, cluster.ids));
  }

  /** Runs a command line, which is split at spaces. */
  async cli(line: string) {
    const clients = new VirtualClients(this.cluster);
    const running = startCommand(line.split(" "), {
      clock: this.cluster.clock,
      connect: () => ({
        client: this.client(),
        endpoints: this.cluster.ids.map((id) => `server-${id}:1`),
        channels: (address) => clients.channel(address),
      }),
    });
    await running.loaded;
    return this.run(running);
  }

  /** With a new client, which knows no cluster yet. */
  async call<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const client = this.client();
    return this.run(work(client)).finally(() => client.close());
  }

  async verdict() {
    const { problems, verdict } = await this.call((client) => client.directory.getVerdict({}));
    return { verdict, problems, kinds: problems.map(({ kind, subject }) => `${kind} ${subject}`) };
  }

  /** Each key's value, or NOT_FOUND, or UNSERVED. */
  readAll(): Promise<string[]> {
    return this.#eachKey(undefined);
  }

  /** Returns for each key the value, if the write was acknowledged, or UNSERVED. */
  tryWrites(value: string): Promise<string[]> {
    return this.#eachKey(value);
  }

  writeAll(value: string): Promise<void> {
    return this.until(async () => (await this.tryWrites(value)).every((one) => one === value));
  }

  async untilRead(value: string, withinMs = 60_000): Promise<void> {
    await this.until(async () => {
      const values = new Set(await this.readAll());
      if ([...values].some((one) => one !== value && one !== UNSERVED))
        throw new Error(`the keys have ${[...values].join(", ")}`);
      return !values.has(UNSERVED);
    }, withinMs);
  }

  async untilHealthy(): Promise<void> {
    await this.until(async () => (await this.verdict()).verdict === "healthy");
  }

  async drain(id: string): Promise<void> {
    await this.cli(`node drain ${id}`);
    await this.until(async () => this.served(id) === 0);
  }

  /** The application's keys in a node's store. */
  contents(id: string): string[] {
    const entries = [...there(this.stores.get(id)).entries("kv")];
    return entries.map(({ key, value }) => `${Buffer.from(key).toString("hex")}=${textOf(value)}`);
  }

  async until(holds: () => Promise<boolean>, withinMs = 60_000): Promise<void> {
    const endMs = this.cluster.clock.nowMs() + withinMs;
    while (!(await holds())) {
      if (this.cluster.clock.nowMs() > endMs) {
        const { problems } = await this.verdict();
        const lines = [
          ...problems.map((one) => `${one.summary}: ${one.cause}`),
          ...[...new Set(this.said)].slice(-8),
        ];
        throw new Error(`not so after ${withinMs} ms:\n${lines.join("\n")}`);
      }
      await this.pass(500);
    }
  }

  pass(ms: number): Promise<void> {
    return this.cluster.clock.advance(ms);
  }

  async run<T>(work: Promise<T>): Promise<T> {
    const { clock } = this.cluster;
    const isOver = hasSettled(work);
    await clock.settle();
    await clock.runUntil(clock.nowMs() + 120_000, isOver);
    if (!isOver()) throw new Error("the work has not ended");
    return work;
  }

  #eachKey(value: string | undefined): Promise<string[]> {
    return this.call(async (client) => {
      const routes = await cadastreOf(client, this.cluster.clock)
        .routes("kv")
        .catch(() => {});
      const send = ({ claim }: { claim: Claim }) => this.#serve(claim, value);
      const one = async (key: string) =>
        (await routes?.withOwner(key, send, { deadlineMs: 1_000 }).catch(() => {}))?.value ??
        UNSERVED;
      return Promise.all(KEYS.map(one));
    });
  }

  async #serve(claim: Claim, value: string | undefined) {
    const { node, store } = this.#processes.get(there(claim.nodeId)) ?? {};
    if (node === undefined || store === undefined) return DOWN;
    const handler = (context: RequestContext) => {
      const namespace = namespaceOf(context);
      const key = concatBytes(context.position, context.keyBytes);
      if (value === undefined) return textOf(store.get(namespace, key)) || NOT_FOUND;
      const entries = [{ key, value: utf8ToBytes(value) }];
      store.write({ namespace, entries, receipt: receiptOf(context, value) });
      return value;
    };
    return node.run(claim, handler, { readOnly: value === undefined });
  }
}

/** Leaves a node's directory and store as release 0.5.0 would have written them. */
export async function withoutLineage(site: Site, id: string): Promise<void> {
  const data = await site.directories.open(id);
  await there(data.lineage).write(undefined as never);
  await data.close();
  const entries = [{ key: utf8ToBytes("lineage"), value: undefined }];
  await there(site.stores.get(id)).apply([{ namespace: "#serial", entries }]);
}

/** Leaves a node's directory as release 0.7.0 would have written it. */
export async function withoutPartners(site: Site, id: string): Promise<void> {
  const data = await site.directories.open(id);
  const memory = there(data.lineage);
  if (memory.stored !== undefined) await memory.write({ ...memory.stored, partnerIds: undefined });
  await data.close();
}
