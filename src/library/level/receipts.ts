/**
 * The receipt table of a LevelStore. A receipt enters it in the batch that removes its change from
 * the log, and expires when it has been there for the retention time, whatever else is written.
 *
 * The table has a clock of its own, which stands still while the store is closed. So neither a long
 * outage nor a jump of the wall clock costs a receipt.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import { isImportReceipt } from "../replication/archive/imported-entries.ts";
import {
  type DataRange,
  isVoid,
  type Receipt,
  type ReceiptName,
  type ReceiptTable,
} from "../replication/range-mover.ts";
import type { Database } from "./database.ts";
import type { Batch, GroupCommit } from "./group-commit.ts";
import {
  hashOf,
  nameToReceipt,
  RECEIPT_BOUNDS,
  RECEIPT_CLOCK,
  receiptBoundsOf,
  receiptName,
} from "./layout.ts";

const PLACES = 24;
const PROBES = 3;

const TIME_BYTES = 8;
/** The node adds a margin to the age of a repeat, which must not count against the retention. */
const SPARE_MS = 2_000;
const SWEEP_ROWS = 2_000;
const SWEEP_BYTES = 4 * 1024 * 1024;

export class LevelReceipts implements ReceiptTable {
  readonly #database: Database;
  readonly #commits: GroupCommit;
  readonly #keptMs: number;
  readonly #offsetMs: number;
  /**
   * Rows from before this time have expired, whether or not a sweep has deleted them. So copies
   * differ little, although they sweep at different times.
   */
  #horizonMs: number;
  /** Until the table gets its first row, it costs no read and no write. */
  #isUsed: boolean;
  #sweepAtMs = -Infinity;
  /** Has every id in the table. undefined: no sweep has read the table yet. */
  #ids: IdFilter | undefined;
  /** The one that the running sweep fills. */
  #nextIds: IdFilter | undefined;
  /** The last damage to the store's records that the horizon accounts for. */
  #damageSerial: number;

  /** `clock` is the stored row RECEIPT_CLOCK. */
  constructor(
    database: Database,
    commits: GroupCommit,
    retentionMs: number,
    clock: Buffer | undefined,
  ) {
    this.#database = database;
    this.#commits = commits;
    commits.complete = (batch, removed) => this.#complete(batch, removed);
    this.#keptMs = retentionMs + SPARE_MS;
    this.#offsetMs = (clock?.readDoubleBE(0) ?? 0) - performance.now();
    this.#horizonMs = clock?.readDoubleBE(TIME_BYTES) ?? -Infinity;
    this.#isUsed = clock !== undefined;
    this.#damageSerial = clock?.readDoubleBE(2 * TIME_BYTES) ?? 0;
  }

  async get(namespace: string, { id, key }: ReceiptName): Promise<Receipt | undefined> {
    if (!this.#isUsed || this.#ids?.mayHave(id) === false) return undefined;
    const stored = await this.#database.get(receiptName(namespace, { id, key }));
    return stored && !this.#isExpired(stored) ? this.#toReceipt({ id, key }, stored) : undefined;
  }

  async page(
    range: DataRange,
    after: ReceiptName | undefined,
    maxBytes: number,
  ): Promise<Receipt[]> {
    if (!this.#isUsed) return [];
    const { gte: first, lt } = receiptBoundsOf(range);
    const gte = after === undefined ? first : `${receiptName(range.namespace, after)}\0`;
    const receipts: Receipt[] = [];
    let bytes = 0;
    await this.#database.each({ gte, lt }, (name, stored) => {
      if (this.#isExpired(stored)) return true;
      const receipt = this.#toReceipt(nameToReceipt(name), stored);
      const logged = this.#database.log.receipt(receipt.id);
      const latest = logged === undefined ? receipt : { ...logged, key: receipt.key };
      receipts.push(latest);
      bytes += name.length + latest.result.length;
      return bytes < maxBytes;
    });
    return receipts;
  }

  reachMs(): number {
    this.#allowForDamage();
    return this.#nowMs - this.#horizonMs;
  }

  /** Stores another node's receipt. Those from its table would flood the log, so they skip it. */
  receive(batch: Batch, namespace: string, receipt: Receipt): void {
    const { ageMs, id } = receipt;
    // A receipt in the log hides the table's, and would replace it later.
    if (ageMs === undefined || batch.receiptIds.has(id) || this.#database.log.receipt(id)) {
      batch.log({ namespace, entries: [], receipt });
    } else this.#put(batch, namespace, receipt);
  }

  #put(batch: Batch, namespace: string, receipt: Receipt): void {
    const stored = isVoid(receipt)
      ? undefined
      : toRow(this.#nowMs - (receipt.ageMs ?? 0), receipt.result);
    this.#isUsed = true;
    this.#ids?.add(receipt.id);
    this.#nextIds?.add(receipt.id);
    batch.set(receiptName(namespace, receipt), stored);
  }

  /** Completes every batch. `removed` are the positions that it removes from the log. */
  #complete(batch: Batch, removed: readonly number[]): void {
    const { log } = this.#database;
    this.#allowForDamage();
    for (const position of removed) {
      const change = log.at(position);
      if (change?.receipt === undefined || isImportReceipt(change.receipt)) continue;
      this.#put(batch, change.namespace, change.receipt);
    }
    if (!this.#isUsed || batch.bytes === 0) return;
    this.#horizonMs = Math.max(this.#horizonMs, this.#nowMs - this.#keptMs);
    const clock = Buffer.allocUnsafe(3 * TIME_BYTES);
    clock.writeDoubleBE(this.#nowMs);
    clock.writeDoubleBE(this.#horizonMs, TIME_BYTES);
    clock.writeDoubleBE(this.#damageSerial, 2 * TIME_BYTES);
    batch.set(RECEIPT_CLOCK, clock);
    // A node probes its store every few seconds, so an idle store is swept too.
    if (this.#nowMs < this.#sweepAtMs) return;
    this.#sweepAtMs = Infinity;
    // If the store is closed or failing, the next sweep does the rest.
    void this.#sweep()
      .catch(() => {})
      .then(() => (this.#sweepAtMs = this.#nowMs + this.#keptMs / 2));
  }

  async #sweep(): Promise<void> {
    const ids = (this.#nextIds = new IdFilter());
    // The batch that is being written has ids that the new filter has not seen.
    await this.#commits.flush();
    let count = 0;
    for (let gte: string | undefined = RECEIPT_BOUNDS.gte; gte !== undefined;) {
      const bounds = { ...RECEIPT_BOUNDS, gte };
      const names: string[] = [];
      let bytes = 0;
      gte = undefined;
      await this.#database.each(bounds, (name, stored) => {
        if (this.#isExpired(stored)) names.push(name);
        else ids.add(nameToReceipt(name).id);
        bytes += stored.length;
        if (++count % SWEEP_ROWS === 0 || bytes >= SWEEP_BYTES) gte = `${name}\0`;
        return gte === undefined;
      });
      if (names.length > 0) await this.#expire(names);
    }
    [this.#ids, this.#nextIds] = [ids, undefined];
  }

  /** The rows are read again, because one may have been replaced since the sweep saw it. */
  #expire(names: readonly string[]): Promise<void> {
    const addTo = (batch: Batch): void => {
      for (const name of names) {
        const stored = batch.get(name);
        if (stored !== undefined && this.#isExpired(stored)) batch.set(name, undefined);
      }
    };
    return this.#commits.submit({ names, isUpdate: true, isBulk: true, addTo });
  }

  /** Damage may have taken any receipt so far, in the table or in the log. */
  #allowForDamage(): void {
    const { recordsSerial } = this.#database.damage;
    if (recordsSerial <= this.#damageSerial) return;
    [this.#damageSerial, this.#horizonMs, this.#isUsed] = [recordsSerial, this.#nowMs, true];
  }

  #isExpired(stored: Buffer): boolean {
    return stored.readDoubleBE() < this.#horizonMs;
  }

  #toReceipt({ id, key }: ReceiptName, stored: Buffer): Receipt {
    const ageMs = Math.max(0, Math.floor(this.#nowMs - stored.readDoubleBE()));
    return { id, key, result: stored.subarray(TIME_BYTES), ageMs };
  }

  get #nowMs(): number {
    return this.#offsetMs + performance.now();
  }
}

function toRow(atMs: number, result: Bytes): Buffer {
  const row = Buffer.allocUnsafe(TIME_BYTES + result.length);
  row.writeDoubleBE(Math.ceil(atMs));
  row.set(result, TIME_BYTES);
  return row;
}

// A Bloom filter of receipt ids. Nearly every write is no repeat, and would otherwise wait for a
// lookup in the receipt table. With a million ids, about one in 200 still does.

class IdFilter {
  readonly #bytes = new Uint8Array(2 ** PLACES / 8);

  add(id: string): void {
    const hash = hashOf(id);
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe);
      this.#bytes[bit >> 3] = (this.#bytes[bit >> 3] as number) | (1 << (bit & 7));
    }
  }

  mayHave(id: string): boolean {
    const hash = hashOf(id);
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe);
      if (((this.#bytes[bit >> 3] as number) & (1 << (bit & 7))) === 0) return false;
    }
    return true;
  }
}

function bitOf(hash: number, probe: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b + 2 * probe * 0x9e3779b);
  return mixed >>> (32 - PLACES);
}
