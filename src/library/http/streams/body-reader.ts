/**
 * Reads and cancels the body of a handler's Response. Node's Response can end the process in two
 * ways if its source is an iterator or a Node stream, and this class avoids both:
 *
 *   - It listens to its source only from the first read on, so we start that read at once.
 *   - If the source ends during a read that was cancelled, it closes the stream again and throws in
 *     a microtask. So we disarm the controller, or else cancel only between reads.
 */

import { realImmediate } from "../../client/grpc/event-loop.ts";

type Read = ReturnType<ReadableStreamDefaultReader<unknown>["read"]>;

export class BodyReader {
  readonly #body: ReadableStream<unknown>;
  readonly #reader: ReadableStreamDefaultReader<unknown>;
  #latest: Read;
  #isLatestTaken = false;

  constructor(body: ReadableStream<unknown>) {
    this.#body = body;
    this.#reader = body.getReader();
    this.#latest = this.#reader.read();
    this.#latest.catch(() => {});
  }

  /** undefined: the body has ended, or was cancelled. */
  async read(): Promise<Uint8Array | undefined> {
    if (this.#isLatestTaken) this.#latest = this.#reader.read();
    this.#isLatestTaken = true;
    const { done, value } = await this.#latest;
    return done ? undefined : toBytes(value);
  }

  /**
   * Resolves when the source has stopped, which a generator does only at its next `yield`. With
   * `dropsPieces`, a source that goes on gets no error, which in a timer would end the process.
   */
  async cancel({ dropsPieces = false }: { readonly dropsPieces?: boolean } = {}): Promise<void> {
    // The first read must have reached the source, or that would be left open.
    await new Promise<void>((resolve) => realImmediate(resolve));
    const controller = controllerOf(this.#body);
    if (controller === undefined) await this.#latest.catch(() => {});
    else Object.assign(controller, { close: () => {} }, dropsPieces && { enqueue: () => {} });
    await this.#reader.cancel(new Error("the response cannot reach its caller")).catch(() => {});
  }
}

function controllerOf(body: ReadableStream<unknown>): object | undefined {
  const key = Object.getOwnPropertySymbols(body).find((one) => one.description === "kState");
  const state = key && (Reflect.get(body, key) as { controller?: object } | undefined);
  return state?.controller;
}

function toBytes(piece: unknown): Uint8Array {
  if (typeof piece === "string") return Buffer.from(piece);
  if (ArrayBuffer.isView(piece))
    return new Uint8Array(piece.buffer, piece.byteOffset, piece.byteLength);
  throw new TypeError("a piece of the handler's body is not a string or a Uint8Array; encode it");
}
