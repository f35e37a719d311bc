/**
 * The frames of one watch: they are pulled from the service only while the reader takes them, so
 * that a reader that stops costs this process at most `unsentBytesMax` and one frame. What it then
 * misses is the service's business (law 22).
 */

import type { Result } from "../../../../../common/base/result.ts";
import type { Refusal } from "../../../../../common/wire/api.ts";
import type { ServerStream } from "../../../../../common/wire/api-services.ts";
import type { MethodRow } from "../../../../../common/wire/rpc.ts";
import { refusal } from "../../../../../common/wire/refusal.ts";
import type { StreamClass } from "../admission.ts";
import { type BugReports, bugToRefusal } from "../bugs.ts";
import type { StreamMeter } from "../stream-meter.ts";

/** What differs between the kinds of streams. */
export interface StreamRules {
  readonly admissionClass: StreamClass;
  /** Frames under way before the next is pulled. A frame that is larger goes alone. */
  readonly unsentBytesMax: number;
  /** What a service that stops by itself says; undefined: that all is said, which is no refusal. */
  readonly atEnd: Refusal | undefined;
}

export interface PumpOptions<Request, Frame> {
  readonly rules: StreamRules;
  readonly row: MethodRow<Request, Frame>;
  readonly service: ServerStream<Request, Frame>;
  readonly reports: BugReports;
}

/** Where frames go: a stream of their own, or a share of one. */
export interface FrameSink {
  readonly peer: string;
  readonly meter: StreamMeter;
  write(frame: Buffer, onTaken: () => void): void;
  /** "done": all is said. Not called when the reader is gone. */
  finish(ending: Refusal | "done"): void;
}

/** A reader that takes nothing for so long keeps what the service has ready for it. */
const STALLED_MS = 30_000;
const STALLED = refusal(
  "TRANSIENT",
  `the client read nothing from the stream for ${STALLED_MS} ms; resume it with the last token`,
);

const ENDED = Symbol("ended");

export class FramePump<Request, Frame> {
  readonly #sink: FrameSink;
  readonly #options: PumpOptions<Request, Frame>;
  readonly #aborter = new AbortController();
  /** undefined: running. null: the client is gone, nobody reads a reason. "done": all said. */
  #ending: Refusal | "done" | null | undefined;
  /** Wakes whoever waits below when the stream is to end. */
  #wake: (() => void) | undefined;
  #unsentBytes = 0;
  #onSent: (() => void) | undefined;

  constructor(sink: FrameSink, options: PumpOptions<Request, Frame>) {
    this.#sink = sink;
    this.#options = options;
  }

  end(reason: Refusal | "done" | null): void {
    if (this.#ending !== undefined) return;
    this.#ending = reason;
    this.#wake?.();
  }

  /** Resolves when the stream is over and the service's iterator is closed. Never rejects. */
  async run(request: Request): Promise<void> {
    const { row, service, reports } = this.#options;
    let iterator: AsyncIterator<Result<Frame, Refusal>> | undefined;
    try {
      iterator = service(request, {
        caller: this.#sink.meter.caller,
        signal: this.#aborter.signal,
        peer: this.#sink.peer,
      })[Symbol.asyncIterator]();
      await this.#pump(iterator);
    } catch (error) {
      this.end(bugToRefusal(error, row.path, reports));
    }
    if (this.#ending) this.#sink.finish(this.#ending);
    // A service that waits for its next change is woken by the signal; only then can it return.
    this.#aborter.abort();
    try {
      await iterator?.return?.();
    } catch (error) {
      bugToRefusal(error, row.path, reports);
    }
  }

  async #pump(iterator: AsyncIterator<Result<Frame, Refusal>>): Promise<void> {
    const { rules } = this.#options;
    while (this.#ending === undefined) {
      const next = await this.#unlessEnded(iterator.next());
      if (next === ENDED) return;
      if (next.done === true) return this.end(rules.atEnd ?? "done");
      if (!next.value.ok) return this.end(next.value.error);
      const frame = this.#options.row.encodeAnswer(next.value.value);
      const noRoom = this.#sink.meter.refusalFor(frame);
      if (noRoom === undefined) this.#write(frame);
      else await this.#writeWhenRoom(frame, noRoom);
      while (this.#unsentBytes > rules.unsentBytesMax && this.#ending === undefined) {
        const stalled = setTimeout(() => this.end(STALLED), STALLED_MS);
        await this.#unlessEnded(new Promise<void>((resolve) => (this.#onSent = resolve)));
        clearTimeout(stalled);
      }
    }
  }

  async #writeWhenRoom(frame: Buffer, noRoom: Refusal): Promise<void> {
    const { connection } = this.#sink.meter;
    let onWritten = (): void => {};
    const waiting = {
      frame,
      hasRoom: () => connection.hasAnswerRoom(),
      send: () => {
        this.#write(frame);
        onWritten();
      },
    };
    if (!connection.waiting.add(waiting)) return this.end(noRoom);
    await this.#unlessEnded(new Promise<void>((resolve) => (onWritten = resolve)));
    connection.waiting.remove(waiting);
  }

  /** A write that a cancellation overtakes is never called back; nobody waits for it then. */
  #write(frame: Buffer): void {
    this.#unsentBytes += frame.length;
    this.#sink.write(frame, () => {
      this.#unsentBytes -= frame.length;
      this.#onSent?.();
    });
  }

  /** Not a race of promises: one that lives as long as the stream would collect its waiters. */
  #unlessEnded<T>(promise: Promise<T>): Promise<T | typeof ENDED> {
    return new Promise((resolve, reject) => {
      this.#wake = () => resolve(ENDED);
      promise.then(resolve, reject);
      if (this.#ending !== undefined) resolve(ENDED);
    });
  }
}
