/** Moves virtual time on until something is so, and fails as soon as a background actor has. */

import type { VirtualClock } from "../../../src/testing/virtual-clock.ts";
import { there } from "../../there.ts";

const HEAL_WITHIN_MS = 120_000;

interface Hooks {
  readonly onStep?: () => void;
  /** Must throw. */
  readonly onLate: (what: string) => void;
}

export class Pacer {
  readonly #clock: VirtualClock;
  readonly #hooks: Hooks;
  #failure: { readonly error: unknown } | undefined;

  constructor(clock: VirtualClock, hooks: Hooks) {
    this.#clock = clock;
    this.#hooks = hooks;
  }

  inBackground(work: Promise<unknown>): void {
    work.catch((error: unknown) => (this.#failure ??= { error }));
  }

  async wait<T>(work: Promise<T>): Promise<T> {
    let done: { readonly value: T } | undefined;
    this.inBackground(work.then((value) => (done = { value })));
    await this.until("a call is answered", 5, () => done !== undefined);
    return there(done).value;
  }

  async until(what: string, stepMs: number, condition: () => boolean): Promise<void> {
    const endMs = this.#clock.nowMs() + HEAL_WITHIN_MS;
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure.error;
      this.#hooks.onStep?.();
      if (condition()) return;
      if (this.#clock.nowMs() >= endMs)
        this.#hooks.onLate(`not within ${HEAL_WITHIN_MS} ms: ${what}`);
      await this.#clock.advance(stepMs);
    }
  }
}
