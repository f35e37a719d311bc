/**
 * Keep-alive connections for `node:http` (decision 0063). Node's own Agent copies all options,
 * derives a TLS name and restarts a timer for every request. This one only takes the connection
 * that was used last. It opens as many connections as there are requests, so it has no queue.
 *
 * `addRequest` and `onSocket` are undocumented. Without either, the inherited Agent opens a
 * connection for each request (docs/internals/private-members.md).
 */

import {
  Agent,
  type AgentOptions,
  type ClientRequest,
  type ClientRequestArgs,
  type IncomingMessage,
} from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";

/** Only TCP keep-alive ends an accepted request on a dead link. */
export const KEEP_ALIVE_DELAY_MS = 1_000;
/** For each destination, as in Node's Agent. */
const IDLE_CONNECTIONS_MAX = 256;
/** We stop using a connection this long before its server has said that it will close it. */
const MARGIN_MS = 1_000;
const SWEEP_MS = 100;
/**
 * A request that has no response for so long may be on a connection that the network has forgotten.
 * Its repeat, which comes after a second, must not take another such connection.
 */
const DOUBT_MS = 600;
/** An idle connection that has carried a response so lately is above that doubt. */
const FRESH_MS = 400;
/** For a server that states no keep-alive timeout. Gunicorn's is the shortest common default. */
const ASSUMED_TIMEOUT_MS = 2_000;

export interface PoolRequestArgs extends ClientRequestArgs {
  /** The request fails for good if it meets the server's closing of an idle connection. */
  readonly isUnrepeatable?: boolean | undefined;
}

/** `timeout` is the longest time for which a connection may be idle. */
export type PoolOptions = Pick<AgentOptions, "keepAlive" | "timeout">;

/** A request as Node shows it to an agent. */
type AgentRequest = ClientRequest & {
  readonly res?: IncomingMessage | null;
  onSocket(socket: undefined, error: Error): void;
};

interface Connection {
  readonly name: string;
  readonly socket: Socket;
  /** undefined while the connection is idle. */
  request: AgentRequest | undefined;
  usableUntilMs: number;
  /** When it was last taken or released. */
  sinceMs: number;
  /** When it was last taken. The server's idle time cannot have begun before that. */
  takenAtMs: number;
  /** The keep-alive timeout that its last response has stated. */
  timeoutMs: number | undefined;
}

export class Pool extends Agent {
  readonly #idleMs: number;
  readonly #all = new Set<Socket>();
  /** By destination, with the most recently used last. Closed ones stay until the next sweep. */
  readonly #idle = new Map<string, Connection[]>();
  /** Those that were taken from the idle ones, oldest first, until they bring a response. */
  readonly #reused = new Set<Connection>();
  #sweeper: NodeJS.Timeout | undefined;

  constructor({ keepAlive = false, timeout = Infinity }: PoolOptions = {}) {
    super({ keepAlive });
    this.#idleMs = keepAlive ? timeout : 0;
  }

  /** Node calls this for every new request. */
  addRequest(request: AgentRequest, options: PoolRequestArgs): void {
    if (typeof request.onSocket !== "function") {
      return (Agent.prototype as Pool).addRequest.call(this, request, options);
    }
    const name = this.getName(options);
    const idle = this.#idle.get(name);
    for (let connection = idle?.pop(); connection !== undefined; connection = idle?.pop()) {
      const nowMs = performance.now();
      if (!keepIfUsable(connection, nowMs)) continue;
      if (options.isUnrepeatable === true && !this.#isFarFromClosing(connection, nowMs)) {
        connection.socket.destroy();
        break;
      }
      connection.takenAtMs = connection.sinceMs = nowMs;
      this.#reused.add(connection);
      connection.request = request;
      request.reusedSocket = true;
      return request.onSocket(connection.socket.ref());
    }
    this.#connect(name, request, options);
  }

  /** Only the inherited Agent asks. It would reuse a connection without checking its idle time. */
  override keepSocketAlive(): boolean {
    return false;
  }

  override destroy(): void {
    super.destroy();
    for (const socket of this.#all) socket.destroy();
    this.#sweep();
  }

  /** Whether the next write gets a new connection, because its server has stated no timeout. */
  protected affordsNewConnection(_nowMs: number): boolean {
    return false;
  }

  /**
   * A server that wakes from a pause may run its idle timer before it reads our request, so most of
   * its timeout must be left. After a pause of our own, we have read the last response late, and
   * only the time of its request is a safe bound (decision 0102).
   */
  #isFarFromClosing({ sinceMs, takenAtMs, timeoutMs }: Connection, nowMs: number): boolean {
    if (timeoutMs === undefined && this.affordsNewConnection(nowMs)) return false;
    const limitMs = timeoutMs ?? ASSUMED_TIMEOUT_MS;
    return nowMs - sinceMs < limitMs / 8 && nowMs - takenAtMs < limitMs / 2;
  }

  #connect(name: string, request: AgentRequest, options: ClientRequestArgs): void {
    let isCreated = false;
    const onCreated = (error: Error | null, socket: Duplex): void => {
      if (isCreated) return;
      isCreated = true;
      if (error) return request.onSocket(undefined, error);
      request.onSocket(socket as Socket);
      this.#watch({
        name,
        socket: socket as Socket,
        request,
        usableUntilMs: 0,
        sinceMs: 0,
        takenAtMs: performance.now(),
        timeoutMs: undefined,
      });
    };
    const tcp = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_DELAY_MS };
    // `net` would take the request's path for that of a Unix socket.
    const socket = this.createConnection({ ...options, ...tcp, path: null }, onCreated);
    if (socket) onCreated(null, socket);
  }

  #watch(connection: Connection): void {
    const { socket } = connection;
    // Bytes that no request has asked for must not become the start of the next response.
    const closeIfIdle = (): void => {
      if (connection.request === undefined) socket.destroy();
    };
    const forget = (): void => {
      this.#all.delete(socket);
      socket.off("data", closeIfIdle);
    };
    this.#all.add(socket);
    socket.on("data", closeIfIdle).on("error", closeIfIdle).on("close", forget);
    // Node emits these two when a response has ended, and when an upgrade takes the socket away.
    socket.on("free", () => this.#release(connection)).on("agentRemove", forget);
  }

  #release(connection: Connection): void {
    const { name, request, socket } = connection;
    connection.request = undefined;
    this.#reused.delete(connection);
    connection.timeoutMs = statedTimeoutMs(request);
    const idleMs = Math.min(this.#idleMs, (connection.timeoutMs ?? Infinity) - MARGIN_MS);
    const idle = this.#idle.get(name) ?? [];
    if (idleMs <= 0 || idle.length >= IDLE_CONNECTIONS_MAX) return void socket.destroy();
    connection.sinceMs = performance.now();
    connection.usableUntilMs = connection.sinceMs + idleMs;
    // Node leaves this to the agent. The finished request would stay in memory with its body.
    (socket.unref() as { _httpMessage?: unknown })._httpMessage = null;
    if (idle.push(connection) === 1) this.#idle.set(name, idle);
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  #sweep(): void {
    const nowMs = performance.now();
    this.#closeDoubtful(nowMs);
    for (const [name, idle] of this.#idle) {
      const usable = idle.filter((connection) => keepIfUsable(connection, nowMs));
      if (usable.length > 0) this.#idle.set(name, usable);
      else this.#idle.delete(name);
    }
    if (this.#idle.size > 0) return;
    this.#reused.clear();
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  /** Closes only idle connections, so a handler that is merely slow loses nothing. */
  #closeDoubtful(nowMs: number): void {
    for (const connection of this.#reused) {
      if (nowMs - connection.sinceMs < DOUBT_MS) return;
      this.#reused.delete(connection);
      if (connection.request?.res) continue;
      for (const { sinceMs, socket } of this.#idle.get(connection.name) ?? []) {
        if (nowMs - sinceMs >= FRESH_MS) socket.destroy();
      }
    }
  }
}

/** Closes an idle connection that cannot be used again. */
function keepIfUsable({ socket, usableUntilMs }: Connection, nowMs: number): boolean {
  const isUsable = nowMs < usableUntilMs && socket.writable && socket.readable;
  if (!isUsable) socket.destroy();
  return isUsable;
}

/** For how long the server keeps the connection after this request, if it has said so. */
function statedTimeoutMs(request: AgentRequest | undefined): number | undefined {
  if (request?.res?.complete !== true || !request.shouldKeepAlive) return 0;
  const seconds = /^timeout=(\d+)/.exec(String(request.res.headers["keep-alive"]))?.[1];
  return seconds === undefined ? undefined : Number(seconds) * 1_000;
}
