/**
 * Lets a busy process accept several connections in each turn of its event loop (decision 0076).
 * Since version 1.45, libuv accepts one connection per listening descriptor and turn. So when
 * connections queue up behind long turns, the listener gets more descriptors of its own socket,
 * called lanes. Their fixed number bounds what a flood of connections adds to a turn.
 *
 * Node cannot duplicate a descriptor except by sending it to another process. A short-lived child
 * therefore sends it back once for each lane. The child never accepts anything. If it cannot be
 * started, the listener goes on with the descriptor that it has.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createServer, type Server, type Socket } from "node:net";

/** With TLS, a handshake costs a few milliseconds, and a turn must stay well below a Raft tick. */
export const LANES = 16;
/** Connections that the kernel queues. Linux lowers this to `net.core.somaxconn`. */
export const BACKLOG = 4_096;
/** Connections are queueing when so many turns in a row accept one, and take this long each. */
const QUEUE_TURNS = 4;
const LONG_TURN_MS = 5;
const RETRY_MS = 60_000;

const ECHO = `process.once("message", (count, handle) => {
  for (let left = count - 1; left >= 0; left--) process.send(left, handle);
}).on("message", () => {}).on("disconnect", () => process.exit());`;

export class AcceptLanes {
  readonly #server: Server;
  readonly #onConnection: (socket: Socket) => void;
  readonly #lanes: Server[] = [];
  #child: ChildProcess | undefined;
  #nextTryMs = 0;
  /** Connections accepted in the present run of turns. */
  #accepted = 0;

  /** `onConnection` gets the connections of the lanes. The server keeps its own. */
  constructor(server: Server, onConnection: (socket: Socket) => void) {
    this.#server = server;
    this.#onConnection = onConnection;
    // Windows has several accepts pending by itself.
    if (process.platform !== "win32") server.on("connection", () => this.#count());
  }

  /** Refuses new connections, and resolves when those of the lanes are gone. */
  async close(): Promise<void> {
    this.#nextTryMs = Infinity;
    const child = this.#child;
    const closed = this.#lanes.map((lane) => new Promise((resolve) => lane.close(resolve)));
    // The port is free only when the child has gone too.
    if (child !== undefined) closed.push(new Promise((resolve) => child.once("close", resolve)));
    child?.kill("SIGKILL");
    await Promise.all(closed);
  }

  #count(): void {
    const startMs = performance.now();
    if (this.#lanes.length > 0 || startMs < this.#nextTryMs || ++this.#accepted > 1) return;
    const look = (turns: number): void => {
      const isQueue = this.#accepted >= turns;
      if (isQueue && turns < QUEUE_TURNS) return void setImmediate(look, turns + 1);
      this.#accepted = 0;
      if (isQueue && performance.now() - startMs >= turns * LONG_TURN_MS) this.#widen();
    };
    setImmediate(look, 1);
  }

  #widen(): void {
    // Sending the server itself would make the child listen.
    const { _handle: handle } = this.#server as { _handle?: Socket | null };
    if (!handle || this.#child !== undefined || performance.now() < this.#nextTryMs) return;
    this.#nextTryMs = performance.now() + RETRY_MS;
    try {
      const stdio = ["ignore", "ignore", "ignore", "ipc"] as const;
      const child = spawn(process.execPath, ["-e", ECHO], { env: {}, stdio: [...stdio] });
      this.#child = child.on("error", () => {}).once("close", () => (this.#child = undefined));
      child.on("message", (left, copy) => {
        if (copy !== undefined) this.#add(copy);
        if (left === 0) child.kill("SIGKILL");
      });
      child.send(LANES - 1, handle);
    } catch {
      // The system may forbid child processes, or have no descriptors left. Node may also refuse
      // to send the handle, which is private, and the child would then wait for ever.
      if (this.#child?.pid !== undefined) this.#child.kill("SIGKILL");
    }
  }

  #add(handle: object): void {
    const lane = createServer({ noDelay: true }, this.#onConnection).on("error", () => {});
    try {
      lane.listen(handle, BACKLOG);
    } catch {
      // Node does not promise to listen on a bare handle. The listener works without this lane.
      return;
    }
    if (this.#nextTryMs === Infinity) lane.close();
    else this.#lanes.push(lane);
  }
}
