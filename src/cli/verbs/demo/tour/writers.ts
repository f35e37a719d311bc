// The load of the tour. Every write goes to a new key, so no later write can hide a lost one, and
// at the end every acknowledged write is read back.
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import type { OperationId } from "../../../../library/client/index.ts";
import { RouteError, type Routes } from "../../../../index.ts";

const WRITERS = 8;
const PAUSE_MS = 50;

export interface Tally {
  readonly acknowledged: number;
  readonly failed: number;
  /** The longest that one request took, retries included. */
  readonly slowestMs: number;
}

/** Both throw a RouteError if no owner answers. */
export interface KeyValues {
  /** Whether the write was acknowledged. */
  put(key: string, value: string, operationId: OperationId): Promise<boolean>;
  get(key: string): Promise<string>;
}

export class Writers {
  readonly #values: KeyValues;
  readonly #acknowledged: string[] = [];
  readonly #running: Promise<unknown>;
  #tally = { acknowledged: 0, failed: 0, slowestMs: 0 };
  #isStopping = false;

  /** Starts writing at once. */
  constructor(target: Pick<Routes, "fetch"> | KeyValues, count: number = WRITERS) {
    this.#values = "fetch" in target ? overHttp(target) : target;
    this.#running = Promise.all(Array.from({ length: count }, () => this.#write(randomUUID())));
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
        if ((await this.#values.get(key)) !== valueOf(key)) lost.push(key);
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, read));
    return { checked: this.#acknowledged.length, lost };
  }

  async #write(clientId: string): Promise<void> {
    for (let sequence = 1; !this.#isStopping; sequence++) {
      const key = `${clientId}-${sequence}`;
      const startMs = performance.now();
      const isAcknowledged = await this.#values
        .put(key, valueOf(key), { clientId, sequence })
        .catch((error: unknown) => (error instanceof RouteError ? false : Promise.reject(error)));
      if (isAcknowledged) this.#acknowledged.push(key);
      this.#tally[isAcknowledged ? "acknowledged" : "failed"]++;
      this.#tally.slowestMs = Math.max(this.#tally.slowestMs, performance.now() - startMs);
      await delay(PAUSE_MS);
    }
  }
}

function overHttp(routes: Pick<Routes, "fetch">): KeyValues {
  return {
    put: async (key, body, operationId) =>
      (await routes.fetch(key, { method: "PUT", body, operationId })).ok,
    get: async (key) => (await routes.fetch(key)).text(),
  };
}

function valueOf(key: string): string {
  return `value of ${key}`;
}
