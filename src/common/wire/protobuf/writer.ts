/**
 * Writes protobuf's wire format in one pass. All messages are built in one scratch buffer and
 * copied out, so encoding allocates once.
 */

const SCRATCH_BYTES = 64 * 1024;
const VARINT_BYTES_MAX = 10;

/** A value that its integer field cannot hold. */
export interface UnfitValue {
  /** The field's own name, in camelCase. */
  readonly name: string;
  readonly value: unknown;
  readonly min: number;
  readonly max: number;
}

export class Writer {
  /** Set while a caller's request is written. A value of the wrong type then throws. */
  checksTypes = false;
  /** The first one that was written since {@link takeUnfit}. */
  #unfit: UnfitValue | undefined;
  #buffer: Buffer = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  #at = 0;

  get position(): number {
    return this.#at;
  }

  noteUnfit(unfit: UnfitValue): void {
    this.#unfit ??= unfit;
  }

  takeUnfit(): UnfitValue | undefined {
    const unfit = this.#unfit;
    this.#unfit = undefined;
    return unfit;
  }

  /** A safe integer that is not negative. */
  varint(value: number): void {
    this.#reserve(VARINT_BYTES_MAX);
    this.#at = this.#varintAt(this.#at, value);
  }

  string(value: string): void {
    // A UTF-16 unit takes at most three bytes.
    this.#reserve(VARINT_BYTES_MAX + 3 * value.length);
    const start = this.open();
    const buffer = this.#buffer;
    let count = 0;
    // For short ASCII text, a loop is faster than a call into the runtime.
    for (; count < value.length && count < 64; count++) {
      const unit = value.charCodeAt(count);
      if (unit > 0x7f) break;
      buffer[start + count] = unit;
    }
    this.#at += count === value.length ? count : buffer.write(value, start);
    this.close(start);
  }

  bytes(value: Uint8Array): void {
    this.varint(value.length);
    this.raw(value);
  }

  /** Appends bytes that are already encoded. */
  raw(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#buffer.set(value, this.#at);
    this.#at += value.length;
  }

  /** Starts a length-delimited value. Write it, then `close` with the result. */
  open(): number {
    this.#reserve(1);
    return ++this.#at;
  }

  /** One byte was left for the length. Few values need more, and those are moved to make room. */
  close(start: number): void {
    const length = this.#at - start;
    let extra = 0;
    for (let rest = length; rest > 0x7f; rest >>>= 7) extra++;
    if (extra > 0) {
      this.#reserve(extra);
      this.#buffer.copyWithin(start + extra, start, this.#at);
      this.#at += extra;
    }
    this.#varintAt(start - 1, length);
  }

  /** A copy of what was written since `start`. */
  copyFrom(start: number): Uint8Array {
    return new Uint8Array(this.#buffer.subarray(start, this.#at));
  }

  /** Runs `write` and returns its output. */
  collect<T>(write: (writer: Writer, value: T) => void, value: T): Buffer {
    const start = this.#at;
    try {
      write(this, value);
      const output = Buffer.allocUnsafe(this.#at - start);
      this.#buffer.copy(output, 0, start, this.#at);
      return output;
    } finally {
      this.#at = start;
    }
  }

  #varintAt(at: number, value: number): number {
    const buffer = this.#buffer;
    let next = at;
    let rest = value;
    // Shifts work on 32 bits only.
    for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 128)) buffer[next++] = (rest & 0x7f) | 0x80;
    for (; rest > 0x7f; rest >>>= 7) buffer[next++] = (rest & 0x7f) | 0x80;
    buffer[next++] = rest;
    return next;
  }

  #reserve(length: number): void {
    if (this.#at + length <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(2 * this.#buffer.length, this.#at + length));
    this.#buffer.copy(larger, 0, 0, this.#at);
    this.#buffer = larger;
  }
}

/** The writer of this thread. */
export const WRITER: Writer = new Writer();
