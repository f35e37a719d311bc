/**
 * A storage node's copy of the keyspace records, which it needs to hash keys. A keyspace can be
 * created, or deleted and created again with another hash function, while the node runs. A grant
 * shows that, and the record is then read before the range is served. Grants share one read.
 *
 * A grant does not show changed settings. So it always causes a read if the node acts on any: the
 * copies of local data, the placement of unhealthy ranges, or a worker's number of partitions.
 */

import { generationOfEpoch } from "../fence/lineage/own-data.ts";
import type { Granted } from "../fence/lineage/keyspace-kinds.ts";
import { leaseCall } from "../client/calls/lease-call.ts";
import { asCoordinationError, localRefusal } from "../client/errors.ts";
import { DELAYS, Retry } from "../client/retry.ts";
import type { KeyspaceRecord, Refusal } from "../../common/wire/api.ts";
import type { Host } from "../host/host.ts";
import { keyspacesByName } from "../client/shards/keyspace-list.ts";

/** All records are read when the copy has doubled and grown by so many, to drop deleted ones. */
const GROWTH_MIN = 16;
/** The identity of a keyspace whose name no earlier one has had, in a cluster never restored. */
const FIRST_OF_NAME = "0/0";
const IMPORT_RETRY_MS = 250;

export interface KnownOptions {
  readonly own: readonly string[];
  readonly stopped: AbortSignal;
  readonly withCounts: boolean;
  /** The node has a health check, whose effect depends on the keyspace's `placement`. */
  readonly needsPlacement: boolean;
}

export class KnownKeyspaces {
  readonly #host: Host;
  readonly #stopped: AbortSignal;
  /** A worker needs `partitions`, which only the shards know. */
  readonly #withCounts: boolean;
  readonly #needsPlacement: boolean;
  /** By name: the generation and epoch floor of the last grant, which tell its keyspace apart. */
  readonly #identities = new Map<string, string>();
  /** See `neededKeyspaces`. */
  readonly #own: readonly string[];
  #records: Map<string, KeyspaceRecord>;
  #sizeMax: number;
  /** What the queued read is for. */
  #wanted: Set<string> | "all" = new Set();
  #lastRead: Promise<void> = Promise.resolve();
  /** `#lastRead` has not been sent yet, so it will reflect whatever is known now. */
  #isQueued = false;
  #later: Promise<void> | undefined;

  constructor(
    host: Host,
    records: ReadonlyMap<string, KeyspaceRecord>,
    { needsPlacement, own, stopped, withCounts }: KnownOptions,
  ) {
    this.#own = own;
    this.#needsPlacement = needsPlacement;
    this.#withCounts = withCounts;
    this.#host = host;
    this.#records = new Map(records);
    this.#sizeMax = 2 * records.size + GROWTH_MIN;
    this.#stopped = stopped;
  }

  get(name: string): KeyspaceRecord | undefined {
    return this.#records.get(name);
  }

  /** Nothing tells a node that an import has ended, so each refusal also asks for a later read. */
  refuseImporting(name: string): Refusal | undefined {
    if (this.#records.get(name)?.isImporting !== true) return undefined;
    void this.refreshLater();
    const message = `keyspace ${name} is being imported; wait until that has ended`;
    return localRefusal("TRANSIENT", message, { retryAfterMs: IMPORT_RETRY_MS });
  }

  /** Queues a read, unless the copy has all that the node needs for the granted range. */
  onGranted({ epoch, epochFloor, keyspace }: Granted): void {
    const identity = `${generationOfEpoch(epoch)}/${epochFloor ?? 0}`;
    const record = this.#records.get(keyspace);
    const isKnown = record && identity === (this.#identities.get(keyspace) ?? FIRST_OF_NAME);
    if (!isKnown) this.#identities.set(keyspace, identity);
    const needsSettings = this.#withCounts || this.#needsPlacement || record?.dataKind === "local";
    if (!isKnown || needsSettings) this.refresh(keyspace);
  }

  /** Queues a read of one keyspace or of all that matter, or adds to the read that is queued. */
  refresh(name?: string): void {
    if (name === undefined && this.#own.length === 0) this.#wanted = "all";
    const names = name === undefined ? [...this.#own, ...this.#records.keys()] : [name];
    for (const one of names) if (this.#wanted !== "all") this.#wanted.add(one);
    if (this.#isQueued) return;
    this.#isQueued = true;
    this.#lastRead = this.#lastRead.then(() => {
      const wanted = this.#wanted;
      [this.#isQueued, this.#wanted] = [false, new Set()];
      const isAll = wanted === "all" || this.#records.size > this.#sizeMax;
      return this.#read(isAll ? undefined : [...wanted]);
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

  async #read(names: readonly string[] | undefined): Promise<void> {
    const { client } = this.#host;
    const signal = this.#stopped;
    const retry = new Retry(DELAYS.reread, this.#host, signal);
    while (!signal.aborted) {
      try {
        // A grant is waiting, and a late read must not be begun again and again (law 51).
        const how = { ...leaseCall({ signal }), names, withCounts: this.#withCounts };
        const read = await keyspacesByName(client, how);
        for (const name of names ?? this.#records.keys()) {
          if (read.has(name)) continue;
          this.#records.delete(name);
          this.#identities.delete(name);
        }
        for (const [name, one] of read) this.#records.set(name, this.#withPartitions(one));
        if (names === undefined) this.#sizeMax = 2 * read.size + GROWTH_MIN;
        return;
      } catch (error) {
        const { retryAfterMs } = asCoordinationError(error).refusal;
        await retry.wait(retryAfterMs, retryAfterMs);
      }
    }
  }
}
