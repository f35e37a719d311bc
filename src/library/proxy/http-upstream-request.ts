/**
 * An upstream request over HTTP: streams the request to a receiver and its response back, both with
 * backpressure. The response's headers are held until its first bytes come, so that a receiver
 * which dies in between leaves a request that can still be repeated.
 */

import type { Duplex } from "node:stream";
import { EMPTY_BYTES } from "../../common/base/bytes.ts";
import { isImmediateReal } from "../client/grpc/event-loop.ts";
import { toError } from "../request/errors.ts";
import { HttpExchange } from "../http-client/exchange.ts";
import type { Pool } from "../http-client/pool.ts";
import type { ResponseHead } from "../http-client/response-head.ts";
import type { BodySink, Endpoint, ExchangeHandler } from "../http-client/types.ts";
import { isEventStream } from "../http/response.ts";
import type { Call } from "./caller/call.ts";
import { answerHeaders, LARGE_RESPONSE, pairsOf, responseHeaders } from "./headers.ts";
import { UpstreamRequest, type UpstreamOptions } from "./upstream-request.ts";
import { Tunnel } from "./websocket/tunnel.ts";

/** It leaves room for two lost SYN packets, or for one lost answer of a name server. */
const CONNECT_MS = 7_000;
const OVERFLOWS: ReadonlySet<unknown> = new Set([
  "UND_ERR_HEADERS_OVERFLOW",
  "HPE_HEADER_OVERFLOW",
]);

const dueWrites: (() => void)[] = [];

export interface HttpUpstreamOptions extends UpstreamOptions {
  readonly onError?: ((error: Error) => void) | undefined;
  readonly onResponse?: (() => void) | undefined;
}

export class HttpUpstreamRequest extends UpstreamRequest implements ExchangeHandler {
  protected exchange: HttpExchange | undefined;
  readonly #listeners: HttpUpstreamOptions;
  #head: ResponseHead | undefined;
  #tunnel: Tunnel | undefined;
  #hasEvents = false;
  #hasDrainListener = false;

  constructor(call: Call, options: HttpUpstreamOptions) {
    super(call, options);
    this.#listeners = options;
  }

  /** Sends the call with these headers. It must be called once, right after the constructor. */
  send(pool: Pool, endpoint: Endpoint, headers: readonly string[]): this {
    const { body, isIdempotent, method, socket, url: path } = this.call;
    const request = {
      method,
      path,
      headers,
      isStreamed: body !== undefined,
      isUpgrade: socket !== undefined,
      isUnrepeatable: !isIdempotent,
    };
    this.exchange = new HttpExchange(pool, endpoint, request, this);
    this.exchange.start();
    return this;
  }

  override look(): void {
    super.look();
    if (!this.isReached && this.ageMs > CONNECT_MS) this.onError(new Error("connecting timed out"));
    else if (this.#head !== undefined && !this.isCommitted) this.#pass(EMPTY_BYTES);
  }

  override onCallerGone(): void {
    if (this.exchange?.isWritten === true) super.onCallerGone();
    else this.cut("the caller has left");
    if (this.isDiscarding) this.exchange?.resume();
  }

  onSending(sink: BodySink | undefined): void {
    if (!this.mayWrite()) return;
    this.isReached = true;
    if (sink !== undefined) this.call.body?.sendTo(sink, () => this.mayWrite());
    this.onSent();
  }

  onResponse(head: ResponseHead): void {
    this.#listeners.onResponse?.();
    this.#head = head;
    this.#hasEvents = isEndless(head);
    this.endPoll();
    if (this.#hasEvents) this.#pass(EMPTY_BYTES);
  }

  onData(chunk: Buffer): boolean {
    if (this.#pass(chunk)) return true;
    if (!this.#hasDrainListener) this.call.reply.writers.on("drain", () => this.exchange?.resume());
    this.#hasDrainListener = true;
    return false;
  }

  onEnd(last: Buffer | undefined, rawTrailers: readonly string[]): void {
    afterReading(() => this.#passEnd(last, rawTrailers));
  }

  onUpgrade(head: ResponseHead, far: Duplex): void {
    const near = this.call.socket;
    far.on("error", () => {});
    if (near === undefined || !this.mayWrite()) return void far.destroy();
    const upgrade = ["Connection", "Upgrade", "Upgrade", "websocket"];
    const headers = this.call.mark([...upgrade, ...responseHeaders(head)]);
    const lines = pairsOf(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    near.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join("")}\r\n`, "latin1");
    this.call.isUpgraded = true;
    this.#tunnel = new Tunnel({
      near,
      far,
      mayWrite: () => this.mayWrite(),
      onEnd: () => this.cut("the WebSocket has ended"),
    });
    this.commit(true);
  }

  onError(error: NodeJS.ErrnoException): void {
    if (this.isOver) return;
    this.#listeners.onError?.(error);
    this.cut(OVERFLOWS.has(error.code) ? LARGE_RESPONSE : this.describe(error));
  }

  /** A service takes every request that reaches it. */
  protected onSent(): void {
    this.accept();
  }

  protected describe({ code, message }: NodeJS.ErrnoException): string {
    const what = this.isReached ? "did not answer" : "cannot be reached";
    return `the service ${what} (${code ?? message})`;
  }

  protected abort(): void {
    this.exchange?.abort();
  }

  protected override closeResponse(isPlanned: boolean): void {
    if (this.#tunnel === undefined) super.closeResponse(isPlanned);
    else this.#tunnel.close(this.call.isClosed);
  }

  /** Returns false if the caller reads more slowly than the receiver sends. */
  #pass(chunk: Uint8Array): boolean {
    if (this.isDiscarding || !this.#mayPass()) return true;
    const { response, writers } = this.call.reply;
    const hasRoom = writers.write(chunk);
    // Compressing middleware adds this method, and holds events back until it is called.
    if (this.#hasEvents) (response as { flush?: () => void }).flush?.();
    return hasRoom;
  }

  /** It runs beside the writes of other responses, so it lets no error out. */
  #passEnd(last: Buffer | undefined, rawTrailers: readonly string[]): void {
    try {
      if (!this.#mayPass()) return;
      const { response, writers } = this.call.reply;
      if (rawTrailers.length > 0) response.addTrailers(pairsOf(rawTrailers));
      writers.end(last);
      this.end();
    } catch (error) {
      this.#cutUnwritable(error);
    }
  }

  #cutUnwritable(error: unknown): void {
    this.cut(`the response cannot be passed on (${toError(error).message})`);
  }

  #mayPass(): boolean {
    const [{ call }, head] = [this, this.#head];
    if (call.isClosed) this.cut("the caller has left");
    if (head === undefined || !this.mayWrite()) return false;
    if (this.isCommitted) return true;
    try {
      call.reply.head(
        head,
        call.mark(answerHeaders(head), head.statusCode),
        call.next !== undefined,
      );
    } catch (error) {
      this.#cutUnwritable(error);
      return false;
    }
    this.commit(this.#hasEvents);
    return true;
  }
}

/**
 * Runs the writes of one turn of the event loop back to back, once its sockets have been read. A
 * caller with several connections is then woken once and not for each response, which saves a busy
 * proxy about a tenth of its CPU time. It adds no timer, so a single response is not delayed.
 */
function afterReading(write: () => void): void {
  if (!isImmediateReal()) return write();
  if (dueWrites.push(write) > 1) return;
  setImmediate(() => {
    for (const due of dueWrites.splice(0)) due();
  });
}

function isEndless({ headers }: ResponseHead): boolean {
  return headers["content-length"] === undefined && isEventStream(headers["content-type"]);
}
