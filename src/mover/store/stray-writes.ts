/**
 * The check that a handler writes only within the ranges that its request was admitted to. An entry
 * outside them would not move or replicate with its range, and would be lost without notice.
 */

import { type Bytes, bytesToHex } from "../../base/bytes.ts";
import { type Span, spanContains } from "../../base/span.ts";
import { type Change, type LoggedChange, voidReceipt } from "../range-mover.ts";
import type { Tail } from "./tail.ts";

const SHOWN_KEY_BYTES = 32;

export class StrayWrite extends Error {
  override readonly name = "StrayWrite";
}

interface Watched {
  readonly spans: readonly Span[];
  stray?: { readonly key: Bytes; readonly undo: Change };
}

export class StrayWrites {
  readonly #tail: Tail;
  /** By receipt id. */
  readonly #running = new Map<string, Watched>();

  constructor(tail: Tail) {
    this.#tail = tail;
    tail.screen = (change) => this.#screen(change);
  }

  /** Runs a handler, and throws a StrayWrite if the change with its receipt leaves the spans. */
  async guard<T>(
    receiptId: string,
    spans: readonly Span[],
    handler: () => T | Promise<T>,
  ): Promise<T> {
    const watched: Watched = { spans };
    this.#running.set(receiptId, watched);
    try {
      const result = await handler();
      await this.#tail.pull();
      if (watched.stray === undefined) return result;
      // Otherwise a repeat of the operation would be acknowledged from its receipt.
      await this.#tail.store.apply([watched.stray.undo]);
      throw new StrayWrite(
        `the handler wrote key 0x${bytesToHex(watched.stray.key.subarray(0, SHOWN_KEY_BYTES))}, ` +
          "but every entry of a change must lie in a range that its request was admitted to; in " +
          "a hash keyspace, begin each key with context.position, or use cadastre/level",
      );
    } finally {
      this.#running.delete(receiptId);
    }
  }

  #screen(change: LoggedChange): LoggedChange {
    const { entries, namespace, receipt } = change;
    const watched = receipt && this.#running.get(receipt.id);
    if (receipt === undefined || watched === undefined) return change;
    const stray = entries.find(({ key }) => !watched.spans.some((span) => spanContains(span, key)));
    if (stray === undefined) return change;
    const undo = { namespace, entries: [], receipt: voidReceipt(receipt) };
    watched.stray = { key: stray.key, undo };
    return { ...change, receipt: undo.receipt };
  }
}
