/** Clients over real gRPC for integration tests. */

import { Prng } from "../../../src/common/base/prng.ts";
import type { ChannelFactory } from "../../../src/library/client/channel.ts";
import { Client } from "../../../src/library/client/client.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import type { Timers } from "../../../src/library/client/ports.ts";
import { systemClock, systemTimers } from "../../../src/directory/server/transport/system.ts";

/**
 * `channels` may lead to a server by a way of its own. Only with the library's `processTimers` does
 * the client follow changes of the members in the background.
 */
export function realClient(
  endpoints: readonly string[],
  clientId: string,
  channels: ChannelFactory = grpcChannel,
  timers: Timers = systemTimers,
): Client {
  return new Client({
    endpoints,
    channels,
    clock: systemClock,
    timers,
    prng: Prng.fromSeed(Math.floor(Math.random() * 2 ** 48)),
    clientId,
  });
}
