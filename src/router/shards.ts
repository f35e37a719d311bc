/**
 * A router's relays, one per metadata shard in use. Each read and each watch goes to the relay of
 * its shard, so revisions of different shards are never compared.
 */

import { FIRST_SHARD, type GroupId } from "../base/brands.ts";
import { sleep } from "../client/wait.ts";
import { acrossShards } from "../server/watch/merged-watch.ts";
import type { DirectoryService } from "../wire/api-services.ts";
import { type LookupCounts, type Reads, RouterReads } from "./reads.ts";
import { MOMENT_MS, Relay, type RelayOptions } from "./relay.ts";

interface Shard {
  readonly relay: Relay;
  readonly reads: RouterReads;
}

export class RouterShards {
  readonly watch: DirectoryService["watch"];
  readonly reads: Reads;
  readonly lookups: LookupCounts = { cache: 0, directory: 0 };
  readonly #options: RelayOptions;
  /** Its relay keeps the list of keyspaces current for all. */
  readonly #first: Shard;
  readonly #shards = new Map<GroupId, Shard>();

  constructor(options: RelayOptions) {
    this.#options = options;
    const relay = new Relay({ ...options, relayOf: (group) => this.#shards.get(group)?.relay });
    this.#first = this.#add(relay);
    this.watch = acrossShards(relay.watch, () => relay.keyspaces.shards);
    const first = this.#first.reads;
    this.reads = {
      lookup: (request, context) => this.#readsOf(request).lookup(request, context),
      lookupBatch: (request, context) => this.#readsOf(request).lookupBatch(request, context),
      listRanges: (request, context) => this.#readsOf(request).listRanges(request, context),
      getRange: (request, context) => {
        const shard = this.#shards.get(Number.parseInt(request.rangeId, 10) as GroupId);
        return (shard?.reads ?? first).getRange(request, context);
      },
      listNodes: (request, context) => first.listNodes(request, context),
      listKeyspaces: (request, context) => first.listKeyspaces(request, context),
    };
  }

  /** The relay of the first shard. */
  get first(): Relay {
    return this.#first.relay;
  }

  /** Whether every shard's snapshot has arrived. */
  get hasMap(): boolean {
    return this.#relays.every((relay) => relay?.mirror !== undefined);
  }

  /** Of the stalest shard. */
  get stalenessMs(): number {
    return Math.max(...this.#relays.map((relay) => relay?.stalenessMs ?? Infinity));
  }

  /** Until the signal. Throws what any {@link Relay.run} does. */
  run(): Promise<void> {
    return new Promise((resolve, reject) => {
      Promise.all([this.first.run(), this.#followNewShards(reject)]).then(() => resolve(), reject);
    });
  }

  get #relays(): readonly (Relay | undefined)[] {
    return this.first.keyspaces.shards.map((group) => this.#shards.get(group)?.relay);
  }

  async #followNewShards(fail: (error: unknown) => void): Promise<void> {
    const { signal, timers } = this.#options;
    const { keyspaces } = this.first;
    while (!signal.aborted) {
      for (const group of keyspaces.shards) {
        if (this.#shards.has(group)) continue;
        this.#add(new Relay({ ...this.#options, shard: { group, keyspaces } }))
          .relay.run()
          .catch(fail);
      }
      await sleep(timers, MOMENT_MS, signal);
    }
  }

  #add(relay: Relay): Shard {
    const shard = { relay, reads: new RouterReads(this.#options, relay, this.lookups) };
    this.#shards.set(relay.group, shard);
    return shard;
  }

  /** The first shard passes on what it has no copy of. */
  #readsOf({ keyspace }: { readonly keyspace: string }): RouterReads {
    const group = this.first.keyspaces.groupOf(keyspace) ?? FIRST_SHARD;
    return (this.#shards.get(group) ?? this.#first).reads;
  }
}
