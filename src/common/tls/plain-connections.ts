/**
 * Counts the connections without TLS that one port has admitted. They tell an operator whether
 * `tls.mode` can become `require` without locking a caller out.
 */

import type { Socket } from "node:net";

export interface PlainCount {
  readonly open: number;
  readonly total: number;
}

export class PlainConnections implements PlainCount {
  open = 0;
  total = 0;

  add(socket: Socket): void {
    if (socket.destroyed) return;
    this.open++;
    this.total++;
    socket.once("close", () => this.open--);
  }
}
