/**
 * The calls that a proxy has open. One timer looks after them all, and runs only while there are
 * any.
 */

import type { Timers } from "../../../client/ports.ts";
import { Call, type Incoming } from "./call.ts";
import type { ReplayBudget } from "./replay-body.ts";

export const LOOK_MS = 100;

export class OpenCalls {
  readonly all: Set<Call> = new Set();
  isDraining = false;
  readonly #timers: Timers;
  readonly #budget: ReplayBudget;
  readonly #onIdle: (() => void)[] = [];
  #isLooking = false;

  constructor(timers: Timers, bodyBytesMax: number) {
    this.#timers = timers;
    this.#budget = { bodyBytesMax, usedBytes: 0 };
  }

  open(incoming: Incoming): Call {
    const call = new Call(incoming, this.#budget, this.#onEnded);
    this.all.add(call);
    if (!this.#isLooking) this.#lookLater();
    return call;
  }

  async drain(): Promise<void> {
    this.isDraining = true;
    for (const call of this.all) windDown(call);
    if (this.all.size > 0) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
  }

  readonly #onEnded = (call: Call): void => {
    this.all.delete(call);
    while (this.all.size === 0 && this.#onIdle.length > 0) this.#onIdle.pop()?.();
  };

  #lookLater(): void {
    this.#isLooking = this.all.size > 0;
    if (!this.#isLooking) return;
    this.#timers.after(LOOK_MS, () => {
      for (const call of this.all) {
        // A pipelined response that has not had its turn emits no event when the connection closes.
        if (call.request.socket?.destroyed) call.close();
        call.leg?.look();
        if (this.isDraining) windDown(call);
      }
      this.#lookLater();
    });
  }
}

function windDown({ leg, reply }: Call): void {
  reply.response.shouldKeepAlive = false;
  if (leg?.isStream === true) leg.cut("the proxy is stopping", true);
}
