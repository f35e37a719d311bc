/**
 * The attempts of one operation at a node. They wait for the same run of its handler, and at least
 * one of them has to bring the result to the client before the range is handed over.
 */

import { failed, ok, type Result } from "../../base/result.ts";
import type { Timers } from "../../client/ports.ts";

/** Attempts of one operation that may wait for its handler together. */
const WAITERS_MAX = 8;
/** A client whose attempt has timed out sends the next one within a second. */
const COLLECT_MS = 1_500;

type Outcome = Result<unknown, { readonly error: unknown }>;

export class Attempts {
  /** Oldest first. */
  #waiters: { readonly untilMs: number; readonly dismiss: () => void }[] = [];
  #isDelivered = false;
  #onDelivered: (() => void)[] | undefined;

  get areWaiting(): boolean {
    return this.#waiters.length > 0;
  }

  get isRepeated(): boolean {
    return this.#waiters.length > 1;
  }

  /**
   * undefined: other attempts have taken this one's place. Clients give up and repeat, so one stuck
   * handler could otherwise take every request slot. The one that times out first goes first.
   */
  wait(result: Promise<unknown>, untilMs: number): Promise<Outcome | undefined> {
    return new Promise((resolve) => {
      if (this.#waiters.length === WAITERS_MAX) {
        const first = this.#waiters.reduce((a, b) => (b.untilMs < a.untilMs ? b : a));
        this.#waiters = this.#waiters.filter((one) => one !== first);
        first.dismiss();
      }
      this.#waiters.push({ untilMs, dismiss: () => resolve(undefined) });
      const settle = (outcome: Outcome): void => {
        this.#waiters = [];
        resolve(outcome);
      };
      result.then(
        (value) => settle(ok(value)),
        (error: unknown) => settle(failed({ error })),
      );
    });
  }

  /** An attempt has ended with the result while its client was still listening. */
  onDelivered(): void {
    this.#isDelivered = true;
    for (const end of this.#onDelivered?.splice(0) ?? []) end();
  }

  /** Calls `run` once: when the result has been delivered, or no client is coming for it. */
  whenDelivered(timers: Timers, run: () => void): void {
    if (this.#isDelivered) return run();
    let isOver = false;
    const end = (): void => {
      cancel();
      if (!isOver) run();
      isOver = true;
    };
    const cancel = timers.after(COLLECT_MS, end);
    (this.#onDelivered ??= []).push(end);
  }
}
