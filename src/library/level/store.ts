/**
 * The store that handlers use. An operation makes one atomic write, which carries its receipt, so a
 * receipt always stands for the whole operation.
 */

import { checkLimits } from "../request/errors.ts";
import { nextHeaders } from "../http/scan.ts";
import { partialReceipt } from "../node/moving/receipts.ts";
import { noteGet, noteScan } from "../node/moving/store-reads.ts";
import { checkNoState, fenceWrite, type Write, WRITE_FENCES } from "../node/moving/write-fence.ts";
import type { RequestContext } from "../request/context.ts";
import { type Writer, WRITERS } from "../node/writer.ts";
import { RunningHandler } from "../request/running-handler.ts";
import { compareBytes } from "../../common/base/bytes.ts";
import { type OptionCheck, optionCheck } from "../../common/base/text/unknown-options.ts";
import type { EpochMemory } from "../fence/index.ts";
import {
  type Change,
  type ChangePage,
  type DataRange,
  isVoid,
  namespaceOf,
  type SnapshotPage,
} from "../replication/range-mover.ts";
import { Database } from "./database.ts";
import { loadEpochs } from "./epochs.ts";
import { type Batch, GroupCommit, type Job } from "./group-commit.ts";
import { fromStored, RECEIPT_CLOCK, toStored, valueName } from "./layout.ts";
import { LevelMover, readPage } from "./mover.ts";
import { LevelReceipts } from "./receipts.ts";
import {
  changeOf,
  DEFAULT_RESULT,
  planScan,
  prefixLength,
  type ScanOptions,
  type ScanPage,
  sizeError,
  storedKey,
  toBytes,
  writersOf,
} from "./requests.ts";
import { LevelState } from "./state.ts";
import { Turns } from "../node/turns.ts";
import { STATE_STORES } from "../node/state/state-store.ts";

const LOG_BYTES = 32 * 1024 * 1024;
const RETENTION_MS = 300_000;
const BATCH_BYTES = 4 * 1024 * 1024;
const SCAN_BYTES = 4 * 1024 * 1024;

/** A string is stored as UTF-8. Do not modify bytes until their write has resolved. */
export type Value = string | Uint8Array;

export interface WriteOptions<Result> {
  /**
   * What a repeat of the operation answers without running the handler. The write resolves to it,
   * so that the handler can return the same. It must survive `structuredClone`. Default: `{}`.
   */
  readonly result?: Result;
}

export interface LevelStoreOptions {
  /** The change log's size in memory, up to 1 GiB. Default: 32 MiB. */
  readonly logBytes?: number | undefined;
  /** A receipt is kept at least this long, whatever else is written. Default: 5 minutes. */
  readonly retentionMs?: number | undefined;
}

const checkOpen: OptionCheck = optionCheck<LevelStoreOptions>("openLevelStore", {
  logBytes: true,
  retentionMs: true,
});
const checkWrite: OptionCheck = optionCheck<WriteOptions<unknown>>("a write to the store", {
  result: true,
});
const checkUpdate: OptionCheck = optionCheck<{ value: unknown; result: unknown }>("store.update", {
  value: true,
  result: true,
});
const checkScan: OptionCheck = optionCheck<ScanOptions>("store.scan", {
  startKey: true,
  endKey: true,
  prefix: true,
  limit: true,
  cursor: true,
});

/**
 * Opens or creates a store in a directory of its own. Only one store can have it open at a time.
 *
 * @example
 * const store = await openLevelStore("data/values");
 * const node = await cadastre.join({ id, address, dataDir: "data", mover: store });
 * const listener = node.http(async (context, { method }) => {
 *   if (method === "PUT") return store.put(context, context.body);
 *   const body = await store.get(context);
 *   return { status: body ? 200 : 404, body };
 * });
 */
export async function openLevelStore(
  dir: string,
  options: LevelStoreOptions = {},
): Promise<LevelStore> {
  if (typeof dir !== "string" || dir === "") {
    throw new TypeError("the store has no directory; pass a path to openLevelStore");
  }
  checkOpen(options);
  const { logBytes = LOG_BYTES, retentionMs = RETENTION_MS } = options;
  checkLimits({ logBytes, retentionMs });
  const database = await Database.open(dir, logBytes);
  // Replicas are fed from the log, so one batch must not push the previous ones out of it.
  const commits = new GroupCommit(database, Math.min(BATCH_BYTES, logBytes / 8));
  try {
    const clock = await database.get(RECEIPT_CLOCK);
    const receipts = new LevelReceipts(database, commits, retentionMs, clock);
    return new LevelStore(database, commits, await loadEpochs(database, commits), receipts);
  } catch (error) {
    await database.close();
    throw error;
  }
}

/**
 * An operation may call one of `put`, `delete`, `update` and `putAll`, once, with up to 8 MiB. The
 * write is on disk when it resolves. If the disk fails, or the node has lost the lease since it
 * admitted the request, the write rejects with the Rejection UNCERTAIN.
 */
export class LevelStore extends LevelMover {
  /** For the `epochs` option of `join`: keeps the fencing high-water marks with the data. */
  readonly epochs: EpochMemory;
  readonly #database: Database;
  readonly #commits: GroupCommit;
  readonly #turns = new Turns({
    isShared: true,
    advice: "make the call before store.get, or write both keys with one node.runAll",
  });
  /** The last write to each row that is queued or being synced. */
  readonly #writing = new Map<string, Promise<void>>();
  /** Writes are listed only once a read has taken a turn. This stands for those before it. */
  #unlisted: Promise<void> | undefined;

  constructor(
    database: Database,
    commits: GroupCommit,
    epochs: EpochMemory,
    receipts: LevelReceipts,
  ) {
    super(database, commits, receipts);
    this.#database = database;
    this.#commits = commits;
    this.epochs = epochs;
    const commit = (change: Change, writer: Writer): Promise<void> => {
      const [write, job] = this.#jobOf(change, [writer]);
      const addTo = (batch: Batch): void => {
        job.addTo(batch);
        batch.stateNames.push(...job.names);
      };
      return this.#commit(write, { names: job.names, addTo });
    };
    STATE_STORES.set(this, new LevelState(database, commits, commit));
  }

  /**
   * The value of the request's key, or undefined. In a request that may write, no other write to
   * the request's keys comes between this read and its own write.
   *
   * @example
   * const text = (await store.get(context))?.toString();
   */
  async get(context: RequestContext): Promise<Buffer | undefined> {
    const name = nameOf(context);
    checkNoState(this, context.keyspace);
    noteGet(this, context, storedKey);
    const writer = WRITERS.get(context.fenceToken);
    if (writer?.handler?.hasEnded === false) {
      this.#unlisted ??= this.#commits.flush().catch(() => {});
      await this.#turns.take(writer, name, () => writer.contexts.map(nameOf));
      await (this.#writing.get(name)?.catch(() => {}) ?? this.#unlisted);
      // A write that has failed may still turn up when the database reopens.
      await this.#database.recover();
    }
    const stored = await this.#database.get(name);
    return stored && fromStored(stored);
  }

  /**
   * Sets the value of the request's key.
   *
   * @example
   * node.http((context) => store.put(context, context.body, { result: { status: 201 } }));
   */
  async put<Result = object>(
    context: RequestContext,
    value: Value,
    options?: WriteOptions<Result>,
  ): Promise<Result> {
    return await this.putAll([[context, toBytes("value", value)]], options);
  }

  /**
   * Deletes the request's key, whether or not it exists.
   *
   * @example
   * node.http((context) => store.delete(context, { result: { status: 204 } }));
   */
  delete<Result = object>(
    context: RequestContext,
    options?: WriteOptions<Result>,
  ): Promise<Result> {
    return this.putAll([[context, undefined]], options);
  }

  /**
   * Writes several keys of one `runAll` atomically. The value undefined deletes.
   *
   * @example
   * node.runAll(claims, ([from, to]) => store.putAll([[from, undefined], [to, "moved"]]));
   */
  async putAll<Result = object>(
    writes: readonly (readonly [context: RequestContext, value: Value | undefined])[],
    options?: WriteOptions<Result>,
  ): Promise<Result> {
    checkWrite(options);
    const result = resultOf(options);
    const change = changeOf(writes, result);
    const writers = writersOf(writes.map(([context]) => context.fenceToken));
    await this.#submit(...this.#jobOf(change, writers));
    return result;
  }

  /**
   * The write beneath the others, as in MemoryStore. The caller supplies the position prefixes and
   * the receipt. Nothing is written if the change exceeds 60 MiB, or if an entry lies outside the
   * ranges of the receipt's request, or in a range that this node holds but does not own.
   *
   * @example
   * const receipt = receiptOf(context, answer);
   * await store.write({ namespace: namespaceOf(context), entries, receipt });
   */
  async write(change: Change): Promise<void> {
    const writers = writersOf([change.receipt]);
    const error = sizeError(change, writers);
    if (error !== undefined) throw error;
    await this.#submit(...this.#jobOf(change, writers));
  }

  /**
   * As `get` and then `put`, but the updates of one key can share a sync. `modify` must be
   * synchronous. It can throw to write nothing, or return the value undefined to delete.
   *
   * @example
   * node.http((context) =>
   *   store.update(context, (old) => {
   *     const value = String(Number(old ?? 0) + 1);
   *     return { value, result: { body: value } };
   *   }),
   * );
   */
  async update<Result = object>(
    context: RequestContext,
    modify: (old: Buffer | undefined) => WriteOptions<Result> & { value: Value | undefined },
  ): Promise<Result> {
    const name = nameOf(context);
    let result: Result | undefined;
    const addTo = (batch: Batch): void => {
      const stored = batch.get(name);
      const next = modify(stored && Buffer.from(fromStored(stored)));
      if (typeof next !== "object" || next === null || !("value" in next)) {
        // The mistake is reported below; an async function's own rejection would end the process.
        Promise.resolve(next).catch(() => {});
        throw new TypeError("the update has no value; return { value } synchronously");
      }
      checkUpdate(next);
      result = resultOf(next);
      this.#add(batch, changeOf([[context, next.value]], result), [name]);
    };
    const [keys, writers] = [[storedKey(context)], writersOf([context.fenceToken])];
    const write = { namespace: namespaceOf(context), keys, writers };
    await this.#submit(write, { names: [name], isUpdate: true, addTo });
    return result as Result;
  }

  /**
   * One consistent page of the range that admitted the request. It never reads outside that range.
   * In a request of `routes.scan`, the page begins where the client's listing stands.
   *
   * @example
   * const { entries, headers } = await store.scan(context, { limit: 100 });
   * return { headers, body: JSON.stringify(entries.map(({ key }) => String(key))) };
   */
  async scan(context: RequestContext, options: ScanOptions = {}): Promise<ScanPage> {
    checkScan(options);
    const { limit, nextRangeKey, span } = planScan(context, options);
    checkNoState(this, context.keyspace);
    noteScan(context);
    const range = { namespace: namespaceOf(context), span };
    const page = await readPage(this.#database, range, SCAN_BYTES, limit);
    const skipped = prefixLength(context);
    const entries = page.entries.map(({ key, value }) => ({ key: key.subarray(skipped), value }));
    const result = { entries, cursor: page.nextKey, nextRangeKey };
    if (context.scan === undefined) return result;
    // The handler's own bounds may begin some ranges further on.
    const isAhead = nextRangeKey !== undefined && compareBytes(span.startKey, nextRangeKey) > 0;
    const next = page.nextKey ?? (isAhead ? span.startKey : nextRangeKey);
    return { ...result, headers: nextHeaders(next) };
  }

  /** A handler may call this too, and then reads more than its own keys. */
  override snapshot(range: DataRange, maxBytes: number): Promise<SnapshotPage> {
    noteScan();
    return super.snapshot(range, maxBytes);
  }

  override changes(range: DataRange, after: number, maxBytes: number): Promise<ChangePage> {
    noteScan();
    return super.changes(range, after, maxBytes);
  }

  /** Finishes the writes that were started, and closes the database. Let the node leave first. */
  async close(): Promise<void> {
    await this.#commits.close();
    await this.#database.close();
  }

  #jobOf(change: Change, writers: readonly Writer[]): [Write, Job] {
    const { entries, namespace, receipt } = change;
    const keys = entries.map(({ key }) => key);
    const names = keys.map((key) => valueName(namespace, key));
    if (receipt !== undefined) keys.push(receipt.key);
    const addTo = (batch: Batch): void => this.#add(batch, change, names);
    return [
      { namespace, keys, writers },
      { names, addTo },
    ];
  }

  #submit(write: Write, job: Job): Promise<void> {
    checkNoState(this, write.namespace);
    if (this.#unlisted === undefined) return this.#commit(write, job);
    const { names } = job;
    const queue = (): Promise<void> => {
      const written = this.#commit(write, job);
      const forget = (): void => {
        for (const name of names)
          if (this.#writing.get(name) === written) this.#writing.delete(name);
      };
      for (const name of names) this.#writing.set(name, written);
      written.then(forget, forget);
      return written;
    };
    if (this.#turns.isEmpty) return queue();
    // A change without a receipt does not name its request, which may have the turn itself.
    const [own] = writersOf([RunningHandler.current()?.contexts?.[0].fenceToken]);
    return this.#turns.write(write.writers[0] ?? own, names, queue);
  }

  /** The lease and the bounds may change while a job is queued, so they are checked afterwards. */
  #commit(write: Write, job: Job): Promise<void> {
    const fence = WRITE_FENCES.get(this);
    const preparation = fence?.preparation(write);
    if (preparation !== undefined) return preparation.then(() => this.#commit(write, job));
    const addTo = (batch: Batch): void => {
      fenceWrite(write, fence, batch.ended);
      job.addTo(batch);
      for (const writer of write.writers) writer.hasWritten = true;
    };
    return this.#commits.submit({ names: job.names, isUpdate: job.isUpdate === true, addTo });
  }

  #add(batch: Batch, change: Change, names: readonly string[]): void {
    const { entries, namespace, receipt } = change;
    if (receipt !== undefined && this.#hasWritten(batch, receipt.id)) {
      // The first write's receipt would tell a repeat that the whole operation had succeeded.
      batch.log({ namespace, entries: [], receipt: partialReceipt(receipt) });
      throw new Error("an operation can write only once; write all its keys with one putAll");
    }
    entries.forEach(({ value }, at) => batch.set(names[at] as string, value && toStored(value)));
    batch.log(change);
  }

  #hasWritten(batch: Batch, id: string): boolean {
    const isLogged = !isVoid(this.#database.log.receipt(id));
    return isLogged || batch.receiptIds.has(id);
  }
}

function nameOf(context: RequestContext): string {
  const key = storedKey(context);
  return valueName(namespaceOf(context), key);
}

function resultOf<Result>(options: WriteOptions<Result> | undefined): Result {
  return (options && "result" in options ? options.result : DEFAULT_RESULT) as Result;
}
