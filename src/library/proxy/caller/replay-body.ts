/**
 * A request body that streams with backpressure, and whose beginning is kept so that it can be sent
 * again. It reads past the buffer only after a receiver has accepted the request. So an upload of
 * any size can still follow a redirect, or wait through a hand-over.
 */

import type { Readable } from "node:stream";
import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import type { BodySink } from "../../http-client/types.ts";

export const REPLAY_TOTAL_BYTES_MAX: number = 128 * 1024 * 1024;
/** What a kept chunk costs beside its bytes. A caller may send one byte at a time. */
const CHUNK_BYTES = 256;

/** All bodies of a proxy share one. */
export interface ReplayBudget {
  readonly bodyBytesMax: number;
  usedBytes: number;
}

export class ReplayBody {
  /** Reading has begun, so the request can no longer be given to an application as it is. */
  isTouched = false;
  readonly #source: Readable;
  readonly #budget: ReplayBudget;
  #kept: Buffer[] | undefined = [];
  #keptBytes = 0;
  #receiver: { readonly sink: BodySink; readonly mayWrite: () => boolean } | undefined;
  #isAccepted = false;

  constructor(source: Readable, budget: ReplayBudget) {
    this.#source = source;
    this.#budget = budget;
  }

  get isReplayable(): boolean {
    return this.#kept !== undefined;
  }

  /** Sends the body from its beginning. If `mayWrite` returns false, it must have called `stop`. */
  sendTo(sink: BodySink, mayWrite: () => boolean): void {
    const source = this.#source;
    this.#receiver = { sink, mayWrite };
    this.#isAccepted = false;
    // An empty write sends the headers, for a caller that expects an answer before it sends a body.
    if (source.readableLength === 0) sink.write(EMPTY_BYTES);
    for (const chunk of this.#kept ?? []) sink.write(chunk);
    if (source.readableEnded) return sink.end();
    sink.onDrain = () => this.#regulate();
    if (!this.isTouched) {
      source.on("data", this.#onData).once("end", () => {
        if (this.#receiver?.mayWrite() === true) this.#receiver.sink.end();
      });
    }
    this.isTouched = true;
    this.#regulate();
  }

  /** The receiver will not send the request back, so the body may outgrow the buffer. */
  accept(): void {
    this.#isAccepted = true;
    this.#regulate();
  }

  stop(): void {
    this.#receiver = undefined;
    if (this.isTouched) this.#source.pause();
  }

  /** Frees the buffer, because the request will not be sent again. */
  forget(): void {
    if (this.#kept === undefined) return;
    this.#budget.usedBytes -= this.#keptBytes + this.#kept.length * CHUNK_BYTES;
    this.#kept = undefined;
  }

  /** Drops the rest, so that the caller can finish sending and use its connection again. */
  discard(): void {
    this.forget();
    if (this.isTouched) this.#source.off("data", this.#onData).resume();
  }

  readonly #onData = (chunk: Buffer): void => {
    if (this.#kept !== undefined) {
      this.#kept.push(chunk);
      this.#keptBytes += chunk.length;
      this.#budget.usedBytes += chunk.length + CHUNK_BYTES;
    }
    if (this.#receiver?.mayWrite() === true) this.#receiver.sink.write(chunk);
    this.#regulate();
  };

  #regulate(): void {
    if (this.#receiver === undefined) return;
    const { bodyBytesMax, usedBytes } = this.#budget;
    // The first chunk always goes, because it carries the headers and is often the whole body.
    const isFull = this.#keptBytes > (usedBytes > REPLAY_TOTAL_BYTES_MAX ? 0 : bodyBytesMax);
    if (isFull && this.#isAccepted) this.forget();
    if ((isFull && !this.#isAccepted) || this.#receiver.sink.needsDrain) this.#source.pause();
    else this.#source.resume();
  }
}
