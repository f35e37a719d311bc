/**
 * The watches of one channel on as few streams as may be (decision 0024). A stream is always read.
 * What a watch has not asked for waits here, bounded by its window at the server, which moves on
 * only as frames are handed out. A stream ends with its last watch.
 */

import type { ClientDuplexStream } from "@grpc/grpc-js";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { Refusal, WatchFrame, WatchRequest } from "../../../common/wire/api.ts";
import type { DirectoryService } from "../../../common/wire/api-services.ts";
import { STREAM_WATCHES_MAX } from "../../../common/wire/limits.ts";
import { WATCH_MANY, type WatchStep } from "../../../common/wire/streams/watch-many.ts";
import { onAbort, returnable } from "../wait.ts";
import type { ResetBudget } from "./reset-budget.ts";

type Call = ClientDuplexStream<Buffer, Buffer>;
type Frame = Result<WatchFrame, Refusal>;

export interface SharedWatchesOptions {
  readonly open: () => Result<Call, Refusal>;
  readonly toRefusal: (error: unknown, call: Call) => Refusal;
  readonly onClosed: (call: Call) => void;
  readonly resets: ResetBudget;
}

export function sharedWatches(options: SharedWatchesOptions): DirectoryService["watch"] {
  let streams: readonly SharedStream[] = [];
  async function* frames(request: WatchRequest, signal: AbortSignal): AsyncGenerator<Frame, void> {
    if (signal.aborted) return;
    let stream = streams.find(({ hasRoom }) => hasRoom);
    if (stream === undefined) {
      const call = options.open();
      if (!call.ok) {
        yield call;
        return;
      }
      stream = new SharedStream(call.value, options);
      streams = [...streams.filter(({ isOver }) => !isOver), stream];
    }
    yield* stream.watch(request, signal);
  }
  return (request, { signal }) => returnable([signal], (ended) => frames(request, ended));
}

class SharedStream {
  isOver = false;
  readonly #call: Call;
  readonly #options: SharedWatchesOptions;
  readonly #listeners = new Map<number, (frame: Frame) => void>();
  /** Ids whose end has not come: cancelled watches, too, count at the server until then. */
  readonly #unended = new Set<number>();
  #lastId = 0;

  constructor(call: Call, options: SharedWatchesOptions) {
    this.#call = call;
    this.#options = options;
    const fail = (error: unknown): void => this.#fail(options.toRefusal(error, call));
    call.on("data", (bytes: Buffer) => this.#hear(bytes));
    call.on("error", fail);
    call.on("status", () => fail(new Error("the server ended the stream")));
  }

  get hasRoom(): boolean {
    return !this.isOver && this.#unended.size < STREAM_WATCHES_MAX;
  }

  async *watch(request: WatchRequest, signal: AbortSignal): AsyncGenerator<Frame, void> {
    const id = ++this.#lastId;
    const arrived: Frame[] = [];
    let wake = (): void => {};
    this.#listeners.set(id, (frame) => {
      arrived.push(frame);
      wake();
    });
    const forget = onAbort(signal, () => {
      this.#leave(id);
      wake();
    });
    this.#unended.add(id);
    this.#send({ id, kind: "start", request: ok(request) });
    try {
      while (!signal.aborted) {
        const frame = arrived.shift();
        if (frame === undefined) {
          await new Promise<void>((resolve) => (wake = resolve));
          continue;
        }
        this.#send({ id, kind: "taken", frames: 1 });
        yield frame;
        if (!frame.ok) return;
      }
    } finally {
      forget();
      this.#leave(id);
    }
  }

  #hear(bytes: Buffer): void {
    const answer = WATCH_MANY.decodeAnswer(bytes);
    if (!answer.ok) return this.#fail(answer.error);
    const { id, outcome } = answer.value;
    this.#listeners.get(id)?.(outcome);
    if (outcome.ok) return;
    this.#unended.delete(id);
    this.#leave(id);
  }

  #send(step: WatchStep): void {
    if (!this.isOver && this.#unended.has(step.id))
      this.#call.write(WATCH_MANY.encodeRequest(step));
  }

  #leave(id: number): void {
    if (!this.#listeners.delete(id)) return;
    if (this.#listeners.size > 0) return this.#send({ id, kind: "cancel" });
    const { onClosed, resets } = this.#options;
    if (this.isOver || resets.spend()) {
      this.#call.cancel();
      onClosed(this.#call);
    } else {
      // The server ends a half-closed stream once its last watch has ended.
      this.#send({ id, kind: "cancel" });
      this.#call.once("status", () => onClosed(this.#call)).end();
    }
    this.isOver = true;
  }

  #fail(reason: Refusal): void {
    this.isOver = true;
    for (const [id, tell] of this.#listeners) {
      tell(failed(reason));
      this.#leave(id);
    }
  }
}
