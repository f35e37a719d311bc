/**
 * The socket that an application's `upgrade` listeners get in place of the caller's. Its other end
 * is an ordinary HTTP request, so a WebSocket in this process passes the same relay and the same
 * lease checks as one behind a sidecar.
 */

import { ClientRequest } from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";

/** Calls `onSent` with the application's end when the request is sent. */
export function requestApp(real: Socket, onSent: (socket: Duplex) => void): ClientRequest {
  const [ours, theirs] = [new End(), new End()];
  const { remoteAddress, remotePort } = real;
  ours.other = Object.assign(theirs, { remoteAddress, remotePort });
  theirs.other = ours;
  // The application has the caller's parsed request, so it must not read the text of this one.
  ours.onFirstWrite = () => onSent(theirs);
  // With `http.request`, a tracing agent would record a call to localhost that never happens.
  return new ClientRequest({ createConnection: () => ours as Duplex as Socket });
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
    if (onFirstWrite !== undefined) queueMicrotask(onFirstWrite);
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
