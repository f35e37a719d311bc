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
import type { DecodedRequests } from "../decoded-requests.ts";
import { DuplexStream } from "./duplex-stream.ts";
import type { OpenStream } from "./watch-handler.ts";

/** Of one stream, under way at the service. */
const BATCHES_MAX = 64;
/** Answers that the connection has not taken. */
const UNSENT_BYTES_MAX = 1024 * 1024;

export interface LookupStreamOptions {
  readonly service: Pick<DirectoryService, "lookupBatch">;
  readonly admission: Admission;
  readonly decoded: DecodedRequests;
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
  readonly #answers: { readonly answer: StreamedRoutes; readonly charge: number }[] = [];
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
      onOver: () => {
        this.#aborter.abort();
        this.#goOn();
      },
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
    const { decoded } = this.#options;
    const charge = decoded.admit(request.value, false);
    const lookups =
      charge === undefined ? { ...request.value, batch: failed(decoded.noRoom) } : request.value;
    void this.#answer(lookups).then((answer) => {
      meter.keepRequest(-bytes.length);
      // An answer is about as large as its batch, so the charge lasts until it is encoded.
      this.#answers.push({ answer, charge: charge ?? 0 });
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
    const { decoded } = this.#options;
    if (this.#stream?.isOver !== false) {
      for (const { charge } of this.#answers.splice(0)) decoded.release(charge);
      return;
    }
    while (this.#unsentBytes <= UNSENT_BYTES_MAX) {
      const next = this.#answers.shift();
      if (next === undefined) break;
      this.#batches--;
      decoded.release(next.charge);
      this.#write(next.answer);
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
