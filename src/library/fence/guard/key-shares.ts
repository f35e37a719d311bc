/**
 * Keeps one key from taking all the places of a node's queue. A key may have seven times as many
 * places as are free, so one busy key leaves an eighth, and two leave a fifteenth. The rule applies
 * only while other keys are in use, so a service with one key keeps all of its places.
 */

const PLACES_PER_FREE_PLACE = 7;
/** Places are kept free for this long after the last request for another key. */
export const OTHER_KEYS_MS = 60_000;

export class KeyShares {
  #places = new Map<string, number>();
  #latestKey: string | undefined;
  #latestMs = -Infinity;
  /** When the last request arrived whose key was not the latest key. */
  #otherKeyMs = -Infinity;

  /**
   * Notes a new request, and returns whether its key has taken its share. A request that is then
   * rejected counts too, or a full node would never learn of other keys.
   */
  isOverShare(key: string, freePlaces: number, nowMs: number): boolean {
    if (key !== this.#latestKey) this.#otherKeyMs = this.#latestMs;
    this.#latestKey = key;
    this.#latestMs = nowMs;
    if (nowMs - this.#otherKeyMs >= OTHER_KEYS_MS) return false;
    return (this.#places.get(key) ?? 0) > PLACES_PER_FREE_PLACE * freePlaces;
  }

  add(key: string, change: 1 | -1): void {
    const count = (this.#places.get(key) ?? 0) + change;
    if (count !== 0) this.#places.set(key, count);
    // V8 would keep replacing the table of an old Map in the old generation.
    else if (this.#places.size === 1) this.#places = new Map();
    else this.#places.delete(key);
  }
}
