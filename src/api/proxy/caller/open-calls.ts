/**
 * The calls that a proxy has open. One timer looks after them all, and runs only while there are
 * any.
 */

import type { Timers } from "../../../client/ports.ts";
import { Call, type Incoming } from "./call.ts";
import type { ReplayBudget } from "./replay-body.ts";

export const LOOK_MS = 100;

export class OpenCalls {
  /**
   * A Set would keep ended calls alive through its outgrown tables, so that every request's objects
   * would reach the old generation of the heap.
   */
  readonly all: Call[] = [];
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
    call.slot = this.all.push(call) - 1;
    if (!this.#isLooking) this.#lookLater();
    return call;
  }

  async drain(): Promise<void> {
    this.isDraining = true;
    for (const call of this.all.slice()) windDown(call);
    if (this.all.length > 0) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
  }

  readonly #onEnded = (call: Call): void => {
    if (this.all[call.slot] !== call) return;
    const last = this.all.pop();
    if (last !== undefined && last !== call) this.all[(last.slot = call.slot)] = last;
    while (this.all.length === 0 && this.#onIdle.length > 0) this.#onIdle.pop()?.();
  };

  #lookLater(): void {
    this.#isLooking = this.all.length > 0;
    if (!this.#isLooking) return;
    this.#timers.after(LOOK_MS, () => {
      for (const call of this.all.slice()) {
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
