/**
 * The RangeMover half of a LevelStore: what the library calls to move and replicate its data.
 */

import {
  type Change,
  changeBytes,
  type ChangePage,
  type DataRange,
  entryBytes,
  type RangeMover,
  type Receipt,
  type ReceiptTable,
  type SnapshotPage,
  type StoreDamage,
} from "../replication/range-mover.ts";
import { Compactor } from "./compactor.ts";
import type { Database } from "./database.ts";
import type { GroupCommit } from "./group-commit.ts";
import {
  type Bounds,
  boundsOf,
  fromStored,
  isUserName,
  knownName,
  nameToKey,
  receiptBoundsOf,
  toStored,
  unseal,
  valueName,
  witnessName,
} from "./layout.ts";
import type { Snapshot } from "./opening.ts";
import type { LevelReceipts } from "./receipts.ts";
import { isWitnessed, visitPairs } from "./integrity/witnesses.ts";

const BULK_BYTES = 256 * 1024;
const DROP_KEYS = 2_000;

export class LevelMover implements RangeMover {
  readonly damage: StoreDamage;
  readonly #receipts: LevelReceipts;
  readonly #database: Database;
  readonly #commits: GroupCommit;
  readonly #compactor: Compactor;

  constructor(database: Database, commits: GroupCommit, receipts: LevelReceipts) {
    this.#receipts = receipts;
    this.#database = database;
    this.#commits = commits;
    this.#compactor = new Compactor(database, commits);
    this.damage = {
      in: (range) => {
        const { damage } = database;
        const level = damage.isEmpty ? undefined : damage.levelOf(boundsOf(range));
        return level && { isLost: level === "lost", what: damage.what };
      },
      forget: async (range, isEmptyOnly) => {
        const [bounds, { serial }] = [boundsOf(range), database.damage];
        const first = (): Promise<string[]> =>
          database.read((db) => db.keys({ ...bounds, limit: 1 }).all());
        if (!isEmptyOnly || (await first()).length === 0) await this.#forgetDamage(bounds, serial);
      },
    };
  }

  get receiptTable(): ReceiptTable {
    return this.#receipts;
  }

  snapshot(range: DataRange, maxBytes: number): Promise<SnapshotPage> {
    return readPage(this.#database, range, maxBytes, Infinity);
  }

  async changes(range: DataRange, after: number, maxBytes: number): Promise<ChangePage> {
    return this.#database.log.changes(range, after, maxBytes);
  }

  async apply(changes: readonly Change[]): Promise<void> {
    const names: string[] = [];
    const values: (Buffer | undefined)[] = [];
    let bytes = 0;
    for (const change of changes) {
      bytes += changeBytes(change);
      for (const { key, value } of change.entries) {
        names.push(valueName(change.namespace, key));
        values.push(value && toStored(value));
      }
    }
    await this.#commits.submit({
      names,
      isBulk: bytes > BULK_BYTES,
      addTo: (batch) => {
        names.forEach((name, at) => batch.set(name, values[at]));
        for (const { namespace, receipt } of changes) {
          if (receipt !== undefined) this.#receipts.receive(batch, namespace, receipt);
        }
      },
    });
  }

  async drop(range: DataRange): Promise<void> {
    const { serial } = this.#database.damage;
    await this.#commits.flush();
    await this.#clear(boundsOf(range), range);
    // The table goes last, because until now the log could add to it.
    await this.#clear(receiptBoundsOf(range));
    await this.#forgetDamage(boundsOf(range), serial);
  }

  async #forgetDamage(bounds: Bounds, serial: number): Promise<void> {
    const { damage } = this.#database;
    if (damage.levelOf(bounds) === undefined) return;
    damage.acceptLoss(bounds, serial);
    for (let gte: string | undefined = bounds.gte; gte !== undefined;) {
      gte = await this.#rewriteDisputed({ ...bounds, gte });
    }
    await damage.clear(bounds, serial);
    await this.#clear({ gte: knownName(bounds.gte), lt: knownName(bounds.lt) });
  }

  /** Makes the first witnesses agree with what is left of their values. Returns where to go on. */
  async #rewriteDisputed(bounds: Bounds): Promise<string | undefined> {
    const names: string[] = [];
    let bytes = 0;
    const isFull = (): boolean => names.length >= DROP_KEYS || bytes >= BULK_BYTES;
    await this.#database.read((db) =>
      visitPairs(db, bounds, (name, stored, witness) => {
        if (isWitnessed(stored && unseal(name, stored) && stored, witness)) return true;
        names.push(name);
        bytes += stored?.length ?? 0;
        return !isFull();
      }),
    );
    await this.#commits.submit({
      names,
      isUpdate: true,
      isBulk: true,
      addTo: (batch) => names.forEach((name) => batch.set(name, batch.get(name))),
    });
    return isFull() ? `${names.at(-1)}\0` : undefined;
  }

  /**
   * The log forgets `drop` with the last batch. LevelDB's own `clear` would write beside the
   * batches, and could tear the log under them.
   */
  async #clear({ gte: first, lt }: Bounds, drop?: DataRange): Promise<void> {
    for (let from: string | undefined = first; from !== undefined;) {
      const page = { gte: from, lt, limit: DROP_KEYS + 1 };
      const names: string[] = await this.#database.read((db) => db.keys(page).all());
      from = names.length > DROP_KEYS ? names.pop() : undefined;
      await this.#commits.submit({
        names,
        ...(from === undefined ? { drop } : { isBulk: true }),
        addTo: (batch) => names.forEach((name) => batch.set(name, undefined)),
      });
      this.#compactor.add(names);
      if (isUserName(first)) this.#compactor.add(names.map(witnessName));
    }
  }

  async receipt(id: string): Promise<Receipt | undefined> {
    // Only reopening shows whether a failed batch, with its receipts, has reached the disk.
    await this.#database.recover();
    return this.#database.log.receipt(id);
  }

  sizeBytes(range: DataRange): Promise<number> {
    return this.#database.sizeBytes(boundsOf(range));
  }

  /** The free space of the file system that holds the store's directory. */
  freeBytes(): Promise<number> {
    return this.#database.freeBytes();
  }
}

interface Page {
  readonly entries: { readonly key: Buffer; readonly value: Buffer }[];
  nextKey: Buffer | undefined;
}

export async function readPage(
  database: Database,
  range: DataRange,
  maxBytes: number,
  limit: number,
  snapshot?: Snapshot,
): Promise<Page> {
  const page: Page = { entries: [], nextKey: undefined };
  let bytes = 0;
  const visit = (name: string, stored: Buffer): boolean => {
    const entry = { key: nameToKey(name), value: fromStored(stored) };
    const isFull = bytes > 0 && (bytes >= maxBytes || page.entries.length >= limit);
    if (isFull) page.nextKey = entry.key;
    else page.entries.push(entry);
    bytes += entryBytes(entry);
    return !isFull;
  };
  const bounds = boundsOf(range);
  if (snapshot === undefined && bounds.lt === `${bounds.gte}00`) {
    // The span holds one key, and a point read costs a fraction of an iterator.
    const stored = await database.get(bounds.gte);
    if (stored !== undefined) visit(bounds.gte, stored);
  } else await database.each(bounds, visit, snapshot);
  return page;
}
