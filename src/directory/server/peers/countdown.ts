/**
 * The caller's time, counted down: each step of a call gets what the steps before it have left, so
 * that the whole answers before the caller's time has run out.
 */

import type { Clock, Timers } from "../../replica/ports.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";

export function countdown({ clock }: { readonly clock: Clock }, context: CallContext): CallContext {
  return new Countdown(clock, context);
}

/** One step of a call, with less time. It still ends when the caller leaves (law 51). */
export function within({ caller, isAbandoned }: CallContext, timeoutMs: number): CallContext {
  return { caller, isAbandoned, timeoutMs };
}

/** A class, since an object literal with getters gets a shape of its own at every call. */
class Countdown implements CallContext {
  readonly #clock: Clock;
  readonly #context: CallContext;
  readonly #endMs: number;

  constructor(clock: Clock, context: CallContext) {
    this.#clock = clock;
    this.#context = context;
    this.#endMs = clock.nowMs() + context.timeoutMs;
  }

  get timeoutMs(): number {
    return Math.max(0, this.#endMs - this.#clock.nowMs());
  }

  get signal(): AbortSignal | undefined {
    return this.#context.signal;
  }

  get caller(): CallContext["caller"] {
    return this.#context.caller;
  }

  get isAbandoned(): CallContext["isAbandoned"] {
    return this.#context.isAbandoned;
  }
}

/** The work goes on if it is late. */
export function inTime<T>(
  timers: Timers,
  timeoutMs: number,
  work: Promise<T>,
): Promise<T | "late"> {
  return new Promise((resolve, reject) => {
    const cancel = timers.after(timeoutMs, () => resolve("late"));
    void work.then(resolve, reject).finally(cancel);
  });
}
