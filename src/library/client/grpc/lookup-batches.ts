/**
 * Look-ups at one server over one stream: what is asked for in one turn of the event loop goes as
 * one batch. Each caller has its own time and its own answer, as with a call for itself; what the
 * server finds wrong with a batch as such is no caller's refusal, and each then asks for itself.
 */

import type { ClientDuplexStream } from "@grpc/grpc-js";
import { defined } from "../../../common/base/assert.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type {
  LookupAnswer,
  LookupRequest,
  ReadOptions,
  Refusal,
} from "../../../common/wire/api.ts";
import type { CallContext, Unary } from "../../../common/wire/api-services.ts";
import {
  ITEMS_MAX,
  KEY_BYTES_MAX,
  NAME_CHARS_MAX,
  REQUEST_BYTES_MAX,
} from "../../../common/wire/limits.ts";
import { LOOKUP_STREAM, type StreamedRoutes } from "../../../common/wire/streams/lookup-stream.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { headerOfRoute } from "../../../common/wire/spans.ts";
import { afterListening } from "../calls/own-time.ts";
import { PROCESS_TIME } from "./process-time.ts";
import { realImmediate } from "./event-loop.ts";

/** Of the keys of one batch; what is around them has room beside. */
const BATCH_BYTES_MAX = REQUEST_BYTES_MAX / 4;
/**
 * Without an answer, late ones included. A server takes no more than twice as many from one stream:
 * those that wait for one group must not hold up the others.
 */
const BATCHES_MAX = 32;
/** A stream is a place at the server, and keeps this process alive. */
const IDLE_MS = 1_000;

type Answered = Result<LookupAnswer, Refusal>;
type Stream = ClientDuplexStream<Buffer, Buffer>;

export interface LookupBatchesOptions {
  readonly address: string;
  /** Starts a stream; a refusal when that can't be. */
  readonly open: () => Result<Stream, Refusal>;
  readonly toRefusal: (error: unknown, stream: Stream) => Refusal;
  readonly onClosed: (stream: Stream) => void;
  /** One look-up as a call for itself. */
  readonly alone: Unary<LookupRequest, LookupAnswer>;
}

interface Caller {
  readonly request: LookupRequest;
  readonly endMs: number;
  readonly settle: (answer: Answered | Promise<Answered>) => void;
}

interface Batch {
  readonly keyspace: string;
  readonly read: ReadOptions;
  readonly hashKeys: boolean;
  readonly isPosition: boolean | undefined;
  /** In the order of their keys; undefined: its time was over before the answer came. */
  readonly callers: (Caller | undefined)[];
  bytes: number;
}

interface SentBatch extends Batch {
  /** undefined: nobody waits for it any more. */
  stopTimer: (() => void) | undefined;
}

export class LookupBatches {
  readonly #options: LookupBatchesOptions;
  #gathering: Batch[] = [];
  readonly #sent = new Map<number, SentBatch>();
  #stream: Stream | undefined;
  #idle: NodeJS.Timeout | undefined;
  #lastId = 0;

  constructor(options: LookupBatchesOptions) {
    this.#options = options;
  }

  /** Always resolves, at the latest when the caller's time is over. */
  lookup(request: LookupRequest, context: CallContext): Promise<Answered> {
    // The server would refuse it, and with it all that is asked for in the same turn.
    if (!hasPlainFields(request) || !hasWholeNumbers(request.read) || request.group !== undefined)
      return this.#options.alone(request, context);
    return new Promise((settle) => {
      if (this.#gathering.length === 0) realImmediate(() => this.#sendAll());
      const batch = this.#batchFor(request);
      batch.callers.push({ request, endMs: performance.now() + context.timeoutMs, settle });
      batch.bytes += request.key.length;
    });
  }

  #batchFor({ hashKey: hashKeys = false, isPosition, key, keyspace, read }: LookupRequest): Batch {
    const last = this.#gathering.findLast(
      (batch) =>
        batch.keyspace === keyspace &&
        batch.hashKeys === hashKeys &&
        batch.isPosition === isPosition &&
        isSameLevel(batch.read, read),
    );
    const hasRoom =
      last !== undefined &&
      last.callers.length < ITEMS_MAX &&
      last.bytes + key.length <= BATCH_BYTES_MAX;
    if (hasRoom) return last;
    const batch = { keyspace, read, hashKeys, isPosition, callers: [], bytes: 0 };
    this.#gathering.push(batch);
    return batch;
  }

  #sendAll(): void {
    const batches = this.#gathering;
    this.#gathering = [];
    for (const batch of batches) this.#send(batch);
  }

  #send(batch: Batch): void {
    if (this.#sent.size >= BATCHES_MAX) return this.#askAlone(batch);
    const stream = this.#openStream();
    if (!stream.ok) return settleAll(batch, stream);
    const id = ++this.#lastId;
    const { callers, hashKeys, isPosition, keyspace, read } = batch;
    const asked = callers.flatMap((caller) => caller ?? []);
    const keys = asked.map(({ request }) => request.key);
    const leftMs = Math.max(...asked.map(({ endMs }) => endMs)) - performance.now();
    const timeoutMs = Math.max(1, Math.ceil(leftMs));
    clearTimeout(this.#idle);
    this.#sent.set(id, { ...batch, stopTimer: this.#armTimer(id, asked) });
    const lookups = { id, timeoutMs, batch: ok({ keyspace, keys, read, hashKeys, isPosition }) };
    stream.value.write(LOOKUP_STREAM.encodeRequest(lookups));
  }

  /** For whoever has the least time. */
  #armTimer(id: number, callers: readonly Caller[]): () => void {
    const endMs = Math.min(...callers.map((caller) => caller.endMs));
    return afterListening(PROCESS_TIME, Math.max(0, endMs - performance.now()), () =>
      this.#expire(id),
    );
  }

  #expire(id: number): void {
    const batch = defined(this.#sent.get(id), "a timer goes with its batch");
    const nowMs = performance.now();
    const { address } = this.#options;
    const late = refusal("TRANSIENT", `${address}: no answer in time; another server may answer`);
    for (const [at, caller] of batch.callers.entries()) {
      if (caller === undefined || caller.endMs > nowMs) continue;
      batch.callers[at] = undefined;
      caller.settle(failed(late));
    }
    const left = batch.callers.flatMap((caller) => caller ?? []);
    batch.stopTimer = left.length === 0 ? undefined : this.#armTimer(id, left);
  }

  #openStream(): Result<Stream, Refusal> {
    if (this.#stream !== undefined) return ok(this.#stream);
    const opened = this.#options.open();
    if (!opened.ok) return opened;
    const stream = opened.value;
    this.#stream = stream;
    stream.on("data", (bytes: Buffer) => this.#hear(bytes, stream));
    // Stays for good: the cancellation of a stream that is over arrives as an error, too.
    stream.on("error", (error) => this.#end(this.#options.toRefusal(error, stream), stream));
    stream.on("end", () => {
      const text = `${this.#options.address} closed the lookup stream`;
      this.#end(refusal("TRANSIENT", text), stream);
    });
    return opened;
  }

  #hear(bytes: Buffer, stream: Stream): void {
    const answer = LOOKUP_STREAM.decodeAnswer(bytes);
    if (answer.ok) return this.#onAnswer(answer.value);
    stream.cancel();
    this.#end(answer.error, stream);
  }

  #onAnswer({ id, outcome }: StreamedRoutes): void {
    const batch = this.#sent.get(id);
    if (batch === undefined) return;
    this.#sent.delete(id);
    batch.stopTimer?.();
    if (this.#sent.size === 0) this.#idle = setTimeout(() => this.#leave(), IDLE_MS);
    if (!outcome.ok) {
      const isOfAll = outcome.error.reason !== "INVALID" || batch.callers.length === 1;
      return isOfAll ? settleAll(batch, outcome) : this.#askAlone(batch);
    }
    const { positions, routeOfKey, routes, staleness } = outcome.value;
    for (const [at, caller] of batch.callers.entries()) {
      const route = routes[routeOfKey[at] ?? -1];
      if (route === undefined) caller?.settle(failed(this.#incomplete()));
      else
        caller?.settle(
          ok({
            header: headerOfRoute(outcome.value, route),
            route,
            staleness,
            position: positions?.[at],
          }),
        );
    }
  }

  #askAlone({ callers }: Batch): void {
    const nowMs = performance.now();
    for (const caller of callers) {
      if (caller === undefined) continue;
      const timeoutMs = Math.max(1, caller.endMs - nowMs);
      caller.settle(this.#options.alone(caller.request, { timeoutMs }));
    }
  }

  #incomplete(): Refusal {
    return refusal("INTERNAL", `${this.#options.address} has left keys of a batch unanswered`);
  }

  /** Nothing was asked for a while. */
  #leave(): void {
    const stream = this.#stream;
    if (stream === undefined || this.#sent.size > 0) return;
    this.#stream = undefined;
    stream.end();
    this.#options.onClosed(stream);
  }

  /** What is under way has no answer; the next look-up begins another stream. */
  #end(why: Refusal, stream: Stream): void {
    if (this.#stream !== stream) return;
    this.#stream = undefined;
    this.#options.onClosed(stream);
    clearTimeout(this.#idle);
    const batches = [...this.#sent.values()];
    this.#sent.clear();
    for (const batch of batches) {
      batch.stopTimer?.();
      // It has no place for another stream, or something in one of them was too much.
      if (why.reason === "OVERLOADED") this.#askAlone(batch);
      else settleAll(batch, failed(why));
    }
  }
}

function settleAll({ callers }: Batch, answer: Answered): void {
  for (const caller of callers) caller?.settle(answer);
}

function isSameLevel(a: ReadOptions, b: ReadOptions): boolean {
  if (a.kind === "atLeast")
    return b.kind === a.kind && a.revision === b.revision && a.group === b.group;
  if (a.kind === "local") return b.kind === a.kind && a.maxStalenessMs === b.maxStalenessMs;
  return b.kind === a.kind;
}

/** A lookup that is sent alone has its numbers checked, with an error that names the wrong one. */
function hasWholeNumbers(read: ReadOptions): boolean {
  if (read.kind === "atLeast") return isWhole(read.revision) && isWhole(read.group ?? 0);
  const boundMs = (read.kind === "local" ? read.maxStalenessMs : undefined) ?? Infinity;
  return boundMs === Infinity || (isWhole(boundMs) && boundMs > 0);
}

function isWhole(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function hasPlainFields(request: LookupRequest): boolean {
  const { hashKey = false, isPosition = false, key, keyspace } = request;
  const areFlags = typeof hashKey === "boolean" && typeof isPosition === "boolean";
  const isTyped = areFlags && key instanceof Uint8Array && typeof keyspace === "string";
  return isTyped && key.length <= KEY_BYTES_MAX && keyspace.length <= NAME_CHARS_MAX;
}
