/**
 * The calls that a proxy has open. One timer looks after them all, and runs only while there are
 * any.
 */

import { LinkedList } from "../../../common/base/collections/linked-list.ts";
import type { Timers } from "../../client/ports.ts";
import { sentHeaders } from "../service/app-request.ts";
import { Call, type Incoming } from "./call.ts";
import type { ReplayBudget } from "./replay-body.ts";

export const LOOK_MS = 100;

export class OpenCalls {
  readonly all: LinkedList<Call> = new LinkedList();
  isDraining = false;
  /** The process will drain soon, so a WebSocket that is opened now would not last. */
  isStopping = false;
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
    return this.all.toArray().some(({ upstream }) => upstream?.isServedElsewhere === true);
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

  /**
   * Closes a caller's WebSocket handshake without a response if the proxy is stopping. A load
   * balancer then tries another instance, and a client that is upgrading keeps its old transport.
   */
  turnsAway({ request, socket }: Call): boolean {
    if (socket === undefined || !(this.isStopping || this.isDraining)) return false;
    // Another proxy would count a broken connection as a failure.
    if ("cadastre-node" in sentHeaders(request)) return false;
    socket.destroy();
    return true;
  }

  async drain(): Promise<void> {
    this.isDraining = true;
    for (const call of this.all.toArray()) this.#endForDrain(call);
    if (!this.all.isEmpty) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
  }

  #endForDrain(call: Call): void {
    call.reply.response.shouldKeepAlive = false;
    if (call.upstream?.isSettledStream === true) call.upstream.cut("the proxy is stopping", true);
    else if (!call.isUpgraded) this.turnsAway(call);
  }

  #lookLater(): void {
    this.#isLooking = !this.all.isEmpty;
    if (!this.#isLooking) return;
    this.#timers.after(LOOK_MS, () => {
      for (const call of this.all.toArray()) {
        // A pipelined response that has not had its turn emits no event when the connection closes.
        if (call.request.socket?.destroyed) call.close();
        call.upstream?.look();
        if (this.isDraining) this.#endForDrain(call);
      }
      this.#lookLater();
    });
  }
}
