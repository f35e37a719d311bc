// Storage nodes with movers on a test cluster in virtual time. Their one operation appends a mark
// to a value, so a write that is lost or applied twice shows.
import { expect } from "vitest";
import { bytesToUtf8, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import {
  type Change,
  type Claim,
  type DataRange,
  failed,
  type JoinOptions,
  type KeyspaceOptions,
  namespaceOf,
  receiptOf,
  type Refusal,
  type RequestContext,
  type Result,
  type Routes,
  type SendOptions,
  type StorageNode,
} from "../../../src/index.ts";
import { localRefusal } from "../../../src/library/client/errors.ts";
import { type Delivery, MemoryStore } from "../../../src/testing/index.ts";
import { World } from "../../kit/virtual/world.ts";
import { there } from "../../kit/there.ts";

/** Remembers what was done to it, so that it can make an image of itself. */
export class RecordedStore extends MemoryStore {
  readonly #done: ((store: MemoryStore) => unknown)[] = [];

  image(): MemoryStore {
    const image = new RecordedStore();
    for (const redo of this.#done) redo(image);
    return image;
  }

  override write(change: Change): void {
    this.#done.push((store) => store.write(change));
    super.write(change);
  }

  override apply(changes: readonly Change[]): Promise<void> {
    this.#done.push((store) => store.apply(changes));
    return super.apply(changes);
  }

  override drop(range: DataRange): Promise<void> {
    this.#done.push((store) => store.drop(range));
    return super.drop(range);
  }
}

export class MoverWorld extends World {
  readonly stores = new Map<string, MemoryStore>();
  /** Every request between movers, as it was sent. */
  readonly sent: Delivery[] = [];
  /** undefined: the request is delivered. */
  fault: (delivery: Delivery) => ReturnType<Delivery["deliver"]> | undefined = () => undefined;
  logBytes: number | undefined;
  #routes: Promise<Routes> | undefined;

  /** Node "a" owns all of keyspace "kv", and the replicas, if there are any, are in sync. */
  static async start(
    ids: string,
    keyspace: KeyspaceOptions = {},
    logBytes?: number,
    Store?: new (options: { logBytes: number | undefined }) => MemoryStore,
  ): Promise<MoverWorld> {
    const world = new MoverWorld();
    world.logBytes = logBytes;
    world.cluster.transfers.intercept = (delivery) => {
      world.sent.push(delivery);
      return world.fault(delivery) ?? delivery.deliver();
    };
    await world.keyspace({ kind: "range", data: "local", ...keyspace });
    if (Store) for (const id of ids) world.stores.set(id, new Store({ logBytes }));
    for (const id of ids) await world.start(id);
    await world.grant(world.node("a"));
    await world.inSync(keyspace.replicas ?? 0);
    await world.pass(200);
    return world;
  }

  /** Starts a node, or starts it again on its store. */
  async start(id: string, options: Partial<JoinOptions> = {}): Promise<StorageNode> {
    const mover = this.stores.get(id) ?? new RecordedStore({ logBytes: this.logBytes });
    this.stores.set(id, mover);
    const node = await this.join(id, { dataDir: id, mover, copyTimeoutMs: 500, ...options });
    this.nodes.set(id, node);
    return node;
  }

  async kill(id: string): Promise<void> {
    const node = this.node(id);
    this.nodes.delete(id);
    await node.abandon();
  }

  store(id: string): MemoryStore {
    return there(this.stores.get(id));
  }

  /** What a node's store has, whether or not the node may serve it. */
  contents(id: string): Record<string, string> {
    const entries = [...this.store(id).entries("kv")];
    return Object.fromEntries(entries.map(({ key, value }) => [textOf(key), textOf(value)]));
  }

  /** Writes `count` values of 1,000 bytes at node "a". */
  async fill(count: number): Promise<void> {
    for (let at = 0; at < count; at++) await this.append(`big${at}`, "x".repeat(1_000));
  }

  async move(toNodeId: string, key = ""): Promise<void> {
    await this.reached(await this.startMove(toNodeId, { key, settleMs: 100 }), "done");
    await this.read(key);
  }

  async mergeFirstTwo(): Promise<void> {
    const { length } = await this.ranges();
    await this.merge();
    await this.until(async () => (await this.ranges()).length < length);
  }

  /** Appends through the key's owner, and returns the new value. */
  async append(key: string, mark: string, options: SendOptions = {}): Promise<string> {
    const routes = await (this.#routes ??= this.cadastre.routes("kv"));
    const send = ({ claim }: { claim: Claim }) => this.appendAt(claim, mark);
    return (await routes.withOwner(key, send, options)).value;
  }

  appendAt(claim: Claim, mark: string): Promise<Result<string, Refusal>> {
    const id = there(claim.nodeId);
    const appending = this.nodes.get(id)?.run(claim, (one) => this.write(id, [one], mark), {
      forward: (to) => this.appendAt(to.claim, mark),
    });
    return appending ?? Promise.resolve(DOWN);
  }

  /** The handler: one atomic change for all keys. */
  write(id: string, contexts: readonly RequestContext[], mark: string): string {
    const store = this.store(id);
    const first = there(contexts[0]);
    const namespace = namespaceOf(first);
    const entries = contexts.map(({ keyBytes: key }) => {
      return { key, value: utf8ToBytes(textOf(store.get(namespace, key)) + mark) };
    });
    const result = textOf(entries[0]?.value);
    store.write({ namespace, entries, receipt: receiptOf(first, result) });
    return result;
  }

  async read(key: string, options: SendOptions = {}): Promise<{ value: string; nodeId: string }> {
    const routes = await (this.#routes ??= this.cadastre.routes("kv"));
    const send = async ({ claim, nodeId }: { claim: Claim; nodeId: string }) => {
      const handler = ({ keyBytes }: RequestContext) =>
        textOf(this.store(nodeId).get("kv", keyBytes));
      return this.nodes.get(nodeId)?.run(claim, handler, { readOnly: true }) ?? DOWN;
    };
    const { nodeId, value } = await routes.withOwner(key, send, {
      ownerTakesTurn: true,
      ...options,
    });
    return { nodeId, value };
  }

  /** The nodes that answer 20 reads of the key, which is enough for each copy to get its turn. */
  async readers(key: string, options: SendOptions): Promise<string> {
    const reads = await Promise.all(Array.from({ length: 20 }, () => this.read(key, options)));
    const nodeIds = new Set(reads.map(({ nodeId }) => nodeId));
    return [...nodeIds].sort((a, b) => a.localeCompare(b)).join("");
  }

  /** Appends to each key until stopped. `stop` checks that each write is there exactly once. */
  load(keys: readonly string[], pauseMs = 50): { stop(): Promise<{ slowestMs: number }> } {
    let isRunning = true;
    let slowestMs = 0;
    const writers = keys.map(async (key) => {
      let expected = (await this.read(key)).value;
      for (let count = 0; isRunning; count++) {
        const startMs = this.clock.nowMs();
        expected += `${count},`;
        expect(await this.append(key, `${count},`)).toBe(expected);
        slowestMs = Math.max(slowestMs, this.clock.nowMs() - startMs);
        await this.pass(pauseMs);
      }
      expect((await this.read(key)).value).toBe(expected);
    });
    const all = Promise.all(writers);
    all.catch(() => {});
    return {
      stop: async () => {
        isRunning = false;
        await all;
        return { slowestMs };
      },
    };
  }

  async members(key = ""): Promise<string> {
    const { replicas } = await this.rangeOf(key);
    return "abcde".replaceAll(/./g, (id) =>
      replicas.some((one) => one.inSync && one.nodeId === id) ? id : "",
    );
  }

  /** The keys of the entries that were sent to a node since `sent` was emptied. */
  keysSentTo(id: string): string[] {
    return this.sent
      .flatMap(({ request, to }) =>
        to !== id
          ? []
          : request.kind === "bundle"
            ? request.batches
            : request.kind === "batch"
              ? [request]
              : [],
      )
      .flatMap(({ changes }) =>
        changes.flatMap(({ entries }) => entries.map(({ key }) => textOf(key))),
      );
  }

  /** Each finding of a range check, as "node kind". */
  async findings(data = false): Promise<string[]> {
    const { moves } = this.cadastre.client;
    await moves.startCheck({ data });
    await this.until(async () =>
      (await moves.getCheck({})).nodes.every(({ state }) => state !== "awaited"),
    );
    const { nodes } = await moves.getCheck({});
    return nodes.flatMap((node) => node.findings.map(({ kind, nodeId }) => `${nodeId} ${kind}`));
  }

  /** Starts a stopped node from an image of its store. */
  async startFrom(id: string, image: MemoryStore): Promise<void> {
    this.stores.set(id, image);
    await this.start(id);
  }

  imageOf(id: string): MemoryStore {
    return (this.store(id) as RecordedStore).image();
  }

  /** How often a node was told to drop its data and start a fresh copy. */
  resetsOf(id: string): number {
    return this.sent.filter(({ request, to }) => to === id && request.kind === "reset").length;
  }
}

const DOWN = failed({ ...localRefusal("LOST_AUTHORITY", "the node is down") });

export const SILENCE: Promise<never> = new Promise(() => {});

export function textOf(bytes: Uint8Array | undefined): string {
  return bytes === undefined ? "" : there(bytesToUtf8(bytes));
}
