/**
 * The sending side of an HTTP/2 connection. The frames of one turn of the event loop leave in one
 * write, and one write is in progress at a time. Streams whose data finds no room, in the client's
 * window or in the next write, take turns frame by frame.
 */

import type { Duplex } from "node:stream";
import {
  CODE,
  demand,
  FLAG,
  FRAME,
  FRAME_HEADER_BYTES,
  PAYLOAD_BYTES_MAX,
  UINT31_MAX,
  WINDOW_BYTES_DEFAULT,
} from "./protocol.ts";

/** Once the next write has this much, large messages wait. A small answer overtakes them. */
const BATCH_BYTES = 512 * 1024;
const SMALL_BYTES = 1_024;
/** While more than this waits for the socket, the client's requests are not read. */
export const UNSENT_BYTES_MAX: number = 2 * 1024 * 1024;
/** What a waiting frame costs in memory beside its payload. */
const FRAME_OVERHEAD_BYTES = 128;
/** Sets the size of our header table to 0, which satisfies any limit that the client may set. */
const NO_TABLE = Buffer.of(0x20);

export interface Sender {
  /** Sends one frame of data, and returns whether it could. */
  sendFrame(): boolean;
}

export class FrameWriter {
  /** The window with which each stream starts, as the client's settings last gave it. */
  streamWindowBytes: number = WINDOW_BYTES_DEFAULT;
  readonly #socket: Duplex;
  readonly #waiting = new Set<Sender>();
  /** Senders of small messages, which get the next window first. */
  readonly #waitingSmall = new Set<Sender>();
  #windowBytes = WINDOW_BYTES_DEFAULT;
  /** For each payload: the frame's type and flags as one number, and then its stream id. */
  #heads: number[] = [];
  #payloads: Buffer[] = [];
  #payloadBytes = 0;
  #callbacks: (() => void)[] = [];
  /** Whether a write is planned or in progress. */
  #isBusy = false;
  #hasSentHeaders = false;

  constructor(socket: Duplex) {
    this.#socket = socket;
  }

  get isBacklogged(): boolean {
    return this.#payloadBytes + this.#payloads.length * FRAME_OVERHEAD_BYTES > UNSENT_BYTES_MAX;
  }

  /** The payload must not change until it is written. */
  frame(type: number, flags: number, streamId: number, payload: Buffer): void {
    if (type === FRAME.data) this.#windowBytes -= payload.length;
    this.#heads.push((type << 8) | flags, streamId);
    this.#payloads.push(payload);
    this.#payloadBytes += payload.length;
    if (this.isBacklogged) this.#socket.pause();
    this.#plan();
  }

  headers(streamId: number, block: Buffer, endsStream: boolean): void {
    let rest = this.#hasSentHeaders ? block : Buffer.concat([NO_TABLE, block]);
    this.#hasSentHeaders = true;
    let type: number = FRAME.headers;
    let flags = endsStream ? FLAG.endStream : 0;
    while (rest.length > PAYLOAD_BYTES_MAX) {
      this.frame(type, flags, streamId, rest.subarray(0, PAYLOAD_BYTES_MAX));
      rest = rest.subarray(PAYLOAD_BYTES_MAX);
      type = FRAME.continuation;
      flags = 0;
    }
    this.frame(type, flags | FLAG.endHeaders, streamId, rest);
  }

  /** How many bytes the sender may put into a frame now. If none, it is called when it may. */
  roomFor(sender: Sender, bytes: number): number {
    if (this.#hasRoom() || (bytes <= SMALL_BYTES && this.#windowBytes > 0)) {
      return Math.min(bytes, this.#windowBytes, PAYLOAD_BYTES_MAX);
    }
    (bytes <= SMALL_BYTES ? this.#waitingSmall : this.#waiting).add(sender);
    return 0;
  }

  forget(sender: Sender): void {
    this.#waitingSmall.delete(sender);
    this.#waiting.delete(sender);
  }

  widenWindow(bytes: number): void {
    this.#windowBytes += bytes;
    demand(this.#windowBytes <= UINT31_MAX, CODE.flowControl, "a window must stay below 2 GiB");
    this.#serveWaiting();
  }

  /** Calls back when the socket has taken all frames so far, or has failed. */
  afterWrite(callback: () => void): void {
    this.#callbacks.push(callback);
    this.#plan();
  }

  #hasRoom(): boolean {
    return this.#windowBytes > 0 && this.#payloadBytes < BATCH_BYTES;
  }

  #serveWaiting(): void {
    for (const sender of this.#waitingSmall) {
      if (this.#windowBytes <= 0) return;
      this.#waitingSmall.delete(sender);
      if (sender.sendFrame()) this.#waiting.add(sender);
    }
    for (const sender of this.#waiting) {
      if (!this.#hasRoom()) return;
      this.#waiting.delete(sender);
      if (sender.sendFrame()) this.#waiting.add(sender);
    }
  }

  #plan(): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    setImmediate(() => this.#flush());
  }

  #flush(): void {
    const bytes = this.#takeFrames();
    const callbacks = this.#callbacks;
    this.#callbacks = [];
    this.#serveWaiting();
    if (this.#socket.isPaused()) this.#socket.resume();
    const onWritten = (): void => {
      this.#isBusy = false;
      for (const callback of callbacks) callback();
      if (this.#payloads.length + this.#callbacks.length > 0) this.#plan();
    };
    if (bytes.length > 0 && this.#socket.writable) this.#socket.write(bytes, onWritten);
    else onWritten();
  }

  #takeFrames(): Buffer {
    const bytes = Buffer.allocUnsafe(
      this.#payloadBytes + FRAME_HEADER_BYTES * this.#payloads.length,
    );
    let at = 0;
    let head = 0;
    for (const payload of this.#payloads) {
      bytes.writeUIntBE(payload.length, at, 3);
      bytes.writeUInt16BE(this.#heads[head++] ?? 0, at + 3);
      bytes.writeUInt32BE(this.#heads[head++] ?? 0, at + 5);
      bytes.set(payload, at + FRAME_HEADER_BYTES);
      at += FRAME_HEADER_BYTES + payload.length;
    }
    this.#heads = [];
    this.#payloads = [];
    this.#payloadBytes = 0;
    return bytes;
  }
}
