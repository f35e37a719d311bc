/**
 * A router's relays, one per metadata shard in use. Each read and each watch goes to the relay of
 * its shard, so revisions of different shards are never compared.
 */

import { FIRST_SHARD, type GroupId } from "../../common/base/brands.ts";
import { sleep } from "../../library/client/wait.ts";
import { acrossShards } from "../server/features/watch/merged-watch.ts";
import type { DirectoryService } from "../../common/wire/api-services.ts";
import { type LookupCounts, type Reads, RouterReads } from "./reads.ts";
import { MOMENT_MS, Relay, type RelayOptions, CUT_OFF_MS } from "./relay.ts";
import { ok } from "../../common/base/result.ts";
import type { Mirror } from "./mirror.ts";
import { spansOf } from "../../common/wire/spans.ts";
import type { ShardChoice } from "../../common/wire/api.ts";
import {
  batchAcross,
  listAcross,
  lookupAcross,
} from "../server/features/directory/spanning-reads.ts";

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
  #fail: (error: unknown) => void = () => {};

  constructor(options: RelayOptions) {
    this.#options = { ...options, onSplit: (mirror) => this.#start(mirror.header.group, mirror) };
    const relay = new Relay({
      ...this.#options,
      relayOf: (group) => this.#shards.get(group)?.relay,
    });
    this.#first = this.#add(relay);
    const { keyspaces } = relay;
    this.watch = acrossShards({
      watchOne: relay.watch,
      shardsInUse: () => keyspaces.shards,
      spansOf: async (name) => {
        const found = await keyspaces.find(name);
        return found.ok ? ok(spansOf(found.value)) : found;
      },
    });
    const first = this.#first.reads;
    this.reads = {
      lookup: (request, context) =>
        lookupAcross(
          () => keyspaces.byName(request.keyspace),
          request,
          (part) => this.#readsOf(part).lookup(part, context),
        ),
      lookupBatch: (request, context) =>
        batchAcross(
          () => keyspaces.byName(request.keyspace),
          request,
          (part) => this.#readsOf(part).lookupBatch(part, context),
        ),
      listRanges: (request, context) =>
        listAcross(
          () => keyspaces.byName(request.keyspace),
          request,
          (part) => this.#readsOf(part).listRanges(part, context),
        ),
      getRange: (request, context) => {
        const shard = this.#shards.get(Number.parseInt(request.rangeId, 10) as GroupId);
        return (shard?.reads ?? first).getRange(request, context);
      },
      listNodes: (request, context) => first.listNodes(request, context),
      reportKeyRules: (request, context) => first.reportKeyRules(request, context),
      reportLinks: (request, context) => first.reportLinks(request, context),
      reportUnreachable: (request, context) => first.reportUnreachable(request, context),
      listKeyspaces: (request, context) => first.listKeyspaces(request, context),
    };
  }

  /** The relay of the first shard. */
  get first(): Relay {
    return this.#first.relay;
  }

  /** Readiness leaves out the shards that the cluster reports as dead: no router has them. */
  get liveShards(): { readonly hasMap: boolean; readonly stalenessMs: number } {
    const { shards, unavailable } = this.first.keyspaces;
    const live = shards.filter((group) => !unavailable.includes(group));
    const relays = this.#relaysOf(live.length > 0 ? live : shards);
    return {
      hasMap: relays.every((relay) => relay?.mirror !== undefined),
      stalenessMs: stalestMs(relays),
    };
  }

  /** Of the stalest shard. */
  get stalenessMs(): number {
    return stalestMs(this.#relaysOf(this.first.keyspaces.shards));
  }

  /** Until the signal. Throws what any {@link Relay.run} does. */
  run(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#fail = reject;
      Promise.all([this.first.run(), this.#followNewShards()]).then(() => resolve(), reject);
    });
  }

  #relaysOf(groups: readonly GroupId[]): readonly (Relay | undefined)[] {
    return groups.map((group) => this.#shards.get(group)?.relay);
  }

  /** A split's new shard is left to its parent's relay, until that has had time to tell of it. */
  async #followNewShards(): Promise<void> {
    const { clock, signal, timers } = this.#options;
    const { keyspaces } = this.first;
    const listedAtMs = new Map<GroupId, number>();
    while (!signal.aborted) {
      for (const group of keyspaces.shards.filter((one) => !this.#shards.has(one))) {
        const atMs = listedAtMs.get(group) ?? clock.nowMs();
        listedAtMs.set(group, atMs);
        const relays = [...this.#shards.values()].map(({ relay }) => relay);
        const isTold = relays.some(({ mirror }) =>
          mirror?.handedOn.some((one) => one.group === group),
        );
        // The parent may be a dead shard, which tells of nothing.
        const waitMs = keyspaces.unavailable.length > 0 ? MOMENT_MS : CUT_OFF_MS;
        if (isTold || !keyspaces.isChild(group) || clock.nowMs() - atMs > waitMs)
          this.#start(group);
      }
      await sleep(timers, MOMENT_MS, signal);
    }
  }

  #start(group: GroupId, inherited?: Mirror): void {
    if (this.#shards.has(group)) return;
    const shard = { group, keyspaces: this.first.keyspaces };
    const { relay } = this.#add(new Relay({ ...this.#options, shard, inherited }));
    relay.run().catch(this.#fail);
  }

  #add(relay: Relay): Shard {
    const shard = { relay, reads: new RouterReads(this.#options, relay, this.lookups) };
    this.#shards.set(relay.group, shard);
    return shard;
  }

  /** The first shard passes on what it has no copy of. */
  #readsOf(request: { readonly keyspace: string } & ShardChoice): RouterReads {
    const group =
      request.group ?? this.first.keyspaces.byName(request.keyspace)?.group ?? FIRST_SHARD;
    return (this.#shards.get(group) ?? this.#first).reads;
  }
}

function stalestMs(relays: readonly (Relay | undefined)[]): number {
  return Math.max(...relays.map((relay) => relay?.stalenessMs ?? Infinity));
}
