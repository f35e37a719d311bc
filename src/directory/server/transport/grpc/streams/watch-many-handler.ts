/**
 * Several watches on one stream (decision 0024). Each has a slot and a pump as if it were alone. A
 * frame counts as taken when the connection has it and the client has said so: the first bounds
 * this process's memory whatever the client says, the second keeps a slow watch out of the way.
 */

import type { ServerDuplexStream } from "@grpc/grpc-js";
import { failed, type Result } from "../../../../../common/base/result.ts";
import type { Refusal, WatchFrame, WatchRequest } from "../../../../../common/wire/api.ts";
import type { DirectoryService } from "../../../../../common/wire/api-services.ts";
import { STREAM_WATCHES_MAX } from "../../../../../common/wire/limits.ts";
import { METHODS } from "../../../../../common/wire/methods.ts";
import { refusal } from "../../../../../common/wire/refusal.ts";
import { frameOfWatch, WATCH_MANY } from "../../../../../common/wire/streams/watch-many.ts";
import { type Admission, overloaded } from "../admission.ts";
import type { BugReports } from "../bugs.ts";
import { DuplexStream } from "./duplex-stream.ts";
import { FramePump, type FrameSink } from "./frame-pump.ts";
import { meterOf } from "../stream-meter.ts";
import { type OpenStream, WATCH_RULES } from "./watch-handler.ts";

/** Last words that the connection has not taken; with so many the client is not read from. */
const UNSENT_ENDS_MAX = 64;
const CANCELLED = refusal("TRANSIENT", "the watch was cancelled; resume it with the last token");

export interface WatchManyOptions {
  readonly service: Pick<DirectoryService, "watch">;
  readonly admission: Admission;
  readonly reports: BugReports;
  readonly streams: Set<OpenStream>;
}

interface SharingWatch {
  readonly pump: FramePump<WatchRequest, WatchFrame>;
  /** For each frame of which the client has not said that it is taken, oldest first. */
  readonly untaken: (() => void)[];
}

export function watchManyHandler(
  options: WatchManyOptions,
): (call: ServerDuplexStream<Buffer, Buffer>) => void {
  return (call) => {
    new SharedStream(call, options).run();
  };
}

class SharedStream {
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #options: WatchManyOptions;
  readonly #watches = new Map<number, SharingWatch>();
  /** Of watches, ended ones too, whose frames may lie here: each says that they no longer do. */
  readonly #unflushed = new Set<() => void>();
  #stream: DuplexStream | undefined;
  #unsentEnds = 0;

  constructor(call: ServerDuplexStream<Buffer, Buffer>, options: WatchManyOptions) {
    this.#call = call;
    this.#options = options;
  }

  run(): void {
    this.#stream = DuplexStream.open(this.#call, {
      ...this.#options,
      admissionClass: "sharedWatches",
      onOver: () => this.#watches.forEach(({ pump }) => pump.end(null)),
    });
    if (this.#stream === undefined) return;
    this.#call.on("data", (bytes: Buffer) => this.#take(bytes));
    this.#call.on("end", () => this.#finishIfIdle());
    this.#call.on("cancelled", () => this.#unflushed.forEach((onFlushed) => onFlushed()));
  }

  #take(bytes: Buffer): void {
    if (this.#stream?.isOver !== false) return;
    const decoded = WATCH_MANY.decodeRequest(bytes);
    if (!decoded.ok) return this.#stream.refuse(decoded.error);
    const step = decoded.value;
    const watch = this.#watches.get(step.id);
    switch (step.kind) {
      case "start": {
        if (watch === undefined) return this.#start(step.id, step.request, bytes.length);
        const message = `id ${step.id} belongs to an open watch; give each watch its own id`;
        return this.#stream.refuse(refusal("INVALID", message, { field: "id" }));
      }
      case "taken":
        return watch?.untaken.splice(0, step.frames).forEach((onTaken) => onTaken());
      case "cancel":
        return watch?.pump.end(CANCELLED);
    }
  }

  #start(id: number, request: Result<WatchRequest, Refusal>, requestBytes: number): void {
    if (!request.ok) return this.#end(id, request.error);
    const { admission, reports, service } = this.#options;
    const meter = meterOf(this.#call);
    const full =
      this.#watches.size < STREAM_WATCHES_MAX
        ? admission.enter("watch", meter)
        : overloaded("watches on one stream", STREAM_WATCHES_MAX);
    if (full !== undefined) return this.#end(id, full);
    // The slot is free when the service has ended and nothing of the watch lies here any more.
    const leave = atSecondCall(() => admission.leave("watch", meter.connection));
    const onFlushed = (): void => {
      if (this.#unflushed.delete(onFlushed)) leave();
    };
    this.#unflushed.add(onFlushed);
    const untaken: (() => void)[] = [];
    const sink: FrameSink = {
      peer: this.#call.getPeer(),
      meter,
      write: (frame, onTaken) => {
        if (this.#stream?.isOver !== false) return;
        const onEither = atSecondCall(onTaken);
        untaken.push(onEither);
        this.#stream.write(frameOfWatch(id, frame), onEither);
      },
      finish: (ending) => this.#end(id, ending === "done" ? CANCELLED : ending, onFlushed),
    };
    const row = METHODS.directory.watch;
    const pump = new FramePump(sink, { rules: WATCH_RULES, row, service: service.watch, reports });
    this.#watches.set(id, { pump, untaken });
    meter.keepRequest(requestBytes);
    void pump.run(request.value).then(() => {
      meter.keepRequest(-requestBytes);
      leave();
    });
  }

  #end(id: number, reason: Refusal, onFlushed?: () => void): void {
    this.#watches.delete(id);
    if (this.#stream?.isOver !== false) return;
    if (++this.#unsentEnds >= UNSENT_ENDS_MAX) this.#call.pause();
    this.#stream.write(WATCH_MANY.encodeAnswer({ id, outcome: failed(reason) }), () => {
      onFlushed?.();
      if (--this.#unsentEnds < UNSENT_ENDS_MAX) this.#call.resume();
    });
    this.#finishIfIdle();
  }

  #finishIfIdle(): void {
    if (this.#call.readableEnded && this.#watches.size === 0) this.#stream?.finish();
  }
}

function atSecondCall(run: () => void): () => void {
  let calls = 0;
  return () => {
    if (++calls === 2) run();
  };
}
