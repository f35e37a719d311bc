/**
 * One HTTP request and its response (decision 0110). undici sends it on a connection of the pool.
 * WebSocket handshakes and the requests that undici cannot express, such as `OPTIONS *`, go through
 * `node:http` on a connection of their own. Where undici cannot run, `node:http` sends every
 * request, on the pool's connections. No request that may have left is ever sent again.
 */

import type { ClientRequest as NodeRequest, IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { type Duplex, Readable } from "node:stream";
import { EMPTY_BYTES } from "../../common/base/bytes.ts";
import { defer } from "../client/grpc/event-loop.ts";
import { type Connection, type ConnectionUser, hangUp } from "./connection.ts";
import type { Pool } from "./pool.ts";
import { fieldsToTexts, type ResponseHead } from "./response-head.ts";
import { canRunUndici, nativeClientRequest } from "./surroundings.ts";
import type { BodySink, Endpoint, ExchangeHandler, OutgoingRequest } from "./types.ts";
import { BODY_METHODS } from "./undici.ts";

/** The headers wait so long for the first bytes of the body, with which undici sends them. */
const FIRST_BYTES_MS = 100;

const prepared = new WeakSet<Socket>();

/** The codes with which undici rejects a request before it sends anything. */
const UNSUPPORTED: ReadonlySet<unknown> = new Set([
  "UND_ERR_INVALID_ARG",
  "UND_ERR_NOT_SUPPORTED",
  // undici asserts that a Host header is well formed.
  "ERR_ASSERTION",
]);
const NO_CONTENT = 204;
const NOT_MODIFIED = 304;

export class HttpExchange implements ConnectionUser {
  /** The handler has held the response back. */
  isPaused = false;
  readonly #pool: Pool;
  readonly #endpoint: Endpoint;
  readonly #request: OutgoingRequest;
  readonly #handler: ExchangeHandler;
  readonly #upload: Upload | undefined;
  /** undefined once the exchange is over. */
  #connection: Connection | undefined;
  /** It outlasts the exchange, because a WebSocket goes on reading from it. */
  #socket: Duplex | undefined;
  #isSent = false;
  #resume: (() => void) | undefined;
  #head: ResponseHead | undefined;
  /** What is left of a response body that has a length. */
  #restBytes = NaN;
  #lastChunk: Buffer | undefined;

  constructor(pool: Pool, endpoint: Endpoint, request: OutgoingRequest, handler: ExchangeHandler) {
    this.#pool = pool;
    this.#endpoint = endpoint;
    this.#request = request;
    this.#handler = handler;
    if (request.isStreamed === true) this.#upload = new Upload(() => this.#sendHeadersAlone());
  }

  /** The whole request has been given to the connection. */
  get isWritten(): boolean {
    return this.#upload?.isEnded ?? this.#isSent;
  }

  get hasResponse(): boolean {
    return this.#head !== undefined;
  }

  get bytesRead(): number {
    return (this.#socket as Socket | undefined)?.bytesRead ?? 0;
  }

  /** Throws a TypeError if the method, the path or a header is not valid HTTP. */
  start(): void {
    const { isUnrepeatable = false, isUpgrade = false } = this.#request;
    if (isUpgrade) this.#sendWithNode();
    else if (canRunUndici())
      this.#sendWithUndici(this.#pool.take(this.#endpoint, isUnrepeatable, true));
    else this.#sendWithNode(() => this.#pool.take(this.#endpoint, isUnrepeatable, false));
  }

  /** undici runs one parser at a time, and the caller may be in that of another response. */
  resume(): void {
    defer(() => {
      if (!this.isPaused || this.#connection === undefined) return;
      this.isPaused = false;
      this.#resume?.();
    });
  }

  abort(): void {
    this.#leave()?.close();
  }

  onConnect(): void {
    this.#socket = this.#connection?.socket;
    if (this.#upload !== undefined) keepEarlyResponse(this.#socket);
    const sink = this.#isSent ? undefined : this.#upload;
    this.#isSent = true;
    this.#handler.onSending(sink);
  }

  onHeaders(head: ResponseHead, resume: () => void): void {
    const status = head.statusCode;
    if (status < 200) return this.#handler.onInterim?.(head);
    this.#restBytes = Number(head.headers["content-length"]);
    this.#onResponse(head, resume);
    // These have no body whatever length they state, but undici would report it as missing.
    if ((status === NOT_MODIFIED || status === NO_CONTENT) && this.#restBytes > 0) this.#end([]);
  }

  onData(chunk: Buffer): boolean {
    this.#restBytes -= chunk.length;
    // If undici paused at the last chunk, it would take a closing connection for a broken body.
    if (this.#restBytes === 0) this.#lastChunk = chunk;
    else if (!this.#handler.onData(chunk)) this.isPaused = true;
    return !this.isPaused;
  }

  onComplete(trailers: unknown): void {
    const connection = this.#leave();
    if (connection === undefined) return;
    if (this.isWritten) this.#pool.release(connection, this.#head?.headers["keep-alive"]);
    else connection.close();
    this.#handler.onEnd(this.#lastChunk, fieldsToTexts(trailers as Buffer[]));
  }

  onError(error: NodeJS.ErrnoException): void {
    const connection = this.#leave();
    if (connection === undefined) return;
    connection.close();
    if (!this.#isSent && UNSUPPORTED.has(error.code)) this.#sendWithNode();
    // The server has closed an idle connection just before the request was to be written.
    else if (!this.#isSent && connection.isReused) this.#sendOnNewConnection();
    else this.#handler.onError(error);
  }

  #sendOnNewConnection(): void {
    if (canRunUndici()) this.#sendWithUndici(this.#pool.add(this.#endpoint));
    else this.#sendWithNode(() => this.#pool.add(this.#endpoint));
  }

  #sendWithUndici(connection: Connection): void {
    this.#use(connection).dispatch(this.#request, this.#upload?.newStream());
  }

  /** undici has written nothing, because it holds the headers back until the body begins. */
  #sendHeadersAlone(): void {
    this.abort();
    this.#sendWithNode();
  }

  /** Without `take`, the request gets a connection of its own, which is closed afterwards. */
  #sendWithNode(take?: () => Connection): void {
    const { body, isUpgrade, method, path } = this.#request;
    const headers = take === undefined ? this.#request.headers : keepAliveHeaders(this.#request);
    const stream = this.#upload?.newStream();
    const createConnection = (
      _: unknown,
      done: (error: null, socket: Duplex) => void,
    ): undefined => {
      const connection = this.#use(take?.() ?? this.#pool.add(this.#endpoint));
      connection.lend((socket) => {
        this.onConnect();
        if (this.#connection === undefined) return;
        // From here on, the request reports failures. It may outlast its socket.
        connection.user = undefined;
        done(null, socket);
        if (stream === undefined) outgoing.end(typeof body === "string" ? Buffer.from(body) : body);
        else stream.pipe(outgoing).write(EMPTY_BYTES);
        this.#upload?.stopWaiting();
      });
    };
    const { maxHeaderSize } = this.#pool;
    // Tracing agents wrap `http.request`, and would damage a list of headers.
    const ClientRequest = nativeClientRequest();
    const outgoing = new ClientRequest({ createConnection, headers, maxHeaderSize, method, path });
    if (take !== undefined) outgoing.shouldKeepAlive = true;
    this.#listenTo(outgoing, take !== undefined);
    if (isUpgrade !== true) return;
    outgoing.on("upgrade", (incoming, socket, rest) => {
      if (rest.length > 0) socket.unshift(rest);
      const connection = this.#leave();
      connection?.detach();
      if (connection !== undefined) this.#handler.onUpgrade?.(incoming as ResponseHead, socket);
    });
  }

  #listenTo(outgoing: NodeRequest, isPooled: boolean): void {
    let response: IncomingMessage | undefined;
    const onClose = (): void => this.onError(hangUp());
    outgoing.on("error", (error) => response?.complete === true || this.onError(error));
    outgoing.on("close", () => response !== undefined || onClose());
    outgoing.on("information", (head) => this.#connection && this.#handler.onInterim?.(head));
    outgoing.on("response", (incoming) => {
      response = incoming;
      incoming.on("data", (chunk: Buffer) => {
        if (this.#connection !== undefined && !this.onData(chunk)) incoming.pause();
      });
      incoming.on("close", onClose).on("end", () => {
        if (isPooled && outgoing.writableFinished) this.#endAndRelease(incoming);
        else this.#end(incoming.rawTrailers);
      });
      if (this.#connection) this.#onResponse(incoming as ResponseHead, () => incoming.resume());
    });
  }

  #onResponse(head: ResponseHead, resume: () => void): void {
    this.#upload?.stopWaiting();
    this.#head = head;
    this.#resume = resume;
    this.#handler.onResponse(head);
  }

  /** By now, Node has let go of the socket, or has ended it if either side has asked for that. */
  #endAndRelease({ headers, rawTrailers }: IncomingMessage): void {
    const connection = this.#connection;
    if (connection?.isOpen !== true) return this.#end(rawTrailers);
    this.#leave();
    this.#pool.release(connection, headers["keep-alive"]);
    connection.takeBack();
    this.#handler.onEnd(undefined, rawTrailers);
  }

  /** Ends a complete response whose connection cannot be used again. */
  #end(rawTrailers: readonly string[]): void {
    if (this.#connection === undefined) return;
    this.abort();
    this.#handler.onEnd(undefined, rawTrailers);
  }

  #use(connection: Connection): Connection {
    connection.user = this;
    return (this.#connection = connection);
  }

  #leave(): Connection | undefined {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#upload?.stopWaiting();
    return connection;
  }
}

/**
 * Adds the headers that undici would. Without an agent, `node:http` would ask to close the
 * connection, and it would send a missing body in chunks.
 */
function keepAliveHeaders({ body, headers, isStreamed, method }: OutgoingRequest): string[] {
  const lacks = (name: RegExp): boolean =>
    !headers.some((one, at) => at % 2 === 0 && name.test(one));
  const list = [...headers];
  const lacksBody = body === undefined && isStreamed !== true && BODY_METHODS.has(method);
  if (lacksBody && lacks(/^content-length$/i)) list.push("Content-Length", "0");
  if (lacks(/^connection$/i)) list.push("Connection", "keep-alive");
  return list;
}

// A server that rejects an upload often answers and closes without reading the rest. Our next write
// then fails, and Node would destroy the socket with the answer still unread in it.

type Done = (error?: NodeJS.ErrnoException | null) => void;

/** Reports a write to a closed peer only after all that the peer has sent was read. */
function keepEarlyResponse(socket: unknown): void {
  if (!(socket instanceof Socket) || prepared.has(socket)) return;
  prepared.add(socket);
  // Node leaves a socket without a listener if an upload fails after its response has ended.
  socket.on("error", () => {});
  for (const name of ["_write", "_writev"]) {
    const write = Reflect.get(socket, name) as (...args: unknown[]) => void;
    Reflect.set(socket, name, (...args: unknown[]) => {
      const done = args.pop() as Done;
      write.call(socket, ...args, (error: Parameters<Done>[0]) => {
        const isClosed = error?.code === "EPIPE" || error?.code === "ECONNRESET";
        if (!isClosed || !socket.readable) return done(error);
        // The error goes first, or Node would take a body without a length for complete.
        socket.prependOnceListener("end", () => socket.emit("error", error));
      });
    });
  }
}

// A streamed request body on its way to an HTTP client, with backpressure. It outlives the stream
// that a client reads, so a request can change its connection until the first byte is written.

class Upload implements BodySink {
  needsDrain = false;
  onDrain: (() => void) | undefined;
  isEnded = false;
  readonly #onStalled: () => void;
  #stream: Readable | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** `onStalled` is called if the writer has asked for the headers to go, and no body follows. */
  constructor(onStalled: () => void) {
    this.#onStalled = onStalled;
  }

  /** Replaces the previous stream, to which nothing must have been written. */
  newStream(): Readable {
    const read = (): void => {
      if (!this.needsDrain) return;
      this.needsDrain = false;
      this.onDrain?.();
    };
    // The exchange hears of a failure from its socket.
    return (this.#stream = new Readable({ read }).on("error", () => {}));
  }

  write(chunk: Uint8Array): void {
    if (chunk.length === 0) return void (this.#timer = setTimeout(this.#onStalled, FIRST_BYTES_MS));
    this.stopWaiting();
    if (this.#stream?.push(chunk) === false) this.needsDrain = true;
  }

  end(): void {
    this.stopWaiting();
    this.isEnded = true;
    this.#stream?.push(null);
  }

  stopWaiting(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}
