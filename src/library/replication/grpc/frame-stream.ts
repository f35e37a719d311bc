/**
 * Both ends of `Transfer.ExchangeStream` (decision 0049). Starting a gRPC call costs several times
 * as much as one more message, so a busy link keeps one call open, like HTTP's keep-alive.
 * The call carries one request at a time, so a reply needs no id and waits behind no other.
 */

import {
  type Client,
  type ClientDuplexStream,
  type MethodDefinition,
  type ServerDuplexStream,
  status,
  type StatusObject,
} from "@grpc/grpc-js";
import type { Frame } from "../messages.ts";

/** Heartbeats are further apart, so a link without writes has no stream and sends no pings. */
export const STREAM_IDLE_MS = 400;
/** An open call keeps its connection, which must end for a certificate to be checked again. */
export const STREAM_AGE_MS = 30_000;
/** The receiver does not rely on the sender to end a stream. */
export const STREAM_AGE_MS_MAX: number = 10 * STREAM_AGE_MS;

export type Outcome = Frame | Pick<StatusObject, "code" | "details">;

export class FrameStream {
  readonly client: Client;
  readonly #call: ClientDuplexStream<Frame, Frame>;
  #endsAtMs = performance.now() + STREAM_AGE_MS;
  #timer: NodeJS.Timeout | undefined;
  #onOutcome: ((outcome: Outcome) => void) | undefined;

  constructor(client: Client, method: MethodDefinition<Frame, Frame>) {
    const { path, requestSerialize, responseDeserialize } = method;
    this.client = client;
    this.#call = client
      .makeBidiStreamRequest(path, requestSerialize, responseDeserialize)
      .on("data", (reply: Frame) => this.#settle(reply))
      // The status follows every error.
      .on("error", () => {})
      .on("status", (ended: StatusObject) => this.#fail(ended));
  }

  get isBusy(): boolean {
    return this.#onOutcome !== undefined;
  }

  /** The stream takes no further request. */
  get isSpent(): boolean {
    return performance.now() >= this.#endsAtMs;
  }

  /** The stream must be neither busy nor spent. */
  exchange(frame: Frame, timeoutMs: number): Promise<Outcome> {
    clearTimeout(this.#timer);
    // The stream ends with the request, so a late reply is never taken for that of the next one.
    const late = { code: status.DEADLINE_EXCEEDED, details: "Deadline exceeded" };
    this.#timer = setTimeout(() => this.#fail(late), timeoutMs);
    return new Promise((resolve) => {
      this.#onOutcome = resolve;
      this.#call.write(frame);
    });
  }

  /** A request that was already sent may finish. */
  close(): void {
    this.#endsAtMs = -Infinity;
    if (this.isBusy) return;
    clearTimeout(this.#timer);
    this.#call.cancel();
  }

  #fail(outcome: Outcome): void {
    this.#endsAtMs = -Infinity;
    this.#settle(outcome);
  }

  #settle(outcome: Outcome): void {
    this.#onOutcome?.(outcome);
    this.#onOutcome = undefined;
    clearTimeout(this.#timer);
    if (this.isSpent) this.close();
    else this.#timer = setTimeout(() => this.close(), STREAM_IDLE_MS);
  }
}

/** Answers a stream's requests in order, and reads none while it serves another. */
export function serveStream(
  call: ServerDuplexStream<Frame, Frame>,
  serve: (frame: Frame) => Promise<Frame>,
): void {
  const endsAtMs = performance.now() + STREAM_AGE_MS_MAX;
  let answered = Promise.resolve();
  call.on("end", () => void answered.then(() => call.end()));
  call.on("data", (frame: Frame) => {
    call.pause();
    if (performance.now() >= endsAtMs) {
      call.emit("error", { code: status.UNAVAILABLE, details: "the stream is too old" });
    } else answered = serve(frame).then((reply) => void call.write(reply, () => call.resume()));
  });
}
