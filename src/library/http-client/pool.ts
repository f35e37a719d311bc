/**
 * Chooses the connection for each HTTP request (decisions 0102 and 0110). undici's own pools cannot
 * be asked for a connection that is far from being closed. This one takes the connection that was
 * used last. It opens as many connections as there are requests, so it has no queue.
 */

import { createConnection, type Socket } from "node:net";
import { Connection, type ConnectionOwner } from "./connection.ts";
import type { Dial, Endpoint } from "./types.ts";
import { RESPONSE_HEADER_BYTES_MAX } from "./undici.ts";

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
/** An idle connection that carried a response within this time works, so a repeat may use it. */
const FRESH_MS = 400;
/** For a server that states no keep-alive timeout. Gunicorn's is the shortest common default. */
const ASSUMED_TIMEOUT_MS = 2_000;

export interface PoolOptions {
  /** The longest time for which a connection may be idle. Default: 0, none is used again. */
  readonly idleMs?: number | undefined;
}

export class Pool implements ConnectionOwner {
  readonly maxHeaderSize: number = RESPONSE_HEADER_BYTES_MAX;
  readonly #idleMs: number;
  readonly #all = new Set<Connection>();
  /** By destination, with the most recently used last. Closed ones stay until the next sweep. */
  readonly #idle = new Map<string, Connection[]>();
  #sweeper: NodeJS.Timeout | undefined;

  constructor({ idleMs = 0 }: PoolOptions = {}) {
    this.#idleMs = idleMs;
  }

  /** An idle connection that is safe to use, or else a new one. */
  take(endpoint: Endpoint, isUnrepeatable: boolean, isForUndici: boolean): Connection {
    const idle = this.#idle.get(endpoint.name);
    for (let connection = idle?.pop(); connection !== undefined; connection = idle?.pop()) {
      const nowMs = performance.now();
      if (connection.hasUndici !== isForUndici) connection.close();
      if (!keepIfUsable(connection, nowMs)) continue;
      if (isUnrepeatable && !this.#isFarFromClosing(connection, nowMs)) {
        connection.close();
        break;
      }
      connection.takenAtMs = connection.sinceMs = nowMs;
      connection.isUnproven = true;
      return connection;
    }
    return this.add(endpoint);
  }

  /** A connection that has not been dialled yet. */
  add(endpoint: Endpoint): Connection {
    const connection = new Connection(this, endpoint);
    this.#all.add(connection);
    return connection;
  }

  /** Takes a connection back after a whole response, which had this Keep-Alive header. */
  release(connection: Connection, keepAlive: string | string[] | undefined): void {
    const { endpoint, socket } = connection;
    const seconds = /^timeout=(\d+)/.exec(String(keepAlive))?.[1];
    connection.timeoutMs = seconds === undefined ? undefined : Number(seconds) * 1_000;
    const idleMs = Math.min(this.#idleMs, (connection.timeoutMs ?? Infinity) - MARGIN_MS);
    const idle = this.#idle.get(endpoint.name) ?? [];
    // A server that has answered early may never read the rest of the request.
    const isFlushed = socket?.writableLength === 0;
    if (idleMs <= 0 || idle.length >= IDLE_CONNECTIONS_MAX || !isFlushed) return connection.close();
    connection.user = undefined;
    connection.isReused = true;
    connection.isUnproven = false;
    connection.sinceMs = performance.now();
    connection.usableUntilMs = connection.sinceMs + idleMs;
    if (idle.push(connection) === 1) this.#idle.set(endpoint.name, idle);
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  dial({ endpoint, onSocket }: Dial): void {
    onSocket(connectTcp(endpoint));
  }

  forget(connection: Connection): void {
    this.#all.delete(connection);
  }

  /** Closes the connections, and so fails the requests on them. */
  destroy(): void {
    for (const { socket } of this.#all) socket?.destroy();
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

  #sweep(): void {
    const nowMs = performance.now();
    this.#closeDoubtful(nowMs);
    for (const [name, idle] of this.#idle) {
      const usable = idle.filter((connection) => keepIfUsable(connection, nowMs));
      if (usable.length > 0) this.#idle.set(name, usable);
      else this.#idle.delete(name);
    }
    if (this.#idle.size > 0) return;
    for (const connection of this.#all) connection.isUnproven = false;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  /** Closes only idle connections, so a handler that is merely slow loses nothing. */
  #closeDoubtful(nowMs: number): void {
    for (const connection of this.#all) {
      if (!connection.isUnproven || nowMs - connection.sinceMs < DOUBT_MS) continue;
      connection.isUnproven = false;
      if (connection.user?.hasResponse === true) continue;
      for (const other of this.#idle.get(connection.endpoint.name) ?? []) {
        if (nowMs - other.sinceMs >= FRESH_MS) other.close();
      }
    }
  }
}

export function connectTcp({ host, port }: Endpoint): Socket {
  const keepAliveInitialDelay = KEEP_ALIVE_DELAY_MS;
  return createConnection({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay });
}

/** Closes an idle connection that cannot be used again. */
function keepIfUsable(connection: Connection, nowMs: number): boolean {
  const isUsable = nowMs < connection.usableUntilMs && connection.isOpen;
  if (!isUsable) connection.close();
  return isUsable;
}
