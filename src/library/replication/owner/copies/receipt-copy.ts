/**
 * Finds the receipts that a copy has differently from its owner. Each side keeps a receipt in its
 * log and later in its table, and they move it at different times, so the place is no difference.
 *
 * The logs are listed first. A table may hold millions of receipts, so the two are then read in
 * order, a page at a time. No receipt moves back from a table to a log, so none is missed.
 */

import { bytesEqual, compareBytes } from "../../../../common/base/bytes.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { TABLE_CURSORS } from "../../messages.ts";
import {
  type DataRange,
  isVoid,
  type RangeMover,
  type Receipt,
  type ReceiptName,
} from "../../range-mover.ts";
import { type ReceiptPage, receiptsAfter, shortResult } from "../../store/reading.ts";
import type { Session } from "../session.ts";

export interface ReceiptDifference {
  /** The copy lacks these receipts, or has another result. They were read just now. */
  readonly missing: Receipt[];
  /** The copy is to be sent what the owner has under these names, or else a void receipt. */
  readonly names: ReceiptName[];
}

export class ReceiptCopy {
  readonly #store: RangeMover;
  readonly #range: DataRange;
  readonly #session: Session;
  /** By id: the receipts of each log that the other side's table has not matched so far. */
  readonly #ourLog = new Map<string, Receipt>();
  readonly #theirLog = new Map<string, Receipt>();
  /** What is left of the present page of the copy's table, with the next receipt last. */
  #theirs: Receipt[] = [];
  #theirCursor: number | undefined;
  #ourLast: ReceiptName | undefined;
  #hasMoreOfOurs: boolean;

  constructor(store: RangeMover, range: DataRange, session: Session) {
    this.#store = store;
    this.#range = range;
    this.#session = session;
    this.#hasMoreOfOurs = store.receiptTable !== undefined;
  }

  get isDone(): boolean {
    return !this.#hasPages && this.#ourLog.size + this.#theirLog.size === 0;
  }

  /** Lists the logs. A fresh copy has no receipts, and is asked nothing. */
  async start(isFresh: boolean): Promise<void> {
    await readLog(this.#ourLog, (after) => receiptsAfter(this.#store, this.#range, after));
    if (!isFresh) this.#theirCursor = await readLog(this.#theirLog, (after) => this.#ask(after));
  }

  /** Compares the next stretch of the tables, and after the last one the rest of the logs. */
  async next(maxBytes: number): Promise<ReceiptDifference> {
    const found = await this.#comparePages(maxBytes);
    if (this.#hasPages) return found;
    for (const own of this.#ourLog.values()) if (!take(this.#theirLog, own)) found.names.push(own);
    for (const other of this.#theirLog.values()) found.names.push(other);
    for (const log of [this.#ourLog, this.#theirLog]) log.clear();
    return found;
  }

  get #hasPages(): boolean {
    return this.#hasMoreOfOurs || this.#theirCursor !== undefined || this.#theirs.length > 0;
  }

  /** A stretch ends with a page of either side. */
  async #comparePages(maxBytes: number): Promise<ReceiptDifference> {
    const table = this.#hasMoreOfOurs ? this.#store.receiptTable : undefined;
    const [ours = []] = await Promise.all([
      table?.page(this.#range, this.#ourLast, maxBytes),
      this.#refill(),
    ]);
    this.#hasMoreOfOurs = ours.length > 0;
    const theirs = this.#theirs;
    const surplus = ours.length > 0 ? [] : theirs.splice(0);
    const missing: Receipt[] = [];
    for (const own of ours) {
      while (compareNames(theirs.at(-1), own) < 0) surplus.push(theirs.pop() as Receipt);
      if (theirs.length === 0 && this.#theirCursor !== undefined) break;
      const other = compareNames(theirs.at(-1), own) === 0 ? theirs.pop() : undefined;
      if (!(other ? isSame(other, own) : take(this.#theirLog, own))) missing.push(own);
      // It may have moved to the table since the log was listed.
      for (const log of [this.#ourLog, this.#theirLog]) log.delete(own.id);
      this.#ourLast = own;
    }
    for (const { id } of surplus) this.#theirLog.delete(id);
    return { missing, names: surplus.filter((other) => !take(this.#ourLog, other)) };
  }

  async #refill(): Promise<void> {
    if (this.#theirs.length > 0 || this.#theirCursor === undefined) return;
    const { next, receipts } = await this.#ask(this.#theirCursor);
    [this.#theirs, this.#theirCursor] = [receipts.toReversed(), next];
  }

  #ask(after: number): Promise<ReceiptPage> {
    return this.#session.ask({ kind: "receipts", after }, "receipts");
  }
}

/** Returns the cursor at which the list goes on into a table, if it does. */
async function readLog(
  into: Map<string, Receipt>,
  read: (after: number) => Promise<ReceiptPage>,
): Promise<number | undefined> {
  let after: number | undefined = 0;
  while (after !== undefined && after < TABLE_CURSORS) {
    const page: ReceiptPage = await read(after);
    for (const receipt of page.receipts) {
      if (isVoid(receipt)) into.delete(receipt.id);
      else into.set(receipt.id, receipt);
    }
    after = page.next;
  }
  return after;
}

/** Removes the receipt's namesake from a log, and returns whether it had the same result. */
function take(log: Map<string, Receipt>, receipt: Receipt): boolean {
  const logged = log.get(receipt.id);
  log.delete(receipt.id);
  return logged !== undefined && isSame(logged, receipt);
}

function isSame(a: Receipt, b: Receipt): boolean {
  return bytesEqual(shortResult(a), shortResult(b));
}

/** The end of a list comes after every name. */
function compareNames(a: ReceiptName | undefined, b: ReceiptName): number {
  return a === undefined ? 1 : compareBytes(a.key, b.key) || compareStrings(a.id, b.id);
}
