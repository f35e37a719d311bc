/**
 * The context of one call, for whoever starts it. Its abort signal is made only when somebody asks
 * for it: that costs microseconds, and most calls are over before anybody does.
 */

import type { CallContext, Caller } from "./api-services.ts";

/** A class, since an object literal with a getter gets a shape of its own at every call. */
export class CallScope implements CallContext {
  readonly timeoutMs: number;
  readonly caller: Caller | undefined;
  readonly isAbandoned = (): boolean => this.#state === "cancelled";
  #state: "running" | "cancelled" | "settled" = "running";
  #controller: AbortController | undefined;

  constructor(timeoutMs: number, caller?: Caller) {
    this.caller = caller;
    this.timeoutMs = timeoutMs;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#state === "cancelled") this.#controller.abort();
    return this.#controller.signal;
  }

  cancel(): void {
    if (this.#state !== "running") return;
    this.#state = "cancelled";
    this.#controller?.abort();
  }

  /** From now on a cancellation concerns nobody: the stream closes after every answer, too. */
  settle(): void {
    if (this.#state === "running") this.#state = "settled";
  }
}
