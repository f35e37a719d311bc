/**
 * Group commit: whatever is submitted while one batch is being synced goes into the next. Jobs keep
 * their order, except that small ones overtake bulk jobs with which they share no key.
 */

import { realImmediate } from "../client/grpc/event-loop.ts";
import { heapBytes } from "../replication/change-log.ts";
import type { Change, DataRange } from "../replication/range-mover.ts";
import { closedError, type Database, type ReadRows, type Rows } from "./database.ts";

export interface Job {
  /** Everything that the job writes. */
  readonly names: readonly string[];
  /** The job reads the present values of its names. */
  readonly isUpdate?: boolean;
  readonly isBulk?: boolean;
  /** A range that the log is to forget. Such jobs share a batch only with each other. */
  readonly drop?: DataRange | undefined;
  /** If it throws, only this job is rejected, and what it has added is still written. */
  addTo(batch: Batch): void;
}

interface Waiting {
  readonly job: Job;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  thrown?: { readonly error: unknown };
  nameSet?: ReadonlySet<string>;
}

export class Batch {
  readonly rows: Rows = new Map();
  readonly logged: Change[] = [];
  readonly receiptIds: Set<string> = new Set();
  /** Resolves when the batch has been written, or has failed. */
  readonly ended: Promise<void>;
  /** The rows that requests for state have set. */
  readonly stateNames: string[] = [];
  isWritten = false;
  bytes = 0;
  readonly #before: ReadRows;

  constructor(before: ReadRows, ended: Promise<void>) {
    this.#before = before;
    this.ended = ended;
  }

  /** For updates: the stored value after the jobs that are in the batch so far. */
  get(name: string): Buffer | undefined {
    const stored = (this.rows.has(name) ? this.rows : this.#before).get(name);
    if (stored instanceof Error) throw stored;
    return stored;
  }

  set(name: string, stored: Buffer | undefined): void {
    this.rows.set(name, stored);
    this.bytes += name.length + (stored?.length ?? 0);
  }

  log(change: Change): void {
    this.logged.push(change);
    if (change.receipt !== undefined) this.receiptIds.add(change.receipt.id);
    this.bytes += heapBytes(change);
  }
}

export class GroupCommit {
  /** May add rows to each batch, given the positions that the batch removes from the log. */
  complete: (batch: Batch, removed: readonly number[]) => void = () => {};
  /** May add rows that follow from those of the batch's jobs. */
  index: (batch: Batch) => Promise<void> | undefined = () => undefined;
  onWritten: (batch: Batch) => void = () => {};
  readonly #database: Database;
  readonly #batchBytes: number;
  #queue: Waiting[] = [];
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(database: Database, batchBytes: number) {
    this.#database = database;
    this.#batchBytes = batchBytes;
  }

  /** Resolves when the job is durable and in the log. */
  submit(job: Job): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw closedError();
      this.#queue.push({ job, resolve, reject });
      this.#running ??= this.#run();
    });
  }

  /** Resolves when every earlier job has ended. */
  flush(): Promise<void> {
    // A bulk job overtakes nothing, and an empty batch costs no sync.
    return this.submit({ names: [], isBulk: true, addTo: () => {} });
  }

  /** Finishes the jobs that were submitted, and refuses further ones. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    do {
      // Requests that arrive in the same turn of the event loop should share a sync.
      await new Promise<void>((resolve) => realImmediate(resolve));
      let end = (): void => {};
      const ended = new Promise<void>((resolve) => (end = resolve));
      let jobs = this.#queue;
      this.#queue = [];
      try {
        await this.#database.recover();
        const batch = new Batch(await this.#readFor(jobs), ended);
        jobs = this.#fill(batch, jobs);
        const indexing = this.index(batch);
        if (indexing !== undefined) await indexing;
        const { log } = this.#database;
        const drops = jobs[0]?.job.drop && jobs.flatMap(({ job }) => job.drop ?? []);
        const edit = drops ? log.dropAll(drops) : log.append(batch.logged);
        this.complete(batch, edit.remove);
        await this.#database.write(batch.rows, edit);
        batch.isWritten = true;
        this.onWritten(batch);
        // An update that threw may have seen a write of this batch, so it has waited too.
        for (const { reject, resolve, thrown } of jobs) {
          if (thrown === undefined) resolve();
          else reject(thrown.error);
        }
      } catch (error) {
        for (const { reject } of jobs) reject(error);
      }
      end();
    } while (this.#queue.length > 0);
    this.#running = undefined;
  }

  async #readFor(jobs: readonly Waiting[]): Promise<ReadRows> {
    const updates = jobs.filter(({ job }) => job.isUpdate === true);
    if (updates.length === 0) return new Map();
    return this.#database.getMany([...new Set(updates.flatMap(({ job }) => job.names))]);
  }

  /** Returns the jobs that went into the batch, and puts the others back. The first always goes. */
  #fill(batch: Batch, jobs: readonly Waiting[]): Waiting[] {
    const isDropping = jobs[0]?.job.drop !== undefined;
    const hasSmall = jobs.some(({ job }) => job.isBulk !== true);
    const taken: Waiting[] = [];
    const passed: Waiting[] = [];
    let hasBulk = false;
    for (const waiting of jobs) {
      const { job } = waiting;
      if (batch.bytes >= this.#batchBytes || isDropping !== (job.drop !== undefined)) break;
      if (job.isBulk === true && hasBulk && hasSmall) {
        passed.push(waiting);
        continue;
      }
      if (passed.some((earlier) => sharesName(earlier, job))) break;
      hasBulk ||= job.isBulk === true && job.names.length > 0;
      taken.push(waiting);
      try {
        job.addTo(batch);
      } catch (error) {
        waiting.thrown = { error };
      }
    }
    this.#queue = [...passed, ...jobs.slice(taken.length + passed.length), ...this.#queue];
    return taken;
  }
}

function sharesName(earlier: Waiting, { names }: Job): boolean {
  const nameSet = (earlier.nameSet ??= new Set(earlier.job.names));
  return names.some((name) => nameSet.has(name));
}
