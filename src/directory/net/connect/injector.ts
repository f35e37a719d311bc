/**
 * Hands the connections of our own listener to a gRPC server, and waits for them at its shutdown.
 * `tryShutdown` does not wait for injected connections: closing an HTTP/2 server
 * marks its sessions as closed, and grpc-js takes them for finished while calls still run.
 */

import type { Duplex } from "node:stream";
import { type ConnectionInjector, type Server, ServerCredentials } from "@grpc/grpc-js";

export class Injector {
  readonly #server: Server;
  readonly #inner: ConnectionInjector;
  readonly #open = new Set<Duplex>();

  constructor(server: Server) {
    this.#server = server;
    this.#inner = server.createConnectionInjector(ServerCredentials.createInsecure());
  }

  injectConnection(socket: Duplex): void {
    if (!socket.destroyed) this.#open.add(socket.once("close", () => this.#open.delete(socket)));
    this.#inner.injectConnection(socket);
  }

  /** Takes no new calls, and calls `onClosed` when the present connections have ended. */
  tryShutdown(onClosed: () => void): void {
    let pending = this.#open.size + 1;
    const countDown = (): void => {
      if (--pending === 0) onClosed();
    };
    for (const socket of this.#open) socket.once("close", countDown);
    this.#server.tryShutdown(countDown);
  }
}
