/**
 * The options that each entry point of `cadastre` knows. Any other gets a warning.
 * The type checker keeps the lists complete.
 */

import { type OptionCheck, optionCheck } from "../base/unknown-options.ts";
import { CACHE_OPTIONS } from "../client/option-names.ts";
import type { WaitOptions } from "../client/until-available.ts";
import type { Patience } from "../fence/guard/request-queue.ts";
import type { ConnectOptions } from "./connect.ts";
import type { KeyspaceOptions } from "./ensure-keyspace.ts";
import type { HttpOptions } from "./http/answer.ts";
import type { FetchOptions } from "./http/prepare.ts";
import type { GrpcOptions } from "./node/grpc-handler.ts";
import type { JoinOptions } from "./node/join-options.ts";
import type { DeduplicationLimits } from "./node/operations.ts";
import type { RunOptions } from "./node/request.ts";
import type { StorageNode } from "./node/storage-node.ts";
import type { ProxyOptions, ShardingOptions } from "./proxy/options.ts";
import type { RoutesOptions, SendOptions } from "./routes.ts";
import type { WorkOptions } from "./work/worker.ts";

const WAIT = { wait: true, onWait: true, signal: true } as const;
const WORK = {
  ...WAIT,
  id: true,
  dataDir: true,
  zone: true,
  labels: true,
  capacity: true,
  isHealthy: true,
  decideBounds: true,
  leaveOnSignals: true,
  leaveTimeoutMs: true,
  renewalThread: true,
  drainMs: true,
} as const;
const SEND = {
  deadlineMs: true,
  attemptMs: true,
  hopsMax: true,
  operationId: true,
  maxStalenessMs: true,
  signal: true,
} as const;
const RUN = {
  readOnly: true,
  serial: true,
  scope: true,
  isPosition: true,
  timeoutMs: true,
  isAbandoned: true,
} as const;
const SHARDING = {
  keyspace: true,
  key: true,
  deadlineMs: true,
  maxWaiting: true,
  maxReplayBytes: true,
  privatePath: true,
} as const;

export const warnOfConnectOptions: OptionCheck = optionCheck<ConnectOptions>("connect", {
  timeoutMs: true,
  tls: true,
  logger: true,
});

export const warnOfKeyspaceOptions: OptionCheck = optionCheck<KeyspaceOptions & WaitOptions>(
  "ensureKeyspace",
  {
    kind: true,
    hashFunction: true,
    data: true,
    mode: true,
    placement: true,
    partitions: true,
    splitAt: true,
    leaseMs: true,
    replicas: true,
    minInSync: true,
    repairAfterMs: true,
    reassignAfterMs: true,
    requiredLabels: true,
    ...WAIT,
  },
);

export const warnOfJoinOptions: OptionCheck = optionCheck<JoinOptions>("join", {
  ...WORK,
  address: true,
  keyspaces: true,
  epochs: true,
  mover: true,
  transferAddress: true,
  advertisedTransferAddress: true,
  copyTimeoutMs: true,
  reportLoad: true,
  maxRequestsPerSecond: true,
  maxInFlight: true,
  deduplication: true,
});

export const warnOfDeduplication: OptionCheck = optionCheck<DeduplicationLimits>("deduplication", {
  maxOperations: true,
  maxBytes: true,
});

export const warnOfWorkOptions: OptionCheck = optionCheck<WorkOptions>("work", WORK);

export const warnOfLeaveOptions: OptionCheck = optionCheck<
  NonNullable<Parameters<StorageNode["leave"]>[0]>
>("leave", { timeoutMs: true });

export const warnOfRoutesOptions: OptionCheck = optionCheck<RoutesOptions>("routes", {
  ...CACHE_OPTIONS,
  maxResponseBytes: true,
});

export const warnOfSendOptions: OptionCheck = optionCheck<SendOptions>("a routed call", SEND);

export const warnOfFetchOptions: OptionCheck = optionCheck<
  FetchOptions & SendOptions & Pick<RequestInit, "duplex">
>("a routed HTTP request", {
  method: true,
  headers: true,
  body: true,
  path: true,
  duplex: true,
  ...SEND,
});

export const warnOfHttpOptions: OptionCheck = optionCheck<HttpOptions>("a node's HTTP handler", {
  serial: true,
  maxBodyBytes: true,
});

export const warnOfGrpcOptions: OptionCheck = optionCheck<GrpcOptions<never, never>>("node.grpc", {
  readOnly: true,
  serial: true,
  forward: true,
});

export const warnOfRunOptions: OptionCheck = optionCheck<RunOptions & Patience>("node.run", {
  ...RUN,
  forward: true,
});

export const warnOfRunAllOptions: OptionCheck = optionCheck<Omit<RunOptions, "forward"> & Patience>(
  "node.runAll",
  RUN,
);

export const warnOfShardingOptions: OptionCheck = optionCheck<
  ShardingOptions & Pick<ProxyOptions, "privatePath">
>("a middleware or gateway", SHARDING);

export const warnOfProxyOptions: OptionCheck = optionCheck<ProxyOptions>("node.proxy", {
  ...SHARDING,
  upstream: true,
  onUpstreamError: true,
  onUpstreamResponse: true,
});
