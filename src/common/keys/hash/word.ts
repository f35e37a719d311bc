/**
 * Arithmetic modulo 2^64 on two 32-bit halves, in place. A hash is on the path of every cached
 * look-up, and a BigInt would be allocated for each of its steps.
 */

import type { Bytes } from "../../base/bytes.ts";

/** Both halves are signed 32-bit numbers. Every operation changes the word and returns it. */
export class Word {
  high = 0;
  low = 0;

  static of(value: bigint): Word {
    const half = (bits: bigint): number => Number(BigInt.asIntN(32, bits)) | 0;
    return new Word().set(half(value >> 32n), half(value));
  }

  set(high: number, low: number): this {
    this.high = high;
    this.low = low;
    return this;
  }

  copy(other: Word): this {
    return this.set(other.high, other.low);
  }

  /** Eight bytes, little endian. */
  read(bytes: Bytes, at: number): this {
    return this.set(int32At(bytes, at + 4), int32At(bytes, at));
  }

  add(other: Word): this {
    const low = (this.low + other.low) | 0;
    const carry = ((this.low & other.low) | ((this.low | other.low) & ~low)) >>> 31;
    return this.set((this.high + other.high + carry) | 0, low);
  }

  multiply(other: Word): this {
    const a = this.low;
    const b = other.low;
    // The upper half of a * b, from 16-bit pieces: no sum here exceeds 32 bits.
    const first =
      (Math.imul(a >>> 16, b & 0xffff) + (Math.imul(a & 0xffff, b & 0xffff) >>> 16)) | 0;
    const second = (Math.imul(a & 0xffff, b >>> 16) + (first & 0xffff)) | 0;
    const upper = Math.imul(a >>> 16, b >>> 16) + (first >>> 16) + (second >>> 16);
    const high = (upper + Math.imul(this.high, b) + Math.imul(a, other.high)) | 0;
    return this.set(high, Math.imul(a, b));
  }

  xor(other: Word): this {
    return this.set(this.high ^ other.high, this.low ^ other.low);
  }

  /** By 1 to 31 bits. */
  rotateLeft(bits: number): this {
    const { high, low } = this;
    return this.set((high << bits) | (low >>> (32 - bits)), (low << bits) | (high >>> (32 - bits)));
  }

  /** A rotation by 32 bits. */
  swapHalves(): this {
    return this.set(this.low, this.high);
  }

  /** `word ^= word >>> bits`, for 1 to 63 bits. */
  foldRight(bits: number): this {
    const { high, low } = this;
    if (bits >= 32) return this.set(high, low ^ (high >>> (bits - 32)));
    return this.set(high ^ (high >>> bits), low ^ ((low >>> bits) | (high << (32 - bits))));
  }
}

/** Four bytes, little endian. */
export function int32At(bytes: Bytes, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}
