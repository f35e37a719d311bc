/**
 * One way from a server to another, through which all its connections to that peer go. Each
 * direction lets bytes pass, holds each connection's up for a time of its own (so that what goes by
 * one overtakes what goes by another), or swallows them while it goes on accepting.
 *
 * What was swallowed is missing from its connection for good, so such a connection ends when the
 * way is free again, as after a long loss of packets. Nothing of its end is told before that.
 */

import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import type { Prng } from "../../../src/common/base/prng.ts";

export type Passage = (
  | { readonly kind: "open" }
  | { readonly kind: "held"; readonly msMin: number; readonly msMax: number }
  | { readonly kind: "swallowed" }
) & {
  /** Something has arrived while this was in force. */
  readonly onMet?: () => void;
};

/** "out": from who dialled to who was dialled; "back": what the dialled one answers. */
export type Direction = "out" | "back";

export const OPEN: Passage = { kind: "open" };

/** More than this is left with the sender, whose writes then wait. */
const HELD_BYTES_MAX = 4 * 1024 * 1024;

export class TcpProxy {
  /** Of all connections so far. */
  swallowedBytes = 0;
  readonly #target: { readonly host: string; readonly port: number };
  readonly #prng: Prng;
  readonly #server: Server;
  readonly #connections = new Set<Connection>();
  readonly #passages: Record<Direction, Passage> = { out: OPEN, back: OPEN };

  private constructor(target: string, prng: Prng) {
    const [host = "", port] = target.split(":");
    this.#target = { host, port: Number(port) };
    this.#prng = prng;
    this.#server = createServer({ noDelay: true }, (near) => this.#onConnection(near));
  }

  /** To `target`, "host:port", which need not listen yet. */
  static async start(target: string, prng: Prng): Promise<TcpProxy> {
    const proxy = new TcpProxy(target, prng);
    await new Promise<void>((resolve, reject) => {
      proxy.#server.once("error", reject);
      proxy.#server.listen(0, "127.0.0.1", resolve);
    });
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** That go through it now. */
  get connections(): number {
    return this.#connections.size;
  }

  /** Of connections that exist, and of those to come. */
  setPassage(direction: Direction, passage: Passage): void {
    this.#passages[direction] = passage;
    for (const connection of this.#connections) connection.setPassage(direction, passage);
  }

  /** As a NAT that loses its table: open connections carry nothing more, and new ones work. */
  forget(): void {
    for (const connection of this.#connections) {
      for (const way of ["out", "back"] as const) connection.setPassage(way, { kind: "swallowed" });
    }
  }

  /** Breaks every connection, so that both ends see it at once. Answers how many. */
  reset(): number {
    const { size } = this.#connections;
    for (const connection of this.#connections) connection.destroy();
    return size;
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.reset();
    await closed;
  }

  #onConnection(near: Socket): void {
    const far = connect({ ...this.#target, noDelay: true });
    const onSwallowed = (bytes: number): void => void (this.swallowedBytes += bytes);
    const connection = new Connection({ near, far, prng: this.#prng.clone(), onSwallowed });
    this.#prng.nextUint32();
    this.#connections.add(connection);
    connection.onGone = () => this.#connections.delete(connection);
    connection.setPassage("out", this.#passages.out);
    connection.setPassage("back", this.#passages.back);
  }
}

class Connection {
  onGone: () => void = () => {};
  readonly #pipes: Readonly<Record<Direction, Pipe>>;
  #isGone = false;

  constructor(options: {
    readonly near: Socket;
    readonly far: Socket;
    readonly prng: Prng;
    readonly onSwallowed: (bytes: number) => void;
  }) {
    const { near, far, prng, onSwallowed } = options;
    const shared = { prng, onSwallowed, destroy: () => this.destroy() };
    this.#pipes = {
      out: new Pipe({ from: near, to: far, ...shared }),
      back: new Pipe({ from: far, to: near, ...shared }),
    };
  }

  setPassage(direction: Direction, passage: Passage): void {
    this.#pipes[direction].setPassage(passage);
  }

  destroy(): void {
    if (this.#isGone) return;
    this.#isGone = true;
    for (const pipe of Object.values(this.#pipes)) pipe.destroy();
    this.onGone();
  }
}

interface PipeOptions {
  readonly from: Socket;
  readonly to: Socket;
  readonly prng: Prng;
  /** Ends the connection on both sides. */
  readonly destroy: () => void;
  readonly onSwallowed: (bytes: number) => void;
}

/** "end": the sender's side was closed. */
type Held = { readonly dueMs: number; readonly what: Buffer | "end" };

class Pipe {
  readonly #options: PipeOptions;
  readonly #held: Held[] = [];
  #heldBytes = 0;
  #passage: Passage = OPEN;
  #delayMs = 0;
  #timer: NodeJS.Timeout | undefined;
  /** Something of this connection was swallowed. */
  #isTorn = false;

  constructor(options: PipeOptions) {
    this.#options = options;
    const { from, to } = options;
    // The close that follows an error says all that is to be said.
    from.on("error", () => {});
    from.on("data", (bytes: Buffer) => this.#onArrived(bytes));
    from.on("close", () => this.#onArrived("end"));
    to.on("drain", () => this.#adjustFlow());
  }

  setPassage(passage: Passage): void {
    this.#passage = passage;
    switch (passage.kind) {
      case "open":
        this.#delayMs = 0;
        break;
      case "held": {
        const { msMin, msMax } = passage;
        this.#delayMs = msMin + this.#options.prng.nextFraction() * (msMax - msMin);
        break;
      }
      case "swallowed":
        if (this.#held.length > 0) this.#isTorn = true;
        this.#held.length = 0;
        this.#heldBytes = 0;
        break;
    }
    if (passage.kind !== "swallowed" && this.#isTorn) this.#options.destroy();
    else this.#forward();
  }

  destroy(): void {
    clearTimeout(this.#timer);
    this.#held.length = 0;
    this.#options.from.destroy();
  }

  #onArrived(what: Buffer | "end"): void {
    this.#passage.onMet?.();
    if (this.#passage.kind === "swallowed") {
      this.#isTorn = true;
      if (what !== "end") this.#options.onSwallowed(what.length);
      return;
    }
    this.#held.push({ dueMs: performance.now() + this.#delayMs, what });
    if (what !== "end") this.#heldBytes += what.length;
    this.#forward();
  }

  /** In order, whatever the delays were meanwhile. */
  #forward(): void {
    clearTimeout(this.#timer);
    for (;;) {
      const [first] = this.#held;
      if (first === undefined) break;
      const waitMs = Math.min(first.dueMs - performance.now(), this.#delayMs);
      if (waitMs > 0) {
        this.#timer = setTimeout(() => this.#forward(), Math.ceil(waitMs));
        break;
      }
      this.#held.shift();
      if (first.what === "end") return this.#options.destroy();
      this.#heldBytes -= first.what.length;
      this.#options.to.write(first.what);
    }
    this.#adjustFlow();
  }

  #adjustFlow(): void {
    const { from, to } = this.#options;
    const isFull = this.#heldBytes > HELD_BYTES_MAX || to.writableLength > HELD_BYTES_MAX;
    if (isFull && this.#passage.kind !== "swallowed") from.pause();
    else from.resume();
  }
}
