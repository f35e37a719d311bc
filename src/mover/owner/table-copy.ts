/**
 * Brings a copy's receipt table level with its owner's. A table may hold millions of receipts, so
 * both are read in order, a page at a time. The receipts in the two logs must have been listed
 * before: a receipt moves from the log to the table and never back, so none is missed.
 */

import { bytesEqual, compareBytes } from "../../base/bytes.ts";
import { compareStrings } from "../../base/ordered-map.ts";
import type { DataRange, RangeMover, Receipt, ReceiptName } from "../range-mover.ts";
import type { Session } from "./session.ts";

export interface TableDifference {
  /** The copy lacks these receipts, or has another result. They were read just now. */
  readonly missing: Receipt[];
  /** Only the copy's table has these. The owner may have them in its log. */
  readonly surplus: Receipt[];
}

export class TableCopy {
  readonly #store: RangeMover;
  readonly #range: DataRange;
  readonly #session: Session;
  /** What is left of the copy's present page, with the next receipt last. */
  #theirs: Receipt[] = [];
  #theirCursor: number | undefined;
  #ourLast: ReceiptName | undefined;
  #hasMoreOfOurs: boolean;

  /** `theirCursor` is where the copy's list of receipts goes on, if it has a table. */
  constructor(
    store: RangeMover,
    range: DataRange,
    session: Session,
    theirCursor: number | undefined,
  ) {
    this.#store = store;
    this.#range = range;
    this.#session = session;
    this.#theirCursor = theirCursor;
    // At a node of 0.3.0, old receipts would push the recent ones out of the log.
    this.#hasMoreOfOurs = store.receiptTable !== undefined && session.keepsHorizon;
  }

  get isDone(): boolean {
    return !this.#hasMoreOfOurs && this.#theirCursor === undefined && this.#theirs.length === 0;
  }

  /** Compares the next stretch, which ends with a page of either side. */
  async next(maxBytes: number): Promise<TableDifference> {
    if (this.#theirs.length === 0 && this.#theirCursor !== undefined) {
      const page = await this.#session.ask(
        { kind: "receipts", after: this.#theirCursor },
        "receipts",
      );
      [this.#theirs, this.#theirCursor] = [page.receipts.toReversed(), page.next];
    }
    const table = this.#hasMoreOfOurs ? this.#store.receiptTable : undefined;
    const ours = (await table?.page(this.#range, this.#ourLast, maxBytes)) ?? [];
    this.#hasMoreOfOurs = ours.length > 0;
    const theirs = this.#theirs;
    const found: TableDifference = {
      missing: [],
      surplus: ours.length > 0 ? [] : theirs.splice(0),
    };
    for (const own of ours) {
      while (compareNames(theirs.at(-1), own) < 0) found.surplus.push(theirs.pop() as Receipt);
      if (theirs.length === 0 && this.#theirCursor !== undefined) break;
      const same = compareNames(theirs.at(-1), own) === 0 ? theirs.pop() : undefined;
      if (same === undefined || !bytesEqual(same.result, own.result)) found.missing.push(own);
      this.#ourLast = own;
    }
    return found;
  }
}

/** The end of a list comes after every name. */
function compareNames(a: ReceiptName | undefined, b: ReceiptName): number {
  return a === undefined ? 1 : compareBytes(a.key, b.key) || compareStrings(a.id, b.id);
}
