/**
 * Many gRPC streams that are only read, over a few connections of Node's own HTTP/2: of each
 * message the header's revision is looked at and nothing else, so that the servers have the
 * processors.
 */

import type { IncomingHttpHeaders } from "node:http";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";

const CONNECTIONS = 10;
/** Of every message on a gRPC stream: a flag and the length. */
const PREFIX_BYTES = 5;
/** The header comes first and is smaller. */
const HEAD_BYTES = 200;
const WINDOW_BYTES = 16 * 1024 * 1024;

export interface CrowdOptions {
  readonly address: string;
  readonly path: string;
  readonly request: Buffer;
  /** The stream ends when the client has nothing more to say: leave it open. */
  readonly staysOpen: boolean;
  /** Of the revision in the header, which is the first field of every message. */
  readonly revisionField: number;
  readonly count: number;
  readonly onRevision: (watcher: number, revision: number) => void;
}

export class WatchCrowd {
  /** Why a stream has ended; undefined: all are open. */
  problem: string | undefined;
  readonly #sessions: readonly ClientHttp2Session[];

  constructor(options: CrowdOptions) {
    const settings = { initialWindowSize: WINDOW_BYTES, enablePush: false };
    this.#sessions = Array.from({ length: CONNECTIONS }, () => {
      const session = connect(`http://${options.address}`, { settings });
      session.on("connect", () => session.setLocalWindowSize(WINDOW_BYTES));
      session.on("error", (error: Error) => this.#fail(error.message));
      return session;
    });
    for (let watcher = 0; watcher < options.count; watcher++) this.#open(watcher, options);
  }

  close(): void {
    for (const session of this.#sessions) session.destroy();
  }

  #fail(problem: string): void {
    this.problem ??= problem;
  }

  #open(watcher: number, { onRevision, path, request, revisionField, staysOpen }: CrowdOptions) {
    const session = this.#sessions[watcher % CONNECTIONS];
    if (session === undefined) return;
    const head = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
    const stream: ClientHttp2Stream = session.request({ ...head, ":path": path });
    const prefix = Buffer.alloc(PREFIX_BYTES);
    prefix.writeUInt32BE(request.length, 1);
    stream.write(Buffer.concat([prefix, request]));
    if (!staysOpen) stream.end();
    const messages = new MessageHeads((bytes) => {
      const revision = revisionIn(bytes, revisionField);
      if (revision !== undefined) onRevision(watcher, revision);
    });
    stream.on("data", (chunk: Buffer) => messages.push(chunk));
    stream.on("trailers", (trailers: IncomingHttpHeaders) => {
      this.problem ??= `a stream has ended: ${String(trailers["grpc-message"])}`;
    });
    stream.on("error", (error: Error) => this.#fail(error.message));
  }
}

/** The first bytes of each message in a stream of chunks. */
class MessageHeads {
  readonly #onHead: (bytes: Buffer) => void;
  /** Of the present message: its prefix, and as much as is looked at. */
  #head = Buffer.alloc(0);
  #toSkip = 0;

  constructor(onHead: (bytes: Buffer) => void) {
    this.#onHead = onHead;
  }

  push(chunk: Buffer): void {
    let rest = chunk;
    while (rest.length > 0) {
      if (this.#toSkip > 0) {
        const skipped = Math.min(this.#toSkip, rest.length);
        this.#toSkip -= skipped;
        rest = rest.subarray(skipped);
        continue;
      }
      const wanted = this.#wantedBytes() - this.#head.length;
      this.#head = Buffer.concat([this.#head, rest.subarray(0, wanted)]);
      rest = rest.subarray(wanted);
      if (this.#head.length < PREFIX_BYTES || this.#head.length < this.#wantedBytes()) continue;
      const length = this.#head.readUInt32BE(1);
      this.#onHead(this.#head.subarray(PREFIX_BYTES));
      this.#toSkip = PREFIX_BYTES + length - this.#head.length;
      this.#head = Buffer.alloc(0);
    }
  }

  #wantedBytes(): number {
    if (this.#head.length < PREFIX_BYTES) return PREFIX_BYTES;
    return PREFIX_BYTES + Math.min(HEAD_BYTES, this.#head.readUInt32BE(1));
  }
}

/** A varint field of the message's first field; undefined: it is not there. */
export function revisionIn(message: Buffer, field: number): number | undefined {
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = message[at++] ?? 0;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
  };
  if (varint() !== ((1 << 3) | 2)) return undefined;
  const end = varint() + at;
  while (at < end) {
    const tag = varint();
    const value = varint();
    if (tag === field << 3) return value;
    if ((tag & 7) === 2) at += value;
  }
  return undefined;
}
