/**
 * A hash set of tuples of one length, of integers in [0, 2^32 - 1), outside the heap. Tuples are
 * compared whole: a collision of hashes never hides a state.
 */

export class TupleSet {
  readonly #width: number;
  /** Open addressing, at most half full. Each number is kept plus one, so that 0 is a free slot. */
  #slots: Uint32Array;
  #size = 0;

  constructor(width: number) {
    this.#width = width;
    this.#slots = new Uint32Array(16 * width);
  }

  get size(): number {
    return this.#size;
  }

  /** False: it was there. */
  add(tuple: readonly number[]): boolean {
    const [width, slots] = [this.#width, this.#slots];
    let hash = 0;
    for (const part of tuple) {
      hash = Math.imul(hash ^ part, 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    let start = (hash & (slots.length / width - 1)) * width;
    for (; slots[start] !== 0; start = (start + width) % slots.length) {
      if (tuple.every((part, at) => slots[start + at] === part + 1)) return false;
    }
    for (let at = 0; at < width; at++) slots[start + at] = (tuple[at] as number) + 1;
    if (2 * ++this.#size * width > slots.length) this.#grow();
    return true;
  }

  #grow(): void {
    const former = this.#slots;
    this.#slots = new Uint32Array(2 * former.length);
    this.#size = 0;
    for (let start = 0; start < former.length; start += this.#width) {
      if (former[start] === 0) continue;
      const tuple: number[] = [];
      for (let at = 0; at < this.#width; at++) tuple.push((former[start + at] as number) - 1);
      this.add(tuple);
    }
  }
}
