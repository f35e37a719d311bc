/**
 * The numbers of HTTP/2 (RFC 9113), and the error that ends a connection.
 */

export const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

export const FRAME = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const FLAG = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

export const SETTING = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
} as const;

export const CODE = {
  noError: 0,
  protocol: 1,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

export const FRAME_HEADER_BYTES = 9;
/** Every endpoint takes frames of this size. We neither send nor allow larger ones. */
export const PAYLOAD_BYTES_MAX = 16_384;
export const WINDOW_BYTES_DEFAULT = 65_535;
/** The largest window and the largest stream id. As a mask, it clears their reserved bit. */
export const UINT31_MAX = 0x7fff_ffff;
export const NO_BYTES: Buffer = Buffer.alloc(0);

/** The client has broken the protocol or a limit. It gets the code and the message in a GOAWAY. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Checks a client's input. `rule` says what must hold. */
export function demand(holds: boolean, code: number, rule: string): asserts holds {
  if (!holds) throw new ConnectionError(code, rule);
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
