/**
 * Numbers the holders of a snapshot from 1, in the order of their first use, so that each is spelt
 * out once. 0 stands for none.
 */

import type { Holder } from "../types.ts";

const SEEN_MAX = 20_000;

export class HolderNumbers {
  readonly #numbers = new Map<string, number>();
  /** The same by object, which saves building the name. */
  readonly #seen = new Map<Holder, number>();
  readonly #new: Holder[] = [];

  of(holder: Holder | undefined): number {
    if (holder === undefined) return 0;
    const seen = this.#seen.get(holder);
    if (seen !== undefined) return seen;
    const name = `${holder.nodeId} ${holder.dataUuid}`;
    let number = this.#numbers.get(name);
    if (number === undefined) {
      this.#numbers.set(name, (number = this.#numbers.size + 1));
      this.#new.push(holder);
    }
    if (this.#seen.size < SEEN_MAX) this.#seen.set(holder, number);
    return number;
  }

  /** Those that got their numbers since the last call. */
  takeNew(): Holder[] {
    return this.#new.splice(0);
  }
}
