/**
 * A watch that is in the middle of a snapshot keeps its list of records, 16 bytes for each. Watches
 * of one filter share a list; thousands of stalled ones with filters of their own must not fill the
 * memory (law 22). A snapshot that fits into one frame is never counted.
 */

/** 128 MB of lists. */
const RECORDS_MAX = 8_000_000;

type List = { readonly length: number };

export class SnapshotBudget {
  readonly #recordsMax: number;
  readonly #listOf = new Map<object, List>();
  readonly #keepers = new Map<List, number>();
  #records = 0;

  constructor(recordsMax: number = RECORDS_MAX) {
    this.#recordsMax = recordsMax;
  }

  /** A watch keeps this list now, or none. False: there is no room, and it must end. */
  keep(watch: object, list: List | undefined): boolean {
    if (this.#listOf.get(watch) === list) return true;
    this.release(watch);
    if (list === undefined) return true;
    const keepers = this.#keepers.get(list) ?? 0;
    if (keepers === 0) {
      if (this.#records >= this.#recordsMax) return false;
      this.#records += list.length;
    }
    this.#keepers.set(list, keepers + 1);
    this.#listOf.set(watch, list);
    return true;
  }

  release(watch: object): void {
    const list = this.#listOf.get(watch);
    if (list === undefined) return;
    this.#listOf.delete(watch);
    const keepers = (this.#keepers.get(list) ?? 1) - 1;
    if (keepers > 0) {
      this.#keepers.set(list, keepers);
    } else {
      this.#keepers.delete(list);
      this.#records -= list.length;
    }
  }
}
