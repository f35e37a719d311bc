/**
 * The options that each entry point of `cadastre/client/grpc` knows. Any other gets a warning.
 * The type checker keeps the lists complete.
 */

import { type OptionCheck, optionCheck } from "../../base/unknown-options.ts";
import type { TlsOptions } from "../../tls/tls-files.ts";
import type { GrpcChannelOptions } from "./grpc-channel.ts";
import type { connect } from "./process-client.ts";

const CHANNEL = {
  connectTimeoutMs: true,
  gathersLookups: true,
  pipelinesMutations: true,
  sharesWatchStreams: true,
  tls: true,
} as const;

export const warnOfChannelOptions: OptionCheck = optionCheck<GrpcChannelOptions>(
  "grpcChannel",
  CHANNEL,
);

export const warnOfConnectOptions: OptionCheck = optionCheck<
  NonNullable<Parameters<typeof connect>[1]>
>("connect", { clientId: true, defaultDeadlineMs: true, warningLog: true, ...CHANNEL });

export const warnOfTlsOptions: OptionCheck = optionCheck<TlsOptions>("tls", {
  ca: true,
  cert: true,
  key: true,
  tokenFile: true,
});
