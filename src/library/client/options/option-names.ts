/**
 * The options that each entry point of `cadastre/client` knows. Any other gets a warning.
 * The type checker keeps the lists complete.
 */

import {
  type OptionCheck,
  optionCheck,
  type OptionNames,
} from "../../../common/base/text/unknown-options.ts";
import type { CallOptions } from "../calls/call.ts";
import type { ClientOptions } from "./client-options.ts";
import type { WatchInput } from "../requests.ts";
import type { ReplicaOptions, RouteCacheOptions } from "../routing/types.ts";
import type { ScanInput } from "../scan.ts";
import type { WatchOptions } from "../watch/watch.ts";

export const CACHE_OPTIONS: OptionNames<Omit<RouteCacheOptions, "keyspace">> = {
  watch: true,
  lookups: true,
  lookupRate: true,
  refreshEveryMs: true,
  store: true,
  onEvent: true,
};

export const warnOfClientOptions: OptionCheck = optionCheck<ClientOptions>("Client", {
  endpoints: true,
  channels: true,
  clock: true,
  timers: true,
  prng: true,
  clientId: true,
  defaultDeadlineMs: true,
  warningLog: true,
});

export const warnOfCallOptions: OptionCheck = optionCheck<CallOptions>("a call to the cluster", {
  deadlineMs: true,
  attemptMs: true,
  hedgeMs: true,
  stayInGroup: true,
  signal: true,
});

export const warnOfWatchInput: OptionCheck = optionCheck<WatchInput>("a watch's request", {
  keyspace: true,
  span: true,
  nodeId: true,
  resumeToken: true,
  failIfCompacted: true,
  everyRevision: true,
  withAddresses: true,
  promptProgress: true,
  ownerIncarnation: true,
  sparseProgress: true,
  group: true,
});

export const warnOfWatchOptions: OptionCheck = optionCheck<WatchOptions>("client.watch", {
  signal: true,
  silenceMs: true,
  onInterrupted: true,
  takeSnapshotPart: true,
  onPart: true,
});

export const warnOfMapWatchOptions: OptionCheck = optionCheck<Pick<WatchOptions, "signal">>(
  "client.watchShardMap",
  { signal: true },
);

export const warnOfScanInput: OptionCheck = optionCheck<ScanInput>("client.scan", {
  keyspace: true,
  span: true,
  keys: true,
  ifHashed: true,
  read: true,
  pageSize: true,
});

export const warnOfCacheOptions: OptionCheck = optionCheck<RouteCacheOptions>("client.routes", {
  keyspace: true,
  ...CACHE_OPTIONS,
});

export const warnOfLookupRate: OptionCheck = optionCheck<
  NonNullable<RouteCacheOptions["lookupRate"]>
>("lookupRate", { perSecond: true, burst: true });

export const warnOfRouteOptions: OptionCheck = optionCheck<ReplicaOptions>("a route cache", {
  deadlineMs: true,
  attemptMs: true,
  hopsMax: true,
  operationId: true,
  isFirstTry: true,
  isPosition: true,
  signal: true,
  maxStalenessMs: true,
  ownerTakesTurn: true,
});
