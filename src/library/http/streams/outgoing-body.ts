/**
 * Sends the body of a handler's Response as it comes, with backpressure. The caller can tell a
 * complete body from a broken one only by its HTTP framing, so the last bytes of that framing leave
 * only when the source has ended and the lease has held until then.
 */

import type { ServerResponse } from "node:http";
import type { Writable } from "node:stream";
import { toError } from "../../request/errors.ts";
import type { Streaming } from "../../node/delivery/delivery.ts";
import type { ResultStream } from "../../node/delivery/result-stream.ts";
import type { BodyReader } from "./body-reader.ts";

/** Only TCP keep-alive shows that the caller of an idle stream has vanished. */
const KEEP_ALIVE_DELAY_MS = 10_000;

export interface BodyTerms {
  readonly isEventStream: boolean;
  /** The Content-Length that the caller is told, if any. */
  readonly length: number | undefined;
  readonly onBytes: (count: number) => void;
  readonly warn: (error: Error) => void;
}

interface Open {
  readonly reader: BodyReader;
  readonly stream: ResultStream;
  readonly terms: BodyTerms;
}

export class OutgoingBody {
  /** undefined: the body is over. The table of operations keeps this object for long after that. */
  #open: Open | undefined;
  #response: ServerResponse | undefined;
  #onRoom: (() => void) | undefined;

  constructor(reader: BodyReader, streaming: Streaming, terms: BodyTerms) {
    let isCut = false;
    const cancel = (): Promise<void> => {
      isCut = true;
      this.#open = undefined;
      this.#onRoom?.();
      return reader.cancel();
    };
    const disconnect = (): void => {
      this.#response?.destroy();
      this.#response = undefined;
    };
    const stream = streaming.openStream({ cancel, disconnect, isEventStream: terms.isEventStream });
    if (!isCut) this.#open = { reader, stream, terms };
  }

  cancel(): void {
    this.#open?.stream.cut();
  }

  /** Ties the body to its response, so that the end of either one ends the other. */
  attach(response: ServerResponse): void {
    if (this.#open === undefined || response.destroyed) {
      response.destroy();
      return this.cancel();
    }
    response.once("close", () => this.cancel());
    this.#response = response;
    // The test cluster's connections lack this method.
    response.socket?.setKeepAlive?.(true, KEEP_ALIVE_DELAY_MS);
  }

  /** Sends the headers and the body. `sink` is the attached response, or is piped into it. */
  async send(response: ServerResponse, sink: Writable): Promise<void> {
    const open = this.#open;
    if (open === undefined) return;
    try {
      response.flushHeaders();
      sink.on("drain", () => this.#onRoom?.());
      await this.#pump(open, sink);
    } catch (error) {
      // A source may fail because its signal was aborted, which is no fault of the handler.
      if (this.#open !== undefined && open.stream.isHeld) open.terms.warn(toError(error));
    }
    this.cancel();
  }

  async #pump({ reader, stream, terms }: Open, sink: Writable): Promise<void> {
    let restBytes = terms.length ?? Infinity;
    let last: Uint8Array | undefined;
    for (;;) {
      const piece = await reader.read();
      if (this.#open === undefined || !(await stream.isReplicated()) || !stream.isHeld) return;
      if (piece === undefined) break;
      if (piece.length === 0) continue;
      terms.onBytes(piece.length);
      restBytes -= piece.length;
      if (restBytes < 0) throw wrongLength("longer", terms);
      if (restBytes === 0) last = piece;
      else if (!write(sink, piece)) await stream.waitForRoom(this.#room());
    }
    if (restBytes > 0 && restBytes < Infinity) throw wrongLength("shorter", terms);
    this.#open = this.#response = undefined;
    sink.end(last);
    stream.end();
  }

  #room(): Promise<void> {
    return new Promise((resolve) => (this.#onRoom = resolve));
  }
}

function write(sink: Writable, piece: Uint8Array): boolean {
  const hasRoom = sink.write(piece);
  // Compressing middleware adds this method, and holds the pieces back until it is called.
  (sink as { flush?: () => void }).flush?.();
  return hasRoom;
}

function wrongLength(how: string, { length }: BodyTerms): Error {
  const message = `the handler's body is ${how} than its content-length of ${length}`;
  return new RangeError(`${message}; count its bytes, or leave the header out`);
}
