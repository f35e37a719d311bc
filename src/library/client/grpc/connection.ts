/**
 * A client's connection to one server or router.
 */

import type { ChannelOptions } from "@grpc/grpc-js";
import { Connection } from "../../../common/channel/connection.ts";
import { channelCredentials, SERVER_OR_ROUTER } from "../../../common/tls/dial.ts";
import { tlsFilesOf, type TlsOptions } from "../../../common/tls/tls-files.ts";
import { ANSWER_BYTES_MAX } from "../../../common/wire/limits.ts";

const OPTIONS: ChannelOptions = {
  "grpc.max_receive_message_length": ANSWER_BYTES_MAX,
  "grpc.keepalive_time_ms": 20_000,
  "grpc.keepalive_timeout_ms": 10_000,
  "grpc.keepalive_permit_without_calls": 1,
};

export function connectionTo(address: string, timeoutMs: number, tls?: TlsOptions): Connection {
  const credentials =
    tls && channelCredentials({ files: tlsFilesOf(tls), address, expected: SERVER_OR_ROUTER });
  return new Connection({ address, credentials, options: OPTIONS }, timeoutMs);
}
