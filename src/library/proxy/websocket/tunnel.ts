/**
 * An open WebSocket between a caller (near) and a receiver (far). Frames to the caller are passed
 * on whole, so that it can be sent close code 1012 at any moment.
 */

import type { Duplex } from "node:stream";
import { closeFrame, FrameScanner } from "./frames.ts";

const SERVICE_RESTART = 1012;
/** A larger frame is streamed. If it is cut, the caller sees a broken connection and no code. */
export const WHOLE_FRAME_BYTES_MAX: number = 1024 * 1024;
/** How long a side gets to read the rest and to close its end. */
const CLOSE_MS = 5_000;

export interface TunnelParts {
  readonly near: Duplex;
  readonly far: Duplex;
  /** Returns false from the moment that the tunnel is closed. */
  readonly mayWrite: () => boolean;
  /** The receiver has ended, and all that it sent has been passed on. */
  readonly onEnd: () => void;
}

export class Tunnel {
  readonly #toNear: Direction;
  readonly #toFar: Direction;

  constructor({ far, mayWrite, near, onEnd }: TunnelParts) {
    this.#toNear = new Direction(far, near, mayWrite, WHOLE_FRAME_BYTES_MAX);
    this.#toFar = new Direction(near, far, mayWrite, 0);
    far.once("end", onEnd).once("close", onEnd);
  }

  close(hasCallerLeft: boolean): void {
    this.#toNear.close(closeFrame(SERVICE_RESTART, false));
    this.#toFar.close(hasCallerLeft ? undefined : closeFrame(SERVICE_RESTART, true));
  }
}

class Direction {
  readonly #from: Duplex;
  readonly #to: Duplex;
  readonly #scanner = new FrameScanner();
  /** The beginning of a frame, which has not been written yet. */
  #held: Buffer[] = [];
  #heldBytes = 0;
  #isInFrame = false;

  constructor(from: Duplex, to: Duplex, mayWrite: () => boolean, heldBytesMax: number) {
    this.#from = from;
    this.#to = to;
    to.on("drain", () => from.resume());
    from.on("data", (chunk: Buffer) => {
      if (!mayWrite()) return;
      const boundary = this.#scanner.scan(chunk);
      if (boundary > 0) this.#write(chunk.subarray(0, boundary), false);
      if (boundary === chunk.length) return;
      const rest = chunk.subarray(boundary);
      this.#heldBytes += rest.length;
      if (this.#isInFrame || this.#heldBytes > heldBytesMax) this.#write(rest, true);
      else this.#held.push(rest);
    });
    from.resume();
  }

  close(frame: Uint8Array | undefined): void {
    const to = this.#to;
    // Closing a socket with unread data resets it, which could destroy the close frame on its way.
    this.#from.resume();
    if (to.destroyed) return;
    if (to.writable) to.end(this.#isInFrame || this.#scanner.hasClosed ? undefined : frame);
    const timer = setTimeout(() => to.destroy(), CLOSE_MS).unref();
    to.once("close", () => clearTimeout(timer));
  }

  #write(last: Buffer, isInFrame: boolean): void {
    const bytes = this.#held.length === 0 ? last : Buffer.concat([...this.#held, last]);
    [this.#held, this.#heldBytes, this.#isInFrame] = [[], 0, isInFrame];
    if (this.#to.writable && !this.#to.write(bytes)) this.#from.pause();
  }
}
