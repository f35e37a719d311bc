/**
 * A storage node's copy of the keyspace records, which it needs to hash keys. A keyspace can be
 * created, or deleted and created again with another hash function, while the node runs. So the
 * copy is read again after each grant, before the range is served. Grants share one read.
 */

import { asCoordinationError } from "../client/errors.ts";
import { DELAYS, Retry } from "../client/retry.ts";
import type { KeyspaceRecord } from "../../common/wire/api.ts";
import type { Host } from "../host.ts";
import { keyspacesByName } from "../client/shards/keyspace-list.ts";

export class KnownKeyspaces {
  readonly #host: Host;
  readonly #stopped: AbortSignal;
  /** A worker needs `partitions`, which only the shards know. */
  readonly #withCounts: boolean;
  #records: ReadonlyMap<string, KeyspaceRecord>;
  #lastRead: Promise<void> = Promise.resolve();
  /** `#lastRead` has not been sent yet, so it will reflect whatever is known now. */
  #isQueued = false;
  #later: Promise<void> | undefined;

  constructor(
    host: Host,
    records: ReadonlyMap<string, KeyspaceRecord>,
    { stopped, withCounts }: { readonly stopped: AbortSignal; readonly withCounts: boolean },
  ) {
    this.#withCounts = withCounts;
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

  /** Resolves after a pause and another read. All who wait share both. */
  refreshLater(): Promise<void> {
    return (this.#later ??= new Retry(DELAYS.reread, this.#host).wait().then(() => {
      this.#later = undefined;
      this.refresh();
      return this.#lastRead;
    }));
  }

  /** Resolves when every refresh so far has succeeded, or the node has stopped. */
  whenFresh(): Promise<void> {
    return this.#lastRead;
  }

  /** While a shard is dead, the last known number stands. `partitionOf` is safe with an old one. */
  #withPartitions(record: KeyspaceRecord): KeyspaceRecord {
    const known = this.#records.get(record.name);
    if (record.uncounted !== true || known?.createdRevision !== record.createdRevision)
      return record;
    return { ...record, partitions: known.partitions, uncounted: known.uncounted };
  }

  async #read(): Promise<void> {
    const { client } = this.#host;
    const signal = this.#stopped;
    const retry = new Retry(DELAYS.reread, this.#host, signal);
    while (!signal.aborted) {
      try {
        const read = await keyspacesByName(client, { signal, withCounts: this.#withCounts });
        this.#records = new Map([...read].map(([name, one]) => [name, this.#withPartitions(one)]));
        return;
      } catch (error) {
        const { retryAfterMs } = asCoordinationError(error).refusal;
        await retry.wait(retryAfterMs, retryAfterMs);
      }
    }
  }
}
