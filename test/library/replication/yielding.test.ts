// The planner's copies share a node's disk with live requests, and with each other.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { Change, DataRange } from "../../../src/index.ts";
import { bytesOf, type SnapshotPage } from "../../../src/library/replication/range-mover.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";
import { MoverWorld } from "./world.ts";

const BYTES_PER_MS = 10_000;
const REQUEST_MS = 2;
const VALUE = new Uint8Array(20_000);
/** A range of 4 MB takes 400 ms to read, and as long to write. */
const VALUE_COUNT = 200;
const READ_MS = (VALUE.length * VALUE_COUNT) / BYTES_PER_MS;

/** A store whose disk does one thing at a time. */
class DiskStore extends MemoryStore {
  readonly #world: MoverWorld;
  #freeAtMs = 0;

  constructor(world: MoverWorld, logBytes?: number) {
    super({ logBytes });
    this.#world = world;
  }

  async use(ms: number): Promise<void> {
    const nowMs = this.#world.clock.nowMs();
    if (ms < 1) return;
    this.#freeAtMs = Math.max(nowMs, this.#freeAtMs) + Math.round(ms);
    await this.#world.pass(this.#freeAtMs - nowMs);
  }

  override async snapshot(range: DataRange, maxBytes: number): Promise<SnapshotPage> {
    const page = await super.snapshot(range, maxBytes);
    const bytes = bytesOf([{ namespace: "", entries: page.entries }]);
    if (maxBytes > 1) await this.use(bytes / BYTES_PER_MS);
    return page;
  }

  override async apply(changes: readonly Change[]): Promise<void> {
    await this.use(bytesOf(changes) / BYTES_PER_MS);
    return super.apply(changes);
  }
}

/** Node a has a range of data in each of these keyspaces. Each node has a keyspace of its own. */
class DiskWorld extends MoverWorld {
  static async with(replicas: Record<string, number>, logBytes?: number): Promise<DiskWorld> {
    const world = new DiskWorld();
    const terms = { kind: "range", data: "local" } as const;
    const store = new DiskStore(world, logBytes);
    const entries = Array.from({ length: VALUE_COUNT }, (_, at) => {
      return { key: utf8ToBytes(`k${at}`), value: VALUE };
    });
    for (const [namespace, count] of Object.entries(replicas)) {
      await world.cadastre.ensureKeyspace(namespace, { ...terms, replicas: count, minInSync: 1 });
      store.write({ namespace, entries });
    }
    for (const id of "ab")
      await world.cadastre.ensureKeyspace(`of-${id}`, { ...terms, placement: "manual" });
    world.stores.set("a", store).set("b", new DiskStore(world, logBytes));
    await world.startOwner("a", Object.keys(replicas));
    await world.pass(4_000);
    return world;
  }

  async startOwner(nodeId: string, keyspaces: readonly string[]): Promise<void> {
    const node = await this.start(nodeId, { keyspaces: [...keyspaces, `of-${nodeId}`] });
    const { descriptor } = await this.recordOf(`of-${nodeId}`);
    const items = [{ ...expectedOf(descriptor), nodeId, incarnation: undefined }];
    await this.until(async () => {
      const { nodes } = await this.cadastre.client.directory.listNodes({});
      return nodes.some((one) => one.nodeId === nodeId && one.sessionOpen);
    });
    const grant = { group: descriptor.group, items, onlyUnowned: true };
    await this.cadastre.client.ownership.grant(grant);
    await this.until(() => node.ranges().some(({ keyspace }) => keyspace === `of-${nodeId}`));
  }

  async recordOf(keyspace: string) {
    return there((await this.cadastre.client.directory.listRanges({ keyspace })).ranges[0]);
  }

  /** A client keeps the disk busy. The result stops it, and returns its share of the disk. */
  async keepBusy(id: string, keyspace = `of-${id}`, writeBytes = 0): Promise<() => number> {
    const { epoch } = (await this.recordOf(keyspace)).descriptor;
    const store = this.store(id) as DiskStore;
    const entries = [{ key: utf8ToBytes("hot"), value: new Uint8Array(writeBytes) }];
    let [startMs, count, isRunning] = [this.clock.nowMs(), 0, true];
    const handler = async (): Promise<void> => {
      await store.use(REQUEST_MS);
      if (writeBytes > 0) store.write({ namespace: keyspace, entries });
    };
    const run = async (): Promise<void> => {
      for (; isRunning; count++) {
        const claim = { keyspace, key: "hot", epoch };
        const done = await this.node(id).run(claim, handler, { readOnly: writeBytes === 0 });
        if (!done.ok) return;
      }
    };
    void run();
    await this.pass(2_000);
    [startMs, count] = [this.clock.nowMs(), 0];
    return () => {
      isRunning = false;
      return (count * REQUEST_MS) / (this.clock.nowMs() - startMs);
    };
  }

  drain(): Promise<unknown> {
    return this.cadastre.client.ownership.drainNode({ nodeId: "a" });
  }

  /** The time from now until b has an in-sync copy. */
  async copyMs(keyspace: string): Promise<number> {
    const startMs = this.clock.nowMs();
    await this.until(async () => {
      const { replicas } = (await this.recordOf(keyspace)).descriptor;
      return replicas.some(({ inSync, nodeId }) => inSync && nodeId === "b");
    });
    return this.clock.nowMs() - startMs;
  }
}

/** The keyspace's range stays on a until that is drained. */
async function beforeDrain(logBytes?: number): Promise<DiskWorld> {
  const world = await DiskWorld.with({ kv: 1 }, logBytes);
  await world.startOwner("b", ["kv"]);
  return world;
}

test("idle nodes copy at full speed", async () => {
  const world = await beforeDrain();
  await world.drain();
  const ms = await world.copyMs("kv");
  expect(ms).toBeLessThan(2 * READ_MS + 300);
});

test.each([
  ["sender", "a"],
  ["receiver", "b"],
])("a busy %s keeps most of its disk, and the copy still ends", async (_name, id) => {
  const world = await beforeDrain();
  const stop = await world.keepBusy(id);
  await world.drain();
  const [ms, kept] = [await world.copyMs("kv"), stop()];
  expect(kept).toBeGreaterThan(0.75);
  expect(ms).toBeLessThan(12 * READ_MS);
});

test("many copies together take no more of a busy node than one", async () => {
  const names = ["k1", "k2", "k3", "k4", "k5", "k6"];
  const world = await DiskWorld.with(Object.fromEntries(names.map((name) => [name, 1])));
  await world.startOwner("b", names);
  const stop = await world.keepBusy("a");
  await world.drain();
  await Promise.all(names.map((name) => world.copyMs(name)));
  const kept = stop();
  expect(kept).toBeGreaterThan(0.75);
});

test("a range that refuses writes is repaired at full speed on a busy node", async () => {
  const world = await DiskWorld.with({ kv: 2 });
  await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", minInSync: 2 });
  const stop = await world.keepBusy("a");
  const time = world.copyMs("kv");
  await world.startOwner("b", ["kv"]);
  const ms = await time;
  stop();
  expect(ms).toBeLessThan(2 * READ_MS + 300);
});

test.each([
  ["an idle", false],
  ["a busy", true],
])("on %s node, a repair goes before a drain that began with it", async (_name, isBusy) => {
  const world = await DiskWorld.with({ kv: 1, short: 2 });
  const stop = isBusy ? await world.keepBusy("a") : undefined;
  await world.drain();
  const times = Promise.all([world.copyMs("short"), world.copyMs("kv")]);
  await world.startOwner("b", ["kv", "short"]);
  const [repairMs, drainMs] = await times;
  stop?.();
  expect(drainMs - repairMs).toBeGreaterThan(READ_MS);
  // The drain ends its last rest, of at most 2 s, and then has the nodes to itself.
  expect(drainMs - repairMs).toBeLessThan(2_000 + (isBusy ? 8 : 2) * READ_MS);
});

test.each([
  ["a fifth of what the disk can take", 4_000, undefined],
  ["enough to overrun the log during a rest", 4_000, 160_000],
])("a copy converges while its range is written %s", async (_name, writeBytes, logBytes) => {
  const world = await beforeDrain(logBytes);
  const stop = await world.keepBusy("a", "kv", writeBytes);
  await world.drain();
  await world.copyMs("kv");
  stop();
  const { moves } = await world.cadastre.client.moves.listMoves({});
  expect(moves.map(({ reason }) => reason)).toEqual([""]);
  expect(world.contents("b")).toEqual(world.contents("a"));
});
