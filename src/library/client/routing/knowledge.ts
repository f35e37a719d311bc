/**
 * What the parts of one route cache share: the map, how far it can be relied on, and a way to wait
 * until it says something else of a key.
 */

import type { WarningLog } from "../../../common/base/text/unknown-options.ts";
import type { GroupId, Revision } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import type { Prng } from "../../../common/base/prng.ts";
import { type Span, spanContains, WHOLE_SPAN } from "../../../common/base/span.ts";
import type { Descriptor, Header, NodeAddresses, WatchFrame } from "../../../common/wire/api.ts";
import type { Clock, Timers } from "../ports.ts";
import type { ClientCluster, ClientDirectory, ClientKeyspaces, WatchInput } from "../requests.ts";
import type { WatchOptions } from "../watch/watch.ts";
import { RouteMap } from "./map/route-map.ts";
import type { SavedMap, Terms } from "./map/saved-map.ts";
import type { RouteCacheOptions } from "./types.ts";

/** A frame is due every 2 s. Under a long lease a busy server is given half the lease. */
const WATCH_TRUSTED_MS = 3_000;

/** What a cache takes from the client that opens it. */
export interface RoutingWorld {
  readonly client: {
    readonly directory: ClientDirectory;
    readonly keyspaces: ClientKeyspaces;
    readonly cluster: ClientCluster;
    readonly warningLog?: WarningLog | undefined;
    watch(input: WatchInput, options: WatchOptions): AsyncIterable<WatchFrame>;
  };
  readonly clock: Clock;
  readonly timers: Timers;
  readonly prng: Prng;
  /** For operation ids; no other cache has the same. */
  readonly clientId: string;
  readonly defaultDeadlineMs: number;
  readonly closed: AbortSignal;
}

export class Knowledge implements SavedMap {
  readonly world: RoutingWorld;
  readonly options: RouteCacheOptions;
  /** undefined: there is no watch. */
  readonly watchedSpan: Span | undefined;
  terms: Terms;
  map: RouteMap;
  revision: Revision;
  /** Everything up to it is in the map. */
  resumeToken: Bytes | undefined;
  /** Of the watch's last frame; `isOpen`: its stream has not ended since. */
  heard: { readonly atMs: number; isOpen: boolean } | undefined;
  /** How far the watch has come in each shard. */
  readonly watchedTo: Map<GroupId, Revision> = new Map();
  isSaved = true;
  /** The caller secret that was saved last. */
  secret: string | undefined;
  /** False: it was saved by an earlier process, and may be of another cluster. */
  isChecked = true;
  readonly #listeners = new Set<() => void>();

  constructor(world: RoutingWorld, options: RouteCacheOptions, start: SavedMap) {
    const { watch = true } = options;
    this.world = world;
    this.options = options;
    this.watchedSpan = watch === true ? WHOLE_SPAN : watch || undefined;
    this.terms = start.terms;
    this.map = start.map;
    this.revision = start.revision;
    this.resumeToken = start.resumeToken;
    this.secret = start.secret;
  }

  /** Whether a change to the key's range would be told unasked. */
  isWatched(position: Bytes): boolean {
    const { heard, watchedSpan, world } = this;
    const trustedMs = Math.max(WATCH_TRUSTED_MS, this.terms.leaseDurationMs / 2);
    if (heard?.isOpen !== true || world.clock.nowMs() - heard.atMs > trustedMs) return false;
    return watchedSpan !== undefined && spanContains(watchedSpan, position);
  }

  /** False only for a saved map, until that is dropped: a client stays with its first cluster. */
  isOfMap({ clusterId }: Header): boolean {
    return clusterId === this.terms.clusterId;
  }

  /** `header` is that of the descriptors' shard. A key's revisions rise across shards too. */
  learnRanges(descriptors: readonly Descriptor[], header: Header, isPresent = false): void {
    this.map.learn(descriptors, isPresent ? "present" : header.revision);
    this.revision = Math.max(this.revision, header.revision) as Revision;
    this.isSaved = false;
  }

  learnAddresses(told: NodeAddresses, group?: GroupId): void {
    const target = this.map.targets.of(told.owner.nodeId);
    const { addresses: before, nodeId } = target;
    if (!target.learn(told, group)) return;
    this.isSaved = false;
    if (before.length === 0) return;
    this.options.onEvent?.({ kind: "addressChanged", nodeId, before, addresses: told.addresses });
  }

  /** Forgets everything. */
  startOver(terms: Terms): void {
    Object.assign(this, emptyMap(terms));
    this.heard = undefined;
    this.watchedTo.clear();
    this.isSaved = false;
    this.tell();
  }

  /** After learning. */
  tell(): void {
    for (const listener of this.#listeners) listener();
  }

  /** The answer ends it. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** About so long: clients that have begun together drift apart. */
  jittered(ms: number): number {
    return ms * (0.75 + this.world.prng.nextFraction() / 2);
  }
}

export function emptyMap(terms: Terms): SavedMap {
  return { terms, map: new RouteMap(terms.name), revision: 0 as Revision, resumeToken: undefined };
}
