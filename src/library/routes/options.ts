/**
 * The options of `cadastre.routes` and of its calls. Any other option gets a warning.
 * The type checker keeps the lists complete.
 */

import { type OptionCheck, optionCheck } from "../../common/base/text/unknown-options.ts";
import { CACHE_OPTIONS } from "../client/options/option-names.ts";
import type { OperationId, RouteCacheOptions, RouteOptions } from "../client/routing/types.ts";
import type { FetchOptions } from "../http/prepare.ts";
import type { ScanBounds } from "../http/scan.ts";

/** The options of `cadastre.routes`. */
export interface RoutesOptions extends Omit<RouteCacheOptions, "keyspace"> {
  /** The largest body of an HTTP response, before and after decoding. Default: 64 MiB. */
  readonly maxResponseBytes?: number | undefined;
}

/** The options of one routed request. */
export interface SendOptions extends Pick<RouteOptions, "attemptMs" | "hopsMax"> {
  /** Deadline for all attempts together. Default: 20,000 ms. */
  readonly deadlineMs?: number | undefined;
  /** The id from a RouteError, to retry its operation, or an idempotency key of your own. */
  readonly operationId?: string | OperationId | undefined;
  /** For your own retry of `operationId`: the time since its first attempt. Default: 0. */
  readonly operationAgeMs?: number | undefined;
  /**
   * For reads: a replica may answer if its copy is at most this stale, in ms. The owner answers
   * if none does. Default: 0, only the owner.
   */
  readonly maxStalenessMs?: number | undefined;
  /**
   * The owner shares the reads that have `maxStalenessMs` with the replicas. Default: true, but
   * false with your own `send`, which would then get a bound above 0 for the owner too.
   */
  readonly ownerTakesTurn?: boolean | undefined;
  readonly signal?: AbortSignal | null | undefined;
}

/** The options of `routes.fetch`. */
export interface RoutedFetchOptions extends FetchOptions, SendOptions {
  /**
   * Resolves at the response's headers, which is all that the deadline covers. The body is read as
   * the handler produces it, and fails with a RouteError if it breaks off. Default: false.
   */
  readonly stream?: boolean | undefined;
}

/** The options of `routes.scan`. Those of a request, such as `deadlineMs`, apply to each page. */
export interface RoutedScanOptions
  extends
    ScanBounds,
    Pick<FetchOptions, "path" | "headers">,
    Omit<SendOptions, "operationId" | "operationAgeMs"> {}

type Duplex = Pick<RequestInit, "duplex">;

const SEND = {
  deadlineMs: true,
  attemptMs: true,
  hopsMax: true,
  operationId: true,
  operationAgeMs: true,
  maxStalenessMs: true,
  ownerTakesTurn: true,
  signal: true,
} as const;

export const warnOfRoutesOptions: OptionCheck = optionCheck<RoutesOptions>("routes", {
  ...CACHE_OPTIONS,
  maxResponseBytes: true,
});
export const warnOfSendOptions: OptionCheck = optionCheck<SendOptions>("a routed call", SEND);
export const warnOfFetchOptions: OptionCheck = optionCheck<RoutedFetchOptions & Duplex>(
  "a routed HTTP request",
  { method: true, headers: true, body: true, path: true, duplex: true, stream: true, ...SEND },
);
export const warnOfScanOptions: OptionCheck = optionCheck<RoutedScanOptions>("routes.scan", {
  startKey: true,
  endKey: true,
  prefix: true,
  cursor: true,
  path: true,
  headers: true,
  deadlineMs: true,
  attemptMs: true,
  hopsMax: true,
  maxStalenessMs: true,
  ownerTakesTurn: true,
  signal: true,
});
