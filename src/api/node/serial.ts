/**
 * The queues behind the handler option `serial`: one request at a time per key, in the order of
 * admission. A request with several keys joins all their queues at once, so none can deadlock.
 */

import type { Clock } from "../../client/ports.ts";
import { Rejection, type RequestContext } from "./request.ts";

/** One stuck key must not take all of the node's request slots. */
const WAITING_MAX = 256;
/** A request that has waited longer is sent back, because its caller may have given up. */
const WAIT_MS_MAX = 10_000;
const FULL_RETRY_MS = 100;

interface Queue {
  readonly name: string;
  last: Promise<void> | undefined;
  length: number;
}

export class SerialKeys {
  readonly #clock: Clock;
  readonly #waitingMax: number;
  readonly #queues = new Map<string, Queue>();

  constructor(clock: Clock, maxInFlight: number | undefined) {
    this.#clock = clock;
    this.#waitingMax = maxInFlight === undefined ? WAITING_MAX : Math.ceil(maxInFlight / 4);
  }

  /** Throws a Rejection if `work` was not started. `mayStart` is asked after a wait. */
  async run<T>(
    contexts: readonly RequestContext[],
    mayStart: () => boolean,
    work: () => T | Promise<T>,
  ): Promise<T> {
    const names = new Set(contexts.map(({ key, keyspace }) => `${keyspace}/${key}`));
    const queues = [...names].map(
      (name) => this.#queues.get(name) ?? { name, last: undefined, length: 0 },
    );
    if (queues.some(({ length }) => length > this.#waitingMax)) {
      const message = `${this.#waitingMax} requests are waiting for this key; try it again later`;
      throw new Rejection("OVERLOADED", message, { retryAfterMs: FULL_RETRY_MS });
    }
    const earlier = queues.flatMap(({ last }) => last ?? []);
    let leave = (): void => {};
    const left = new Promise<void>((resolve) => (leave = resolve));
    for (const queue of queues) {
      this.#queues.set(queue.name, Object.assign(queue, { last: left, length: queue.length + 1 }));
    }
    try {
      if (earlier.length > 0) await this.#waitFor(earlier, mayStart);
      return await work();
    } finally {
      for (const queue of queues) if (--queue.length === 0) this.#queues.delete(queue.name);
      leave();
    }
  }

  async #waitFor(earlier: readonly Promise<void>[], mayStart: () => boolean): Promise<void> {
    const sinceMs = this.#clock.nowMs();
    await Promise.all(earlier);
    if (mayStart() && this.#clock.nowMs() - sinceMs < WAIT_MS_MAX) return;
    const message = "the request waited for others on its key and was not started; try it again";
    throw new Rejection("TRANSIENT", message, { retryAfterMs: 1 });
  }
}
