/**
 * A storage node's copy of the keyspace records, which it needs to hash keys. A keyspace can be
 * created, or deleted and created again with another hash function, while the node runs. So the
 * copy is read again after each grant, before the range is served. Grants share one read.
 */

import { asCoordinationError } from "../../client/errors.ts";
import { sleep } from "../../client/wait.ts";
import type { KeyspaceRecord } from "../../wire/api.ts";
import type { Host } from "../host.ts";
import { keyspacesByName } from "../../client/shards/keyspace-list.ts";

const RETRY_MS = 250;

export class KnownKeyspaces {
  readonly #host: Host;
  readonly #stopped: AbortSignal;
  #records: ReadonlyMap<string, KeyspaceRecord>;
  #lastRead: Promise<void> = Promise.resolve();
  /** `#lastRead` has not been sent yet, so it will reflect whatever is known now. */
  #isQueued = false;

  constructor(host: Host, records: ReadonlyMap<string, KeyspaceRecord>, stopped: AbortSignal) {
    this.#host = host;
    this.#records = records;
    this.#stopped = stopped;
  }

  get(name: string): KeyspaceRecord | undefined {
    return this.#records.get(name);
  }

  /** Queues a read, unless one is queued already. */
  refresh(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    this.#lastRead = this.#lastRead.then(() => {
      this.#isQueued = false;
      return this.#read();
    });
  }

  /** Resolves when every refresh so far has succeeded, or the node has stopped. */
  whenFresh(): Promise<void> {
    return this.#lastRead;
  }

  async #read(): Promise<void> {
    const { client, timers } = this.#host;
    const signal = this.#stopped;
    while (!signal.aborted) {
      try {
        this.#records = await keyspacesByName(client, { signal });
        return;
      } catch (error) {
        await sleep(timers, asCoordinationError(error).refusal.retryAfterMs ?? RETRY_MS, signal);
      }
    }
  }
}
