/**
 * The body of a streamed response at its caller. It holds the connection back while its reader is
 * behind. If the response breaks off, the reader gets what has arrived, and then an error.
 */

import type { ReadableByteStreamController } from "node:stream/web";
import { toError } from "../../request/errors.ts";
import type { Pieces } from "../decode.ts";

/** The connection is held back while more than this waits for the reader. */
const WAITING_BYTES_MAX = 64 * 1024;

export interface BodySource {
  resume(): void;
  abort(): void;
}

export interface BodyOwner {
  /** The error for a response that has broken off after so many bytes. */
  errorOf(why: string, bytes: number): Error;
  /** Called once, when nothing more can arrive. */
  onOver(): void;
}

export class IncomingBody {
  /** The time without a byte, while the reader has had room. The owner of the body counts it. */
  quietMs = 0;
  readonly #source: BodySource;
  readonly #owner: BodyOwner;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #bytes = 0;
  #end: "complete" | { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(source: BodySource, owner: BodyOwner) {
    this.#source = source;
    this.#owner = owner;
  }

  get isHeldBack(): boolean {
    return this.#waitingBytes > WAITING_BYTES_MAX;
  }

  /** Returns false to hold the connection back. */
  onData(piece: Uint8Array): boolean {
    this.quietMs = 0;
    this.#bytes += piece.length;
    this.#waitingBytes += piece.length;
    if (piece.length > 0) this.#waiting.push(piece);
    this.#wake?.();
    return !this.isHeldBack;
  }

  onEnd(): void {
    this.#close("complete");
  }

  breakOff(why: string): void {
    if (this.#end === undefined) this.#close({ error: this.#owner.errorOf(why, this.#bytes) });
  }

  /** The reader gets `error` next, whatever has arrived. */
  abort(error: unknown): void {
    if (this.#end === undefined) this.#waiting = [];
    this.#close({ error });
  }

  async *pieces(): Pieces {
    for (;;) {
      const piece = this.#waiting.shift();
      if (piece !== undefined) {
        this.#waitingBytes -= piece.length;
        if (this.#waiting.length === 0) this.#source.resume();
        yield piece;
      } else if (this.#end === "complete") return;
      else if (this.#end !== undefined) throw this.#end.error;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** `pieces` are this body's, decoded or not. The stream reads none of them ahead. */
  toWebStream(pieces: Pieces): ReadableStream<Uint8Array> {
    const pull = async (controller: ReadableByteStreamController): Promise<void> => {
      const next = await pieces.next().catch((error: unknown) => this.#onUnreadable(error));
      // The stream takes the piece's memory away, which other data may share, so it gets a copy.
      if (next.done !== true) return controller.enqueue(new Uint8Array(next.value));
      controller.close();
      controller.byobRequest?.respond(0);
    };
    const cancel = (): void => this.abort(new Error("the body was cancelled"));
    return new ReadableStream({ type: "bytes", pull, cancel });
  }

  #onUnreadable(thrown: unknown): never {
    if (typeof this.#end === "object" && this.#end.error === thrown) throw thrown;
    const why = `it cannot be decoded (${toError(thrown).message})`;
    const error = this.#owner.errorOf(why, this.#bytes);
    this.abort(error);
    throw error;
  }

  #close(end: "complete" | { readonly error: unknown }): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#source.abort();
    this.#owner.onOver();
    this.#wake?.();
  }
}
