/**
 * A counter that a node's store and its directory both record after each change of its ranges. A
 * store whose counter is behind the directory's was put back to an older image.
 */

import type { LineageStore } from "./own-data.ts";

export class StoreSteps {
  /** As of the opening. */
  readonly isStoreOlder: boolean;
  readonly #store: LineageStore;
  readonly #note: (step: number) => Promise<void>;
  #step: number;
  #isStoreOwn = true;
  #isWriting = false;
  #isDue = false;

  /** `noted` is the directory's counter, and `note` writes it. */
  constructor(store: LineageStore, noted: number, note: (step: number) => Promise<void>) {
    this.isStoreOlder = store.step < noted;
    this.#store = store;
    this.#note = note;
    this.#step = Math.max(store.step, noted);
  }

  /** Whether this store is accepted or the node's own comes back, neither may look old then. */
  async onOtherStore(): Promise<void> {
    this.#isStoreOwn = false;
    if (this.#step > 0) await this.#store.recordStep(this.#step);
  }

  /**
   * The store goes first, so a crash can only leave it ahead. A store may reorder writes that
   * overlap, so there is one at a time. A store that fails is noticed elsewhere.
   */
  async advance(stopped: AbortSignal): Promise<void> {
    this.#isDue = true;
    if (this.#isWriting) return;
    this.#isWriting = true;
    while (this.#isDue && !stopped.aborted) {
      this.#isDue = false;
      const step = ++this.#step;
      const isStored = await this.#store.recordStep(step).then(
        () => true,
        () => false,
      );
      if (isStored && this.#isStoreOwn && !stopped.aborted) await this.#note(step);
    }
    this.#isWriting = false;
  }
}
