/** The grpc-js connections of the benchmark's own load generator, the same for both contestants. */

import { createSecureContext } from "node:tls";
import { type ChannelCredentials, type ChannelOptions, Client, credentials } from "@grpc/grpc-js";
import { tlsFilesOf, type TlsOptions } from "../../../src/common/tls/tls-files.ts";

const OPTIONS: ChannelOptions = {
  // Otherwise channels to one address share one connection.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.enable_retries": 0,
  "grpc.enable_channelz": 0,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1_000,
};

/** TLS does not take an IP address as the name of a server. */
export const SERVER_NAME: ChannelOptions = { "grpc.ssl_target_name_override": "localhost" };

export function connect(address: string, tls?: TlsOptions): Client {
  return new Client(address, credentialsOf(tls), { ...OPTIONS, ...(tls && SERVER_NAME) });
}

export function credentialsOf(tls: TlsOptions | undefined): ChannelCredentials {
  if (tls === undefined) return credentials.createInsecure();
  return credentials.createFromSecureContext(createSecureContext(tlsFilesOf(tls).current.options));
}

export function connectMany(address: string, count: number): readonly Client[] {
  return Array.from({ length: count }, () => connect(address));
}
