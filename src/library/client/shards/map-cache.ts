/**
 * The client's copy of the top level (law 27), by which a read goes straight to a server of its
 * key's shard. Any server answers any call, so a stale copy costs a hop and never a wrong answer.
 *
 * The map is watched only while it is used, because an open stream keeps the process alive and
 * takes a slot at a server. The client of a small cluster with one shard never watches it.
 */

import { FIRST_SHARD, type GroupId, type Revision } from "../../../common/base/brands.ts";
import { spanContains } from "../../../common/base/span.ts";
import { positionOf } from "../../../common/keys/position.ts";
import type { Header, ListedKeyspace, KeyspaceShards } from "../../../common/wire/api.ts";
import type { RoutingKey } from "../../../common/wire/rpc.ts";
import { spansOf } from "../../../common/wire/spans.ts";
import { linkAborts, sleep } from "../wait.ts";
import type { WatchContext } from "../watch/watch.ts";
import { type WatchedShardMap, watchShardMap } from "./map-watch.ts";

/** The watch ends after this long without a read, as the stream of lookups does. */
const IDLE_MS = 1_000;
/** An ended watch is not started again for this long, unless an answer contradicts the copy. */
const REST_MS = 30_000;
/** No shard has more replicas, so in a larger cluster some servers lack even the first shard. */
const SHARD_SERVERS_MAX = 5;
/** As many as a cluster can have. Only a watch tells of deletions, and most clients have none. */
const KEYSPACES_KEPT = 1_000;

interface Cached extends KeyspaceShards {
  /** Of the root. */
  readonly revision: Revision;
}

export class ShardMapCache {
  readonly #context: WatchContext;
  readonly #keyspaces = new Map<string, Cached>();
  #state: "unused" | "watching" | "idle" | "refused" = "unused";
  #usedAtMs = -Infinity;
  #endedAtMs = -Infinity;

  constructor(context: WatchContext) {
    this.#context = context;
  }

  /** The shard of a key, or else the keyspace's first. undefined: the keyspace is not known. */
  groupOf(keyspace: string, at?: RoutingKey): GroupId | undefined {
    const known = this.#keyspaces.get(keyspace);
    if (known === undefined) return undefined;
    const { hashFunction, spans } = known;
    if (at === undefined || spans.length === 1) return spans[0]?.group;
    // Any server finds the shard of a key that this release cannot hash.
    if (hashFunction === "unknown") return spans[0]?.group;
    const position = at.mustHash ? positionOf(hashFunction, at.key) : at.key;
    return spans.find(({ span }) => spanContains(span, position))?.group;
  }

  forget(): void {
    this.#keyspaces.clear();
  }

  /** Keyspaces that an answer of the root has named. */
  noteKeyspaces({ revision }: Header, records: readonly ListedKeyspace[]): void {
    for (const record of records) {
      const { hashFunction, name } = record;
      this.#put({ name, hashFunction, spans: spansOf(record), revision });
    }
  }

  /** A read by key was sent to a server of the `expected` shard, and `answering` had the key. */
  noteRead(expected: GroupId | undefined, answering: GroupId): void {
    const { clock, servers } = this.#context;
    const isPlain = answering === FIRST_SHARD && servers.count <= SHARD_SERVERS_MAX;
    if (isPlain && this.#state === "unused") return;
    this.#usedAtMs = clock.nowMs();
    if (this.#state === "watching") return;
    const isContradicted = this.#state === "idle" && answering !== expected;
    if (isContradicted || this.#usedAtMs - this.#endedAtMs >= REST_MS) void this.#watch();
  }

  async #watch(): Promise<void> {
    const watch = linkAborts(this.#context.closed);
    this.#state = "watching";
    void this.#untilIdle(watch.signal).then(() => watch.abort());
    try {
      for await (const map of watchShardMap(this.#context, watch.signal)) this.#replace(map);
      this.#state = "idle";
    } catch {
      // A router or the caller's own channel lacks the RPC. Reads do without.
      this.#state = "refused";
    }
    this.#endedAtMs = this.#context.clock.nowMs();
    watch.abort();
    watch.release();
  }

  async #untilIdle(signal: AbortSignal): Promise<void> {
    const { clock, timers } = this.#context;
    for (let leftMs = IDLE_MS; leftMs >= 1 && !signal.aborted;) {
      await sleep(timers, leftMs, signal);
      leftMs = this.#usedAtMs + IDLE_MS - clock.nowMs();
    }
  }

  #replace({ header: { revision }, keyspaces, shards }: WatchedShardMap): void {
    for (const [name, known] of this.#keyspaces) {
      if (known.revision <= revision) this.#keyspaces.delete(name);
    }
    for (const keyspace of keyspaces) this.#put({ ...keyspace, revision });
    this.#context.servers.noteHolders(shards);
  }

  #put(keyspace: Cached): void {
    const known = this.#keyspaces.get(keyspace.name);
    if ((known?.revision ?? 0) > keyspace.revision) return;
    this.#keyspaces.delete(keyspace.name);
    if (this.#keyspaces.set(keyspace.name, keyspace).size <= KEYSPACES_KEPT) return;
    const [oldest = ""] = this.#keyspaces.keys();
    this.#keyspaces.delete(oldest);
  }
}
