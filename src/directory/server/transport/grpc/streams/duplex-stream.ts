/**
 * One stream with requests and answers, as far as all of them are alike: a slot, a place among the
 * streams that whoever closes the server must end, and one end, whoever brings it about.
 */

import type { ServerDuplexStream } from "@grpc/grpc-js";
import type { Refusal } from "../../../../../common/wire/api.ts";
import { refusalToStatus } from "../../../../../common/wire/status-details.ts";
import type { Admission, StreamClass } from "../admission.ts";
import { meterOf, type StreamMeter } from "../stream-meter.ts";
import type { OpenStream } from "./watch-handler.ts";

export interface DuplexOptions {
  readonly admission: Admission;
  readonly admissionClass: StreamClass;
  /** The streams under way, for the one who closes the server. */
  readonly streams: Set<OpenStream>;
  /** Nobody takes answers any more. */
  readonly onOver?: () => void;
  /** The server is to close: refuses the stream when its last answers are out. Default: at once. */
  readonly onClosing?: (reason: Refusal) => void;
}

export class DuplexStream implements OpenStream {
  readonly meter: StreamMeter;
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #options: DuplexOptions;
  #isOver = false;

  private constructor(call: ServerDuplexStream<Buffer, Buffer>, options: DuplexOptions) {
    this.#call = call;
    this.#options = options;
    this.meter = meterOf(call);
    call.on("data", () => this.meter.takeRequest());
    options.streams.add(this);
    // After every end, but not before the reader has taken all: until then it costs memory here.
    call.on("cancelled", () => {
      this.#leave();
      options.admission.leave(options.admissionClass);
    });
  }

  /** undefined: there is no room for it, which the client was told. */
  static open(
    call: ServerDuplexStream<Buffer, Buffer>,
    options: DuplexOptions,
  ): DuplexStream | undefined {
    const full = options.admission.enter(options.admissionClass);
    if (full === undefined) return new DuplexStream(call, options);
    call.emit("error", refusalToStatus(full));
    return undefined;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Writes an answer, which counts against the connection until the client has taken it. */
  write(answer: Buffer, onTaken: () => void): void {
    this.meter.write(this.#call, answer, onTaken);
  }

  /** For whoever closes the server. */
  end(reason: Refusal): void {
    const { onClosing } = this.#options;
    if (onClosing === undefined) this.refuse(reason);
    else onClosing(reason);
  }

  /** Ends it with a refusal. */
  refuse(reason: Refusal): void {
    if (this.#leave()) this.#call.emit("error", refusalToStatus(reason));
  }

  /** All is said. */
  finish(): void {
    if (this.#leave()) this.#call.end();
  }

  #leave(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#options.streams.delete(this);
    this.#options.onOver?.();
    return true;
  }
}
