/**
 * One HTTP/2 stream of the client port, with its two flow-control windows (RFC 9113 §5). It has
 * those members of Node's ServerHttp2Stream that grpc-js uses, and emits `data`, `end`,
 * `wantTrailers` and, exactly once, `close`. It starts paused, and never emits `error`.
 */

import { EventEmitter } from "node:events";
import type { OutgoingHttpHeaders } from "node:http2";
import type { Socket } from "node:net";
import type { Caller } from "../../../wire/api-services.ts";
import type { FrameWriter, Sender } from "./frame-writer.ts";
import { encodeHeaders, encodeTrailers } from "./header-encoder.ts";
import { CODE, FRAME, UINT31_MAX, uint32, WINDOW_BYTES_DEFAULT } from "./protocol.ts";

/** More chunks than this are joined, so that tiny frames cost little more than their bytes. */
const UNREAD_CHUNKS_MAX = 64;

export interface StreamHost {
  readonly socket: Socket;
  readonly writer: FrameWriter;
  /** The stream takes no more frames, and no longer counts against the limit. Idempotent. */
  release(streamId: number): void;
}

interface Unsent {
  bytes: Buffer;
  readonly onTaken: (() => void) | undefined;
}

export class Stream extends EventEmitter implements Sender {
  readonly session: StreamHost;
  /** The gate sets this. It stays undefined without TLS. */
  caller: Caller | undefined;
  /** The stream's meter is kept here, because a WeakMap entry for each call is expensive. */
  meter: object | undefined;
  /** Set for a call whose work is bounded by admission, however quickly clients cancel it. */
  isFreeToCancel = false;
  headersSent = false;
  writableEnded = false;
  /** The response is complete or the stream was reset. Nothing more is sent or delivered. */
  closed = false;
  readonly #id: number;
  #request: "open" | "ended" | "delivered" = "open";
  #isFlowing = false;
  #unread: Buffer[] = [];
  /** What the client has used of its window. */
  #receivedBytes = 0;
  #unsent: Unsent[] = [];
  /** The client's window updates less the data sent. The window is this plus the initial one. */
  #creditBytes = 0;

  constructor(session: StreamHost, id: number) {
    super();
    this.session = session;
    this.#id = id;
  }

  pause(): void {
    this.#isFlowing = false;
  }

  resume(): void {
    if (this.#isFlowing) return;
    this.#isFlowing = true;
    if (this.#receivedBytes > 0 || this.#request === "ended")
      process.nextTick(() => this.#deliver());
  }

  /** A Buffer is a block from `encodeHeaders`. Only the first response counts. */
  respond(headers: OutgoingHttpHeaders | Buffer, options?: { readonly endStream?: boolean }): void {
    if (this.closed || this.headersSent) return;
    this.headersSent = true;
    const block = Buffer.isBuffer(headers) ? headers : encodeHeaders(headers);
    if (options?.endStream === true) this.sendTrailers(block);
    else this.session.writer.headers(this.#id, block, false);
  }

  /** `onTaken` is not called for bytes that a reset overtakes. */
  write(bytes: Buffer, onTaken?: () => void): void {
    if (this.writableEnded) return;
    this.#unsent.push({ bytes, onTaken });
    this.sendData();
  }

  /** Emits `wantTrailers` once all data is on its way. */
  end(): void {
    if (this.writableEnded) return;
    this.writableEnded = true;
    if (this.#unsent.length === 0) this.emit("wantTrailers");
  }

  sendTrailers(trailers: OutgoingHttpHeaders | Buffer): void {
    if (this.closed) return;
    const { writer } = this.session;
    writer.headers(this.#id, Buffer.isBuffer(trailers) ? trailers : encodeTrailers(trailers), true);
    this.closed = this.writableEnded = true;
    if (this.#request !== "open") this.session.release(this.#id);
    writer.afterWrite(() => {
      // A client that is still sending is told to stop (§8.1).
      if (this.#request === "open") this.close(CODE.noError);
      this.emit("close");
    });
  }

  /** Resets the stream, unless both sides have ended it. */
  close(code: number): void {
    if (this.closed && this.#request !== "open") return;
    this.session.writer.frame(FRAME.reset, 0, this.#id, uint32(code));
    this.abort();
  }

  /** Ends the stream without a frame, because it was reset or its connection is gone. */
  abort(): void {
    if (!this.closed) process.nextTick(() => this.emit("close"));
    this.closed = this.writableEnded = true;
    this.#request = "delivered";
    this.#unread = [];
    this.#unsent = [];
    this.session.writer.forget(this);
    this.session.release(this.#id);
  }

  /** Takes a part of the request. Returns an error code if the client broke a rule with it. */
  receive(data: Buffer, windowBytes: number, isLast: boolean): number | undefined {
    if (this.#request !== "open") return CODE.streamClosed;
    this.#receivedBytes += windowBytes;
    if (this.#receivedBytes > WINDOW_BYTES_DEFAULT) return CODE.flowControl;
    if (isLast) this.#request = "ended";
    if (!this.closed) {
      if (data.length > 0) this.#unread.push(Buffer.from(data));
      if (this.#unread.length > UNREAD_CHUNKS_MAX) this.#unread = [Buffer.concat(this.#unread)];
      this.#deliver();
    } else if (isLast) this.session.release(this.#id);
    return undefined;
  }

  /** Returns an error code if the client was not allowed to send this update. */
  widenWindow(bytes: number): number | undefined {
    if (bytes === 0) return CODE.protocol;
    this.#creditBytes += bytes;
    if (this.#windowBytes() > UINT31_MAX) return CODE.flowControl;
    this.sendData();
    return undefined;
  }

  /** Sends as much as the windows allow. */
  sendData(): void {
    while (this.sendFrame());
  }

  sendFrame(): boolean {
    const next = this.#unsent[0];
    if (next === undefined || this.#windowBytes() <= 0) return false;
    const { writer } = this.session;
    const { bytes, onTaken } = next;
    const length = Math.min(writer.roomFor(this, bytes.length), this.#windowBytes());
    if (length === 0 && bytes.length > 0) return false;
    this.#creditBytes -= length;
    if (length < bytes.length) {
      writer.frame(FRAME.data, 0, this.#id, bytes.subarray(0, length));
      next.bytes = bytes.subarray(length);
      return true;
    }
    writer.frame(FRAME.data, 0, this.#id, bytes);
    this.#unsent.shift();
    if (onTaken !== undefined) writer.afterWrite(onTaken);
    if (this.writableEnded && this.#unsent.length === 0) this.emit("wantTrailers");
    return true;
  }

  #windowBytes(): number {
    return this.session.writer.streamWindowBytes + this.#creditBytes;
  }

  #deliver(): void {
    while (this.#isFlowing && !this.closed && this.#unread.length > 0) {
      this.emit("data", this.#unread.shift());
    }
    if (this.closed || this.#unread.length > 0) return;
    if (this.#request === "ended" && this.#isFlowing) {
      this.#request = "delivered";
      this.emit("end");
    } else if (this.#request === "open" && 2 * this.#receivedBytes > WINDOW_BYTES_DEFAULT) {
      this.session.writer.frame(FRAME.windowUpdate, 0, this.#id, uint32(this.#receivedBytes));
      this.#receivedBytes = 0;
    }
  }
}
