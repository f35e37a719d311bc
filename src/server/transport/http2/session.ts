/**
 * The server's side of one HTTP/2 connection (RFC 9113), as far as gRPC needs it: no push, and no
 * priorities. Node's own session spends so much on each stream that refusing calls could fill the
 * thread (decision 0064). This one has those members of Node's ServerHttp2Session that grpc-js uses
 * for keep-alive and shutdown, and emits `close` once.
 */

import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { TokenBucket } from "../../../base/token-bucket.ts";
import type { Clock } from "../../../replica/ports.ts";
import { type Frame, FrameReader } from "./frame-reader.ts";
import { FrameWriter } from "./frame-writer.ts";
import { HeaderDecoder, type RequestHeaders } from "./header-decoder.ts";
import {
  CODE,
  ConnectionError,
  demand,
  FLAG,
  FRAME,
  NO_BYTES,
  PAYLOAD_BYTES_MAX,
  SETTING,
  UINT31_MAX,
  uint32,
  WINDOW_BYTES_DEFAULT,
} from "./protocol.ts";
import { Stream, type StreamHost } from "./stream.ts";

export type StreamListener = (stream: Stream, headers: RequestHeaders) => void;

export interface SessionOptions {
  readonly clock: Clock;
  readonly streamsMax: number;
  readonly onStream: StreamListener;
}

/**
 * Resets of open streams and changes of settings cost the server far more than the client.
 * Released client libraries rely on this rate (client/grpc/reset-budget.ts).
 */
export const COSTLY_FRAMES = { burst: 1_000, perSecond: 33 } as const;
/**
 * The connection's window is wide, so that a renewal does not wait in the client behind the
 * requests of other calls. The streams' windows and meters are what bounds memory.
 */
const RECEIVE_WINDOW_BYTES = 4 * 1024 * 1024;
/** After so many bytes, a connection leaves the rest of the event loop's turn to the others. */
const TURN_BYTES = 256 * 1024;
/** How long a client has to read why its connection failed. */
const LINGER_MS = 1_000;

export class Session extends EventEmitter implements StreamHost {
  readonly socket: Socket;
  readonly writer: FrameWriter;
  /** The client was sent a GOAWAY, and new streams are refused. */
  closed = false;
  destroyed = false;
  readonly #options: SessionOptions;
  readonly #reader = new FrameReader((frame) => this.#onFrame(frame));
  readonly #decoder = new HeaderDecoder();
  readonly #costlyFrames: TokenBucket;
  /** A busy Map would keep ended calls alive in its discarded tables until a full collection. */
  readonly #streams: Record<number, Stream> = {};
  #streamCount = 0;
  #lastSeenId = 0;
  #lastAcceptedId = 0;
  /** Data for which the client has had no window update. */
  #receivedBytes = 0;
  #turnBytes = 0;
  #onPong: ((error: null) => void) | undefined;

  constructor(socket: Socket, options: SessionOptions) {
    super();
    this.socket = socket;
    this.writer = new FrameWriter(socket);
    this.#options = options;
    this.#costlyFrames = new TokenBucket({ ...COSTLY_FRAMES, nowMs: options.clock.nowMs() });
    const limit = uint32(Math.min(options.streamsMax, UINT31_MAX));
    this.writer.frame(FRAME.settings, 0, 0, Buffer.of(0, SETTING.maxConcurrentStreams, ...limit));
    this.writer.frame(
      FRAME.windowUpdate,
      0,
      0,
      uint32(RECEIVE_WINDOW_BYTES - WINDOW_BYTES_DEFAULT),
    );
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    for (const event of ["end", "error", "close"]) socket.on(event, () => this.destroy());
  }

  streams(): readonly Stream[] {
    return Object.values(this.#streams);
  }

  /** Only one ping may be unanswered at a time. */
  ping(onPong: (error: null) => void): boolean {
    this.#onPong = onPong;
    this.writer.frame(FRAME.ping, 0, 0, Buffer.alloc(8));
    return true;
  }

  /** Lets the open streams finish, and then closes the connection. */
  close(onClosed?: () => void): void {
    if (onClosed !== undefined) this.once("close", onClosed);
    if (this.closed) return;
    this.#goAway(CODE.noError, "");
    this.#endIfDrained();
  }

  destroy(): void {
    this.socket.destroy();
    this.#abort();
  }

  release(streamId: number): void {
    if (this.#streams[streamId] === undefined) return;
    delete this.#streams[streamId];
    this.#streamCount--;
    this.#endIfDrained();
  }

  #read(chunk: Buffer): void {
    try {
      if (!this.destroyed) this.#reader.read(chunk);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.#goAway(error.code, error.message);
      this.#endIfDrained();
      this.#abort();
      setTimeout(() => this.destroy(), LINGER_MS).unref();
    }
    this.#turnBytes += chunk.length;
    if (this.#turnBytes < TURN_BYTES) return;
    this.#turnBytes = 0;
    this.socket.pause();
    setImmediate(() => {
      if (!this.writer.isBacklogged) this.socket.resume();
    });
  }

  /** Priorities and frames of unknown types are ignored (§5.3.2, §5.5). */
  #onFrame(frame: Frame): void {
    if (this.destroyed) return;
    switch (frame.type) {
      case FRAME.headers:
        return this.#onHeaders(frame);
      case FRAME.data:
        return this.#onData(frame);
      case FRAME.windowUpdate:
        return this.#onWindowUpdate(frame);
      case FRAME.reset:
        return this.#onReset(frame);
      case FRAME.settings:
        return this.#onSettings(frame);
      case FRAME.ping:
        return this.#onPing(frame);
      case FRAME.goAway:
        return this.close();
    }
  }

  #onHeaders({ flags, streamId, payload }: Frame): void {
    const headers = this.#decoder.decode(payload);
    const isLast = (flags & FLAG.endStream) !== 0;
    if (streamId <= this.#lastSeenId) {
      // These are a request's trailers, which gRPC has no use for.
      const open = this.#find(streamId);
      const isValid = isLast && typeof headers !== "number";
      return this.#resetOnError(open, isValid ? open?.receive(NO_BYTES, 0, true) : CODE.protocol);
    }
    this.#lastSeenId = streamId;
    const stream = new Stream(this, streamId);
    if (typeof headers === "number") return stream.close(headers);
    if (!headers[":method"] || !headers[":scheme"] || !headers[":path"]) {
      return stream.close(CODE.protocol);
    }
    if (this.closed || this.#streamCount >= this.#options.streamsMax) {
      return stream.close(CODE.refusedStream);
    }
    this.#lastAcceptedId = streamId;
    this.#streams[streamId] = stream;
    this.#streamCount++;
    this.#options.onStream(stream, headers);
    if (isLast) stream.receive(NO_BYTES, 0, true);
  }

  #onData({ flags, streamId, payload, length }: Frame): void {
    this.#receivedBytes += length;
    if (4 * this.#receivedBytes >= RECEIVE_WINDOW_BYTES) {
      this.writer.frame(FRAME.windowUpdate, 0, 0, uint32(this.#receivedBytes));
      this.#receivedBytes = 0;
    }
    const stream = this.#find(streamId);
    this.#resetOnError(stream, stream?.receive(payload, length, (flags & FLAG.endStream) !== 0));
  }

  #onWindowUpdate({ streamId, payload }: Frame): void {
    const bytes = payload.readInt32BE(0) & UINT31_MAX;
    if (streamId === 0) {
      demand(bytes > 0, CODE.protocol, "a window update must not be 0");
      return this.writer.widenWindow(bytes);
    }
    const stream = this.#find(streamId);
    this.#resetOnError(stream, stream?.widenWindow(bytes));
  }

  #onReset({ streamId }: Frame): void {
    const stream = this.#find(streamId);
    if (stream?.closed === false && !stream.isFreeToCancel) this.#countCostlyFrame();
    stream?.abort();
  }

  #onSettings({ flags, payload }: Frame): void {
    if ((flags & FLAG.ack) !== 0) return;
    this.#countCostlyFrame();
    const windowBytesBefore = this.writer.streamWindowBytes;
    for (let at = 0; at < payload.length; at += 6) {
      const setting = payload.readUInt16BE(at);
      const value = payload.readUInt32BE(at + 2);
      if (setting === SETTING.initialWindowSize) {
        demand(value <= UINT31_MAX, CODE.flowControl, "a window must stay below 2 GiB");
        this.writer.streamWindowBytes = value;
      } else if (setting === SETTING.maxFrameSize) {
        const isValid = value >= PAYLOAD_BYTES_MAX && value < 2 ** 24;
        demand(isValid, CODE.protocol, "the frame size must be from 16 KiB to 16 MiB");
      } else if (setting === SETTING.enablePush) {
        demand(value <= 1, CODE.protocol, "ENABLE_PUSH must be 0 or 1");
      }
    }
    this.writer.frame(FRAME.settings, FLAG.ack, 0, NO_BYTES);
    if (this.writer.streamWindowBytes <= windowBytesBefore) return;
    for (const stream of this.streams()) stream.sendData();
  }

  #onPing({ flags, payload }: Frame): void {
    if ((flags & FLAG.ack) === 0) {
      return this.writer.frame(FRAME.ping, FLAG.ack, 0, Buffer.from(payload));
    }
    const onPong = this.#onPong;
    this.#onPong = undefined;
    onPong?.(null);
  }

  /** Returns undefined for a closed stream, whose frames may have been on their way already. */
  #find(streamId: number): Stream | undefined {
    demand(streamId <= this.#lastSeenId, CODE.protocol, "a stream must begin with HEADERS");
    return this.#streams[streamId];
  }

  /** A reset that the client provokes counts like one that it sends. */
  #resetOnError(stream: Stream | undefined, code: number | undefined): void {
    if (stream === undefined || code === undefined) return;
    this.#countCostlyFrame();
    stream.close(code);
  }

  #countCostlyFrame(): void {
    const isAllowed = this.#costlyFrames.take(1, this.#options.clock.nowMs()) === 0;
    demand(isAllowed, CODE.enhanceYourCalm, "too many resets or settings; cancel fewer calls");
  }

  #goAway(code: number, why: string): void {
    this.closed = true;
    const parts = [uint32(this.#lastAcceptedId), uint32(code), Buffer.from(why)];
    this.writer.frame(FRAME.goAway, 0, 0, Buffer.concat(parts));
  }

  #endIfDrained(): void {
    if (this.closed && this.#streamCount === 0) this.writer.afterWrite(() => this.socket.end());
  }

  #abort(): void {
    if (this.destroyed) return;
    this.closed = this.destroyed = true;
    for (const stream of this.streams()) stream.abort();
    process.nextTick(() => this.emit("close"));
  }
}
