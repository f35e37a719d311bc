/**
 * Messages in the order in which they came, and how many bytes they are together.
 */

import type { Envelope } from "../../raft/messages.ts";

export interface Waiting {
  readonly envelope: Envelope;
  readonly bytes: number;
}

/** First in, first out, in amortised constant time: the array's used front is cut off in bulk. */
export class Fifo {
  #items: Waiting[] = [];
  #head = 0;
  #bytes = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** What shift() would give. */
  get first(): Waiting | undefined {
    return this.#items[this.#head];
  }

  push(item: Waiting): void {
    this.#items.push(item);
    this.#bytes += item.bytes;
  }

  shift(): Waiting | undefined {
    const item = this.#items[this.#head];
    if (item === undefined) return undefined;
    this.#head++;
    this.#bytes -= item.bytes;
    if (this.#head >= 64 && this.#head * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Takes the newest back. */
  pop(): Waiting | undefined {
    const item = this.length === 0 ? undefined : this.#items.pop();
    this.#bytes -= item?.bytes ?? 0;
    return item;
  }

  /** Moves messages of up to bytesMax together; the first one regardless, if so wished. */
  moveTo(frame: Envelope[], bytesMax: number, evenOneTooLarge: boolean): number {
    let bytes = 0;
    let taken = 0;
    for (;;) {
      const next = this.#items[this.#head];
      if (next === undefined) return taken;
      bytes += next.bytes;
      if (bytes > bytesMax && !(evenOneTooLarge && taken === 0)) return taken;
      this.shift();
      frame.push(next.envelope);
      taken++;
    }
  }

  clear(): void {
    this.#items = [];
    this.#head = 0;
    this.#bytes = 0;
  }
}
