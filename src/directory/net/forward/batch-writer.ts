/**
 * Writes to a gRPC stream in batches: one message for all that came in a turn of the event loop,
 * and only one on its way at a time. What waits for a slow peer stays with the owner, where it can
 * still be dropped.
 */

import type { Timers } from "../../replica/ports.ts";

/** What an item of a batch takes beside its payload, at most. */
export const ITEM_BYTES = 40;

export interface BatchWriterOptions<Batch> {
  readonly stream: { write(batch: Batch, onWritten: () => void): unknown };
  readonly timers: Timers;
  /** Removes the next batch from what waits; undefined when nothing does. */
  readonly take: () => Batch | undefined;
}

export class BatchWriter<Batch> {
  readonly #options: BatchWriterOptions<Batch>;
  #isBusy = false;

  constructor(options: BatchWriterOptions<Batch>) {
    this.#options = options;
  }

  /** Something waits. Whatever else comes before this batch has left shares the next one. */
  wake(): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#options.timers.soon(() => this.#write());
  }

  #write(): void {
    const batch = this.#options.take();
    if (batch === undefined) this.#isBusy = false;
    else this.#options.stream.write(batch, () => this.#write());
  }
}
