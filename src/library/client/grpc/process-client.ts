/**
 * A client of the directory for an ordinary process: over gRPC, with the process's own clock,
 * timers and randomness.
 */

import { randomInt } from "node:crypto";
import { Prng } from "../../../common/base/prng.ts";
import { optionCheck } from "../../../common/base/text/unknown-options.ts";
import { tlsFilesOf, warnOfTlsOptions } from "../../../common/tls/tls-files.ts";
import { Client } from "../client.ts";
import type { ClientOptions } from "../options/client-options.ts";
import { CHANNEL_OPTION_NAMES, GrpcChannel, type GrpcChannelOptions } from "./grpc-channel.ts";
import { processClock, processTimers } from "./process-time.ts";

export { processClock, processTimers };

const warnOfConnectOptions = optionCheck<NonNullable<Parameters<typeof connect>[1]>>("connect", {
  clientId: true,
  defaultDeadlineMs: true,
  warningLog: true,
  ...CHANNEL_OPTION_NAMES,
});

const SEED_LIMIT = 2 ** 48 - 1;

/**
 * Creates a client over gRPC; nothing is sent yet. `endpoints` are one or more host:port addresses,
 * from which the client discovers the other servers. Throws a TlsError if the TLS files cannot be
 * used.
 */
export function connect(
  endpoints: readonly string[],
  options: Pick<ClientOptions, "clientId" | "defaultDeadlineMs" | "warningLog"> &
    GrpcChannelOptions = {},
): Client {
  const { clientId, defaultDeadlineMs, warningLog } = options;
  warnOfConnectOptions(options, warningLog);
  warnOfTlsOptions(options.tls, warningLog);
  if (options.tls !== undefined) tlsFilesOf(options.tls);
  const client: Client = new Client({
    clientId,
    defaultDeadlineMs,
    warningLog,
    endpoints,
    channels: (address) => new GrpcChannel(address, options, () => client.clusterId !== undefined),
    clock: processClock,
    timers: processTimers,
    prng: Prng.fromSeed(randomInt(SEED_LIMIT)),
  });
  return client;
}
