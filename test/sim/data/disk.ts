/**
 * The disk of one storage node: its store and its epoch directory. It outlives the node's
 * processes, can fail or be slow, and keeps a journal so that it can be rolled back.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { EpochMap } from "../../../src/library/fence/epochs/epoch-map.ts";
import type { NodeData } from "../../../src/library/fence/stores/node-data.ts";
import { fenceWrite, WRITE_FENCES } from "../../../src/library/node/moving/write-fence.ts";
import {
  STATE_STORES,
  type StateStore,
  type StoreView,
} from "../../../src/library/node/state/state-store.ts";
import type {
  Change,
  DataRange,
  RangeMover,
} from "../../../src/library/replication/range-mover.ts";
import { Rejection } from "../../../src/library/request/context.ts";
import { MemoryStore } from "../../../src/testing/replication/memory-store.ts";
import { there } from "../../kit/there.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import { TabledStore } from "../../library/replication/tabled-store.ts";
import { type Events, show } from "./events.ts";

/**
 * full: writes throw. broken: reads throw too. flaky: some calls throw. unsure: some writes throw
 * after they have taken effect.
 */
export type DiskFailure = "full" | "broken" | "flaky" | "unsure";

export class DiskError extends Error {
  override readonly name = "DiskError";
}

export interface DiskOptions {
  readonly logBytes?: number | undefined;
  /** Receipts that leave the log are kept in a table. */
  readonly hasTable?: boolean | undefined;
  /** Pages are small, so that a copy takes many. */
  readonly pageBytes?: number | undefined;
}

interface Edit {
  readonly atMs: number;
  readonly part: "store" | "directory";
  readonly redo: () => unknown;
}

interface Surroundings {
  readonly prng: Prng;
  readonly events: Events;
  readonly nowMs: number;
}

export class Disk {
  store: MemoryStore;
  failure: DiskFailure | undefined;
  /** Each call takes up to this much longer. */
  slowMs = 0;
  /** Writes wait for a sync of this length, which those that come during the last one share. */
  syncMs = 0;
  /** A process cannot prove that its predecessor has ended if the machine has booted since. */
  boots = 0;
  /** Ranges whose deletion a rollback has undone. The cluster cannot know that they are back. */
  readonly revived: DataRange[] = [];
  /** What the data directory records of the store. */
  noted: Pick<NodeData, "storeIds" | "storeSerial"> = {};
  readonly #drops: { readonly atMs: number; readonly range: DataRange }[] = [];
  readonly #id: string;
  readonly #world: Surroundings;
  readonly #options: DiskOptions;
  #journal: Edit[] = [];
  #epochs = new EpochMap();
  #startCount = 0;
  #lastSync = { startMs: 0, endMs: 0 };

  constructor(id: string, world: Surroundings, options: DiskOptions) {
    this.#id = id;
    this.#world = world;
    this.#options = options;
    this.store = newStore(options);
  }

  /** Forgets what was written to these parts from `toMs` on. The node must be stopped. */
  rollBack(toMs: number, parts: readonly Edit["part"][]): void {
    this.#journal = this.#journal.filter(({ atMs, part }) => atMs < toMs || !parts.includes(part));
    for (const { atMs, range } of this.#drops)
      if (toMs > 0 && atMs >= toMs) this.revived.push(range);
    this.store = newStore(this.#options);
    this.#epochs = new EpochMap();
    this.#startCount = 0;
    this.noted = {};
    for (const { redo } of this.#journal) redo();
  }

  openDirectory(): NodeData {
    const countStart = (): void => this.#edit("directory", () => this.#startCount++);
    countStart();
    const hex = Buffer.from(this.#id).toString("hex");
    return {
      dataUuid: `00000000-0000-4000-8000-${hex.padStart(12, "0")}`,
      start: {
        bootId: `boot-${this.boots}`,
        lockFile: "0:1",
        startCount: this.#startCount,
        lockSurvivesClose: true,
      },
      remember: async (used) =>
        this.#edit("directory", () => this.#epochs.apply(this.#epochs.changeFor(used))),
      highWater: (keyspace, span) => this.#epochs.highWater(keyspace, span),
      lowWater: (keyspace, span) => this.#epochs.lowWater(keyspace, span),
      marks: () => this.#epochs.marks(),
      ...this.noted,
      noteStore: async (storeSerial, storeIds) =>
        this.#edit("directory", () => (this.noted = { storeSerial, storeIds })),
      voidProof: async () => countStart(),
      close: async () => {},
    };
  }

  /** Each call takes a moment, and is lost if the process dies before it starts. */
  moverOf(clock: ProcessClock): RangeMover {
    const { pageBytes = 2_000 } = this.#options;
    const read = async <T>(work: (store: MemoryStore) => Promise<T>): Promise<T> => {
      await this.reach(clock);
      return work(this.store);
    };
    const synced = (work: () => Promise<void>): Promise<void> =>
      this.syncMs > 0 ? this.sync(clock).then(() => read(work)) : read(work);
    const table = () => (this.store as TabledStore).receiptTable;
    const mover: RangeMover = {
      receiptTable: table() && {
        get: (...args) => read(() => table().get(...args)),
        page: (...args) => read(() => table().page(...args)),
        reachMs: () => table().reachMs(),
      },
      snapshot: (range, maxBytes) =>
        read((store) => store.snapshot(range, Math.min(maxBytes, pageBytes))),
      changes: (range, after, maxBytes) =>
        read((store) => store.changes(range, after, Math.min(maxBytes, 2 * pageBytes))),
      apply: (changes) =>
        synced(async () => this.#change("applies", changes, () => this.store.apply(changes))),
      drop: (range) =>
        synced(async () => {
          this.#change("drops", range, () => this.store.drop(range));
          this.#drops.push({ atMs: this.#world.nowMs, range });
        }),
      receipt: (id) => read((store) => store.receipt(id)),
      sizeBytes: (range) => read((store) => store.sizeBytes(range)),
    };
    STATE_STORES.set(mover, this.#stateOf(mover, clock));
    return mover;
  }

  /** As in the ready store, a commit passes the fence at once, and lands a moment later. */
  #stateOf(mover: RangeMover, clock: ProcessClock): StateStore {
    const inner = there(STATE_STORES.get(this.store));
    const later = <T>(work: () => T | Promise<T>): Promise<T> =>
      this.reach(clock).then(work).catch(asUncertain);
    const slowed = (view: StoreView): StoreView => ({
      get: (...args) => later(() => view.get(...args)),
      page: (...args) => later(() => view.page(...args)),
      close: () => view.close(),
    });
    return {
      set onAlarm(listener: StateStore["onAlarm"]) {
        inner.onAlarm = listener;
      },
      view: (...args) => inner.view(...args).then(slowed),
      snapshot: (...args) => inner.snapshot(...args).then(slowed),
      alarms: (...args) => later(() => inner.alarms(...args)),
      commit: async (change, writer) => {
        const keys = change.entries.map(({ key }) => key);
        const write = { namespace: change.namespace, keys, writers: [writer] };
        const synced = Promise.withResolvers<void>();
        fenceWrite(write, WRITE_FENCES.get(mover), synced.promise);
        await later(() => this.write(change)).finally(synced.resolve);
      },
    };
  }

  /** Waits for the disk, and throws if it cannot be read. */
  async reach(clock: ProcessClock, usualMsMax = 2): Promise<void> {
    const { prng } = this.#world;
    await clock.passing(prng.nextInteger(0, usualMsMax + this.slowMs));
    if (this.failure === "broken" || (this.failure === "flaky" && prng.chance(0.2))) this.#fail();
  }

  sync(clock: ProcessClock): Promise<void> {
    const { nowMs } = this.#world;
    if (this.#lastSync.startMs < nowMs) {
      const startMs = Math.max(nowMs, this.#lastSync.endMs);
      this.#lastSync = { startMs, endMs: startMs + this.syncMs };
    }
    return clock.passing(this.#lastSync.endMs - nowMs);
  }

  /** A handler's write. */
  write(change: Change): void {
    this.#change("writes", change, () => this.store.write(change));
  }

  #change(verb: string, what: unknown, redo: () => unknown): void {
    if (this.failure === "full") this.#fail();
    this.#world.events.detail(() => `disk ${this.#id} ${verb} ${show(what)}`);
    this.#edit("store", redo);
    if (this.failure === "unsure" && this.#world.prng.chance(0.4)) this.#fail();
  }

  #edit(part: Edit["part"], redo: () => unknown): void {
    this.#journal.push({ atMs: this.#world.nowMs, part, redo });
    redo();
  }

  #fail(): never {
    this.#world.events.detail(() => `disk ${this.#id} throws`);
    throw new DiskError(`the disk of ${this.#id} is ${this.failure}`);
  }
}

/** The ready store reports its failures in this way. */
function asUncertain(error: unknown): never {
  throw error instanceof DiskError ? new Rejection("UNCERTAIN", error.message) : error;
}

function newStore({ hasTable, logBytes }: DiskOptions): MemoryStore {
  return hasTable ? new TabledStore({ logBytes }) : new MemoryStore({ logBytes });
}
