/**
 * The limit on connections to one port. At the limit a new connection replaces one that nobody
 * uses, so clients that leak connections cannot lock out the others. It is refused only when every
 * connection is in use.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { Server as HttpServer } from "node:http";
import type { Socket } from "node:net";
import { LogLimit } from "../../net/log-limit.ts";
import type { Clock, Logger } from "../../replica/ports.ts";
import { splitAddress } from "../config/schema.ts";
import { connectionCounts } from "./descriptor-limit.ts";
import { systemClock } from "./system.ts";

/** Longer than the default renewal interval, so a storage node's connection counts as in use. */
const IDLE_MS = 10_000;

export interface Closable {
  destroy(): void;
  once(event: "close", listener: () => void): unknown;
}

export interface ConnectionLimitOptions {
  readonly port: "grpc" | "http";
  readonly connectionsMax: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class ConnectionLimit {
  readonly #options: ConnectionLimitOptions;
  readonly #log: LogLimit;
  readonly #all = new Set<Closable>();
  /** Connections that have never carried a call, oldest first. */
  readonly #unused = new Set<Closable>();
  /** When the last call of a connection ended, longest ago first. */
  readonly #idleSinceMs = new Map<Closable, number>();

  constructor(options: ConnectionLimitOptions) {
    this.#options = options;
    this.#log = new LogLimit(options.logger, options.clock);
  }

  get count(): number {
    return this.#all.size;
  }

  /** False: there was no room, and the socket has been closed. */
  admit(socket: Closable): boolean {
    const { connectionsMax: limit, port } = this.#options;
    if (this.#all.size >= limit) {
      const closed = this.#replaceable() ?? socket;
      const action = closed === socket ? "refused a new connection" : "closed an unused connection";
      const remedy = "look for a client that leaks connections, or raise `ulimit -n` and the limit";
      this.#log.warn("connectionLimitReached", action, { port, limit, action, remedy });
      this.#forget(closed);
      closed.destroy();
      if (closed === socket) return false;
    }
    this.#all.add(socket);
    this.#unused.add(socket);
    socket.once("close", () => this.#forget(socket));
    return true;
  }

  /** The connection carries a call now. */
  onBusy(socket: Closable): void {
    this.#unused.delete(socket);
    this.#idleSinceMs.delete(socket);
  }

  /** Its last call has ended. */
  onIdle(socket: Closable): void {
    if (this.#all.has(socket)) this.#idleSinceMs.set(socket, this.#options.clock.nowMs());
  }

  /** Idle ones go first: an unused one may be a new client that is about to make its first call. */
  #replaceable(): Closable | undefined {
    const [idle] = this.#idleSinceMs;
    if (idle !== undefined && this.#options.clock.nowMs() - idle[1] >= IDLE_MS) return idle[0];
    const [unused] = this.#unused;
    return unused;
  }

  #forget(socket: Closable): void {
    this.#all.delete(socket);
    this.onBusy(socket);
  }
}

/**
 * Limits the connections of this process's HTTP port, and returns a function that ends the limit.
 * Requests are answered at once, so the oldest connection is always the one to replace. Sockets are
 * taken from Node's diagnostics channel because Fastify does not expose the second listener that it
 * opens for `localhost`.
 */
export function limitHttpConnections(address: string, logger: Logger): () => void {
  const portNumber = splitAddress(address).port;
  const connectionsMax = connectionCounts().http;
  const limit = new ConnectionLimit({ port: "http", connectionsMax, clock: systemClock, logger });
  const onSocket = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket & { readonly server?: unknown } };
    if (socket.server instanceof HttpServer && socket.localPort === portNumber) limit.admit(socket);
  };
  subscribe("net.server.socket", onSocket);
  return () => void unsubscribe("net.server.socket", onSocket);
}
