/**
 * A Bloom filter of receipt ids. Nearly every write is no repeat, and would otherwise wait for a
 * lookup in the receipt table. With a million ids, about one in 200 still does.
 */

import { hashOf } from "./layout.ts";

const PLACES = 24;
const PROBES = 3;

export class IdFilter {
  readonly #bytes = new Uint8Array(2 ** PLACES / 8);

  add(id: string): void {
    const hash = hashOf(id);
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe);
      this.#bytes[bit >> 3] = (this.#bytes[bit >> 3] as number) | (1 << (bit & 7));
    }
  }

  mayHave(id: string): boolean {
    const hash = hashOf(id);
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe);
      if (((this.#bytes[bit >> 3] as number) & (1 << (bit & 7))) === 0) return false;
    }
    return true;
  }
}

function bitOf(hash: number, probe: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b + 2 * probe * 0x9e3779b);
  return mixed >>> (32 - PLACES);
}
