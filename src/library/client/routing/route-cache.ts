/**
 * The routes of one keyspace, at the client: read without a message, and repaired by the signals of
 * storage nodes. A route may be old; what makes that harmless is its epoch, which the node checks.
 */

import { type Key, keyToBytes } from "../../../common/base/key.ts";
import { isHashed, positionOf } from "../../../common/keys/position.ts";
import type { CallOptions } from "../calls/call.ts";
import { CallerSecret } from "../calls/caller-secret.ts";
import {
  warnOfCacheOptions,
  warnOfCallOptions,
  warnOfLookupRate,
  warnOfRouteOptions,
} from "../options/option-names.ts";
import { linkAborts, type LinkedAbort, Waker } from "../wait.ts";
import { Denials } from "./attempts/denials.ts";
import { UnreachableOwners } from "./attempts/unreachable.ts";
import { Rechecks } from "./rechecks.ts";
import { emptyMap, Knowledge, type RoutingWorld } from "./knowledge.ts";
import type { CachedRoute } from "./map/packed-route.ts";
import type { SavedMap } from "./map/saved-map.ts";
import { Operation, type Routing, type Task } from "./operation.ts";
import { TurnQuota } from "./turn-quota.ts";
import { Refresher } from "./refresher.ts";
import type {
  Destination,
  ReplicaOptions,
  RouteCacheOptions,
  Routed,
  RouteOptions,
  RouteStats,
  Send,
} from "./types.ts";
import { readTerms, restoreMap, Upkeep } from "./upkeep.ts";

/** After this wait for its first snapshot, a cache asks whether a dead shard holds it up. */
const SNAPSHOT_PATIENCE_MS = 1_000;

/** A cache of one keyspace's routes, opened by `client.routes()`. Share it across the process. */
export class RouteCache {
  readonly keyspace: string;
  readonly #known: Knowledge;
  readonly #routing: Routing;
  readonly #closing: LinkedAbort;
  readonly #running: Promise<void>;
  #lastSequence = 0;

  private constructor(
    world: RoutingWorld,
    options: RouteCacheOptions,
    start: SavedMap & { readonly isRestored: boolean },
  ) {
    this.#closing = linkAborts(world.closed);
    const known = new Knowledge({ ...world, closed: this.#closing.signal }, options, start);
    known.isChecked = !start.isRestored;
    const refresher = new Refresher(known);
    const upkeep = new Upkeep(known, refresher);
    const rechecks = new Rechecks(known, refresher);
    this.keyspace = options.keyspace;
    this.#known = known;
    const quota = new TurnQuota(known.world.timers);
    const [denials, unreachable] = [new Denials(known), new UnreachableOwners(known)];
    this.#routing = {
      known,
      refresher,
      upkeep,
      rechecks,
      denials,
      unreachable,
      quota,
      misroutes: 0,
    };
    this.#running = upkeep.run();
  }

  /** See `Client.routes`. */
  static async open(
    world: RoutingWorld,
    options: RouteCacheOptions,
    limits: CallOptions,
  ): Promise<RouteCache> {
    const { warningLog } = world.client;
    warnOfCacheOptions(options, warningLog);
    warnOfLookupRate(options.lookupRate, warningLog);
    warnOfCallOptions(limits, warningLog);
    checkOptions(options);
    const endMs = world.clock.nowMs() + (limits.deadlineMs ?? world.defaultDeadlineMs);
    const saved = await restoreMap(options);
    if (saved?.secret !== undefined) CallerSecret.of(world).restore(options.keyspace, saved.secret);
    const start = saved ?? emptyMap(await readTerms(world, options.keyspace, limits));
    const cache = new RouteCache(world, options, { ...start, isRestored: saved !== undefined });
    if (saved === undefined && options.watch !== false) await cache.#firstFrame(endMs, limits);
    return cache;
  }

  /** See `Rechecks.isDeposed`. It is static, because applications never see the class. */
  static isDeposed(cache: RouteCache, to: Destination, quietMs: number): boolean {
    return cache.#routing.rechecks.isDeposed(to, quietMs);
  }

  /** For transports and proxies, which tell it how to probe an owner and who is sending. */
  static unreachableOf(cache: RouteCache): UnreachableOwners {
    return cache.#routing.unreachable;
  }

  /** Whether the keyspace's keys are hashed, so that they have no order. */
  get isHashed(): boolean {
    return isHashed(this.#known.terms.hashFunction);
  }

  /**
   * The cached route of a key, which is hashed first in a hash keyspace; undefined if there is
   * none. Never waits and never sends a request.
   */
  peek(key: Key): CachedRoute | undefined {
    const { map, terms } = this.#known;
    return map.find(positionOf(terms.hashFunction, key));
  }

  /**
   * Calls `send` for the key's owner until an owner answers, and handles each failure as
   * proto/cadastre/v1/errors.proto prescribes. `send` may run several times with the same operation
   * id, even after an attempt that got no response, so the node must apply each id only once.
   *
   * Contacts the cluster only for unknown keys and failed routes. Throws a RouteError at the
   * deadline, when cancelled, and for errors that a retry cannot fix.
   */
  withOwner<Value>(
    key: Key,
    send: Send<Value>,
    options: RouteOptions = {},
  ): Promise<Routed<Value>> {
    return this.withReplica(key, send, { ...options, maxStalenessMs: 0 });
  }

  /**
   * For reads that may be stale. Tries each replica of the range once, in-sync replicas first,
   * skips unresponsive ones, and then falls back to {@link withOwner}. Only a replica knows its own
   * lag, so `send` must pass it the staleness bound.
   */
  async withReplica<Value>(
    key: Key,
    send: Send<Value>,
    options: ReplicaOptions,
  ): Promise<Routed<Value>> {
    warnOfRouteOptions(options, this.#known.world.client.warningLog);
    const { clientId, closed } = this.#known.world;
    const operationId = options.operationId ?? { clientId, sequence: ++this.#lastSequence };
    const linked = options.signal && linkAborts(closed, options.signal);
    const { isFirstTry = options.operationId === undefined } = options;
    const task = {
      attemptMs: options.attemptMs,
      deadlineMs: options.deadlineMs,
      hopsMax: options.hopsMax,
      maxStalenessMs: options.maxStalenessMs,
      ownerTakesTurn: options.ownerTakesTurn === true,
      key: keyToBytes(key),
      send,
      operationId,
      isFirstTry,
      isPosition: options.isPosition,
      signal: linked?.signal ?? closed,
    } satisfies Record<keyof Task<Value>, unknown>;
    try {
      return await new Operation(this.#routing, task).run();
    } finally {
      linked?.release();
    }
  }

  stats(): RouteStats {
    const { heard, map, world } = this.#known;
    const { misroutes, refresher } = this.#routing;
    const silent = map.targets.all.flatMap((one) => (one?.silence === undefined ? [] : one));
    return {
      ranges: map.size,
      watchAgeMs: heard && world.clock.nowMs() - heard.atMs,
      lookups: refresher.lookups,
      misroutes,
      isBreakerOpen: refresher.isBreakerOpen,
      silentNodeIds: silent.map(({ nodeId }) => nodeId),
    };
  }

  /**
   * Cancels all activity of the cache, as closing the client does. Resolves when the map is saved.
   */
  close(): Promise<void> {
    this.#closing.abort();
    this.#closing.release();
    return this.#running;
  }

  async #firstFrame(endMs: number, { signal }: CallOptions): Promise<void> {
    const { clock, closed, timers } = this.#known.world;
    const linked = linkAborts(closed, signal);
    const waker = new Waker();
    const forget = this.#known.listen(() => waker.wake());
    const cancel = timers.after(SNAPSHOT_PATIENCE_MS, () => {
      void this.#routing.upkeep.watchesDeadShard(linked.signal).then((is) => is && waker.wake());
    });
    await waker.pause(timers, Math.max(0, endMs - clock.nowMs()), linked.signal);
    cancel();
    forget();
    linked.release();
  }
}

function checkOptions({ lookupRate, refreshEveryMs }: RouteCacheOptions): void {
  for (const [name, value] of Object.entries({ ...lookupRate, refreshEveryMs })) {
    if (value === undefined || (value > 0 && value <= 2 ** 30)) continue;
    throw new RangeError(`${name} is ${value}; give a number above 0 and up to 2^30`);
  }
}
