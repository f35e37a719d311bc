/**
 * One socket of a pool, which carries one request at a time. Each has an undici client of its own
 * that never gets a second socket, so undici can neither pipeline nor send a request again. A
 * connection without such a client is lent to one request of `node:http` after another.
 */

import type { Socket } from "node:net";
import type { Duplex, Readable } from "node:stream";
import { TLSSocket } from "node:tls";
import { defer } from "../client/grpc/event-loop.ts";
import type { ResponseHead } from "./response-head.ts";
import type { Dial, Endpoint, OutgoingRequest } from "./types.ts";
import { type Dispatch, type DispatchHandler, newClient, type OnConnected } from "./undici.ts";

const INTERIM = /^HTTP\/1\.[01] (1\d\d)/;
const END_OF_HEAD = "\r\n\r\n";
const STATUS_AT = "HTTP/1.1 ".length;
const DIGIT_1 = 0x31;

/** What a connection needs of its pool. */
export interface ConnectionOwner {
  readonly maxHeaderSize: number;
  dial(dial: Dial): void;
  forget(connection: Connection): void;
}

export interface ConnectionUser extends DispatchHandler {
  readonly hasResponse: boolean;
}

export class Connection implements DispatchHandler {
  readonly endpoint: Endpoint;
  socket: Duplex | undefined;
  /** undefined while the connection is idle. */
  user: ConnectionUser | undefined;
  /** It has carried a whole exchange. */
  isReused = false;
  /** It was idle before this request, and the pool has yet to check that a response has come. */
  isUnproven = false;
  usableUntilMs = 0;
  /** When it was last taken or released. */
  sinceMs = 0;
  /** When it was last taken. The server's idle time cannot have begun before that. */
  takenAtMs: number = performance.now();
  /** The keep-alive timeout that its last response has stated. */
  timeoutMs: number | undefined;
  readonly #owner: ConnectionOwner;
  #dispatch: Dispatch | undefined;
  #isClosed = false;

  constructor(owner: ConnectionOwner, endpoint: Endpoint) {
    this.#owner = owner;
    this.endpoint = endpoint;
  }

  get isOpen(): boolean {
    return this.socket !== undefined && this.socket.writable && this.socket.readable;
  }

  /** undici reads from this socket for as long as it is open, so `node:http` cannot use it. */
  get hasUndici(): boolean {
    return this.#dispatch !== undefined;
  }

  /** If undici rejects the request, the user has had the error when this returns. */
  dispatch(request: OutgoingRequest, stream: Readable | undefined): void {
    this.#dispatch ??= newClient(this.endpoint.origin, this.#owner.maxHeaderSize, this, (done) =>
      this.#connectClient(done),
    );
    this.#dispatch(request, stream);
  }

  onConnect(): void {
    this.user?.onConnect();
  }

  onHeaders(head: ResponseHead, resume: () => void): void {
    this.user?.onHeaders(head, resume);
  }

  onData(chunk: Buffer): boolean {
    return this.user?.onData(chunk) ?? true;
  }

  onComplete(trailers: unknown): void {
    this.user?.onComplete(trailers);
  }

  readonly onError = (error: Error): void => {
    const { user } = this;
    this.close();
    user?.onError((error as NodeJS.ErrnoException).code === "UND_ERR_SOCKET" ? hangUp() : error);
  };

  /** Gives the socket to `node:http`, as `#open` does. An idle one is used again. */
  lend(onReady: (socket: Duplex) => void): void {
    const { socket } = this;
    if (socket === undefined) return this.#open(onReady);
    (socket as Socket).ref();
    defer(() => {
      if (!socket.destroyed) onReady(socket.off("data", this.#onClose));
    });
  }

  /** Watches the socket after `node:http`, because bytes on an idle one answer no request. */
  takeBack(): void {
    if (this.isOpen) (this.socket as Socket).unref().on("data", this.#onClose);
  }

  /** Hands the socket over to a WebSocket. */
  detach(): void {
    this.socket?.off("error", this.onError).off("close", this.#onClose);
    this.socket = undefined;
    this.close();
  }

  /** The user is not told. */
  close(): void {
    this.#isClosed = true;
    this.user = undefined;
    this.socket?.destroy();
    this.#owner.forget(this);
  }

  readonly #onClose = (): void => {
    if (this.user === undefined) this.close();
    else this.onError(hangUp());
  };

  /** Calls `onReady` when bytes can reach the other side, and never before it returns. */
  #open(onReady: (socket: Duplex) => void): void {
    const onSocket = (socket: Duplex): void => {
      this.socket = socket;
      // These come before undici's listeners. It would take a reset for the end of a body.
      socket.on("error", this.onError).on("close", this.#onClose);
      if (this.#isClosed) return void socket.destroy();
      const run = (): void => {
        if (!socket.destroyed) onReady(socket);
      };
      if (socket instanceof TLSSocket) socket.once("secureConnect", run);
      else if ((socket as Socket).connecting) socket.once("connect", run);
      else defer(run);
    };
    this.#owner.dial({
      endpoint: this.endpoint,
      isAbandoned: () => this.#isClosed,
      onSocket,
      onError: (error) => defer(() => this.onError(error)),
    });
  }

  #connectClient(done: OnConnected): void {
    if (this.#isClosed || this.socket !== undefined) return done(hangUp(), null);
    this.#open((socket) => {
      done(null, socket);
      socket.on("data", (chunk: Buffer) => this.#hideContinue(chunk));
    });
  }

  /**
   * A client must accept status 100 even if it has not asked for it (RFC 9110 §15.2), but undici
   * closes the connection. It ignores status 109, and gets each chunk after this listener.
   */
  #hideContinue(chunk: Buffer): void {
    if (chunk[STATUS_AT] !== DIGIT_1 || this.user?.hasResponse !== false) return;
    for (let at = 0; ; at += END_OF_HEAD.length) {
      const status = INTERIM.exec(chunk.toString("latin1", at, at + STATUS_AT + 3))?.[1];
      if (status === "100") chunk.write("109", at + STATUS_AT);
      at = status === undefined ? -1 : chunk.indexOf(END_OF_HEAD, at);
      if (at < 0) return;
    }
  }
}

/** The error that `node:http` gives for a connection that closes before its response has ended. */
export function hangUp(): Error {
  return Object.assign(new Error("socket hang up"), { code: "ECONNRESET" });
}
