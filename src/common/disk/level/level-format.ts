/**
 * How LevelDB 1.20 writes numbers and checksums in all its files (coding.h, crc32c.h).
 */

import type { Bytes } from "../../base/bytes.ts";

const CRC_MASK_DELTA = 0xa282ead8;
/** Seven bits a byte, 64 at most. */
const VARINT_BYTES_MAX = 10;

/** Total: behind the end it reads zeros and nothing, and says so in `isOverrun`. */
export class LevelReader {
  readonly #bytes: Bytes;
  #at = 0;

  constructor(bytes: Bytes) {
    this.#bytes = bytes;
  }

  get remaining(): number {
    return Math.max(0, this.#bytes.length - this.#at);
  }

  get isOverrun(): boolean {
    return this.#at > this.#bytes.length;
  }

  /** Exact below 2^53. */
  varint(): number {
    let value = 0;
    for (let place = 0; place < VARINT_BYTES_MAX; place++) {
      const byte = this.#bytes[this.#at++] ?? 0;
      value += (byte & 0x7f) * 2 ** (7 * place);
      if (byte < 0x80) break;
    }
    return value;
  }

  take(count: number): Bytes {
    this.#at += count;
    return this.#bytes.subarray(this.#at - count, this.#at);
  }
}

/** Little endian. Bytes outside count as zeros. */
export function uint32At(bytes: Bytes, at: number): number {
  const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
  const high = (bytes[at + 2] ?? 0) | ((bytes[at + 3] ?? 0) << 8);
  return low + high * 2 ** 16;
}

/** A CRC-32C. It is stored rotated and shifted, so that a checksum of checksums stays good. */
export function checksumAt(bytes: Bytes, at: number): number {
  const rotated = (uint32At(bytes, at) - CRC_MASK_DELTA) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}

/** The stored form of a CRC-32C. */
export function maskChecksum(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + CRC_MASK_DELTA) >>> 0;
}

/** In tables and manifests, a key is followed by its sequence number and type (8). */
export function userKeyOf(internalKey: Bytes): Bytes {
  return internalKey.subarray(0, -8);
}
