/**
 * A leg over HTTP: streams the request to a receiver and its response back, both with backpressure.
 * The response's headers are held until its first bytes come, so that a receiver which dies in
 * between leaves a request that can still be repeated.
 */

import type { ClientRequest, IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { EMPTY_BYTES } from "../../common/base/bytes.ts";
import { toError } from "../errors.ts";
import { whenConnected } from "../http/dial.ts";
import type { Call } from "./caller/call.ts";
import { keepEarlyResponse } from "./early-response.ts";
import { isEventStream, pairsOf, responseHeaders } from "./headers.ts";
import { Leg, type LegOptions } from "./leg.ts";
import { Tunnel } from "./websocket/tunnel.ts";

/** It leaves room for two lost SYN packets, or for one lost answer of a name server. */
const CONNECT_MS = 7_000;

export interface HttpLegOptions extends LegOptions {
  readonly onError?: ((error: Error) => void) | undefined;
}

export class HttpLeg extends Leg {
  protected readonly outgoing: ClientRequest;
  readonly #onError: HttpLegOptions["onError"];
  #incoming: IncomingMessage | undefined;
  #tunnel: Tunnel | undefined;
  #hasEvents = false;

  /** Nothing must have been written to `outgoing`. */
  constructor(call: Call, outgoing: ClientRequest, options: HttpLegOptions) {
    super(call, options);
    this.outgoing = outgoing;
    this.#onError = options.onError;
    let isAnswered = false;
    outgoing.on("error", (error) => {
      if (this.#incoming?.complete !== true) this.#onBroken(error);
    });
    outgoing.on("close", () => {
      if (!isAnswered && this.#tunnel === undefined) this.#onBroken();
    });
    outgoing.on("response", (incoming) => {
      isAnswered = true;
      if (!this.isOver) this.onResponse(incoming);
    });
    const { socket } = call;
    if (socket !== undefined) {
      outgoing.on("upgrade", (incoming, far, head) => {
        if (head.length > 0) far.unshift(head);
        this.onUpgrade(
          incoming,
          socket,
          far.on("error", () => {}),
        );
      });
    }
    whenConnected(outgoing, () => this.#send());
  }

  override look(): void {
    super.look();
    if (!this.isReached && this.ageMs > CONNECT_MS)
      this.#onBroken(new Error("connecting timed out"));
    else if (this.#incoming !== undefined && !this.isCommitted)
      this.#pass(this.#incoming, EMPTY_BYTES);
  }

  override onCallerGone(): void {
    if (this.outgoing.writableEnded) super.onCallerGone();
    else this.cut("the caller has left");
    if (this.isDiscarding) this.#incoming?.resume();
  }

  /** The caller reads more slowly than the receiver has sent. */
  protected get isHeldBack(): boolean {
    return this.#incoming?.isPaused() === true;
  }

  /** A service takes every request that reaches it. */
  protected onSent(): void {
    this.accept();
  }

  protected describe({ code, message }: NodeJS.ErrnoException): string {
    const what = this.isReached ? "did not answer" : "cannot be reached";
    return `the service ${what} (${code ?? message})`;
  }

  protected onResponse(incoming: IncomingMessage): void {
    const { reply } = this.call;
    this.#incoming = incoming;
    this.#hasEvents = isEndless(incoming);
    this.endPoll();
    incoming.on("data", (chunk: Buffer) => {
      // Ending with the last chunk saves a system call.
      if (incoming.complete && incoming.readableLength === 0) this.#finish(incoming, chunk);
      else this.#pass(incoming, chunk);
    });
    incoming.on("close", () => this.#onBroken());
    incoming.on("end", () => this.#finish(incoming));
    reply.writers.on("drain", () => incoming.resume());
    if (this.#hasEvents) this.#pass(incoming, EMPTY_BYTES);
  }

  protected onUpgrade(incoming: IncomingMessage, near: Duplex, far: Duplex): void {
    if (!this.mayWrite()) return void far.destroy();
    const headers = this.call.mark([
      "Connection",
      "Upgrade",
      "Upgrade",
      "websocket",
      ...responseHeaders(incoming),
    ]);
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

  protected abort(): void {
    if (this.#tunnel === undefined) this.outgoing.destroy();
  }

  protected override closeResponse(isPlanned: boolean): void {
    if (this.#tunnel === undefined) super.closeResponse(isPlanned);
    else this.#tunnel.close(this.call.isClosed);
  }

  #send(): void {
    if (!this.mayWrite()) return;
    const { body } = this.call;
    this.isReached = true;
    if (body === undefined) this.outgoing.end();
    else {
      keepEarlyResponse(this.outgoing.socket);
      body.sendTo(this.outgoing, () => this.mayWrite());
    }
    this.onSent();
  }

  #pass(incoming: IncomingMessage, chunk: Uint8Array): void {
    if (this.isDiscarding || !this.#mayPass(incoming)) return;
    const { response, writers } = this.call.reply;
    if (!writers.write(chunk)) incoming.pause();
    // Compressing middleware adds this method, and holds events back until it is called.
    if (this.#hasEvents) (response as { flush?: () => void }).flush?.();
  }

  #finish(incoming: IncomingMessage, last?: Uint8Array): void {
    if (!this.#mayPass(incoming)) return;
    const { response, writers } = this.call.reply;
    if (incoming.rawTrailers.length > 0) response.addTrailers(pairsOf(incoming.rawTrailers));
    writers.end(last);
    // The receiver has answered without the whole body, so its connection cannot be used again.
    if (!this.outgoing.writableEnded) this.outgoing.destroy();
    this.end();
  }

  #mayPass(incoming: IncomingMessage): boolean {
    const { call } = this;
    if (call.isClosed) this.cut("the caller has left");
    if (!this.mayWrite()) return false;
    if (this.isCommitted) return true;
    try {
      call.reply.head(incoming, call.mark(responseHeaders(incoming)));
    } catch (error) {
      this.cut(`the response cannot be passed on (${toError(error).message})`);
      return false;
    }
    this.commit(this.#hasEvents);
    return true;
  }

  #onBroken(given?: Error): void {
    if (this.isOver) return;
    const error = given ?? new Error("the connection was closed");
    this.#onError?.(error);
    this.cut(this.describe(error));
  }
}

function isEndless({ headers }: IncomingMessage): boolean {
  return headers["content-length"] === undefined && isEventStream(headers["content-type"]);
}
