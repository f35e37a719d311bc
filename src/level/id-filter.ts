/**
 * A Bloom filter of receipt ids. Nearly every write is no repeat, and would otherwise wait for a
 * lookup in the receipt table. With a million ids, about one in 200 still does.
 */

const BITS = 2 ** 24;
const PROBES = 3;

export class IdFilter {
  readonly #bytes = new Uint8Array(BITS / 8);

  add(id: string): void {
    for (const bit of bitsOf(id)) this.#bytes[bit >> 3] = this.#byteOf(bit) | (1 << (bit & 7));
  }

  mayHave(id: string): boolean {
    return bitsOf(id).every((bit) => (this.#byteOf(bit) & (1 << (bit & 7))) !== 0);
  }

  #byteOf(bit: number): number {
    return this.#bytes[bit >> 3] as number;
  }
}

function bitsOf(id: string): number[] {
  let [first, step] = [0x811c9dc5, 0];
  for (let at = 0; at < id.length; at++) {
    first = Math.imul(first ^ id.charCodeAt(at), 0x1000193);
    step = Math.imul(step ^ first, 0x85ebca6b) ^ (step >>> 15);
  }
  const bits: number[] = [];
  for (let probe = 0; probe < PROBES; probe++) bits.push((first + probe * step) & (BITS - 1));
  return bits;
}
