/**
 * What users of a route cache give it, and what they get.
 * The cache itself is in route-cache.ts.
 */

import type { Bytes } from "../../base/bytes.ts";
import type { Epoch } from "../../base/brands.ts";
import type { Result } from "../../base/result.ts";
import type { Span } from "../../base/span.ts";
import type { Attempt } from "../errors.ts";
import type { Signal } from "../signals.ts";
import type { CachedRoute } from "./map/packed-route.ts";

export interface RouteCacheOptions {
  readonly keyspace: string;
  /**
   * true (the default): one watch keeps the whole map current, and failures cost no look-ups.
   * A span of positions: so for those, and others on demand. false: only on demand.
   */
  readonly watch?: boolean | Span | undefined;
  /**
   * "linearizable" (the default), or "local": any replica or router answers from what it has; after
   * a failure, only if that is recent. Behind routers only this spares the directory.
   */
  readonly lookups?: "linearizable" | "local" | undefined;
  /** Calls to the directory, each for up to 100 ranges; default 50 a second, and 100 at once. */
  readonly lookupRate?: { readonly perSecond: number; readonly burst: number } | undefined;
  /** What no watch keeps current is read anew this often, +-25 %, in ms; default: never. */
  readonly refreshEveryMs?: number | undefined;
  /** Keeps the last map: soon after the start, then every 30 s if changed, and at the end. */
  readonly store?: MapStore | undefined;
  /** Must not throw. */
  readonly onEvent?: ((event: RouteEvent) => void) | undefined;
}

/** One string of bytes that outlives the process: `mapFile` of cadastre/client/grpc is one. */
export interface MapStore {
  /** undefined: nothing was saved yet. */
  load(): Promise<Bytes | undefined>;
  /** Replaces it by the parts, all or none. A cache has one under way at a time. */
  save(parts: Iterable<Bytes>): Promise<void>;
}

export type RouteEvent =
  /** Connections to the old addresses can be closed. No descriptor has changed by it. */
  | {
      readonly kind: "addressChanged";
      readonly nodeId: string;
      readonly before: readonly string[];
      readonly addresses: readonly string[];
    }
  /** Something of the cache's own has failed, and it goes on without. One line, for a log. */
  | { readonly kind: "mapDropped" | "mapNotSaved" | "watchRefused"; readonly message: string };

/** Counts are since the start. */
export interface RouteStats {
  readonly ranges: number;
  /** Since the watch's last frame, which come every 2 s at least, in ms; undefined: none came. */
  readonly watchAgeMs: number | undefined;
  /** Keys that the directory was asked for. */
  readonly lookups: number;
  /** Requests that a node has refused as not its own, or as of an epoch that is over. */
  readonly misroutes: number;
  /** The directory has failed so often that it is left alone for a moment. */
  readonly isBreakerOpen: boolean;
  /** Nodes that have not answered their last requests. */
  readonly silentNodeIds: readonly string[];
}

/** The same in every attempt of an operation, by which a node carries it out once (law 23). */
export interface OperationId {
  readonly clientId: string;
  readonly sequence: number;
}

/** Limits of one operation. */
export interface RouteOptions {
  /** For all attempts together, in ms; default: the client's, 5,000. */
  readonly deadlineMs?: number | undefined;
  /** For one attempt, in ms, and three times that at a node that is silent; default 1,000. */
  readonly attemptMs?: number | undefined;
  /** How many redirects are followed on the word of storage nodes alone; default 3. */
  readonly hopsMax?: number | undefined;
  /** That of a RouteError, to resolve it, or one of the caller's own; default: a new one. */
  readonly operationId?: OperationId | undefined;
  /** The given id was never sent. Without this, no error can say that nothing was done. */
  readonly isFirstTry?: boolean | undefined;
  /** Ends the waiting. What is under way may still be carried out. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReplicaOptions extends RouteOptions {
  /** How old the data may be, in ms; 0: only the owner is asked. */
  readonly maxStalenessMs: number;
}

/** Where one attempt goes, and what it must carry. */
export interface Destination {
  readonly address: string;
  readonly nodeId: string;
  readonly epoch: Epoch;
  /** What the node's guard is asked about: the key, or in a hash keyspace its hash. */
  readonly position: Bytes;
  readonly operationId: OperationId;
  /** The deadline to give the call, in ms from now. */
  readonly timeoutMs: number;
  /** 0: it goes to the owner. Otherwise to a range replica, which must refuse if it lags more. */
  readonly maxStalenessMs: number;
}

/**
 * Makes one call to a storage node and never repeats it; `callNode` and `httpToSignal` read what
 * comes back. What it throws ends the operation, and is thrown on.
 */
export type Send<Value> = (to: Destination) => Promise<Result<Value, Signal>>;

/** An answer, who gave it, and what was tried before. */
export interface Routed<Value> {
  readonly value: Value;
  readonly nodeId: string;
  readonly route: CachedRoute;
  readonly failures: readonly RouteAttempt[];
}

/** A try that failed, under the mapping of then. */
export interface RouteAttempt extends Attempt {
  /** undefined: no owner was known, and nothing was sent. */
  readonly nodeId: string | undefined;
  readonly epoch: Epoch;
}
