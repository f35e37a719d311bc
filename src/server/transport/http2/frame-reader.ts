/**
 * Cuts a client's bytes into HTTP/2 frames, and checks what needs no stream state: the preface,
 * lengths and stream ids (RFC 9113 §3.4, §6). It strips padding and priorities, and joins a header
 * block with its continuations.
 */

import { HEADER_BYTES_MAX } from "./header-decoder.ts";
import {
  CODE,
  demand,
  FLAG,
  FRAME,
  FRAME_HEADER_BYTES,
  NO_BYTES,
  PAYLOAD_BYTES_MAX,
  PREFACE,
  UINT31_MAX,
} from "./protocol.ts";

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  /** A view of a whole read from the socket. Copy it to keep it. */
  readonly payload: Buffer;
  /** The length as it was sent, with padding. Flow control counts this. */
  readonly length: number;
}

export const CONTINUATIONS_MAX = 8;
const PRIORITY_BYTES = 5;

export class FrameReader {
  readonly #onFrame: (frame: Frame) => void;
  #expected: "preface" | "settings" | "any" = "preface";
  /** The start of a frame whose end has not arrived. */
  #rest = NO_BYTES;
  /** A HEADERS frame that waits for a continuation. */
  #unfinished: Frame | undefined;
  #continuations = 0;

  constructor(onFrame: (frame: Frame) => void) {
    this.#onFrame = onFrame;
  }

  /** Throws ConnectionError, after which it must not be called again. */
  read(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    if (this.#expected === "preface") {
      const start = bytes.toString("latin1", 0, PREFACE.length);
      demand(PREFACE.startsWith(start), CODE.protocol, "this port speaks gRPC over HTTP/2");
      this.#rest = bytes;
      if (start !== PREFACE) return;
      this.#expected = "settings";
      at = PREFACE.length;
    }
    while (bytes.length - at >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(at, 3);
      demand(length <= PAYLOAD_BYTES_MAX, CODE.frameSize, "a frame must fit into 16 KiB");
      const end = at + FRAME_HEADER_BYTES + length;
      if (end > bytes.length) break;
      const type = bytes[at + 3] ?? 0;
      const flags = bytes[at + 4] ?? 0;
      const streamId = bytes.readInt32BE(at + 5) & UINT31_MAX;
      const payload = contentOf(type, flags, bytes.subarray(at + FRAME_HEADER_BYTES, end));
      this.#take({ type, flags, streamId, payload, length });
      at = end;
    }
    this.#rest = at === bytes.length ? NO_BYTES : Buffer.from(bytes.subarray(at));
  }

  #take(frame: Frame): void {
    const { type, flags } = frame;
    const isInOrder = this.#expected === "any" || type === FRAME.settings;
    demand(isInOrder, CODE.protocol, "the first frame must be SETTINGS");
    this.#expected = "any";
    demand(hasValidLength(frame), CODE.frameSize, "a frame must have the length of its type");
    demand(hasValidStream(frame), CODE.protocol, "a frame must be on a stream that suits its type");
    if (this.#unfinished !== undefined || type === FRAME.continuation) return this.#continue(frame);
    if (type !== FRAME.headers || (flags & FLAG.endHeaders) !== 0) return this.#onFrame(frame);
    this.#unfinished = frame;
    this.#continuations = 0;
  }

  #continue({ type, flags, streamId, payload }: Frame): void {
    const start = this.#unfinished;
    demand(
      start !== undefined && type === FRAME.continuation && streamId === start.streamId,
      CODE.protocol,
      "the frames of a header block must follow each other",
    );
    const joined = { ...start, payload: Buffer.concat([start.payload, payload]) };
    const fits =
      ++this.#continuations <= CONTINUATIONS_MAX && joined.payload.length <= HEADER_BYTES_MAX;
    demand(fits, CODE.enhanceYourCalm, "headers must fit into 64 KiB and nine frames");
    this.#unfinished = (flags & FLAG.endHeaders) === 0 ? joined : undefined;
    if (this.#unfinished === undefined) this.#onFrame(joined);
  }
}

function contentOf(type: number, flags: number, payload: Buffer): Buffer {
  if (type !== FRAME.data && type !== FRAME.headers) return payload;
  const isPadded = (flags & FLAG.padded) !== 0;
  const hasPriority = type === FRAME.headers && (flags & FLAG.priority) !== 0;
  if (!isPadded && !hasPriority) return payload;
  const start = (isPadded ? 1 : 0) + (hasPriority ? PRIORITY_BYTES : 0);
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  demand(start <= end, CODE.protocol, "padding and priority must fit into their frame");
  return payload.subarray(start, end);
}

function hasValidLength({ type, flags, length }: Frame): boolean {
  switch (type) {
    case FRAME.priority:
      return length === PRIORITY_BYTES;
    case FRAME.reset:
    case FRAME.windowUpdate:
      return length === 4;
    case FRAME.settings:
      return (flags & FLAG.ack) === 0 ? length % 6 === 0 : length === 0;
    case FRAME.ping:
      return length === 8;
    case FRAME.goAway:
      return length >= 8;
    default:
      return true;
  }
}

/** A client's streams have odd ids, and 0 stands for the connection. */
function hasValidStream({ type, streamId }: Frame): boolean {
  switch (type) {
    case FRAME.data:
    case FRAME.headers:
    case FRAME.reset:
      return streamId % 2 === 1;
    case FRAME.priority:
      return streamId !== 0;
    case FRAME.settings:
    case FRAME.ping:
    case FRAME.goAway:
      return streamId === 0;
    case FRAME.pushPromise:
      return false;
    default:
      return true;
  }
}
