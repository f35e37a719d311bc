/**
 * Sends one server's mutations in batches on one stream (Ownership.Mutate), which saves both sides
 * an HTTP/2 stream per call. A caller cannot tell: each call has its own deadline and outcome.
 *
 * A batch holds the calls that were made while the previous one was being written. While the server
 * has many calls, a small batch also waits briefly for the previous one's answer, as in Nagle's
 * algorithm. Otherwise each answer from one shard's leader would start a smaller batch at every
 * leader, and each batch costs a disk sync on every replica.
 *
 * A call that is alone, with no stream open, goes as an ordinary unary call.
 */

import type { ClientDuplexStream } from "@grpc/grpc-js";
import { failed, type Result } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import {
  BATCH_BYTES,
  MUTATION_STREAM,
  type StreamedCall,
} from "../../../common/wire/streams/mutation-stream.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import type { MethodRow } from "../../../common/wire/rpc.ts";
import { LATE_MS } from "../calls/own-time.ts";
import { processTimers } from "./process-time.ts";

/** When a stream is opened, written and closed. */
export interface StreamTiming {
  /** A stream is opened for a call that follows another this closely. */
  readonly busyMs: number;
  /** An open stream takes a slot at the server, and keeps this process alive. */
  readonly idleMs: number;
  /** The longest that a small batch is held back. */
  readonly holdMs: number;
  /** `busyMs` and `idleMs` also count from an answer, so that slow answers close no stream. */
  readonly countsAnswers?: boolean;
}

export const BURSTS: StreamTiming = { busyMs: 100, idleMs: 1_000, holdMs: 20 };
/** Outlasts the default renewal interval, so that a storage node keeps its stream. */
export const RENEWALS: StreamTiming = {
  busyMs: 5_000,
  idleMs: 5_000,
  holdMs: 0,
  countsAnswers: true,
};
/** With fewer unanswered calls no batch is held back, so a light load keeps its latency. */
const CROWDED_CALLS = 16;
/** Worth a disk sync of its own. Holding larger batches would leave the server waiting for them. */
const FULL_BATCH = 64;
/** A call is held back for at most a tenth of its time. */
const HOLDS_PER_TIMEOUT = 10;
/** After a server has rejected the stream. It may have room again. */
const UNARY_ONLY_MS = 30_000;
/** Longer than the pauses between two calls of `standBy`. */
const STANDBY_MS = 15_000;
/** Deadlines are checked at most this often, because each check looks at every call. */
const SWEEP_MS_MIN = 10;

type Row = MethodRow<unknown, unknown>;
type Answered = Result<unknown, Refusal>;
type Stream = ClientDuplexStream<Buffer, Buffer>;

export interface MutationPipelineOptions extends StreamTiming {
  readonly address: string;
  readonly isConnected: () => boolean;
  /** False: no attempt to connect is under way, and there will be no callback. */
  readonly afterConnecting: (onEnded: () => void) => boolean;
  readonly open: () => Result<Stream, Refusal>;
  readonly toRefusal: (error: unknown, stream: Stream) => Refusal;
  readonly onClosed: (stream: Stream) => void;
  /** Makes one unary call. */
  readonly alone: (row: Row, request: Buffer, context: CallContext) => Promise<Answered>;
}

/** A class for the same reason as `Sent` in calls/attempt.ts. */
class Call {
  readonly row: Row;
  readonly request: Buffer;
  readonly context: CallContext;
  readonly endMs: number;
  readonly settle: (answer: Answered | Promise<Answered>) => void;

  constructor({ row, request, context, endMs, settle }: Call) {
    this.row = row;
    this.request = request;
    this.context = context;
    this.endMs = endMs;
    this.settle = settle;
  }
}

export class MutationPipeline {
  readonly #options: MutationPipelineOptions;
  #unsent: Call[] = [];
  readonly #sent = new SentCalls<Call>();
  #stream: Stream | undefined;
  #isWriting = false;
  #isConnecting = false;
  /** Calls in a row that have followed each other closely. */
  #burstCalls = 0;
  #isFlushPlanned = false;
  #hold: NodeJS.Timeout | undefined;
  #lastCallMs = -Infinity;
  #unaryUntilMs = -Infinity;
  #standbyUntilMs = -Infinity;
  #timer: NodeJS.Timeout | undefined;
  #timerDueMs = Infinity;

  constructor(options: MutationPipelineOptions) {
    this.#options = options;
  }

  /** Resolves, at the latest shortly after the timeout. undefined: make the call alone. */
  call(
    row: Row,
    request: Buffer,
    timeoutMs: number,
    context: CallContext,
  ): Promise<Answered> | undefined {
    const nowMs = performance.now();
    const isBusy = nowMs - this.#lastCallMs < this.#options.busyMs;
    this.#lastCallMs = nowMs;
    this.#burstCalls = isBusy ? this.#burstCalls + 1 : 1;
    const mayStream =
      this.#stream !== undefined ||
      (isBusy &&
        nowMs >= this.#unaryUntilMs &&
        (this.#options.isConnected() || this.#awaitConnection()));
    if (!mayStream || request.length > BATCH_BYTES) return undefined;
    return new Promise((settle) => {
      const endMs = nowMs + timeoutMs;
      this.#unsent.push(new Call({ row, request, context, endMs, settle }));
      this.#planFlush();
      this.#wakeAt(endMs, nowMs);
    });
  }

  /** Keeps a stream open without calls, because opening it costs a server several calls' work. */
  standBy(): void {
    const nowMs = performance.now();
    if (nowMs < this.#unaryUntilMs || !this.#options.isConnected()) return;
    // A stream that carries calls stays open by itself.
    if (this.#stream !== undefined && nowMs - this.#lastCallMs < this.#options.idleMs / 2) return;
    this.#standbyUntilMs = nowMs + STANDBY_MS;
    if (this.#open().ok) this.#wakeAt(this.#standbyUntilMs, nowMs);
  }

  /** Also for a call that was made alone. */
  readonly noteAnswer = (): void => {
    if (this.#options.countsAnswers === true) this.#lastCallMs = performance.now();
  };

  /**
   * A stream is opened only on a ready connection, because it could not tell later that its calls
   * were never sent. A large burst waits for one: as unary calls, it would overload both sides.
   */
  #awaitConnection(): boolean {
    if (this.#burstCalls <= CROWDED_CALLS) return false;
    this.#isConnecting ||= this.#options.afterConnecting(() => {
      this.#isConnecting = false;
      if (this.#options.isConnected()) return this.#flush();
      for (const call of this.#unsent.splice(0)) call.settle(this.#alone(call));
    });
    return this.#isConnecting;
  }

  #planFlush(): void {
    if (this.#isFlushPlanned || this.#isWriting || this.#unsent.length === 0) return;
    this.#isFlushPlanned = true;
    const flush = (): void => {
      this.#isFlushPlanned = false;
      this.#flush();
    };
    // A batch that has waited also takes the calls that this turn's answers bring about.
    if (this.#hold === undefined) process.nextTick(flush);
    else setImmediate(flush);
  }

  #flush(): void {
    if (this.#isWriting || this.#isConnecting || this.#unsent.length === 0) return;
    const { holdMs } = this.#options;
    // Older calls may be stuck, in a shard without a quorum, and must not hold up the others.
    const isAnswerDue = this.#sent.size >= CROWDED_CALLS && this.#sent.isLastOpen;
    const mayHold = holdMs > 0 && this.#unsent.length < FULL_BATCH;
    if (!mayHold || !isAnswerDue) return this.#write();
    const soonMs = performance.now() + HOLDS_PER_TIMEOUT * holdMs;
    if (this.#unsent.some(({ endMs }) => endMs < soonMs)) return this.#write();
    this.#hold ??= setTimeout(() => this.#write(), holdMs);
  }

  #endHold(): void {
    clearTimeout(this.#hold);
    this.#hold = undefined;
  }

  #write(): void {
    this.#endHold();
    if (this.#unsent.length === 0) return;
    const opened = this.#open();
    if (!opened.ok) return this.#unsent.splice(0).forEach((call) => call.settle(opened));
    const nowMs = performance.now();
    const calls: StreamedCall[] = [];
    let taken = 0;
    let bytes = 0;
    for (const call of this.#unsent) {
      if (calls.length === ITEMS_MAX || bytes >= BATCH_BYTES) break;
      taken++;
      if (call.endMs <= nowMs || isAbandoned(call.context)) {
        call.settle(this.#notSent());
        continue;
      }
      const { request, row } = call;
      const timeoutMs = Math.ceil(call.endMs - nowMs);
      calls.push({ id: this.#sent.add(call), method: row.path, timeoutMs, request });
      bytes += request.length;
    }
    this.#unsent.splice(0, taken);
    if (calls.length === 0) return;
    const stream = opened.value;
    this.#isWriting = true;
    stream.write(MUTATION_STREAM.encodeRequest({ calls }), () => {
      if (this.#stream !== stream) return;
      this.#isWriting = false;
      this.#flush();
    });
  }

  #open(): Result<Stream, Refusal> {
    if (this.#stream !== undefined) return { ok: true, value: this.#stream };
    const opened = this.#options.open();
    if (!opened.ok) return opened;
    const stream = opened.value;
    this.#stream = stream;
    // The server sends its headers before it starts any call.
    let isAccepted = false;
    stream.on("metadata", () => (isAccepted = true));
    stream.on("data", (bytes: Buffer) => this.#hear(bytes, stream));
    // Stays for good: the cancellation of a stream that is over arrives as an error, too.
    stream.on("error", (error) => {
      const why = this.#options.toRefusal(error, stream);
      // The server lacks the stream, has no room for it, or does not permit it.
      const isRejected = ["INVALID", "OVERLOADED", "DENIED"].includes(why.reason);
      if (isRejected && this.#stream === stream) {
        this.#unaryUntilMs = performance.now() + UNARY_ONLY_MS;
      }
      // A proxy may have made the status, and grpc-js drops undelivered outcomes when one arrives.
      if (isAccepted) this.#end(stream, this.#lost(`failed the stream (${why.message})`));
      else this.#end(stream, isRejected ? "sendAlone" : why);
    });
    // Follows the status OK only after every outcome, and any other status after its error.
    stream.on("end", () =>
      this.#end(stream, this.#notApplied("not started, the stream was closed")),
    );
    return opened;
  }

  #hear(bytes: Buffer, stream: Stream): void {
    const batch = MUTATION_STREAM.decodeAnswer(bytes);
    if (!batch.ok) {
      this.#end(stream, batch.error);
      return stream.cancel();
    }
    for (const { id, error, response = bytes.subarray(0, 0) } of batch.value.outcomes) {
      const call = this.#sent.take(id);
      call?.settle(error === undefined ? call.row.decodeAnswer(response) : failed(error));
    }
    this.#sent.trim();
    this.noteAnswer();
    this.#planFlush();
    if (this.#sent.size > 0) return;
    const idleAtMs = this.#lastCallMs + this.#options.idleMs;
    // Moving the timer now and then costs less than waking up to find the stream still in use.
    const isEarly = this.#timerDueMs < idleAtMs - this.#options.idleMs / 4;
    if (isEarly && this.#unsent.length === 0) this.#timerDueMs = Infinity;
    this.#wakeAt(idleAtMs, performance.now());
  }

  #end(stream: Stream, why: Refusal | "sendAlone"): void {
    if (this.#stream !== stream) return;
    this.#stream = undefined;
    this.#isWriting = false;
    this.#endHold();
    this.#options.onClosed(stream);
    clearTimeout(this.#timer);
    this.#timerDueMs = Infinity;
    const sent = this.#sent.takeAll();
    for (const call of sent) call.settle(why === "sendAlone" ? this.#alone(call) : failed(why));
    for (const call of this.#unsent.splice(0)) call.settle(this.#alone(call));
  }

  #alone({ context, endMs, request, row }: Call): Promise<Answered> {
    const timeoutMs = endMs - performance.now();
    return this.#options.alone(row, request, { signal: context.signal, timeoutMs });
  }

  #wakeAt(atMs: number, nowMs: number): void {
    if (atMs >= this.#timerDueMs) return;
    clearTimeout(this.#timer);
    this.#timerDueMs = atMs;
    const sweep = (): void => {
      // After a pause of this process, answers may lie in the socket.
      if (performance.now() - atMs > LATE_MS) processTimers.afterReading(() => this.#sweep());
      else this.#sweep();
    };
    // The stream keeps the process alive while there is one.
    this.#timer = setTimeout(sweep, Math.max(0, atMs - nowMs)).unref();
  }

  /** Fails the calls whose time is over, and closes a stream that is idle. */
  #sweep(): void {
    this.#timerDueMs = Infinity;
    const nowMs = performance.now();
    let nextMs = Infinity;
    let late: Answered | undefined;
    const overdue = this.#sent.takeAll(({ endMs }) => {
      if (endMs > nowMs) nextMs = Math.min(nextMs, endMs);
      return endMs <= nowMs;
    });
    for (const call of overdue)
      call.settle((late ??= failed(this.#lost("did not answer in time"))));
    this.#unsent = this.#unsent.filter((call) => {
      if (call.endMs > nowMs) nextMs = Math.min(nextMs, call.endMs);
      else call.settle(this.#notSent());
      return call.endMs > nowMs;
    });
    const stream = this.#stream;
    if (nextMs < Infinity) return this.#wakeAt(Math.max(nextMs, nowMs + SWEEP_MS_MIN), nowMs);
    if (stream === undefined) return;
    const idleAtMs = Math.max(this.#lastCallMs + this.#options.idleMs, this.#standbyUntilMs);
    if (nowMs < idleAtMs) return this.#wakeAt(idleAtMs, nowMs);
    this.#end(stream, this.#lost("was idle"));
    // Not `end()`, which a frozen server would never confirm.
    stream.cancel();
  }

  #lost(what: string): Refusal {
    const { address } = this.#options;
    const text = `${address} ${what}, the request may have been applied; repeat it unchanged`;
    return refusal("UNCERTAIN", text, { metadata: { address } });
  }

  #notSent(): Answered {
    return failed(this.#notApplied("not sent, the deadline had passed"));
  }

  #notApplied(why: string): Refusal {
    const { address } = this.#options;
    return refusal("TRANSIENT", `${address}: ${why}`, { metadata: { address } });
  }
}

/** Asking for a signal makes one, which costs more than the rest of a call. */
function isAbandoned(context: CallContext): boolean {
  return context.isAbandoned?.() ?? context.signal?.aborted === true;
}

// The unanswered calls of one stream, by consecutive ids. A Map would do, but V8 keeps replacing a
// busy Map's table, and the discarded tables carry finished calls into the old generation.

class SentCalls<Call> {
  /** From the oldest unanswered call on. Deadlines bound how long a gap can stay. */
  readonly #calls: (Call | undefined)[] = [];
  #firstId = 1;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get isLastOpen(): boolean {
    return this.#calls.at(-1) !== undefined;
  }

  /** Returns the call's id. */
  add(call: Call): number {
    this.#size++;
    return this.#firstId + this.#calls.push(call) - 1;
  }

  /** Removes a call. Call {@link trim} after a batch of these. */
  take(id: number): Call | undefined {
    const call = this.#calls[id - this.#firstId];
    if (call === undefined) return undefined;
    this.#calls[id - this.#firstId] = undefined;
    this.#size--;
    return call;
  }

  /** Removes the calls that pass a test, and returns them oldest first. */
  takeAll(isOver: (call: Call) => boolean = () => true): Call[] {
    const taken: Call[] = [];
    this.#calls.forEach((call, at) => {
      if (call === undefined || !isOver(call)) return;
      this.take(this.#firstId + at);
      taken.push(call);
    });
    this.trim();
    return taken;
  }

  trim(): void {
    const open = this.#calls.findIndex((call) => call !== undefined);
    this.#firstId += this.#calls.splice(0, open < 0 ? Infinity : open).length;
  }
}
