/** Moves virtual time on until something is so, and fails as soon as a background actor has. */

import type { VirtualClock } from "../../../src/testing/virtual-clock.ts";
import { there } from "../../there.ts";
import { must } from "../must.ts";
import { HEALS } from "./properties.ts";

const HEAL_WITHIN_MS = 120_000;

export class Pacer {
  readonly #clock: VirtualClock;
  readonly #onStep: () => void;
  #failure: { readonly error: unknown } | undefined;

  constructor(clock: VirtualClock, onStep: () => void) {
    this.#clock = clock;
    this.#onStep = onStep;
  }

  readonly fail = (error: unknown): void => {
    this.#failure ??= { error };
  };

  inBackground(work: Promise<unknown>): void {
    work.catch(this.fail);
  }

  async wait<T>(work: Promise<T>, what = "a call is answered", stepMs = 5): Promise<T> {
    let done: { readonly value: T } | undefined;
    this.inBackground(work.then((value) => (done = { value })));
    await this.until(what, stepMs, () => done !== undefined);
    return there(done).value;
  }

  until(what: string, stepMs: number, condition: () => boolean): Promise<void> {
    return this.untilNo(stepMs, () => (condition() ? undefined : `not so that ${what}`));
  }

  /** `complaint` says what is still wrong, or returns undefined. */
  async untilNo(stepMs: number, complaint: () => string | undefined): Promise<void> {
    const endMs = this.#clock.nowMs() + HEAL_WITHIN_MS;
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure.error;
      this.#onStep();
      const wrong = complaint();
      if (wrong === undefined) return;
      must(this.#clock.nowMs() < endMs, HEALS, `after ${HEAL_WITHIN_MS} ms: ${wrong}`);
      await this.#clock.advance(stepMs);
    }
  }
}
