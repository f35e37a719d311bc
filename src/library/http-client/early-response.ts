/**
 * A server that rejects an upload often answers and closes without reading the rest. Our next write
 * then fails, and Node would destroy the socket with the answer still unread in it.
 */

import { Socket } from "node:net";

type Done = (error?: NodeJS.ErrnoException | null) => void;

const prepared = new WeakSet<Socket>();

/** Reports a write to a closed peer only after all that the peer has sent was read. */
export function keepEarlyResponse(socket: unknown): void {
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
