/**
 * A store's position: a counter that the node raises in its store after writes and after changes
 * of its ranges. The data directory records it too, and the cluster logs it. A store whose counter
 * is behind either was put back to an older image.
 */

import type { StorePosition } from "../../../common/wire/api.ts";
import type { LineageStore } from "./own-data.ts";

export class StoreSteps {
  /** What the cluster had logged when it admitted the node. */
  logged: StorePosition | undefined;
  readonly #store: LineageStore;
  readonly #noted: number;
  readonly #note: (step: number) => Promise<void>;
  #step: number;
  #isStoreOwn = true;
  #last: Promise<unknown> = Promise.resolve();

  /** `noted` is the directory's counter, and `note` writes it. */
  constructor(store: LineageStore, noted: number, note: (step: number) => Promise<void>) {
    this.#store = store;
    this.#noted = noted;
    this.#note = note;
    this.#step = store.step;
  }

  /** As of the opening. */
  get isStoreOlder(): boolean {
    return this.#store.step < this.#known;
  }

  /** Whether this store is accepted or the node's own comes back, neither may look old then. */
  async onOtherStore(): Promise<void> {
    this.#isStoreOwn = false;
    this.#step = Math.max(this.#step, this.#known);
    if (this.#step > 0) await this.#store.recordStep(this.#step);
  }

  onStoreAccepted(): void {
    this.#isStoreOwn = true;
  }

  /**
   * Resolves with a position that has become durable after this call; undefined: the store failed,
   * which is noticed elsewhere. The store goes first, so a crash can only leave it ahead. A store
   * may reorder writes that overlap, so there is one at a time.
   */
  advance(stopped: AbortSignal): Promise<number | undefined> {
    const write = async (): Promise<number | undefined> => {
      const step = (this.#step = Math.max(this.#step, this.#known) + 1);
      const isStored =
        !stopped.aborted &&
        (await this.#store.recordStep(step).then(
          () => true,
          () => false,
        ));
      if (isStored && this.#isStoreOwn && !stopped.aborted) await this.#note(step);
      return isStored ? step : undefined;
    };
    const written = this.#last.then(write);
    this.#last = written;
    return written;
  }

  get #known(): number {
    return Math.max(this.#noted, this.logged?.position ?? 0);
  }
}
