/**
 * The socket that an application's `upgrade` listeners get in place of the caller's. Its other end
 * is an ordinary HTTP request, so a WebSocket in this process passes the same relay and the same
 * lease checks as one behind a sidecar.
 */

import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { defer } from "../../client/grpc/event-loop.ts";
import { Pool } from "../../http-client/pool.ts";
import type { Dial, Endpoint } from "../../http-client/types.ts";

export const APP_ENDPOINT: Endpoint = { name: "", origin: "", host: "", port: 0, headers: {} };

/** A pool for one WebSocket handshake, whose connection leads to the application. */
export class AppPool extends Pool {
  readonly #real: Socket;
  readonly #onSent: (socket: Duplex) => void;

  /** Calls `onSent` with the application's end when the request is sent. */
  constructor(real: Socket, onSent: (socket: Duplex) => void) {
    super();
    this.#real = real;
    this.#onSent = onSent;
  }

  override dial({ onSocket }: Dial): void {
    const [ours, theirs] = [new End(), new End()];
    const { remoteAddress, remotePort } = this.#real;
    ours.other = Object.assign(theirs, { remoteAddress, remotePort });
    theirs.other = ours;
    // The application has the caller's parsed request, so it must not read the text of this one.
    ours.onFirstWrite = () => this.#onSent(theirs);
    onSocket(ours);
  }
}

class End extends Duplex {
  other: End | undefined;
  onFirstWrite: (() => void) | undefined;
  /** Completes the other end's write, once this end has room again. */
  #onRoom: (() => void) | undefined;

  override _read(): void {
    const onRoom = this.#onRoom;
    this.#onRoom = undefined;
    onRoom?.();
  }

  override _write(chunk: Buffer, _encoding: unknown, done: () => void): void {
    const { onFirstWrite, other } = this;
    this.onFirstWrite = undefined;
    if (onFirstWrite !== undefined) defer(onFirstWrite);
    if (onFirstWrite !== undefined || other?.destroyed !== false || other.push(chunk)) done();
    else other.#onRoom = done;
  }

  override _final(done: () => void): void {
    this.other?.push(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.other?.push(null);
    this._read();
    done(error);
  }

  // WebSocket libraries call these three, which mean nothing without a network.
  setTimeout(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }
}
