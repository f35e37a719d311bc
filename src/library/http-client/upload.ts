/**
 * A streamed request body on its way to an HTTP client, with backpressure. It outlives the stream
 * that a client reads, so a request can change its connection until the first byte is written.
 */

import { Readable } from "node:stream";
import type { BodySink } from "./types.ts";

/** The headers wait so long for the first bytes of the body, with which undici sends them. */
const FIRST_BYTES_MS = 100;

export class Upload implements BodySink {
  needsDrain = false;
  onDrain: (() => void) | undefined;
  isEnded = false;
  readonly #onStalled: () => void;
  #stream: Readable | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** `onStalled` is called if the writer has asked for the headers to go, and no body follows. */
  constructor(onStalled: () => void) {
    this.#onStalled = onStalled;
  }

  /** Replaces the previous stream, to which nothing must have been written. */
  newStream(): Readable {
    const read = (): void => {
      if (!this.needsDrain) return;
      this.needsDrain = false;
      this.onDrain?.();
    };
    // The exchange hears of a failure from its socket.
    return (this.#stream = new Readable({ read }).on("error", () => {}));
  }

  write(chunk: Uint8Array): void {
    if (chunk.length === 0) return void (this.#timer = setTimeout(this.#onStalled, FIRST_BYTES_MS));
    this.stopWaiting();
    if (this.#stream?.push(chunk) === false) this.needsDrain = true;
  }

  end(): void {
    this.stopWaiting();
    this.isEnded = true;
    this.#stream?.push(null);
  }

  stopWaiting(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}
