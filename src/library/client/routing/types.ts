/**
 * What users of a route cache give it, and what they get.
 * The cache itself is in route-cache.ts.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import type { Epoch } from "../../../common/base/brands.ts";
import type { Result } from "../../../common/base/result.ts";
import type { Span } from "../../../common/base/span.ts";
import type { Attempt } from "../errors.ts";
import type { Signal } from "../signals.ts";
import type { CachedRoute } from "./map/packed-route.ts";

export interface RouteCacheOptions {
  readonly keyspace: string;
  /**
   * true (the default): a watch keeps the whole map current, and failures cause no lookups. A span
   * of positions: watch that span, and look up other keys on demand. false: only look up on demand.
   */
  readonly watch?: boolean | Span | undefined;
  /**
   * "linearizable" (the default), or "local": any server or router answers from its own copy, which
   * after a failed route must be recent. Behind routers, only "local" takes load off the cluster.
   */
  readonly lookups?: "linearizable" | "local" | undefined;
  /**
   * Rate limit for lookup calls, each for up to 100 ranges. Default: 50 a second, in bursts of 100.
   */
  readonly lookupRate?: { readonly perSecond: number; readonly burst: number } | undefined;
  /** How often to refresh routes that no watch covers, in ms, with 25 % jitter. Default: never. */
  readonly refreshEveryMs?: number | undefined;
  /** Saves the map soon after the start, then every 30 s if it has changed, and on close. */
  readonly store?: MapStore | undefined;
  /** Must not throw. */
  readonly onEvent?: ((event: RouteEvent) => void) | undefined;
}

/** Persistent storage for one byte string. `mapFile` of cadastre/client/grpc implements it. */
export interface MapStore {
  /** undefined: nothing was saved yet. */
  load(): Promise<Bytes | undefined>;
  /** Atomically replaces the stored bytes with the parts. A cache runs one save at a time. */
  save(parts: Iterable<Bytes>): Promise<void>;
  /**
   * Nobody else can read the bytes, so they may include the keyspace's caller secret. Nodes that
   * require TLS then serve a client that has started without the cluster. Default: false.
   */
  readonly isPrivate?: boolean | undefined;
}

export type RouteEvent =
  /**
   * A node's addresses changed, so connections to the old ones can be closed. No descriptor
   * changed.
   */
  | {
      readonly kind: "addressChanged";
      readonly nodeId: string;
      readonly before: readonly string[];
      readonly addresses: readonly string[];
    }
  /** A background task of the cache failed, and the cache continues without it. One line to log. */
  | { readonly kind: "mapDropped" | "mapNotSaved" | "watchRefused"; readonly message: string };

/** Counters are totals since the cache was opened. */
export interface RouteStats {
  readonly ranges: number;
  /**
   * Time since the watch's last frame, in ms; frames come at least every 2 s. undefined: none yet.
   */
  readonly watchAgeMs: number | undefined;
  /** Keys looked up in the cluster. */
  readonly lookups: number;
  /** Requests that a node rejected because it is not the owner, or because the epoch was stale. */
  readonly misroutes: number;
  /** The circuit breaker is open: lookups are paused briefly after repeated failures. */
  readonly isBreakerOpen: boolean;
  /** Nodes that have not answered their last requests. */
  readonly silentNodeIds: readonly string[];
}

/** The same in every attempt of an operation, so that a node applies it only once (law 23). */
export interface OperationId {
  readonly clientId: string;
  readonly sequence: number;
}

/** Limits of one operation. */
export interface RouteOptions {
  /** Deadline for all attempts together, in ms. Default: the client's, 5,000. */
  readonly deadlineMs?: number | undefined;
  /**
   * Timeout of one attempt, in ms; tripled for an unresponsive node. Attempts then never overlap.
   * Default: an attempt at the owner stays open until the deadline, and is repeated after 1,000 ms.
   * One at a replica stays open while the replica confirms that the read is running.
   */
  readonly attemptMs?: number | undefined;
  /** How many redirects from storage nodes to follow without a lookup. Default: 3. */
  readonly hopsMax?: number | undefined;
  /** The id from a RouteError, to resolve its outcome, or the caller's own. Default: a new id. */
  readonly operationId?: OperationId | undefined;
  /** Declares that the given id was never sent. Otherwise no error can promise that nothing ran. */
  readonly isFirstTry?: boolean | undefined;
  /** The key is a position already, and is not hashed. Default: false. */
  readonly isPosition?: boolean | undefined;
  /** Cancels the wait. An attempt in flight may still be applied. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReplicaOptions extends RouteOptions {
  /** How stale the data may be, in ms. 0: ask only the owner. */
  readonly maxStalenessMs: number;
  /** The owner shares these reads, and `send` gets the bound for it too. Default: false. */
  readonly ownerTakesTurn?: boolean | undefined;
}

/** Where one attempt goes, and what it must carry. */
export interface Destination {
  readonly address: string;
  readonly nodeId: string;
  readonly epoch: Epoch;
  /** The cluster that issued the route. A route cache always sets it. */
  readonly clusterId?: string | undefined;
  /** The value to pass to the node's guard: the key, or in a hash keyspace its hash. */
  readonly position: Bytes;
  readonly operationId: OperationId;
  /** For a repeat: the time since the first attempt that may have run. Pass it to the node. */
  readonly operationAgeMs?: number | undefined;
  /** The deadline to give the call, in ms from now. */
  readonly timeoutMs: number;
  /**
   * 0: the attempt goes to the owner. Otherwise to a replica, which must reject it if it lags more,
   * or with `ownerTakesTurn` to the owner in its turn.
   */
  readonly maxStalenessMs: number;
}

/** What a transport may use to save work. One that ignores it is still correct. */
export interface AttemptControl {
  /** It is a repeat beside an older attempt, so its failure is not worth a log line or a count. */
  readonly isSpare: boolean;
  /** Set it while no byte of the call has left, if cancelling it then keeps it from leaving. */
  isUnsent?: boolean;
  /** Sets the function that cancels the call when its response is no longer wanted. */
  onAbandoned(cancel: () => void): void;
  /** Part of the response has arrived, so the attempt is not repeated or left for a second. */
  noteProgress(): void;
}

/**
 * Makes one call to a storage node, without retries. `callNode` and `httpToSignal` convert the
 * response. If it throws, the operation ends and the error is rethrown. It may be called again
 * while an earlier call is unanswered.
 */
export type Send<Value> = (
  to: Destination,
  control?: AttemptControl,
) => Promise<Result<Value, Signal>>;

/** A response, the node that gave it, and the attempts that failed before it. */
export interface Routed<Value> {
  readonly value: Value;
  readonly nodeId: string;
  readonly route: CachedRoute;
  readonly failures: readonly RouteAttempt[];
}

/** A failed attempt, with the route that it used. */
export interface RouteAttempt extends Attempt {
  /** undefined: no owner was known, and nothing was sent. */
  readonly nodeId: string | undefined;
  readonly epoch: Epoch;
}
