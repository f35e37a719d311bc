/** Moves virtual time on until something is so, and fails as soon as a background actor has. */

import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { there } from "../../kit/there.ts";
import { must } from "../properties/must.ts";
import { HEALS } from "./checks/properties.ts";

const HEAL_WITHIN_MS = 120_000;

export class Pacer {
  readonly #clock: VirtualClock;
  readonly #onStep: () => void;
  readonly #limitMs: number;
  #failure: { readonly error: unknown } | undefined;

  constructor(clock: VirtualClock, onStep: () => void, limitMs: number = HEAL_WITHIN_MS) {
    this.#limitMs = limitMs;
    this.#clock = clock;
    this.#onStep = onStep;
  }

  readonly fail = (error: unknown): void => {
    this.#failure ??= { error };
  };

  /** For a check inside a handler or listener, whose exception the library would swallow. */
  check(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.fail(error);
    }
  }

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
    const endMs = this.#clock.nowMs() + this.#limitMs;
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure.error;
      this.#onStep();
      const wrong = complaint();
      if (wrong === undefined) return;
      must(this.#clock.nowMs() < endMs, HEALS, `after ${this.#limitMs} ms: ${wrong}`);
      await this.#clock.advance(stepMs);
    }
  }
}
