/**
 * Finds the frame boundaries in one direction of a WebSocket (RFC 6455 §5.2), because a close frame
 * can be put only between two frames. Payloads are not read, so any extension passes.
 */

const OPCODE_CLOSE = 0x8;
const MASK_BIT = 0x80;
const LENGTH_16 = 126;
const LENGTH_64 = 127;

export class FrameScanner {
  /** A whole close frame has been scanned. */
  hasClosed = false;
  /** The bytes of the present frame's header so far. */
  #header: number[] = [];
  /** undefined: the header is not complete. */
  #restBytes: number | undefined;

  /** Returns the offset of the last boundary in the chunk, or 0 if no frame ends in it. */
  scan(chunk: Uint8Array): number {
    let boundary = 0;
    for (let at = 0; at < chunk.length;) {
      if (this.#restBytes === undefined) {
        this.#header.push(chunk[at++] ?? 0);
        this.#restBytes = restAfter(this.#header);
      } else {
        const skipped = Math.min(this.#restBytes, chunk.length - at);
        this.#restBytes -= skipped;
        at += skipped;
      }
      if (this.#restBytes !== 0) continue;
      this.hasClosed ||= ((this.#header[0] ?? 0) & 0x0f) === OPCODE_CLOSE;
      this.#header = [];
      this.#restBytes = undefined;
      boundary = at;
    }
    return boundary;
  }
}

/** A client's frames must be masked. The payload is ours, so a mask of zeros is harmless. */
export function closeFrame(code: number, isMasked: boolean): Uint8Array {
  const length = isMasked ? [MASK_BIT | 2, 0, 0, 0, 0] : [2];
  return Uint8Array.of(0x80 | OPCODE_CLOSE, ...length, code >> 8, code & 0xff);
}

/** The size of the mask and the payload, once the header has come as far as its length. */
function restAfter([, second, ...extended]: readonly number[]): number | undefined {
  if (second === undefined) return undefined;
  const short = second & ~MASK_BIT;
  if (extended.length < (short === LENGTH_64 ? 8 : short === LENGTH_16 ? 2 : 0)) return undefined;
  const length = short < LENGTH_16 ? short : extended.reduce((sum, byte) => sum * 256 + byte, 0);
  return length + (second & MASK_BIT ? 4 : 0);
}
