/**
 * The network between the movers of storage nodes, in memory. A test sees every frame on its way,
 * and may delay, lose, repeat or damage it.
 */

import type { Timers } from "../../library/client/ports.ts";
import { sleep } from "../../library/client/wait.ts";
import {
  type Frame,
  fromFrame,
  REQUEST,
  type Request,
} from "../../library/replication/messages.ts";
import type { OpenTransfer, ServeTransfer } from "../../library/replication/ports.ts";

/** One request on its way. `from` and `to` are the hosts of the nodes' addresses. */
export interface Delivery {
  readonly from: string;
  readonly to: string;
  readonly request: Request;
  readonly frame: Frame;
  /** Hands a frame to the receiver, and resolves with the reply. May be called again, or never. */
  readonly deliver: (frame?: Frame) => Promise<Frame>;
}

export class MemoryTransfers {
  /** Returns the reply for the sender. Reject for a broken connection; never settle for silence. */
  intercept: (delivery: Delivery) => Promise<Frame> = ({ deliver }) => deliver();
  readonly #timers: Timers;
  readonly #servers = new Map<string, ServeTransfer>();
  #lastPort = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** For a host's `openTransfer`. */
  readonly open: OpenTransfer = async (wanted, serve) => {
    const address = wanted.replace(/:0$/, `:${++this.#lastPort}`);
    if (this.#servers.has(address)) throw new Error(`${address} is in use`);
    this.#servers.set(address, serve);
    return {
      address,
      send: async ({ address: to }, frame) => {
        if (this.#servers.get(address) !== serve) throw new Error("the endpoint is closed");
        const deliver = (sent = frame): Promise<Frame> => this.#deliver(to, sent);
        const request = fromFrame(REQUEST, frame);
        return this.intercept({ from: hostOf(address), to: hostOf(to), request, frame, deliver });
      },
      close: async () => {
        if (this.#servers.get(address) === serve) this.#servers.delete(address);
      },
    };
  };

  /** Takes a millisecond, so that an endless exchange cannot stop a virtual clock. */
  async #deliver(address: string, frame: Frame): Promise<Frame> {
    await sleep(this.#timers, 1);
    const serve = this.#servers.get(address);
    if (serve === undefined) throw new Error(`${address}: connection refused`);
    return serve(frame, undefined);
  }
}

function hostOf(address: string): string {
  return address.replace(/:\d+$/, "");
}
