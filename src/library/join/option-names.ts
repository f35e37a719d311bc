/**
 * The options that `join`, `work` and the methods of a node know. Any other gets a warning.
 * The type checker keeps the lists complete.
 */

import {
  type OptionCheck,
  optionCheck,
  type OptionNames,
} from "../../common/base/text/unknown-options.ts";
import type { Patience } from "../fence/guard/request-queue.ts";
import type { HttpOptions } from "../http/answer.ts";
import type { GrpcOptions } from "./grpc-handler.ts";
import type { JoinOptions } from "../node/join-options.ts";
import type { DeduplicationLimits } from "../node/operations.ts";
import type { RunOptions } from "../request/context.ts";
import type { MiddlewareOptions, ProxyOptions, ShardingOptions } from "../proxy/options.ts";
import type { WorkOptions } from "./work-options.ts";

export const WAIT = { wait: true, onWait: true, signal: true } as const;
export const WORK_OPTIONS: OptionNames<WorkOptions> = {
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
};
const RUN = {
  readOnly: true,
  serial: true,
  repeatable: true,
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
  repeatable: true,
  privatePath: true,
} as const;

export const JOIN_OPTIONS: OptionNames<JoinOptions> = {
  ...WORK_OPTIONS,
  address: true,
  keyspaces: true,
  key: true,
  epochs: true,
  mover: true,
  transferAddress: true,
  advertisedTransferAddress: true,
  copyTimeoutMs: true,
  reportLoad: true,
  maxRequestsPerSecond: true,
  flushConcurrency: true,
  maxInFlight: true,
  deduplication: true,
};

export const warnOfJoinOptions: OptionCheck = optionCheck<JoinOptions>("join", JOIN_OPTIONS);

export const warnOfDeduplication: OptionCheck = optionCheck<DeduplicationLimits>("deduplication", {
  maxOperations: true,
  maxBytes: true,
});

export const warnOfWorkOptions: OptionCheck = optionCheck<WorkOptions>("work", WORK_OPTIONS);

export const warnOfHttpOptions: OptionCheck = optionCheck<HttpOptions>("a node's HTTP handler", {
  serial: true,
  repeatable: true,
  maxBodyBytes: true,
  allowStrangers: true,
});

export const warnOfGrpcOptions: OptionCheck = optionCheck<GrpcOptions<never, never>>("node.grpc", {
  readOnly: true,
  serial: true,
  repeatable: true,
  forward: true,
  allowStrangers: true,
});

export const warnOfRunOptions: OptionCheck = optionCheck<RunOptions & Patience>("node.run", {
  ...RUN,
  forward: true,
});

export const warnOfRunAllOptions: OptionCheck = optionCheck<Omit<RunOptions, "forward"> & Patience>(
  "node.runAll",
  RUN,
);

/** As `knownOptions`, but fast enough for every request. */
export function runOptionsOf<Value = never>(
  given: Omit<RunOptions, "forward"> & Patience,
  forward?: RunOptions<Value>["forward"],
): RunOptions<Value> & Patience {
  const { isAbandoned, isPosition, readOnly, repeatable, scope, serial, timeoutMs } = given;
  return { isPosition, readOnly, repeatable, scope, serial, timeoutMs, isAbandoned, forward };
}

export const warnOfShardingOptions: OptionCheck = optionCheck<
  ShardingOptions & Pick<ProxyOptions, "privatePath">
>("a gateway", SHARDING);

export const warnOfMiddlewareOptions: OptionCheck = optionCheck<
  MiddlewareOptions & Pick<ProxyOptions, "privatePath">
>("a middleware", { ...SHARDING, memory: true });

export const warnOfProxyOptions: OptionCheck = optionCheck<ProxyOptions>("node.proxy", {
  ...SHARDING,
  memory: true,
  upstream: true,
  onUpstreamError: true,
  onUpstreamResponse: true,
});
