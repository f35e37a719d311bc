/**
 * The writes that a live copy has yet to be sent, in the order of the owner's log.
 */

import type { Batch } from "../../messages.ts";
import { bytesOf, changeBytes, type LoggedChange } from "../../range-mover.ts";

export class Outbox {
  readonly #maxBytes: number;
  #changes: LoggedChange[] = [];
  #bytes = 0;
  /** The copy's version after the last batch. */
  #from = 0;
  #to = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get isEmpty(): boolean {
    return this.#changes.length === 0;
  }

  /** This matters only while no request waits for the copy. Waiting requests bound it otherwise. */
  get isFull(): boolean {
    return this.#bytes > this.#maxBytes;
  }

  /** The catch-up reads the log by itself, so it may be ahead of the tail. */
  push(change: LoggedChange): void {
    if (change.position <= this.#to) return;
    this.#changes.push(change);
    this.#bytes += changeBytes(change);
  }

  startAfter(from: number, to: number): void {
    [this.#from, this.#to] = [from, to];
    this.#changes = this.#changes.filter(({ position }) => position > to);
    this.#bytes = bytesOf(this.#changes);
  }

  /** `readTo`: every change up to this position has been pushed. */
  take(maxBytes: number, readTo: number): Pick<Batch, "changes" | "from" | "to"> {
    let [count, bytes] = [0, 0];
    for (const change of this.#changes) {
      if (bytes >= maxBytes) break;
      bytes += changeBytes(change);
      this.#from = change.position;
      count++;
    }
    const changes = this.#changes.splice(0, count);
    this.#bytes -= bytes;
    this.#to = Math.max(this.#to, this.#from, this.isEmpty ? readTo : 0);
    return { changes, from: this.#from, to: this.#to };
  }
}
