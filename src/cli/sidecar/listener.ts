/**
 * The HTTP port of a sidecar or gateway: its limits, and a way to close it that fails no request.
 * Only the headers of a request have a timeout, because an upload may take any time.
 */

import { once } from "node:events";
import {
  createServer,
  maxHeaderSize,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from "node:http";
import { Server as NetServer, type Socket } from "node:net";
import { setTimeout as delay, setImmediate as nextTurn } from "node:timers/promises";
import { listenErrorOf } from "../../directory/admin/listen-error.ts";
import { openCallsOf } from "../../library/proxy/listeners.ts";
import { ProxyRequest } from "../../library/proxy/upgrade.ts";
import type { ProxyListener } from "../../index.ts";
import { splitAddress } from "../../directory/server/config/schema.ts";
import { connectionCounts } from "../../directory/server/transport/descriptor-limit.ts";
import { within } from "../../directory/server/transport/system.ts";
import {
  HEADER_BYTES_MAX,
  HEADER_COUNT_MAX,
  ROUTED_HEADER_BYTES_MAX,
  ROUTED_HEADER_COUNT_MAX,
} from "./limits.ts";
import type { PortTls } from "./port-tls.ts";
import { refuse } from "./refuse.ts";
import { answerUnparsed, NO_HOST } from "./unparsed.ts";

/** After so long without a request, callers are taken to have moved on. */
const QUIET_MS = 1_000;
const LOOK_MS = 20;
/**
 * Requests that another instance serves get so many drain times. By default that is a minute, which
 * load balancers commonly allow for a response, so long polls are made shorter than that.
 */
const RELAY_DRAINS = 6;
/** Node's default listen backlog. */
const BACKLOG = 511;
/** As for responses, a higher `--max-http-header-size` of Node raises the limit. */
const EXTRA_BYTES = Math.max(0, maxHeaderSize - HEADER_BYTES_MAX);
const TOO_LARGE = {
  reason: "INVALID",
  message:
    "the request has too many or too large headers; " +
    `send at most ${HEADER_COUNT_MAX}, and ${HEADER_BYTES_MAX + EXTRA_BYTES} bytes with the URL, ` +
    "or allow more bytes with NODE_OPTIONS=--max-http-header-size=BYTES",
} as const;
const NOT_READ = {
  reason: "TRANSIENT",
  message: "the connection was closed before the request was read; send it again",
} as const;

export interface ListenerOptions {
  /** host:port. */
  readonly listen: string;
  readonly maxConnections: number;
  readonly headerTimeoutMs: number;
  readonly keepAliveMs: number;
  readonly drainMs: number;
  /** Aborts when the process begins to stop, which is before its ranges leave and `drain`. */
  readonly signal?: AbortSignal;
}

export class Listener {
  droppedCount = 0;
  readonly proxy: ProxyListener;
  readonly #options: ListenerOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** The connections on which another proxy may send its next request: its own, and unused ones. */
  readonly #ofProxies = new Set<Socket>();
  #acceptedCount = 0;
  #requestCount = 0;

  constructor(proxy: ProxyListener, options: ListenerOptions, tls: PortTls | undefined) {
    this.proxy = proxy;
    this.#options = options;
    const server = createServer({
      IncomingMessage: ProxyRequest,
      maxHeaderSize: ROUTED_HEADER_BYTES_MAX + EXTRA_BYTES,
      headersTimeout: options.headerTimeoutMs,
      connectionsCheckingInterval: Math.ceil(options.headerTimeoutMs / 10),
      requestTimeout: 0,
      // Node would reject such a request without saying why.
      requireHostHeader: false,
      keepAliveTimeout: options.keepAliveMs,
      keepAlive: true,
      keepAliveInitialDelay: 60_000,
    }) as Server;
    // Node silently drops the headers beyond its own limit, so `#admit` counts them instead.
    server.maxHeadersCount = 0;
    // A connection in use takes a second descriptor, for the next hop.
    server.maxConnections = Math.ceil(connectionCounts(2 * options.maxConnections).grpc / 2);
    const onOpen = (socket: Socket): void =>
      void this.#ofProxies.add(socket.once("close", () => this.#ofProxies.delete(socket)));
    if (tls === undefined) server.on("connection", onOpen);
    else tls.secure(server, { hasProbes: false, onOpen });
    server.on("timeout", (socket: Socket) => void this.#onIdle(socket));
    server.on("connection", (socket) => {
      this.#acceptedCount++;
      this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
    });
    server.on("request", (request, response) => {
      if (lacksHost(request)) refuse(response, 400, NO_HOST);
      else if (this.#admit(request, response)) proxy(request, response);
    });
    // No listener can keep an upgrade from another, so the proxy listens on a second server.
    const upgrades = createServer();
    proxy.attach(upgrades);
    server.on("upgrade", (request, socket, head) => {
      this.#ofProxies.delete(request.socket);
      const calls = openCallsOf(proxy);
      if (calls && options.signal?.aborted) calls.isStopping = true;
      if (this.#admit(request, request.socket)) upgrades.emit("upgrade", request, socket, head);
    });
    this.#server = server;
  }

  get connectionCount(): number {
    return this.#sockets.size;
  }

  /** Rejects with a ListenError. `onRefused` hears why a connection was not accepted. */
  async open(onRefused: (why: string) => void): Promise<void> {
    const server = this.#server;
    const { listen } = this.#options;
    await once(server.listen(splitAddress(listen)), "listening").catch((error: unknown) => {
      throw listenErrorOf(listen, "--listen", error);
    });
    server.on("error", ({ message }) => onRefused(message));
    answerUnparsed(server, { onRefused, tooLarge: TOO_LARGE });
    server.on("drop", () => {
      this.droppedCount++;
      onRefused(`${server.maxConnections} are open; raise --max-connections and \`ulimit -n\``);
    });
  }

  /**
   * Closes the port, and returns the number of requests that had to be cut off. Closing an idle
   * connection could cross its next request, so each response says `connection: close` instead, and
   * we close the remaining connections only when requests have stopped coming. Requests that
   * another instance serves get extra time, but not beyond `relayUntilMs` of `performance.now()`.
   */
  async drain(relayUntilMs: number = Infinity): Promise<number> {
    const { drainMs } = this.#options;
    void this.proxy.drain();
    // A load balancer takes a while to notice that this process is not ready.
    await this.#untilQuiet(performance.now() + drainMs / 2, () => false);
    await this.#stopAccepting();
    const untilMs = performance.now() + drainMs;
    await this.#untilQuiet(untilMs, () => this.#sockets.size === 0);
    await within(Math.max(0, untilMs - performance.now()), this.proxy.drain());
    await this.#untilRelayed(Math.min(relayUntilMs, untilMs + (RELAY_DRAINS - 1) * drainMs));
    const { open } = this.proxy.stats();
    this.#dismissIdleProxies();
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    return open;
  }

  #admit(request: IncomingMessage, reply: ServerResponse | Socket): boolean {
    this.#requestCount++;
    if (!isRouted(request)) this.#ofProxies.delete(request.socket);
    if (isWithinLimits(request)) return true;
    this.#ofProxies.delete(request.socket);
    refuse(reply, 431, TOO_LARGE);
    return false;
  }

  /** After a pause of this process, its timers run before it reads the requests that have come. */
  async #onIdle(socket: Socket): Promise<void> {
    const { bytesRead } = socket;
    await nextTurn();
    if (socket.bytesRead === bytesRead) this.#closeIdle(socket);
  }

  #dismissIdleProxies(): void {
    const calls = openCallsOf(this.proxy)?.all.toArray() ?? [];
    const busy = new Set(calls.map(({ request }) => request.socket));
    for (const socket of this.#ofProxies) if (!busy.has(socket)) this.#closeIdle(socket);
  }

  /**
   * A slow proxy may write a request before it notices the close. It then reads this refusal as the
   * response, and can send the request elsewhere. Nothing is read afterwards, so that is safe.
   */
  #closeIdle(socket: Socket): void {
    if (this.#ofProxies.has(socket) && socket.writable) refuse(socket, 408, NOT_READ);
    socket.destroy();
  }

  /** Quiet is counted in looks, so that a stall of this process does not pass for it. */
  async #untilQuiet(untilMs: number, isDone: () => boolean): Promise<void> {
    for (let quietMs = 0; quietMs < QUIET_MS && !isDone() && performance.now() < untilMs;) {
      const count = this.#requestCount;
      await delay(LOOK_MS);
      quietMs = count === this.#requestCount ? quietMs + LOOK_MS : 0;
    }
  }

  /** These requests hold up no hand-over. One may be between two owners for a moment. */
  async #untilRelayed(untilMs: number): Promise<void> {
    const calls = openCallsOf(this.proxy);
    this.#dismissIdleProxies();
    this.#server.closeIdleConnections();
    for (let quietMs = 0; quietMs < QUIET_MS && performance.now() < untilMs;) {
      if (calls?.all.isEmpty !== false) return;
      quietMs = calls.isRelaying ? 0 : quietMs + LOOK_MS;
      await delay(LOOK_MS);
    }
  }

  /** The kernel resets what is in the backlog, of which Node accepts one connection each turn. */
  async #stopAccepting(): Promise<void> {
    for (let [turns, count] = [0, -1]; count !== this.#acceptedCount && turns < BACKLOG; turns++) {
      count = this.#acceptedCount;
      await nextTurn();
    }
    // The HTTP server's own `close` would end the idle connections too.
    NetServer.prototype.close.call(this.#server);
  }
}

function lacksHost({ headers, httpVersion }: IncomingMessage): boolean {
  return headers.host === undefined && httpVersion === "1.1";
}

function isRouted({ headers }: IncomingMessage): boolean {
  return "cadastre-node" in headers && "cadastre-keyspace" in headers;
}

function isWithinLimits(request: IncomingMessage): boolean {
  const { rawHeaders, url = "" } = request;
  const count = rawHeaders.length / 2;
  // A routed request is never forwarded, and the parser has checked its size.
  if (isRouted(request)) return count <= ROUTED_HEADER_COUNT_MAX;
  let bytes = url.length;
  for (const text of rawHeaders) bytes += text.length;
  return count <= HEADER_COUNT_MAX && bytes <= HEADER_BYTES_MAX + EXTRA_BYTES;
}
