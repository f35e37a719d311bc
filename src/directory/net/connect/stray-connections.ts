/**
 * Connections to the peer port that have made no peer call: clients with the wrong port, probes.
 * Only the newest are kept, so that they cannot use up the descriptors that the log needs. A peer
 * calls as soon as it has connected.
 */

import type { Socket } from "node:net";

const STRAYS_MAX = 32;

export class StrayConnections {
  /** By remote address, oldest first. */
  readonly #sockets = new Map<string, Socket>();

  add(socket: Socket): void {
    const remote = `${socket.remoteAddress}:${socket.remotePort}`;
    this.#sockets.set(remote, socket);
    socket.once("close", () => {
      if (this.#sockets.get(remote) === socket) this.#sockets.delete(remote);
    });
    for (const [oldest, stray] of this.#sockets) {
      if (this.#sockets.size <= STRAYS_MAX) return;
      this.#sockets.delete(oldest);
      stray.destroy();
    }
  }

  noteCall(call: { getPeer(): string }): void {
    this.#sockets.delete(call.getPeer());
  }
}
