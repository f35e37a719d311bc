/**
 * Waiting by the Timers port: for a while, for a call with a limit, or for a wake-up. Whatever ends
 * the waiting also removes its timer and its abort listener, so nothing is left behind.
 */

import { LinkedList } from "../../common/base/collections/linked-list.ts";
import type { Timers } from "./ports.ts";

interface AbortWaiters {
  readonly runs: LinkedList<() => void>;
  readonly runAll: () => void;
}

const abortWaiters = new WeakMap<AbortSignal, AbortWaiters>();

/**
 * Runs when the signal is aborted, unless the answer is called before. A signal gets one listener,
 * however many calls wait for it: from the eleventh on Node would warn of a leak.
 */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const { runs, runAll } = abortWaiters.get(signal) ?? waitersOf(signal);
  const link = runs.push(run);
  return () => {
    link.remove();
    if (!runs.isEmpty || abortWaiters.get(signal)?.runs !== runs) return;
    abortWaiters.delete(signal);
    signal.removeEventListener("abort", runAll);
  };
}

function waitersOf(signal: AbortSignal): AbortWaiters {
  const runs = new LinkedList<() => void>();
  const runAll = (): void => {
    while (!runs.isEmpty) runs.shift()?.();
  };
  const waiters = { runs, runAll };
  abortWaiters.set(signal, waiters);
  signal.addEventListener("abort", runAll);
  return waiters;
}

/** Resolves after the delay, or at once when the signal is or becomes aborted. */
export function sleep(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve();
    const done = (): void => {
      cancel();
      forget?.();
      resolve();
    };
    const cancel = timers.after(delayMs, done);
    const forget = signal && onAbort(signal, done);
  });
}

/** How a limited wait ended. */
export type Limited<T> =
  | { readonly kind: "answered"; readonly value: T }
  | { readonly kind: "timedOut" }
  | { readonly kind: "aborted" };

/** The promise's value, unless the limit or the signal comes first. The promise itself goes on. */
export function limited<T>(
  promise: Promise<T>,
  timers: Timers,
  limitMs: number,
  signal?: AbortSignal,
): Promise<Limited<T>> {
  return new Promise((resolve, reject) => {
    const end = (settle: () => void): void => {
      cancel();
      forget?.();
      settle();
    };
    const giveUp = (): void => end(() => resolve({ kind: "aborted" }));
    const forget = signal && onAbort(signal, giveUp);
    const cancel = timers.after(limitMs, () => end(() => resolve({ kind: "timedOut" })));
    promise.then(
      (value) => end(() => resolve({ kind: "answered", value })),
      (error: unknown) => end(() => reject(error as Error)),
    );
    if (signal?.aborted === true) giveUp();
  });
}

/** A controller of its own that others' signals abort, too, until it is released. */
export interface LinkedAbort {
  readonly signal: AbortSignal;
  /** Without a reason, an error with a stack trace is made for one. */
  abort(reason?: string): void;
  /** Must be called in the end: the others' signals may live far longer. */
  release(): void;
}

/**
 * Unlike with AbortSignal.any, the caller can abort the signal itself, and can release it from the
 * others without waiting for a garbage collection.
 */
export function linkAborts(...signals: readonly (AbortSignal | undefined)[]): LinkedAbort {
  const controller = new AbortController();
  const abort = (reason?: string): void => controller.abort(reason);
  const forgets = signals.map((signal) => {
    if (signal?.aborted === true) abort();
    return signal && onAbort(signal, abort);
  });
  const release = (): void => {
    for (const forget of forgets) forget?.();
  };
  return { signal: controller.signal, abort, release };
}

/**
 * A generator whose signal is aborted by any of these, and by `return`: one that waits would not
 * hear of that before its next item.
 */
export function returnable<T>(
  signals: readonly (AbortSignal | undefined)[],
  generate: (signal: AbortSignal) => AsyncGenerator<T, void>,
): AsyncIterableIterator<T, void> {
  let linked: LinkedAbort | undefined;
  const items = (async function* () {
    linked = linkAborts(...signals);
    try {
      yield* generate(linked.signal);
    } finally {
      linked.release();
    }
  })();
  return {
    next: () => items.next(),
    return: () => {
      linked?.abort();
      return items.return();
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

/** Lets one loop pause until its time has come or somebody has news for it. */
export class Waker {
  #pending = false;
  #rouse: (() => void) | undefined;

  /** Ends the present pause, or the next one before it starts. */
  wake(): void {
    this.#pending = true;
    this.#rouse?.();
  }

  /** Forgets the wake-ups so far, because the loop is about to act on all its news. */
  clear(): void {
    this.#pending = false;
  }

  /** Waits until woken, aborted, or the delay is over; undefined: no limit of time. */
  pause(timers: Timers, delayMs: number | undefined, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        cancel?.();
        forget?.();
        this.#rouse = undefined;
        this.#pending = false;
        resolve();
      };
      const cancel = delayMs === undefined ? undefined : timers.after(delayMs, done);
      const forget = signal && onAbort(signal, done);
      if (this.#pending || signal?.aborted === true) return done();
      this.#rouse = done;
    });
  }
}
