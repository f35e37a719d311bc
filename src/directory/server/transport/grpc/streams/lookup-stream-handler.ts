/**
 * One stream of look-ups: every batch is a call of its own to the service and for admission, and is
 * answered when it is ready. A client that does not take answers is not read from, and costs this
 * process a bounded number of batches and bytes.
 */

import type { ServerDuplexStream } from "@grpc/grpc-js";
import { failed } from "../../../../../common/base/result.ts";
import type { Refusal } from "../../../../../common/wire/api.ts";
import type { DirectoryService } from "../../../../../common/wire/api-services.ts";
import {
  LOOKUP_STREAM,
  type StreamedLookups,
  type StreamedRoutes,
} from "../../../../../common/wire/streams/lookup-stream.ts";
import type { Admission } from "../admission.ts";
import { type BugReports, bugToRefusal } from "../bugs.ts";
import { DuplexStream } from "./duplex-stream.ts";
import type { OpenStream } from "./watch-handler.ts";

/** Of one stream, under way at the service. */
const BATCHES_MAX = 64;
/** Answers that the connection has not taken. */
const UNSENT_BYTES_MAX = 1024 * 1024;

export interface LookupStreamOptions {
  readonly service: Pick<DirectoryService, "lookupBatch">;
  readonly admission: Admission;
  readonly reports: BugReports;
  readonly streams: Set<OpenStream>;
}

export function lookupStreamHandler(
  options: LookupStreamOptions,
): (call: ServerDuplexStream<Buffer, Buffer>) => void {
  return (call) => {
    new LookupStream(call, options).run();
  };
}

class LookupStream {
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #options: LookupStreamOptions;
  readonly #aborter = new AbortController();
  #stream: DuplexStream | undefined;
  /** Taken, and not yet written. */
  #batches = 0;
  /** For as long as the connection has enough: as bytes they would be a hundred times larger. */
  readonly #answers: StreamedRoutes[] = [];
  #unsentBytes = 0;
  /** Nothing more is taken: the client has asked all ("end"), or the server is to close. */
  #ending: Refusal | "end" | undefined;

  constructor(call: ServerDuplexStream<Buffer, Buffer>, options: LookupStreamOptions) {
    this.#call = call;
    this.#options = options;
  }

  run(): void {
    this.#stream = DuplexStream.open(this.#call, {
      ...this.#options,
      admissionClass: "lookupStream",
      onOver: () => this.#aborter.abort(),
      onClosing: (reason) => this.#endWith(reason),
    });
    if (this.#stream === undefined) return;
    this.#call.on("end", () => this.#endWith("end"));
    this.#call.on("data", (bytes: Buffer) => this.#take(bytes));
  }

  #endWith(ending: Refusal | "end"): void {
    this.#ending ??= ending;
    this.#goOn();
  }

  #take(bytes: Buffer): void {
    if (this.#stream?.isOver !== false) return;
    const request = LOOKUP_STREAM.decodeRequest(bytes);
    if (!request.ok) return this.#stream.refuse(request.error);
    if (this.#ending !== undefined && this.#ending !== "end") {
      return this.#write({ id: request.value.id, outcome: failed(this.#ending) });
    }
    this.#batches++;
    if (!this.#hasRoom) this.#call.pause();
    const { meter } = this.#stream;
    meter.keepRequest(bytes.length);
    void this.#answer(request.value).then((answer) => {
      meter.keepRequest(-bytes.length);
      this.#answers.push(answer);
      this.#goOn();
    });
  }

  get #hasRoom(): boolean {
    return this.#batches < BATCHES_MAX && this.#unsentBytes <= UNSENT_BYTES_MAX;
  }

  #write(answer: StreamedRoutes): void {
    let bytes = LOOKUP_STREAM.encodeAnswer(answer);
    const noRoom = this.#stream?.meter.refusalFor(bytes);
    if (noRoom !== undefined)
      bytes = LOOKUP_STREAM.encodeAnswer({ id: answer.id, outcome: failed(noRoom) });
    this.#unsentBytes += bytes.length;
    this.#stream?.write(bytes, () => {
      this.#unsentBytes -= bytes.length;
      this.#goOn();
    });
  }

  #goOn(): void {
    if (this.#stream?.isOver !== false) return;
    while (this.#unsentBytes <= UNSENT_BYTES_MAX) {
      const answer = this.#answers.shift();
      if (answer === undefined) break;
      this.#batches--;
      this.#write(answer);
    }
    if (this.#ending === undefined) {
      if (this.#hasRoom && this.#call.isPaused()) this.#call.resume();
    } else if (this.#batches === 0 && this.#unsentBytes === 0) {
      if (this.#ending === "end") this.#stream.finish();
      else this.#stream.refuse(this.#ending);
    }
  }

  /** Never rejects. */
  async #answer({ batch, id, timeoutMs }: StreamedLookups): Promise<StreamedRoutes> {
    if (!batch.ok) return { id, outcome: batch };
    const { admission, reports, service } = this.#options;
    const full = admission.enter("other", { timeoutMs });
    if (full !== undefined) return { id, outcome: failed(full) };
    try {
      const context = {
        timeoutMs,
        signal: this.#aborter.signal,
        caller: this.#stream?.meter.caller,
      };
      return { id, outcome: await service.lookupBatch(batch.value, context) };
    } catch (error) {
      return { id, outcome: failed(bugToRefusal(error, LOOKUP_STREAM.path, reports)) };
    } finally {
      admission.leave("other");
    }
  }
}
