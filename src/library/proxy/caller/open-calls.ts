/**
 * The calls that a proxy has open. One timer looks after them all, and runs only while there are
 * any.
 */

import { LinkedList } from "../../../common/base/collections/linked-list.ts";
import type { Timers } from "../../client/ports.ts";
import { Call, type Incoming } from "./call.ts";
import type { ReplayBudget } from "./replay-body.ts";

export const LOOK_MS = 100;

export class OpenCalls {
  readonly all: LinkedList<Call> = new LinkedList();
  isDraining = false;
  readonly #timers: Timers;
  readonly #budget: ReplayBudget;
  readonly #onIdle: (() => void)[] = [];
  #isLooking = false;

  constructor(timers: Timers, bodyBytesMax: number) {
    this.#timers = timers;
    this.#budget = { bodyBytesMax, usedBytes: 0 };
  }

  /** Whether some call only passes through, to a node that is serving it. */
  get isRelaying(): boolean {
    return this.all.toArray().some(({ leg }) => leg?.isServedElsewhere === true);
  }

  open(incoming: Incoming): Call {
    const call = new Call(incoming, this.#budget, () => {
      link.remove();
      while (this.all.isEmpty && this.#onIdle.length > 0) this.#onIdle.pop()?.();
    });
    const link = this.all.push(call);
    if (!this.#isLooking) this.#lookLater();
    return call;
  }

  async drain(): Promise<void> {
    this.isDraining = true;
    for (const call of this.all.toArray()) endForDrain(call);
    if (!this.all.isEmpty) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
  }

  #lookLater(): void {
    this.#isLooking = !this.all.isEmpty;
    if (!this.#isLooking) return;
    this.#timers.after(LOOK_MS, () => {
      for (const call of this.all.toArray()) {
        // A pipelined response that has not had its turn emits no event when the connection closes.
        if (call.request.socket?.destroyed) call.close();
        call.leg?.look();
        if (this.isDraining) endForDrain(call);
      }
      this.#lookLater();
    });
  }
}

function endForDrain({ leg, reply }: Call): void {
  reply.response.shouldKeepAlive = false;
  if (leg?.isStream === true) leg.cut("the proxy is stopping", true);
}
