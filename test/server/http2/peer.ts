// A session on a socket in memory, and a client that sends it exactly the frames that a test names.
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { encodeTrailers } from "../../../src/server/transport/http2/header-encoder.ts";
import {
  FLAG,
  FRAME,
  NO_BYTES,
  PREFACE,
  uint32,
} from "../../../src/server/transport/http2/protocol.ts";
import { Session, type StreamListener } from "../../../src/server/transport/http2/session.ts";
import type { Stream } from "../../../src/server/transport/http2/stream.ts";
import { VirtualClock } from "../../../src/testing/virtual-clock.ts";

export const BLOCK: Buffer = encodeTrailers({
  ":method": "POST",
  ":scheme": "http",
  ":path": "/a",
});
export const HELLO: Buffer = Buffer.concat([Buffer.from(PREFACE), frame(FRAME.settings, 0, 0)]);

export function frame(type: number, flags: number, id: number, payload: Buffer = NO_BYTES): Buffer {
  const length = uint32(payload.length).subarray(1);
  return Buffer.concat([length, Buffer.of(type, flags), uint32(id), payload]);
}

export function opening(id: number, flags = 0, block: Buffer = BLOCK): Buffer {
  return frame(FRAME.headers, FLAG.endHeaders | flags, id, block);
}

export function setting(id: number, value: number): Buffer {
  return frame(FRAME.settings, 0, 0, Buffer.of(0, id, ...uint32(value)));
}

interface Received {
  readonly type: number;
  readonly id: number;
  readonly payload: Buffer;
}

export class Peer {
  readonly session: Session;
  readonly streams: Stream[] = [];
  closedStreams = 0;
  isReading = true;
  readonly #received: Received[] = [];
  #onTaken: (() => void) | undefined;

  constructor(onStream?: StreamListener, streamsMax = 100) {
    const write = (bytes: Buffer, _: unknown, onTaken: () => void): void => {
      for (let at = 0, end = 0; at < bytes.length; at = end) {
        end = at + 9 + bytes.readUIntBE(at, 3);
        const [type, id] = [bytes.readUInt8(at + 3), bytes.readUInt32BE(at + 5)];
        this.#received.push({ type, id, payload: bytes.subarray(at + 9, end) });
      }
      if (this.isReading) onTaken();
      else this.#onTaken = onTaken;
    };
    this.session = new Session(new Duplex({ read: () => {}, write }) as Socket, {
      clock: new VirtualClock(),
      streamsMax,
      onStream: (stream, headers) => {
        this.streams.push(stream.on("close", () => this.closedStreams++));
        onStream?.(stream, headers);
      },
    });
  }

  /** Resolves when the session has had nothing more to say for three turns. */
  async send(...chunks: readonly Buffer[]): Promise<void> {
    for (const chunk of chunks) this.session.socket.push(chunk);
    for (let count = -1; count < this.#received.length;) {
      count = this.#received.length;
      for (let turn = 0; turn < 3; turn++) await new Promise((resolve) => setImmediate(resolve));
    }
  }

  readAgain(): Promise<void> {
    this.isReading = true;
    this.#onTaken?.();
    return this.send();
  }

  got(type: number): readonly Received[] {
    return this.#received.filter((one) => one.type === type);
  }

  dataBytes(): number {
    return this.got(FRAME.data).reduce((sum, { payload }) => sum + payload.length, 0);
  }

  /** Pairs of a stream id and an error code. */
  resets(): number[][] {
    return this.got(FRAME.reset).map(({ id, payload }) => [id, payload.readUInt32BE(0)]);
  }

  goAwayCode(): number | undefined {
    return this.got(FRAME.goAway).at(-1)?.payload.readUInt32BE(4);
  }
}
