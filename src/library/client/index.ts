/**
 * The public entry point `cadastre/client`: look up, watch and change the directory from any
 * process, over channels that the caller brings.
 */

export type { Bytes } from "../../common/base/bytes.ts";
export { failed, ok, type Result } from "../../common/base/result.ts";
export type { Descriptor, Refusal, Route } from "../../common/wire/api.ts";
export { CoordinationError, type Attempt, localRefusal as refusal } from "./errors.ts";
export { Client } from "./client.ts";
export type { ClientOptions } from "./options/client-options.ts";
export type { CallOptions } from "./calls/call.ts";
export type { ChannelFactory, ServerChannel } from "./channel.ts";
export { type HttpFailure, httpToSignal } from "./http-signals.ts";
export type { Clock, Timers } from "./ports.ts";
export type {
  ClientCluster,
  ClientDirectory,
  ClientKeyspaces,
  ClientOwnership,
  WatchInput,
} from "./requests.ts";
export type { CachedRoute } from "./routing/map/packed-route.ts";
export type { RouteCache } from "./routing/route-cache.ts";
export { type Advice, RouteError } from "./routing/route-error.ts";
export type {
  AttemptControl,
  Destination,
  MapStore,
  OperationId,
  ReplicaOptions,
  RouteAttempt,
  RouteCacheOptions,
  Routed,
  RouteEvent,
  RouteOptions,
  RouteStats,
  Send,
} from "./routing/types.ts";
export type { ScanInput } from "./scan.ts";
export type { WatchedShardMap } from "./shards/map-watch.ts";
export type { Signal } from "./signals.ts";
export type { WatchOptions } from "./watch/watch.ts";
