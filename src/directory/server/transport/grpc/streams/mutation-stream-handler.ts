/**
 * One stream of mutations (Ownership.Mutate). Each call in it is served like a unary call, and the
 * outcomes that are ready together leave in one message. A client that does not take its outcomes
 * is not read from.
 *
 * The stream ends with OK only when every call that was started has its outcome. Clients rely on
 * that: they treat the other calls as not applied. A server that stops ends it with OK too, because
 * an error status can overtake outcomes in the client's gRPC library.
 */

import { Metadata, type ServerDuplexStream } from "@grpc/grpc-js";
import { failed, type Result } from "../../../../../common/base/result.ts";
import type { Refusal } from "../../../../../common/wire/api.ts";
import { DEADLINE_MS_DEFAULT, DEADLINE_MS_MAX } from "../../../../../common/wire/limits.ts";
import {
  BATCH_BYTES,
  MUTATION_STREAM,
  type StreamedCall,
  type StreamedOutcome,
} from "../../../../../common/wire/streams/mutation-stream.ts";
import { refusal } from "../../../../../common/wire/refusal.ts";
import type { Admission } from "../admission.ts";
import { DuplexStream } from "./duplex-stream.ts";
import { serveCall, type UnaryMethod } from "../serve-call.ts";
import type { OpenStream } from "./watch-handler.ts";

/** Outcomes that the connection has not taken. */
const UNSENT_BYTES_MAX = 1024 * 1024;
/** What an error is assumed to take when a batch is filled; the largest has 7,500 bytes. */
const ERROR_BYTES = 512;

const NO_SUCH_MUTATION = refusal("INVALID", "method is not a unary mutation of this server", {
  field: "method",
});

export interface MutationStreamOptions {
  /** By path. */
  readonly methods: ReadonlyMap<unknown, UnaryMethod>;
  readonly admission: Admission;
  readonly streams: Set<OpenStream>;
}

type Call = ServerDuplexStream<Buffer, Buffer>;
type Outcome = Result<Buffer, Refusal>;

export function mutationStreamHandler(options: MutationStreamOptions): (call: Call) => void {
  return (call) => new MutationStream(call, options).run();
}

class MutationStream {
  readonly #call: Call;
  readonly #options: MutationStreamOptions;
  readonly #aborter = new AbortController();
  readonly #isAbandoned = (): boolean => this.#stream?.isOver === true;
  #stream: DuplexStream | undefined;
  /** Calls whose outcome has not been written. */
  #open = 0;
  #ready: StreamedOutcome[] = [];
  #readyBytes = 0;
  #readyRefusals = 0;
  #unsentBytes = 0;
  #unsentRefusals = 0;
  /** No more calls are started: the stream is to end with OK ("end"), or to fail. */
  #ending: Refusal | "end" | undefined;

  constructor(call: Call, options: MutationStreamOptions) {
    this.#call = call;
    this.#options = options;
  }

  run(): void {
    const stream = DuplexStream.open(this.#call, {
      ...this.#options,
      admissionClass: "mutationStream",
      onOver: () => this.#aborter.abort(),
      onClosing: () => this.#endWith("end"),
    });
    if (stream === undefined) return;
    this.#stream = stream;
    // Once headers are out, the limits below this handler reset the stream instead of refusing it.
    this.#call.sendMetadata(new Metadata());
    this.#call.on("end", () => this.#endWith("end"));
    this.#call.on("data", (bytes: Buffer) => this.#take(stream, bytes));
  }

  #take(stream: DuplexStream, bytes: Buffer): void {
    if (stream.isOver || this.#ending !== undefined) return;
    const batch = MUTATION_STREAM.decodeRequest(bytes);
    if (!batch.ok) return this.#endWith(batch.error);
    const { calls } = batch.value;
    let left = calls.length;
    this.#open += left;
    stream.meter.keepRequest(bytes.length);
    const settle = (id: number, outcome: Outcome): void => {
      if (--left === 0) stream.meter.keepRequest(-bytes.length);
      this.#gather(id, outcome);
    };
    for (const call of calls) {
      const served = this.#serve(call);
      if (served instanceof Promise) void served.then((outcome) => settle(call.id, outcome));
      else settle(call.id, served);
    }
  }

  /** Most calls of a flood are refused, so a refusal costs no promise. */
  #serve(call: StreamedCall): Outcome | Promise<Outcome> {
    const method = this.#options.methods.get(call.method);
    if (method?.row.mutates !== true) return failed(NO_SUCH_MUTATION);
    const timeoutMs = Math.min(call.timeoutMs || DEADLINE_MS_DEFAULT, DEADLINE_MS_MAX);
    if (method.admissionClass === "mutation") {
      const refused = this.#options.admission.refusalOnStream(timeoutMs, this.#unsentRefusals);
      if (refused !== undefined) {
        this.#readyRefusals++;
        return failed(refused);
      }
    }
    return serveCall(method, call.request, {
      timeoutMs,
      caller: this.#stream?.meter.caller,
      signal: this.#aborter.signal,
      isAbandoned: this.#isAbandoned,
    });
  }

  #gather(id: number, outcome: Outcome): void {
    const response = outcome.ok ? outcome.value : undefined;
    const count = this.#ready.push({ id, response, error: outcome.ok ? undefined : outcome.error });
    this.#readyBytes += response?.length ?? ERROR_BYTES;
    if (this.#readyBytes >= BATCH_BYTES) this.#flush();
    // After the other promises that the same log entries have resolved.
    else if (count === 1) process.nextTick(() => this.#flush());
  }

  #flush(): void {
    const outcomes = this.#ready;
    const refusals = this.#readyRefusals;
    this.#ready = [];
    this.#readyRefusals = 0;
    this.#readyBytes = 0;
    if (outcomes.length === 0 || this.#stream?.isOver !== false) return;
    const bytes = MUTATION_STREAM.encodeAnswer({ outcomes });
    this.#open -= outcomes.length;
    this.#unsentRefusals += refusals;
    this.#unsentBytes += bytes.length;
    if (this.#unsentBytes > UNSENT_BYTES_MAX) this.#call.pause();
    this.#stream.write(bytes, () => {
      this.#unsentRefusals -= refusals;
      this.#unsentBytes -= bytes.length;
      if (this.#unsentBytes <= UNSENT_BYTES_MAX && this.#call.isPaused()) this.#call.resume();
      this.#endIfDone();
    });
  }

  #endWith(ending: Refusal | "end"): void {
    this.#ending ??= ending;
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.#ending === undefined || this.#open > 0 || this.#unsentBytes > 0) return;
    if (this.#ending === "end") this.#stream?.finish();
    else this.#stream?.refuse(this.#ending);
  }
}
