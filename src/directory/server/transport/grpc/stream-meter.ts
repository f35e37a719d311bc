/**
 * The memory that one HTTP/2 stream holds, charged to its connection: requests from their first
 * byte until the handler is done with them, and answers until the client has taken them.
 *
 * When the connection has no room for answers, a large answer to a read is replaced by OVERLOADED,
 * and a large watch frame waits. Small answers are always sent, so renewals never wait for room.
 */

import { constants, type ServerHttp2Stream } from "node:http2";
import { defined } from "../../../../common/base/assert.ts";
import type { LinkedList } from "../../../../common/base/collections/linked-list.ts";
import { failed, type Result } from "../../../../common/base/result.ts";
import type { Caller } from "../../../../common/wire/api-services.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { callerOf } from "../auth/gate.ts";
import { systemClock } from "../system.ts";
import { overloaded } from "./admission.ts";
import { refusalToHeaders } from "./early-refusal.ts";
import { http2StreamOf } from "./http2-internals.ts";
import type { WaitingFrames } from "./streams/waiting-frames.ts";
import { REQUEST_BYTES_MAX } from "../../../../common/wire/limits.ts";

const PREFIX_BYTES = 5;
/** What the objects around a message cost, so that a flood of empty messages counts, too. */
const MESSAGE_OVERHEAD_BYTES = 256;
/** The most that deflate can expand its input. */
const INFLATION_MAX = 1_032;

const SMALL_ANSWER_BYTES = 4 * 1024;

export interface MeteredConnection {
  /** A meter is in this list until its stream closes. */
  readonly streams: LinkedList<StreamMeter>;
  readonly waiting: WaitingFrames;
  /** The connection's limit, for refusals. */
  readonly bytesMax: number;
  /** A negative number gives back. False: the connection is now above its limit. */
  addRequestBytes(bytes: number): boolean;
  addAnswerBytes(bytes: number): void;
  hasAnswerRoom(): boolean;
  onStreamClosed(): void;
}

interface Writable {
  write(bytes: Buffer, onTaken: () => void): unknown;
}

/** Not a WeakMap, whose values outlive minor collections, and with them all that a call held. */
const METER: unique symbol = Symbol("meter");

type MeteredStream = ServerHttp2Stream & { [METER]?: StreamMeter };

/** The meter of the call that a handler was given. */
export function meterOf(call: object): StreamMeter {
  return meterOfStream(http2StreamOf(call));
}

export function meterOfStream(stream: ServerHttp2Stream): StreamMeter {
  return defined((stream as MeteredStream)[METER], "every stream of the client port is metered");
}

export class StreamMeter {
  /** For the context of every service call that the stream makes. */
  readonly caller: Caller | undefined;
  readonly connection: MeteredConnection;
  readonly #stream: ServerHttp2Stream;
  readonly #requests = new RequestBytes();
  #keptBytes = 0;
  #chargedRequestBytes = 0;
  #answerBytes = 0;
  #readAtMs = 0;
  #isClosed = false;
  #wasRefused = false;

  /** From now on, {@link meterOfStream} finds the stream's meter. */
  static attach(stream: MeteredStream, connection: MeteredConnection): void {
    stream[METER] = new StreamMeter(stream, connection);
  }

  private constructor(stream: ServerHttp2Stream, connection: MeteredConnection) {
    this.caller = callerOf(stream);
    this.connection = connection;
    this.#stream = stream;
    const link = connection.streams.push(this);
    stream.on("data", (chunk: Buffer) => {
      // grpc-js discards what arrives after the status was sent.
      if (stream.writableEnded) return;
      this.#requests.receive(chunk);
      if (!this.#chargeRequests()) this.#refuse();
    });
    stream.on("close", () => {
      this.#isClosed = true;
      connection.addRequestBytes(-this.#chargedRequestBytes);
      connection.addAnswerBytes(-this.#answerBytes);
      link.remove();
      connection.onStreamClosed();
    });
  }

  /** The client was told that nothing was done, so the handler must do nothing. */
  get wasRefused(): boolean {
    return this.#wasRefused;
  }

  /** The handler took the next request, and keeps this many bytes until the stream closes. */
  takeRequest(keptBytes = 0): void {
    this.#requests.take();
    this.keepRequest(keptBytes);
  }

  /** Charges bytes of a request that the handler works on; a negative number gives them back. */
  keepRequest(bytes: number): void {
    this.#keptBytes += bytes;
    this.#chargeRequests();
  }

  /** The refusal to send in place of this answer, if there is no room for it. */
  refusalFor(answer: Buffer): Refusal | undefined {
    if (answer.length <= SMALL_ANSWER_BYTES || this.connection.hasAnswerRoom()) return undefined;
    return overloaded("bytes of unread answers", this.connection.bytesMax);
  }

  /** Charges a unary answer until the stream closes, or replaces it if there is no room. */
  admitAnswer(
    { mutates }: { readonly mutates: boolean },
    answer: Result<Buffer, Refusal>,
  ): Result<Buffer, Refusal> {
    if (!answer.ok) return answer;
    // A change has been applied by now, so its answer is sent even without room.
    const noRoom = mutates ? undefined : this.refusalFor(answer.value);
    if (noRoom !== undefined) return failed(noRoom);
    this.#chargeAnswers(answer.value.length);
    return answer;
  }

  /** Writes an answer, and charges it until the client has taken it. */
  write(call: Writable, answer: Buffer, onTaken: () => void): void {
    this.#chargeAnswers(answer.length);
    call.write(answer, () => {
      this.#chargeAnswers(-answer.length);
      onTaken();
    });
  }

  /** Resets the stream if the client has taken none of its answers for so long. */
  resetIfUnread(unreadMsMax: number): boolean {
    if (this.#answerBytes === 0 || this.#stream.closed) return false;
    if (systemClock.nowMs() - this.#readAtMs < unreadMsMax) return false;
    this.#stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    return true;
  }

  #chargeRequests(): boolean {
    if (this.#isClosed) return true;
    const added = this.#requests.held + this.#keptBytes - this.#chargedRequestBytes;
    this.#chargedRequestBytes += added;
    return this.connection.addRequestBytes(added);
  }

  #chargeAnswers(bytes: number): void {
    if (this.#isClosed) return;
    if (bytes < 0 || this.#answerBytes === 0) this.#readAtMs = systemClock.nowMs();
    this.#answerBytes += bytes;
    this.connection.addAnswerBytes(bytes);
  }

  #refuse(): void {
    const stream = this.#stream;
    this.#wasRefused = true;
    if (stream.closed || stream.destroyed) return;
    // A stream of requests may have calls under way, whose outcome a status would misstate.
    if (stream.headersSent) {
      // This may run within the stream's own read callback, which should return before a reset.
      setImmediate(() => stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM));
      return;
    }
    const full = overloaded("bytes of requests on one connection", this.connection.bytesMax);
    stream.respond(refusalToHeaders(full), { endStream: true });
    // Tells the client to stop sending.
    setImmediate(() => stream.close());
  }
}

// How many bytes of one stream's requests the server holds. It follows gRPC's framing (a flag byte
// and a 32-bit length before each message) without keeping any of the data.

class RequestBytes {
  /** The cost of each complete message that the handler has not taken, oldest first. */
  readonly #complete: number[] = [];
  #completeBytes = 0;
  /** Of the message that is arriving, with its prefix. */
  #receivedBytes = 0;
  #length = 0;
  #isCompressed = false;

  get held(): number {
    return this.#completeBytes + this.#receivedBytes;
  }

  receive(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      let step = 1;
      if (this.#receivedBytes === 0) this.#isCompressed = chunk[at] === 1;
      else if (this.#receivedBytes < PREFIX_BYTES)
        this.#length = this.#length * 256 + (chunk[at] ?? 0);
      else step = Math.min(chunk.length - at, PREFIX_BYTES + this.#length - this.#receivedBytes);
      at += step;
      this.#receivedBytes += step;
      if (this.#receivedBytes === PREFIX_BYTES + this.#length) this.#completeMessage();
    }
  }

  /** The handler has taken the oldest message. */
  take(): void {
    this.#completeBytes -= this.#complete.shift() ?? 0;
  }

  /** grpc-js inflates a message out of sight, so until it is taken it counts at its largest. */
  #completeMessage(): void {
    const bytes = this.#length * (this.#isCompressed ? INFLATION_MAX : 1);
    const cost = Math.min(bytes, REQUEST_BYTES_MAX) + MESSAGE_OVERHEAD_BYTES;
    this.#complete.push(cost);
    this.#completeBytes += cost;
    this.#receivedBytes = 0;
    this.#length = 0;
  }
}
