/**
 * How many bytes of one stream's requests the server holds. It follows gRPC's framing (a flag byte
 * and a 32-bit length before each message) without keeping any of the data.
 */

import { REQUEST_BYTES_MAX } from "../../../../common/wire/limits.ts";

const PREFIX_BYTES = 5;
/** What the objects around a message cost, so that a flood of empty messages counts, too. */
const MESSAGE_OVERHEAD_BYTES = 256;
/** The most that deflate can expand its input. */
const INFLATION_MAX = 1_032;

export class RequestBytes {
  /** The cost of each complete message that the handler has not taken, oldest first. */
  readonly #complete: number[] = [];
  #completeBytes = 0;
  /** Of the message that is arriving, with its prefix. */
  #receivedBytes = 0;
  #length = 0;
  #isCompressed = false;

  get held(): number {
    return this.#completeBytes + this.#receivedBytes;
  }

  receive(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      let step = 1;
      if (this.#receivedBytes === 0) this.#isCompressed = chunk[at] === 1;
      else if (this.#receivedBytes < PREFIX_BYTES)
        this.#length = this.#length * 256 + (chunk[at] ?? 0);
      else step = Math.min(chunk.length - at, PREFIX_BYTES + this.#length - this.#receivedBytes);
      at += step;
      this.#receivedBytes += step;
      if (this.#receivedBytes === PREFIX_BYTES + this.#length) this.#completeMessage();
    }
  }

  /** The handler has taken the oldest message. */
  take(): void {
    this.#completeBytes -= this.#complete.shift() ?? 0;
  }

  /** grpc-js inflates a message out of sight, so until it is taken it counts at its largest. */
  #completeMessage(): void {
    const bytes = this.#length * (this.#isCompressed ? INFLATION_MAX : 1);
    const cost = Math.min(bytes, REQUEST_BYTES_MAX) + MESSAGE_OVERHEAD_BYTES;
    this.#complete.push(cost);
    this.#completeBytes += cost;
    this.#receivedBytes = 0;
    this.#length = 0;
  }
}
