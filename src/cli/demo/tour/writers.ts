// The load of the tour. Every write goes to a new key, so no later write can hide a lost one, and
// at the end every acknowledged write is read back.
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { RouteError, type Routes } from "../../../index.ts";

const WRITERS = 8;
const PAUSE_MS = 50;

export interface Tally {
  readonly acknowledged: number;
  readonly failed: number;
  /** The longest that one request took, retries included. */
  readonly slowestMs: number;
}

export class Writers {
  readonly #routes: Pick<Routes, "fetch">;
  readonly #acknowledged: string[] = [];
  readonly #running: Promise<unknown>;
  #tally = { acknowledged: 0, failed: 0, slowestMs: 0 };
  #isStopping = false;

  /** Starts writing at once. */
  constructor(routes: Pick<Routes, "fetch">) {
    this.#routes = routes;
    this.#running = Promise.all(Array.from({ length: WRITERS }, () => this.#write(randomUUID())));
  }

  /** The requests that have ended since the last call. */
  takeTally(): Tally {
    const tally = this.#tally;
    this.#tally = { acknowledged: 0, failed: 0, slowestMs: 0 };
    return tally;
  }

  /** Resolves when the last request has ended. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  /** Stops, and reads every acknowledged write back. Throws a RouteError if a read fails. */
  async verify(): Promise<{ readonly checked: number; readonly lost: readonly string[] }> {
    await this.stop();
    const keys = this.#acknowledged.values();
    const lost: string[] = [];
    const read = async (): Promise<void> => {
      for (const key of keys) {
        const response = await this.#routes.fetch(key);
        if ((await response.text()) !== valueOf(key)) lost.push(key);
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, read));
    return { checked: this.#acknowledged.length, lost };
  }

  async #write(clientId: string): Promise<void> {
    for (let sequence = 1; !this.#isStopping; sequence++) {
      const key = `${clientId}-${sequence}`;
      const startMs = performance.now();
      const isAcknowledged = await this.#routes
        .fetch(key, { method: "PUT", body: valueOf(key), operationId: { clientId, sequence } })
        .then(
          (response) => response.ok,
          (error: unknown) => (error instanceof RouteError ? false : Promise.reject(error)),
        );
      if (isAcknowledged) this.#acknowledged.push(key);
      this.#tally[isAcknowledged ? "acknowledged" : "failed"]++;
      this.#tally.slowestMs = Math.max(this.#tally.slowestMs, performance.now() - startMs);
      await delay(PAUSE_MS);
    }
  }
}

function valueOf(key: string): string {
  return `value of ${key}`;
}
